package memory

import (
	"sync"
	"sync/atomic"

	"redoubt/fsm"
)

// While memory is short, a snapshot must write snapshotPace bytes for each byte that the keyspace allocates.
const snapshotPace = 16

// Views knows the readers of old states. They hold the pages that writes have replaced since, and have no share for
// them. It implements fsm.IdleViews.
type Views struct {
	heap *Heap

	longReads     atomic.Int64 // that run
	snapshots     atomic.Int64 // that run
	snapshotBytes atomic.Int64 // that all of them have written

	pacing sync.Mutex
	moved  sync.Cond // a snapshot has written a piece or ended, or a collection has ended

	mu   sync.Mutex
	idle map[*fsm.Settled]bool
}

func (v *Views) init(h *Heap) {
	v.heap, v.moved.L, v.idle = h, &v.pacing, map[*fsm.Settled]bool{}
	h.OnExhausted(v.dropIdle)
}

// BeginLongRead is for a reader in its own goroutine. It must end soon while Heap.IsShort, or when Heap.OnExhausted
// tells it to. It must not need the applier for that.
func (v *Views) BeginLongRead() (end func()) {
	v.longReads.Add(1)
	return func() { v.longReads.Add(-1) }
}

// MaxLongReads returns how many readers may run side by side. Each one allocates a little before it asks for room, and
// the margin of the heap must hold that.
func (v *Views) MaxLongReads(processors int) int {
	if v.heap.Plan().HeapBytes == 0 {
		return processors
	}
	return min(processors, cap(v.heap.gates.turns))
}

// BeginSnapshot is called when a snapshot has taken its view. It must call SnapshotWrote for each piece, and end when
// it holds no more pages. It must not wait for the applier meanwhile.
func (v *Views) BeginSnapshot() (end func()) {
	v.snapshots.Add(1)
	return sync.OnceFunc(func() {
		v.snapshots.Add(-1)
		v.wakeWriters()
	})
}

// SnapshotWrote counts a piece of a snapshot.
func (v *Views) SnapshotWrote(bytes int64) {
	v.snapshotBytes.Add(bytes)
	v.wakeWriters()
}

func (v *Views) wakeWriters() {
	v.pacing.Lock()
	defer v.pacing.Unlock()
	v.moved.Broadcast()
}

// awaitSnapshot lets a snapshot make up for takenBytes, while the pool has no room for wantedBytes. Random writes copy
// all pages within moments, and a spill would free nothing, because the snapshot still holds the page. Each wait is
// short, so writes slow down and do not stop.
func (v *Views) awaitSnapshot(takenBytes, wantedBytes int64) (hasWaited bool) {
	until := v.snapshotBytes.Load() + snapshotPace*takenBytes
	v.pacing.Lock()
	defer v.pacing.Unlock()
	for v.snapshots.Load() > 0 && v.snapshotBytes.Load() < until && v.heap.lacks(wantedBytes) {
		v.moved.Wait()
		hasWaited = true
	}
	return hasWaited
}

// lacks leaves a margin, because copies go on while writes slow down.
func (h *Heap) lacks(bytes int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.measure(0)
	spareBytes := h.spareBytes() + min(0, h.gapBytes-h.newBytes-h.Plan().GarbageBytes())
	return h.runtime != nil && spareBytes < bytes
}

// Add implements fsm.IdleViews.
func (v *Views) Add(settled *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.idle[settled] = true
}

// Remove implements fsm.IdleViews.
func (v *Views) Remove(settled *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.idle, settled)
}

// dropIdle leaves the replies of writes their share of the heap, like the buffers of clients.
func (v *Views) dropIdle() {
	own, _ := v.heap.Shares()
	keptReplyBytes := own.InFlightBytes
	v.mu.Lock()
	defer v.mu.Unlock()
	for settled := range v.idle {
		if bytes := int64(settled.ReplyBytes()); bytes > 0 && bytes <= keptReplyBytes {
			keptReplyBytes -= bytes
			continue
		}
		settled.DropView()
		delete(v.idle, settled)
	}
}
