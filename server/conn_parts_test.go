package server

import (
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/config"
)

// These commands count many steps, but take little time.
var (
	longWrite = "PFMERGE long" + strings.Repeat(" x", 830) // it uses the quota of its entry
	longRead  = "PFCOUNT long" + strings.Repeat(" x", 860) // it is settled between two writes
)

// gap stops one pipeline after its first part.
type gap struct {
	isReached atomic.Bool
	over      chan struct{}
}

// gapNode is a node that stops at the gap of a partsScene.
type gapNode struct {
	Node
	next *atomic.Pointer[gap]
}

func (n gapNode) Execute(b *batch.Batch) error {
	if err := n.Node.Execute(b); err != nil || !b.HasNext() {
		return err
	}
	g := n.next.Swap(nil)
	if g == nil {
		return nil
	}
	g.isReached.Store(true)
	if b.Waiter != nil { // the event loop must serve other clients
		var isOver atomic.Bool
		go func() {
			<-g.over
			isOver.Store(true)
			b.Waiter.Resume()
		}()
		for !isOver.Load() {
			b.Waiter.Await()
		}
	}
	<-g.over
	return nil
}

// partsScene has a client whose pipelines are executed in parts, and another client of the same node.
type partsScene struct {
	*instance     // a follower, if there is one
	t             *testing.T
	nodes         []*instance
	client, other *wire
	next          atomic.Pointer[gap]
}

func newPartsScene(t *testing.T, size int) *partsScene {
	t.Parallel()
	s := &partsScene{t: t}
	s.nodes = startNodes(t, size, nil, func(*replica.Config) {}, func(n Node) Node { return gapNode{n, &s.next} })
	s.instance = s.nodes[(leaderOf(t, s.nodes)+1)%size]
	s.client, s.other = dial(t, "tcp", s.addr), dial(t, "tcp", s.addr)
	awaitField(t, s.other, "CONFIG SET command-max-steps 260000 script-max-steps 130000", "+OK")
	return s
}

// send sends a pipeline, and calls between after its first part.
func (s *partsScene) send(lines []string, between func()) {
	s.t.Helper()
	g := &gap{over: make(chan struct{})}
	defer close(g.over)
	s.next.Store(g)
	s.client.send(s.t, strings.Join(lines, "\r\n")+"\r\n")
	await.Until(s.t, "the first part is executed", g.isReached.Load)
	between()
}

// expect reads replies that have these beginnings.
func (s *partsScene) expect(replies ...string) {
	s.t.Helper()
	for i, want := range replies {
		if got := s.client.reply(s.t); !strings.HasPrefix(got, want) {
			s.t.Fatalf("reply %d is %q, want %q", i, got, want)
		}
	}
}

func (s *partsScene) stop(in *instance) {
	in.nodeClosed = true
	if err := in.replica.Close(); err != nil {
		s.t.Fatal(err)
	}
}

var (
	// The commands after longWrite are not executed yet.
	postponedRest = []string{"INCR n", longWrite, "INCR n", "GET n", "INCR n"}
	// The commands from longRead on have no replies yet, but the writes are executed.
	settledRest = []string{"INCR n", longRead, "INCR n", "GET n", "INCR n"}
)

func TestRestOfAPipelineGoesToTheNextLeader(t *testing.T) {
	s := newPartsScene(t, 3)
	s.send(postponedRest, func() {
		s.stop(s.nodes[leaderOf(t, s.nodes)])
		awaitField(t, s.other, "SET elected 1", "+OK")
	})
	s.expect(":1", "+OK", ":2", "$1\r\n2", ":3")
}

func TestSettledCommandsNeedNoLeader(t *testing.T) {
	s := newPartsScene(t, 3)
	s.send(settledRest, func() {
		for _, in := range s.nodes {
			if in != s.instance {
				s.stop(in)
			}
		}
	})
	s.expect(":1", ":0", ":2", "$1\r\n2", ":3")
}

func TestNodeStopsBetweenTwoParts(t *testing.T) {
	for name, c := range map[string]struct {
		lines   []string
		replies []string
		n       string
	}{
		"postponed": {postponedRest, []string{":1", "+OK", "-UNCERTAIN", "-NOTEXECUTED"}, "1"},
		"settled":   {settledRest, []string{":1", "-NOTEXECUTED", "-UNCERTAIN", "-NOTEXECUTED", "-UNCERTAIN"}, "3"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPartsScene(t, 3)
			s.send(c.lines, func() { s.stop(s.instance) })
			s.expect(c.replies...)
			if rest := s.client.rest(t); rest != "" {
				t.Errorf("further replies: %q", rest)
			}
			next := s.nodes[(slices.Index(s.nodes, s.instance)+1)%3]
			dial(t, "tcp", next.addr).want(t, "GET n", "$1\r\n"+c.n+"\r\n")
		})
	}
}

func TestKillEndsAPipelineBetweenTwoParts(t *testing.T) {
	s := newPartsScene(t, 1)
	id := strings.Trim(s.client.do(t, "CLIENT ID"), ":\r\n")
	s.send(postponedRest, func() { s.other.want(t, "CLIENT KILL ID "+id, ":1\r\n") })
	awaitField(t, s.other, "INFO clients", "connected_clients:1\r\n")
	s.other.want(t, "GET n", "$1\r\n1\r\n")
}

// Only a write to the socket shows that a client has closed both directions.
func TestASlowPipelineEndsWhenItsClientIsGone(t *testing.T) {
	slow.Test(t)
	for name, unreadBytes := range map[string]int{"its end arrives": 0, "a full socket hides its end": 64 << 20} {
		t.Run(name, func(t *testing.T) { checkSlowPipelineEnds(t, unreadBytes) })
	}
}

func checkSlowPipelineEnds(t *testing.T, unreadBytes int) {
	const parts = 100 // they arrive with one read
	s := newPartsScene(t, 1)
	s.send(slices.Repeat([]string{"INCR n", `EVAL "while true do end" 0`}, parts), func() {
		_ = s.client.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = s.client.Write(make([]byte, unreadBytes)) // the socket takes only a part
		s.client.Close()
		began := time.Now()
		await.Until(t, "the pipeline is slow", func() bool {
			return time.Since(began).Milliseconds() > batch.HungUpPatienceMs
		})
	})
	awaitField(t, s.other, "INFO clients", "connected_clients:1\r\n")
	if got := s.other.do(t, "INCRBY n 0"); got == fmt.Sprintf(":%d\r\n", parts) {
		t.Error("all parts were executed")
	}
}

func TestAReadThatBlocksOthersEndsIfItsClientMayHaveLeft(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what a socket has")
	}
	for _, test := range []struct {
		unreadBytes       int
		hangsUp, isClosed bool
	}{{100, false, false}, {100, true, true}, {32 << 10, false, true}} {
		batches, goOn := make(chan *batch.Batch), make(chan struct{})
		in := startNodes(t, 1, func(v *config.Settings) { v.EventLoops = 0 }, func(*replica.Config) {},
			func(n Node) Node { return shownKeys{n, batches, goOn} })[0]
		w := dial(t, "tcp", in.addr)
		w.send(t, "KEYS *\r\n")
		b, c := <-batches, in.connections()[0]
		w.send(t, strings.Repeat("x", test.unreadBytes))
		if test.hangsUp {
			_ = w.Conn.(*net.TCPConn).CloseWrite()
		}
		await.Until(t, "the input arrives", func() bool {
			return c.socket.Unread() == test.unreadBytes && c.socket.HasHungUp() == test.hangsUp
		})
		b.CloseIfGone()
		if c.isDead() != test.isClosed {
			t.Errorf("%+v: the client is closed is %t", test, c.isDead())
		}
		close(goOn)
	}
}

// shownKeys shows each batch of KEYS before it executes it.
type shownKeys struct {
	Node
	batches chan<- *batch.Batch
	goOn    <-chan struct{}
}

func (n shownKeys) Execute(b *batch.Batch) error {
	if len(b.Commands) > 0 && b.Commands[0].Spec != nil && b.Commands[0].Spec.Name == "keys" {
		n.batches <- b
		<-n.goOn
	}
	return n.Node.Execute(b)
}

// A lost view would keep old data for ever.
func TestViewsOfSettledReadsEndWithTheirConnection(t *testing.T) {
	for name, end := range map[string]func(*partsScene){
		"killed": func(s *partsScene) { s.other.want(s.t, "CLIENT KILL TYPE normal", ":1\r\n") },
		"broken": func(s *partsScene) { s.client.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			s := newPartsScene(t, 1)
			s.other.do(t, "SETRANGE big 100000 x")
			s.send([]string{"GETEX big", longRead, "GETEX big", longRead, "GET n", "INCR n"}, func() {
				await.Until(t, "the views are held", func() bool { return s.replica.ViewsHeldSince() != 0 })
				end(s)
			})
			await.Until(t, "the views are released", func() bool {
				s.other.do(t, "DEL k")
				return s.replica.ViewsHeldSince() == 0
			})
			s.other.want(t, "GET n", "$1\r\n1\r\n")
		})
	}
}

// While one client holds views, the pipelines of others work, and after a while they take none.
func TestPipelineBesideOneThatHoldsViews(t *testing.T) {
	s := newPartsScene(t, 1)
	s.send(settledRest, func() {
		await.Until(t, "each write has an entry of its own", func() bool {
			before := s.replica.Status().Applied
			s.other.send(t, strings.Join([]string{"DEL a", longRead, "DEL b", longRead, "DEL c\r\n"}, "\r\n"))
			for range 5 {
				if got := s.other.reply(t); got != ":0\r\n" {
					t.Fatalf("got %q", got)
				}
			}
			return s.replica.Status().Applied >= before+3
		})
	})
	s.expect(":1", ":0", ":2", "$1\r\n2", ":3")
}

// The script runs beside the entry, although a write follows it.
func TestReadBetweenWritesCanBeKilled(t *testing.T) {
	s := newPartsScene(t, 1)
	s.other.want(t, "CONFIG SET script-max-steps 1000000000", "+OK\r\n")
	s.send([]string{"INCR n", `EVAL_RO "while true do end" 0`, "INCR n"}, func() {})
	awaitField(t, s.other, "SCRIPT KILL", "+OK")
	s.expect(":1", "-ERR", ":2")
}

func TestAScriptThatHasWrittenCanBeKilledThroughEachNode(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	writer := dial(t, "tcp", nodes[0].addr)
	writer.want(t, "CONFIG SET script-max-steps 2000000000", "+OK\r\n")
	const endless = `EVAL "redis.call('INCR', 'n') while true do pcall(function() for i = 1, 1e9 do end end) end" 0`
	isBusy := func() bool {
		return slices.ContainsFunc(nodes, func(n *instance) bool {
			return strings.Contains(fmt.Sprint(n.replica.Recent().Problems), "executes a long command")
		})
	}
	for i, kill := range []string{"SCRIPT KILL", "FUNCTION KILL", "SCRIPT KILL"} {
		writer.send(t, "INCR n\r\n"+endless+"\r\nGET n\r\n")
		await.Until(t, "the leader runs the script", isBusy)
		dial(t, "tcp", nodes[i].addr).want(t, kill, "+OK\r\n")
		for _, want := range []string{fmt.Sprintf(":%d\r\n", i+1), "-" + resp.ErrScriptKilled + "\r\n", fmt.Sprintf("$1\r\n%d\r\n", i+1)} {
			if got := writer.reply(t); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		dial(t, "tcp", nodes[i].addr).want(t, kill, "-"+resp.ErrNotBusy+"\r\n")
		await.Until(t, "the leader reports the end of the script", func() bool { return !isBusy() })
	}
}

// As in Redis, a pause stops a pipeline at its next write. Settled writes are executed already.
func TestPauseStopsAPipelineBetweenTwoParts(t *testing.T) {
	s := newPartsScene(t, 1)
	pause := func() { s.other.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n") }
	awaitPaused := func(n string) {
		s.expect(":", "+OK")
		await.Until(t, "no write is in progress", func() bool { return s.writesInProgress() == 0 })
		s.other.want(t, "GET n", "$1\r\n"+n+"\r\n")
	}
	// With this limit, a client that waits gives its buffers back at once.
	s.other.do(t, "CONFIG SET maxmemory-clients 300000", "SETRANGE big 50000 x", "GET big")
	s.send(postponedRest, pause)
	awaitPaused("1")
	s.other.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	s.expect(":2", "$1\r\n2", ":3")

	s.send(settledRest, pause)
	s.expect(":4", ":0", ":5", "$1\r\n5", ":6")
	s.other.want(t, "CLIENT UNPAUSE", "+OK\r\n")

	s.send(postponedRest, pause)
	awaitPaused("7")
	if err := s.client.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	s.expect("-TRYAGAIN")
	s.other.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	awaitField(t, s.other, "INFO clients", "connected_clients:1\r\n")
	s.other.want(t, "GET n", "$1\r\n7\r\n")
}

func TestAPauseOfAllStopsAPartWhateverItsFirstCommandIs(t *testing.T) {
	s := newPartsScene(t, 1)
	for first, reply := range map[string]string{"UNKNOWN": "-ERR", "GET": "-ERR", "PING": "+PONG"} {
		s.send([]string{longWrite, first, longRead, longRead}, func() { s.other.want(t, "CLIENT PAUSE 1000000 ALL", "+OK\r\n") })
		s.expect("+OK")
		s.other.want(t, "CLIENT UNPAUSE", "+OK\r\n")
		s.expect(reply, ":0", ":0")
	}
}

// A command has the rights of its position in the log.
func TestRightsChangeBetweenTwoParts(t *testing.T) {
	s := newPartsScene(t, 1)
	s.send(postponedRest, func() { s.other.want(t, "ACL SETUSER default -incr", "+OK\r\n") })
	s.expect(":1", "+OK", "-NOPERM", "$1\r\n1", "-NOPERM")
	s.other.want(t, "ACL SETUSER default +incr", "+OK\r\n")
	s.send(settledRest, func() { s.other.want(t, "ACL SETUSER default -incr -get", "+OK\r\n") })
	s.expect(":2", ":0", ":3", "$1\r\n3", ":4")
}

func TestEachPartKeepsItsDatabase(t *testing.T) {
	s := newPartsScene(t, 1)
	for _, long := range []string{longWrite, longRead} {
		s.other.want(t, "FLUSHALL", "+OK\r\n")
		s.send([]string{
			"INCR n", "SELECT 1", long, "INCRBY n 10", "SELECT 2", "INCRBY n 100", "SELECT 1", "GET n", "SELECT 0", "INCR n",
		}, func() {})
		s.expect(":1", "+OK", "", ":10", "+OK", ":100", "+OK", "$2\r\n10", "+OK", ":2")
	}
}

// A WATCH sees the key as it is at its position: before the other client's write, unless it is postponed.
func TestWatchedKeyChangesBetweenTwoParts(t *testing.T) {
	s := newPartsScene(t, 1)
	for _, c := range []struct{ first, second, exec string }{
		{"WATCH k", longWrite, "*-1"},
		{longWrite, "WATCH k", "*1"},
		{"WATCH k", longRead, "*-1"},
		{longRead, "WATCH k", "*-1"},
	} {
		lines := []string{"INCR n", c.first, c.second, "INCR n", "MULTI", "INCR n", "EXEC"}
		s.send(lines, func() { s.other.do(t, "INCR k") })
		s.expect(":", "", "", ":", "+OK", "+QUEUED", c.exec)
	}
}

func TestBlockingCommandInALaterPart(t *testing.T) {
	s := newPartsScene(t, 1)
	s.send([]string{longWrite, "BLPOP jobs 0", "PING"}, func() {})
	awaitField(t, s.other, "INFO clients", "blocked_clients:1\r\n")
	s.other.do(t, "RPUSH jobs a")
	s.expect("+OK", "*2", "+PONG")
}

// A pipeline is admitted as a whole, as if it had one part.
func TestMemoryFillsBetweenTwoParts(t *testing.T) {
	s := newPartsScene(t, 1)
	s.send(postponedRest, func() { s.other.want(t, "CONFIG SET maxmemory 1", "+OK\r\n") })
	s.expect(":1", "+OK", ":2", "$1\r\n2", ":3")
	s.client.want(t, "INCR n", "-"+resp.ErrOOM+"\r\n")
}

// If the invalidation came first, the client would keep the value for ever.
func TestInvalidationFollowsTheReplyOfALaterPart(t *testing.T) {
	s := newPartsScene(t, 1)
	s.client.do(t, "HELLO 3", "CLIENT TRACKING ON")
	s.other.do(t, "SETRANGE big 100000 x", "SET k old")
	s.send([]string{"GETEX big", longRead, "GET k", "INCR n"}, func() { s.other.do(t, "SET k new") })
	s.expect("$100001", ":0", "$3\r\nold", ":1", ">2\r\n$10\r\ninvalidate")
}

func TestSettledCommandsAreMeasured(t *testing.T) {
	s := newPartsScene(t, 1)
	monitor := dial(t, "tcp", s.addr)
	s.other.do(t, "CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET")
	s.send([]string{"DEL a", longRead, "DEL b", "MULTI", "DEL c", "DEL d", "EXEC", "TYPE e", "DEL f"}, func() {})
	s.expect(":0", ":0", ":0", "+OK", "+QUEUED", "+QUEUED", "*2", "+none", ":0")
	slow := s.other.do(t, "SLOWLOG GET 100")
	for _, key := range []string{"a", "long", "b", "c", "d", "e", "f"} {
		if n := strings.Count(slow, "\r\n"+key+"\r\n"); n != 1 {
			t.Errorf("the slow log has the command on %s %d times", key, n)
		}
	}

	monitor.want(t, "MONITOR", "+OK\r\n")
	s.send([]string{"DEL a", longRead, "GET b", `EVAL "redis.call('del','c')" 0`, "DEL d"}, func() {})
	for _, want := range []string{`"DEL" "a"`, `"PFCOUNT"`, `"GET" "b"`, `"EVAL"`, `lua] "del" "c"`, `"DEL" "d"`} {
		if got := monitor.reply(t); !strings.Contains(got, want) {
			t.Fatalf("MONITOR shows %.100q, want %q", got, want)
		}
	}
}

// Each of these last commands lets the batch before it run first. If a part of that is dropped, so is the command.
func TestNothingRunsBehindADroppedPart(t *testing.T) {
	for name, last := range map[string][]string{
		"blocking":    {"BLMOVE q done LEFT RIGHT 0"},
		"transaction": {"WATCH q", "MULTI", "LMOVE q done LEFT RIGHT", "EXEC"},
		"muted":       {"CLIENT REPLY SKIP", "LMOVE q done LEFT RIGHT", "PING"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPartsScene(t, 1)
			s.other.do(t, "RPUSH q job")
			s.send(slices.Concat(postponedRest, last), func() { s.other.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n") })
			s.expect(":1", "+OK")
			if err := s.client.Conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			s.expect("-TRYAGAIN")
			awaitField(t, s.other, "INFO clients", "connected_clients:1\r\n")
			s.other.want(t, "LLEN q", ":1\r\n")
		})
	}
}

// The later parts read k only after its invalidation, and must track it again.
func TestInvalidationsLeaveInAPauseBetweenParts(t *testing.T) {
	s := newPartsScene(t, 1)
	s.client.do(t, "HELLO 3", "CLIENT TRACKING ON")
	s.client.do(t, "GET k")
	s.send(append(slices.Clone(postponedRest), longWrite, "DEL a", "GET k"), func() {
		s.other.do(t, "SET k 1", "CLIENT PAUSE 1000000 WRITE")
	})
	awaitInvalidationOfK := func() {
		for reply := ""; !strings.HasSuffix(reply, "$1\r\nk\r\n"); {
			reply = s.client.reply(t)
		}
	}
	awaitInvalidationOfK()
	s.other.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	for reply := ""; reply != "$1\r\n1\r\n"; {
		reply = s.client.reply(t)
	}
	s.other.do(t, "SET k 2")
	awaitInvalidationOfK()
}

// postponeWrites keeps the applier of a leader busy while send runs, and then for so long that it postpones the writes
// that it has got meanwhile.
func postponeWrites(t *testing.T, in *instance, send func()) {
	t.Helper()
	isBusy, sent, done := make(chan struct{}), make(chan struct{}), make(chan error)
	b := batch.New()
	b.Commands = append(b.Commands, commandOf(0, "DBSIZE"))
	b.Stopwatch = &fsm.Stopwatch{NowNs: sync.OnceValue(func() int64 {
		close(isBusy)
		<-sent
		await.Until(t, "a write waits", func() bool { return in.node.Recent().Pending > 0 })
		_ = await.Time(t.Context(), 3200*time.Millisecond) // the delay itself causes the postponement
		return 0
	})}
	go func() { done <- in.node.Execute(b) }()
	<-isBusy
	send()
	close(sent)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// The end of a connection cannot pass the bytes that the node has not read.
func TestAPostponedWriteThatHasWaitedLongIsRefusedIfItsSocketIsFull(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what a socket has")
	}
	for _, test := range []struct {
		waited      time.Duration
		behindBytes int
		want        string
	}{
		{time.Minute, 48 << 10, "-" + resp.ErrClosedInQueue + "\r\n"},
		{time.Minute, 100, ":7\r\n"},
		{-time.Hour, 48 << 10, ":7\r\n"},
	} {
		in := start(t, nil)
		in.now = func() time.Time { return time.Now().Add(-test.waited) }
		w := dial(t, "tcp", in.addr)
		postponeWrites(t, in, func() { w.send(t, "INCRBY n 7\r\n"+encoded("ECHO", strings.Repeat("x", test.behindBytes))) })
		if got := w.reply(t); got != test.want {
			t.Errorf("%+v: the reply is %.100q", test, got)
		}
	}
}

func TestOfPostponedWritesOnlyThoseWhoseClientsWaitAreAllServed(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const clients = 8
	const write = "INCR n\r\n"
	for _, haveLeft := range []bool{false, true} {
		in := start(t, nil)
		in.now = func() time.Time { return time.Now().Add(-time.Minute) } // so each batch has waited long
		other := dial(t, "tcp", in.addr)
		var all []*wire
		for range clients {
			all = append(all, dial(t, "tcp", in.addr))
		}
		other.do(t, "RPUSH q"+strings.Repeat(" job", clients))
		postponeWrites(t, in, func() {
			for i, c := range all {
				c.send(t, []string{write, "MULTI\r\nCLIENT SETNAME a\r\n" + write + "EXEC\r\n", "BLPOP q 0\r\n"}[i%3])
				if haveLeft {
					_ = c.Conn.(*net.TCPConn).CloseWrite() // closed fails otherwise
				} else {
					c.send(t, "QUIT\r\n")
				}
			}
		})
		served, popped, refused := 0, 0, 0
		for _, c := range all {
			replies := c.closed(t)
			served += strings.Count("\n"+replies, "\n:")
			popped += strings.Count(replies, "\njob\r")
			refused += strings.Count(replies, resp.ErrClosedInQueue)
		}
		other.want(t, "INCRBY n 0", fmt.Sprintf(":%d\r\n", served))
		other.want(t, "LLEN q", fmt.Sprintf(":%d\r\n", clients-popped))
		if served+popped+refused != clients || refused > 0 != haveLeft {
			t.Errorf("they have left is %t: %d are served, and %d refused", haveLeft, served, refused)
		}
	}
}
