package peer

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/raft"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
)

var errLinkClosed = errors.New("the peer closed the connection")

// stream is one lane to one peer: a queue with a limit, and the goroutine that dials. Without a
// connection nothing is queued, because old messages would be useless to Raft.
//
// The goroutine that sends messages also writes as much as the socket accepts without waiting. The
// stream's own goroutine writes the rest, because it may wait.
type stream struct {
	peer *peer
	lane lane
	wake chan struct{} // capacity 1: signals that the goroutine must write
	back chan struct{} // capacity 1: signals that the peer has called, so it can be dialled

	writing sync.Mutex // held while writing to the connection
	out     outgoing

	mu    sync.Mutex
	link  *link // nil = no connection
	queue []queued
	held  int // number of messages in queue and out
	bytes int // size of these messages
}

type queued struct {
	message Message
	size    int // size of the encoded message
}

func newStream(p *peer, l lane) *stream {
	return &stream{peer: p, lane: l, wake: make(chan struct{}, 1), back: make(chan struct{}, 1)}
}

// push adds a message to the queue, and reports whether this was possible.
func (s *stream) push(m Message) bool {
	c := &s.peer.t.config
	size := messageSize(&m)
	if size > c.MaxMessageBytes && m.Type != raft.MsgAppend || m.entryCount() > maxEntries {
		// The receiver may close the link because of this message, after each attempt.
		s.peer.traffic.drops.Add(1)
		c.Log.Error("message too large to send", "peer", s.peer.id, "bytes", size, "entries", m.entryCount())
		return false
	}
	s.mu.Lock()
	full := s.held >= c.QueueMessages || s.held > 0 && s.bytes+size > c.QueueBytes
	if s.link == nil || full {
		s.mu.Unlock()
		s.peer.traffic.drops.Add(1)
		return false
	}
	s.queue = append(s.queue, queued{m, size})
	s.held++
	s.bytes += size
	s.mu.Unlock()
	return true
}

// take removes the oldest messages from the queue: one, or as many as fit into one write.
func (s *stream) take() []queued {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, bytes := 0, 0
	for n < len(s.queue) && (n == 0 || bytes+s.queue[n].size <= flushBytes) {
		bytes += s.queue[n].size
		n++
	}
	taken := s.queue[:n]
	s.queue = s.queue[n:]
	return taken
}

// open makes the stream accept messages.
func (s *stream) open(k *link) {
	s.mu.Lock()
	s.link = k
	s.mu.Unlock()
}

// shut drops all messages that were not written.
func (s *stream) shut() {
	s.writing.Lock()
	s.mu.Lock()
	dropped := s.held
	s.link, s.queue, s.held, s.bytes = nil, nil, 0, 0
	s.out = outgoing{}
	s.mu.Unlock()
	s.writing.Unlock()
	s.peer.traffic.drops.Add(uint64(dropped))
}

func (s *stream) status() (k *link, messages, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link, s.held, s.bytes
}

// run keeps the stream connected until the peer is removed.
func (s *stream) run() {
	p := s.peer
	log := p.t.config.Log.With("peer", p.id, "lane", s.lane.String())
	var pause backoff
	var trouble string // the newest logged error; "" while connected
	for opened := 0; p.ctx.Err() == nil; {
		k, answer, err := p.dial(p.ctx, s.lane)
		p.otherSecret.Store(refusalIn(err).word == refusedSecret)
		if err == nil {
			release, _, _ := parseRelease(answer.version)
			log.Info("peer link up", "addr", k.addr, "version", release)
			opened++
			if opened > 1 {
				p.traffic.reconnects.Add(1)
			}
			trouble = ""
			since := time.Now()
			err = s.serve(k)
			if time.Since(since) > maxBackoff { // after a short connection the pauses continue to grow
				pause = backoff{}
			}
		}
		if p.ctx.Err() != nil {
			return
		}
		r := refusalIn(err)
		if r.otherCluster() {
			p.t.config.Handler.OtherCluster(p.id, r.word+": "+r.text)
		}
		if c := cause(err); c != trouble {
			trouble = c
			log.Warn("peer link down", "addr", p.addr, "err", err)
			if r.final() {
				p.t.config.Handler.Refused(p.id, r.word+": "+r.text)
			}
		}
		pause.wait(p.ctx, s.back)
	}
}

// dialSoon ends the pause before the next attempt. A node that has returned calls first, and then
// needs the answers.
func (p *peer) dialSoon() {
	for _, s := range p.streams {
		signal(s.back)
	}
}

// signal puts a token into a channel of capacity 1, unless it has one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// cause returns the text of err without the local port, which differs each time.
func cause(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op + ": " + op.Err.Error()
	}
	return err.Error()
}

// dialAt connects on a route and makes the handshake.
func (p *peer) dialAt(ctx context.Context, r route, l lane) (*link, challenge, error) {
	c := &p.t.config
	d := net.Dialer{Timeout: c.DialTimeout, KeepAliveConfig: keepAlive()}
	conn, err := c.TLS.For(r.addr).Dial(ctx, d, r.via, c.HandshakeTimeout)
	if err != nil {
		return nil, challenge{}, err
	}
	k := newLink(ctx, conn)
	k.addr = r.addr
	patience := c.WriteTimeout
	if l == laneSnap {
		patience = c.SnapshotTimeout // a receiver may be busy with an fsync for this long
	}
	setUserTimeout(conn, patience)
	f, answer, err := p.t.dialHandshake(conn, p.id, l)
	if errors.Is(err, ErrIncarnation) && p.t.spawn(func() { awaitCallBack(k, f) }) {
		return nil, answer, err
	}
	if err != nil {
		k.close()
		return nil, answer, err
	}
	k.reader, k.run = f, runOf(answer.version)
	return k, answer, nil
}

// awaitCallBack holds the connection to a node that has lost its data directory. Only a node that
// dials can be refused. This one may know no present member, and it dials a guest only while the guest
// is connected. The next attempt or the deadline of the handshake ends the wait.
func awaitCallBack(k *link, f frameReader) {
	f.r.ReadByte()
	k.close()
}

// link is an open connection that closes when its context ends.
type link struct {
	net.Conn
	addr   string          // the dialled address
	run    uint64          // of the process that has answered there; 0: unknown
	raw    syscall.RawConn // nil for TLS, and if the connection is not a socket
	ctx    context.Context
	cancel context.CancelFunc
	reader frameReader
	closed chan struct{}
}

func newLink(ctx context.Context, conn net.Conn) *link {
	k := &link{Conn: conn, closed: make(chan struct{})}
	if socket, ok := conn.(syscall.Conn); ok {
		k.raw, _ = socket.SyscallConn()
	}
	k.ctx, k.cancel = context.WithCancel(ctx)
	context.AfterFunc(k.ctx, func() {
		tlsconf.Socket(conn).Close()
		close(k.closed)
	})
	return k
}

// close returns when the connection is closed.
func (k *link) close() {
	k.cancel()
	<-k.closed
}

// serve writes the queue to the connection until the connection breaks.
func (s *stream) serve(k *link) error {
	defer k.close()
	// The peer sends nothing on this connection. So a read ends when the peer has failed. Without
	// it, the next messages would be lost in the socket buffer.
	if !s.peer.t.spawn(func() {
		k.reader.r.ReadByte()
		k.cancel()
	}) {
		return errLinkClosed
	}
	s.open(k)
	defer s.shut()
	return s.write(k)
}

// backoff is the pause before the next attempt. It doubles each time, and has a random part so that
// nodes do not dial at the same moment.
type backoff struct{ next time.Duration }

// wait returns after the pause, or when ctx ends. A value from early, which may be nil, ends the pause.
func (b *backoff) wait(ctx context.Context, early <-chan struct{}) {
	b.next = min(max(2*b.next, minBackoff), maxBackoff)
	select {
	case <-time.After(b.next/2 + rand.N(b.next/2)):
	case <-early:
	case <-ctx.Done():
	}
}
