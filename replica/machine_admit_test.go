package replica

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

func TestTermJumps(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	takes := func(term uint64) bool {
		hear(m, "n2", term, raft.Message{Type: raft.MsgHeartbeat})
		m.Tick()
		_, now := m.Core.Leader()
		return now == term
	}
	if !takes(1_000_000) || takes(1<<62-1) || takes(3*MaxTermJump) || !m.Problems().Has(ProblemTermJump) {
		t.Fatalf("term %d, problems %v", m.Core.Status().Term, m.Problems())
	}
	for range 100 {
		m.Tick()
	}
	if takes(1<<62-1) || !takes(3*MaxTermJump) {
		t.Errorf("without a leader: term %d", m.Core.Status().Term)
	}
}

func TestOtherClusterStopsOnlyANodeInTheWrongPlace(t *testing.T) {
	for _, tt := range []struct {
		at                    []raft.NodeID
		led, successor, stops bool
	}{
		{at: []raft.NodeID{"n3"}},
		{at: []raft.NodeID{"n3", "n9"}},
		{at: []raft.NodeID{"n2", "n3"}, led: true, successor: true},
		{at: []raft.NodeID{"n2", "n3"}, stops: true},
		{at: []raft.NodeID{"n3"}, successor: true, stops: true},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		if tt.led {
			hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat})
		}
		for range 1000 {
			for _, id := range tt.at {
				m.OtherCluster(id, tt.successor)
			}
			m.UpMicros += 100_000
			m.Tick()
		}
		if errors.Is(m.Refusal(), ErrRefused) != tt.stops || !m.Problems().Has(ProblemOtherCluster) {
			t.Errorf("%+v: %v, problems %v", tt, m.Refusal(), m.Problems())
		}
		m.UpMicros += otherClusterMs * 1000
		m.Tick()
		if m.Problems().Has(ProblemOtherCluster) {
			t.Errorf("%+v: the problem does not end", tt)
		}
	}
}

func TestLeaderWithoutACommittedEntry(t *testing.T) {
	entry := func(index, term uint64) raft.Entry { return raft.Entry{Type: raft.EntryNoOp, Index: index, Term: term} }
	for _, tt := range []struct {
		term, prev, prevTerm uint64
		stops                bool
	}{{3, 1, 1, true}, {3, 2, 3, true}, {3, 2, 2, false}, {3, 3, 3, false}, {1, 1, 1, false}} {
		m := machineOf(raft.State{
			Snapshot: raft.SnapshotMeta{Config: members(3)}, HardState: raft.HardState{Term: 2, Commit: 2},
			Entries: []raft.Entry{entry(1, 1), entry(2, 2), entry(3, 2)},
		})
		hear(m, "n2", tt.term, raft.Message{Type: raft.MsgAppend, LogIndex: tt.prev, LogTerm: tt.prevTerm, Entries: []raft.Entry{entry(tt.prev+1, tt.term)}})
		if errors.Is(m.Refusal(), ErrRefused) != tt.stops {
			t.Errorf("%+v: %v", tt, m.Refusal())
		}
	}
}

// An old copy has voted twice in term 2, so the entries of both histories have that term.
func TestLeaderWithAShorterLogOfTheSameTerm(t *testing.T) {
	for readIndex, stops := range map[uint64]bool{1: true, 2: false} {
		entry := func(index uint64) raft.Entry { return raft.Entry{Type: raft.EntryNoOp, Index: index, Term: 2} }
		m := machineOf(raft.State{
			Snapshot: raft.SnapshotMeta{Config: members(3)}, HardState: raft.HardState{Term: 2, Commit: 2},
			Entries: []raft.Entry{entry(1), entry(2), entry(3)},
		})
		hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
		m.Submit(batchOf("GET a"))
		for _, msg := range rest(m).Sends {
			if msg.Type == raft.MsgReadIndex {
				hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat, Commit: 3, LogTerm: 2}) // after the read began
				hear(m, "n2", 2, raft.Message{Type: raft.MsgReadIndexReply, ID: msg.ID, Nonce: msg.Nonce, Index: readIndex})
			}
		}
		if errors.Is(m.Refusal(), ErrRefused) != stops {
			t.Errorf("read index %d: %v", readIndex, m.Refusal())
		}
	}
}

// configBeside returns the settings of a node with another port.
func (g *group) configBeside(i int) Config {
	c := g.nodes[i].config
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { l.Close() })
	c.PeerListener, c.PeerAddr, c.Metrics = l, l.Addr().String(), metrics.New(prometheus.NewRegistry())
	return c
}

// openBeside opens a node that does not belong to the group.
func (g *group) openBeside(i int, adjust func(*Config)) *Node {
	c := g.configBeside(i)
	adjust(&c)
	n, err := Open(c)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { n.Close() })
	return n
}

func TestDirectoryOfAnotherClusterThanTheList(t *testing.T) {
	g := newGroup(t, 3, nil)
	c := g.configBeside(2)
	c.DataDir, c.Listed = newDir(t), g.config
	c.Identity.ClusterID, c.Identity.Bootstrap = strings.Repeat("f", 32), members(3)
	if err := c.DataDir.CreateIdentity(c.Identity); err != nil {
		t.Fatal(err)
	}
	n, err := Open(c)
	if err == nil { // the listed nodes were slow
		await.Until(t, "the node stops", func() bool { return n.Err() != nil })
		err = n.Close()
	}
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "--cluster") {
		t.Errorf("got %v", err)
	}
}

func TestRecoverEndsAForgedTerm(t *testing.T) {
	g := newGroup(t, 1, nil)
	g.want(0, ":1\r\n", "INCR a")
	if err := g.nodes[0].TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 3 { // more than stays in memory
		g.want(0, "+OK\r\n", "SET b "+strings.Repeat("x", raft.DefaultCacheBytes/2))
		g.do(0, "INCR a")
	}
	dir, id, config := g.dirs[0], g.nodes[0].config.Identity, g.nodes[0].Status().Config
	g.close(0)
	log, rec, err := wal.Open(dir, id, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	last, _ := rec.Last()
	rec.HardState.Term = 1<<62 - 1
	_, err = log.Append([]raft.Write{{HardState: rec.HardState, MustSync: true,
		Entries: []raft.Entry{{Type: raft.EntryNoOp, Index: last + 1, Term: rec.HardState.Term}}}})
	if err = errors.Join(err, log.Close()); err == nil {
		id, rec, err = dir.Inspect()
	}
	id.Databases = 2
	if err == nil {
		id, err = Recover(dir, id, rec, strings.Repeat("f", 32), config)
	}
	if err != nil {
		t.Fatal(err)
	}
	g.options = func(c *Config) { c.Identity = id }
	g.open(0)
	g.want(0, ":5\r\n", "INCR a")
	if term := g.nodes[0].Status().Term; term > 1000 {
		t.Errorf("the term is %d", term)
	}
}

func TestPasswordIsRequiredFromItsLevelOn(t *testing.T) {
	g := newGroup(t, 2, func(c *Config) {
		c.Store.HighestLevel, c.Passwords = peer.PasswordLevel, func() []string { return []string{"p"} }
	})
	caller := peer.Config{Self: peer.Identity{ClusterID: g.nodes[0].config.Identity.ClusterID, NodeID: "n9", Incarnation: 9}}
	refused := func() bool { return errors.Is(peer.Probe(caller, "n1", g.config.Members[0].PeerAddr), peer.ErrSecret) }
	await.Until(t, "the level rises", func() bool { return g.nodes[0].Recent().Level == peer.PasswordLevel })
	await.Until(t, "a caller without the password is refused", refused)
	g.close(0)
	g.open(0)
	if g.nodes[0].transport.RequirePassword() {
		t.Error("the node has started without requiring the password")
	}
	g.want(0, "+OK\r\n", "SET a 1")
}
