package server

import (
	"cmp"

	"redoubt/replica/changes"
	"redoubt/replica/memory"
)

// Many long requests at once would pass maxmemory-clients, and their clients would be closed. Their entries would also
// fill the memory of the other nodes. So they wait at a semaphore, and TCP holds their bytes back.

const (
	// longRequestBytes is the part of a command or transaction that a client may send without a permit.
	longRequestBytes = 256 << 10
	// inFlightCopies: a buffer grows to three times its content, and is then copied into an entry or a reply.
	inFlightCopies = 4
)

// inFlightBytes is the capacity of the semaphore. It considers the smallest member, because that gets all entries.
func (s *Server) inFlightBytes() int64 {
	own, least := s.settings.load().clientMemoryBytes(), s.heap.LeastInFlightBytes()
	return min(cmp.Or(own, least), cmp.Or(least, own)) / inFlightCopies
}

// requestBytes returns what has arrived of a command or transaction that is not complete.
func (c *conn) requestBytes() int {
	if c.multi != nil {
		return c.guard.Buffered() + c.multi.memoryBytes()
	}
	return c.guard.Buffered()
}

// awaitPermit returns when the client may send more of its request.
func (c *conn) awaitPermit() {
	if bytes := c.requestBytes(); bytes >= longRequestBytes && !c.permit.TryAcquire(bytes) {
		c.socket.Detach()
		c.permit.Acquire(bytes, c.dead)
	}
}

// allocate returns a buffer for a request.
func (c *conn) allocate(bytes int) []byte {
	if !c.phase.waits() {
		c.awaitPermit()
	}
	if bytes >= memory.LongBytes {
		c.socket.Detach()
	}
	return c.server.heap.Allocate(bytes)
}

// makeRoom prepares the heap for a copy of a request.
func (c *conn) makeRoom(bytes int) {
	if bytes >= memory.LongBytes {
		c.socket.Detach()
		c.server.heap.AwaitRoom(bytes)
	}
}

// ReadChanges returns a reader of the feed that waits at the semaphore for long changes, until canceled is closed. Call
// release each time that its changes have become a reply.
func (s *Server) ReadChanges(
	after changes.Position, filter changes.Filter, canceled <-chan struct{},
) (r *changes.Reader, release func()) {
	r, permit := s.changes.Read(after, filter), s.inFlight.Permit()
	r.Allocate = func(bytes int) []byte {
		if bytes >= memory.LongBytes {
			permit.Acquire(bytes, canceled)
			permit.Extend()
			s.heap.AwaitRoom(2 * bytes)
		}
		return make([]byte, bytes)
	}
	return r, permit.Release
}
