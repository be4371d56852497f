package server

import (
	"slices"
	"sync"
	"time"

	"redoubt/pubsub"
)

// outbox has everything that waits to be written to a client, if other connections also send to this
// client, for example messages. Its own replies then use the outbox too, so that there is one order.
// Other connections have an outbox only while replies wait for the client.
//
// Goroutines that add to an outbox never wait for the client. flush writes what the socket accepts
// at once. If that is not everything, a goroutine writes the rest and ends.
type outbox struct {
	conn   *conn
	socket taker // used by the goroutine that is writing

	mu        sync.Mutex
	proto     int           // RESP version of the client
	pubsub    bool          // the output limits for subscribers apply
	queue     [][]byte      // to be written in this order; other outboxes may share the bytes
	ownsLast  bool          // the last element of queue has replies, and may grow
	waiting   int64         // bytes that are not written yet
	pinned    int           // written bytes that share their memory with the first waiting ones
	added     int64         // all bytes ever added
	writing   bool          // a goroutine is writing until the queue is empty
	promised  bool          // no goroutine is writing, but one will call flush
	held      bool          // nothing is written until other nodes know the subscriptions
	ended     bool          // the connection has ended
	progress  sync.Cond     // signals a smaller waiting, or the end of writing
	softSince time.Time     // when waiting exceeded the soft limit
	memory    *Buffers      // counts waiting
	shown     pubsub.Counts // number of subscriptions, for other goroutines

	// Used by the connection's goroutine only:
	subs        pubsub.Subscriptions
	onlyReplies bool // no other goroutine knows this outbox
}

// openOutbox returns the connection's outbox. It creates one if necessary.
func (c *conn) openOutbox() *outbox {
	if c.outbox == nil {
		o := &outbox{conn: c, socket: newTaker(c.nc), proto: c.proto, memory: c.server.Buffers(c.nc.RemoteAddr().String(), c.kill)}
		o.memory.spared = c.buffers.spared
		o.progress.L = &o.mu
		c.outbox = o
		c.mu.Lock()
		c.seen.output = o
		c.mu.Unlock()
	}
	c.outbox.onlyReplies = false
	return c.outbox
}

// wantOutbox asks a connection to open its outbox soon, so that others can send to its client. Any
// goroutine may call it.
func (c *conn) wantOutbox() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen.outbox != nil || c.ending {
		return
	}
	c.wanted.Store(true)
	if !c.parked {
		c.wake()
	}
}

// openWanted opens an outbox that another connection asked for. No reply is being written.
func (c *conn) openWanted() {
	o := c.openOutbox()
	c.mu.Lock()
	c.wanted.Store(false)
	c.seen.outbox = o
	c.mu.Unlock()
	c.server.tracking.CatchUp()
}

// isLeaving reports whether nothing can be sent to the client any more.
func (c *conn) isLeaving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending || c.isDead()
}

// Add implements pubsub.Receiver.
func (o *outbox) Add(m *pubsub.Message) (unflushed bool) {
	if o.conn.isDead() {
		return false
	}
	limits := &o.conn.server.settings.load().Output
	o.mu.Lock()
	if o.ended || o.conn.expelled.Load() { // the client can delay the end of its connection
		o.mu.Unlock()
		return false
	}
	limit := &limits.Normal
	if o.pubsub {
		limit = &limits.Pubsub
	}
	first, second := m.Text(o.proto)
	o.push(first)
	o.push(second)
	bytes, tooMuch, more := o.waiting, limit.Exceeds(o.waiting, &o.softSince), o.memory.note(int(o.waiting)+o.pinned)
	unflushed = !o.writing && !o.promised
	o.promised = o.promised || unflushed
	o.mu.Unlock()
	if tooMuch {
		o.conn.tooMuchOutput(int(bytes))
	}
	if more {
		o.conn.server.limitClientMemory()
	}
	return unflushed
}

// TakesInvalidations reports whether the client can receive invalidations. In RESP2 this needs
// subscriptions and a redirection to this connection. Otherwise the client could not tell them from
// replies.
func (o *outbox) TakesInvalidations(redirected bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.proto == 3 || redirected && o.pubsub
}

func (o *outbox) push(text []byte) {
	if len(text) > 0 {
		o.queue, o.ownsLast = append(o.queue, text), false
		o.waiting += int64(len(text))
		o.added += int64(len(text))
	}
}

// pushReplies is like push. It joins short replies, because their number has no limit.
func (o *outbox) pushReplies(replies []byte) {
	if last := len(o.queue) - 1; last >= 0 && o.ownsLast && len(o.queue[last])+len(replies) <= maxJoinedBytes {
		o.queue[last] = append(o.queue[last], replies...)
		o.waiting += int64(len(replies))
		o.added += int64(len(replies))
	} else if len(replies) > 0 {
		o.push(replies)
		o.ownsLast = true
	}
}

// writeReplies queues the connection's own replies. It returns when at most mayWait bytes up to
// their end are not written, or when they cannot be written. If it returns true, it keeps replies.
// Subscriptions that they confirm become active here. So the first message comes after the
// confirmation. Other nodes count them before the client gets it.
func (o *outbox) writeReplies(replies []byte, mayWait int) (kept bool) {
	if o.pubsub { // it was subscribed before these replies
		o.conn.server.subscribers.Deliver() // PUBLISH may have confirmed messages that are still queued
	}
	o.mu.Lock()
	if o.ended {
		o.mu.Unlock()
		return false
	}
	o.proto, o.pubsub = o.conn.proto, o.subs.Counts().IsSubscribed()
	o.pushReplies(replies)
	end := o.added
	o.conn.server.subscribers.Join(o.subs.New)
	o.recheckSubscriptions(o.subs.New) // before Add can queue a message
	o.subs.New, o.held = nil, o.subs.IsChanged
	o.mu.Unlock()
	if o.subs.IsChanged {
		o.conn.server.subscribers.AwaitReports()
		o.mu.Lock()
		o.held, o.subs.IsChanged = false, false
		o.mu.Unlock()
	}
	if o.Flush(); mayWait > 0 {
		o.limitReplies(int64(mayWait))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && end-(o.added-o.waiting) > int64(mayWait) {
		o.progress.Wait()
	}
	return o.writing && o.added-o.waiting < end
}

// limitReplies applies the limits of memory and time to the replies that wait. A client that still
// sends commands gets more time, because it may be unable to read before it has sent all.
func (o *outbox) limitReplies(limitBytes int64) {
	v := o.conn.server.settings.load()
	o.mu.Lock()
	if !o.writing {
		o.mu.Unlock()
		return
	}
	timeout, soft := v.WriteTimeout, v.Output.Normal
	if o.waiting > limitBytes {
		timeout = min(timeout, fullTimeout)
	}
	_ = o.conn.nc.SetWriteDeadline(time.Now().Add(timeout))
	soft.HardBytes = 0 // at the hard limit the connection waits
	bytes, tooMuch := o.waiting, !o.pubsub && soft.Exceeds(o.waiting, &o.softSince)
	o.memory.note(int(o.waiting) + o.pinned)
	o.mu.Unlock()
	if tooMuch {
		o.conn.tooMuchOutput(int(bytes))
	}
	o.conn.server.limitClientMemory()
}

func (o *outbox) isWriting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writing
}

// maxFlushes limits the loops of flush. After that a goroutine writes the rest, because others may
// add messages as fast as flush writes.
const maxFlushes = 16

// Flush writes what the socket accepts at once.
func (o *outbox) Flush() {
	o.mu.Lock()
	busy := o.writing
	o.writing, o.promised = true, false
	o.mu.Unlock()
	if busy {
		return
	}
	part := o.next(0)
	for i := 0; part != nil; i++ {
		n := 0
		if i < maxFlushes {
			n = o.socket.Take(part)
			o.conn.server.stats.wrote(n)
		}
		if n < len(part) {
			go o.finish(part, n)
			return
		}
		part = o.next(n)
	}
}

// finish writes the rest of part, of which the socket has accepted some bytes, and then the rest of
// the queue. It waits for the client.
func (o *outbox) finish(part []byte, taken int) {
	for part != nil {
		if !o.conn.send(part[taken:]) {
			o.close()
			return
		}
		part, taken = o.next(len(part)), 0
	}
}

const (
	// maxJoinedBytes is how many bytes of short messages are written together.
	maxJoinedBytes = 64 << 10
	// maxIdleMessages limits the memory that an empty queue keeps.
	maxIdleMessages = 64
)

// next records how many bytes were written, and returns the next ones. If there are none, it
// returns nil, and the caller stops writing.
func (o *outbox) next(written int) []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended {
		o.writing = false
		return nil
	}
	if written > 0 {
		o.pinned = 0
	}
	if o.waiting -= int64(written); o.waiting == 0 {
		o.softSince = time.Time{}
	}
	o.memory.note(int(o.waiting) + o.pinned)
	o.progress.Broadcast()
	n, size := 0, 0
	for !o.held && n < len(o.queue) && (n == 0 || size+len(o.queue[n]) <= maxJoinedBytes) {
		size += len(o.queue[n])
		n++
	}
	var part []byte
	switch n {
	case 0:
		o.writing = false
		return nil
	case 1:
		part = o.queue[0]
	default:
		part = slices.Concat(o.queue[:n]...)
	}
	clear(o.queue[:n])
	switch rest := o.queue[n:]; {
	case len(rest) > 0:
		o.queue = rest
	case n > maxIdleMessages:
		o.queue = nil
	default:
		o.queue = o.queue[:0]
	}
	return part
}

// close releases everything, because the client has disconnected. Nothing can be added any more.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended, o.writing = true, false
	o.queue, o.waiting = nil, 0
	o.memory.note(0)
	o.progress.Broadcast()
}

// publish updates the number of subscriptions for other goroutines.
func (o *outbox) publish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.shown = o.subs.Counts()
}

// outboxFigures are the values for CLIENT LIST.
type outboxFigures struct {
	subscriptions pubsub.Counts
	messages      int // waiting messages
	bytes         int64
}

// figures may be called for a nil outbox.
func (o *outbox) figures() (f outboxFigures) {
	if o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		f = outboxFigures{o.shown, len(o.queue), o.waiting}
	}
	return f
}
