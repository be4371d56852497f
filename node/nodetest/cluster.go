package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/node"
)

// Cluster is the nodes of a test. An address for clients, HOST:PORT, stands for its node. A method that fails
// ends the test, so only the goroutine of the test may call the methods.
type Cluster struct {
	t       testing.TB
	members []*member
}

// member is a node with what outlasts its restarts.
type member struct {
	clients, peers *port
	config         node.Config
	node           *node.Node // nil before the start, and after Kill
}

// Start starts a cluster of size nodes, usually 1 or 3, and returns when all are ready. They get flags as
// redoubt serve does. The cluster stops when the test ends.
func Start(t testing.TB, size int, flags ...string) *Cluster {
	t.Helper()
	if size < 1 {
		t.Fatalf("nodetest: a cluster cannot have %d nodes", size)
	}
	c := &Cluster{t: t}
	var list []string
	for i := range size {
		m := &member{clients: reservePort(t), peers: reservePort(t)}
		c.members = append(c.members, m)
		list = append(list, fmt.Sprintf("n%d=%s@%s", i+1, m.addr(), m.peers.addr()))
	}
	log := logOnFailure(t)
	for i, m := range c.members {
		own := []string{
			"--id", fmt.Sprint("n", i+1), "--cluster", strings.Join(list, ","), "--data-dir", t.TempDir(),
			"--http-addr", "", "--fsync", "no", "--min-free-bytes", "0",
		}
		if size == 1 { // it waits for one election timeout, and has no leader to miss
			own = append(own, "--election-timeout", "30ms", "--heartbeat", "10ms")
		}
		m.config = node.Config{Flags: append(own, flags...), Log: log, Listen: m.listen, NoBallast: true}
	}
	t.Cleanup(c.stop) // the last one runs first
	c.Restart()
	return c
}

// logOnFailure returns a log that a failed test shows at its end.
func logOnFailure(t testing.TB) *slog.Logger {
	var text strings.Builder // the handler has a lock
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("nodetest: the log of the nodes:\n%s", &text)
		}
	})
	return slog.New(slog.NewTextHandler(&text, nil))
}

func (c *Cluster) stop() {
	for _, m := range c.members {
		if m.node != nil {
			c.kill(m)
		}
	}
}

// kill fails the test if an error has stopped the node earlier.
func (c *Cluster) kill(m *member) {
	m.node.Kill()
	if err := m.node.Close(); err != nil {
		c.t.Errorf("nodetest: the node at %s has stopped by itself: %v", m.addr(), err)
	}
	m.node = nil
}

// Addr returns the address of a running node. Every node accepts every command.
func (c *Cluster) Addr() string {
	c.t.Helper()
	i := slices.IndexFunc(c.members, (*member).isRunning)
	if i < 0 {
		c.t.Fatal("nodetest: no node runs")
	}
	return c.members[i].addr()
}

// Addrs returns the addresses of all nodes, running or not. They never change. Each node is also a Sentinel
// for the name "redoubt".
func (c *Cluster) Addrs() (addrs []string) {
	for _, m := range c.members {
		addrs = append(addrs, m.addr())
	}
	return addrs
}

// Leader waits until a node leads, and returns its address. A majority of the nodes must run.
func (c *Cluster) Leader() (addr string) {
	c.t.Helper()
	running := slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return !m.isRunning() })
	c.needMajority(len(running))
	await.Until(c.t, "a leader", func() bool {
		leaders := 0 // a former leader may not know it yet
		for _, m := range running {
			if m.node.IsLeader() {
				addr = m.addr()
				leaders++
			}
		}
		return leaders == 1
	})
	return addr
}

// KillLeader kills the leader and returns its address. It does not wait for the next one.
func (c *Cluster) KillLeader() (addr string) {
	c.t.Helper()
	addr = c.Leader()
	c.Kill(addr)
	return addr
}

// Kill stops a node as a crash does: its connections break, and it does not transfer leadership.
func (c *Cluster) Kill(addr string) {
	c.t.Helper()
	if m := c.member(addr); m.node != nil {
		c.kill(m)
	}
}

// Restart starts nodes again with their data and addresses, and waits until they are ready. It first kills
// those that still run. Without arguments, it starts all nodes that have stopped. A majority of the nodes must
// run afterwards.
func (c *Cluster) Restart(addrs ...string) {
	c.t.Helper()
	for _, addr := range addrs {
		c.Kill(addr)
	}
	var starting []*member
	running := 0
	for _, m := range c.members {
		switch {
		case m.isRunning():
			running++
		case len(addrs) == 0 || slices.Contains(addrs, m.addr()):
			c.Kill(m.addr()) // it may have stopped by itself
			starting = append(starting, m)
		}
	}
	c.needMajority(running + len(starting))
	if err := startTogether(starting); err != nil {
		c.t.Fatalf("nodetest: %v", err)
	}
}

// startTogether does not wait for one node before it starts the next, because each needs the others to be ready.
func startTogether(members []*member) error {
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	errs := make([]error, len(members))
	var starts sync.WaitGroup
	for i, m := range members {
		starts.Go(func() {
			m.node, errs[i] = node.Start(ctx, m.config)
			if errs[i] != nil {
				cancel()
			}
		})
	}
	starts.Wait()
	return errors.Join(errs...)
}

func (c *Cluster) needMajority(nodes int) {
	c.t.Helper()
	if 2*nodes <= len(c.members) {
		c.t.Fatalf("nodetest: %d of %d nodes cannot elect a leader", nodes, len(c.members))
	}
}

func (c *Cluster) member(addr string) *member {
	c.t.Helper()
	i := slices.Index(c.Addrs(), addr)
	if i < 0 {
		c.t.Fatalf("nodetest: no node has the address %q", addr)
	}
	return c.members[i]
}

func (m *member) addr() string { return m.clients.addr() }

func (m *member) isRunning() bool {
	if m.node == nil {
		return false
	}
	select {
	case <-m.node.Done():
		return false
	default:
		return true
	}
}

// listen gives the node its reserved ports. The flags of a test may ask for more.
func (m *member) listen(network, addr string) (net.Listener, error) {
	for _, p := range []*port{m.clients, m.peers} {
		if p.addr() == addr {
			return p.listen(), nil
		}
	}
	return net.Listen(network, addr)
}
