package server

import "time"

// A client that reads slowly is not dead. But a write tells little about that: the kernel lets it go on only
// when a third of the socket's buffer is free, and that may be megabytes. So a write has no deadline, which TLS
// would not survive anyway. A watchdog closes the connection if nothing at all has moved for some time.

const (
	// writeChunkBytes limits one write. Its end is the only progress that is seen if the system does not say how
	// many bytes wait in a socket.
	writeChunkBytes = 64 << 10
	// fullTimeout replaces WriteTimeout when the waiting replies have reached their limit.
	fullTimeout = 5 * time.Second
	// checksPerTimeout is how often the watchdog looks within the shorter timeout.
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
	if c.behind && c.outbox.awaitReader(int64(c.maxOutput/pacedPart)) {
		c.startClock()
	}
	return !c.isDead()
}

// writeBeforeLongReply writes the earlier replies before a long one counts for maxmemory-clients. All together could
// close a client that reads well. Only one reply of the server may wait uncounted. An exhausted heap closes its client.
func (c *conn) writeBeforeLongReply() {
	b, hasEarlier := c.batch, c.behind || len(c.out) > maxIdleBytes
	if !hasEarlier || cap(b.Reply) <= c.maxOutput/pacedPart || b.IsNextSettled() { // see nextPart
		return
	}
	if !c.server.uncountedReply.TryLock() {
		return
	}
	defer c.server.uncountedReply.Unlock()
	defer c.server.heap.OnExhausted(c.buffers.close)()
	reply := b.Reply
	b.Reply = nil
	c.write()
	c.outbox.awaitReader(0)
	b.Reply = reply
}

// awaitReader waits until at most mayWait bytes are left, but only while the client reads. Many clients send a whole
// pipeline first. Only the connection itself may call it.
func (o *outbox) awaitReader(mayWait int64) (hasWaited bool) {
	socket, pause := o.conn.socket, o.conn.server.settings.load().WriteTimeout/pausesPerTimeout
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing && o.queue.waiting > mayWait && !o.watchdog.isPaused {
		written, unsentBytes := o.queue.written(), socket.Unsent()
		socket.Detach()
		isLate := o.awaitProgress(pause)
		o.watchdog.isPaused = isLate && o.queue.written() == written && socket.Unsent() == unsentBytes
		hasWaited = true
	}
	return hasWaited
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
	isPaused  bool // awaitReader has waited in vain, and nothing was written since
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
	w, delay := &o.watchdog, min(o.conn.server.settings.load().WriteTimeout, fullTimeout)/checksPerTimeout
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
	timeout := o.conn.server.settings.load().WriteTimeout
	switch {
	case o.isFull:
		timeout = min(timeout, fullTimeout)
	case o.pubsub && !isLeaving:
		return false
	}
	return time.Since(o.watchdog.movedAt) > timeout
}
