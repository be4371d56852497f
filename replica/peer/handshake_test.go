package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/raft"
)

func TestRefusals(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name         string
		caller       func(*Config) // n1, which dials n2
		to           raft.NodeID
		verify       error // what n2 replies to n1
		word         string
		final        bool
		otherCluster bool
	}{
		{name: "welcome", to: "n2"},
		{name: "other cluster", caller: func(c *Config) { c.Self.ClusterID = "other" }, to: "n2", word: refusedWrongCluster, otherCluster: true},
		{name: "other node wanted", to: "n3", word: refusedWrongNode},
		{name: "caller claims to be the node itself", caller: func(c *Config) { c.Self.NodeID = "n2" }, to: "n2", word: refusedWrongNode},
		{name: "other error", to: "n2", verify: errors.New("not now"), word: refusedUnknown},
		{name: "removed node", to: "n2", verify: fmt.Errorf("n1: %w", ErrRemoved), word: refusedRemoved, final: true},
		{name: "wiped disk", to: "n2", verify: fmt.Errorf("n1: %w", ErrIncarnation), word: refusedIncarnation, final: true},
		{name: "wrong secret", caller: func(c *Config) { c.Secrets = []string{"guess"} }, to: "n2", word: refusedSecret},
		{name: "no secret", caller: func(c *Config) { c.Secrets = nil }, to: "n2", word: refusedSecret},
		{name: "two wrong secrets", caller: func(c *Config) { c.Secrets = []string{"guess", ""} }, to: "n2", word: refusedSecret},
		{name: "wrong secret hides the rest", caller: func(c *Config) { c.Secrets, c.Self.ClusterID = []string{"guess"}, "other" }, to: "n2", word: refusedSecret},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			n1, n2 := start(t, "n1", "", tt.caller), start(t, "n2", "", nil)
			n2.setVerify("n1", tt.verify)
			_, _, err := n1.dialHandshake(rawDial(t, n2.addr), tt.to, laneCtl)
			var r *refusal
			if tt.word == "" {
				if err != nil {
					t.Fatal(err)
				}
				return
			}
			if !errors.As(err, &r) || r.word != tt.word || r.final() != tt.final || r.otherCluster() != tt.otherCluster {
				t.Fatalf("got %#v (%v), want word %q, final %t, otherCluster %t", r, err, tt.word, tt.final, tt.otherCluster)
			}
			// The stream that dials reports the same.
			n1.SetMembers([]raft.Member{{ID: tt.to, PeerAddr: n2.addr}})
			if tt.final {
				if got, want := receive(t, n1.refused), string(tt.to)+" "+tt.word+": "; !strings.HasPrefix(got, want) {
					t.Errorf("Refused(%q), want %q…", got, want)
				}
			}
			for range 3 { // at each attempt
				if !tt.otherCluster {
					break
				}
				if got, want := receive(t, n1.otherCluster), string(tt.to)+" "+tt.word+": "; !strings.HasPrefix(got, want) {
					t.Errorf("OtherCluster(%q), want %q…", got, want)
				}
			}
		})
	}
}

// While the secret is being changed, nodes accept each other if they have one secret in common. The
// first secret of a cluster replaces the empty one.
func TestCommonSecrets(t *testing.T) {
	t.Parallel()
	with := func(secrets string) func(*Config) {
		return func(c *Config) { c.Secrets = strings.Split(secrets, ",") }
	}
	for _, tt := range []struct {
		one, other string
		welcome    bool
	}{
		{"old", "old", true},
		{"old,new", "old", true},
		{"old,new", "old,new", true},
		{"old,new", "new,old", true},
		{"old,new", "new", true},
		{"new", "old", false},
		{"new,newer", "old", false},
		{",new", "", true},
		{",new", "new", true},
		{"new", "", false},
	} {
		for _, pair := range [][2]string{{tt.one, tt.other}, {tt.other, tt.one}} {
			caller, called := start(t, "n1", "", with(pair[0])), start(t, "n2", "", with(pair[1]))
			if _, _, err := caller.dialHandshake(rawDial(t, called.addr), "n2", laneCtl); (err == nil) != tt.welcome {
				t.Errorf("%q calls %q: %v", pair[0], pair[1], err)
			}
		}
	}
}

func TestTheDiallingSideChecksTheOther(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.setVerify("n2", ErrIncarnation)
	if _, _, err := n1.dialHandshake(rawDial(t, n2.addr), "n2", laneCtl); !errors.Is(err, ErrIncarnation) {
		t.Errorf("got %v", err)
	}
}

// A node that is not a member yet can ask whether it would be accepted.
func TestProbe(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", nil)
	self := Identity{ClusterID: n.config.Self.ClusterID, NodeID: "n9", Incarnation: 9, Version: "test"}
	if err := Probe(Config{Self: self, Secrets: n.config.Secrets}, "n2", n.addr); err != nil {
		t.Errorf("welcome: %v", err)
	}
	if err := Probe(Config{Self: self, Secrets: []string{"guess"}}, "n2", n.addr); !errors.Is(err, ErrSecret) {
		t.Errorf("wrong secret: %v", err)
	}
	if err := Probe(Config{Self: self, Secrets: n.config.Secrets}, "n3", n.addr); err == nil {
		t.Error("another node answered")
	}
	for _, verdict := range []error{ErrRemoved, ErrIncarnation} {
		n.setVerify("n9", verdict)
		if err := Probe(Config{Self: self, Secrets: n.config.Secrets}, "n2", n.addr); !errors.Is(err, verdict) {
			t.Errorf("%v: %v", verdict, err)
		}
	}
}

func TestOtherProtocolVersion(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", nil)
	for _, version := range []string{"1", "3"} {
		conn := rawDial(t, n.addr)
		fmt.Fprint(conn, strings.Replace(string(testHello().append(nil)), "$1\r\n"+protocolVersion+"\r\n", "$1\r\n"+version+"\r\n", 1))
		// A later version learns from this line which version it can use instead.
		if got := readAll(t, conn); got != "-REFUSED protocol - this node speaks peer protocol 2\r\n" {
			t.Errorf("version %s got %q", version, got)
		}
	}
}

// TestGoldenHandshake pins the frames of the handshake, because nodes of two releases connect to
// each other.
func TestGoldenHandshake(t *testing.T) {
	t.Parallel()
	nonce := strings.Repeat("x", nonceBytes)
	h := hello{"cluster", "n1", "n2", 7, "host:1", "host:2", "0.1.0", laneLog, nonce}
	c := challenge{"n2", 8, "0.1.0", nonce}
	p := newProof("secret", h, c)
	for _, tt := range []struct {
		got  []byte
		want string
	}{
		{h.append(nil), "*11 $10 RAFT.HELLO $1 2 $7 cluster $2 n1 $2 n2 $1 7 $6 host:1 $6 host:2 $5 0.1.0 $3 log $32 " + nonce + " "},
		{c.append(nil), "*4 $2 n2 $1 8 $5 0.1.0 $32 " + nonce + " "},
		{appendVerdict(nil, p, nil), "+OK 9b8c89bb7f78ab52312952ea93ef4a5649869375bc5970c9762f6abc4693b6e9 "},
		{appendVerdict(nil, p, &refusal{refusedRemoved, "gone", true}), "-REFUSED removed 029aecde9e7de9c93cb906b3038bce6ab3b9bdf7e58dd9208e0e6a19bea8cc1a gone "},
	} {
		if got := strings.ReplaceAll(string(tt.got), "\r\n", " "); got != tt.want {
			t.Errorf("got  %s\nwant %s", got, tt.want)
		}
	}
}

// afar is a connection whose other end is on another machine.
type afar struct{ net.Conn }

func (afar) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

type afarListener struct{ net.Listener }

func (l afarListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return afar{conn}, nil
}

// Without a secret, anybody could act as a node, and so get around the users.
func TestUsersNeedASecretBetweenMachines(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		own, password, other string // the secrets of the node with users, and those of the other one
		hasUsers, isAfar     bool
		word                 string
	}{
		{hasUsers: true, isAfar: true, word: refusedNoSecret},
		{hasUsers: true},
		{isAfar: true},
		{own: "s", other: "s", hasUsers: true, isAfar: true},
		{password: "p", other: "p", hasUsers: true, isAfar: true},
		{own: ",new", other: ",new", hasUsers: true, isAfar: true},
		{own: ",new", hasUsers: true, isAfar: true, word: refusedSecret},
	} {
		own := start(t, "n1", "", func(c *Config) {
			c.Secrets, c.Passwords = strings.Split(tt.own, ","), func() []string { return []string{tt.password} }
			c.HasUsers = func() bool { return tt.hasUsers }
			if tt.isAfar {
				c.Listener = afarListener{c.Listener}
			}
		})
		other := start(t, "n2", "", func(c *Config) { c.Secrets = strings.Split(tt.other, ",") })
		conn := rawDial(t, other.addr)
		if tt.isAfar {
			conn = afar{conn}
		}
		_, _, calling := own.dialHandshake(conn, "n2", laneCtl)
		_, _, called := other.dialHandshake(rawDial(t, own.addr), "n1", laneCtl)
		for _, err := range []error{calling, called} {
			if refusalIn(err).word != tt.word || tt.word == "" && err != nil {
				t.Errorf("%+v: it calls: %v; it is called: %v", tt, calling, called)
			}
		}
	}
}

// A guesser would take a quick end for a no, so a right guess must wait for its turn too.
func TestNoVerdictComesBeforeItsTurn(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"a secret", "guess"} {
		asked := make(chan bool, 1)
		called := start(t, "n2", "", func(c *Config) {
			c.Throttle = func(_ context.Context, _ net.Addr, _ []byte, isRight bool) bool {
				asked <- isRight
				return false
			}
		})
		caller := start(t, "n1", "", func(c *Config) { c.Secrets = []string{secret} })
		_, _, err := caller.dialHandshake(rawDial(t, called.addr), "n2", laneCtl)
		if !errors.Is(err, io.ErrUnexpectedEOF) || receive(t, asked) != (secret == "a secret") {
			t.Errorf("%q without a turn: %v", secret, err)
		}
	}
}

func testHello() hello {
	return hello{testCluster, "n1", "n2", incarnationOf("n1"), "", "", testRelease, laneCtl, newNonce()}
}

func TestAReplayedHandshakeIsRefused(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", nil)
	h := testHello()
	first := rawDial(t, n.addr)
	first.Write(h.append(nil))
	f := newFrameReader(first, 4096)
	c, err := readChallenge(f)
	if err != nil {
		t.Fatal(err)
	}
	auth := appendAuth(nil, newProof("a secret", h, c))
	first.Write(auth)
	if err := readVerdict(f, newProof("a secret", h, c)); err != nil {
		t.Fatal(err)
	}

	second := rawDial(t, n.addr)
	second.Write(h.append(nil))
	f = newFrameReader(second, 4096)
	if _, err := readChallenge(f); err != nil {
		t.Fatal(err)
	}
	second.Write(auth)
	if line, err := f.line(); err != nil || !strings.HasPrefix(string(line), "-REFUSED secret - ") {
		t.Errorf("the recorded proof got %q, %v", line, err)
	}
}

// TestAnImpostor plays the accepting side without the secret.
func TestAnImpostor(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		verdict func(auth string) string
	}{
		{"makes up a mac", func(string) string { return "+OK " + strings.Repeat("00", 32) + "\r\n" }},
		{"sends the caller's own mac back", func(auth string) string { return fmt.Sprintf("+OK %x\r\n", auth) }},
		{"refuses for good without a mac", func(string) string { return "-REFUSED removed - go away\r\n" }},
		{"refuses for good with a made-up mac", func(auth string) string { return fmt.Sprintf("-REFUSED removed %x go away\r\n", auth) }},
		{"says something else", func(string) string { return "+PONG\r\n" }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			n1 := start(t, "n1", "", nil)
			l := listen(t, "127.0.0.1:0")
			defer l.Close()
			done := make(chan error, 1)
			go func() {
				conn, err := l.Accept()
				if err != nil {
					done <- err
					return
				}
				defer conn.Close()
				f := newFrameReader(conn, 4096)
				if _, err := readHello(f); err != nil {
					done <- err
					return
				}
				conn.Write(challenge{"n2", incarnationOf("n2"), testRelease, newNonce()}.append(nil))
				args, err := f.command("RAFT.AUTH", 1, 32)
				if err == nil {
					_, err = io.WriteString(conn, tt.verdict(string(args[0])))
				}
				done <- err
			}()
			_, _, err := n1.dialHandshake(rawDial(t, l.Addr().String()), "n2", laneCtl)
			if e := receive(t, done); e != nil {
				t.Fatal(e)
			}
			var r *refusal
			if err == nil || errors.As(err, &r) && r.final() {
				t.Errorf("accepted: %v", err)
			}
		})
	}
}

func TestASlowHandshakeIsCut(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", func(c *Config) { c.HandshakeTimeout = 50 * time.Millisecond })
	hello := string(testHello().append(nil))
	for _, sent := range []string{"", "*", hello[:40], hello} {
		conn := rawDial(t, n.addr)
		io.WriteString(conn, sent)
		readAll(t, conn) // fails the test unless the node closes the connection
	}
}

func TestHandshakesAreBounded(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", nil)
	silent := make([]net.Conn, maxHandshakes)
	for i := range silent {
		silent[i] = rawDial(t, n.addr)
	}
	newest := rawDial(t, n.addr)
	io.WriteString(newest, "*1\r\n$4\r\nPING\r\n")
	if got := readAll(t, newest); !strings.Contains(got, "this is a redoubt peer port") {
		t.Errorf("silent connections keep a new one out: it got %q", got)
	}
	readAll(t, silent[0]) // it has lost its place
	n1 := start(t, "n1", "", nil)
	n1.dials(t, n)
}

func TestGarbageDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	hello := string(testHello().append(nil))
	for _, tt := range []struct{ in, want string }{
		{"POST / HTTP/1.1\r\nHost: x\r\n\r\n", "-ERR Protocol error: "},
		{"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "-ERR Protocol error: "},
		{"*1\r\n$4\r\nPING\r\n", "-ERR Protocol error: this is a redoubt peer port"},
		{"*2\r\n$8\r\nRAFT.MSG\r\n$1\r\nx\r\n", "-ERR Protocol error: "},
		{"*11\r\n$10\r\nRAFT.HELLO\r\n$1000000000\r\n", "-ERR Protocol error: "},
		{strings.Replace(hello, "ctl", "ltc", 1), "-ERR Protocol error: no such lane"},
		{strings.Replace(hello, "$4\r\n1049\r\n", "$4\r\n-100\r\n", 1), "-ERR Protocol error: bad incarnation"},
		{strings.Repeat("x", 100000), "-ERR Protocol error: "},
	} {
		conn := rawDial(t, n2.addr)
		io.WriteString(conn, tt.in)
		conn.(*net.TCPConn).CloseWrite()
		// If input was left unread, a reset may arrive before the reply.
		if got := readAll(t, conn); !strings.HasPrefix(got, tt.want) && len(tt.in) < 1000 {
			t.Errorf("%.40q got %q, want %q", tt.in, got, tt.want)
		}
	}
	// This client sends data before the reply to its handshake.
	conn := rawDial(t, n2.addr)
	h := testHello()
	conn.Write(h.append(nil))
	c, err := readChallenge(newFrameReader(conn, helloBufferBytes))
	if err != nil {
		t.Fatal(err)
	}
	conn.Write(append(appendAuth(nil, newProof("a secret", h, c)), "*2\r\n"...))
	if got := readAll(t, conn); strings.HasPrefix(got, "+OK") {
		t.Errorf("got %q", got)
	}

	n1.Send(heartbeat(n2, 7))
	if m := receive(t, n2.messages); m.Round != 7 {
		t.Errorf("got %+v", m)
	}
	expectNone(t, "link down", n2.down)
}

const testRelease = "test;0.0 0.0 0.0 false"
