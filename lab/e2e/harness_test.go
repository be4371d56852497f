package e2e

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/cluster/testprogram"
	"redoubt/server/status"
)

// testCluster is a cluster whose errors end the test.
type testCluster struct {
	*cluster.Cluster
	t     testing.TB
	nodes []*testNode
}

type testNode struct{ *cluster.Node }

// newCluster prepares a cluster and starts nothing. args are more flags for every node.
func newCluster(t testing.TB, size int, args ...string) *testCluster {
	t.Helper()
	// On a busy machine an election may take longer than the default timeout of commands.
	args = append([]string{"--command-timeout", "10s"}, args...)
	return newClusterWith(t, cluster.Config{Nodes: size, Args: args})
}

func newClusterWith(t testing.TB, config cluster.Config) *testCluster {
	t.Helper()
	config.Program, config.Dir = program, t.TempDir()
	prepared, err := cluster.New(config)
	check(t, err)
	c := &testCluster{Cluster: prepared, t: t}
	for _, n := range c.Nodes {
		c.nodes = append(c.nodes, &testNode{n})
	}
	t.Cleanup(func() {
		check(t, c.Close())
		for _, n := range c.nodes {
			c.wantNoRace(n)
			logEndIfFailed(t, n.Node)
		}
	})
	return c
}

// joining prepares an additional node that will join through the given ones.
func (c *testCluster) joining(id string, at ...*testNode) *testNode {
	c.t.Helper()
	added, err := c.Add()
	check(c.t, err)
	var addrs []string
	for _, other := range at {
		addrs = append(addrs, other.Addr)
	}
	n := &testNode{added}
	n.ID, n.Join = id, strings.Join(addrs, ",")
	c.nodes = append(c.nodes, n)
	return n
}

// forget removes a node from those that the test checks, and deletes its data.
func (c *testCluster) forget(n *testNode) {
	c.t.Helper()
	check(c.t, c.Forget(n.Node))
	c.nodes = slices.DeleteFunc(slices.Clone(c.nodes), func(other *testNode) bool { return other == n })
}

// start starts the process of the node. It does not wait until the node is ready.
func (c *testCluster) start(n *testNode) {
	c.t.Helper()
	c.wantNoRace(n)
	check(c.t, n.Start())
}

func (c *testCluster) startAll() {
	c.t.Helper()
	check(c.t, c.Start(patience(c.t)))
}

func (c *testCluster) wantNoRace(n *testNode) {
	c.t.Helper()
	if n.ExitCode() == testprogram.RaceExitCode {
		c.t.Errorf("%s has ended with a data race; the report follows the last test", n.ID)
	}
}

// awaitExit waits until the process ends, and returns its exit code. That is -1 if a signal has ended it.
func (c *testCluster) awaitExit(n *testNode) int {
	c.t.Helper()
	check(c.t, n.AwaitExit(patience(c.t)))
	return n.ProcessState().ExitCode()
}

func (c *testCluster) await(what string, ok func() bool) {
	c.t.Helper()
	await.Until(c.t, what, ok)
}

func (c *testCluster) awaitReady(nodes ...*testNode) {
	c.t.Helper()
	for _, n := range nodes {
		check(c.t, n.AwaitReady(patience(c.t)))
	}
}

// leader waits for a leader among the running nodes and returns it.
func (c *testCluster) leader() *testNode {
	c.t.Helper()
	leader, err := c.AwaitLeader(patience(c.t))
	check(c.t, err)
	return c.nodes[slices.Index(c.Nodes, leader)]
}

// awaitEqualState waits until all nodes have applied all confirmed writes and have the same state.
func (c *testCluster) awaitEqualState() {
	c.t.Helper()
	check(c.t, c.AwaitEqualState(patience(c.t)))
}

// signal sends a signal and does not wait.
func (n *testNode) signal(sig syscall.Signal) {
	_ = n.Signal(sig) // the test notices if it has no effect
}

// status reads all fields of /status. ok is false if the node does not answer.
func (n *testNode) status() (s status.Page, ok bool) {
	page, err := n.Page("/status", await.Patience)
	ok = err == nil && json.Unmarshal(page, &s) == nil
	return s, ok
}

// client connects to one node. It never retries, because a retry would hide the result of the first
// attempt.
func (n *testNode) client() *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: n.Addr, MaxRetries: -1, DialerRetries: 1,
		// If the number of failed dials reaches the pool size, go-redis waits a second before it
		// tries again.
		PoolSize:    10_000,
		DialTimeout: time.Second, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
	})
}

func logEndIfFailed(t testing.TB, n *cluster.Node) {
	if t.Failed() {
		text, _ := os.ReadFile(n.LogFile) // there is none if the node never ran
		t.Logf("log of %s (its end):\n%s", n.ID, text[max(0, len(text)-4000):])
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patience limits one wait.
func patience(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	t.Cleanup(cancel)
	return ctx
}

// background limits work that lasts for the whole test.
func background(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	return ctx
}
