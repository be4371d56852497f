package server

import (
	"errors"
	"time"

	"redoubt/resp"
	"redoubt/server/config"
)

// A client that reads slowly is not dead. But a write tells little about that: the kernel lets it go on only
// when a third of the socket's buffer is free, and that may be megabytes. So a write has no deadline, which TLS
// would not survive anyway. A watchdog closes the connection if nothing at all has moved for some time.

const (
	// writeChunkBytes limits one write. Its end is the only progress that is seen if the system does not say how
	// many bytes wait in a socket.
	writeChunkBytes = 64 << 10
	// checksPerTimeout is how often the watchdog looks within WriteTimeout, and at least once a second.
	checksPerTimeout = 5

	// A pipeline waits for its reader when the replies take this part of their limit. The next batch needs the rest.
	pacedPart = 4
	// pausesPerTimeout: a client that reads nothing for this part of WriteTimeout may be sending first.
	pausesPerTimeout = 30
	// maxQueuedBytes of replies stay in the connection between two batches.
	maxQueuedBytes = 1 << 20
)

// keepPaceWithReader comes before the checks of a command, and waits only between batches. If the pipeline ran ahead of
// a slow client, its replies would reach their limit. Then the client would be closed, and lose what it has popped.
func (c *conn) keepPaceWithReader() (isAlive bool) {
	if !c.behind && len(c.out) <= maxQueuedBytes || len(c.batch.Commands) > 0 {
		return true
	}
	c.finishSent()
	c.endWriting()
	if len(c.out) > maxQueuedBytes {
		c.write()
	}
	if c.behind && c.awaitReader() {
		c.startClock()
	}
	return !c.isDead()
}

// awaitReader waits until few replies are left. Many clients send a whole pipeline before they read, so it takes their
// commands meanwhile. It gives up if these need too much memory, because the client would then wait for ever.
func (c *conn) awaitReader() (hasWaited bool) {
	v, mayWait := c.server.settings.load(), int64(c.maxOutput/pacedPart)
	if limit := v.clientMemoryBytes(); limit > 0 && c.server.usedClientMemory() > limit/2 {
		mayWait = 0
	}
	pause := v.WriteTimeout / pausesPerTimeout
	for {
		waited, isPaused := c.outbox.awaitReader(mayWait, pause)
		hasWaited = hasWaited || waited
		if !isPaused {
			return hasWaited
		}
		// A limit that an operator has set is for closing such clients, as in Redis. That loses nothing but reads.
		isLimited := v.ClientMemory.Percent == 0 && v.ClientMemory.Bytes > 0 || v.Output.Normal != config.OutputLimit{}
		if isLimited && !c.owesWrites.Load() || !c.readAheadOfReplies(pause/pausesPerTimeout) {
			c.outbox.stopPacing()
			return true
		}
	}
}

// readAheadOfReplies reads until the client has been silent for a while. It returns false if there is no room for more.
func (c *conn) readAheadOfReplies(silence time.Duration) (hasRoom bool) {
	c.releasePermit()
	c.hasWaited, c.isPacing = true, true
	defer func() { c.isPacing = false }()
	for c.guard.Buffered() < c.maxOutput/pacedPart {
		c.until = c.server.now().Add(silence)
		if err := c.guard.ReadAhead(); err != nil { // the end of the input comes again, after the commands
			return !errors.Is(err, resp.ErrQueryTooLong)
		}
	}
	return false
}

// readsAhead reports whether the connection reads in the middle of a pipeline, until c.until.
func (c *conn) readsAhead() bool { return c.phase.waits() || c.isPacing }

// noteWriteReply is called before the reply of a write is queued. A client that is closed would never get what it has
// popped. So it has until WriteTimeout to read, unless the heap is exhausted.
func (c *conn) noteWriteReply(bytes int) {
	if c.behind || len(c.out)+bytes > smallClientBytes {
		c.owesWrites.Store(true)
	}
}

// noteWritesRead ends that protection after a pipeline. What the kernel has not sent would be lost too.
func (c *conn) noteWritesRead() {
	if c.getsMessages() || !c.behind && c.guard.Buffered() == 0 && c.socket.Unsent() == 0 {
		c.owesWrites.Store(false)
	}
}

// awaitReader waits until at most mayWait bytes are left, or until the client has read nothing during a pause. Only the
// connection itself may call it.
func (o *outbox) awaitReader(mayWait int64, pause time.Duration) (hasWaited, isPaused bool) {
	socket := o.conn.socket
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && o.queue.waiting > mayWait && !o.watchdog.isUnpaced && !isPaused {
		written, unsentBytes := o.queue.written(), socket.Unsent()
		socket.Detach()
		isLate := o.awaitProgress(pause)
		hasWaited, isPaused = true, isLate && o.queue.written() == written && socket.Unsent() == unsentBytes
	}
	return hasWaited, isPaused
}

func (o *outbox) stopPacing() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.watchdog.isUnpaced = true
}

// awaitProgress is o.progress.Wait with a timeout. The caller holds o.mu.
func (o *outbox) awaitProgress(timeout time.Duration) (isLate bool) {
	timer := time.AfterFunc(timeout, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.progress.Broadcast()
	})
	o.progress.Wait()
	return !timer.Stop()
}

// writeWatchdog watches the writes that wait for a client. The lock of the outbox guards it.
type writeWatchdog struct {
	timer     *time.Timer
	isRunning bool // the timer
	isSending bool
	isUnpaced bool // conn.awaitReader has given up, and nothing was written since
	movedAt   time.Time
	seen      traffic

	hasShare bool // Buffers.noteShare was called during the present call of send
}

// traffic changes whenever the client reads or sends. A client that still sends gets more time, because it may be
// unable to read before it has sent everything.
type traffic struct {
	unsentBytes   int
	receivedBytes int64
}

// send writes b and waits until the client has read enough of it. It returns false if the
// connection has ended. Only the goroutine that writes for the outbox may call it.
func (c *conn) send(b []byte) bool {
	defer c.outbox.endSending()
	for len(b) > 0 {
		c.outbox.beginSending()
		n, err := c.socket.Write(b[:min(len(b), writeChunkBytes)])
		c.server.stats.NetOutput.Add(n)
		b = b[n:]
		if err != nil {
			c.kill()
			return false
		}
	}
	return true
}

func (o *outbox) beginSending() {
	o.mu.Lock()
	defer o.mu.Unlock()
	w := &o.watchdog
	w.isSending, w.movedAt = true, time.Now()
	if !w.isRunning {
		o.checkLater()
	}
}

func (o *outbox) endSending() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.watchdog.isSending = false
	if o.watchdog.hasShare {
		o.watchdog.hasShare = false
		o.conn.buffers.noteShare(0)
	}
}

// checkLater sets the timer. The caller holds o.mu.
func (o *outbox) checkLater() {
	w, delay := &o.watchdog, min(o.conn.server.settings.load().WriteTimeout/checksPerTimeout, time.Second)
	w.isRunning = true
	if w.timer == nil {
		w.timer = time.AfterFunc(delay, o.checkProgress)
	} else {
		w.timer.Reset(delay)
	}
}

// checkProgress closes a client that does not read, or that has been above the soft limit for too long.
func (o *outbox) checkProgress() {
	c, w := o.conn, &o.watchdog
	now, isLeaving := traffic{c.socket.Unsent(), c.guard.BytesRead()}, c.isLeaving()
	o.mu.Lock()
	w.isRunning = false
	if !w.isSending {
		o.mu.Unlock()
		return
	}
	w.hasShare = true
	c.buffers.noteShare(o.queue.shareBytes())
	if now != w.seen {
		w.seen, w.movedAt = now, time.Now()
	}
	bytes, tooMuch, isStalled := o.queue.waiting, o.exceedsSoftLimit(), o.isStalled(isLeaving)
	if !tooMuch && !isStalled {
		o.checkLater()
	}
	o.mu.Unlock()
	switch {
	case tooMuch:
		c.tooMuchOutput(int(bytes))
	case isStalled:
		c.server.log.Warn("client closed: it does not read its replies; "+
			"it is silent, or they have reached client-output-buffer-limit",
			"event", "write_timeout", "client", c.addr())
		c.kill()
	}
}

// isStalled reports whether the client has had its time. A subscriber has only the limits of memory, as in Redis,
// because it cannot choose when messages come. The caller holds o.mu.
func (o *outbox) isStalled(isLeaving bool) bool {
	isExempt := o.pubsub && !o.isFull && !isLeaving
	return !isExempt && time.Since(o.watchdog.movedAt) > o.conn.server.settings.load().WriteTimeout
}
