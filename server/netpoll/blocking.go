package netpoll

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"redoubt/internal/tlsconf"
)

// BlockingConn is the Conn of a connection that has a goroutine of its own.
type BlockingConn struct {
	net.Conn // with TLS, if the listener uses it
	writer   nonblockingWriter
	until    time.Time // the read deadline that the owner has set
	woken    atomic.Bool
}

// NewBlockingConn returns a Conn that owns nc.
func NewBlockingConn(nc net.Conn) *BlockingConn {
	return &BlockingConn{Conn: nc, writer: newNonblockingWriter(tlsconf.Socket(nc))}
}

// Addrs implements Conn.
func (s *BlockingConn) Addrs() Addrs {
	return Addrs{s.RemoteAddr(), s.LocalAddr(), s.writer.descriptor()}
}

// past is a deadline that has ended.
func past() time.Time { return time.Unix(1, 0) }

// Wake implements Conn. Read sets its deadline before it checks the flag. So it either sees the
// flag, or gets this deadline.
func (s *BlockingConn) Wake() {
	s.woken.Store(true)
	_ = s.SetReadDeadline(past())
}

// Read implements Conn.
func (s *BlockingConn) Read(p []byte, until time.Time) (int, error) {
	if !until.Equal(s.until) {
		s.until = until
		_ = s.SetReadDeadline(until) // if this fails, the read fails too
	}
	if s.woken.Load() {
		s.woken.Store(false)
		s.until = past()
		return 0, ErrWoken
	}
	n, err := s.Conn.Read(p)
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) && (until.IsZero() || time.Now().Before(until)) {
		s.woken.Store(false)
		s.until, err = past(), ErrWoken
	}
	return n, err
}

// Rest implements Conn.
func (*BlockingConn) Rest(time.Time) bool { return false }

// Detach implements Conn.
func (*BlockingConn) Detach() {}

// TryWrite implements Conn.
func (s *BlockingConn) TryWrite(b []byte, byOwner bool) int {
	switch secured, ok := s.Conn.(*tlsconf.Conn); {
	case !ok:
		return s.writer.TryWrite(b)
	case byOwner: // another goroutine could block on a lock of TLS that the owner holds
		return secured.TryWrite(b, &s.writer)
	}
	return 0
}

// Unsent implements Conn.
func (s *BlockingConn) Unsent() int { return s.writer.unsent() }

// Unread implements Conn.
func (s *BlockingConn) Unread() int { return s.writer.unread() }

// HasHungUp implements Conn.
func (s *BlockingConn) HasHungUp() bool { return s.writer.hasHungUp() }

// Discard implements Conn.
func (s *BlockingConn) Discard(d time.Duration) bool {
	s.until = time.Now().Add(d)
	_ = s.SetReadDeadline(s.until)
	_, err := io.Copy(io.Discard, tlsconf.Socket(s.Conn))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// If a socket is closed with unread input, the kernel resets the connection, and the client may lose
// the last reply. These limits say how long the connection still reads.
const (
	lingerTimeout  = time.Second
	maxLingerBytes = 1 << 20
)

// Linger implements Conn.
func (s *BlockingConn) Linger() {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = s.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, tlsconf.Socket(s.Conn), maxLingerBytes)
	}
}

// Close implements Conn.
func (s *BlockingConn) Close() { _ = tlsconf.Socket(s.Conn).Close() }

// NeedsHandshake reports whether the listener uses TLS.
func (s *BlockingConn) NeedsHandshake() bool {
	_, ok := s.Conn.(*tlsconf.Conn)
	return ok
}

// Handshake makes the TLS handshake, and returns the name in the client's certificate, or "".
// All later reads pass the gate too. A handshake cannot continue after Wake.
func (s *BlockingConn) Handshake(until time.Time, gate tlsconf.Gate) (commonName string, err error) {
	secured := s.Conn.(*tlsconf.Conn)
	s.until, secured.Gate = until, gate
	_ = s.SetDeadline(until)
	if s.woken.Load() {
		return "", os.ErrDeadlineExceeded
	}
	if err := secured.Handshake(); err != nil {
		return "", err
	}
	_ = s.SetWriteDeadline(time.Time{})
	return secured.CommonName(), nil
}
