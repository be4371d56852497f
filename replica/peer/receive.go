package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"time"

	"redoubt/internal/connlimit"
	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/replica/memory"
)

const (
	readBufferBytes = 64 << 10
	// maxHandshakes limits the connections that have not proven anything yet. A new one replaces
	// the oldest.
	maxHandshakes = 128
	// usualHandshakeBytes never wait for memory, so that a member can connect to a node whose heap is short.
	usualHandshakeBytes = 8 << 10
	// quietRefusals is the time during which the same refusal is not logged again.
	quietRefusals = 10 * time.Minute
)

// inbound is an open connection from a peer.
type inbound struct {
	hello
	link    *link
	traffic *traffic
	// replaced, guarded by Transport.mu: the peer has opened another connection, so the end of this
	// one says nothing about the peer.
	replaced bool
}

type inboundKey struct {
	id   raft.NodeID
	lane lane
}

type refusalKey struct {
	id   raft.NodeID // "" if the caller is not a member
	word string
}

// keepAlive detects a failed host within about ten seconds, on connections without traffic.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}
}

// accept accepts connections until Close. After an error, such as a lack of file descriptors, it
// waits and continues.
func (t *Transport) accept() {
	var pause backoff
	handshakes := connlimit.Pool{Grace: connlimit.Grace}
	for {
		conn, err := t.config.Listener.Accept()
		if t.ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			return
		}
		if err != nil {
			if pause == (backoff{}) {
				t.config.Log.Warn("peer port: accept failed", "err", err)
			}
			pause.wait(t.ctx, nil)
			continue
		}
		pause = backoff{}
		ctx, cancel := context.WithCancel(t.ctx) // a caller that waits at the throttle does not read
		slot := handshakes.Enter(maxHandshakes, func() {
			cancel()
			tlsconf.Socket(conn).Close()
		})
		proven := func() {
			cancel()
			slot.Leave()
		}
		if !t.spawn(func() { t.serveInbound(ctx, conn, proven) }) {
			conn.Close()
		}
	}
}

// serveInbound handles one inbound connection. ctx limits its handshake, and proven is called after that.
func (t *Transport) serveInbound(ctx context.Context, conn net.Conn, proven func()) {
	k := newLink(t.ctx, conn)
	defer k.close()
	if tcp, ok := tlsconf.Socket(conn).(*net.TCPConn); ok {
		tcp.SetKeepAliveConfig(keepAlive())
	}
	setUserTimeout(conn, t.config.WriteTimeout)
	trust := t.distrust(k)
	h, err := t.acceptHandshake(ctx, conn)
	trust()
	proven()
	if err != nil {
		replyProtocolError(conn, err)
		t.logRefusal(h, conn, err)
		return
	}
	in := t.register(h, k)
	k.reader = newFrameReader(conn, readBufferBytes)
	k.reader.allocate = t.allocator(in)
	if h.lane == laneSnap {
		err = t.receiveSnapshot(in)
	} else {
		err = t.receive(in)
	}
	t.overdrawing.CompareAndSwap(in, nil)
	t.leave(in, err)
}

// allocator returns the source of memory for the messages of a connection. An entry of the leader may be what frees
// memory, so it need not fit. But that holds for only one connection at a time, and only within the plan.
func (t *Transport) allocator(in *inbound) func(bytes, wholeBytes int) []byte {
	heap := t.config.Heap
	return func(bytes, wholeBytes int) []byte {
		if bytes < memory.LongBytes || t.awaitRoom(bytes) {
			return make([]byte, bytes)
		}
		if int64(bytes) > heap.Plan().WithKeys(0).MaxEntryBytes()+memory.LongBytes {
			if lacks := t.config.Handler.LacksMemory; lacks != nil {
				lacks(int64(wholeBytes))
			}
			return nil
		}
		if t.overdrawing.Load() != in && !t.overdrawing.CompareAndSwap(nil, in) {
			return nil
		}
		return make([]byte, bytes)
	}
}

// awaitRoom gives up before the sender closes a link that takes no data.
func (t *Transport) awaitRoom(bytes int) (fits bool) {
	ctx, cancel := context.WithTimeout(context.Background(), memory.MaxIdleWait)
	defer cancel()
	return t.config.Heap.AwaitRoom(bytes, ctx.Done())
}

// distrust puts a gate in front of TLS, until trust is called. The messages of a member must never wait at it.
func (t *Transport) distrust(k *link) (trust func()) {
	secured, ok := k.Conn.(*tlsconf.Conn)
	if !ok {
		return func() {}
	}
	gate := memory.NewGate(t.config.Heap, usualHandshakeBytes, k.ctx.Done(), k.cancel)
	secured.Gate = gate
	return func() {
		secured.Gate = nil
		gate.Close()
	}
}

// register records a connection as the one of its peer and lane. It closes an older one, because
// the peer does not use that any more.
func (t *Transport) register(h hello, k *link) *inbound {
	key := inboundKey{h.from, h.lane}
	t.mu.Lock()
	defer t.mu.Unlock()
	in := &inbound{hello: h, link: k, traffic: t.trafficLocked(h.from)}
	if old := t.inbound[key]; old != nil {
		old.replaced = true
		old.link.cancel()
	}
	t.inbound[key] = in
	if h.addr != "" {
		t.elsewhere[h.from] = routeBack(h.addr, k.RemoteAddr())
	}
	if p := t.peers[h.from]; p != nil && p.guest && p.addr != h.addr { // the peer has a new address
		p.cancel()
		delete(t.peers, h.from)
	}
	if t.peers[h.from] == nil && h.addr != "" && !t.closed {
		t.peers[h.from] = t.newPeerLocked(h.from, h.addr)
		t.peers[h.from].guest = true
	}
	if p := t.peers[h.from]; p != nil {
		p.dialSoon()
	}
	maps.DeleteFunc(t.refusals, func(r refusalKey, _ time.Time) bool { return r.id == h.from })
	return in
}

// errVerify ends the connection of a peer that may no longer take part.
var errVerify = errors.New("the peer may no longer take part")

// receive delivers the messages of one connection in order.
func (t *Transport) receive(in *inbound) error {
	var verified uint64 // value of membership at the last Verify
	maxBytes := t.config.MaxMessageBytes
	if in.lane == laneLog { // an entry may have any length; it gets memory as its bytes arrive, if the heap has some
		maxBytes = anyBytes
	}
	for {
		if err := in.link.reader.open("RAFT.MSG", 1); err != nil {
			return err
		}
		body, err := in.link.reader.bulk(maxBytes)
		t.overdrawing.CompareAndSwap(in, nil)
		if err != nil {
			return err
		}
		in.traffic.bytesIn.Add(uint64(len(messagePrefix) + len(body)))
		m, err := decodeMessage(body)
		if err != nil {
			return err
		}
		if m.Type > raft.MsgRemoved {
			continue // a type of a later version; any message may be lost
		}
		if m.Type == raft.MsgSnapshot {
			return fmt.Errorf("%w: a snapshot message without its snapshot", errMalformed)
		}
		if now := t.membership.Load(); now != verified {
			if err := t.config.Handler.Verify(in.from, in.incarnation); err != nil {
				return fmt.Errorf("%w: %w", errVerify, err)
			}
			verified = now
		}
		if in.link.ctx.Err() != nil {
			return errLinkClosed // buffered messages must not mix with those of a newer connection
		}
		m.From, m.To, m.Incarnation = in.from, t.config.Self.NodeID, in.incarnation
		switch m.Replica.Type {
		case MsgRPCRequest:
			t.serveCall(in.from, m.Replica)
		case MsgRPCResponse:
			t.finishCall(in.from, m.Replica)
		default:
			t.config.Handler.Message(m)
		}
	}
}

// leave removes an inbound connection. If the peer has broken it, leave informs the node.
func (t *Transport) leave(in *inbound, err error) {
	key := inboundKey{in.from, in.lane}
	t.mu.Lock()
	if t.inbound[key] == in {
		delete(t.inbound, key)
	}
	t.forgetGuestLocked(in.from)
	replaced := in.replaced
	t.mu.Unlock()
	if replaced || err == nil || t.ctx.Err() != nil {
		return
	}
	if errors.Is(err, errProtocol) || errors.Is(err, errMalformed) ||
		errors.Is(err, errVerify) || errors.Is(err, errNoSnapshot) {
		t.config.Log.Warn("peer connection closed", "peer", in.from, "lane", in.lane.String(), "err", err)
		return
	}
	if !errors.Is(err, io.EOF) {
		t.config.Log.Debug("peer connection broke", "peer", in.from, "lane", in.lane.String(), "err", err)
	}
	if in.lane == laneCtl {
		t.config.Handler.LinkDown(in.from)
	}
}

// logRefusal logs each reason once per caller, until the caller is accepted or ten minutes have
// passed. Unknown callers share one line per reason, so they cannot fill the log or the memory.
func (t *Transport) logRefusal(h hello, conn net.Conn, err error) {
	isByChance := t.config.Service != "" && refusalIn(err).word == refusedWrongNode
	if t.ctx.Err() != nil || isByChance {
		return
	}
	key := refusalKey{word: cmp.Or(refusalIn(err).word, "handshake")}
	t.mu.Lock()
	if t.peers[h.from] != nil {
		key.id = h.from
	}
	last, seen := t.refusals[key]
	now := time.Now()
	quiet := seen && now.Sub(last) < quietRefusals
	if !quiet {
		t.refusals[key] = now
	}
	t.mu.Unlock()
	if !quiet {
		t.config.Log.Warn("peer connection refused",
			"from", fmt.Sprintf("%.128q", h.from), "remote", conn.RemoteAddr().String(), "err", err)
	}
}
