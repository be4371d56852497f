package peer

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/wal"
)

func knowing(secrets, passwords string) func(*Config) {
	return func(c *Config) {
		c.Secrets = strings.Split(secrets, ",")
		c.Passwords = func() []string { return strings.Split(passwords, ",") }
	}
}

func TestPasswordReplacesAMissingSecret(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		one, other func(*Config)
		connect    bool
	}{
		{knowing("", ""), knowing("", ""), true},
		{knowing("", "p"), knowing("", "p"), true},
		{knowing("", "p"), knowing("", ""), false},
		{knowing("", "p"), knowing("", "guess"), false},
		{knowing("", "p"), knowing("", ",p"), true},
		{knowing("", ""), knowing("", ",p"), true},
		{knowing("", ""), knowing("", "p,"), false},
		{knowing("", "q"), knowing(",s", "p,q"), true},
		{knowing("", ""), knowing(",s", "p"), false},
		{knowing("", ""), knowing(",s", ""), true},
		{knowing("s", "p"), knowing(",s", "q"), true},
		{knowing("s", "p"), knowing("", "p"), false},
	} {
		n1, n2 := start(t, "n1", "", tt.one), start(t, "n2", "", tt.other)
		for range 2 { // a refusal must not make a node accept less
			for from, to := range map[*node]*node{n1: n2, n2: n1} {
				if _, _, err := from.dialHandshake(rawDial(t, to.addr), to.id(), laneCtl); (err == nil) != tt.connect {
					t.Errorf("case %d: %s calls: %v, want success: %t", i, from.id(), err, tt.connect)
				}
			}
		}
	}
}

func TestNodeWithoutTheLowestLevelIsRefused(t *testing.T) {
	t.Parallel()
	wantRefusalOf(t, "0.1.0") // the preview
	for _, release := range []string{"0.1.0", "0.2.0", "0.3.0", "0.3.1"} {
		wantRefusalOf(t, release+";1.2 1.2 0.0 false")
	}
}

func wantRefusalOf(t *testing.T, release string) {
	n2 := start(t, "n2", "", nil)
	conn := rawDial(t, n2.addr)
	conn.Write(hello{testCluster, "n1", "n2", 1, "", "", release, laneCtl, newNonce()}.append(nil))
	_, err := readChallenge(newFrameReader(conn, helloBufferBytes))
	if r := refusalIn(err); r.word != refusedProtocol || !strings.Contains(r.text, "upgrade all nodes to 0.4.0") {
		t.Errorf("as a caller: %v", err)
	}

	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() {
		defer theirs.Close()
		readHello(newFrameReader(theirs, helloBufferBytes))
		theirs.Write(challenge{"n1", 1, release, newNonce()}.append(nil))
	}()
	if _, _, err := n2.dialHandshake(ours, "n1", laneCtl); refusalIn(err).word != refusedProtocol {
		t.Errorf("when it is called: %v", err)
	}
}

func TestRefusalByAnotherIncarnationIsNotFinal(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.setVerify("n2", ErrIncarnation)
	for _, verdict := range []error{ErrIncarnation, ErrRemoved} {
		n2.setVerify("n1", verdict)
		if _, _, err := n1.dialHandshake(rawDial(t, n2.addr), "n2", laneCtl); provenRefusal(err) != refusedWrongCluster {
			t.Errorf("got %v", err)
		}
	}
}

// A node that has lost its disk may not know the caller. It learns of the refusal when it calls back,
// which takes longer than the caller needs for its next attempts.
func TestWipedNodeHasTimeToCallBack(t *testing.T) {
	t.Parallel()
	port := listen(t, "127.0.0.1:0").(*net.TCPListener)
	defer port.Close()
	var calls atomic.Int64
	n1 := start(t, "n1", "", func(c *Config) { c.Self.Addr = port.Addr().String() })
	wiped := start(t, "n2", "", func(c *Config) {
		c.Handler.Verify = func(raft.NodeID, uint64) error { calls.Add(1); return nil }
	})
	n1.setVerify("n2", ErrIncarnation)
	n1.SetMembers(membersOf(wiped))
	port.SetDeadline(time.Now().Add(patience))
	conn, err := port.Accept()
	if err != nil {
		t.Fatalf("n2 does not call back: %v", err)
	}
	defer conn.Close()
	before := calls.Load()
	await.Until(t, "n1 calls again", func() bool { return calls.Load() >= before+6 })
	if _, err := n1.acceptHandshake(t.Context(), conn); provenRefusal(err) != refusedIncarnation {
		t.Fatalf("n2 has not waited for the refusal: %v", err)
	}
	if got := receive(t, wiped.refused); !strings.HasPrefix(got, "n1 incarnation: ") {
		t.Errorf("Refused(%q)", got)
	}
	if n1.Send(Message{Message: raft.Message{Type: raft.MsgHeartbeat, To: "n2"}}) {
		t.Error("n1 sends messages to n2")
	}
}

func TestSecondProcessOfAMemberIsRefused(t *testing.T) {
	t.Parallel()
	n1, n2, clone := start(t, "n1", "", nil), start(t, "n2", "", nil), start(t, "n2", "", nil)
	says := func(n *node, to raft.NodeID, run uint64) Versions {
		v := Versions{wal.Version{Run: run, Writes: 4}, wal.Version{Run: 5, Writes: 6}, wal.Version{Run: 7, Writes: 1<<64 - 1}}
		n.Send(Message{Message: raft.Message{To: to}, Replica: ReplicaMessage{Type: MsgVersions}, Versions: v})
		return v
	}
	want := says(n1, "n2", 1)
	says(n2, "n1", 2)
	says(clone, "n1", 3)
	if got := n1.releaseFor("n2"); got != "test;1.4 5.6 7.ffffffffffffffff false" {
		t.Errorf("the format has changed: %q", got)
	}
	n1.dials(t, n2)
	if _, _, err := clone.dialHandshake(rawDial(t, n1.addr), "n1", laneCtl); provenRefusal(err) != refusedDuplicate {
		t.Fatalf("got %v", err)
	}
	if m := receive(t, clone.messages); m.From != "n1" || m.Versions != want {
		t.Errorf("the clone learns %+v", m)
	}
	m := receive(t, n1.messages)
	for m.Versions.Own.Run != 3 {
		m = receive(t, n1.messages)
	}
	if m.Versions.Base.Run != 0 {
		t.Errorf("the clone could replace the original: %+v", m.Versions)
	}
}
