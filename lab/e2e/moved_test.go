package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"redoubt/internal/freeport"
)

// move gives new addresses to a stopped node.
func (c *testCluster) move(n *testNode) {
	ports := freeport.Addrs(c.t, 3)
	n.Addr, n.PeerAddr, n.HTTPAddr = ports[0], ports[1], ports[2]
}

func (c *testCluster) stopAll() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM)
	}
	for _, n := range c.nodes {
		c.awaitExit(n)
	}
}

// awaitAddresses waits until a node has recorded the current addresses of the others.
func (c *testCluster) awaitAddresses(at *testNode) {
	c.t.Helper()
	c.await("the addresses of now at "+at.ID, func() bool {
		s, ok := at.status()
		for i, m := range s.Members {
			ok = ok && m.Addr == c.nodes[i].Addr && m.PeerAddr == c.nodes[i].PeerAddr
		}
		return ok
	})
}

// If all machines get new addresses, the cluster forms again with the addresses in --cluster, and
// records them. So a node that joins later needs no --cluster.
func TestAllMembersHaveMoved(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	c.set("a", "1")
	c.stopAll()
	for _, n := range c.nodes {
		c.move(n)
	}
	c.startAll()
	c.wantGet(c.nodes[0], "a", "1")
	for _, n := range c.nodes {
		c.awaitAddresses(n)
	}
	last := c.joining("n4", c.nodes[1])
	c.start(last)
	c.awaitReady(last)
	c.wantGet(last, "a", "1")
}

// A single node with a new address connects to the others, which then learn the address. An address
// that an operator has recorded later has priority over the older list in --cluster.
func TestOneMemberHasMoved(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	n, other := c.nodes[2], c.nodes[0]
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)
	c.move(n)
	c.start(n)
	c.awaitReady(n)
	c.mustMember([]*testNode{other}, "address", n.ID, n.Announced())
	c.awaitAddresses(other)
	for round := range 3 { // from the second round on, the others know it
		c.set("a", fmt.Sprint(round))
		c.wantGet(n, "a", fmt.Sprint(round))
	}
	c.awaitAddresses(other)
}
