package replica

import (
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
	config := g.nodes[0].config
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
	await.Until(t, "the problem is shown", func() bool { return g.nodes[0].Status().Problems.Has(ProblemOtherCluster) })
	g.open(1)
	g.want(0, "+OK\r\n", "SET a 3")
}

// A cluster is deleted and created again with the same settings, so it has the same id. A node that had
// joined the old one still runs. It takes the new nodes for members that have lost their disks.
func TestForgottenNodeOfAnEarlierCluster(t *testing.T) {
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
		await.Until(t, "the node has met n4", func() bool { return n.Err() != nil || n.Recent().Problems.Has(ProblemOtherCluster) })
		if err := n.Err(); err != nil {
			t.Fatal(err)
		}
		g.want(i, "$3\r\nnew\r\n", "GET a")
	}
}

// Such a node also remembers versions of the earlier directories. If somebody adds it as a member, it
// must not make the others stale. Only a node that its own log does not record yet believes it.
func TestVersionsThatAnUnrecordedMemberRemembers(t *testing.T) {
	for own, stale := range map[uint64]bool{1: false, 0: true} {
		config := members(3)
		config.Members[0].Incarnation, config.Members[1].Incarnation = own, 0
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
		m.BeginRun(wal.Runs{Current: version(1, 1, 0).Run})
		deliver(m, "n2", 1, peer.Message{
			Replica:  peer.ReplicaMessage{Type: peer.MsgVersions},
			Versions: peer.Versions{Own: version(2, 7, 50), Seen: version(5, 2, 1)},
		})
		if m.Stale() != stale {
			t.Errorf("with the recorded incarnation %d: stale %t", own, m.Stale())
		}
	}
}
