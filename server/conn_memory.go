package server

import (
	"cmp"
	"sync"
)

// minSharedBytes is the smallest maxmemory for which the percentage counts. An operator who sets
// maxmemory to a few bytes wants to stop writes, and clients must still be able to read.
const minSharedBytes = 64 << 20

// clientMemoryBytes returns the current limit in bytes; 0 = none.
func (v *values) clientMemoryBytes() int64 {
	if v.ClientMemory.Percent == 0 {
		return v.ClientMemory.Bytes
	}
	whole := cmp.Or(v.MaxMemoryBytes, v.DefaultMemoryBytes)
	if whole == 0 {
		return 0
	}
	return max(whole, minSharedBytes) / 100 * int64(v.ClientMemory.Percent)
}

// clientMemory adds up the buffers of all clients. If the sum is too large, it closes the clients
// with the largest buffers.
type clientMemory struct {
	mu      sync.Mutex
	held    map[*Buffers]int64
	bytes   int64 // sum over all clients
	evicted uint64
}

// Buffers is the memory of one client: unanswered requests and unread replies. It belongs to the
// goroutine that serves the client.
type Buffers struct {
	server  *Server
	client  string
	close   func()      // called once, from any goroutine
	spared  func() bool // optional: reports whether the client must not be closed
	counted int64
	closed  bool // guarded by clientMemory.mu
}

// Buffers counts the memory of a client that does not use RESP. close is called if it uses too
// much.
func (s *Server) Buffers(client string, close func()) *Buffers {
	return &Buffers{server: s, client: client, close: close, spared: func() bool { return false }}
}

// countedStepBytes: smaller changes are not counted, so that small requests and replies do not
// change the sum all the time.
const countedStepBytes = 16 << 10

// Hold sets how many bytes the client uses now. Use 0 when the client has disconnected.
func (b *Buffers) Hold(bytes int) {
	if b.note(bytes) {
		b.server.limitClientMemory()
	}
}

// IsClosed reports whether the client was closed because of maxmemory-clients. It becomes true before
// the server calls close.
func (b *Buffers) IsClosed() bool {
	b.server.buffers.mu.Lock()
	defer b.server.buffers.mu.Unlock()
	return b.closed
}

// note is like Hold, but closes no clients. If it returns true, the caller must call
// limitClientMemory later.
func (b *Buffers) note(bytes int) (more bool) {
	n, before := int64(bytes-bytes%countedStepBytes), b.counted
	if n == before {
		return false
	}
	b.counted = n
	m := &b.server.buffers
	m.mu.Lock()
	defer m.mu.Unlock()
	if !b.closed {
		m.set(b, n)
	}
	return n > before
}

func (m *clientMemory) set(b *Buffers, n int64) {
	m.bytes += n - m.held[b]
	if n == 0 {
		delete(m.held, b)
	} else {
		m.held[b] = n
	}
}

func (m *clientMemory) figures() (bytes int64, evicted uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytes, m.evicted
}

// limitClientMemory closes the clients with the largest buffers until the others are within the
// limit. Their memory becomes free when their goroutines end.
func (s *Server) limitClientMemory() {
	limit, m := s.settings.load().clientMemoryBytes(), &s.buffers
	m.mu.Lock()
	defer m.mu.Unlock()
	for limit > 0 && m.bytes > limit {
		var largest *Buffers
		for b, n := range m.held {
			if (largest == nil || n > m.held[largest]) && !b.spared() {
				largest = b
			}
		}
		if largest == nil {
			return
		}
		s.log.Warn("client closed: the buffers of all clients are larger than maxmemory-clients",
			"event", "client_memory",
			"client", largest.client, "bytes", m.held[largest], "all_bytes", m.bytes, "limit_bytes", limit)
		m.set(largest, 0)
		m.evicted++
		largest.closed = true
		largest.close()
	}
}

// countMemory records how much the buffers of this connection use.
func (c *conn) countMemory() {
	inHand := int(c.guard.BytesRead()-c.answeredBytes) - c.guard.Buffered()
	n := c.guard.BufferBytes() + inHand + cap(c.out) + cap(c.batch.Reply) + c.subs.Bytes
	if c.multi != nil {
		n += c.multi.bytes
	}
	c.buffers.Hold(n)
}
