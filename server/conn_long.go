package server

import (
	"time"

	"redoubt/replica"
)

// Many long requests at once would pass maxmemory-clients, and their clients would be closed. Their entries would also
// fill the memory of the other nodes. So while memory is short, a long request needs a permit, and there is only one.
// The other clients wait, and TCP holds their bytes back.
//
// A slow client must not stop the others. So a permit expires, and a request waits only once. If the clients then hold
// too much, the largest ones are closed (conn_memory.go).

const (
	// longRequestBytes is the part of a command or transaction that a client may send without a permit.
	longRequestBytes = 256 << 10
	// Memory is short if the clients hold more than 1/shortPart of their limit. The rest has room for the longest entry.
	shortPart = 4

	permitTime    = time.Second
	maxPermitWait = 5 * time.Second
)

// longRequest is the state of a connection from the first longRequestBytes of a request to its reply.
type longRequest struct {
	hasBegun  bool
	hasWaited bool
	permit    *time.Timer // gives the permit back; nil if the request got none
}

// requestBytes returns what has arrived of a command or transaction that is not complete.
func (c *conn) requestBytes() int {
	if c.multi != nil {
		return c.guard.Buffered() + c.multi.argBytes
	}
	return c.guard.Buffered()
}

// awaitPermit returns when the client may send more of its request.
func (c *conn) awaitPermit() {
	r, permits := &c.longRequest, c.server.permits
	if c.requestBytes() < longRequestBytes || r.permit != nil || r.hasWaited {
		return
	}
	r.hasBegun = true
	select {
	case permits <- struct{}{}:
		c.holdPermit()
		return
	default:
	}
	if !c.server.isClientMemoryShort() {
		return
	}
	r.hasWaited = true
	c.socket.Detach()
	select {
	case permits <- struct{}{}:
		c.holdPermit()
	case <-c.dead:
	case <-time.After(maxPermitWait):
	}
}

func (c *conn) holdPermit() {
	permits := c.server.permits
	c.longRequest.permit = time.AfterFunc(c.server.permitTime, func() { <-permits })
}

// keepPermit is called when the request is complete. From now on, only the nodes can be slow.
func (c *conn) keepPermit() {
	if permit := c.longRequest.permit; permit != nil && permit.Stop() {
		permit.Reset(maxPermitWait)
	}
}

// endLongRequest is called when the request is answered, or the connection has ended.
func (c *conn) endLongRequest() {
	if permit := c.longRequest.permit; permit != nil && permit.Stop() {
		<-c.server.permits
	}
	c.longRequest = longRequest{}
}

// isClientMemoryShort also considers the smallest member, because it gets all entries.
func (s *Server) isClientMemoryShort() bool {
	usedBytes := s.usedClientMemory()
	exceeds := func(limit int64) bool { return limit > 0 && usedBytes > limit/shortPart }
	return exceeds(s.settings.load().clientMemoryBytes()) || exceeds(s.node.LeastHeapBytes()/4)
}

// allocate returns a buffer for a request.
func (c *conn) allocate(bytes int) []byte {
	if bytes < replica.MinRoomBytes {
		return make([]byte, bytes)
	}
	c.socket.Detach()
	return c.server.node.Allocate(bytes)
}

// makeRoom prepares the heap for a copy of a request.
func (c *conn) makeRoom(bytes int) {
	if bytes >= replica.MinRoomBytes {
		c.socket.Detach()
		c.server.node.MakeRoom(bytes)
	}
}
