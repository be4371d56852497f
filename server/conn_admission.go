package server

import (
	"cmp"
	"net"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/replica/changes"
	"redoubt/replica/memory"
)

// Redis works for one client at a time. This server works for all at once, and their requests together could fill its
// memory and that of the other nodes. So a request needs a permit before it gets memory. While it waits, TCP holds its
// bytes back. A small request needs none, so PING and GET pass a crowd of writers that wait for a slow disk.
//
// Permits limit what the node frees by its own work. conn_memory.go limits what only a client can free.
// If the heap still passes its limit, no connection reads (replica/memory/backpressure.go).

const (
	// inFlightCopies: a buffer grows to three times its content, and is then copied into an entry or a reply.
	inFlightCopies = 4
	// These are bytes of memory, with all copies.
	smallRequestBytes  = 4 << 10
	mediumRequestBytes = 192 << 10
	longRequestBytes   = 1 << 20
	reportBytes        = 2 << 20   // a guess, because the length is known only afterwards
	costlyBytes        = 512 << 10 // counted for a handler with row.costly
	handlerBytes       = 16 << 10  // its stack, and what it makes of a short request
	minCapacityBytes   = 2 << 20   // of each semaphore but that for long requests

	statusBytesPerMember = 1 << 10  // any handler may copy the status of the node
	listedMemberBytes    = 16 << 10 // its part of a reply, or the goroutine that asks it
	usualMembers         = 7        // they need no permit

	shortLease = 200 * time.Millisecond
	longLease  = time.Second
)

// admission has a semaphore for each kind of work, so that quick work does not queue behind slow work.
type admission struct {
	short, medium, long *memory.Semaphore // requests, see semaphoreFor
	changes             *memory.Semaphore // readers of the feed
	woken               *memory.Semaphore // for blocked clients that send their commands again
	reports             *memory.Semaphore // for long replies to short requests
	handlers            *memory.Semaphore // for session commands that need much memory
}

func (s *Server) newAdmission() admission {
	half := func() int64 {
		if bytes := s.inFlightBytes(); bytes > 0 {
			return max(bytes/2, minCapacityBytes)
		}
		return 0
	}
	forWork := func() *memory.Semaphore {
		semaphore := s.heap.NewSemaphore(longLease, half)
		semaphore.IsForWork = true
		return semaphore
	}
	return admission{
		short:    s.heap.NewSemaphore(shortLease, half),
		medium:   s.heap.NewSemaphore(shortLease, half),
		long:     s.heap.NewSemaphore(longLease, s.inFlightBytes),
		changes:  s.heap.NewSemaphore(longLease, half),
		woken:    forWork(),
		reports:  forWork(),
		handlers: forWork(),
	}
}

// inFlightBytes follows the member with the least memory, because each member gets all entries.
func (s *Server) inFlightBytes() int64 {
	own, least := s.settings.load().clientMemoryBytes(), s.heap.LeastInFlightBytes()
	return min(cmp.Or(own, least), cmp.Or(least, own))
}

// semaphoreFor returns where a permit must grow to so many bytes. Medium requests are still arriving, perhaps slowly.
func (a *admission) semaphoreFor(p *memory.Permit, bytes int, isComplete bool) *memory.Semaphore {
	switch {
	case p.IsOf(a.long), bytes >= longRequestBytes:
		return a.long
	case p.IsOf(a.medium), bytes >= mediumRequestBytes && !isComplete:
		return a.medium
	}
	return a.short
}

// forHandler returns the permit that a session command needs while it runs, or nil. Each argument may become an entry
// of a table. The heap shows that too late if hundreds of handlers have begun.
func (a *admission) forHandler(cmd *servedCommand, args [][]byte, members int) (_ *memory.Semaphore, bytes int) {
	bytes = subscribedNameBytes * len(args)
	if cmd.costly || cmd.listsMembers {
		bytes += listedMemberBytes * max(0, members-usualMembers)
	}
	switch {
	case cmd.report:
		return a.reports, reportBytes
	case cmd.costly:
		return a.handlers, bytes + costlyBytes
	case bytes > handlerBytes:
		return a.handlers, bytes
	}
	return nil, 0
}

// reserve implements resp.Guard.Reserve. A client without a login gets little memory, and must not delay others.
func (c *conn) reserve(requestBytes, commands, arguments int) error {
	if c.phase.waits() { // it has no permit, and only doubles its buffer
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

// raisePermit keeps the old permit while it waits at another semaphore, because it holds that memory meanwhile.
func (c *conn) raisePermit(bytes int, isComplete bool) {
	s := c.server.admission.semaphoreFor(c.permit, bytes, isComplete)
	if c.permit.IsRequested() && !c.permit.IsOf(s) {
		defer c.permit.Release()
		c.permit.SetBusy(c.permit.IsOf(c.server.admission.medium)) // short requests never wait for long ones
		c.permit = &memory.Permit{}
	}
	if isComplete {
		c.permit.Renew()
	}
	c.batch.QueuedMs += c.acquire(c.permit, s, bytes).Milliseconds()
	c.awaitHeap()
	c.server.heap.Allocated(bytes)
}

// acquire returns when the connection has the permit, or is dead. Thousands may wait, so it needs no new goroutine.
// After a long wait, it closes a client that has hung up. The work for a crowd of these would take minutes.
func (c *conn) acquire(p *memory.Permit, s *memory.Semaphore, bytes int) (waited time.Duration) {
	if p.Request(s, bytes, c.resume) {
		return 0
	}
	began := time.Now()
	c.countMemory() // its buffers count while it waits
	if c.batch.Waiter == nil {
		p.Acquire(s, bytes, c.dead)
	}
	for !c.isDead() && !p.Request(s, bytes, c.resume) {
		c.batch.Waiter.Await()
	}
	if c.phase != inExec && c.hasGivenUp(began) {
		c.kill()
	}
	c.server.heap.Allocated(handlerBytes) // the waits of a crowd may end together
	c.awaitHeap()
	return time.Since(began)
}

// admitWork waits for a new permit and for the heap, unless the connection is dead.
func (c *conn) admitWork(s *memory.Semaphore, bytes int) *memory.Permit {
	permit := &memory.Permit{}
	c.acquire(permit, s, bytes)
	c.awaitHeap()
	c.server.heap.Allocated(bytes)
	return permit
}

// admitWoken is called before a blocked client sends its command again. A crowd must not reach the log all at once,
// because nothing frees a connection that waits for its batch. Clients that expect long replies wait apart, or all
// other writes would queue behind hundreds of these replies.
func (c *conn) admitWoken(expectedReplyBytes int) (isAlive bool) {
	bytes := inFlightCopies * expectedReplyBytes
	if bytes <= handlerBytes {
		c.raisePermit(handlerBytes, true)
		return !c.isDead()
	}
	c.acquire(c.permit, c.server.admission.woken, bytes)
	c.awaitHeap()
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

// awaitHeap returns when the heap has no shortage. An event loop rarely lets a connection get here during one.
func (c *conn) awaitHeap() { c.awaitHeapFor(0) }

// awaitHeapFor is awaitHeap before an allocation. The more each takes, the fewer of a crowd go on together.
func (c *conn) awaitHeapFor(bytes int) {
	if c.server.heap.Shortage() != nil {
		c.socket.Detach()
		c.server.heap.Admit(handlerBytes+bytes, c.dead) // not 0, or all that have waited would go on at once
	}
}

// admit is called before an allocation that no permit covers. A closed connection gets no memory. A shortage may
// close hundreds at once, and that ends their waits.
func (c *conn) admit(bytes int) error {
	c.server.heap.Allocated(bytes)
	c.awaitHeapFor(bytes)
	if c.isDead() {
		return net.ErrClosed
	}
	return nil
}

// awaitRoom is admit for memory that does not come from allocate. It implements resp.Guard.MakeRoom.
func (c *conn) awaitRoom(bytes int) error {
	if err := c.admit(bytes); err != nil {
		return err
	}
	c.makeRoom(bytes)
	return nil
}

// AllocateRequest returns the buffer for a request of another protocol, or nil. See memory.Heap.AllocateForClient.
func (s *Server) AllocateRequest(bytes int) []byte {
	return s.heap.AllocateForClient(bytes, func() bool { return false }) // its permit counts until it ends
}

// allocate returns the buffer for a request or a reply. After nil the connection must be closed. It implements
// resp.Guard.Allocate.
func (c *conn) allocate(bytes int) []byte {
	if bytes >= memory.LongBytes {
		c.socket.Detach()
	}
	b := c.server.heap.AllocateForClient(bytes, c.isDead)
	if b == nil && !c.isDead() {
		c.server.Refused(metrics.RejectedMemory, c.addrs.Remote)
	}
	return b
}

// makeRoom prepares the heap for a copy of a request. It returns false if the copy would endanger the node.
func (c *conn) makeRoom(bytes int) (fits bool) {
	if bytes < memory.LongBytes {
		return true
	}
	c.socket.Detach()
	return c.server.heap.AwaitRoomForClient(bytes, c.isDead) || c.server.heap.IsWithinMargin(bytes)
}

// claim is called before the connection allocates. The bytes count while it waits for the real heap, so the limits
// close the client before it has them, and not afterwards.
func (c *conn) claim(bytes int) (isAlive bool) {
	if bytes >= memory.LongBytes {
		c.awaitedBytes += bytes
		c.countMemory()
		c.awaitedBytes -= bytes
	}
	c.awaitHeap()
	if !c.isDead() {
		c.makeRoom(bytes)
		c.server.heap.Allocated(bytes)
	}
	if c.isDead() {
		c.checkOutput(0) // no later reply may take the place of this one
		return false
	}
	return true
}

// Heap returns the heap of the node, for other protocols.
func (s *Server) Heap() *memory.Heap { return s.heap }

// AdmitValue waits until a client of another protocol may send a value of this length, or until canceled is
// closed. The caller must release the permit.
func (s *Server) AdmitValue(p *memory.Permit, valueBytes int, canceled <-chan struct{}) {
	bytes := inFlightCopies * valueBytes
	if bytes <= smallRequestBytes {
		return
	}
	p.Acquire(s.admission.semaphoreFor(p, bytes, false), bytes, canceled)
	s.heap.Admit(bytes, canceled)
}

// admitOwnWork is AdmitValue for a batch that the server builds after a wait. No client can delay that work.
func (s *Server) admitOwnWork(p *memory.Permit, bytes int) {
	if bytes > handlerBytes {
		p.Acquire(s.admission.reports, bytes, s.closing) // the caller may have a permit for handlers
		p.SetBusy(true)
	}
	s.heap.Admit(bytes, s.closing)
}

// AdmitReport is AdmitValue for a report, see row.report.
func (s *Server) AdmitReport(p *memory.Permit, canceled <-chan struct{}) (isGranted bool) {
	isGranted = p.Acquire(s.admission.reports, reportBytes, canceled)
	s.heap.Admit(reportBytes, canceled)
	return isGranted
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
		permit.Acquire(s.admission.changes, inFlightCopies*heldBytes, s.closing)
		permit.SetBusy(true)
		defer permit.SetBusy(false)
		s.heap.Admit(inFlightCopies*bytes, s.closing)
		withReplyBytes := 2 * bytes
		fits = bytes < memory.LongBytes || s.heap.AwaitRoom(withReplyBytes)
		return fits || int64(bytes) <= s.heap.InFlightBytes() // as in AllocateForClient
	}
	r.Free = func() {
		heldBytes = 0
		permit.Release()
	}
	return r
}
