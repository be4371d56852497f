package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/server/status"
)

// built builds the program once for all tests that start processes.
var built = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "redoubt-test-")
	if err != nil {
		return "", err
	}
	buildDir = dir
	path := filepath.Join(dir, "redoubt")
	out, err := exec.Command("go", "build", "-o", path, "redoubt/cmd/redoubt").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
})

func TestMain(m *testing.M) {
	redis.SetLogger(quiet{}) // broken connections are normal, because nodes are killed
	code := m.Run()
	if buildDir != "" {
		os.RemoveAll(buildDir)
	}
	os.Exit(code)
}

// quiet suppresses the messages of go-redis about broken connections.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

var buildDir string // set by built

// slow skips a test that takes too long for "make test".
func slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes long: make check runs it")
	}
}

// testCluster is a set of real processes on loopback.
type testCluster struct {
	t     testing.TB
	nodes []*testNode
	extra []string // additional flags of every node
}

type testNode struct {
	id              string
	addr, peer, web string
	dir             string
	log             string   // file with its standard output and error
	output          *os.File // receives them instead, if set
	extra           []string
	join            string // addresses for --join; "" for a member from the beginning
	program         string // another version of the program; "" for the one in this repository
	cmd             *exec.Cmd
	exited          chan struct{}
}

// newCluster prepares a cluster and starts nothing.
func newCluster(t testing.TB, size int, extra ...string) *testCluster {
	t.Helper()
	c := &testCluster{t: t, extra: extra}
	base := t.TempDir()
	ports := freePorts(t, 3*size)
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		c.nodes = append(c.nodes, &testNode{
			id: id, addr: ports[3*i], peer: ports[3*i+1], web: ports[3*i+2],
			dir: filepath.Join(base, id), log: filepath.Join(base, id+".log"),
		})
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.signal(syscall.SIGKILL)
		}
		if t.Failed() {
			for _, n := range c.nodes {
				text, _ := os.ReadFile(n.log)
				t.Logf("log of %s (its end):\n%s", n.id, text[max(0, len(text)-4000):])
			}
		}
	})
	return c
}

// freePorts returns addresses that are free until the end of the test.
func freePorts(t testing.TB, count int) []string {
	t.Helper()
	ports, claim, err := cluster.FreePorts(count)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { claim.Close() })
	var addrs []string
	for _, port := range ports {
		addrs = append(addrs, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	}
	return addrs
}

func (c *testCluster) members() string {
	var parts []string
	for _, n := range c.nodes {
		if n.join != "" {
			continue
		}
		_, bus, _ := net.SplitHostPort(n.peer)
		parts = append(parts, n.id+"="+n.addr+"@"+bus)
	}
	return strings.Join(parts, ",")
}

func (n *testNode) announced() string {
	_, bus, _ := net.SplitHostPort(n.peer)
	return n.addr + "@" + bus
}

// joining prepares an additional node that will join through the given ones.
func (c *testCluster) joining(id string, at ...*testNode) *testNode {
	c.t.Helper()
	ports := freePorts(c.t, 3)
	base := filepath.Dir(c.nodes[0].dir)
	n := &testNode{id: id, addr: ports[0], peer: ports[1], web: ports[2], dir: filepath.Join(base, id), log: filepath.Join(base, id+".log")}
	for _, other := range at {
		n.join += "," + other.addr
	}
	n.join = strings.TrimPrefix(n.join, ",")
	c.nodes = append(c.nodes, n)
	return n
}

// start starts the process of the node. It does not wait until the node is ready.
func (c *testCluster) start(n *testNode) {
	c.t.Helper()
	path, err := built()
	if err != nil {
		c.t.Fatal(err)
	}
	path = cmp.Or(n.program, path)
	// On a busy machine an election may take longer than the default timeout of commands.
	args := []string{"serve", "--id", n.id, "--addr", n.addr, "--peer-addr", n.peer, "--http-addr", n.web, "--data-dir", n.dir, "--command-timeout", "10s"}
	switch members := c.members(); {
	case n.join != "":
		args = append(args, "--join", n.join, "--announce", n.announced())
	case strings.Contains(members, ","):
		args = append(args, "--cluster", members)
	default:
		args = append(args, "--announce", n.announced())
	}
	args = append(append(args, c.extra...), n.extra...)
	logFile, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer logFile.Close()
	cmd := exec.Command(path, args...)
	cmd.Stdout, cmd.Stderr = logFile, logFile
	if n.output != nil {
		cmd.Stdout, cmd.Stderr = n.output, n.output
	}
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	n.cmd, n.exited = cmd, make(chan struct{})
	go func(exited chan struct{}) {
		_ = cmd.Wait() // the exit code is read from ProcessState
		close(exited)
	}(n.exited)
}

func (c *testCluster) startAll() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.start(n)
	}
	c.awaitReady(c.nodes...)
}

// signal sends a signal. After SIGKILL, it waits for the end of the process.
func (n *testNode) signal(sig syscall.Signal) {
	if n.cmd == nil {
		return
	}
	_ = n.cmd.Process.Signal(sig) // the process may have ended by itself
	if sig == syscall.SIGKILL {
		<-n.exited
	}
}

func (n *testNode) running() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// awaitExit waits until the process ends by itself, and returns its exit code.
func (c *testCluster) awaitExit(n *testNode) int {
	c.t.Helper()
	c.await("exit of "+n.id, func() bool { return !n.running() })
	return n.cmd.ProcessState.ExitCode()
}

func (c *testCluster) await(what string, ok func() bool) {
	c.t.Helper()
	await.Until(c.t, what, ok)
}

func (c *testCluster) awaitReady(nodes ...*testNode) {
	c.t.Helper()
	for _, n := range nodes {
		c.await(n.id+" is ready", func() bool {
			if !n.running() {
				c.t.Fatalf("%s exited with code %d", n.id, n.cmd.ProcessState.ExitCode())
			}
			res, err := http.Get("http://" + n.web + "/readyz")
			if err != nil {
				return false
			}
			res.Body.Close()
			return res.StatusCode == http.StatusOK
		})
	}
}

// status reads /status of the node. ok is false if the node does not answer.
func (n *testNode) status() (s status.Page, ok bool) {
	res, err := http.Get("http://" + n.web + "/status")
	if err != nil {
		return s, false
	}
	defer res.Body.Close()
	return s, json.NewDecoder(res.Body).Decode(&s) == nil
}

// leader waits for a leader among the running nodes and returns it.
func (c *testCluster) leader() (leader *testNode) {
	c.t.Helper()
	c.await("a leader", func() bool {
		for _, n := range c.nodes {
			if !n.running() {
				continue
			}
			if s, ok := n.status(); ok && s.Role == "leader" {
				leader = n
				return true
			}
		}
		return false
	})
	return leader
}

// awaitEqualState waits until all nodes have applied the same entries and have the same state.
func (c *testCluster) awaitEqualState() {
	c.t.Helper()
	c.await("equal states", func() bool {
		var first status.Page
		for i, n := range c.nodes {
			s, ok := n.status()
			if !ok || s.StateHashAt != s.Last {
				return false
			}
			if i == 0 {
				first = s
			}
			if s.StateHashAt != first.StateHashAt {
				return false
			}
			if s.StateHash != first.StateHash {
				c.t.Fatalf("state hashes differ at index %d: %s on %s, %s on %s",
					s.StateHashAt, first.StateHash, c.nodes[0].id, s.StateHash, n.id)
			}
		}
		return true
	})
}

// client connects to one node. It never retries, because a retry would hide the result of the first
// attempt.
func (n *testNode) client() *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: n.addr, MaxRetries: -1, DialerRetries: 1,
		// If the number of failed dials reaches the pool size, go-redis waits a second before it
		// tries again.
		PoolSize:    10_000,
		DialTimeout: time.Second, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
	})
}

func background(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	return ctx
}
