package sim

import (
	"io"
	"net"
	"os"
	"time"

	"redoubt/server/netpoll"
)

// These methods make a session a netpoll.Conn. The simulated client takes all bytes at once.

func (s *session) Addrs() netpoll.Addrs {
	loopback := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}
	return netpoll.Addrs{Remote: loopback, Local: loopback, Descriptor: -1}
}

// Read waits on the simulated clock.
func (s *session) Read(p []byte, until time.Time) (int, error) {
	s.reads++
	if len(s.in) == 0 && !until.IsZero() {
		s.continueRead(until.Sub(s.node.w.now()))
	}
	if len(s.in) == 0 && !s.woken && !s.eof {
		s.reading = true
		s.park()
		s.reading = false
	}
	switch {
	case s.eof:
		return 0, io.EOF
	case s.woken:
		s.woken = false
		return 0, netpoll.ErrWoken
	case len(s.in) == 0:
		return 0, os.ErrDeadlineExceeded
	}
	n := copy(p, s.in)
	if s.node.w.plan.Knobs.SplitReads {
		n = 1 + s.rng.IntN(n)
	}
	s.in = append(s.in[:0], s.in[n:]...)
	return n, nil
}

// continueRead continues the current read after some time, if it still waits then.
func (s *session) continueRead(d time.Duration) {
	read := s.reads
	s.node.w.after(max(0, d).Microseconds(), func() {
		if s.reads == read && s.reading {
			s.node.inProcess(s.processNo, s.run)
		}
	})
}

func (s *session) Wake() {
	s.woken = true
	s.continueRead(0)
}

func (s *session) TryWrite(b []byte, _ bool) int {
	if !s.eof {
		s.user.receiveLater(s, b)
	}
	return len(b)
}

func (s *session) Write(b []byte) (int, error)      { return s.TryWrite(b, true), nil }
func (s *session) SetWriteDeadline(time.Time) error { return nil }
func (s *session) HasHungUp() bool                  { return false }
func (s *session) Unread() int                      { return len(s.in) }
func (s *session) Unsent() int                      { return 0 }
func (s *session) Discard(time.Duration) bool       { return false }
func (s *session) Rest(time.Time) bool              { return false }
func (s *session) Detach()                          {}
func (s *session) Linger()                          { s.eof = true }
func (s *session) Close()                           {}
