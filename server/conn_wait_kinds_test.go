package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
	"redoubt/server/config"
	"redoubt/server/netpoll"
	"redoubt/server/stats"
)

// stuckNode has a second member that never answers. Snapshots and changes of the cluster never end either.
type stuckNode struct {
	Node
	calls atomic.Int64 // that wait now
}

func (n *stuckNode) wait(ctx context.Context) error {
	n.calls.Add(1)
	defer n.calls.Add(-1)
	<-ctx.Done()
	return ctx.Err()
}

func (n *stuckNode) TakeSnapshot(ctx context.Context) error              { return n.wait(ctx) }
func (n *stuckNode) TransferTo(ctx context.Context, _ raft.NodeID) error { return n.wait(ctx) }

func (n *stuckNode) ChangeMembers(ctx context.Context, _ raft.MemberChange) error { return n.wait(ctx) }

func (n *stuckNode) Call(ctx context.Context, _ raft.NodeID, _ string, _ []byte) ([]byte, error) {
	return nil, n.wait(ctx)
}

func (n *stuckNode) Recent() *replica.Status {
	st := *n.Node.Recent()
	st.Config.Members = append([]raft.Member{{ID: "n0", Role: raft.Learner}}, st.Config.Members...)
	return &st
}

// kindOfWait is a command that waits for longer than a test takes.
type kindOfWait struct {
	name    string
	command string // <target> is a server that never replies
	// timed is the command with a timeout of 200 ms, if it has such a form.
	timed string
	// works: Redis does not block for this command. So it is not shown as blocked, and goes on after a half-close.
	works bool
}

func kindsOfWait() []kindOfWait {
	return []kindOfWait{
		{name: "element", command: "BLPOP q 0", timed: "BLPOP q 0.2"},
		{name: "entry", command: "XREAD BLOCK 0 STREAMS s $", timed: "XREAD BLOCK 200 STREAMS s $"},
		{name: "group", command: "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", timed: "XREADGROUP GROUP g c BLOCK 200 STREAMS s >"},
		{name: "lock", command: "REDOUBT LOCK l me 1000 BLOCK 0", timed: "REDOUBT LOCK l me 1000 BLOCK 200"},
		{name: "WAIT", command: "WAIT 5 0", timed: "WAIT 5 200"},
		{name: "WAITAOF", command: "WAITAOF 1 5 0", timed: "WAITAOF 1 5 200"},
		{name: "changes", command: "REDOUBT CHANGES AFTER $ MATCH none BLOCK 0", timed: "REDOUBT CHANGES AFTER $ MATCH none BLOCK 200"},
		{name: "pause", command: "CLIENT PAUSE 1000000 WRITE\r\nSET paused 1"},
		{name: "login", command: "AUTH default x"},
		{name: "MIGRATE", command: "MIGRATE <target> l 0 60000", timed: "MIGRATE <target> l 0 200", works: true},
		{name: "SAVE", command: "SAVE", works: true},
		{name: "FAILOVER", command: "FAILOVER", timed: "FAILOVER TIMEOUT 200", works: true},
		{name: "transfer", command: "REDOUBT TRANSFER", works: true},
		{name: "change of members", command: "REDOUBT MEMBER REMOVE n0", works: true},
		{name: "status of members", command: "REDOUBT MEMBER STATUS 60000", timed: "REDOUBT MEMBER STATUS 200", works: true},
		{name: "clients of members", command: "CLIENT LIST", works: true},
	}
}

// waitScene is a node with a client that will wait, and that keeps the value of k.
type waitScene struct {
	*testing.T
	*instance
	kindOfWait
	node          *stuckNode
	client, other *wire
	conn          *conn // of client
}

func newWaitScene(t *testing.T, kind kindOfWait, loops int) *waitScene {
	edit := func(v *config.Settings) { v.EventLoops, v.ReportTimeout = loops, time.Hour }
	s := &waitScene{T: t, kindOfWait: kind}
	s.instance = startNodes(t, 1, edit, func(c *replica.Config) {
		c.Changes = changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	}, func(n Node) Node {
		s.node = &stuckNode{Node: n}
		return s.node
	})[0]
	s.throttle.mu.Lock()
	s.throttle.get(addrOf(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})).wrongUntil = time.Now().Add(time.Hour)
	s.throttle.mu.Unlock()

	target := listen(t)
	t.Cleanup(func() { target.Close() })
	names := strings.NewReplacer("<target>", strings.Replace(target.Addr().String(), ":", " ", 1))
	s.command, s.timed = names.Replace(s.command), names.Replace(s.timed)

	s.client = dial(t, "tcp", s.addr)
	s.client.do(t, "HELLO 3", "CLIENT TRACKING ON", "XGROUP CREATE s g $ MKSTREAM", "SET l other", "SET k old")
	s.conn = s.connections()[0]
	s.other = dial(t, "tcp", s.addr)
	s.other.want(t, "PING", "+PONG\r\n")
	return s
}

// begin sends the command between two others, and reads the replies that come before it.
func (s *waitScene) begin() {
	s.client.send(s, "GET k\r\n"+s.command+"\r\nSET later 1\r\n")
	if got := s.client.reply(s); got != "$3\r\nold\r\n" {
		s.Fatalf("the earlier command got %q", got)
	}
	for range strings.Count(s.command, "\n") {
		s.client.reply(s)
	}
	await.Until(s, "the client waits", func() bool { return s.conn.loadView().phase != running })
}

// execute executes a command past the server, which may be paused or shut down.
func (s *waitScene) execute(name string, args ...string) string {
	var words [][]byte
	for _, arg := range args {
		words = append(words, []byte(arg))
	}
	return string(s.Server.execute(commandOf(0, name, words...)))
}

// wantEnd checks that the connection has ended, and has left nothing behind.
func (s *waitScene) wantEnd() {
	await.Until(s, "the connection has ended", func() bool { return s.connection(s.conn.id) == nil })
	awaitStats(s.T, s.instance, "nobody is blocked", func(st stats.Clients) bool { return st.Blocked.Load() == 0 })
	if calls := s.node.calls.Load(); calls > 0 {
		s.Errorf("%d calls still wait", calls)
	}
	if s.execute("EXISTS", "later") != ":0\r\n" {
		s.Error("the command behind the wait was executed")
	}
}

func TestEveryWaitBehavesAlike(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for property, check := range map[string]func(s *waitScene){
		"replies and invalidations go out": func(s *waitScene) {
			s.begin()
			s.execute("SET", "k", "new")
			if got := s.client.reply(s); !strings.Contains(got, "invalidate") {
				s.Errorf("the client got %q", got)
			}
			if isBlocked := s.conn.describe().IsBlocked; isBlocked == s.works {
				s.Errorf("shown as blocked: %v", isBlocked)
			}
		},
		"the timeout begins with the command": func(s *waitScene) {
			began := time.Now()
			s.client.do(s, "WAIT 5 200", s.timed)
			if took := time.Since(began); took < 400*time.Millisecond {
				s.Errorf("two waits of 200 ms took %v", took)
			}
			s.client.want(s, "PING", "+PONG\r\n")
		},
		"a broken connection ends it": func(s *waitScene) {
			s.begin()
			_ = s.client.Conn.(*net.TCPConn).SetLinger(0)
			s.client.Close()
			s.wantEnd()
		},
		"the end of the input ends it, unless it works": func(s *waitScene) {
			s.begin()
			_ = s.client.Conn.(*net.TCPConn).CloseWrite()
			if s.works {
				s.execute("SET", "k", "new")
				s.client.reply(s) // the invalidation
				s.other.want(s, fmt.Sprint("CLIENT KILL ID ", s.conn.id), ":1\r\n")
			}
			s.wantEnd()
		},
		"CLIENT KILL ends it": func(s *waitScene) {
			s.begin()
			s.other.want(s, fmt.Sprint("CLIENT KILL ID ", s.conn.id), ":1\r\n")
			s.wantEnd()
		},
		"a shutdown ends it": func(s *waitScene) {
			s.begin()
			s.other.Close()
			go func() {
				_, _ = io.Copy(io.Discard, s.client)
				s.client.Close()
			}()
			s.shutDown(s.T)
			s.wantEnd()
		},
	} {
		for i, kind := range kindsOfWait() {
			for loops := range 2 {
				if kind.timed == "" && strings.Contains(property, "timeout") || testing.Short() && i%2 != loops {
					continue
				}
				t.Run(fmt.Sprint(kind.name, "/", property, "/", loops), func(t *testing.T) {
					t.Parallel()
					check(newWaitScene(t, kind, loops))
				})
			}
		}
	}
}

// endlessClient sends a command, and fills each buffer after it. The server closes it during the first such read.
type endlessClient struct {
	netpoll.Conn
	server  *Server
	command string
	reads   int // after the command; each further one needs a larger buffer
}

func (e *endlessClient) Read(p []byte, _ time.Time) (n int, _ error) {
	if e.command != "" {
		n, e.command = copy(p, e.command), ""
		return n, nil
	}
	e.reads++
	if e.reads > 1 {
		return 0, net.ErrClosed
	}
	e.server.connections()[0].kill()
	return len(p), nil
}

// A shortage may close hundreds of waiting clients at once. None of them may then take more memory.
func TestAWaitingClientThatIsClosedGetsNoLargerBuffer(t *testing.T) {
	t.Parallel()
	in, peer := start(t, nil), listen(t)
	defer peer.Close()
	for _, command := range []string{"WAIT 5 0", "BLPOP q 0", "XREAD BLOCK 0 STREAMS s $"} {
		socket := netpoll.NewBlockingConn(dial(t, "tcp", peer.Addr().String()).Conn)
		client := &endlessClient{Conn: socket, server: in.Server, command: command + "\r\n"}
		in.ServeConn(client)
		if client.reads != 1 {
			t.Errorf("%s: the connection has read %d times", command, client.reads)
		}
	}
}

// busyNode holds each batch back while isBusy is true, unless nobody wants it any more.
type busyNode struct {
	Node
	t      *testing.T
	isBusy atomic.Bool
	held   atomic.Int64
}

func (n *busyNode) Execute(b *batch.Batch) error {
	if n.isBusy.Load() {
		n.held.Add(1)
		if b.IsAbandoned == nil {
			n.t.Error("the batch does not know its client")
		} else {
			await.Until(n.t, "the batch is abandoned", b.IsAbandoned)
		}
	}
	return n.Node.Execute(b)
}

// Otherwise thousands of closed connections would keep the memory that the entries before them need.
func TestTheReadsOfSessionCommandsEndWithTheirClient(t *testing.T) {
	t.Parallel()
	commands := []string{"MIGRATE 127.0.0.1 1 k 0 1000", "SENTINEL MASTERS", "REDOUBT CHANGES AFTER 999999", "SYNC"}
	for _, command := range commands {
		node := &busyNode{t: t}
		in := startNodes(t, 1, nil, func(c *replica.Config) {
			c.Changes = changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
		}, func(n Node) Node {
			node.Node = n
			return node
		})[0]
		client := dial(t, "tcp", in.addr)
		client.want(t, "SET k v", "+OK\r\n")
		c := in.connections()[0]
		node.isBusy.Store(true)
		client.send(t, command+"\r\n")
		await.Until(t, command+" waits for the node", func() bool { return node.held.Load() > 0 })
		c.kill()
		await.Until(t, "the connection has ended", func() bool { return in.connection(c.id) == nil })
		node.isBusy.Store(false)
	}
}

// A client such as nc closes its direction at once. It gets the result of a command that need not wait for long.
func TestHalfCloseAfterShortWaits(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", startConnected(t, waitsForReports)[0].addr)
	w.send(t, "SET k 1\r\nWAIT 1 0\r\nSAVE\r\nCLIENT LIST\r\nGET k\r\n")
	_ = w.Conn.(*net.TCPConn).CloseWrite()
	if got := w.rest(t); strings.Contains(got, "\n-") || !strings.HasSuffix(got, "$1\r\n1\r\n") {
		t.Errorf("the client got %q", got)
	}
}

// The connection stops reading, and the rest waits in the kernel.
func TestLongPipelineBehindAShortWait(t *testing.T) {
	t.Parallel()
	const pings = 16 << 10
	w := dial(t, "tcp", start(t, func(v *config.Settings) { v.MaxQueryBytes = 16 << 10 }).addr)
	for command, reply := range map[string]string{"WAIT 5 100": ":0\r\n", "BLPOP q 0.1": "*-1\r\n", "SAVE": "+OK\r\n"} {
		go io.WriteString(w, command+"\r\n"+strings.Repeat("PING\r\n", pings))
		want := reply + strings.Repeat("+PONG\r\n", pings)
		got := make([]byte, len(want))
		if n, err := io.ReadFull(w.r, got); err != nil || string(got) != want {
			t.Fatalf("%s: got %d of %d bytes: %v", command, n, len(want), err)
		}
	}
}

// The session commands of a transaction cannot send earlier replies, but CLIENT KILL ends their wait too.
func TestKillEndsAWaitInATransaction(t *testing.T) {
	t.Parallel()
	s := newWaitScene(t, kindOfWait{}, 1)
	s.client.send(t, "MULTI\r\nCLIENT LIST\r\nEXEC\r\nSET later 1\r\n")
	await.Until(t, "the client waits", func() bool { return s.node.calls.Load() > 0 })
	s.other.want(t, fmt.Sprint("CLIENT KILL ID ", s.conn.id), ":1\r\n")
	s.wantEnd()
}
