package server

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/memory"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/config"
)

func (w *wire) id(t testing.TB) string {
	t.Helper()
	return strings.Trim(w.do(t, "CLIENT ID"), ":\r\n")
}

// named connects a client with a name.
func named(t *testing.T, in *instance, name string) *wire {
	t.Helper()
	w := dial(t, "tcp", in.addr)
	w.want(t, "CLIENT SETNAME "+name, "+OK\r\n")
	return w
}

var clientName = regexp.MustCompile(` name=(\S+)`)

// wantNames checks the names in a list of clients.
func (w *wire) wantNames(t *testing.T, command, want string) {
	t.Helper()
	reply := w.do(t, command)
	var names []string
	for _, match := range clientName.FindAllStringSubmatch(reply, -1) {
		names = append(names, match[1])
	}
	if got := strings.Join(names, " "); got != want || reply[0] != '$' {
		t.Fatalf("%s shows %q, want %q: %.200s", command, got, want, reply)
	}
}

func (w *wire) wantError(t *testing.T, command string, texts ...string) {
	t.Helper()
	got := w.do(t, command)
	if got[0] != '-' || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) }) {
		t.Fatalf("%.80s replied %.200q, want an error with %q", command, got, texts)
	}
}

func TestClientIDsDifferBetweenProcesses(t *testing.T) {
	t.Parallel()
	seen := map[int64]bool{}
	for range 3 { // the same node, and each time its first client
		id, _ := strconv.ParseInt(dial(t, "tcp", start(t, nil).addr).id(t), 10, 64)
		if seen[id] || id < 1e15 || id >= 1<<53 {
			t.Errorf("ID %d after %v", id, seen)
		}
		seen[id] = true
	}
	if room := 1<<53 - (minClientID + clientIDRange); room < 1e15 {
		t.Errorf("JavaScript rounds IDs after %v connections", room)
	}
}

func TestEveryNodeListsAllClients(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	a, b, c := named(t, nodes[0], "a"), named(t, nodes[1], "b"), named(t, nodes[2], "c")
	named(t, nodes[1], "sub").do(t, "SUBSCRIBE x")
	idA, idC := a.id(t), c.id(t)
	for _, w := range []*wire{a, b, c} {
		w.wantNames(t, "CLIENT LIST", "a b sub c")
		w.wantNames(t, "CLIENT LIST TYPE pubsub", "sub")
		w.wantNames(t, "CLIENT LIST ID "+idC, "c")
		w.wantNames(t, "CLIENT LIST ID "+idC+" 7 "+idA+" "+idC, "c a")
		w.wantNames(t, "CLIENT LIST NODE n2", "b sub")
		w.wantNames(t, "CLIENT LIST NODE n2 TYPE normal", "b")
		w.wantNames(t, "CLIENT LIST ID "+idA+" "+idC+" NODE n3", "c")
		w.want(t, "CLIENT LIST NODE n4", "-"+resp.NoSuchNode("n4")+"\r\n")
		w.want(t, "CLIENT LIST NODE", "-"+resp.ErrSyntax+"\r\n")
	}
	if got := a.do(t, "MULTI", "CLIENT LIST", "EXEC"); !strings.Contains(got, " name=c ") {
		t.Errorf("in a transaction: %s", got)
	}
}

func TestClientsOfRedisClusterSeeOneNode(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	l := listen(t)
	go nodes[0].ServeCluster(l)
	w, b := dial(t, "tcp", l.Addr().String()), named(t, nodes[1], "b")
	named(t, nodes[0], "a")
	w.wantNames(t, "CLIENT LIST", "a")
	w.wantNames(t, "CLIENT LIST NODE n2", "b")
	w.want(t, "CLIENT KILL TYPE normal", ":1\r\n")
	w.want(t, "CLIENT KILL ID "+b.id(t), ":1\r\n")
}

func TestKillThroughAnotherNode(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	operator := named(t, nodes[0], "operator")
	operator.want(t, "ACL SETUSER ann on nopass +@all -client|kill -client|list -client|unblock", "+OK\r\n")
	for _, tt := range []struct{ command, reply, left string }{
		{"ID <id>", ":1", "a c"},
		{"<addr>", "+OK", "a c"},
		{"ADDR <addr>", ":1", "a c"},
		{"LADDR " + nodes[2].addr, ":1", "a b"},
		{"USER ann", ":2", "c"},
		{"TYPE pubsub", ":1", "a b"},
		{"TYPE normal", ":2", "c"},
		{"NODE n2", ":1", "a c"},
		{"NODE n3 USER ann", ":0", "a b c"},
		{"ID <id> TYPE pubsub", ":0", "a b c"},
		{"MAXAGE 100000", ":0", "a b c"},
		{"127.0.0.1:1", "-" + resp.ErrNoSuchClient, "a b c"},
	} {
		a, b, c := named(t, nodes[0], "a"), named(t, nodes[1], "b"), named(t, nodes[2], "c")
		a.want(t, "AUTH ann x", "+OK\r\n")
		b.want(t, "AUTH ann x", "+OK\r\n")
		c.do(t, "SUBSCRIBE x")
		command := "CLIENT KILL " + strings.NewReplacer("<id>", b.id(t), "<addr>", b.LocalAddr().String()).Replace(tt.command)
		for _, denied := range []string{command, "CLIENT LIST NODE n2", "CLIENT UNBLOCK " + b.id(t)} {
			a.wantError(t, denied, "NOPERM")
		}
		operator.want(t, command, tt.reply+"\r\n")
		operator.wantNames(t, "CLIENT LIST", "operator "+tt.left)
		operator.want(t, "CLIENT KILL SKIPME yes", fmt.Sprintf(":%d\r\n", len(strings.Fields(tt.left))))
		b.closed(t)
	}
	old := named(t, nodes[1], "old")
	await.Until(t, "a client is a second old", func() bool { return operator.do(t, "CLIENT KILL MAXAGE 1") == ":1\r\n" })
	old.closed(t)
	named(t, nodes[2], "last")
	operator.want(t, "CLIENT KILL SKIPME no", ":2\r\n")
	operator.closed(t)
}

func TestUnblockThroughAnotherNode(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	operator, waiter := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	id := waiter.id(t)
	for reason, want := range map[string]string{"": "*-1\r\n", " ERROR": "-" + resp.ErrUnblocked + "\r\n"} {
		operator.want(t, "CLIENT UNBLOCK "+id+reason, ":0\r\n")
		waiter.send(t, "BLPOP list 0\r\n")
		awaitField(t, operator, "CLIENT LIST ID "+id, " flags=b ")
		operator.want(t, "CLIENT UNBLOCK "+id+reason, ":1\r\n")
		if got := waiter.reply(t); got != want {
			t.Errorf("CLIENT UNBLOCK%s: %q, want %q", reason, got, want)
		}
	}
}

func TestRedirectToAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	named(t, nodes[0], "first")
	news, w := dial(t, "tcp", nodes[1].addr), dial(t, "tcp", nodes[0].addr)
	w.want(t, "CLIENT TRACKING ON REDIRECT "+news.id(t), "-"+resp.RedirectElsewhere("n1")+"\r\n")
	w.want(t, "CLIENT GETREDIR", ":-1\r\n")
}

// Nobody knows whether a node is down or cut off. In the second case it still has its clients.
func TestClientCommandsWhileANodeIsDown(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	a, b, c := named(t, nodes[0], "a"), named(t, nodes[1], "b"), named(t, nodes[2], "c")
	idB, idC := b.id(t), c.id(t)
	// Just after its start, n3 is not ready either. A report that it has become ready must not be on its way.
	await.Until(t, "n3 is known to be ready", func() bool {
		return !slices.ContainsFunc(nodes, func(in *instance) bool { return !in.isReady("n3") })
	})
	nodes[2].nodeClosed = true
	_ = nodes[2].replica.Close()
	await.Until(t, "n3 is known to be down", func() bool { return !nodes[0].isReady("n3") && a.do(t, "DBSIZE") == ":0\r\n" })
	a.wantNames(t, "CLIENT LIST", "a b")
	a.wantError(t, "CLIENT LIST NODE n3", "TRYAGAIN", "n3 (no connection)")
	a.wantError(t, "CLIENT KILL ID "+idC, "UNCERTAIN", "n3")
	a.wantError(t, "CLIENT KILL "+c.LocalAddr().String(), "UNCERTAIN", "n3")
	a.wantError(t, "CLIENT UNBLOCK "+idC, "UNCERTAIN", "n3")
	a.want(t, "CLIENT UNBLOCK "+idB, ":0\r\n")
	a.want(t, "CLIENT KILL NODE n2 TYPE pubsub", ":0\r\n")
	a.want(t, "CLIENT KILL TYPE normal", "-"+resp.ClientsUncertain("n3 (no connection)", 1)+"\r\n")
	b.closed(t)
	a.want(t, "CLIENT KILL ID "+idB, ":0\r\n")
}

// askedNode is a node whose RPCs to n3 a test answers.
type askedNode struct {
	Node
	n3 func(ctx context.Context) ([]byte, error)
}

func (n *askedNode) Recent() *replica.Status {
	st := *n.Node.Recent()
	st.Unready = nil
	return &st
}

func (n *askedNode) Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error) {
	if to == "n3" {
		return n.n3(ctx)
	}
	return n.Node.Call(ctx, to, method, body)
}

// serveAsked starts another server for a node, and returns its address.
func serveAsked(t *testing.T, n *askedNode, timeout time.Duration, changes ...func(*Config)) string {
	v := config.Default()
	v.ReportTimeout = timeout
	c := Config{Node: n, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server, Log: slog.New(slog.DiscardHandler)}
	for _, change := range changes {
		change(&c)
	}
	s := New(c)
	s.UsersChanged(fsm.NewUsers())
	l := listen(t)
	go s.Serve(l)
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return l.Addr().String()
}

func neverAnswers(ctx context.Context) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestMemberThatServesClientsButDoesNotAnswer(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	b := named(t, nodes[1], "b")
	fails := func(err error) func(context.Context) ([]byte, error) {
		return func(context.Context) ([]byte, error) { return nil, err }
	}
	for _, tt := range []struct {
		name, list string // the beginning of the error, if there is one
		node       askedNode
		timeout    time.Duration
	}{
		{"slow", "-TRYAGAIN", askedNode{n3: neverAnswers}, time.Millisecond},
		{"cut off from this node", "-TRYAGAIN", askedNode{n3: fails(peer.ErrNotConnected)}, time.Millisecond},
		{"overloaded", "-TRYAGAIN", askedNode{n3: fails(peer.ErrRPCRefused)}, testTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.Node = nodes[0].node
			w := dial(t, "tcp", serveAsked(t, &tt.node, tt.timeout))
			if tt.list == "" {
				w.wantNames(t, "CLIENT LIST", "b")
			} else {
				w.wantError(t, "CLIENT LIST", tt.list)
			}
			w.wantError(t, "CLIENT KILL TYPE pubsub", "UNCERTAIN", "n3 (")
			w.want(t, "CLIENT UNBLOCK "+w.id(t), ":0\r\n")
		})
	}
	w := dial(t, "tcp", serveAsked(t, &askedNode{nodes[0].node, neverAnswers}, time.Hour))
	w.want(t, "CLIENT KILL ID "+b.id(t), ":1\r\n") // does not wait for n3
}

func TestEndlessListOfAnotherNode(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("reads more than 64 MB")
	}
	page := fmt.Appendf(nil, `{"next":1,"lines":"%s"}`, strings.Repeat("A", 1<<20))
	node := &askedNode{startConnected(t, nil)[0].node, func(ctx context.Context) ([]byte, error) { return page, ctx.Err() }}
	dial(t, "tcp", serveAsked(t, node, testTimeout)).wantError(t, "CLIENT LIST", "-ERR The list of n3")
}

// garbageRuntime has a full heap from fill to the next collection.
type garbageRuntime struct{ usedBytes atomic.Int64 }

func (r *garbageRuntime) fill() (wasFull bool)   { return r.usedBytes.Swap(1<<40) > 0 }
func (r *garbageRuntime) Usage() heap.Usage      { return heap.Usage{UsedBytes: r.usedBytes.Load()} }
func (r *garbageRuntime) Collect()               { r.usedBytes.Store(0) }
func (r *garbageRuntime) AfterCollection(func()) {}
func (*garbageRuntime) SetLimit(int64)           {}

func TestEachPageWaitsForTheHeap(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	var runtime garbageRuntime
	pages := 0
	node := &askedNode{startConnected(t, nil)[0].node, func(context.Context) ([]byte, error) {
		if runtime.fill() {
			t.Errorf("page %d is requested while the heap is full", pages)
		}
		pages++
		return fmt.Appendf(nil, `{"next":%d,"lines":"%s"}`, 10-pages, strings.Repeat("A", 2<<20)), nil
	}}
	addr := serveAsked(t, node, time.Hour, func(c *Config) { c.Heap = memory.NewHeap(1<<30, &runtime) })
	dial(t, "tcp", addr).wantNames(t, "CLIENT LIST NODE n3", "")
}

// A busy node needs long for many clients. It is not silent as long as pages arrive.
func TestEachPageHasItsOwnTimeout(t *testing.T) {
	t.Parallel()
	var deadlines []time.Time
	node := &askedNode{startConnected(t, nil)[0].node, func(ctx context.Context) ([]byte, error) {
		deadline, _ := ctx.Deadline()
		deadlines = append(deadlines, deadline)
		if len(deadlines) == 1 {
			await.Until(t, "the clock moves", func() bool { return time.Until(deadline) < pageTimeouts*time.Hour-time.Millisecond })
			return []byte(`{"next":1}`), nil
		}
		if !deadline.After(deadlines[0]) {
			t.Errorf("the pages have the deadlines %v", deadlines)
		}
		return []byte(`{}`), nil
	}}
	dial(t, "tcp", serveAsked(t, node, time.Hour)).wantNames(t, "CLIENT LIST NODE n3", "")
}

func TestOpenQueriesAreLimited(t *testing.T) {
	t.Parallel()
	var open, most atomic.Int64
	var mu sync.Mutex
	release := make(chan struct{})
	node := &askedNode{startConnected(t, waitsForReports)[0].node, func(ctx context.Context) ([]byte, error) {
		mu.Lock()
		most.Store(max(most.Load(), open.Add(1)))
		mu.Unlock()
		defer open.Add(-1)
		select {
		case <-release:
		case <-ctx.Done():
		}
		return []byte("{}"), nil
	}}
	addr := serveAsked(t, node, testTimeout)
	var clients []*wire
	for range 3 * maxOpenQueries {
		clients = append(clients, dial(t, "tcp", addr))
		clients[len(clients)-1].send(t, "CLIENT LIST NODE n3\r\n")
	}
	other := dial(t, "tcp", addr)
	await.Until(t, "all clients wait", func() bool {
		return strings.Count(other.do(t, "CLIENT LIST NODE n1"), "cmd=client|list") > len(clients) && open.Load() >= maxOpenQueries
	})
	other.wantNames(t, "CLIENT LIST NODE n2", "")
	close(release)
	for _, w := range clients {
		if got := w.reply(t); got != "$0\r\n\r\n" {
			t.Errorf("got %q", got)
		}
	}
	if most.Load() != maxOpenQueries {
		t.Errorf("%d questions were open at once", most.Load())
	}
}

func TestLongListComesInPages(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	var names []string
	for i := range 3 * maxPageBytes / maxShownNameBytes {
		name := fmt.Sprint(i, strings.Repeat("x", 2*maxShownNameBytes))
		named(t, nodes[1], name)
		names = append(names, name[:maxShownNameBytes])
	}
	w := dial(t, "tcp", nodes[0].addr)
	w.wantNames(t, "CLIENT LIST", strings.Join(names, " "))
	if page := nodes[1].runQuery(&clientQuery{Action: actionList}, nil); len(page.Lines) > maxPageBytes+2*maxShownNameBytes {
		t.Errorf("a page has %d bytes", len(page.Lines))
	}
	if v := do(t, connect(t, nodes[0].addr), "CLIENT KILL ADDR "+strings.Repeat("x", maxPageBytes)); v.Str != resp.ErrClientFilterTooLong {
		t.Errorf("a long filter: %.100v", v)
	}
}

// Nodes of other versions send and read these bytes.
func TestFormatOfQueries(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	id := w.id(t)
	all := fmt.Sprintf(`"ids":[%s],"not_id":1,"addr":"%s","laddr":"%s","user_id":%d,"min_age_seconds":0,"type":"normal"`,
		id, w.LocalAddr(), in.addr, in.users.Load().Default().ID)
	for _, tt := range []struct{ request, answer string }{
		{`{"action":"kill","filter":{"name":"a later condition"}}`, ""},
		{`{"action":"a later action","filter":{}}`, ""},
		{`{"action":`, ""},
		{`{"action":"list","filter":{},"after":` + id + `}`, `{}`},
		{`{"action":"unblock","filter":{"ids":[` + id + `]}}`, `{"complete":true}`},
		{`{"action":"unblock-error","filter":{"ids":[1]}}`, `{}`},
		{`{"action":"kill","filter":{` + all + `}}`, `{"count":1,"complete":true}`},
	} {
		if got, ok := in.ServeRPC(t.Context(), "clients", []byte(tt.request)); string(got) != tt.answer || ok != (tt.answer != "") {
			t.Errorf("%s: %s, %t", tt.request, got, ok)
		}
	}
}

// dialFrom connects from a given address, which other connections may have too.
func dialFrom(t *testing.T, local net.Addr, in *instance) *wire {
	t.Helper()
	d := net.Dialer{LocalAddr: local, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	}}
	nc, err := d.Dial("tcp", in.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	w := &wire{nc, bufio.NewReader(nc)}
	w.want(t, "PING", "+PONG\r\n")
	return w
}

// A machine may use one port for its connections to different nodes.
func TestKillByAnAddressThatTwoClientsHave(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	near, far := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[2].addr)
	for kill, reply := range map[string]string{"CLIENT KILL ": "+OK\r\n", "CLIENT KILL ADDR ": ":1\r\n"} {
		first := dialFrom(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, nodes[0])
		second := dialFrom(t, first.LocalAddr(), nodes[1])
		kill += first.LocalAddr().String()
		far.wantError(t, kill, "n1, n2", "NODE")
		first.want(t, "PING", "+PONG\r\n")
		near.want(t, kill, reply)
		first.closed(t)
		second.want(t, "PING", "+PONG\r\n")
		far.want(t, kill, reply)
		second.closed(t)
	}
}
