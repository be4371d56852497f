package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/freeport"
)

// loseData kills a node and deletes its data.
func (c *testCluster) loseData(n *testNode) {
	c.t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.DataDir); err != nil {
		c.t.Fatal(err)
	}
}

// A node with fixed settings, such as a pod, returns after each loss of its data. It never uses a
// name that has voted or acknowledged entries.
func TestLostDataIsReplaced(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--lost-data", "replace")
	c.startAll()
	c.set("a", "1")
	n, other := c.nodes[1], c.nodes[0]
	for _, members := range []string{"n1 n2.2 n3", "n1 n2.3 n3"} {
		c.loseData(n)
		c.start(n)
		c.awaitReady(n)
		c.awaitMembers(other, members)
		c.wantGet(n, "a", "1")
	}
	n.signal(syscall.SIGTERM) // its directory stays
	c.awaitExit(n)
	c.start(n)
	c.awaitReady(n)
	c.awaitMembers(n, "n1 n2.3 n3")
	c.awaitEqualState()

	// An operator who knows only the name in the settings must not believe that the node is gone.
	at := []*testNode{other}
	if out := c.mustMember(at, "remove", "n2"); !strings.Contains(out, "n2 was already removed\n") || !strings.Contains(out, "WARNING: n2.3 ") {
		t.Errorf("remove printed %q", out)
	}
	if out := c.mustMember(at, "remove", "n2.3"); strings.Contains(out, "already") {
		t.Errorf("remove printed %q", out)
	}
	if out := c.mustMember(at, "remove", "n2"); out != "n2 was already removed\ndone: n2 is removed\n" {
		t.Errorf("remove printed %q", out)
	}
}

// A node without data asks the other members whether the cluster is new. It waits while they are
// down or have no majority.
func TestLostDataAndAllNodesAreStartedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--lost-data", "replace")
	c.startAll()
	c.set("a", "1")
	for _, n := range c.nodes {
		n.Kill()
	}
	lost := c.nodes[0]
	c.loseData(lost)
	c.start(lost)
	c.await("n1 waits for the others", func() bool { return strings.Contains(lost.logText(), "whether this node has lost its data") })
	c.start(c.nodes[1])
	c.await("n2 has its data", func() bool { s, ok := c.nodes[1].status(); return ok && len(s.Members) == 3 })
	c.await("n1 still has no data", func() bool { s, ok := lost.status(); return ok && s.Role == "new" })
	c.start(c.nodes[2])
	c.awaitReady(c.nodes...)
	c.awaitMembers(lost, "n1.2 n2 n3")
	c.wantGet(lost, "a", "1")
}

// The members of --cluster may be a minority by now. If all of them lose their data, --join leads them to
// the others. They must not begin a second cluster.
func TestLostDataOfAllFirstMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "--lost-data", "replace")
	c.startAll()
	c.set("a", "1")
	first, members := c.nodes[:2], "n1 n2"
	for _, id := range []string{"n3", "n4", "n5"} {
		c.start(c.joining(id, first[0]))
		members += " " + id
		c.awaitMembers(first[0], members)
	}
	for _, n := range c.nodes { // the later members are a majority only when they know it
		c.awaitMembers(n, members)
	}
	later := c.nodes[2]
	for _, n := range first {
		c.loseData(n)
		n.Args = []string{"--join", later.Addr}
	}
	c.await("the others have a leader", func() bool { s, ok := later.status(); return ok && s.Leader >= "n3" })
	for _, n := range first {
		c.start(n)
	}
	c.awaitMembers(later, "n1.2 n2.2 n3 n4 n5")
	c.awaitReady(first...)
	c.wantGet(first[0], "a", "1")
}

// A node that joined later and a node that was removed return in the same way. A learner stays a
// learner.
func TestLostDataOfOtherMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--lost-data", "replace")
	c.startAll()
	first := c.nodes[0]
	n := c.joining("n2", first)
	c.start(n)
	c.awaitMembers(first, "n1 n2")
	c.mustMember([]*testNode{first}, "remove", "n2")
	c.loseData(n)
	c.start(n)
	c.awaitMembers(first, "n1 n2.2")
	c.mustMember([]*testNode{first}, "demote", "n2.2")
	c.loseData(n)
	c.start(n)
	c.awaitMembers(first, "n1 n2.3:learner")
	c.awaitReady(n)
}

// If two nodes have the same name by mistake, the one with the data stays.
func TestRunningNodeIsNotReplaced(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "--lost-data", "replace")
	c.startAll()
	twin := c.joining("n2", c.nodes[0])
	c.start(twin)
	c.await("the twin is not let in", func() bool { return strings.Contains(twin.logText(), "n2 already runs") })
	c.awaitMembers(c.nodes[0], "n1 n2")
}

// Nodes without data cannot tell a new cluster from one that has lost everything.
func TestOnlyInitStartsANewCluster(t *testing.T) {
	t.Parallel()
	for _, lostData := range []string{"replace", "refuse"} {
		flags := []string{"--init-addr", freeport.Addrs(t, 1)[0], "--lost-data", lostData}
		c := newCluster(t, 3, append(flags, "--cluster-secret", "right")...)
		initWith := func(secret string) *exec.Cmd {
			return exec.CommandContext(patience(t), program, slices.Concat([]string{"init"}, flags,
				[]string{"--id", "n1", "--cluster", c.FounderList(), "--cluster-secret", secret})...)
		}
		awaitInLogs := func(text string) {
			for _, n := range c.nodes {
				c.await(n.ID+" says: "+text, func() bool { return strings.Contains(n.logText(), text) })
			}
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		awaitInLogs("run redoubt init")
		stranger := initWith("wrong")
		check(t, stranger.Start())
		awaitInLogs("the cluster secrets differ")
		check(t, stranger.Process.Kill())
		_ = stranger.Wait()

		check(t, initWith("right").Run())
		c.set("a", "1")
		check(t, initWith("right").Run())
		c.wantGet(c.nodes[0], "a", "1")

		for _, n := range c.nodes {
			c.loseData(n)
			check(t, os.Remove(n.LogFile))
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		awaitInLogs("run redoubt init")
		for _, n := range c.nodes {
			if s, _ := n.status(); s.Role != "new" {
				t.Errorf("%s is %s in an empty cluster", n.ID, s.Role)
			}
		}
	}
}
