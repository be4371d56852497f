package netpoll

import (
	"errors"
	"math"
	"net"
	"os"
	"time"
)

// PolledConn is the Conn of a connection in a Loop. Its owner runs as a coroutine: where it would wait, it
// lets the loop continue with other connections.
type PolledConn struct {
	loop   *Loop
	ends   Addrs
	socket descriptor
	owner  func()

	// These belong to the owner while it runs, and otherwise to the runner.
	coroutine *coroutine // nil while the owner rests
	hasRead   bool       // in this step
	awaits    bool       // it is in Await
	rests     bool       // Rest has returned true in this step
	hasRested bool       // it did so in an earlier step, and no Read has followed
	until     time.Time  // when timer ends
	timer     *time.Timer

	// These are guarded by loop.mu.
	events     events        // have happened and are not handled yet
	awaited    events        // one of these continues the owner; 0 while it runs or is ready
	writeUntil time.Time     // deadline of Write
	writable   chan struct{} // gets a token when Write should try again; nil before the first Write
}

// events is a set of things that happen to a connection.
type events uint8

const (
	input events = 1 << iota // the socket may have bytes
	// unusualInput is the end of the input, an error, or urgent data. It is never cleared. Usually a
	// short read proves that the socket is empty. After this event it does not.
	unusualInput
	room // the socket may accept bytes
	woken
	timeIsUp
	resumed
	closed // never cleared

	endsRead = input | woken | timeIsUp | closed
)

// Start lets the loop call owner. If owner returns after Rest has returned true, the loop calls it
// again later.
func (s *PolledConn) Start(owner func()) {
	s.owner = owner
	s.loop.mu.Lock()
	s.loop.owners[s] = struct{}{}
	s.loop.ready = append(s.loop.ready, s)
	s.loop.unlockAndWake()
}

// note records events, and makes the owner ready if it waits for one of them. The caller holds loop.mu.
func (s *PolledConn) note(e events) {
	s.events |= e
	if s.events&s.awaited != 0 {
		s.awaited = 0
		s.loop.ready = append(s.loop.ready, s)
	}
	if e&(room|closed) != 0 && s.writable != nil {
		select {
		case s.writable <- struct{}{}:
		default:
		}
	}
}

func (s *PolledConn) signal(e events) {
	s.loop.mu.Lock()
	s.note(e)
	s.loop.unlockAndWake()
}

// take clears the events in cleared, and returns all events from before.
func (s *PolledConn) take(cleared events) events {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	before := s.events
	s.events &^= cleared
	return before
}

// settle records what the owner waits for, after it has given control back. If that were done earlier,
// two goroutines could resume the coroutine at the same time. The caller holds loop.mu.
func (s *PolledConn) settle(awaited events) {
	switch awaited {
	case 0:
		s.loop.releaseCoroutine(s.coroutine)
		s.coroutine, s.hasRested, s.rests = nil, s.rests, false
		if s.hasRested {
			awaited = endsRead
		} else {
			s.setTimer(time.Time{})
			s.owner = nil // a stopped timer may keep s for a while
			delete(s.loop.owners, s)
		}
	case resumed:
		s.loop.hasWork = true
	}
	s.awaited = awaited
	s.note(0)
}

// wouldRead reports whether the next step of a ready owner takes new input. Other steps free memory. The caller holds
// loop.mu.
func (s *PolledConn) wouldRead() bool { return !s.awaits && s.events&s.endings() == 0 }

// endings returns the events after which the owner frees more memory than it takes.
func (s *PolledConn) endings() events {
	if s.coroutine == nil {
		return closed // commands may come before the end of the input
	}
	return closed | unusualInput
}

// Addrs implements Conn.
func (s *PolledConn) Addrs() Addrs { return s.ends }

// Wake implements Conn.
func (s *PolledConn) Wake() { s.signal(woken) }

// Rest implements Conn.
func (s *PolledConn) Rest(until time.Time) bool {
	if !s.hasRested {
		s.rests = true
		s.setTimer(until)
	}
	return s.rests
}

// Read implements Conn. It reads once in each step, so that a client that sends without end gets no
// more of the loop than others.
func (s *PolledConn) Read(p []byte, until time.Time) (int, error) {
	if s.hasRested {
		s.hasRested, until = false, s.until
	}
	for {
		if s.hasRead {
			s.setTimer(until)
			s.coroutine.yield(endsRead)
		}
		s.hasRead = true
		e := s.take(input | woken | timeIsUp)
		n, err := 0, errWouldBlock
		switch {
		case e&closed != 0:
			return 0, net.ErrClosed
		case e&woken != 0:
			err = ErrWoken
		case !until.IsZero() && !time.Now().Before(until):
			err = os.ErrDeadlineExceeded
		case e&input != 0:
			if n, err = s.socket.read(p); err == errWouldBlock || n > 0 && n < len(p) && e&unusualInput == 0 {
				e &^= input
			}
		}
		if e&input != 0 { // the kernel reports only new input
			s.signal(input)
		}
		if e&timeIsUp != 0 {
			s.until = time.Time{} // the timer must be set again
		}
		if err != errWouldBlock {
			return n, err
		}
	}
}

// errWouldBlock means that a socket has no input, or no room for output.
var errWouldBlock = errors.New("netpoll: the socket is not ready")

// setTimer makes timeIsUp happen at a time; zero = never. An earlier timer may still cause the event, so
// Read checks the clock.
func (s *PolledConn) setTimer(until time.Time) {
	switch {
	case until.Equal(s.until):
	case until.IsZero():
		s.timer.Stop()
	case s.timer == nil:
		s.timer = time.AfterFunc(time.Until(until), func() { s.signal(timeIsUp) })
	default:
		s.timer.Reset(time.Until(until))
	}
	s.until = until
}

// Detach implements Conn.
func (s *PolledConn) Detach() {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	if s.loop.current == s {
		s.loop.replaceRunner()
	}
}

// Await makes the loop call its work, and returns after Resume. It may also return earlier. Only the owner
// may call it.
func (s *PolledConn) Await() {
	s.awaits = true
	s.coroutine.yield(resumed)
	s.awaits = false
	s.take(resumed)
}

// Resume ends the current or the next Await. Any goroutine may call it. It does not block.
func (s *PolledConn) Resume() { s.signal(resumed) }

// Nudge makes the connection's loop call its work soon.
func (s *PolledConn) Nudge() { s.loop.Nudge() }

// TryWrite implements Conn.
func (s *PolledConn) TryWrite(b []byte, _ bool) int {
	n, _ := s.socket.write(b)
	return n
}

// Write implements Conn. It blocks its goroutine.
func (s *PolledConn) Write(b []byte) (written int, _ error) {
	for {
		s.loop.mu.Lock()
		if s.writable == nil {
			s.writable = make(chan struct{}, 1)
		}
		until, writable := s.writeUntil, s.writable
		s.loop.mu.Unlock()
		var timeout <-chan time.Time
		if !until.IsZero() && !time.Now().Before(until) {
			return written, os.ErrDeadlineExceeded
		}
		n, err := s.socket.write(b[written:])
		written += n
		if written == len(b) || err != nil && err != errWouldBlock {
			return written, err
		}
		if err == nil {
			continue // the kernel reports room only after a write has failed
		}
		if !until.IsZero() {
			timeout = time.After(time.Until(until))
		}
		select {
		case <-writable:
		case <-timeout:
		}
	}
}

// SetWriteDeadline implements Conn.
func (s *PolledConn) SetWriteDeadline(until time.Time) error {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	s.writeUntil = until
	s.note(room) // a Write that waits must see it
	return nil
}

// Unsent implements Conn.
func (s *PolledConn) Unsent() int { return s.socket.unsent() }

// Unread implements Conn.
func (s *PolledConn) Unread() int { return s.socket.unread() }

// HasHungUp implements Conn.
func (s *PolledConn) HasHungUp() bool { return s.take(0)&(unusualInput|closed) != 0 }

// Discard implements Conn.
func (s *PolledConn) Discard(d time.Duration) bool { return s.discard(d, math.MaxInt) }

// discard drops input for some time, but not more than about maxBytes. It returns false if the input has
// ended.
func (s *PolledConn) discard(d time.Duration, maxBytes int) bool {
	s.hasRested = false
	until, buffer := time.Now().Add(d), make([]byte, 512)
	for maxBytes > 0 {
		n, err := s.Read(buffer, until)
		if err != nil {
			return err == ErrWoken || err == os.ErrDeadlineExceeded
		}
		maxBytes -= n
		if n == len(buffer) && n < 64<<10 {
			buffer = make([]byte, 4*n)
		}
	}
	return true
}

// Linger implements Conn.
func (s *PolledConn) Linger() {
	if s.socket.endOutput() == nil {
		s.take(woken) // only a later Wake ends the wait
		s.discard(lingerTimeout, maxLingerBytes)
	}
}

// Close implements Conn.
func (s *PolledConn) Close() {
	l := s.loop
	l.mu.Lock()
	isOpen := s.events&closed == 0
	if isOpen {
		delete(l.sockets, s.ends.Descriptor) // before another socket can get the descriptor
		s.events |= closed
	}
	l.mu.Unlock()
	if isOpen {
		l.poller.remove(s.ends.Descriptor)
		s.socket.close()
		s.signal(closed) // afterwards, so that a Write fails when it tries again
	}
}
