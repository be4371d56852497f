package memory

import (
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/heap"
)

// Clients allocate in many places and in small pieces. A burst of them fills the heap faster than a collection can
// show it. So they report about how much they allocate, and the Heap looks at its real size after each LongBytes. If
// it is over its limit, a shortage begins: the node takes no new input until there is room. Meanwhile commands end,
// replies leave, values are spilled, and at last the largest holders are closed.

// recoveryBytes is the room with which a shortage ends, so that the next one does not follow at once.
const recoveryBytes = 4 << 20

// socketBytes is what the kernel charges to the container for an idle socket.
const socketBytes = 2 << 10

type backpressure struct {
	sockets        atomic.Int64
	uncheckedBytes atomic.Int64
	groupBytes     atomic.Int64                  // of the callers that Admit has let go on together
	shortage       atomic.Pointer[chan struct{}] // nil: there is none

	startsMu sync.Mutex
	starts   []func() // see Go; the first one is being admitted
}

// AddSockets changes the number of open connections.
func (h *Heap) AddSockets(n int64) { h.sockets.Add(n) }

// Sockets returns that number.
func (h *Heap) Sockets() int64 { return h.sockets.Load() }

// usage counts the sockets as a part of the heap.
func (h *Heap) usage() heap.Usage {
	usage, kernelBytes := h.runtime.Usage(), h.Sockets()*socketBytes
	usage.UsedBytes += kernelBytes
	usage.NeededBytes += kernelBytes
	return usage
}

// Allocated reports memory of a client. An estimate is enough. It does not block.
func (h *Heap) Allocated(bytes int) {
	if h.runtime == nil || h.uncheckedBytes.Add(int64(bytes)) < LongBytes {
		return
	}
	h.uncheckedBytes.Store(0)
	h.checkLimit()
}

func (h *Heap) checkLimit() (freeBytes int64) {
	freeBytes = h.plan.HeapBytes - h.usage().UsedBytes
	if freeBytes < 0 {
		h.beginShortage()
	}
	return freeBytes
}

// Shortage returns nil if the node takes new input. Otherwise the channel is closed when it does so again, at the
// latest after about maxWait if the applier runs.
func (h *Heap) Shortage() (ended <-chan struct{}) {
	if shortage := h.shortage.Load(); shortage != nil {
		return *shortage
	}
	return nil
}

// IsShort reports whether somebody waits for room, or has just done so in vain.
func (h *Heap) IsShort() bool { return h.wantedBytes.Load() > 0 || h.isOverdrawn.Load() }

// IsExhausted reports whether the newest collection has left the heap above its limit, even without the cache.
func (h *Heap) IsExhausted() bool { return h.isExhausted.Load() }

// IsBeyondPlan reports whether a wait for room has just failed, although the keyspace is within its shares. Then
// somebody holds more than the counts say.
func (h *Heap) IsBeyondPlan() bool {
	plan := h.plan.WithKeys(h.pinnedBytes.Load())
	shareBytes := plan.KeyBytes + plan.OverheadBytes + plan.ValueBytes
	return h.isOverdrawn.Load() && h.snapshots.Load() == 0 && h.pageBytes.Load() <= shareBytes
}

// IsFragmented reports whether a few objects keep much of the heap.
func (h *Heap) IsFragmented() bool {
	return h.runtime != nil && h.usage().GapBytes > 2*h.plan.HeapBytes/gapDivisor
}

// Admit waits until there is no shortage, and calls Allocated. It returns false if canceled was closed first.
//
// The callers that have waited go on in groups, each of which begins the next shortage. The size of the heap would show
// them too late, because the collector stops them all before their allocations.
func (h *Heap) Admit(bytes int, canceled <-chan struct{}) (isAdmitted bool) {
	hasWaited := false
	for ended := h.Shortage(); ended != nil; ended = h.Shortage() {
		select {
		case <-ended:
			hasWaited = true
		case <-canceled:
			return false
		}
	}
	if hasWaited {
		h.groupBytes.Add(int64(bytes))
	}
	if h.isGroupFull() {
		h.beginShortage()
	}
	h.Allocated(bytes)
	return true
}

func (h *Heap) isGroupFull() bool { return h.groupBytes.Load() > h.plan.GarbageBytes()/4 }

// Go runs f in a new goroutine after Admit. It does not block, and f has no stack while it waits.
func (h *Heap) Go(bytes int, f func()) {
	h.startsMu.Lock()
	defer h.startsMu.Unlock()
	h.starts = append(h.starts, func() {
		h.Admit(bytes, nil)
		running := make(chan struct{})
		go func() {
			close(running)
			f()
		}()
		<-running // or thousands would be admitted before the first has allocated
	})
	if len(h.starts) == 1 {
		go h.startAll()
	}
}

func (h *Heap) startAll() {
	h.startsMu.Lock()
	defer h.startsMu.Unlock()
	for len(h.starts) > 0 {
		start := h.starts[0]
		h.startsMu.Unlock()
		start()
		h.startsMu.Lock()
		h.starts[0], h.starts = nil, h.starts[1:]
	}
}

func (h *Heap) beginShortage() {
	ended := make(chan struct{})
	if !h.shortage.CompareAndSwap(nil, &ended) {
		return
	}
	go func() {
		h.endShortage()
		h.shortage.Store(nil)
		close(ended)
	}()
}

func (h *Heap) endShortage() {
	if h.isGroupFull() {
		h.runtime.Collect()
	}
	h.groupBytes.Store(0)
	poolCalls := h.poolCalls.Load()
	switch {
	case h.tryAllocate(recoveryBytes, func() {}):
		return
	case h.isOverdrawn.Load():
		h.askOthers(true)
	case !h.await(recoveryBytes, func() {}):
		h.overdraw()
		h.askOthers(true)
	}
	h.awaitApplier(poolCalls)
	if h.isOverdrawn.Load() && h.usage().UsedBytes > h.plan.HeapBytes {
		h.gates.closeAbove(h.plan.InFlightBytes)
	}
}

// awaitApplier extends a shortage while the heap is over its limit and the applier is blocked, for example by a stalled
// disk. No command could free memory then, and even a closed connection keeps its request.
func (h *Heap) awaitApplier(poolCalls uint64) {
	for pause := waitPause; h.usage().UsedBytes > h.mostBytes(); pause = min(2*pause, maxWait) {
		isRunning := h.askOthers(true)
		if !isRunning || h.poolCalls.Load() != poolCalls {
			return
		}
		time.Sleep(pause)
		h.tryAllocate(0, func() {})
	}
}

// overdraw is called after a wait in vain. For a while nobody waits again: perhaps only the end of a command can help,
// or a command that deletes.
func (h *Heap) overdraw() {
	h.isOverdrawn.Store(true)
	time.AfterFunc(2*maxWait, func() { h.isOverdrawn.Store(false) })
}
