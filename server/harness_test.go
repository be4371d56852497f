package server

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/server/config"
	"redoubt/server/stats"
	"redoubt/wal"
)

const testTimeout = await.Patience

// instance is a node with its server, on real sockets and a real disk.
type instance struct {
	*Server
	replica    *replica.Node
	addr       string
	registry   *prometheus.Registry
	stopped    chan struct{} // closed by the SHUTDOWN command
	refused    bool          // it was removed from the cluster, so Close may return ErrRefused
	nodeClosed bool          // the test has closed replica
	log        *bytes.Buffer // guarded by the handler's lock; read it only after Shutdown
}

// start runs a cluster of one node.
func start(t testing.TB, edit func(v *config.Settings)) *instance {
	t.Helper()
	return startCluster(t, 1, edit)[0]
}

// startCluster runs n nodes and waits until all know the leader.
func startCluster(t testing.TB, n int, edit func(v *config.Settings)) []*instance {
	t.Helper()
	return startNodes(t, n, edit, func(*replica.Config) {})
}

// startNodes is like startCluster, and can also change the configuration of the replicas. The servers see
// them through wrappers.
func startNodes(t testing.TB, n int, edit func(v *config.Settings), node func(c *replica.Config), wrappers ...func(Node) Node) []*instance {
	t.Helper()
	var config raft.Configuration
	clients, peers := make([]net.Listener, n), make([]net.Listener, n)
	for i := range n {
		clients[i], peers[i] = listen(t), listen(t)
		config.Members = append(config.Members, raft.Member{
			ID: raft.NodeID(fmt.Sprint("n", i+1)), Role: raft.Voter,
			Addr: clients[i].Addr().String(), PeerAddr: peers[i].Addr().String(),
		})
	}
	list := make([]*instance, n)
	for i := range n {
		list[i] = startInstance(t, wal.Identity{
			ClusterID: strings.Repeat("0", 32), NodeID: config.Members[i].ID, Incarnation: uint64(i + 1), Bootstrap: config,
		}, clients[i], peers[i], edit, node, wrappers...)
	}
	for _, in := range list {
		in.awaitLeader(t)
	}
	return list
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func startInstance(t testing.TB, id wal.Identity, clients, peers net.Listener, edit func(v *config.Settings), below func(c *replica.Config), wrappers ...func(Node) Node) *instance {
	t.Helper()
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	if err := dir.CreateIdentity(id); err != nil {
		t.Fatal(err)
	}
	v := config.Default()
	if edit != nil {
		edit(&v)
	}
	in := &instance{
		addr: clients.Addr().String(), registry: prometheus.NewRegistry(),
		stopped: make(chan struct{}), log: &bytes.Buffer{},
	}
	settings := NewSettings(v)
	m := metrics.New(in.registry)
	log := slog.New(slog.NewTextHandler(in.log, nil))
	c := replica.Config{
		DataDir: dir, Identity: id, Version: "test", Seed: id.Incarnation, PeerListener: peers, PeerAddr: peers.Addr().String(),
		Tick: 10 * time.Millisecond, ElectionTicks: 15, HeartbeatTicks: 3,
		CommandTimeout: testTimeout, SnapshotBytes: 64 << 20, MaxMemoryBytes: settings.Current().MaxMemoryBytes,
		Store: fsm.Config{Databases: v.Databases}, Metrics: m, Log: slog.New(slog.DiscardHandler),
	}
	below(&c)
	handle := replica.NewHandle(id.NodeID)
	wrapped := Node(handle)
	for _, wrap := range wrappers {
		wrapped = wrap(wrapped)
	}
	in.Server = New(Config{
		Node: wrapped, Settings: settings, Metrics: m.Server, Log: log,
		Version: "test", Shutdown: func() { close(in.stopped) }, Heap: c.Heap,
	})
	stats.Register(in.registry, func() (*stats.Figures, stats.Process) { return in.Figures(), stats.Process{} })
	c.Listener, c.NewLeader, c.ServeRPC = in.Server, in.Server.NewLeader, in.Server.ServeRPC
	node, err := handle.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	in.replica = node
	served := make(chan error, 1)
	go func() { served <- in.Serve(clients) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := in.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		if err := <-served; err != ErrClosed {
			t.Errorf("Serve: %v", err)
		}
		if in.nodeClosed {
			return
		}
		if err := node.Close(); err != nil && !(in.refused && errors.Is(err, machine.ErrRefused)) {
			t.Errorf("close: %v", err)
		}
		if strings.Contains(in.log.String(), "event=panic") {
			t.Errorf("a connection panicked: %s", in.log)
		}
	})
	return in
}

// awaitLeader returns when the node can serve a read.
func (in *instance) awaitLeader(t testing.TB) {
	t.Helper()
	args := [][]byte{[]byte("DBSIZE")}
	await.Until(t, "a leader", func() bool {
		b := batch.New()
		b.Commands = append(b.Commands, fsm.Command{Proto: 2, Spec: registry.Commands.Lookup(args[0]), Args: args})
		return in.node.Execute(b) == nil && string(b.Reply) == ":0\r\n" && in.node.Recent().CaughtUp
	})
}

// patient is for tests that need the same leader until the end. Followers wait longer for a heartbeat,
// so that they do not elect a new leader only because the machine is busy.
func patient(c *replica.Config) { c.ElectionTicks = 100 }

// leaderOf returns the index of the leader when all nodes know it.
func leaderOf(t testing.TB, nodes []*instance) (leader int) {
	t.Helper()
	await.Until(t, "all nodes know the leader", func() bool {
		leader = slices.IndexFunc(nodes, func(in *instance) bool { return in.replica.Status().Role == raft.Leader })
		return leader >= 0 && !slices.ContainsFunc(nodes, func(in *instance) bool {
			return in.replica.Status().Leader != nodes[leader].replica.Status().ID
		})
	})
	return leader
}

// wire is a client that sends and receives plain bytes, without a client library.
type wire struct {
	net.Conn
	r *bufio.Reader
}

func dial(t testing.TB, network, addr string) *wire {
	t.Helper()
	nc, err := net.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(testTimeout))
	return &wire{nc, bufio.NewReaderSize(nc, 1<<16)}
}

func (w *wire) send(t testing.TB, text string) {
	t.Helper()
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatalf("sending %.80q: %v", text, err)
	}
}

// reply reads the bytes of one reply.
func (w *wire) reply(t testing.TB) string {
	t.Helper()
	raw, err := w.readReply(nil)
	if err != nil {
		t.Fatalf("reading a reply: %v (so far %q)", err, raw)
	}
	return string(raw)
}

func (w *wire) readReply(dst []byte) ([]byte, error) {
	for open := 1; open > 0; open-- {
		line, err := w.r.ReadBytes('\n')
		dst = append(dst, line...)
		if err != nil {
			return dst, err
		}
		n, _ := strconv.Atoi(strings.TrimSpace(string(line[1:]))) // 0 where there is no number
		switch line[0] {
		case '$', '=':
			if n >= 0 {
				body := make([]byte, n+2)
				if _, err := io.ReadFull(w.r, body); err != nil {
					return dst, err
				}
				dst = append(dst, body...)
			}
		case '*', '~', '>':
			open += max(n, 0)
		case '%':
			open += 2 * n
		}
	}
	return dst, nil
}

// do sends inline commands in one write and returns all replies.
func (w *wire) do(t testing.TB, lines ...string) string {
	t.Helper()
	w.send(t, strings.Join(lines, "\r\n")+"\r\n")
	var out string
	for range lines {
		out += w.reply(t)
	}
	return out
}

func (w *wire) want(t testing.TB, line, reply string) {
	t.Helper()
	if got := w.do(t, line); got != reply {
		t.Fatalf("%s replied %q, want %q", line, got, reply)
	}
}

// rest reads to the end of the connection.
func (w *wire) rest(t testing.TB) string {
	t.Helper()
	b, err := io.ReadAll(w.r)
	if err != nil {
		t.Fatalf("reading to the end: %v (so far %.80q)", err, b)
	}
	return string(b)
}

// closed reads until the server closes or resets the connection.
func (w *wire) closed(t testing.TB) string {
	t.Helper()
	b, err := io.ReadAll(w.r)
	if e, ok := err.(net.Error); ok && e.Timeout() {
		t.Fatalf("the connection is still open (so far %.80q)", b)
	}
	return string(b)
}

// awaitField repeats a command until its reply has all of the texts.
func awaitField(t testing.TB, w *wire, command string, texts ...string) {
	t.Helper()
	await.Until(t, fmt.Sprintf("%s shows %q", command, texts), func() bool {
		reply := w.do(t, command)
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(reply, text) })
	})
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
