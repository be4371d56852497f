package memory

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/heap"
)

// Runtime measures the heap of a process that has only one node. See heap.Runtime.
type Runtime interface {
	Usage() heap.Usage
	Collect()
	AfterCollection(f func())
}

// Cache has the cold values that are in memory.
type Cache interface {
	CacheBytes() int64
	SetCacheBytes(maxBytes int64)
}

const (
	// LongBytes is the shortest allocation that waits for room.
	LongBytes = 512 << 10
	// maxWait is less than the time after which the sender closes a link that takes no data.
	maxWait   = 2 * time.Second
	waitPause = 25 * time.Millisecond
	// maxClientWait ends a wait during which the values give way all the time.
	maxClientWait = 30 * time.Second
	// maxLongReadWait ends the wait for a reader whose disk hangs.
	maxLongReadWait = time.Minute
	// holderGrace lets quick clients read their replies before any is closed.
	holderGrace = 250 * time.Millisecond

	// pagesPerGarbage is as in tuning.PaceGC.
	pagesPerGarbage = 8

	// While memory is short, a snapshot must write snapshotPace bytes for each byte that the keyspace allocates.
	snapshotPace  = 16
	snapshotPause = time.Millisecond

	// See awaitReserved. A process that the kernel throttles makes no progress, so the pauses count, and not the time.
	reservationPause     = time.Millisecond
	maxReservationPauses = 100
)

// Heap gives out the memory of one node. All methods are safe for concurrent use.
type Heap struct {
	plan    fsm.MemoryPlan
	runtime Runtime // nil: the pool keeps its first size, and all allocations fit

	pageBytes    atomic.Int64 // of the keyspace
	maxPageBytes atomic.Int64
	poolCalls    atomic.Uint64 // they show that the applier runs
	spillReports atomic.Uint64 // they show that values give way
	wantedBytes  atomic.Int64  // of the allocation that waits

	longReads     atomic.Int64 // that run
	hasHungReader atomic.Bool  // one of them has not ended within maxLongReadWait

	snapshots     atomic.Int64 // that run
	snapshotBytes atomic.Int64 // that all of them have written

	backpressure
	gates       gates
	isOverdrawn atomic.Bool // a wait was in vain, so nobody waits for a while

	// isThrashing: so little is free that the collector runs all the time. A read had better run again. Only
	// one learns that for each collection, because the figure is old after its spill.
	isThrashing atomic.Bool
	isExhausted atomic.Bool // the newest collection has left the heap above its limit

	gaps      gapWatch
	awaitDisk func() bool
	mayRefuse func() bool
	asked     func(bytes int, fits bool) // called after each request that the applier cannot do without

	keyBytes, pinnedBytes atomic.Int64 // the limit of the keys, and what they take

	mu            sync.Mutex
	cache         Cache // nil before UseCache
	poolBytes     int64
	gapBytes      int64  // that new pages can use besides the pool, about
	newBytes      int64  // that the keyspace has allocated since the newest collection
	cycle         uint64 // the number of that collection
	snapshotCycle uint64 // the newest one that may have seen the pages of a snapshot
	spill         func() // nil: the node does not run
	holders       map[*func()]bool
	// reservedUntilBytes is heap.Usage.AllocatedBytes after all long allocations that have got room.
	reservedUntilBytes int64
	newest             reservation
	reservations       uint64 // their number
}

// reservation is the room that one requester has got.
type reservation struct {
	requester         *fsm.Requester // nil: not known
	earlierUntilBytes int64          // Heap.reservedUntilBytes without it
}

// NewHeap returns the Heap of a node with so many bytes; 0: there is no limit. runtime may be nil.
func NewHeap(heapBytes int64, runtime Runtime) *Heap {
	h := &Heap{plan: fsm.PlanMemory(heapBytes), holders: map[*func()]bool{}}
	never := func() bool { return false }
	h.awaitDisk, h.mayRefuse, h.asked = never, never, func(int, bool) {}
	if heapBytes > 0 {
		h.runtime = runtime
	}
	h.gates.turns = make(chan struct{}, max(minTurns, h.marginBytes()/turnBytes))
	h.gates.open = map[*Gate]struct{}{}
	h.poolBytes = h.plan.Budget().PoolBytes
	h.maxPageBytes.Store(h.poolBytes)
	return h
}

// Plan returns the plan of this node.
func (h *Heap) Plan() fsm.MemoryPlan { return h.plan }

// NoteKeys records the limit of the keys in the cluster, and what they take.
func (h *Heap) NoteKeys(keyBytes, pinnedBytes int64) {
	h.keyBytes.Store(keyBytes)
	h.pinnedBytes.Store(pinnedBytes)
}

// LeastInFlightBytes returns the present share of bytes in flight on the smallest member, or 0 if that is not known.
func (h *Heap) LeastInFlightBytes() int64 {
	return fsm.PlanForKeys(h.keyBytes.Load()).WithKeys(h.pinnedBytes.Load()).InFlightBytes
}

// InFlightBytes returns that share on this node.
func (h *Heap) InFlightBytes() int64 { return h.plan.WithKeys(h.pinnedBytes.Load()).InFlightBytes }

// MaxCommandBytes returns the present limit of one command on the smallest member, or 0 if that is not known.
func (h *Heap) MaxCommandBytes() int64 { return h.leastLimit(fsm.MemoryPlan.MaxCommandBytes) }

// MaxEntryBytes is MaxCommandBytes for the length of a write.
func (h *Heap) MaxEntryBytes() int64 { return h.leastLimit(fsm.MemoryPlan.MaxEntryBytes) }

func (h *Heap) leastLimit(limit func(fsm.MemoryPlan) int64) int64 {
	keyBytes := h.keyBytes.Load()
	if keyBytes == 0 {
		return 0
	}
	return limit(fsm.PlanForKeys(keyBytes).WithKeys(h.pinnedBytes.Load()))
}

// UseCache returns the budget of the keyspace that shares the pool with a cache.
func (h *Heap) UseCache(c Cache) fsm.Budget {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cache = c
	budget := h.plan.Budget()
	if h.plan.HeapBytes > 0 {
		budget.Pool, budget.Collect, budget.WantsDefrag = h.pool, h.spilled, h.gaps.wantsDefrag
	}
	return budget
}

// Watch follows the garbage collections until stop is called. spill must make the applier call Spill soon, and must
// not block.
func (h *Heap) Watch(spill func()) (stop func()) {
	h.setSpill(spill)
	if h.runtime != nil {
		h.runtime.AfterCollection(func() { go h.collected() })
	}
	return func() { h.setSpill(nil) }
}

func (h *Heap) setSpill(spill func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.spill = spill
}

func (h *Heap) collected() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.spill != nil {
		h.runtime.AfterCollection(func() { go h.collected() })
		h.measure(0)
	}
}

// OnExhausted makes the Heap call letGo when the pool has given way in vain, each time in a new goroutine.
func (h *Heap) OnExhausted(letGo func()) (cancel func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holders[&letGo] = true
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.holders, &letGo)
	}
}

// pool implements fsm.Budget.Pool.
func (h *Heap) pool(pageBytes, newBytes int64) int64 {
	h.pageBytes.Store(pageBytes)
	h.poolCalls.Add(1)
	if newBytes > 0 {
		h.mu.Lock()
		h.newBytes += newBytes
		h.mu.Unlock()
		h.awaitSnapshot(newBytes, 0)
		h.MakeRoom(0, true)
	}
	return h.maxPageBytes.Load() - h.wantedBytes.Load()
}

// spilled implements fsm.Budget.Collect.
func (h *Heap) spilled() {
	h.poolCalls.Add(1)
	h.spillReports.Add(1)
	h.CollectIfFull()
}

// MakeRoom prepares the heap for an allocation, and reports whether that fits.
func (h *Heap) MakeRoom(bytes int, isNeeded bool) (fits bool) {
	return h.prepare(nil, bytes, isNeeded, func() {})
}

// MakeRoomFor implements fsm.Config.MakeRoom. A requester never waits for its own earlier request. Otherwise a script
// whose commands ask for more than they take would wait at each of them.
func (h *Heap) MakeRoomFor(who *fsm.Requester, bytes int, isNeeded bool) (fits bool) {
	if int64(bytes) <= h.marginBytes() || who == nil { // it neither waits for a reservation nor gets one
		return h.prepare(who, bytes, isNeeded, func() {})
	}
	h.mu.Lock()
	if h.newest.requester == who {
		h.reservedUntilBytes, h.newest = h.newest.earlierUntilBytes, reservation{}
	}
	h.mu.Unlock()
	return h.prepare(who, bytes, isNeeded, func() { h.newest.requester = who }) // tryAllocate holds the lock
}

// AwaitFree implements fsm.Config.AwaitFree.
func (h *Heap) AwaitFree(bytes int) (fits bool) { return h.prepare(nil, bytes, true, nil) }

func (h *Heap) prepare(who *fsm.Requester, bytes int, isNeeded bool, allocate func()) (fits bool) {
	isApplier := who == nil || !who.IsView
	fits = h.findRoom(isApplier, bytes, isNeeded, allocate)
	if isApplier && isNeeded {
		h.asked(bytes, fits)
	}
	return fits
}

func (h *Heap) findRoom(isApplier bool, bytes int, isNeeded bool, allocate func()) (fits bool) {
	switch {
	case h.tryAllocate(bytes, allocate):
		return isNeeded || !h.isThrashing.Load() || !h.isThrashing.Swap(false)
	case h.awaitSnapshot(int64(bytes), int64(bytes)) && h.tryAllocate(bytes, allocate):
		return true
	case !isNeeded:
		return false
	case isApplier && h.awaitDisk():
		return false
	case isApplier && h.awaitLongReads(bytes, allocate):
		return true
	case isApplier && h.mayRefuse():
		return false
	case h.isOverdrawn.Load() && int64(bytes) <= h.marginBytes(): // a long one could end the node
		return false
	case h.await(bytes, allocate):
		return true
	}
	h.overdraw()
	return false
}

// BeginLongRead is for the reader of a view in its own goroutine. It has no share. So it must end soon while IsShort,
// or when OnExhausted tells it to. It must not need the applier for that.
func (h *Heap) BeginLongRead() (end func()) {
	h.longReads.Add(1)
	return func() {
		if h.longReads.Add(-1) == 0 {
			h.hasHungReader.Store(false)
		}
	}
}

// MaxLongReads returns how many readers may run side by side. Each one allocates a little before it asks for room, and
// the margin of the heap must hold that.
func (h *Heap) MaxLongReads() int {
	if h.plan.HeapBytes == 0 {
		return math.MaxInt
	}
	return cap(h.gates.turns)
}

// awaitLongReads lets the applier wait for room while long reads run. Their memory will soon be free, so the node must
// not pass its limit for it. No other long read can begin meanwhile, because the applier begins them.
func (h *Heap) awaitLongReads(bytes int, allocate func()) (fits bool) {
	if h.longReads.Load() == 0 || h.hasHungReader.Load() {
		return false
	}
	fits = h.awaitWhile(max(bytes, 1), allocate, func(waited time.Duration) bool {
		h.hasHungReader.Store(waited >= maxLongReadWait && h.longReads.Load() > 0)
		return h.longReads.Load() > 0 && waited < maxLongReadWait
	})
	return fits || h.tryAllocate(bytes, allocate) // the last reader may have ended during the last collection
}

// CollectIfFull is for work that makes garbage faster than the collector frees it by itself. A heap may stay above its
// limit. Then a collection for each piece of garbage would stop the very work that frees memory.
func (h *Heap) CollectIfFull() {
	if h.runtime == nil {
		return
	}
	usage := h.usage()
	if usage.UsedBytes > h.mostBytes() && usage.UsedBytes-usage.NeededBytes > h.marginBytes()/2 {
		h.tryAllocate(0, func() {})
	}
}

// OnOverdraft makes the applier call await before it passes the limit of the heap. That should wait while the disk
// takes no values, and report whether it has waited. Call OnOverdraft before the applier runs.
func (h *Heap) OnOverdraft(await func() bool) { h.awaitDisk = await }

// OnAsked makes the applier call asked after each request for memory that it cannot do without. asked may panic.
// mayRefuse reports whether asked ends the command if it has no room; nobody else has to let go for such a command.
// Call OnAsked before the applier runs.
func (h *Heap) OnAsked(asked func(bytes int, fits bool), mayRefuse func() bool) {
	h.asked, h.mayRefuse = asked, mayRefuse
}

// HasRoom reports whether so many more bytes leave the heap half of its room for garbage. It is for work that may be
// refused, and that allocates more than it knows, such as a write that must still be undone. It does not wait.
func (h *Heap) HasRoom(bytes int) bool {
	return h.tryAllocate(bytes+int(h.plan.GarbageBytes()/2), nil)
}

// StillLacksRoom reports whether the heap would be over its limit with so many more bytes. The applier calls it while
// it is stuck. It answers late batches meanwhile, so it counts as running.
func (h *Heap) StillLacksRoom(bytes int) bool {
	h.poolCalls.Add(1)
	return !h.prepare(nil, bytes, false, nil)
}

// Allocate is make for bytes in flight. It may wait for the applier, but not for ever: this very allocation may be
// needed to commit earlier entries.
func (h *Heap) Allocate(bytes int) []byte {
	if b := h.AllocateIfFits(bytes); b != nil {
		return b
	}
	return make([]byte, bytes)
}

// AllocateForClient is Allocate for the buffer of a client. After a wait in vain, only an open client gets its buffer,
// and only within the share of all clients. Otherwise the result is nil. No limit counts a closed client.
func (h *Heap) AllocateForClient(bytes int, isClosed func() bool) (b []byte) {
	if bytes < LongBytes {
		return make([]byte, bytes)
	}
	allocate := func() { b = make([]byte, bytes) }
	fits := h.tryAllocate(bytes, allocate) || h.awaitForClient(bytes, allocate, isClosed)
	if !fits && int64(bytes) <= h.InFlightBytes() && !isClosed() {
		allocate()
	}
	return b
}

// awaitForClient is await for somebody whom the applier does not need. The values have borrowed the share of clients. A
// wait is not in vain while they give it back, by a spill or by the progress of a snapshot.
func (h *Heap) awaitForClient(bytes int, allocate func(), isClosed func() bool) (fits bool) {
	var progress uint64
	var progressAt time.Duration
	return h.awaitWhile(bytes, allocate, func(waited time.Duration) bool {
		if now := h.spillReports.Load() + uint64(h.snapshotBytes.Load()); now != progress {
			progress, progressAt = now, waited
		}
		return waited < min(progressAt+maxWait, maxClientWait) && !isClosed()
	})
}

// AllocateIfFits is Allocate for work that may fail. It returns nil if it has waited in vain.
func (h *Heap) AllocateIfFits(bytes int) (b []byte) {
	allocate := func() { b = make([]byte, bytes) }
	if bytes < LongBytes {
		allocate()
	} else if !h.tryAllocate(bytes, allocate) {
		h.await(bytes, allocate)
	}
	return b
}

// AwaitRoom is Allocate for a caller that allocates by itself. It returns false if it has waited in vain.
func (h *Heap) AwaitRoom(bytes int) (fits bool) {
	return h.tryAllocate(bytes, func() {}) || h.await(bytes, func() {})
}

// AwaitRoomForClient is AwaitRoom with the wait of AllocateForClient.
func (h *Heap) AwaitRoomForClient(bytes int, isClosed func() bool) (fits bool) {
	return h.tryAllocate(bytes, func() {}) || h.awaitForClient(bytes, func() {}, isClosed)
}

// IsWithinMargin reports whether an allocation is so small that the node survives it without room.
func (h *Heap) IsWithinMargin(bytes int) bool { return int64(bytes) <= h.marginBytes() }

// await repeats tryAllocate while values are spilled, replies leave, and holders let go.
func (h *Heap) await(bytes int, allocate func()) (fits bool) {
	return h.awaitWhile(bytes, allocate, func(waited time.Duration) bool { return waited < maxWait })
}

func (h *Heap) awaitWhile(bytes int, allocate func(), goesOn func(waited time.Duration) bool) (fits bool) {
	h.wantedBytes.Add(int64(bytes))
	defer h.wantedBytes.Add(-int64(bytes))
	for began := time.Now(); !fits && goesOn(time.Since(began)); {
		if !h.askOthers(time.Since(began) >= holderGrace) {
			return false
		}
		time.Sleep(waitPause)
		fits = h.tryAllocate(bytes, allocate)
	}
	return fits
}

func (h *Heap) askOthers(isExhausted bool) (isRunning bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wakeOthers(isExhausted)
	return h.spill != nil
}

// wakeOthers asks the applier to spill, and the holders to let go if the heap is exhausted.
func (h *Heap) wakeOthers(isExhausted bool) {
	if h.spill != nil {
		h.spill()
	}
	if isExhausted {
		for letGo := range h.holders {
			go (*letGo)()
		}
	}
}

// tryAllocate holds the lock during the allocation. Otherwise several would count on the same room. If allocate
// is nil, no allocation follows, so nothing is reserved.
func (h *Heap) tryAllocate(bytes int, allocate func()) (fits bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if allocate == nil {
		return h.makeRoom(int64(bytes))
	}
	needsReservation := h.runtime != nil && int64(bytes) > h.marginBytes()
	if needsReservation {
		h.awaitReserved(int64(bytes))
	}
	if !h.makeRoom(int64(bytes)) {
		return false
	}
	if needsReservation {
		h.reservations++
		h.newest = reservation{earlierUntilBytes: h.reservedUntilBytes}
		h.reservedUntilBytes = max(h.reservedUntilBytes, h.usage().AllocatedBytes) + int64(bytes)
	}
	allocate()
	return true
}

// awaitReserved waits until the heap shows what others have reserved, unless there is room for all. A command
// allocates only after MakeRoom has returned, and several commands run at once. The wait is short, because a command
// may ask for more than it takes. It releases the lock meanwhile, so short allocations go on. If another waiter gets
// the room, the wait begins again. Otherwise all would count on the same room.
func (h *Heap) awaitReserved(bytes int64) {
	awaited, pauses := h.reservations, 0
	for range maxWait / reservationPause {
		if h.reservations != awaited {
			awaited, pauses = h.reservations, 0
		}
		if pauses == maxReservationPauses {
			h.reservedUntilBytes, h.newest = 0, reservation{}
			return
		}
		usage := h.usage()
		reservedBytes := h.reservedUntilBytes - usage.AllocatedBytes
		if reservedBytes <= h.marginBytes() || usage.UsedBytes+reservedBytes+bytes <= h.mostBytes() {
			return
		}
		h.mu.Unlock()
		time.Sleep(reservationPause)
		h.mu.Lock()
		pauses++
	}
}

// makeRoom may wait for a garbage collection. The runtime begins one only after an allocation, and
// what the cache has dropped is free only then. That is too late for an allocation that passes the limit.
func (h *Heap) makeRoom(bytes int64) (fits bool) {
	if h.measure(0)+bytes <= h.mostBytes() || h.runtime == nil {
		return true
	}
	h.fitCache(bytes)
	for {
		h.runtime.Collect()
		cachedBytes := h.cacheBytes()
		if h.measure(bytes) <= h.plan.HeapBytes {
			return true
		}
		if h.cacheBytes() >= cachedBytes {
			return false
		}
	}
}

// mostBytes is the limit with the margin that the runtime needs to keep it.
func (h *Heap) mostBytes() int64   { return h.plan.HeapBytes + h.marginBytes() }
func (h *Heap) marginBytes() int64 { return h.plan.GarbageBytes() / 4 }

// measure returns the size of the heap with its garbage and an allocation. After a collection it gives the pool a
// new size.
func (h *Heap) measure(bytes int64) (usedBytes int64) {
	var usage heap.Usage
	if h.runtime != nil {
		usage = h.usage()
	}
	if h.snapshots.Load() > 0 {
		h.snapshotCycle = usage.Cycle + 1
	}
	if usage.Cycle != h.cycle {
		h.cycle, h.newBytes, h.gapBytes = usage.Cycle, 0, usage.GapBytes/2
		h.gaps.note(usage, h.plan.HeapBytes)
		h.resize(h.plan.HeapBytes - h.plan.GarbageBytes() - usage.NeededBytes)
	}
	h.fitCache(bytes)
	return usage.UsedBytes + bytes
}

func (h *Heap) resize(freeBytes int64) {
	h.poolBytes = h.pageBytes.Load() + h.cacheBytes() + freeBytes
	isExhausted := h.spareBytes() < -h.plan.GarbageBytes()
	if h.cycle > h.snapshotCycle || isExhausted { // no spill frees a page that a snapshot still needs
		h.maxPageBytes.Store(min(h.poolBytes-h.plan.MinCacheBytes(), h.plan.MaxPageBytes()))
	}
	h.isExhausted.Store(isExhausted)
	h.isThrashing.Store(h.spareBytes() < -h.plan.GarbageBytes()*2/3)
	if h.spareBytes() < 0 {
		h.wakeOthers(isExhausted && h.isOverdrawn.Load()) // no wait would ask the holders now
	}
	if isExhausted && !h.isOverdrawn.Load() {
		h.beginShortage()
	}
}

// headroomBytes returns what the cache leaves for garbage besides the plan, because a collection takes time for each
// page.
func (h *Heap) headroomBytes() int64 {
	return min(h.pageBytes.Load()/pagesPerGarbage, h.plan.GarbageBytes())
}

// spareBytes returns the part of the pool that the cache can give.
func (h *Heap) spareBytes() int64 { return h.poolBytes - h.pageBytes.Load() - h.plan.MinCacheBytes() }

func (h *Heap) cacheBytes() int64 {
	if h.cache == nil {
		return 0
	}
	return h.cache.CacheBytes()
}

// fitCache gives the cache what the pages and an allocation leave of the pool.
func (h *Heap) fitCache(bytes int64) {
	if h.cache != nil {
		leftBytes := max(bytes, h.wantedBytes.Load(), h.headroomBytes())
		h.cache.SetCacheBytes(h.plan.MinCacheBytes() + max(0, h.spareBytes()-leftBytes))
	}
}

// BeginSnapshot is called when a snapshot has taken its view. It must call SnapshotWrote for each piece, and end when
// it holds no more pages. It must not wait for the applier meanwhile.
func (h *Heap) BeginSnapshot() (end func()) {
	h.snapshots.Add(1)
	return sync.OnceFunc(func() { h.snapshots.Add(-1) })
}

// SnapshotWrote counts a piece of a snapshot.
func (h *Heap) SnapshotWrote(bytes int64) { h.snapshotBytes.Add(bytes) }

// awaitSnapshot lets a snapshot make up for takenBytes, while the pool has no room for wantedBytes. Each wait is short,
// so writes slow down and do not stop.
func (h *Heap) awaitSnapshot(takenBytes, wantedBytes int64) (hasWaited bool) {
	until := h.snapshotBytes.Load() + snapshotPace*takenBytes
	for h.snapshots.Load() > 0 && h.snapshotBytes.Load() < until && h.lacks(wantedBytes) {
		time.Sleep(snapshotPause)
		hasWaited = true
	}
	return hasWaited
}

// lacks leaves a margin, because copies go on while writes slow down.
func (h *Heap) lacks(bytes int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.measure(0)
	spareBytes := h.spareBytes()
	spareBytes = min(spareBytes, spareBytes+h.gapBytes-h.newBytes-h.plan.GarbageBytes())
	return h.runtime != nil && spareBytes < bytes
}
