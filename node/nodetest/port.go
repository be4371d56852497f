package nodetest

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// port is a TCP port that stays open during a whole test. It passes its connections to the node that runs.
type port struct {
	socket  net.Listener
	current atomic.Pointer[listener] // nil until a node has started
}

func reservePort(t testing.TB) *port {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("nodetest: %v", err)
	}
	p := &port{socket: socket}
	var forwarding sync.WaitGroup
	forwarding.Go(p.forward)
	t.Cleanup(func() {
		_ = socket.Close()
		forwarding.Wait()
	})
	return p
}

func (p *port) addr() string { return p.socket.Addr().String() }

// forward returns when the socket is closed.
func (p *port) forward() {
	for {
		conn, err := p.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if l := p.current.Load(); l != nil && l.offer(accepted{conn, err}) {
			continue
		}
		if err == nil {
			_ = conn.(*net.TCPConn).SetLinger(0) // so Close sends a reset
			_ = conn.Close()
		}
	}
}

// listen returns the listener for the next run of the node.
func (p *port) listen() net.Listener {
	l := &listener{addr: p.socket.Addr(), results: make(chan accepted), closed: make(chan struct{})}
	p.current.Store(l)
	return l
}

// listener is what one run of a node sees of a port.
type listener struct {
	addr    net.Addr
	results chan accepted
	closed  chan struct{}
	closing sync.Once
}

type accepted struct {
	conn net.Conn
	err  error
}

// offer waits until Accept returns the result. It returns false if the listener is closed first.
func (l *listener) offer(result accepted) bool {
	select {
	case l.results <- result:
		return true
	case <-l.closed:
		return false
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case result := <-l.results:
		return result.conn, result.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }
