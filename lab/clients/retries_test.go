package clients

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server"
	"redoubt/server/config"
	"redoubt/wal"
)

// pipelineLibraries returns the installed programs that can send pipelines.
func pipelineLibraries(t *testing.T) []library {
	t.Helper()
	rueidis := filepath.Join(t.TempDir(), "rueidis")
	_ = exec.Command("go", "build", "-C", "testdata/rueidis", "-o", rueidis).Run() // if it fails, it is skipped
	return installed(t,
		goRedisProgram(t),
		library{command: []string{"../../.clients/python/bin/python", "programs/redis-py.py"}},
		nodeProgram(t, "programs/ioredis.cjs"),
		library{command: []string{rueidis}},
	)
}

// sender is a running program that sends pipelines.
type sender struct {
	in  io.Writer
	out *bufio.Scanner
}

func (l *library) startSender(t *testing.T, mode, addr string) *sender {
	t.Helper()
	cmd := l.start("pipelines", mode, addr)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	s := &sender{in, bufio.NewScanner(out)}
	s.connect(t)
	return s
}

// connect sends one read. So the next pipeline has a connection, and does not count as a part of the last one.
func (s *sender) connect(t *testing.T) {
	t.Helper()
	s.begin("pipeline:GET {a}other")
	s.result(t)
}

func (s *sender) begin(line string) { fmt.Fprintln(s.in, line) }

func (s *sender) result(t *testing.T) string {
	t.Helper()
	if !s.out.Scan() {
		t.Fatal("the client program has ended")
	}
	return s.out.Text()
}

// faultyNode is a node with one fault, which hits the next batch with the key {a}fault.
type faultyNode struct {
	*replica.Handle
	fault atomic.Pointer[fault]

	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

type fault struct {
	name    string
	refusal string // "": the batch is executed, and then the connection breaks
}

func (n *faultyNode) Execute(b *batch.Batch) error {
	if !slices.ContainsFunc(b.Commands, hasFaultKey) {
		return n.Handle.Execute(b)
	}
	switch f := n.fault.Swap(nil); {
	case f == nil:
	case f.refusal == "":
		defer n.breakConnections()
	default:
		b.Fail(f.refusal)
		<-b.Done()
		return nil
	}
	return n.Handle.Execute(b)
}

func hasFaultKey(f fsm.Command) bool {
	if f.Exec != nil {
		return slices.ContainsFunc(f.Exec.Commands, hasFaultKey)
	}
	return len(f.Args) > 1 && string(f.Args[1]) == "{a}fault"
}

// Accept hides the type of the connection, or an event loop would take its descriptor.
func (n *faultyNode) Accept() (net.Conn, error) {
	c, err := n.Listener.Accept()
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = append(n.conns, c)
	return struct{ net.Conn }{c}, nil
}

func (n *faultyNode) breakConnections() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.Close()
	}
}

// startFaulty runs a single node in this process. Real faults cannot hit a chosen part of a pipeline.
func startFaulty(t *testing.T, mode string) (n *faultyNode, addr string) {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr = port.Addr().String()
	id := wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n1", Incarnation: 1}
	id.Bootstrap.Members = []raft.Member{{ID: "n1", Role: raft.Voter, Addr: addr, PeerAddr: addr}}
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	if err := dir.CreateIdentity(id); err != nil {
		t.Fatal(err)
	}
	peers, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n = &faultyNode{Handle: replica.NewHandle("n1"), Listener: port}
	m, log := metrics.New(prometheus.NewRegistry()), slog.New(slog.DiscardHandler)
	s := server.New(server.Config{Node: n, Settings: server.NewSettings(config.Default()), Metrics: m.Server, Log: log})
	opened, err := n.Open(replica.Config{
		DataDir: dir, Identity: id, PeerListener: peers, PeerAddr: addr, ClusterAddr: addr, Listener: s,
		Tick: 10 * time.Millisecond, ElectionTicks: 100, HeartbeatTicks: 3, CommandTimeout: await.Patience,
		SnapshotBytes: 64 << 20, Store: fsm.Config{Databases: 16}, Metrics: m, Log: log,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Shutdown(context.Background())
		opened.Close()
	})
	await.Until(t, "the node leads", func() bool { return n.Confirm(batch.ReadsLinearizable) == nil })
	if mode == "cluster" {
		go s.ServeCluster(n)
	} else {
		go s.Serve(n)
	}
	return n, addr
}

// takeCount returns how often a key was incremented, and deletes it.
func takeCount(t *testing.T, addr, key string) (count int) {
	t.Helper()
	c, err := resp.Dial(addr, await.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	await.Until(t, "the counter is read", func() bool {
		v, err := c.Call("INCRBY", key, "0")
		count = int(v.Int)
		return err == nil
	})
	if _, err := c.Call("DEL", key); err != nil {
		t.Fatal(err)
	}
	return count
}

// TestRetries gives each library each error in each part of a pipeline. No write may be executed twice. The log
// has the counts, also those after a broken connection.
func TestRetries(t *testing.T) {
	if testing.Short() {
		t.Skip("the libraries wait before they repeat: make nightly runs it")
	}
	t.Parallel()
	gap := strings.Repeat("GET {a}other,", 1100) // more than one batch
	shapes := []struct{ name, line, counter string }{
		{"one write", "command:INCR {a}fault", "{a}fault"},
		{"a short pipeline", "pipeline:GET {a}fault,INCR {a}n", "{a}n"},
		{"a transaction", "transaction:GET {a}fault,INCR {a}n", "{a}n"},
		{"before a write", "pipeline:GET {a}fault," + gap + "INCR {a}n", "{a}n"},
		{"after a write", "pipeline:INCR {a}n," + gap + "GET {a}fault", "{a}n"},
		{"before a script", "pipeline:GET {a}fault," + gap + "EVAL redis.call(unpack(ARGV)) 1 {a}n INCR {a}n", "{a}n"},
		{"after a transaction", "pipeline:MULTI,INCR {a}n,EXEC," + gap + "GET {a}fault", "{a}n"},
	}
	faults := []fault{{"a broken connection", ""}}
	for _, text := range []string{
		resp.ErrLoading, resp.ErrClusterDown, resp.ErrTryAgain, resp.ErrMisconf, resp.ErrOOM, resp.ErrUncertain,
	} {
		faults = append(faults, fault{resp.ErrorReply(text).Code(), text})
	}
	for _, lib := range pipelineLibraries(t) {
		for _, mode := range []string{"plain", "cluster"} {
			t.Run(lib.name+" "+mode, func(t *testing.T) {
				t.Parallel()
				node, addr := startFaulty(t, mode)
				client := lib.startSender(t, mode, addr)
				for _, f := range faults {
					var counts []string
					for _, shape := range shapes {
						client.connect(t)
						node.fault.Store(&f)
						client.begin(shape.line)
						result := client.result(t)
						if node.fault.Swap(nil) != nil {
							counts = append(counts, fmt.Sprintf("%s: not sent (%.60s)", shape.name, result))
							continue
						}
						count := takeCount(t, addr, shape.counter)
						counts = append(counts, fmt.Sprintf("%s: %d", shape.name, count))
						if count > 1 && f.refusal != "" {
							t.Errorf("%s, %s: the write was executed %d times: %s", f.name, shape.name, count, result)
						}
					}
					t.Logf("%s: %s", f.name, strings.Join(counts, "; "))
				}
			})
		}
	}
}

// The reads of a batch whose outcome is unknown were not executed, but its writes may have been.
func TestRetriesAfterAnUnknownOutcome(t *testing.T) {
	if testing.Short() {
		t.Skip("each library waits for command-timeout: make nightly runs it")
	}
	t.Parallel()
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	l := &lab{t: t, ctx: t.Context(), cluster: c}
	l.must(c.Start(l.ctx))
	for _, lib := range pipelineLibraries(t) {
		leader, err := c.AwaitLeader(l.ctx)
		l.must(err)
		client := lib.startSender(t, "plain", leader.Addr)
		errorsBefore := errorReplies(t, leader)
		followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *cluster.Node) bool { return n == leader })
		for _, n := range followers {
			l.must(n.Pause())
		}
		client.begin("pipeline:GET n,INCR n")
		await.Until(t, "the leader gives up", func() bool { return errorReplies(t, leader) != errorsBefore })
		for _, n := range followers {
			l.must(n.Continue())
		}
		result := client.result(t)
		count := takeCount(t, leader.Addr, "n")
		t.Logf("%s: executed %d times: %s", lib.name, count, result)
		if count > 1 {
			t.Errorf("%s has repeated the write", lib.name)
		}
	}
}

// errorReplies returns the counts of a node's errors.
func errorReplies(t *testing.T, n *cluster.Node) string {
	t.Helper()
	c, err := n.Dial(await.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Call("INFO", "errorstats")
	if err != nil {
		t.Fatal(err)
	}
	return v.Str
}
