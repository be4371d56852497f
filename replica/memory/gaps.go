package memory

import (
	"slices"
	"sync/atomic"

	"redoubt/internal/heap"
)

// A defragmentation is due when the heap is more than half full, and its gaps take 1/gapDivisor of it. They must have
// grown by half of that since the last one, because some gaps do not belong to the keyspace.
const gapDivisor = 6

// gapWatch decides when the keyspace must defragment itself.
type gapWatch struct {
	recentBytes [4]int64 // each collection also leaves gaps that are soon used again, so the least of these counts
	notes       int
	leastBytes  int64 // since the last defragmentation began
	isDue       atomic.Bool
}

// note is called after each collection, by one goroutine at a time.
func (w *gapWatch) note(usage heap.Usage, heapBytes int64) {
	w.notes++
	w.recentBytes[w.notes%len(w.recentBytes)] = usage.GapBytes
	gapBytes, dueBytes := slices.Min(w.recentBytes[:]), heapBytes/gapDivisor
	w.leastBytes = min(w.leastBytes, gapBytes)
	if usage.NeededBytes > heapBytes/2 && gapBytes > max(dueBytes, w.leastBytes+dueBytes/2) {
		w.leastBytes = gapBytes
		w.isDue.Store(true)
	}
}

// wantsDefrag implements fsm.Budget.WantsDefrag.
func (w *gapWatch) wantsDefrag() bool { return w.isDue.Load() && w.isDue.Swap(false) }
