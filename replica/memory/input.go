package memory

import "sync/atomic"

// recoveryBytes is the room with which a shortage ends, so that the next one does not follow at once.
const recoveryBytes = 4 << 20

// Input holds clients back while the heap is over its limit.
//
// Clients allocate in many places and in small pieces. A burst of them fills the heap faster than a collection can
// show it. So they report about how much they allocate, and Input looks at the real size after each LongBytes. If that
// is over the limit, a shortage begins: the node takes no new input until the guard has made room.
type Input struct {
	heap *Heap

	uncheckedBytes atomic.Int64
	groupBytes     atomic.Int64                  // of the callers that Admit has let go on together
	shortage       atomic.Pointer[chan struct{}] // nil: there is none
}

// Allocated reports memory of a client. An estimate is enough. It does not block.
func (in *Input) Allocated(bytes int) {
	if in.heap.runtime == nil || in.uncheckedBytes.Add(int64(bytes)) < LongBytes {
		return
	}
	in.uncheckedBytes.Store(0)
	in.checkLimit()
}

func (in *Input) checkLimit() (freeBytes int64) {
	freeBytes = in.heap.limitBytes.Load() - in.heap.runtime.Usage().UsedBytes
	if freeBytes < 0 {
		in.beginShortage()
	}
	return freeBytes
}

// Shortage returns nil if the node takes new input. Otherwise the channel is closed when it does so again.
func (in *Input) Shortage() (ended <-chan struct{}) {
	if shortage := in.shortage.Load(); shortage != nil {
		return *shortage
	}
	return nil
}

// Admit waits until there is no shortage, and calls Allocated. It returns false if canceled was closed first.
//
// The callers that have waited go on in groups, each of which begins the next shortage. The size of the heap would show
// them too late, because the collector stops them all before their allocations.
func (in *Input) Admit(bytes int, canceled <-chan struct{}) (isAdmitted bool) {
	hasWaited := false
	for ended := in.Shortage(); ended != nil; ended = in.Shortage() {
		select {
		case <-ended:
			hasWaited = true
		case <-canceled:
			return false
		}
	}
	if hasWaited {
		in.groupBytes.Add(int64(bytes))
	}
	if in.groupBytes.Load() > in.heap.marginBytes() {
		in.beginShortage()
	}
	in.Allocated(bytes)
	return true
}

func (in *Input) beginShortage() {
	ended := make(chan struct{})
	if !in.shortage.CompareAndSwap(nil, &ended) {
		return
	}
	go func() {
		in.awaitRecovery()
		in.shortage.Store(nil)
		close(ended)
	}()
}

// awaitRecovery does not return while the heap is over its limit and the applier is blocked, for example by a stalled
// disk. No command could free memory then, and even a closed connection keeps its request.
func (in *Input) awaitRecovery() {
	h := in.heap
	if in.groupBytes.Swap(0) > h.marginBytes() {
		h.runtime.Collect()
	}
	recovery, signsOfLife := request{bytes: recoveryBytes}, h.signsOfLife.Load()
	if h.tryRoom(recovery) || !h.isOverdrawn.Load() && h.await(recovery, nil) {
		return
	}
	h.askOthers(true)
	h.gates.closeAbove(h.Plan().InFlightBytes)
	for h.applier.Load() != nil && h.signsOfLife.Load() == signsOfLife && h.runtime.Usage().UsedBytes > h.mostBytes() {
		h.await(recovery, nil)
	}
}
