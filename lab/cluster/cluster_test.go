package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/cluster/testprogram"
)

// program is built once for all tests.
var program string

func TestMain(m *testing.M) { testprogram.Main(m, &program) }

func patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	t.Cleanup(cancel)
	return ctx
}

// layOut returns a cluster whose nodes are not started yet.
func layOut(t *testing.T, config Config) *Cluster {
	t.Helper()
	config.Program = program
	if config.Namespaces {
		testprogram.NeedNamespaces(t)
	}
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func start(t *testing.T, config Config) *Cluster {
	t.Helper()
	c := layOut(t, config)
	if err := c.Start(patience(t)); err != nil {
		t.Fatal(err)
	}
	return c
}

// leaderAmong waits until one of the given nodes is the leader.
func leaderAmong(t *testing.T, c *Cluster, nodes []*Node) {
	t.Helper()
	await.Until(t, "a leader among some", func() bool {
		return slices.ContainsFunc(nodes, func(n *Node) bool {
			s, err := n.Status()
			return err == nil && s.Role == "leader"
		})
	})
}

func others(c *Cluster, n *Node) (rest []*Node) {
	for _, o := range c.Nodes {
		if o != n {
			rest = append(rest, o)
		}
	}
	return rest
}

// For each kind of fault that isolates a leader, the others must elect a new one. After the fault,
// all nodes must have the same state.
func TestLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	t.Run("behind proxies", func(t *testing.T) { replaceLeaders(t, Config{Nodes: 3, Links: true}) })
	t.Run("in namespaces", func(t *testing.T) { replaceLeaders(t, Config{Nodes: 3, Namespaces: true}) })
}

func replaceLeaders(t *testing.T, config Config) {
	c := start(t, config)
	for _, trouble := range []struct {
		name        string
		begin, over func(n *Node) error
	}{
		{"killed", func(n *Node) error { n.Kill(); return nil }, (*Node).Start},
		{"paused", (*Node).Pause, (*Node).Continue},
		{"cut off", func(n *Node) error {
			return c.Separate([]*Node{n}, others(c, n), LinkState{Cut: true})
		}, func(*Node) error { return c.Heal() }},
		{"unheard", func(n *Node) (err error) {
			for _, o := range others(c, n) {
				err = errors.Join(err, c.Link(n.ID, o.ID).Set(LinkState{Stalled: true}))
			}
			return err
		}, func(*Node) error { return c.Heal() }},
	} {
		t.Run(trouble.name, func(t *testing.T) {
			leader, err := c.AwaitLeader(patience(t))
			if err != nil {
				t.Fatal(err)
			}
			if err := trouble.begin(leader); err != nil {
				t.Fatal(err)
			}
			leaderAmong(t, c, others(c, leader))
			if err := trouble.over(leader); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(c.AwaitReady(patience(t)), c.AwaitEqualState(patience(t))); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// portWithOthersAbove returns a port from which on all ports of the nodes are free and below the
// range for outgoing connections.
func portWithOthersAbove(t *testing.T, nodes int) int {
	t.Helper()
	for range 100 {
		first := 10000 + rand.IntN(2000)
		if _, _, err := choosePorts(first, nodes, true); err == nil {
			return first
		}
	}
	t.Fatal("no free ports")
	return 0
}

// A kept directory can be started again with the same port, and is then the same cluster.
func TestKeptDirectory(t *testing.T) {
	config := Config{Nodes: 3, Dir: t.TempDir(), Port: portWithOthersAbove(t, 3), Links: true, Args: []string{"--shutdown-timeout", "1s"}}
	var terms [2]uint64
	for i := range terms {
		c := start(t, config)
		s, err := c.AwaitLeaderStatus(patience(t))
		if err != nil {
			t.Fatal(err)
		}
		terms[i] = s.Term
		if err := c.Stop(patience(t)); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes {
			if n.ExitCode() != 0 {
				t.Errorf("%s ended with code %d", n.ID, n.ExitCode())
			}
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	config.Port++
	if _, err := New(config); err == nil {
		t.Error("it was started with another port")
	}
	if terms[1] <= terms[0] {
		t.Errorf("term %d after term %d: the second start did not continue from the first", terms[1], terms[0])
	}
}

func TestKeptDirectoryOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for i := range 3 {
		if err := os.Mkdir(filepath.Join(dir, nodeID(i)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := New(Config{Program: program, Nodes: 5, Dir: dir, Port: 21000}); err == nil {
		t.Error("five nodes were accepted in the directory of three")
	}
	if _, err := New(Config{Program: program, Nodes: 3, Dir: dir}); err == nil {
		t.Error("existing nodes were accepted with arbitrary ports")
	}
	if err := os.Remove(filepath.Join(dir, nodeID(0))); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Program: program, Nodes: 3, Dir: dir}); err == nil {
		t.Error("the first node was removed, but a new one was accepted in its place")
	}
	if err := os.Mkdir(filepath.Join(dir, nodeID(0)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := notePort(dir, 21000, true); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Program: program, Nodes: 3, Dir: dir, Port: 21001}); err == nil || !strings.Contains(err.Error(), "first node is at port 21000") {
		t.Errorf("existing nodes with another port: %v", err)
	}
}

func TestTemporaryDirectoryIsRemoved(t *testing.T) {
	t.Parallel()
	c := start(t, Config{Nodes: 1})
	pid := c.Nodes[0].Pid()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(c.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s still exists: %v", c.Dir, err)
	}
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("process %d: %v", pid, err)
	}
}

func TestFailedStartReportsTheReason(t *testing.T) {
	t.Parallel()
	c, err := New(Config{Program: program, Nodes: 1, Args: []string{"--no-such-setting", "1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var exit *ExitError
	if err := c.Start(patience(t)); !errors.As(err, &exit) || exit.Code != 2 {
		t.Errorf("Start: %v", err)
	}
}

// A node can be asked to end at any time, even before it handles signals.
func TestNodeEndsProperlyAfterStart(t *testing.T) {
	t.Parallel()
	n := layOut(t, Config{Nodes: 1}).Nodes[0]
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
	if err := n.AwaitExit(patience(t)); err != nil || n.ExitCode() != 0 {
		t.Errorf("exit code %d, %v", n.ExitCode(), err)
	}
}

// With TLS, each way to reach a node must use it, for the first nodes and for those that are added.
func TestNodesAreReachedWithTLS(t *testing.T) {
	t.Parallel()
	c := start(t, Config{Nodes: 1, TLS: true})
	if _, err := c.Add(); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(patience(t)); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		if _, err := n.status(await.Patience); err != nil {
			t.Errorf("status of %s: %v", n.ID, err)
		}
		conn, err := n.Dial(await.Patience)
		if err != nil {
			t.Fatal(err)
		}
		if v, err := conn.Do("PING"); err != nil || v.Str != "PONG" {
			t.Errorf("PING to %s: %v, %v", n.ID, v, err)
		}
		conn.Close()
	}
}
