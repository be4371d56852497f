package server

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
	"unsafe"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/replica/memory"
)

// The memory of clients is counted as it is in the heap:
//
//   - A connection counts its buffers with their capacity, and what its session keeps. Up to smallClientBytes it
//     counts nothing, because its price covers that. The same holds for its socket, its stack and TLS.
//   - A text that waits in outboxes counts once, however many clients wait for it (conn_queue.go).
//   - Each cursor of FT.AGGREGATE counts as a client (cursor.go).
//   - The keys of CLIENT TRACKING count too. They belong to no client, and have a limit of their own.
//
// If the sum is too large, the clients that hold the most are closed. Here a shared text counts fully for each
// of them, because it is free only when all who are behind have gone.

const (
	smallClientBytes = 8 << 10
	// trackingPart: the keys of CLIENT TRACKING may take this part of the limit.
	trackingPart = 4
	// A connection keeps its empty buffers for keepBuffersFor, so that a busy one need not allocate them for each
	// pipeline. It keeps less than leastBufferBytes if all clients together need more than sparePart of the limit.
	leastBufferBytes = 2 << 10
	keepBuffersFor   = time.Second
	sparePart        = 8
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
	if v.HeapBytes > 0 && whole > v.DefaultMemoryBytes {
		whole = v.DefaultMemoryBytes
	}
	if whole == 0 {
		return 0
	}
	least := int64(minSharedBytes)
	if v.HeapBytes > 0 { // the kernel would kill a small node before its clients take minSharedBytes
		least = min(least, v.DefaultMemoryBytes)
	}
	return max(whole, least) / 100 * int64(v.ClientMemory.Percent)
}

// maxLogBytes limits the slow log and the ACL log, whatever their lengths are. No end of a client frees them.
func (s *Server) maxLogBytes() int {
	const logPart, mostBytes = 12, 64 << 20
	return int(min(cmp.Or(s.heap.Plan().MaxClientBytes()/logPart, mostBytes), mostBytes))
}

// clientMemory adds up the buffers of all clients.
type clientMemory struct {
	budget   *memory.Budget // has their sum
	evicting sync.Mutex     // held while clients are closed

	mu      sync.Mutex
	held    map[*Buffers]holding // of the clients that are not small
	changed holding              // what update passes on; a local variable would be allocated
	evicted uint64
}

// holding is the memory that one client holds.
type holding struct {
	own       int64
	inherited int64 // counts for this client because others have left
	queued    int64 // in its outbox, where others may share it
	share     int64 // see sendQueue.shareBytes; 0 unless the outbox waits
}

func (h holding) unshared() int64 { return h.own + h.inherited }
func (h holding) sum() int64      { return h.unshared() + max(h.queued, h.share) }

// Buffers is the memory of one client: unanswered requests and unread replies. It belongs to the
// goroutine that serves the client.
type Buffers struct {
	server  *Server
	client  string
	close   func() // called from any goroutine
	conn    *conn  // nil: the client does not use RESP
	counted int64
	queued  int64 // guarded by the lock of the outbox
	closed  bool  // guarded by clientMemory.mu

	inherited int64 // guarded by the lock of the hub
}

// Buffers counts the memory of a client that does not use RESP. close is called if it uses too
// much.
func (s *Server) Buffers(client string, close func()) *Buffers {
	return &Buffers{server: s, client: client, close: close}
}

// Hold sets how many bytes the client uses now. Use 0 when the client has disconnected.
func (b *Buffers) Hold(bytes int) {
	n, before := int64(bytes)&^(1<<10-1), b.counted // whole KB, so that not each read takes the lock
	if n < smallClientBytes {
		n = 0
	}
	if n == before {
		return
	}
	b.counted = n
	b.update(func(h *holding) { h.own = n })
	if n > before {
		b.server.limitClientMemory()
	}
}

// noteQueue records what the outbox holds. The queue itself adds that to the sum.
func (b *Buffers) noteQueue(bytes int64) {
	if n := bytes - bytes%smallClientBytes; n != b.queued {
		b.queued = n
		b.update(func(h *holding) { h.queued = n })
	}
}

func (b *Buffers) noteShare(bytes int64) { b.update(func(h *holding) { h.share = bytes }) }

func (b *Buffers) inherit(bytes int64) {
	b.inherited += bytes
	n := b.inherited - b.inherited%smallClientBytes
	b.update(func(h *holding) { h.inherited = n })
}

func (b *Buffers) update(change func(*holding)) {
	m := &b.server.buffers
	m.mu.Lock()
	defer m.mu.Unlock()
	if !b.closed {
		m.changed = m.held[b]
		change(&m.changed)
		m.set(b, m.changed)
	}
}

// IsClosed reports whether the client was closed because of maxmemory-clients. It becomes true before
// the server calls close.
func (b *Buffers) IsClosed() bool {
	b.server.buffers.mu.Lock()
	defer b.server.buffers.mu.Unlock()
	return b.closed
}

func (m *clientMemory) set(b *Buffers, h holding) {
	m.budget.AddBuffers(h.unshared() - m.held[b].unshared())
	if h.sum() == 0 {
		delete(m.held, b)
	} else {
		m.held[b] = h
	}
}

func (m *clientMemory) evictedClients() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.evicted
}

func (m *clientMemory) largestFirst() []*Buffers {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedFunc(maps.Keys(m.held), func(a, b *Buffers) int {
		return cmp.Compare(m.held[b].sum(), m.held[a].sum())
	})
}

func (m *clientMemory) sumOf(clients []*Buffers) (bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, b := range clients {
		bytes += m.held[b].sum()
	}
	return bytes
}

// evict stops counting a client, and returns what it has held. If that is nothing by now, the client stays.
func (m *clientMemory) evict(b *Buffers) (bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	bytes = m.held[b].sum()
	if bytes > 0 {
		m.set(b, holding{})
		m.evicted++
		b.closed = true
	}
	return bytes
}

// usedClientMemory returns the memory of all clients.
func (s *Server) usedClientMemory() int64 { return s.budget.BufferBytes() + s.tracking.Bytes() }

// limitClientMemory closes the clients that hold the most until the others are within the
// limit. Their memory becomes free when their goroutines end. The caller must not hold the lock of an outbox.
func (s *Server) limitClientMemory() {
	s.closeClientsAbove(s.settings.load().clientMemoryBytes(), (*Buffers).isSpared)
}

// limitMessageMemory is limitClientMemory after a message. A shortage holds back requests and so their replies. But
// messages come from entries that are committed already. So their receivers get no time to read in a heap without room.
func (s *Server) limitMessageMemory() {
	s.limitClientMemory()
	if s.heap.IsShort() {
		s.closeClientsBeyondShare()
	}
}

// closeClientsBeyondShare leaves the buffers what the pages never take. The spared clients go last, and only beyond
// what slow readers may hold (conn.awaitReader). The end of the node would close them too.
func (s *Server) closeClientsBeyondShare() {
	own, _ := s.heap.Shares()
	s.closeClientsAbove(own.InFlightBytes, (*Buffers).isSpared)
	s.closeClientsAbove(max(own.InFlightBytes, own.MaxClientBytes()/2), (*Buffers).isInLongEntry)
}

func (b *Buffers) isSpared() bool { return b.conn != nil && b.conn.isSpared() }

func (b *Buffers) isInLongEntry() bool { return b.conn != nil && b.conn.awaitsLongEntry.Load() }

// letGoOfMemory is called when the heap is exhausted. It takes the clients back to their budget: first their buffers,
// and then the connections themselves. Only some of those are closed at a time, because that may be enough.
func (s *Server) letGoOfMemory() {
	const closedPart = 4
	own, _ := s.heap.Shares()
	if s.tracking.Bytes() > own.InFlightBytes/2 { // no client owns these names
		s.tracking.Missed()
	}
	s.closeClientsBeyondShare()
	leftBytes := s.budget.LeftForBuffers()
	for _, c := range s.connections() {
		if v := c.loadView(); v.phase.isBlocked() || c.guard.BytesRead()-v.answeredBytes >= leastBufferBytes {
			leftBytes -= handlerBytes // it keeps its stack while it waits
		}
	}
	if leftBytes < 0 {
		excess := s.budget.Connections() * -leftBytes / (own.ClientBytes() - leftBytes)
		s.closeConnections(int(excess/closedPart), metrics.RejectedMemory)
	}
}

// closeClientsAbove closes the largest clients that are not spared, until the memory of all is within the limit.
func (s *Server) closeClientsAbove(limit int64, isSpared func(*Buffers) bool) {
	m := &s.buffers
	if limit == 0 || s.usedClientMemory() <= limit {
		return
	}
	m.evicting.Lock()
	defer m.evicting.Unlock()
	// If spared clients and tracked keys pass the limit, the end of all others would not help. So these keep a part.
	const leastPart = 8
	all, keptBytes := m.largestFirst(), int64(0)
	others := slices.DeleteFunc(slices.Clone(all), isSpared)
	bytes := m.sumOf(others)
	if m.sumOf(all)-bytes+s.tracking.Bytes() > limit-limit/leastPart {
		keptBytes = limit / leastPart
	}
	for ; len(others) > 0 && (keptBytes == 0 || bytes > keptBytes); others = others[1:] {
		if s.usedClientMemory() <= limit {
			return
		}
		bytes -= s.closeClient(others[0], limit)
	}
}

// closeClient closes a client for its memory, unless it holds none by now. It returns what the client has held.
func (s *Server) closeClient(b *Buffers, limit int64) (bytes int64) {
	used := s.usedClientMemory()
	bytes = s.buffers.evict(b)
	if bytes > 0 {
		s.log.Warn("client closed: the buffers of all clients are larger than maxmemory-clients or the free memory",
			"event", "client_memory", "client", b.client, "bytes", bytes, "all_bytes", used, "limit_bytes", limit)
		b.close()
	}
	return bytes
}

// countMemory records how much this connection holds, besides its outbox.
func (c *conn) countMemory() {
	n := c.session.memoryBytes() + c.bufferBytes() + c.reader.PipelineBytes()
	n += c.hashBytes + c.awaitedBytes + c.sentBytes
	// The transaction is committed. So its memory alone must not close the client.
	n += min(c.executedBytes, max(0, c.maxOutput/4*3-n))
	if t := c.multi; t != nil && t.long != nil && t.long == c.long {
		n -= t.longBytes // it is still a part of the pipeline
	}
	c.buffers.Hold(n)
}

// isSpared reports whether maxmemory-clients must not close the client.
func (c *conn) isSpared() bool {
	return c.loadView().NoEvict || c.awaitsLongEntry.Load() || c.owesWrites.Load()
}

// bufferBytes returns the memory that the connection reuses for each pipeline.
func (c *conn) bufferBytes() int {
	return c.reader.BufferBytes() + cap(c.out) + cap(c.lit) + cap(c.batch.Reply) + cap(c.batch.Spare) +
		cap(c.batch.Commands)*int(unsafe.Sizeof(fsm.Command{})) + cap(c.inBatch)*int(unsafe.Sizeof(c.inBatch[0]))
}

// memoryBytes returns the memory of what the client has set.
func (s *session) memoryBytes() int {
	n := s.subs.MemoryBytes() + s.watch.memoryBytes()
	nameBytes := len(s.name) + len(s.libName) + len(s.libVersion)
	n += nameBytes + min(nameBytes, 3*maxShownNameBytes) // CLIENT LIST has a copy
	if s.multi != nil {
		n += s.multi.memoryBytes()
	}
	if s.tracker != nil {
		n += s.tracker.PrefixBytes
	}
	return n
}

// beginIdle is called when all replies are written or in the outbox, and the connection may wait for long.
func (c *conn) beginIdle() {
	c.shrink()
	switch bytes := c.bufferBytes(); {
	case bytes >= leastBufferBytes && c.server.isCrowded():
		c.releaseBuffers()
	case bytes >= smallClientBytes && c.keepsUntil.IsZero():
		c.keepsUntil = c.since.Add(keepBuffersFor)
	}
	c.countMemory()
}

// isCrowded reports whether connections must give their empty buffers back at once.
func (s *Server) isCrowded() bool {
	limit := s.settings.load().clientMemoryBytes()
	return limit > 0 && s.usedClientMemory()+s.budget.Connections()*smallClientBytes > limit/sparePart
}

// releaseBuffers gives back the buffers of an idle connection.
func (c *conn) releaseBuffers() {
	c.keepsUntil = time.Time{}
	c.reader.Release()
	c.out, c.batch.Reply, c.batch.Spare = nil, nil, nil
	if len(c.batch.Commands) == 0 { // a pause may come between two parts of a batch
		c.lit, c.inBatch, c.batch.Commands = newLiterals(), nil, nil
	}
	c.publish(nil)
	c.countMemory()
}
