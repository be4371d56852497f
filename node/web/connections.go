package web

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"sync/atomic"

	"redoubt/internal/connlimit"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
	"redoubt/replica/memory"
	"redoubt/server"
)

// A connection is safe only while it serves a request that the guard has admitted. Otherwise a new
// connection may take its place (package connlimit). So probes always get in.

const (
	// MaxConns limits the connections of a port.
	MaxConns = 512
	// maxAuthorized limits the admitted requests that run at the same time. The other places are for
	// probes.
	maxAuthorized = MaxConns - 32

	// connectionBytes is about the memory of a connection, and itemBytes that of an item of a header besides its text.
	// An item is a line, or an element of a list with commas.
	connectionBytes = 32 << 10
	itemBytes       = 128
	// Anybody can send a header. So only maxLargeHeaders may take more than smallHeaderBytes before their
	// requests are admitted.
	smallHeaderBytes = 16 << 10
	maxLargeHeaders  = 8
	// maxHeaderItems is more than browsers and proxies send. A short item takes thirty times its length.
	maxHeaderItems = 512
)

// connection is the state of one connection. Its requests have it in their context.
type connection struct {
	net.Conn
	server *Server
	slot   *connlimit.Slot
	end    context.CancelFunc
	ended  <-chan struct{}
	gate   *memory.Gate // see endTurn and endHeader

	hasHeader   atomic.Bool // of the present request
	headerBytes int
	largeHeader *connlimit.Slot
	header      *server.Buffers // counts that of an admitted request
}

type connectionKey struct{}

type listener struct {
	net.Listener
	server *Server
}

func (l listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.server.config.Server.Heap().Input.Admit(connectionBytes, nil)
	return &connection{Conn: nc, server: l.server}, nil
}

// Read passes the gate, and counts the memory that net/http will keep for a header.
func (c *connection) Read(p []byte) (int, error) {
	if len(p) == 1 { // net/http reads one byte beside a handler
		defer c.gate.EndTurn()
		return c.Conn.Read(p)
	}
	isHeader := !c.hasHeader.Load()
	c.gate.EndTurn()
	n, err := c.Conn.Read(p)
	if n == 0 {
		return n, err
	}
	if isHeader {
		header, _, _ := bytes.Cut(p[:n], []byte("\r\n\r\n"))
		c.countHeader(header)
	}
	if !c.gate.Received(n) {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *connection) Write(p []byte) (int, error) {
	c.gate.EndTurn()
	return c.Conn.Write(p)
}

func (c *connection) countHeader(part []byte) {
	items := bytes.Count(part, []byte("\n")) + bytes.Count(part, []byte(","))
	c.headerBytes += len(part) + itemBytes*items
	if c.headerBytes > smallHeaderBytes && c.largeHeader == nil {
		c.largeHeader = c.server.largeHeaders.Enter(maxLargeHeaders, c.displace)
	}
}

// CloseWrite lets net/http deliver a response to a client that still sends.
func (c *connection) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// displace closes a connection whose place another one needs.
func (c *connection) displace() {
	c.server.config.Server.Refused(metrics.RejectedHTTP, c.RemoteAddr())
	c.kill()
}

func (c *connection) kill() {
	c.end()
	_ = tlsconf.Socket(c.Conn).Close()
}

// displaced returns a channel that is closed when the server closes the connection of a request.
func displaced(r *http.Request) <-chan struct{} {
	if c, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		return c.ended
	}
	return nil
}

// endTurn is called before a request waits.
func endTurn(r *http.Request) {
	if c, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		c.gate.EndTurn()
	}
}

// endHeader is called when a request reaches its handler. Read has not counted a header that came together with the
// request before it. So endHeader counts what is really there.
func endHeader(r *http.Request) {
	r.Trailer = nil // no path uses them
	c, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok {
		return
	}
	defer c.gate.EndTurn()
	c.hasHeader.Store(true)
	c.headerBytes = max(c.headerBytes, itemBytes*len(r.Header))
}

// open gives a new connection a place.
func (s *Server) open(ctx context.Context, nc net.Conn) context.Context {
	c := nc.(*connection)
	ctx, c.end = context.WithCancel(ctx)
	c.ended = ctx.Done()
	c.gate = memory.NewGate(s.config.Server.Heap(), 0, c.ended, c.displace)
	if secured, ok := c.Conn.(*tlsconf.Conn); ok {
		secured.Gate = c.gate
	}
	c.header = s.config.Server.Buffers(c.RemoteAddr().String(), c.kill)
	c.slot = s.slots.Enter(MaxConns, c.displace)
	s.openConns.Add(1)
	return context.WithValue(ctx, connectionKey{}, c)
}

func (s *Server) connState(nc net.Conn, state http.ConnState) {
	c := nc.(*connection)
	switch state {
	case http.StateActive:
		c.slot.Idle()
	case http.StateIdle:
		c.slot.Idle()
		c.largeHeader.Leave()
		c.largeHeader, c.headerBytes = nil, 0
		c.header.Hold(0)
		c.hasHeader.Store(false)
		c.gate.Finished()
		c.gate.Received(0) // net/http may have the next header in its buffer
	case http.StateClosed, http.StateHijacked:
		s.openConns.Add(-1)
		c.slot.Leave()
		c.largeHeader.Leave()
		c.header.Hold(0)
		c.gate.Close()
		c.end()
	}
}

// letGoOfMemory is called when the heap is exhausted. It closes the connections that serve no admitted request. The
// others keep their share. Hundreds of requests that wait for memory would otherwise hold that memory themselves.
func (s *Server) letGoOfMemory() {
	open := s.openConns.Load()
	for open > MaxConns-maxAuthorized && s.slots.CloseOldest() { // the newest ones may be probes
		open--
	}
	own, _ := s.config.Server.Heap().Shares()
	shareBytes := own.InFlightBytes / 2 // the other half is for their buffers
	s.slots.CloseKeptAbove(int(shareBytes / connectionBytes))
}

// keepOpen protects the connection until the request is answered.
func (s *Server) keepOpen(r *http.Request) *problem {
	c, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok {
		return nil
	}
	if c.slot.Keep(maxAuthorized) {
		c.largeHeader.Leave()
		c.header.Hold(c.headerBytes)
		return nil
	}
	s.config.Server.Refused(metrics.RejectedHTTP, c.RemoteAddr())
	return unavailable("TOOMANY", "this port serves at most %d requests at the same time", maxAuthorized)
}
