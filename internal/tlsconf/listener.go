package tlsconf

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Listener accepts TLS connections.
type Listener struct {
	net.Listener
	// Refusal is sent to a client that uses plain text. It must be valid in the client's protocol.
	Refusal string

	config     *tls.Config
	allowPlain bool
	handshakes *handshakes
}

// Listen returns a listener that uses TLS on the connections of l. clients says whether they need a
// certificate: No, Optional or Yes. With allowPlain each connection may also use plain text.
func (c *Certificates) Listen(l net.Listener, p Protocols, clients string, allowPlain bool) *Listener {
	return &Listener{Listener: l, config: c.server(p, clients), allowPlain: allowPlain, handshakes: newHandshakes()}
}

// Accept returns a *Conn. It does not wait for the handshake.
func (l *Listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: socket, listener: l}, nil
}

// Conn is an accepted connection. Its first Read makes the handshake, unless Handshake was called
// before. Nothing can be written before the handshake.
type Conn struct {
	net.Conn // the socket
	// Gate is optional. Change it only while nobody reads or writes.
	Gate Gate

	listener *Listener
	stream   atomic.Pointer[stream] // nil before the handshake
}

// Gate decides when TLS may work on what it has read from the socket. See memory.Gate.
type Gate interface {
	// Received is called after a read. It may block, and false ends the connection.
	Received(bytes int) (goesOn bool)
	// EndTurn is called before a wait for the client, from any goroutine.
	EndTurn()
}

// stream is the protocol on the socket.
type stream struct {
	net.Conn
	socket *replay
	tls    *tls.Conn // nil = plain text
	ahead  bool      // the first byte of the next Write is already in socket.unsent
}

// When a connection closes, TLS sends a last message. These limits say how long that may take if
// the client does not read.
const (
	closeTimeout      = 10 * time.Millisecond
	closeWriteTimeout = time.Second
)

// ErrPlainText: the other side does not use TLS.
var ErrPlainText = errors.New("the client uses plain text on a TLS port")

var errNoHandshake = errors.New("nothing can be written before the TLS handshake")

// tlsHandshake is the first byte of TLS. No command and no HTTP request begins with it.
const tlsHandshake = 0x16

// Handshake finds out which protocol the client uses, and makes the handshake. Only the goroutine
// that reads may call it. The connection's deadline limits its time.
func (c *Conn) Handshake() error {
	if c.stream.Load() != nil {
		return nil
	}
	first := make([]byte, 1)
	if _, err := c.Conn.Read(first); err != nil {
		return err
	}
	replay := &replay{Conn: c.Conn, first: first}
	if first[0] == tlsHandshake {
		return c.beginTLS(replay)
	}
	if !c.listener.allowPlain {
		_, _ = c.Conn.Write([]byte(c.listener.Refusal)) // does not block: the socket's buffer is empty
		// With unread input the kernel would reset the connection, and the refusal could be lost.
		_, _ = c.Conn.Read(make([]byte, 4<<10))
		return ErrPlainText
	}
	c.stream.Store(&stream{Conn: replay, socket: replay})
	return nil
}

func (c *Conn) beginTLS(socket *replay) error {
	socket.gate = &c.Gate
	if !socket.pass(len(socket.first)) {
		return net.ErrClosed
	}
	bounded := &boundedSocket{Conn: socket, all: c.listener.handshakes}
	t := tls.Server(bounded, c.listener.config)
	err := t.Handshake()
	if err := cmp.Or(bounded.end(), err); err != nil {
		return err
	}
	c.stream.Store(&stream{Conn: &recordConn{Conn: t, socket: bounded}, socket: socket, tls: t})
	return nil
}

// replay is a socket whose first bytes were already read. Read returns them first.
type replay struct {
	net.Conn
	first  []byte
	ending atomic.Int64 // nanoseconds that the last message may take; 0 = not closing

	gate      *Gate       // of the Conn; nil for plain text
	isBlocked atomic.Bool // a write may wait for the client

	writing sync.Mutex        // TLS also writes while it reads
	writer  NonblockingWriter // set during TryWrite
	unsent  []byte            // what the writer has not accepted
}

// SetWriteDeadline shortens the deadline for the last message. Package tls would wait for 5
// seconds.
func (r *replay) SetWriteDeadline(t time.Time) error {
	if limit := r.ending.Load(); limit > 0 {
		t = time.Now().Add(time.Duration(limit))
	}
	return r.Conn.SetWriteDeadline(t)
}

func (r *replay) Read(b []byte) (int, error) {
	if len(r.first) == 0 || len(b) == 0 {
		return r.readSocket(b)
	}
	n := copy(b, r.first)
	r.first = r.first[n:]
	return n, nil
}

func (r *replay) readSocket(b []byte) (int, error) {
	r.endTurn()
	n, err := r.Conn.Read(b)
	if n > 0 && !r.pass(n) {
		return 0, net.ErrClosed
	}
	return n, err
}

func (r *replay) hasGate() bool { return r.gate != nil && *r.gate != nil }

// pass leaves no turn to a connection with a blocked write, because TLS may wait for that to answer a message.
func (r *replay) pass(bytes int) (goesOn bool) {
	goesOn = !r.hasGate() || (*r.gate).Received(bytes)
	if r.isBlocked.Load() {
		r.endTurn()
	}
	return goesOn
}

func (r *replay) endTurn() {
	if r.hasGate() {
		(*r.gate).EndTurn()
	}
}

func (c *Conn) Read(b []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	return c.stream.Load().Read(b)
}

func (c *Conn) Write(b []byte) (int, error) {
	if s := c.stream.Load(); s != nil {
		return s.Write(b)
	}
	return 0, errNoHandshake
}

// Close sends the last message of TLS, unless this takes too long. To close without any wait, close
// the Socket.
func (c *Conn) Close() error {
	if s := c.stream.Load(); s != nil {
		s.socket.ending.Store(int64(closeTimeout))
		return s.Close()
	}
	return c.Conn.Close()
}

// CloseWrite tells the client that nothing more will come.
func (c *Conn) CloseWrite() error {
	if s := c.stream.Load(); s != nil && s.tls != nil {
		s.socket.ending.Store(int64(closeWriteTimeout))
		if err := s.tls.CloseWrite(); err != nil {
			return err
		}
	}
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn returns the socket.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// CommonName returns the common name in the client's certificate, or "".
func (c *Conn) CommonName() string {
	s := c.stream.Load()
	if s == nil || s.tls == nil {
		return ""
	}
	shown := s.tls.ConnectionState().PeerCertificates
	if len(shown) == 0 {
		return ""
	}
	return shown[0].Subject.CommonName
}

// Socket returns the socket of a connection, to set options or to close it immediately. Nothing may
// be written to it, because that would break a TLS connection.
func Socket(conn net.Conn) net.Conn {
	for {
		above, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = above.NetConn()
	}
}
