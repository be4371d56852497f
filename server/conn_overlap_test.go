package server

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
)

// farNode says that its majority is far away. It holds submitted batches back, until the test or their connection
// wants an answer. A batch with the key "refused" gets -TRYAGAIN.
type farNode struct {
	Node
	mu       sync.Mutex
	held     []*batch.Batch
	received int
	mostHeld int

	builtBytes atomic.Int64 // of the replies of submitted batches
}

func (n *farNode) Recent() *replica.Status {
	status := *n.Node.Recent()
	status.IsFar = true
	return &status
}

func (n *farNode) Submit(b *batch.Batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held = append(n.held, b)
	n.received, n.mostHeld = n.received+1, max(n.mostHeld, len(n.held))
}

func (n *farNode) Await(b *batch.Batch) error {
	n.release()
	err := n.Node.Await(b)
	if err == nil {
		n.builtBytes.Add(int64(len(b.Reply)))
	}
	return err
}

func (n *farNode) release() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, b := range n.held {
		if slices.ContainsFunc(b.Commands, isRefused) {
			b.Fail(resp.ErrTryAgain)
		} else {
			n.Node.Submit(b)
		}
	}
	n.held = nil
}

func (n *farNode) counts() (received, mostHeld int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.received, n.mostHeld
}

// overlapScene has a client whose batches overlap, and another client of the same follower.
type overlapScene struct {
	*instance
	t             *testing.T
	far           *farNode
	client, other *wire
}

// forOverlap runs a test with event loops, and with a goroutine for each connection.
func forOverlap(t *testing.T, test func(s *overlapScene)) {
	t.Parallel()
	for _, loops := range []int{1, 0} {
		t.Run(fmt.Sprint(loops, " loops"), func(t *testing.T) {
			edit := func(v *config.Settings) { v.EventLoops = loops }
			withHeap := func(c *replica.Config) {
				patient(c)
				c.Heap = memory.NewHeap(4<<30, nil)
			}
			nodes := startNodes(t, 3, edit, withHeap, func(n Node) Node { return &farNode{Node: n} })
			s := &overlapScene{t: t, instance: nodes[(leaderOf(t, nodes)+1)%3]}
			s.far, s.other = s.Server.node.(*farNode), dial(t, "tcp", s.addr)
			awaitField(t, s.other, "CONFIG SET command-max-steps 260000 script-max-steps 130000", "+OK")
			test(s)
		})
	}
}

// connect begins a connection that has shown that it does not wait for replies.
func (s *overlapScene) connect() {
	s.client = dial(s.t, "tcp", s.addr)
	s.client.send(s.t, "DBSIZE\r\nPI")
	s.client.reply(s.t)
	s.client.want(s.t, "NG", "+PONG\r\n")
}

// submit sends each pipeline when the one before it is in flight.
func (s *overlapScene) submit(pipelines ...string) {
	s.t.Helper()
	for _, p := range pipelines {
		before, _ := s.far.counts()
		s.client.send(s.t, strings.ReplaceAll(p, ",", "\r\n")+"\r\n")
		await.Until(s.t, fmt.Sprintf("%.20q is submitted", p), func() bool {
			received, _ := s.far.counts()
			return received > before
		})
	}
}

func (s *overlapScene) awaitNoViews() {
	s.t.Helper()
	await.Until(s.t, "all views are released", func() bool {
		s.other.do(s.t, "DEL nothing") // the node looks after each entry
		return s.replica.ViewsHeldSince() == 0
	})
}

func TestOverlappingBatchesHaveTheRepliesOfOneBatchAfterTheOther(t *testing.T) {
	slow.Test(t)
	large := fmt.Sprint("SETRANGE large ", 2*maxIdleBytes, " x")
	forOverlap(t, func(s *overlapScene) {
		for name, test := range map[string]struct {
			submitted []string
			last      string // is sent after them, and ends the overlap
		}{
			"reads between writes":        {submitted: []string{"GET n", "INCR n", "GET n", "GET n,INCR n,GET n", "INCR n"}},
			"a long read before a write":  {submitted: []string{longRead + ",GET n", "PFADD long a", "INCR n", longRead}},
			"a long read after a write":   {submitted: []string{"INCR n," + longRead + ",GET n", "PFADD long a,INCR n"}},
			"an entry that ends early":    {submitted: []string{longWrite + ",INCR n", "GET n", "PING,INCR n", "GET n"}},
			"a full entry":                {submitted: []string{longWrite, "INCR n", "GET n"}},
			"long replies of reads":       {submitted: []string{large, "GET large", "GET n", "GET n,INCR n,GET n", "DEL large"}},
			"long replies of writes":      {submitted: []string{large, "GETDEL large", "INCR n", "GET n"}},
			"replies of the connection":   {submitted: []string{"INCR n", "PING", "NOSUCH", "SELECT 1", "INCR n", "SELECT 0"}},
			"a transaction":               {submitted: []string{"INCR n", "MULTI", "INCR n", "GET n", "EXEC", "GET n"}},
			"WATCH after a write":         {[]string{"INCR n"}, "WATCH n,MULTI,INCR n,EXEC"},
			"a blocking command":          {[]string{"LLEN list", "RPUSH list a"}, "BLPOP list 0,LLEN list"},
			"a barrier":                   {[]string{"INCR n", "INCR n"}, "CLIENT REPLY ON,GET n"},
			"a pipeline that is too long": {[]string{"INCR n"}, strings.Repeat("INCR n,", maxBatchCommands) + "GET n"},
		} {
			s.other.want(s.t, "FLUSHALL", "+OK\r\n")
			var want []string
			for line := range strings.SplitSeq(strings.Trim(strings.Join(test.submitted, ",")+","+test.last, ","), ",") {
				want = append(want, s.other.do(s.t, line))
			}
			s.other.want(s.t, "FLUSHALL", "+OK\r\n")
			s.connect()
			s.submit(test.submitted...)
			s.client.send(s.t, strings.ReplaceAll(test.last, ",", "\r\n")+"\r\n")
			if test.last == "" {
				s.far.release()
			}
			for i := range want {
				if got := s.client.reply(s.t); got != want[i] {
					s.t.Fatalf("%s: reply %d is %.50q, want %.50q", name, i, got, want[i])
				}
			}
			s.awaitNoViews()
		}
	})
}

func TestALargeOverlappingWriteKeepsItsPlace(t *testing.T) {
	slow.Test(t)
	const loop = `EVAL "local i = 0 while i < 20000000 do i = i + 1 end return redis.call(unpack(ARGV))" 0 INCR n`
	forOverlap(t, func(s *overlapScene) {
		s.other.want(s.t, "CONFIG SET command-max-steps 100000000 script-max-steps 100000000", "+OK\r\n")
		s.connect()
		s.submit("INCR n", loop+",INCR n", "INCR n")
		s.far.release()
		for i := range 4 {
			if got := s.client.reply(s.t); got != fmt.Sprintf(":%d\r\n", i+1) {
				s.t.Fatalf("reply %d is %q", i, got)
			}
		}
	})
}

// A library would repeat the whole pipeline after -TRYAGAIN, with its write.
func TestNoErrorMakesALibraryRepeatAnOverlappingWrite(t *testing.T) {
	forOverlap(t, func(s *overlapScene) {
		for _, pipelines := range [][]string{{"GET refused", "INCR n"}, {"INCR n", "GET refused"}} {
			s.connect()
			s.submit(pipelines...)
			s.far.release()
			if got := s.client.errorCodes(s.t, 2); got != "NOTEXECUTED" {
				s.t.Errorf("%q: %s", pipelines, got)
			}
		}
		s.connect()
		s.submit("GET refused")
		s.far.release()
		if got := s.client.errorCodes(s.t, 1); got != "TRYAGAIN" {
			s.t.Errorf("a command that is alone: %s", got)
		}
	})
}

func TestOverlappingBatchesAreAnsweredBeforeTheEnd(t *testing.T) {
	forOverlap(t, func(s *overlapScene) {
		for want, end := range map[string]func(){
			"":                    func() { _ = s.client.Conn.(*net.TCPConn).CloseWrite() },
			"+OK\r\n":             func() { s.client.send(s.t, "QUIT\r\n") },
			"-ERR Protocol error": func() { s.client.send(s.t, "*1\r\n$x\r\n") },
		} {
			s.connect()
			s.submit("SET n 1", "INCR n", "GET n")
			end()
			if got := s.client.rest(s.t); !strings.HasPrefix(got, "+OK\r\n:2\r\n$1\r\n2\r\n"+want) {
				s.t.Errorf("got %q", got)
			}
		}
	})
}

func TestKilledConnectionRepeatsNoBatchAndKeepsNoView(t *testing.T) {
	forOverlap(t, func(s *overlapScene) {
		s.connect()
		s.submit(longRead, "SET first 1", longRead, longWrite, "SET returned 1")
		s.other.want(s.t, "CLIENT KILL TYPE normal", ":1\r\n")
		await.Until(s.t, "the connection has ended", func() bool { return len(s.Server.connections()) == 1 })
		s.other.want(s.t, "EXISTS returned", ":0\r\n")
		s.awaitNoViews()
	})
}

func TestOverlappingWritesAreInProgressUntilTheirAnswers(t *testing.T) {
	forOverlap(t, func(s *overlapScene) {
		s.connect()
		s.submit("INCR n", "GET n")
		if writes := s.Server.writesInProgress(); writes != 1 {
			s.t.Errorf("%d writes are in progress", writes)
		}
		reads := s.far.held[1:]
		s.far.held = s.far.held[:1]
		s.far.release()
		await.Until(s.t, "no write is in progress", func() bool { return s.Server.writesInProgress() == 0 })
		s.far.Submit(reads[0])
		s.far.release()
	})
}

func TestOverlappingBatchesHaveALimit(t *testing.T) {
	slow.Test(t)
	const mostCommands = maxSentBytes / fsm.ReservedReplyBytes
	forOverlap(t, func(s *overlapScene) {
		s.connect()
		s.submit(slices.Repeat([]string{"INCR n"}, 2*mostCommands)...)
		s.far.release()
		for i := range 2 * mostCommands {
			if got := s.client.reply(s.t); got != fmt.Sprintf(":%d\r\n", i+1) {
				s.t.Fatalf("reply %d is %q", i, got)
			}
		}
		if _, mostHeld := s.far.counts(); mostHeld < mostCommands/2 || mostHeld > mostCommands {
			s.t.Errorf("%d batches were in flight", mostHeld)
		}
	})
}

func TestRepliesOfOverlappingBatchesStayWithinTheirReservation(t *testing.T) {
	slow.Test(t)
	const commands, valueBytes = 100, 3 * fsm.ReservedReplyBytes
	forOverlap(t, func(s *overlapScene) {
		s.other.want(s.t, fmt.Sprint("SETRANGE v ", valueBytes-1, " x"), fmt.Sprintf(":%d\r\n", valueBytes))
		for _, pipeline := range []string{"GET v", "GET v,INCR n", "GETEX v PERSIST"} {
			s.connect()
			s.submit(slices.Repeat([]string{pipeline}, commands)...)
			before := s.far.builtBytes.Load()
			s.far.release()
			if got := s.client.errorCodes(s.t, commands*(1+strings.Count(pipeline, ","))); got != "" {
				s.t.Errorf("%s: %s", pipeline, got)
			}
			if bytes := s.far.builtBytes.Load() - before; bytes > commands*fsm.ReservedReplyBytes {
				s.t.Errorf("%s: the node has built %d bytes of replies at once", pipeline, bytes)
			}
		}
	})
}

func TestOverlappingBatchesEndWithTheirNode(t *testing.T) {
	forOverlap(t, func(s *overlapScene) {
		s.connect()
		s.submit("INCR n", "INCR n")
		s.nodeClosed = true
		if err := s.replica.Close(); err != nil {
			s.t.Fatal(err)
		}
		if got := s.client.rest(s.t); !strings.HasPrefix(got, "-UNCERTAIN") {
			s.t.Errorf("got %q", got)
		}
	})
}
