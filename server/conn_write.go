package server

import (
	"bytes"
	"math"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/pubsub"
)

// Many clients send a whole pipeline before they read. If the connection waited for such a client,
// each would wait for the other. So replies that the socket does not take at once go to the outbox,
// and the connection reads on.

// maxUnauthOutputBytes limits the replies to a client before AUTH.
const maxUnauthOutputBytes = 64 << 10

// reply queues bytes for the client.
func (c *conn) reply(b []byte) {
	if !c.replies.mutes() && c.grow(&c.out, len(b)) {
		c.out = bigbytes.Append(c.out, b)
	}
}

// maxKeptReplyBytes limits the one large buffer that a connection keeps for its next replies. It counts and is given
// back like the other buffers, see beginIdle.
const maxKeptReplyBytes = 2 << 20

// lendReplyBuffer gives that buffer to a batch, so that a long reply needs no new memory. An empty c.out belongs to the
// connection alone: the socket has taken all of its bytes, or else writeUntil has left it to the outbox.
func (c *conn) lendReplyBuffer(b *batch.Batch) {
	if cap(c.out) > max(maxIdleBytes, cap(b.Reply)) && len(c.out) == 0 && len(b.Reply) == 0 {
		c.out, b.Reply = b.Reply, c.out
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

// appendReport is resp.AppendAny for all handlers. It applies the limits to a long reply before that takes memory. The
// connection may be dead afterwards.
func (c *conn) appendReport(dst []byte, report any) []byte {
	bytes := resp.MaxAnyBytes(report)
	if bytes >= memory.LongBytes {
		c.checkOutput(bytes)
	}
	if !c.grow(&dst, bytes) {
		return dst
	}
	return resp.AppendAny(dst, c.proto, report)
}

// grow prepares a buffer of replies for more bytes. A long one takes its memory through claim. After false the
// connection is dead, and nothing must be appended.
func (c *conn) grow(buffer *[]byte, bytes int) (ok bool) {
	need := len(*buffer) + bytes
	return need < memory.LongBytes || need <= cap(*buffer) || c.growLong(buffer, need)
}

func (c *conn) growLong(buffer *[]byte, need int) (ok bool) {
	capacity := bigbytes.Capacity(*buffer, need, c.maxOutput-need)
	if c.claim(capacity-cap(*buffer)) != nil {
		return false
	}
	grown := c.allocate(capacity)
	if grown == nil {
		c.kill()
		c.checkOutput(0)
		return false
	}
	*buffer = grown[:bigbytes.Copy(grown, *buffer)]
	return true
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
func (c *conn) write() { c.writeUntil(c.maxOutput) }

// writeUntil sends all queued replies, and returns when at most mayWait bytes wait for the client.
func (c *conn) writeUntil(mayWait int) {
	c.preventUnsafeRetry()
	if !c.isLoggedIn() {
		c.unauthBytes += len(c.out)
		if c.unauthBytes > maxUnauthOutputBytes {
			c.enter(closing)
		}
	}
	end, waits := c.writeReplies()
	c.behind = waits
	if waits {
		c.out = nil // the outbox keeps and counts this memory
		c.countMemory()
		c.outbox.keepReplies()
		c.behind = c.outbox.await(end, mayWait)
	}
	if c.isDead() {
		c.enter(closing)
	}
	c.out = c.out[:0]
	c.releaseInvalidations()
}

// writeReplies also activates the new subscriptions, which takes most of their memory.
func (c *conn) writeReplies() (end int64, waits bool) {
	if bytes := c.subs.NewBytes(); bytes > handlerBytes {
		defer c.admitOwnWork(bytes).Release()
		c.makeRoom(bytes)
		if c.isDead() { // it has not waited
			c.outbox.close()
		}
	}
	return c.outbox.writeReplies(c.out)
}

// drain returns when all earlier replies are written, or cannot be written.
func (c *conn) drain() {
	end, _ := c.outbox.writeReplies(nil)
	c.behind = c.outbox.await(end, 0)
}

// outbox has everything that waits to be written to a client: its replies, and the messages of other
// goroutines. So they have one order.
//
// Goroutines that add to an outbox never wait for the client. Flush writes what the socket accepts
// at once. If that is not everything, a goroutine writes the rest and ends.
type outbox struct {
	conn *conn

	mu        sync.Mutex
	proto     int  // RESP version of the client
	pubsub    bool // the output limits for subscribers apply
	queue     sendQueue
	writing   bool      // a goroutine is writing until the queue is empty
	promised  bool      // no goroutine is writing, but one will call Flush
	held      bool      // nothing is written until other nodes know the subscriptions
	ended     bool      // the connection has ended
	progress  sync.Cond // signals a shorter queue, or the end of writing
	softSince time.Time // when the queue exceeded the soft limit
	isFull    bool      // the connection does not read, because too many replies wait
	watchdog  writeWatchdog
}

func newOutbox(c *conn) *outbox {
	o := &outbox{conn: c, proto: c.proto, queue: sendQueue{budget: c.server.budget}}
	o.progress.L = &o.mu
	return o
}

// Add implements pubsub.Receiver.
func (o *outbox) Add(m *pubsub.Message) (unflushed bool) {
	if o.conn.isDead() {
		return false
	}
	o.mu.Lock()
	if o.ended || o.conn.revoked.Load() { // the client can delay the end of its connection
		o.mu.Unlock()
		return false
	}
	first, second := m.Text(o.proto)
	hasGrown := o.queue.push(first)
	hasGrown = o.queue.push(second) || hasGrown
	bytes, limit := o.queue.waiting, o.limit()
	tooMuch := limit.Exceeds(bytes, &o.softSince)
	o.conn.buffers.noteQueue(o.queue.heldBytes())
	unflushed = !o.writing && !o.promised
	o.promised = o.promised || unflushed
	o.mu.Unlock()
	if tooMuch {
		o.conn.tooMuchOutput(int(bytes))
		o.close()
	}
	if hasGrown {
		o.conn.server.limitMessageMemory()
	}
	return unflushed
}

// limit returns the client-output-buffer-limit of this client. The caller holds o.mu.
func (o *outbox) limit() config.OutputLimit {
	limits := &o.conn.server.settings.load().Output
	if o.pubsub {
		return limits.Pubsub
	}
	return limits.Normal
}

// exceedsSoftLimit ignores the hard limit, at which a connection waits. The caller holds o.mu.
func (o *outbox) exceedsSoftLimit() bool {
	soft := o.limit()
	soft.HardBytes = 0
	return soft.Exceeds(o.queue.waiting, &o.softSince)
}

// TakesInvalidations reports whether the client can receive invalidations. In RESP2 this needs
// subscriptions and a redirection to this connection. Otherwise the client could not tell them from
// replies.
func (o *outbox) TakesInvalidations(redirected bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.proto == 3 || redirected && o.pubsub
}

// writeReplies queues the connection's own replies, and writes what the socket accepts at once.
// The caller can pass end to await. If waits is true, the outbox keeps the slice. Then the caller must
// not reuse it, and must call keepReplies.
//
// Subscriptions that these replies confirm become active here. So the first message comes after the
// confirmation. Other nodes count them before the client gets it.
func (o *outbox) writeReplies(replies []byte) (end int64, waits bool) {
	c := o.conn
	checked := c.recheckSubscriptions(c.subs.New, math.MaxInt) // without the lock, because it may take long
	if o.pubsub {                                              // it was subscribed before these replies
		c.server.subscribers.Deliver() // PUBLISH may have confirmed messages that are still queued
	}
	o.mu.Lock()
	if o.ended {
		o.mu.Unlock()
		return 0, false
	}
	o.proto, o.pubsub = c.proto, c.isSubscribed()
	if o.writing {
		o.queue.lendBehind(replies)
	} else {
		o.queue.lend(replies)
	}
	end = o.queue.added
	c.join(checked)
	if c.subs.IsChanged {
		o.held = true
		o.mu.Unlock()
		c.socket.Detach()
		c.server.subscribers.AwaitReports()
		o.mu.Lock()
		o.held, c.subs.IsChanged = false, false
	}
	o.flushLocked(true, nil)
	waits = o.ended || o.writing && o.queue.written() < end
	o.mu.Unlock()
	return end, waits
}

// await returns when at most mayWait bytes up to end are not written, or when they cannot be written.
// It reports whether some of them still wait. Only the connection itself may call it.
func (o *outbox) await(end int64, mayWait int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && end-o.queue.written() > int64(mayWait) {
		o.isFull = mayWait > 0
		o.conn.socket.Detach()
		o.progress.Wait()
	}
	o.isFull = false
	return o.writing && o.queue.written() < end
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
		o.flushLocked(false, nil)
	}
}

// keepReplies counts the replies that wait, and applies the limits to them.
func (o *outbox) keepReplies() {
	o.mu.Lock()
	o.queue.keep()
	o.watchdog.movedAt = time.Now()
	bytes, tooMuch := o.queue.waiting, o.exceedsSoftLimit()
	o.conn.buffers.noteQueue(o.queue.heldBytes())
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

// joinBuffers are for Flush. A new copy for each of thousands of subscribers would fill a small heap with garbage.
var joinBuffers = sync.Pool{New: func() any { return new([maxJoinedBytes]byte) }}

// Flush writes what the socket accepts at once.
func (o *outbox) Flush() {
	buffer := joinBuffers.Get().(*[maxJoinedBytes]byte)
	defer joinBuffers.Put(buffer)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.flushLocked(false, buffer[:])
}

// flushLocked is Flush for the holder of o.mu. It releases the lock while it writes. No limit counts the buffer for
// sendQueue.peek. So connections pass none, because thousands of them may be here at once.
func (o *outbox) flushLocked(byOwner bool, buffer []byte) {
	o.promised = false
	if o.writing {
		return
	}
	o.writing = true
	for i := 0; ; i++ {
		chunk, n := o.next(buffer), 0
		if chunk == nil {
			return
		}
		if i < maxFlushes {
			o.mu.Unlock()
			n = o.conn.socket.TryWrite(chunk, byOwner)
			o.conn.server.stats.NetOutput.Add(n)
			o.mu.Lock()
			o.wrote(n)
		}
		if n < len(chunk) {
			go o.finish(bytes.Clone(chunk[n:min(n+maxWaitingCopyBytes, len(chunk))]))
			return
		}
	}
}

// maxWaitingCopyBytes limits the copy of the queue's first bytes with which a goroutine waits for the client.
// Thousands may wait with the same bytes.
const maxWaitingCopyBytes = 2 << 10

// finish writes the first bytes of the queue, and then its rest. It waits for the client.
func (o *outbox) finish(chunk []byte) {
	for chunk != nil {
		chunk = chunk[:min(len(chunk), writeChunkBytes)]
		if !o.conn.send(chunk) {
			o.close()
			return
		}
		o.mu.Lock()
		o.wrote(len(chunk))
		chunk = o.next(nil)
		o.mu.Unlock()
	}
}

// wrote records that the first bytes are written. The caller holds o.mu.
func (o *outbox) wrote(bytes int) {
	if o.ended {
		return
	}
	o.queue.advance(int64(bytes))
	o.watchdog.isUnpaced = o.watchdog.isUnpaced && bytes == 0
	if !o.softSince.IsZero() && o.queue.waiting <= o.limit().SoftBytes {
		o.softSince = time.Time{}
	}
	o.conn.buffers.noteQueue(o.queue.heldBytes())
	o.progress.Broadcast()
}

// next returns the next bytes to write. If there are none, it returns nil, and the caller stops
// writing. The caller holds o.mu.
func (o *outbox) next(buffer []byte) []byte {
	if o.held || o.queue.waiting == 0 {
		o.writing = false
		o.progress.Broadcast()
		return nil
	}
	return o.queue.peek(buffer)
}

// close releases everything, because the client has disconnected. Nothing can be added any more.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wrote(int(o.queue.waiting))
	o.ended, o.writing = true, false
	o.progress.Broadcast()
}

// figures returns what waits, for CLIENT LIST.
func (o *outbox) figures() (messages int, bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue.rest()), o.queue.waiting
}
