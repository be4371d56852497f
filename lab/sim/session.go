package sim

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/server"
	"redoubt/server/config"
)

// session is the server's side of a client connection. It runs the code of package server,
// which blocks while it waits for bytes or for the replica. Therefore it is a coroutine: when
// it blocks, control returns to the world. It is the connection's socket, see conn.go.
type session struct {
	node      *node
	processNo uint64
	user      *client
	number    int // of the client's connection
	rng       interface{ IntN(int) int }

	resume  func() (struct{}, bool)
	stop    func()
	yield   func(struct{}) bool
	over    bool
	in      []byte
	eof     bool
	reading bool
	woken   bool    // Wake was called since the last read
	reads   int     // counter; a timer ends only the read that has set it
	call    *call   // the batch that it waits for
	sent    []*call // that it has submitted, and not awaited yet

	early           []*call // awaited while an earlier batch has further parts
	lastWasReturned bool
	point           uint64 // position in the log of its newest batch

	isInParts bool  // the call continues a pipeline
	unsettled *call // the newest one that was answered and is not settled
}

// frontEnd is the server of one node. It is reused for many runs, because only its counters
// survive a connection.
type frontEnd struct {
	server.Node // nil: a call of a method that no simulated client needs is a violation
	server      *server.Server
	node        *node
	current     *session // the session that is running
}

// newFrontEnd creates a server. Its node is set later.
func newFrontEnd() *frontEnd {
	f := &frontEnd{}
	v := config.Default()
	v.Databases = databases
	v.SlowerThanMicros = -1 // the simulator does not use real time
	f.server = server.New(server.Config{
		Node: f, Settings: server.NewSettings(v), Version: "sim",
		Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log:     slog.New(panicWatch{f}), Shutdown: func() {},
		Now: func() time.Time { return f.node.w.now() },
	})
	f.server.UsersChanged(fsm.NewUsers()) // all clients are the default user, which nobody changes
	return f
}

func (w *World) inSession() bool {
	for _, n := range w.nodes {
		if n.front().current != nil {
			return true
		}
	}
	return false
}

func (n *node) front() *frontEnd { return n.w.fronts[n.index] }

// open connects a client.
func (n *node) open(user *client, number int) *session {
	s := &session{node: n, processNo: n.processNo, user: user, number: number, rng: user.rng}
	s.resume, s.stop = iter.Pull(func(yield func(struct{}) bool) {
		s.yield = yield
		n.front().server.ServeConn(s)
		s.over = true
	})
	n.sessions = slices.DeleteFunc(n.sessions, func(s *session) bool { return s.over })
	n.sessions = append(n.sessions, s)
	s.run()
	return s
}

// run continues the session until it blocks again.
func (s *session) run() {
	if s.over {
		return
	}
	f := s.node.front()
	outer := f.current
	f.current = s
	s.resume()
	f.current = outer
}

// park returns control to the world. It returns false if the connection is closed.
func (s *session) park() bool {
	f := s.node.front()
	f.current = nil
	ok := s.yield(struct{}{})
	f.current = s
	return ok && !s.eof
}

// disconnect ends the session, even if it waits for something.
func (s *session) disconnect() {
	if s.over {
		return
	}
	s.eof = true
	f := s.node.front()
	outer := f.current
	f.current = s
	s.stop()
	f.current = outer
	s.over = true
	s.user.disconnected(s)
}

// input passes bytes from the client to the session.
func (s *session) input(b []byte) {
	if s.over || !s.node.up() || s.node.processNo != s.processNo {
		return
	}
	s.in = append(s.in, b...)
	if s.reading {
		s.run()
	}
}

// wakeSessions continues the sessions whose batches are answered. A batch continues even if its
// session has ended.
func (n *node) wakeSessions() {
	if !n.up() || len(n.calls) == 0 || n.w.inSession() {
		return
	}
	for n.up() {
		i := slices.IndexFunc(n.calls, func(c *call) bool { return c.batch.HasAnswer() })
		if i < 0 {
			return
		}
		c := n.calls[i]
		n.calls = slices.Delete(n.calls, i, i+1)
		if c.session.call == c {
			c.session.run()
		} else if !c.isChained {
			n.giveUp(c.batch)
		}
	}
}

// giveUp does what a real connection does if its client disconnects during a batch: it first
// waits for the answer.
func (n *node) giveUp(b *batch.Batch) {
	if b.HasNext() { // only the last part can wait
		return
	}
	since := uint64(0)
	if last := b.Commands[len(b.Commands)-1].Waiting; last != nil && b.Index == 0 {
		since = last.Since
	}
	if b.Wait != nil {
		since = b.Wait.Since
	}
	if since != 0 {
		n.post(func(m *machine.Machine) { m.GiveUp(since) })
	}
}

var errGone = errors.New("sim: the process is gone")

// Execute implements server.Node.
func (f *frontEnd) Execute(b *batch.Batch) error {
	s := f.current
	n := s.node
	if !n.up() { // the connection still had commands when it noticed the end
		return errGone
	}
	if n.w.plan.Parts && n.applier.Store().HoldsViews() { // a real node waits a second before it does so
		b.SeparateReads()
	}
	return s.await(s.submit(b))
}

// Submit implements server.Node.
func (f *frontEnd) Submit(b *batch.Batch) {
	s := f.current
	s.node.w.Marks.BatchesOverlap.reachIf(len(s.sent) > 0)
	s.sent = append(s.sent, s.submit(b))
}

// Await implements server.Node. A connection awaits its batches in order.
func (f *frontEnd) Await(*batch.Batch) error {
	s := f.current
	oldest := s.sent[0]
	s.sent = s.sent[1:]
	return s.await(oldest)
}

func (s *session) submit(b *batch.Batch) *call {
	n := s.node
	b.Prepare()
	c := n.w.oracle.called(n, s, b)
	n.calls = append(n.calls, c)
	n.post(func(m *machine.Machine) { m.Submit(b) })
	return c
}

func (s *session) await(c *call) error {
	n := s.node
	s.call = c
	defer func() { s.call = nil }()
	for !c.batch.HasAnswer() || s.eof {
		if s.eof || !s.park() {
			n.w.oracle.abandoned(c)
			return errGone
		}
	}
	c.batch.Answered()
	n.calls = slices.DeleteFunc(n.calls, func(other *call) bool { return other == c })
	n.w.oracle.answered(n, c)
	return nil
}

// Confirm implements server.Node. Nobody changes the users.
func (f *frontEnd) Confirm(batch.Consistency) error { return nil }

// Status implements server.Node.
func (f *frontEnd) Status() replica.Status { return *f.Recent() }

// Recent implements server.Node.
func (f *frontEnd) Recent() *replica.Status {
	if !f.current.node.up() { // the connection has not noticed the end yet
		return &replica.Status{}
	}
	m, level := f.current.node.machine, f.current.node.applier.Store().Level()
	status := machine.Status{Status: m.Core.Status(), InDoubt: m.InDoubt(), Level: level, IsFar: m.IsFar()}
	return &replica.Status{Status: status}
}

// Fullness implements server.Node.
func (f *frontEnd) Fullness() fsm.Fullness { return f.current.node.applier.Store().Fullness() }

// LeaseView never stops a reader, because a simulated socket takes all replies at once.
func (f *frontEnd) LeaseView(func()) (release func()) { return func() {} }

// MemoryIsFull implements server.Node. The oracle for sessions does not know which commands a full
// node refuses, so the data may grow beyond the limit.
func (f *frontEnd) MemoryIsFull() bool { return false }
func (f *frontEnd) History() string    { return "" }

// GiveUp implements server.Node.
func (f *frontEnd) GiveUp(since uint64) {
	if n := f.current.node; n.up() {
		n.post(func(m *machine.Machine) { m.GiveUp(since) })
	}
}

// Replied implements server.Node.
func (f *frontEnd) Replied(since uint64) {
	if n := f.current.node; n.up() {
		n.w.oracle.replied(f.current, since)
		n.post(func(m *machine.Machine) { m.Replied(since) })
	}
}

// panicWatch is the server's log. It prints nothing, but it reports a violation if a connection
// panics.
type panicWatch struct{ f *frontEnd }

func (h panicWatch) Enabled(context.Context, slog.Level) bool { return true }
func (h panicWatch) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h panicWatch) WithGroup(string) slog.Handler            { return h }
func (h panicWatch) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "panic" {
			h.f.node.w.fail("no panic", "a session panicked: %v\n%s", a.Value, debug.Stack())
		}
		return true
	})
	return nil
}
