package server

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/server/pubsub"
)

// Many clients send a whole pipeline before they read. If the connection waited for such a client,
// each would wait for the other. So replies that the socket does not take at once go to the outbox,
// and the connection reads on.

const (
	// writeChunkBytes is how much a slow client must read within WriteTimeout.
	writeChunkBytes = 256 << 10
	// fullTimeout replaces WriteTimeout when the waiting replies have reached their limit.
	fullTimeout = 5 * time.Second
	// maxUnauthOutputBytes limits the replies to a client before AUTH.
	maxUnauthOutputBytes = 64 << 10
)

// reply queues bytes for the client.
func (c *conn) reply(b []byte) {
	if !c.replies.mutes() {
		c.out = bigbytes.Append(c.out, b)
	}
}

// maxOutputBytes is how many bytes may wait for the client. Above that the connection is closed.
func (c *conn) maxOutputBytes() int {
	v, limit := c.server.settings.load(), fsm.MaxReplyBytes
	hard := v.Output.Normal.HardBytes
	if c.isSubscribed() {
		hard = v.Output.Pubsub.HardBytes
	}
	if hard > 0 {
		limit = int(min(int64(limit), hard))
	}
	if all := v.clientMemoryBytes(); all > 0 && !c.noEvict {
		limit = int(min(int64(limit), all))
	}
	return limit
}

// checkOutput closes the connection if its replies, together with more bytes, exceed its limit or
// the limit for all clients. As in Redis, the client then gets none of them.
func (c *conn) checkOutput(more int) {
	c.countMemory()
	if bytes := len(c.out) + more; !c.isDead() && bytes > c.maxOutput {
		c.tooMuchOutput(bytes)
	}
	if c.isDead() {
		c.out = nil
		c.replies = repliesOff
		c.enter(closing)
	}
}

// tooMuchOutput closes a connection that exceeds client-output-buffer-limit. Any goroutine may call
// it.
func (c *conn) tooMuchOutput(bytes int) {
	c.server.log.Warn("output buffer limit reached", "event", "output_limit", "client", c.addr(), "bytes", bytes)
	c.kill()
}

// write sends all queued replies. It waits for the client only if more replies wait than its limit
// allows.
func (c *conn) write() {
	if !c.isLoggedIn() {
		c.unauthBytes += len(c.out)
		if c.unauthBytes > maxUnauthOutputBytes {
			c.enter(closing)
		}
	}
	end, waits := c.outbox.writeReplies(c.out)
	c.behind = waits
	if waits {
		c.out = nil // the outbox keeps and counts this memory
		c.countMemory()
		c.outbox.limitReplies(int64(c.maxOutput))
		c.behind = c.outbox.await(end, c.maxOutput)
	}
	if c.isDead() {
		c.enter(closing)
	}
	c.out = c.out[:0]
	c.releaseInvalidations()
}

// drain returns when all earlier replies are written, or cannot be written.
func (c *conn) drain() {
	end, _ := c.outbox.writeReplies(nil)
	c.behind = c.outbox.await(end, 0)
}

// send writes b and waits until the client has read enough of it. It returns false if the
// connection has ended. Only the goroutine that writes for the outbox may call it.
func (c *conn) send(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	v := c.server.settings.load()
	var slow time.Time
	for len(b) > 0 {
		_ = c.socket.SetWriteDeadline(time.Now().Add(v.WriteTimeout)) // if this fails, the write fails too
		n, err := c.socket.Write(b[:min(len(b), writeChunkBytes)])
		c.server.stats.NetOutput.Add(n)
		b = b[n:]
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				c.server.log.Warn("client closed: it does not read its replies; it is silent, or they have reached client-output-buffer-limit",
					"event", "write_timeout", "client", c.addr())
			}
			c.kill()
			return false
		}
		if v.Output.Normal.Exceeds(int64(len(b)), &slow) {
			c.tooMuchOutput(len(b))
			return false
		}
	}
	_ = c.socket.SetWriteDeadline(time.Time{}) // a deadline in the past would also stop the next TryWrite
	return true
}

// outbox has everything that waits to be written to a client: its replies, and the messages of other
// goroutines. So they have one order.
//
// Goroutines that add to an outbox never wait for the client. Flush writes what the socket accepts
// at once. If that is not everything, a goroutine writes the rest and ends.
type outbox struct {
	conn *conn

	mu        sync.Mutex
	proto     int       // RESP version of the client
	pubsub    bool      // the output limits for subscribers apply
	queue     [][]byte  // to be written in this order; other outboxes may share the bytes
	ownsLast  bool      // the last element of queue has replies, and may grow
	waiting   int64     // bytes that are not written yet
	added     int64     // all bytes ever added
	writing   bool      // a goroutine is writing until the queue is empty
	promised  bool      // no goroutine is writing, but one will call Flush
	held      bool      // nothing is written until other nodes know the subscriptions
	ended     bool      // the connection has ended
	progress  sync.Cond // signals a smaller waiting, or the end of writing
	softSince time.Time // when waiting exceeded the soft limit
	memory    *Buffers  // counts waiting
}

func newOutbox(c *conn) *outbox {
	o := &outbox{conn: c, proto: c.proto, memory: c.newBuffers()}
	o.progress.L = &o.mu
	return o
}

// Add implements pubsub.Receiver.
func (o *outbox) Add(m *pubsub.Message) (unflushed bool) {
	if o.conn.isDead() {
		return false
	}
	limits := &o.conn.server.settings.load().Output
	o.mu.Lock()
	if o.ended || o.conn.revoked.Load() { // the client can delay the end of its connection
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
	bytes, tooMuch, more := o.waiting, limit.Exceeds(o.waiting, &o.softSince), o.memory.note(int(o.waiting))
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

// writeReplies queues the connection's own replies, and writes what the socket accepts at once.
// The caller can pass end to await. If waits is true, the outbox keeps the slice, and the caller must
// not reuse it.
//
// Subscriptions that these replies confirm become active here. So the first message comes after the
// confirmation. Other nodes count them before the client gets it.
func (o *outbox) writeReplies(replies []byte) (end int64, waits bool) {
	c := o.conn
	if o.pubsub { // it was subscribed before these replies
		c.server.subscribers.Deliver() // PUBLISH may have confirmed messages that are still queued
	}
	o.mu.Lock()
	if o.ended {
		o.mu.Unlock()
		return 0, false
	}
	o.proto, o.pubsub = c.proto, c.isSubscribed()
	o.pushReplies(replies)
	end = o.added
	c.server.subscribers.Join(c.subs.New)
	c.recheckSubscriptions(c.subs.New) // before Add can queue a message
	c.subs.New = nil
	if c.subs.IsChanged {
		o.held = true
		o.mu.Unlock()
		c.socket.Detach()
		c.server.subscribers.AwaitReports()
		o.mu.Lock()
		o.held, c.subs.IsChanged = false, false
	}
	o.flushLocked(true)
	waits = o.writing && o.written() < end
	o.mu.Unlock()
	return end, waits
}

// written returns how many bytes were ever written. The caller holds o.mu.
func (o *outbox) written() int64 { return o.added - o.waiting }

// await returns when at most mayWait bytes up to end are not written, or when they cannot be written.
// It reports whether some of them still wait. Only the connection itself may call it.
func (o *outbox) await(end int64, mayWait int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && end-o.written() > int64(mayWait) {
		o.conn.socket.Detach()
		o.progress.Wait()
	}
	return o.writing && o.written() < end
}

// reserve waits until nobody writes, and lets the caller use conn.send. Messages wait until release.
func (o *outbox) reserve() (release func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing {
		o.progress.Wait()
	}
	o.writing = true
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.writing = false
		o.flushLocked(false)
	}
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
	_ = o.conn.socket.SetWriteDeadline(time.Now().Add(timeout))
	soft.HardBytes = 0 // at the hard limit the connection waits
	bytes, tooMuch := o.waiting, !o.pubsub && soft.Exceeds(o.waiting, &o.softSince)
	o.memory.note(int(o.waiting))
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
	defer o.mu.Unlock()
	o.flushLocked(false)
}

// flushLocked is Flush for the holder of o.mu. It releases the lock while it writes.
func (o *outbox) flushLocked(byOwner bool) {
	o.promised = false
	if o.writing {
		return
	}
	o.writing = true
	for i, chunk := 0, o.next(); chunk != nil; i, chunk = i+1, o.next() {
		n := 0
		if i < maxFlushes {
			o.mu.Unlock()
			n = o.conn.socket.TryWrite(chunk, byOwner)
			o.conn.server.stats.NetOutput.Add(n)
			o.mu.Lock()
		}
		if n < len(chunk) {
			go o.finish(chunk, n)
			return
		}
		o.wrote(n)
	}
}

// finish writes the rest of chunk, of which the socket has accepted some bytes, and then the rest of
// the queue. It waits for the client.
func (o *outbox) finish(chunk []byte, taken int) {
	for ; chunk != nil; taken = 0 {
		if !o.conn.send(chunk[taken:]) {
			o.close()
			return
		}
		o.mu.Lock()
		o.wrote(len(chunk))
		chunk = o.next()
		o.mu.Unlock()
	}
}

const (
	// maxJoinedBytes is how many bytes of short messages are written together.
	maxJoinedBytes = 64 << 10
	// maxIdleMessages limits the memory that an empty queue keeps.
	maxIdleMessages = 64
)

// wrote records that a chunk is written. The caller holds o.mu.
func (o *outbox) wrote(bytes int) {
	if o.ended {
		return
	}
	o.waiting -= int64(bytes)
	if o.waiting == 0 {
		o.softSince = time.Time{}
	}
	o.memory.note(int(o.waiting))
	o.progress.Broadcast()
}

// next returns the next bytes to write. If there are none, it returns nil, and the caller stops
// writing. The caller holds o.mu.
func (o *outbox) next() []byte {
	n, size := 0, 0
	for !o.held && n < len(o.queue) && (n == 0 || size+len(o.queue[n]) <= maxJoinedBytes) {
		size += len(o.queue[n])
		n++
	}
	var chunk []byte
	switch n {
	case 0:
		o.writing = false
		o.progress.Broadcast()
		return nil
	case 1:
		chunk = o.queue[0]
	default:
		chunk = slices.Concat(o.queue[:n]...)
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
	return chunk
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

// figures returns what waits, for CLIENT LIST.
func (o *outbox) figures() (messages int, bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue), o.waiting
}
