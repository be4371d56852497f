package server

import (
	"net"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica/changes"
	"redoubt/replica/memory"
)

// Redis works for one client at a time. This server works for all at once, and their requests together could fill its
// memory and that of the other nodes. So work needs a permit of memory.Budget. A small request needs none, because the
// price of its connection covers it. So PING and GET pass a crowd of writers that wait for a slow disk.

const (
	// inFlightCopies: a buffer grows to three times its content, and is then copied into an entry or a reply.
	inFlightCopies = 4
	// These are bytes of memory, with all copies.
	smallRequestBytes    = 4 << 10
	arrivingRequestBytes = 192 << 10 // from here on, a request that has not arrived counts as long: it may be slow
	longRequestBytes     = 1 << 20
	reportBytes          = 2 << 20  // a guess, because the length is known only afterwards
	handlerBytes         = 16 << 10 // its stack, and what it makes of a short request
)

func kindOf(p *memory.Permit, bytes int, isComplete bool) memory.Kind {
	if p.IsLong() || bytes >= longRequestBytes || bytes >= arrivingRequestBytes && !isComplete {
		return memory.Long
	}
	return memory.Small
}

// workBytes returns the memory that a session command needs while it runs. The heap would show that too late if
// hundreds have begun. Each argument may become an entry of a table, and a slow handler may list all members.
func (cmd *servedCommand) workBytes(args [][]byte, members int) (bytes int) {
	const usualMembers, memberBytes = 7, 16 << 10
	bytes = subscribedNameBytes * len(args)
	if !cmd.quick {
		bytes += memberBytes * max(0, members-usualMembers)
	}
	if cmd.report || cmd.costly {
		bytes += reportBytes
	}
	return bytes
}

// reserve implements resp.Guard.Reserve. A client without a login gets little memory, and must not delay others.
func (c *conn) reserve(requestBytes, commands, arguments int) error {
	if c.readsAhead() { // it has no permit, and only doubles its buffer
		return c.admit(2 * requestBytes)
	}
	bytes := inFlightCopies*requestBytes + fsm.QueuedBytes*commands + fsm.ArgumentBytes*arguments
	if c.multi != nil {
		bytes += inFlightCopies * c.multi.memoryBytes()
	}
	if bytes > smallRequestBytes && c.isLoggedIn() {
		c.raisePermit(bytes, commands > 0 && c.multi == nil)
		if c.isDead() { // hundreds may be closed together, because memory is short
			return net.ErrClosed
		}
	}
	if commands > 0 { // so the arguments have arrived
		c.makeRoom(fsm.ArgumentBytes * arguments)
	}
	return nil
}

func (c *conn) raisePermit(bytes int, isComplete bool) {
	if isComplete {
		c.permit.Renew()
	}
	c.batch.QueuedMs += c.acquire(&c.permit, kindOf(&c.permit, bytes, isComplete), bytes).Milliseconds()
}

// acquire returns when the connection has the permit, or is dead. Thousands may wait, so it needs no new goroutine.
// After a long wait, it closes a client that has hung up. The work for a crowd of these would take minutes.
func (c *conn) acquire(p *memory.Permit, kind memory.Kind, bytes int) (waited time.Duration) {
	if budget := c.server.budget; !budget.Request(p, kind, bytes, c.resume) {
		began := time.Now()
		c.countMemory() // its buffers count while it waits
		if c.batch.Waiter == nil {
			budget.Acquire(p, kind, bytes, c.dead)
		}
		for !c.isDead() && !budget.Request(p, kind, bytes, c.resume) {
			c.batch.Waiter.Await()
		}
		if c.phase != inExec && c.hasGivenUp(began) {
			c.kill()
		}
		waited = time.Since(began)
	}
	c.awaitHeap(0)
	c.server.heap.Input.Allocated(bytes)
	return waited
}

// admitOwnWork waits for a new permit, unless the connection is dead.
func (c *conn) admitOwnWork(bytes int) *memory.Permit {
	permit := &memory.Permit{}
	c.acquire(permit, memory.Own, bytes)
	return permit
}

// admitWoken is called before a blocked client sends its command again. A crowd must not reach the log all at once,
// because nothing frees a connection that waits for its batch. Its reply has not arrived, so a long one waits apart.
func (c *conn) admitWoken(expectedReplyBytes int) (isAlive bool) {
	bytes := inFlightCopies * expectedReplyBytes
	if bytes <= handlerBytes {
		c.raisePermit(handlerBytes, true)
		return !c.isDead()
	}
	c.acquire(&c.permit, memory.Long, bytes)
	return !c.isDead() && !c.socket.HasHungUp() // a client that has left meanwhile must not take an element
}

// endAdmission is called after a pipeline. A request that has begun keeps its permit, or it would hold its memory at
// the end of the queue.
func (c *conn) endAdmission(commands int) {
	if c.multi == nil && (commands < maxBatchCommands || c.guard.Buffered() == 0) {
		c.releasePermit()
	}
}

// readmit is called between the commands of a pipeline. A connection waits without a permit, because others must go
// on meanwhile. But a crowd whose waits end together must not continue all at once.
func (c *conn) readmit(commands int) (isAlive bool) {
	if !c.hasWaited {
		return true
	}
	c.hasWaited = false
	return c.reserve(0, commands, 0) == nil && !c.isDead()
}

func (c *conn) releasePermit() {
	c.batch.QueuedMs = 0
	c.permit.Release()
}

// awaitHeap returns when the heap has no shortage. An event loop rarely lets a connection get here during one. The more
// bytes each will allocate, the fewer of a crowd go on together.
func (c *conn) awaitHeap(bytes int) {
	if c.server.heap.Input.Shortage() != nil {
		c.socket.Detach()
		c.server.heap.Input.Admit(handlerBytes+bytes, c.dead)
	}
}

// admit is called before an allocation that no permit covers. A closed connection gets no memory. A shortage may
// close hundreds at once, and that ends their waits.
func (c *conn) admit(bytes int) error {
	c.server.heap.Input.Allocated(bytes)
	c.awaitHeap(bytes)
	if c.isDead() {
		return net.ErrClosed
	}
	return nil
}

// claim is admit for memory that the connection will hold, and that does not come from allocate. The bytes count while
// it waits for the real heap, so the limits close the client before it has them, and not afterwards. It implements
// resp.Guard.MakeRoom.
func (c *conn) claim(bytes int) error {
	if bytes >= memory.LongBytes {
		c.awaitedBytes += bytes
		c.countMemory()
		c.awaitedBytes -= bytes
	}
	if c.admit(bytes) == nil {
		c.makeRoom(bytes)
	}
	if c.isDead() {
		c.checkOutput(0) // no later reply may take the place of this one
		return net.ErrClosed
	}
	return nil
}

// makeRoom prepares the heap for a copy of a request. It returns false if the copy would endanger the node.
func (c *conn) makeRoom(bytes int) (fits bool) {
	if bytes < memory.LongBytes {
		return true
	}
	c.socket.Detach()
	return c.server.heap.AwaitRoom(bytes, c.dead) || int64(bytes) <= c.server.heap.Plan().MarginBytes()
}

// allocate returns the buffer for a request or a reply. After nil the connection must be closed. It implements
// resp.Guard.Allocate.
func (c *conn) allocate(bytes int) []byte {
	if bytes >= memory.LongBytes {
		c.socket.Detach()
	}
	b := c.server.Allocate(bytes, c.dead)
	if b == nil && !c.isDead() {
		c.server.Refused(metrics.RejectedMemory, c.addrs.Remote)
	}
	return b
}

// Allocate returns the buffer of a client, or nil. After a wait in vain, an open client still gets one within the share
// of bytes in flight, because its command may be what frees memory. No limit counts a closed client.
func (s *Server) Allocate(bytes int, closed <-chan struct{}) []byte {
	if !s.heap.AwaitRoom(bytes, closed) {
		if own, _ := s.heap.Shares(); int64(bytes) > own.InFlightBytes || await.IsClosed(closed) {
			return nil
		}
	}
	return make([]byte, bytes)
}

// Heap returns the heap of the node, for other protocols.
func (s *Server) Heap() *memory.Heap { return s.heap }

// AdmitValue waits until a client of another protocol may send a value of this length, or until canceled is
// closed. The caller must release the permit.
func (s *Server) AdmitValue(p *memory.Permit, valueBytes int, canceled <-chan struct{}) {
	if bytes := inFlightCopies * valueBytes; bytes > smallRequestBytes {
		s.budget.Acquire(p, kindOf(p, bytes, false), bytes, canceled)
	}
}

// AdmitReport is AdmitValue for a report, see row.report.
func (s *Server) AdmitReport(p *memory.Permit, canceled <-chan struct{}) (isGranted bool) {
	return s.budget.Acquire(p, memory.Own, reportBytes, canceled)
}

// ReadChanges returns a reader of the feed that waits for permits. It does so also if its client has left, or a crowd
// that leaves would read all at once. Call its Free each time that its changes have become a reply.
func (s *Server) ReadChanges(feed *changes.Feed, after changes.Position, filter changes.Filter) *changes.Reader {
	var (
		permit    memory.Permit
		heldBytes int
	)
	r := feed.Read(after, filter)
	r.Reserve = func(bytes int) (fits bool) {
		heldBytes = min(heldBytes, maxChangesBytes) + bytes
		s.budget.Acquire(&permit, memory.Own, inFlightCopies*heldBytes, s.closing)
		permit.SetBusy(true)
		defer permit.SetBusy(false)
		own, _ := s.heap.Shares()
		withReplyBytes := 2 * bytes
		return s.heap.AwaitRoom(withReplyBytes, s.closing) || int64(bytes) <= own.InFlightBytes // as in Allocate
	}
	r.Free = func() {
		heldBytes = 0
		permit.Release()
	}
	return r
}
