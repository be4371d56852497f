package cluster

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"redoubt/resp"
)

// proxy accepts the connections of other nodes for one node.
type proxy struct {
	node     *Node
	link     func(from, to string) *Link // returns nil for nodes of other clusters
	listener net.Listener
	stop     context.CancelFunc
	wg       sync.WaitGroup
}

const (
	helloTimeout = 5 * time.Second
	dialTimeout  = time.Second
	// queuedPieces limits the pieces in flight in one direction of a connection.
	queuedPieces = 1024
)

func listen(n *Node, link func(from, to string) *Link) (*proxy, error) {
	l, err := net.Listen("tcp", n.proxyAddr)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &proxy{node: n, link: link, listener: l, stop: stop}
	p.wg.Go(func() {
		for caller, err := l.Accept(); err == nil; caller, err = l.Accept() {
			p.wg.Go(func() { p.serve(ctx, caller) })
		}
	})
	return p, nil
}

func (p *proxy) close() {
	p.listener.Close()
	p.stop()
	p.wg.Wait()
}

// serve reads who opened the connection, and then forwards the data until ctx ends.
func (p *proxy) serve(ctx context.Context, caller net.Conn) {
	defer caller.Close()
	defer context.AfterFunc(ctx, func() { reset(caller) })()
	r := bufio.NewReaderSize(caller, 64<<10)
	tooLate := time.AfterFunc(helloTimeout, func() { caller.Close() })
	hello, args, err := readFrame(r)
	if !tooLate.Stop() || err != nil || len(args) < 4 || args[0] != "RAFT.HELLO" {
		return
	}
	there, back := p.link(args[3], p.node.ID), p.link(p.node.ID, args[3])
	if there == nil || back == nil {
		return // the caller is not a node of this cluster
	}
	// If a link is stalled, the caller must not even get a refusal.
	if now := time.Now(); !there.pass(ctx, now) || !back.pass(ctx, now) {
		return
	}
	open, end := there.connect()
	defer end(nil)
	defer context.AfterFunc(ctx, func() { end(nil) })()
	node, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(open, "tcp", p.node.PeerAddr)
	if err != nil {
		return
	}
	defer node.Close()
	frames := func() ([]byte, bool, error) {
		frame := hello
		hello = nil
		if frame != nil {
			return frame, false, nil
		}
		frame, args, err := readFrame(r)
		return frame, err == nil && args[0] == "RAFT.MSG", err
	}
	replies := func() ([]byte, bool, error) {
		some := make([]byte, 4<<10)
		n, err := node.Read(some)
		return some[:n], false, err
	}
	p.wg.Go(func() { end(deliver(open, there, p.receive(open, there, frames), node)) })
	p.wg.Go(func() { end(deliver(open, back, p.receive(open, back, replies), caller)) })
	<-open.Done()
	if context.Cause(open) != io.EOF {
		reset(caller)
		reset(node)
	}
}

// reset closes a connection, so that the data in the system's buffers is lost.
func reset(c net.Conn) {
	_ = c.(*net.TCPConn).SetLinger(0) // fails only if the connection has already ended
	c.Close()
}

// piece is data with the time at which it may be delivered. Without data it means the end of the
// stream.
type piece struct {
	data []byte
	due  time.Time
}

// receive queues the pieces of a stream for the link. next returns the next piece, and whether it is
// a message that may be dropped.
func (p *proxy) receive(ctx context.Context, l *Link, next func() ([]byte, bool, error)) <-chan piece {
	queue := make(chan piece, queuedPieces)
	p.wg.Go(func() {
		defer close(queue)
		for ended := false; !ended; {
			data, mayGetLost, err := next()
			s := l.State()
			ended = err != nil
			if ended {
				data = nil
			} else if mayGetLost && s.loses() {
				continue
			}
			select {
			case queue <- piece{data, s.due()}:
			case <-ctx.Done():
				return
			}
		}
	})
	return queue
}

// deliver writes the pieces when they are due. It returns io.EOF when the end of the stream is due. A
// write error does not end the connection: the end of the stream in the other direction does that,
// with the delay of that link.
func deliver(ctx context.Context, l *Link, queue <-chan piece, to net.Conn) error {
	var failed error
	for p := range queue {
		if !l.pass(ctx, p.due) {
			break
		}
		if p.data == nil {
			return io.EOF
		}
		if failed == nil {
			_, failed = to.Write(p.data)
		}
	}
	return ctx.Err()
}

// readFrame reads a command, which is an array of bulk strings. It returns its bytes and its
// arguments.
func readFrame(r *bufio.Reader) (frame []byte, args []string, err error) {
	v, err := resp.ReadValue(r)
	if err != nil {
		return nil, nil, err
	}
	if len(v.Array) == 0 || slices.ContainsFunc(v.Array, func(arg resp.Value) bool { return arg.Type != '$' || arg.Null }) {
		return nil, nil, fmt.Errorf("%v is not a command", v)
	}
	for _, arg := range v.Array {
		args = append(args, arg.Str)
	}
	return resp.AppendCommand(nil, args...), args, nil
}
