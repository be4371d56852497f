package replica

import (
	"errors"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// countedListener reports each accepted connection.
type countedListener struct {
	net.Listener
	accepted chan struct{}
}

func (l countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.accepted <- struct{}{}
	}
	return c, err
}

// Another cluster now uses the address of a member that is down. The remaining majority continues.
// It also survives a time without a leader.
func TestAddressOfAMemberIsReused(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.want(0, "+OK\r\n", "SET a 1")
	g.close(2)
	addr := g.config.Members[2].PeerAddr
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan struct{}, 1000)
	dir := newDir(t)
	id := wal.Identity{
		ClusterID: strings.Repeat("f", 32), NodeID: "n3", Incarnation: 77,
		Bootstrap: raft.Configuration{Members: []raft.Member{{ID: "n3", Role: raft.Voter, Addr: "127.0.0.1:1", PeerAddr: addr}}},
	}
	if err := dir.CreateIdentity(id); err != nil {
		t.Fatal(err)
	}
	config := *g.nodes[0].config
	config.DataDir, config.Identity, config.PeerListener, config.PeerAddr = dir, id, countedListener{l, accepted}, addr
	config.Metrics = metrics.New(prometheus.NewRegistry())
	other, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for range 20 {
		<-accepted
	}
	g.want(0, "+OK\r\n", "SET a 2")
	g.want(1, "$1\r\n2\r\n", "GET a")

	g.close(1)
	g.awaitNoLeader(0)
	await.Until(t, "the problem is shown", func() bool { return g.nodes[0].Status().Problems.Has(machine.ProblemOtherCluster) })
	g.open(1)
	g.want(0, "+OK\r\n", "SET a 3")
}

// A cluster is deleted and created again with the same settings, so it has the same id. A node that had
// joined the old one still runs. It takes the new nodes for members that have lost their disks.
func TestForgottenNodeOfAnEarlierCluster(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, 3, 1, func(c *Config) { c.Identity, _, _ = c.DataDir.LoadIdentity() })
	g.open(3)
	g.mustChange(0, g.adds(3))
	await.Until(t, "n4 knows the members", func() bool { return len(g.nodes[3].Members().Members) == 4 })
	g.want(3, "+OK\r\n", "SET a old")
	for i := range 4 {
		g.close(i)
	}
	for i := range 3 {
		id, _, _ := g.dirs[i].LoadIdentity()
		id.Incarnation += 100
		g.dirs[i] = newDir(t)
		if g.dirs[i].CreateIdentity(id) != nil {
			t.Fatal("no identity")
		}
		g.open(i)
	}
	for i := range 3 {
		g.want(i, "+OK\r\n", "SET a new")
	}
	g.open(3)
	for i, n := range g.nodes[:3] {
		await.Until(t, "the node has met n4", func() bool { return n.Err() != nil || n.Recent().Problems.Has(machine.ProblemOtherCluster) })
		if err := n.Err(); err != nil {
			t.Fatal(err)
		}
		g.want(i, "$3\r\nnew\r\n", "GET a")
	}
}

// configBeside returns the settings of a node with another port.
func (g *group) configBeside(i int) Config {
	c := *g.nodes[i].config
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
	t.Parallel()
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
	if !errors.Is(err, machine.ErrRefused) || !strings.Contains(err.Error(), "--cluster") {
		t.Errorf("got %v", err)
	}
}

func TestRecoverEndsAForgedTerm(t *testing.T) {
	t.Parallel()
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

// copyOf stops a node, copies its directory and starts it again. It returns when the others have
// seen that start.
func (g *group) copyOf(i int) wal.Dir {
	for j := range g.nodes {
		g.want(j, "+OK\r\n", "SET a 1")
	}
	original := g.nodes[i]
	g.close(i)
	copied := original.raft.machine.Version()
	old := newDir(g.t)
	if err := os.CopyFS(old.Path, os.DirFS(g.dirs[i].Path)); err != nil {
		g.t.Fatal(err)
	}
	g.open(i)
	for j, n := range g.nodes {
		await.Until(g.t, "the second start is known", func() bool {
			n.raft.turns.Lock()
			defer n.raft.turns.Unlock()
			return j == i || n.raft.machine.RunsToSave().Seen[uint64(i+1)].Run > copied.Run
		})
	}
	return old
}

// n2 and the old copy of n3 are a majority that lacks a confirmed write.
func TestOldCopyIsRefusedAfterAllHaveRestarted(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	old := g.copyOf(2)
	g.close(1)
	g.want(0, "+OK\r\n", "SET a 2")
	g.close(0)
	g.close(2)
	g.dirs[2] = old
	g.open(1)
	g.open(2)
	await.Until(t, "the copy takes no part", func() bool {
		return g.nodes[2].Recent().Problems.Has(machine.ProblemStaleCopy)
	})
	g.open(0) // only n1 knows that the copy lacks an entry
	await.Until(t, "the copy stops", func() bool { return g.nodes[2].Err() != nil })
	g.stoppedWith(2, machine.ErrStale, "has seen")
	g.want(1, "$1\r\n2\r\n", "GET a")
}

// Nobody dials the clone, because the original answers at the member's address.
func TestCloneStopsAndTheOriginalContinues(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	clone := g.openBeside(2, func(c *Config) { c.DataDir = g.copyOf(2) })
	await.Until(t, "the clone stops", func() bool { return errors.Is(clone.Err(), machine.ErrStale) })
	g.close(1)
	g.want(2, "+OK\r\n", "SET a 2")
}

// A node whose data directory was deleted cannot return with its old id. It knows only the first
// members, and these may all have left.
func TestWipedNodeIsRefused(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // with more, a short connection is often enough
	for replaced := range 3 {
		g := newGroupWith(t, 3, 2, nil)
		g.want(0, "+OK\r\n", "SET a 1")
		g.want(1, "+OK\r\n", "SET a 2")
		for old := range replaced {
			g.open(3 + old)
			ch := g.adds(3 + old)
			ch.Kind, ch.Old = raft.Replace, g.config.Members[old].ID
			g.mustChange(2, ch)
			g.stoppedWith(old, machine.ErrRefused, "removed")
		}
		g.close(2)
		g.dirs[2] = newDir(t)
		id := wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n3", Incarnation: 77}
		id.Bootstrap.Members = g.config.Members[:3]
		if err := g.dirs[2].CreateIdentity(id); err != nil {
			t.Fatal(err)
		}
		g.options = func(c *Config) { c.Identity = id }
		g.open(2)
		await.Until(t, "the wiped node stops", func() bool { return g.nodes[2].Err() != nil })
		g.stoppedWith(2, machine.ErrRefused, "incarnation")
		g.want(g.leader(), "$1\r\n2\r\n", "GET a")
	}
}
