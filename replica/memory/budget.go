package memory

import (
	"cmp"
	"container/list"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
)

// Budget is the memory of all connections, fsm.MemoryPlan.ClientBytes. Three things draw on it:
//
//   - Each connection has a fixed price. One for which there is no room is refused.
//   - Buffers count where they grow. Only their client can free them.
//   - Work needs a Permit before it gets memory, and the node frees that by itself. While a request waits, TCP holds
//     its bytes back. Besides its reserves, work gets what the others leave, up to InFlightBytes.
//
// Nobody knows the length of a request before it has arrived. So a permit grows whenever the others are within the
// capacity, and one that must wait gives its bytes back. Otherwise all requests could wait for each other.
//
// A slow client must not stop the others. So a permit is a lease, which runs while somebody waits. After its end the
// client goes on without a permit until Renew, and only its buffers count.
type Budget struct {
	// Leases must not change after the first use.
	Leases [kinds]time.Duration

	heap       *Heap
	limitBytes func() int64 // maxmemory-clients; 0: none

	connections, priceBytes, bufferBytes atomic.Int64

	mu        sync.Mutex
	queues    [kinds]queue
	holders   map[*Permit]struct{}
	isTicking bool
	clock     time.Duration // advances while somebody waits
}

// Kind is a kind of work. Each has a queue and a reserve. Otherwise a pipeline would wait for an upload of 100 MB, and
// INFO for a slow disk.
type Kind uint8

// The kinds of work.
const (
	Small Kind = iota // requests that have arrived, or will soon
	Long              // all other requests; their reserve is one request of any length
	Own               // what the node makes of a short request, such as a report; it waits for no client
	kinds
)

const (
	workPart = 4
	// The reserves of Small and Own are each 1/reservePart of the budget.
	reservePart = 2 * workPart
	// minBudgetBytes lets work overlap if maxmemory-clients is tiny.
	minBudgetBytes = 16 << 20

	tickTime = 50 * time.Millisecond
	// maxStall is the time after which nobody waits for slow clients any more.
	maxStall = 5 * time.Second
	// staleAfter is the wait after which a client has probably given up. It is the timeout of most libraries.
	staleAfter = 5 * time.Second
)

// queue serves its waiters in order. But it may hold minutes of work for clients that have left, and TCP hides that
// behind their unread bytes. So while the first waiter is stale, every second turn goes to the newest one (adaptive
// LIFO). A timeout would also close those that still wait.
type queue struct {
	usedBytes     int64
	waiters       list.List     // of *Permit
	stalled       time.Duration // how long they have waited since the last Release
	isNewestsTurn bool
}

// NewBudget returns the budget of a heap. limitBytes may lower it.
func NewBudget(h *Heap, limitBytes func() int64) *Budget {
	return &Budget{
		Leases: [kinds]time.Duration{Small: 200 * time.Millisecond, Long: time.Second, Own: time.Second},
		heap:   h, limitBytes: limitBytes, holders: map[*Permit]struct{}{},
	}
}

// AddConnection counts a connection, or its end if n is -1.
func (b *Budget) AddConnection(n, priceBytes int64) {
	b.connections.Add(n)
	b.priceBytes.Add(n * priceBytes)
}

// Connections returns their number.
func (b *Budget) Connections() int64 { return b.connections.Load() }

// MaxConnections returns how many connections like the present ones have room.
func (b *Budget) MaxConnections() int {
	own, _ := b.heap.Shares()
	if own.HeapBytes == 0 {
		return math.MaxInt
	}
	priceBytes := max(fsm.ConnectionBytes, b.priceBytes.Load()/max(1, b.connections.Load()))
	return int(own.ClientBytes() / workPart * (workPart - 1) / priceBytes)
}

// AddBuffers counts buffers that have grown or shrunk.
func (b *Budget) AddBuffers(bytes int64) {
	if bytes != 0 {
		b.bufferBytes.Add(bytes)
	}
	if bytes > 0 {
		b.heap.Input.Allocated(int(bytes))
	}
}

// BufferBytes returns their sum.
func (b *Budget) BufferBytes() int64 { return b.bufferBytes.Load() }

// LeftForBuffers returns what the connections and their sockets leave of the budget. It may be negative.
func (b *Budget) LeftForBuffers() (bytes int64) {
	own, _ := b.heap.Shares()
	if own.HeapBytes == 0 {
		return math.MaxInt64
	}
	return own.ClientBytes() - b.priceBytes.Load() - b.heap.socketBytes.Load()
}

// hasRoomFor follows the member with the least memory, because each member gets all entries.
func (b *Budget) hasRoomFor(p *Permit) bool {
	plan, least := b.heap.Shares()
	if least.HeapBytes > 0 && (plan.HeapBytes == 0 || least.HeapBytes < plan.HeapBytes) {
		plan = least
	}
	budgetBytes := cmp.Or(plan.ClientBytes(), math.MaxInt64)
	sharedBytes := cmp.Or(plan.InFlightBytes, math.MaxInt64) // the pages leave no more of the heap for certain
	if limitBytes := b.limitBytes(); limitBytes > 0 {
		budgetBytes = min(budgetBytes, max(limitBytes, minBudgetBytes))
	}
	reserveBytes := budgetBytes / reservePart
	sharedBytes = min(sharedBytes, budgetBytes-2*reserveBytes-b.priceBytes.Load()-b.bufferBytes.Load())
	if p.kind == Long {
		reserveBytes = 0
	}
	othersBytes := b.queues[Small].usedBytes + b.queues[Long].usedBytes + b.queues[Own].usedBytes - p.bytes
	return othersBytes <= sharedBytes || b.queues[p.kind].usedBytes-p.bytes <= reserveBytes
}

// Permit has the bytes of one piece of work. The zero value has none. Only one goroutine at a time may use it.
type Permit struct {
	budget *Budget
	kind   Kind
	isBusy atomic.Bool

	// Guarded by budget.mu:
	bytes, wantedBytes   int64
	place                *list.Element // among the waiters, or nil
	queuedAt, age        time.Duration // by Budget.clock
	wake                 func()
	isExpired, isRenewed bool
}

// IsRequested reports whether the permit was requested, and not released since.
func (p *Permit) IsRequested() bool { return p.budget != nil }

// IsLong is IsRequested for the kind Long.
func (p *Permit) IsLong() bool { return p.budget != nil && p.kind == Long }

// Request raises a permit to so many bytes, and reports whether the work may go on. If not, the caller must repeat the
// request after a call of wake, or release the permit. wake must not block.
func (b *Budget) Request(p *Permit, kind Kind, bytes int, wake func()) (isGranted bool) {
	if p.kind != kind {
		p.Release()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p.budget, p.kind, p.wantedBytes, p.wake = b, kind, int64(bytes), wake
	q, hasBegun := &b.queues[kind], p.bytes > 0 || p.isRenewed
	switch {
	case p.place != nil, p.isExpired, p.wantedBytes <= p.bytes:
	case (hasBegun || q.waiters.Len() == 0) && b.hasRoomFor(p):
		b.hold(p, p.wantedBytes)
	case hasBegun: // its end frees its buffer
		b.hold(p, 0)
		p.place, p.queuedAt = q.waiters.PushFront(p), b.clock
	default:
		p.place, p.queuedAt = q.waiters.PushBack(p), b.clock
	}
	b.tickLater()
	return p.place == nil
}

// Acquire is Request and Input.Admit for a goroutine that may block. It returns false if canceled was closed first.
func (b *Budget) Acquire(p *Permit, kind Kind, bytes int, canceled <-chan struct{}) (isGranted bool) {
	granted := make(chan struct{})
	if !b.Request(p, kind, bytes, func() { close(granted) }) {
		select {
		case <-granted:
		case <-canceled:
			p.Release()
			return false
		}
	}
	return b.heap.Input.Admit(bytes, canceled)
}

// Renew makes the next Request wait again if the lease has ended. Call it when the client no longer delays the work.
// On a busy node the leases of a whole crowd may end.
func (p *Permit) Renew() {
	b := p.budget
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.isExpired {
		p.isExpired, p.isRenewed, p.age = false, true, 0
	}
}

// SetBusy stops the lease while the client waits for the node. More requests would not make a slow node faster.
func (p *Permit) SetBusy(isBusy bool) { p.isBusy.Store(isBusy) }

// Release gives all bytes back. The permit can be used again.
func (p *Permit) Release() {
	b := p.budget
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	q := &b.queues[p.kind]
	if p.bytes > 0 {
		q.stalled = 0
	}
	if p.place != nil {
		q.waiters.Remove(p.place)
	}
	b.hold(p, 0)
	*p = Permit{}
	b.grantWaiters()
}

func (b *Budget) hold(p *Permit, bytes int64) {
	b.queues[p.kind].usedBytes += bytes - p.bytes
	p.bytes = bytes
	if bytes > 0 {
		b.holders[p] = struct{}{}
	} else {
		delete(b.holders, p)
	}
}

func (q *queue) endWait(p *Permit) {
	q.waiters.Remove(p.place)
	p.place = nil
	p.wake()
}

// grantWaiters leaves them to a later tick during a shortage, because each would take new memory.
func (b *Budget) grantWaiters() {
	for kind := range kinds {
		q := &b.queues[kind]
		for q.waiters.Len() > 0 && b.heap.Input.Shortage() == nil {
			p := q.waiters.Front().Value.(*Permit)
			if q.isNewestsTurn && b.clock-p.queuedAt > staleAfter {
				p = q.waiters.Back().Value.(*Permit)
			}
			if !b.hasRoomFor(p) {
				break
			}
			q.isNewestsTurn = !q.isNewestsTurn
			b.hold(p, p.wantedBytes)
			q.endWait(p)
		}
	}
}

// tickLater needs no timer and no clock while nobody waits.
func (b *Budget) tickLater() {
	if !b.isTicking && b.queues[Small].waiters.Len()+b.queues[Long].waiters.Len()+b.queues[Own].waiters.Len() > 0 {
		b.isTicking = true
		time.AfterFunc(tickTime, b.tick)
	}
}

// tick ends leases.
func (b *Budget) tick() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isTicking = false
	defer b.tickLater()
	b.clock += tickTime
	if b.heap.Input.Shortage() != nil { // the holders wait for the node
		return
	}
	for kind := range Own {
		if q := &b.queues[kind]; q.waiters.Len() > 0 {
			q.stalled += tickTime
		}
	}
	for p := range b.holders {
		if !p.isBusy.Load() {
			p.age += tickTime
		}
		if p.age >= b.Leases[p.kind] {
			b.expire(p)
		}
	}
	b.grantWaiters()
}

// expire ends a lease. If only slow clients have had permits for long, those that wait are probably slow too.
func (b *Budget) expire(p *Permit) {
	b.hold(p, 0)
	p.isExpired = true
	for q := &b.queues[p.kind]; q.stalled >= maxStall && q.waiters.Len() > 0; {
		first := q.waiters.Front().Value.(*Permit)
		first.isExpired = true
		q.endWait(first)
	}
}
