package memory

import (
	"sync"
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/internal/heap"
)

// Runtime measures and limits the heap of a process that has only one node. See heap.Runtime.
type Runtime interface {
	Usage() heap.Usage
	Collect()
	AfterCollection(f func())
	SetLimit(bytes int64)
}

// Cache has the cold values that are in memory.
type Cache interface {
	CacheBytes() int64
	SetCacheBytes(maxBytes int64)
}

// Applier is what a Heap needs of the goroutine that changes the keyspace.
type Applier struct {
	// Spill must make the applier spill values soon, and must not block.
	Spill func()
	// AwaitDisk is called before the applier passes the limit. It waits while the disk takes no values, and reports
	// whether it has waited.
	AwaitDisk func() bool
	// Asked is called after each request for memory that the applier cannot do without. It may panic.
	Asked func(bytes int, fits bool)
	// MayRefuse reports whether Asked ends the command if it has no room. Nobody has to let go for such a command.
	MayRefuse func() bool
}

// Limits is what the container leaves for the heap.
type Limits struct {
	PlanBytes   int64 // the heap of the plan
	LeftBytes   int64 // what other programs and the kernel leave at the moment
	SocketBytes int64 // what the kernel has in the buffers of sockets
}

const (
	// LongBytes is the shortest allocation that waits for room.
	LongBytes = 512 << 10
	// pagesPerGarbage is as in tuning.PaceGC.
	pagesPerGarbage = 8
	// limitSteps: the limit moves by such parts of the plan, because each change stops all goroutines for a moment.
	limitSteps = 128
)

// Heap gives out the memory of one node. All methods are safe for concurrent use.
type Heap struct {
	Input Input
	Views Views

	runtime Runtime // nil: the pool keeps its first size, and all allocations fit
	plan    atomic.Pointer[fsm.MemoryPlan]
	applier atomic.Pointer[Applier] // nil: the node does not run

	limitBytes            atomic.Int64 // HeapBytes of the plan, or less while others need memory
	socketBytes           atomic.Int64
	keyBytes, pinnedBytes atomic.Int64 // the limit of the keys in the cluster, and what they take
	pageBytes             atomic.Int64 // of the keyspace
	maxPageBytes          atomic.Int64

	guard
	gates gates
	gaps  gapWatch

	mu            sync.Mutex
	cache         Cache  // nil before UseCache
	otherBytes    int64  // that the newest collection has left besides the pages and the cache
	gapBytes      int64  // that new pages can use besides the pool, about
	newBytes      int64  // that the keyspace has allocated since that collection
	cycle         uint64 // the number of that collection
	snapshotCycle uint64 // the newest one that may have seen the pages of a snapshot
	promise       promise
}

// promise is the room that was given for long allocations which the heap may not show yet. They follow at once, so a
// collection outlasts them.
type promise struct {
	untilBytes        int64          // heap.Usage.AllocatedBytes after these allocations
	earlierUntilBytes int64          // the same without the newest one
	newest            *fsm.Requester // nil: not known
}

// NewHeap returns the Heap of a node with so many bytes; 0: there is no limit. runtime may be nil.
func NewHeap(heapBytes int64, runtime Runtime) *Heap {
	h, plan := &Heap{}, fsm.PlanMemory(heapBytes)
	if heapBytes > 0 {
		h.runtime = runtime
	}
	h.plan.Store(&plan)
	h.limitBytes.Store(heapBytes)
	h.maxPageBytes.Store(plan.Budget().PoolBytes)
	h.otherBytes = heapBytes - plan.GarbageBytes() - plan.Budget().PoolBytes // until the first collection
	h.holders = map[*func()]bool{}
	h.gates.turns = make(chan struct{}, max(minTurns, h.marginBytes()/turnBytes))
	h.gates.open = map[*Gate]struct{}{}
	h.Input.heap = h
	h.Views.init(h)
	return h
}

// Plan returns the plan of this node for keys at their limit. It changes with the limit of the container.
func (h *Heap) Plan() fsm.MemoryPlan { return *h.plan.Load() }

// NoteKeys records the limit of the keys in the cluster, and what they take.
func (h *Heap) NoteKeys(keyBytes, pinnedBytes int64) {
	h.keyBytes.Store(keyBytes)
	h.pinnedBytes.Store(pinnedBytes)
}

// Shares returns the plans for the present keys: of this node, and of the smallest member. HeapBytes is 0 in a plan
// without a limit, or if the members are not known.
func (h *Heap) Shares() (own, least fsm.MemoryPlan) {
	pinnedBytes := h.pinnedBytes.Load()
	return h.Plan().WithKeys(pinnedBytes), fsm.PlanForKeys(h.keyBytes.Load()).WithKeys(pinnedBytes)
}

// SetLimits makes the heap give way to others in its container, as far as the keys allow.
func (h *Heap) SetLimits(l Limits) {
	if h.runtime == nil {
		return
	}
	plan := fsm.PlanMemory(l.PlanBytes)
	stepBytes := max(1, plan.HeapBytes/limitSteps)
	lackingBytes := max(0, plan.HeapBytes-max(l.LeftBytes, plan.WithKeys(h.pinnedBytes.Load()).LeastHeapBytes()))
	limitBytes := plan.HeapBytes - (lackingBytes+stepBytes-1)/stepBytes*stepBytes
	h.plan.Store(&plan)
	h.socketBytes.Store(l.SocketBytes)
	if h.limitBytes.Swap(limitBytes) != limitBytes {
		h.mu.Lock()
		h.resize()
		h.fitCache(0)
		h.mu.Unlock()
		h.Input.checkLimit()
	}
	h.runtime.SetLimit(limitBytes)
	if l.LeftBytes < limitBytes && l.SocketBytes > 0 { // the heap has nothing more to give, but clients may
		h.askOthers(true)
	}
}

// UseCache makes the keyspace of a store share the pool with a cache.
func (h *Heap) UseCache(store *fsm.Config, c Cache) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cache, store.Budget, store.MakeRoom = c, h.Plan().Budget(), h.MakeRoom
	store.AwaitFree = func(bytes int) bool { return h.findRoom(request{bytes: int64(bytes)}, true) }
	if h.Plan().HeapBytes > 0 {
		store.Budget.Pool, store.Budget.Collect, store.Budget.WantsDefrag = h.pool, h.spilled, h.gaps.wantsDefrag
	}
}

// Watch follows the garbage collections until stop is called. Call it before the applier runs.
func (h *Heap) Watch(a Applier) (stop func()) {
	h.applier.Store(&a)
	if h.runtime != nil {
		h.runtime.AfterCollection(func() { go h.collected() })
	}
	return func() { h.applier.Store(nil) }
}

func (h *Heap) collected() {
	if h.applier.Load() == nil {
		return
	}
	h.runtime.AfterCollection(func() { go h.collected() })
	h.mu.Lock()
	h.measure(0)
	h.mu.Unlock()
	h.Views.wakeWriters()
}

// pool implements fsm.Budget.Pool.
func (h *Heap) pool(pageBytes, newBytes int64) int64 {
	h.pageBytes.Store(pageBytes)
	h.signsOfLife.Add(1)
	if newBytes > 0 {
		h.mu.Lock()
		h.newBytes += newBytes
		h.mu.Unlock()
		h.Views.awaitSnapshot(newBytes, 0)
		h.findRoom(request{}, true)
	}
	return h.maxPageBytes.Load() - h.wantedBytes.Load()
}

// spilled implements fsm.Budget.Collect.
func (h *Heap) spilled() {
	h.spills.Add(1)
	h.HasRoom(0)
}

// request asks for room.
type request struct {
	bytes     int64
	allocates bool           // otherwise the bytes only have to be free
	who       *fsm.Requester // nil: the applier, or not known
}

// MakeRoom implements fsm.Config.MakeRoom. Only the applier and the readers of views call it.
func (h *Heap) MakeRoom(who *fsm.Requester, bytes int, isNeeded bool) (fits bool) {
	return h.findRoom(request{bytes: int64(bytes), who: who, allocates: true}, isNeeded)
}

func (h *Heap) findRoom(r request, isNeeded bool) (fits bool) {
	fits = h.tryRoom(r) || h.Views.awaitSnapshot(r.bytes, r.bytes) && h.tryRoom(r)
	a := h.applier.Load()
	if !isNeeded || a == nil {
		return fits
	}
	isApplier := r.who == nil || !r.who.IsView
	switch {
	case fits, isApplier && a.AwaitDisk():
	case isApplier && h.Views.longReads.Load() > 0: // their memory will soon be free
		fits = h.await(r, nil)
	case isApplier && a.MayRefuse():
	case h.isOverdrawn.Load() && r.bytes <= h.marginBytes(): // a long one could end the node
	default:
		fits = h.await(r, nil)
	}
	if isApplier {
		a.Asked(int(r.bytes), fits)
	}
	return fits
}

// HasRoom reports whether so many more bytes fit. It may drop values from the cache and collect garbage, but it waits
// for nobody. Work that makes garbage faster than the collector frees it by itself calls HasRoom(0).
func (h *Heap) HasRoom(bytes int) bool {
	h.signsOfLife.Add(1)
	return h.tryRoom(request{bytes: int64(bytes)})
}

// AwaitRoom is called before an allocation. It returns false if it has waited in vain, or if canceled was closed.
// A short allocation never waits.
func (h *Heap) AwaitRoom(bytes int, canceled <-chan struct{}) (fits bool) {
	r := request{bytes: int64(bytes), allocates: true}
	return bytes < LongBytes || h.tryRoom(r) || h.await(r, canceled)
}

// tryRoom may wait for a garbage collection. The runtime begins one only after an allocation, and what the cache has
// dropped is free only then. That is too late for an allocation that passes the limit.
func (h *Heap) tryRoom(r request) (fits bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.who != nil && r.who == h.promise.newest { // it has taken what it needed, which may be less
		h.promise = promise{untilBytes: h.promise.earlierUntilBytes}
	}
	usage := h.measure(0)
	if h.runtime == nil || h.grant(r, usage, h.mostBytes()) {
		return true
	}
	// A heap may stay above its limit. Then a collection for each piece of garbage would stop all work.
	hasLittleGarbage := usage.UsedBytes-usage.NeededBytes < h.marginBytes()/2
	if r.bytes == 0 && hasLittleGarbage && usage.NeededBytes > h.limitBytes.Load() {
		return false
	}
	h.fitCache(r.bytes)
	for {
		cachedBytes := h.cacheBytes()
		if h.grant(r, h.collect(r.bytes), h.limitBytes.Load()) {
			return true
		}
		if h.cacheBytes() >= cachedBytes {
			return false
		}
	}
}

// grant reports whether a request keeps the heap within maxBytes. The caller holds h.mu, as for the following methods.
func (h *Heap) grant(r request, usage heap.Usage, maxBytes int64) bool {
	promisedBytes := max(0, h.promise.untilBytes-usage.AllocatedBytes)
	if usage.UsedBytes+promisedBytes+r.bytes > maxBytes {
		return false
	}
	if r.allocates && r.bytes >= LongBytes { // or several would count on the same room
		h.promise = promise{usage.AllocatedBytes + promisedBytes + r.bytes, h.promise.untilBytes, r.who}
	}
	return true
}

func (h *Heap) collect(wantedBytes int64) heap.Usage {
	h.runtime.Collect()
	h.promise = promise{}
	return h.measure(wantedBytes)
}

// mostBytes is the limit with the margin that the runtime needs to keep it.
func (h *Heap) mostBytes() int64   { return h.limitBytes.Load() + h.marginBytes() }
func (h *Heap) marginBytes() int64 { return h.plan.Load().MarginBytes() }

// measure gives the pool a new size after a collection, and makes the cache leave wantedBytes.
func (h *Heap) measure(wantedBytes int64) (usage heap.Usage) {
	if h.runtime != nil {
		usage = h.runtime.Usage()
	}
	if h.Views.snapshots.Load() > 0 {
		h.snapshotCycle = usage.Cycle + 1
	}
	if usage.Cycle != h.cycle {
		h.cycle, h.newBytes, h.gapBytes = usage.Cycle, 0, usage.GapBytes/2
		h.otherBytes = usage.NeededBytes - h.pageBytes.Load() - h.cacheBytes()
		h.gaps.note(usage, h.Plan().HeapBytes)
		h.resize()
	}
	h.fitCache(wantedBytes)
	return usage
}

// resize sets the limit of the pages. What the heap has given to others comes out of them, and not out of the shares
// of commands and clients.
func (h *Heap) resize() {
	plan, spareBytes := h.Plan(), h.spareBytes()
	isExhausted := spareBytes < -plan.GarbageBytes()
	if h.cycle > h.snapshotCycle || isExhausted { // no spill frees a page that a snapshot still needs
		givenBytes := plan.HeapBytes - h.limitBytes.Load()
		h.maxPageBytes.Store(min(h.pageBytes.Load()+spareBytes, plan.MaxPageBytes()-givenBytes))
	}
	if spareBytes < 0 {
		h.askOthers(isExhausted && h.isOverdrawn.Load()) // no wait would ask the holders now
	}
	if isExhausted && !h.isOverdrawn.Load() {
		h.Input.beginShortage()
	}
}

// spareBytes returns the part of the pool that the cache can give.
func (h *Heap) spareBytes() int64 {
	plan := h.plan.Load()
	poolBytes := h.limitBytes.Load() - plan.GarbageBytes() - h.otherBytes
	return poolBytes - h.pageBytes.Load() - plan.MinCacheBytes()
}

func (h *Heap) cacheBytes() int64 {
	if h.cache == nil {
		return 0
	}
	return h.cache.CacheBytes()
}

// fitCache gives the cache what the pages and an allocation leave of the pool. It leaves more room for garbage if there
// are many pages, because a collection takes time for each.
func (h *Heap) fitCache(bytes int64) {
	if h.cache != nil {
		plan := h.plan.Load()
		headroomBytes := min(h.pageBytes.Load()/pagesPerGarbage, plan.GarbageBytes())
		leftBytes := max(bytes, h.wantedBytes.Load(), headroomBytes)
		h.cache.SetCacheBytes(plan.MinCacheBytes() + max(0, h.spareBytes()-leftBytes))
	}
}
