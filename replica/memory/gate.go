package memory

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Packages tls and http allocate by themselves, and one byte that completes a message may cost a megabyte. No estimate
// is right for all their input. So this code runs behind a Gate, which needs none:
//
//   - Only a few connections at a time have a turn to work on what they have read. Each looks at the real heap first.
//     Otherwise a whole crowd could pass that check before the first has allocated.
//   - If the heap stays over its limit, the connections with the most unfinished input are closed.

const (
	// turnBytes is what the work of one turn may allocate.
	turnBytes = 1 << 20
	minTurns  = 4
	// turnLease ends the turn of a connection that waits without saying so. The collector delays a turn for less.
	turnLease = 500 * time.Millisecond
	// maxAmplification is about the most memory that one byte of unfinished input keeps.
	maxAmplification = 32
)

// gates has all open Gates of a Heap.
type gates struct {
	turns     chan struct{} // has a token for each turn that runs
	safeTurns atomic.Int64  // that the heap had room for at the newest look

	mu   sync.Mutex
	open map[*Gate]struct{}
}

// Gate stands between the socket of one connection and code that does not count its memory. Only one goroutine at a
// time may call Received. The other methods are safe for concurrent use. A nil Gate lets all input pass.
type Gate struct {
	heap      *Heap
	freeBytes int64
	ended     <-chan struct{}
	end       func()

	lease           *time.Timer
	hasTurn         atomic.Bool
	unfinishedBytes atomic.Int64
}

// NewGate returns nil if the heap has no limit. Less than freeBytes of unfinished input never wait. end must close the
// connection and the channel ended, and must not block. The caller must call Close.
func NewGate(h *Heap, freeBytes int64, ended <-chan struct{}, end func()) *Gate {
	if h.runtime == nil {
		return nil
	}
	g := &Gate{heap: h, freeBytes: freeBytes, ended: ended, end: end}
	g.lease = time.AfterFunc(turnLease, g.releaseTurn)
	h.gates.mu.Lock()
	defer h.gates.mu.Unlock()
	h.gates.open[g] = struct{}{}
	return g
}

// Received is called after a read. It waits for a turn and for room, and returns false if the connection has ended
// meanwhile.
func (g *Gate) Received(bytes int) (goesOn bool) {
	if g == nil || g.unfinishedBytes.Add(int64(bytes)) < g.freeBytes {
		return true
	}
	g.EndTurn()
	select {
	case g.heap.gates.turns <- struct{}{}:
	case <-g.ended:
		return false
	}
	g.heap.checkForTurn()
	if !g.heap.Input.Admit(bytes, g.ended) {
		<-g.heap.gates.turns
		return false
	}
	g.hasTurn.Store(true)
	g.lease.Reset(turnLease)
	return true
}

// checkForTurn looks at the heap, unless it had much room a few turns ago.
func (h *Heap) checkForTurn() {
	const usedPart = 4 // others allocate too
	if h.gates.safeTurns.Add(-1) < 0 {
		h.gates.safeTurns.Store(h.Input.checkLimit() / usedPart / turnBytes)
	}
}

// EndTurn is called before the connection waits, and when code that counts its memory takes over.
func (g *Gate) EndTurn() {
	if g != nil && g.hasTurn.Load() {
		g.lease.Stop()
		g.releaseTurn()
	}
}

func (g *Gate) releaseTurn() {
	if g.hasTurn.Swap(false) {
		<-g.heap.gates.turns
	}
}

// Finished is called when the code behind the gate holds nothing more for the input so far.
func (g *Gate) Finished() {
	if g != nil {
		g.unfinishedBytes.Store(0)
		g.EndTurn()
	}
}

// Close is called when no more input passes the gate.
func (g *Gate) Close() {
	if g == nil {
		return
	}
	g.EndTurn()
	g.heap.gates.mu.Lock()
	defer g.heap.gates.mu.Unlock()
	delete(g.heap.gates.open, g)
}

// closeAbove closes the connections with the most unfinished input, until the others cannot keep more than maxBytes.
func (all *gates) closeAbove(maxBytes int64) {
	suspected := all.suspectedBytes()
	leastFirst := func(a, b *Gate) int { return cmp.Compare(suspected[a], suspected[b]) }
	for _, g := range slices.SortedFunc(maps.Keys(suspected), leastFirst) {
		maxBytes -= suspected[g]
		if maxBytes < 0 {
			g.end()
		}
	}
}

// suspectedBytes returns what each connection may keep. A long value counts no more, because its buffer is counted.
func (all *gates) suspectedBytes() map[*Gate]int64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	suspected := map[*Gate]int64{}
	for g := range all.open {
		if bytes := g.unfinishedBytes.Load(); bytes > g.freeBytes {
			suspected[g] = min(maxAmplification*bytes, LongBytes)
		}
	}
	return suspected
}
