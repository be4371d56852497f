package sim

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/config"
	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/server"
)

// session is the server's side of a client connection. It runs the code of package server,
// which blocks while it waits for bytes or for the replica. Therefore it is a coroutine: when
// it blocks, control returns to the world.
type session struct {
	node      *node
	processNo uint64
	user      *client
	number    int // of the client's connection
	rng       interface{ IntN(int) int }

	resume   func() (struct{}, bool)
	stop     func()
	yield    func(struct{}) bool
	over     bool
	in       []byte
	eof      bool
	reading  bool
	deadline int   // counter; only the newest deadline ends a read
	timedOut bool  // the read must end
	call     *call // the batch that it waits for
	answered bool
}

// frontEnd is the server of one node. It is reused for many runs, because only its counters
// survive a connection.
type frontEnd struct {
	server  *server.Server
	node    *node
	current *session // the session that is running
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
		n.front().server.ServeConn(socket{s})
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

// feed passes bytes from the client to the session.
func (s *session) feed(b []byte) {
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
	for i := 0; n.up() && i < len(n.calls); i++ {
		c := n.calls[i]
		if !c.batch.Answered() {
			continue
		}
		n.calls = append(n.calls[:i], n.calls[i+1:]...)
		i--
		if c.session.call == c {
			c.session.answered = true
			c.session.run()
		} else {
			n.giveUp(c.batch)
		}
	}
}

// giveUp does what a real connection does if its client disconnects during a batch: it first
// waits for the answer.
func (n *node) giveUp(b *replica.Batch) {
	since := uint64(0)
	if last := b.Commands[len(b.Commands)-1].Waiting; last != nil && b.Index == 0 {
		since = last.Since
	}
	if b.Wait != nil {
		since = b.Wait.Since
	}
	if since != 0 {
		n.post(func(m *replica.Machine) { m.GiveUp(since) })
	}
}

var errGone = errors.New("sim: the process is gone")

// Execute implements server.Node.
func (f *frontEnd) Execute(b *replica.Batch) error {
	s := f.current
	n := s.node
	b.Prepare()
	s.answered = false
	s.call = n.w.oracle.called(n, s, b)
	n.calls = append(n.calls, s.call)
	n.post(func(m *replica.Machine) { m.Submit(b) })
	for !s.answered {
		if !s.park() {
			n.w.oracle.abandoned(s.call)
			s.call = nil
			return errGone
		}
	}
	n.w.oracle.answered(n, s.call)
	s.call = nil
	return nil
}

// Confirm implements server.Node. Nobody changes the users.
func (f *frontEnd) Confirm(replica.Consistency) error { return nil }

// Status implements server.Node.
func (f *frontEnd) Status() replica.Status { return *f.Recent() }

// Recent implements server.Node.
func (f *frontEnd) Recent() *replica.Status {
	return &replica.Status{Status: f.current.node.machine.Core.Status()}
}

// MemoryBytes implements server.Node.
func (f *frontEnd) MemoryBytes() int64 { return f.current.node.applier.Store().MemoryBytes() }

// MemoryIsFull implements server.Node. The oracle for sessions does not know which commands a full
// node refuses, so the data may grow beyond the limit.
func (f *frontEnd) MemoryIsFull() bool { return false }
func (f *frontEnd) History() string    { return "" }

// TakeSnapshot implements server.Node. No simulated client asks for one.
func (f *frontEnd) TakeSnapshot(context.Context) error { return errGone }

// TransferTo implements server.Node. No simulated client asks for one.
func (f *frontEnd) TransferTo(context.Context, raft.NodeID) error { return errGone }

// ChangeMembers implements server.Node. No simulated client asks for it.
func (f *frontEnd) ChangeMembers(context.Context, raft.MemberChange) error { return errGone }

// Ask implements server.Node. No simulated client asks about other members.
func (f *frontEnd) Ask(context.Context, raft.NodeID, string, []byte) ([]byte, error) {
	return nil, errGone
}

// Committed implements server.Node. No simulated client asks for it.
func (f *frontEnd) Committed(_, _ uint64) ([]raft.Entry, error) { return nil, errGone }

// GiveUp implements server.Node.
func (f *frontEnd) GiveUp(since uint64) {
	if n := f.current.node; n.up() {
		n.post(func(m *replica.Machine) { m.GiveUp(since) })
	}
}

// AwaitAcked implements server.Node. No simulated client waits.
func (f *frontEnd) AwaitAcked(context.Context, uint64, int) int { return 0 }

// socket is the net.Conn that a session reads and writes.
type socket struct{ s *session }

func (c socket) Read(p []byte) (int, error) {
	s := c.s
	for len(s.in) == 0 {
		if s.eof {
			return 0, io.EOF
		}
		if s.timedOut {
			return 0, os.ErrDeadlineExceeded
		}
		s.reading = true
		ok := s.park()
		s.reading = false
		if !ok {
			return 0, io.EOF
		}
	}
	n := copy(p, s.in)
	if s.node.w.plan.Knobs.SplitReads {
		n = 1 + s.rng.IntN(n)
	}
	s.in = append(s.in[:0], s.in[n:]...)
	return n, nil
}

func (c socket) Write(p []byte) (int, error) {
	if c.s.eof {
		return 0, net.ErrClosed
	}
	c.s.user.receiveLater(c.s, p)
	return len(p), nil
}

func (c socket) Close() error                     { return nil }
func (c socket) CloseWrite() error                { c.s.eof = true; return nil }
func (c socket) LocalAddr() net.Addr              { return loopback() }
func (c socket) RemoteAddr() net.Addr             { return loopback() }
func (c socket) SetDeadline(time.Time) error      { return nil }
func (c socket) SetWriteDeadline(time.Time) error { return nil }

// SetReadDeadline ends a read at a time of the simulated clock.
func (c socket) SetReadDeadline(at time.Time) error {
	s := c.s
	s.deadline++
	s.timedOut = false
	if at.IsZero() {
		return nil
	}
	newest, left := s.deadline, max(0, at.Sub(s.node.w.now()))
	s.node.w.after(left.Microseconds(), func() {
		if s.deadline != newest || s.over {
			return
		}
		s.timedOut = true
		if s.reading {
			s.node.inProcess(s.processNo, s.run)
		}
	})
	return nil
}

func loopback() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// panicWatch is the server's log. It prints nothing, but it reports a violation if a connection
// panics.
type panicWatch struct{ f *frontEnd }

func (h panicWatch) Enabled(context.Context, slog.Level) bool { return true }
func (h panicWatch) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h panicWatch) WithGroup(string) slog.Handler            { return h }
func (h panicWatch) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "panic" {
			h.f.node.w.fail("no panic", "a session panicked: %v", a.Value)
		}
		return true
	})
	return nil
}
