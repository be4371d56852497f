package transfer

import (
	"redoubt/fsm"
	"redoubt/fsm/rdb"
)

// A replay at the first start of a node has only the memory of that node. What it reads from a file must fit
// beside the data. A short command or library of a file can also ask for any memory, so these run with the limits of a
// plan. The commands that the replay makes itself need little.

const (
	// commandCopies is how often a command is in memory on its way from a file into a store.
	commandCopies = 5
	// minSpareBytes is there beyond Capacity.PeakBytes.
	minSpareBytes = commandCopies * 4 << 20
	// planStepBytes keeps changes of the plan rare.
	planStepBytes = 2 << 20
)

func (p *process) setSpareBytes(peakBytes, usedBytes int64) {
	if peakBytes > 0 {
		p.spareBytes = max(peakBytes-usedBytes, minSpareBytes)
	}
}

func (p *process) fileLimits() rdb.Limits {
	return rdb.Limits{ItemBytes: p.spareBytes / commandCopies, GroupBytes: p.spareBytes / 2}
}

// checkMemory is called after each entry.
func (r *replay) checkMemory() error {
	usedBytes := r.store.HotBytes() + r.store.KeptBytes()
	r.limitAccesses(usedBytes)
	r.setSpareBytes(r.peakBytes, usedBytes+r.store.AccessTableBytes())
	if r.peakBytes > 0 && usedBytes > r.peakBytes || r.keysFillTheHeap() {
		fittingBytes := min(usedBytes, r.peakBytes)
		return refuse("the data needs more than %s of memory: give the node more", megabytes(fittingBytes))
	}
	return nil
}

// keysFillTheHeap measures only above the limit for keys. Below it, the plan has room for the errors of the estimate.
func (r *replay) keysFillTheHeap() bool {
	pinnedBytes := r.store.PinnedBytes()
	hasGrown := pinnedBytes >= r.measuredBytes+planStepBytes
	if r.isHeapFull == nil || !hasGrown || !isFarAbove(pinnedBytes, r.maxPinnedBytes) {
		return false
	}
	r.measuredBytes = pinnedBytes
	return r.isHeapFull()
}

// limitAccesses drops the hints for LRU and LFU if the data need their memory. It drops all of them, because a key
// without a hint counts as just used.
func (r *replay) limitAccesses(usedBytes int64) {
	tableBytes := r.store.AccessTableBytes()
	if r.peakBytes > 0 && tableBytes > 0 && usedBytes+tableBytes > r.peakBytes+r.peakBytes/6 {
		r.ignoresAccesses = true
		r.store.ForgetAccesses()
		r.say("the idle times and frequencies of the keys do not fit into the memory, and are left out")
	}
}

// limitCommands chooses a plan in which a command gets about the spare memory. The keys are never at its limit, because
// later commands may delete them.
func (r *replay) limitCommands() {
	if r.maxPinnedBytes == 0 {
		return
	}
	pinnedBytes := r.store.PinnedBytes()
	keyBytes := min(r.maxPinnedBytes, (r.spareBytes+pinnedBytes)/3*2)
	r.setPlan(max(keyBytes, pinnedBytes+2*planStepBytes) / planStepBytes * planStepBytes)
}

// setPlan takes fsm.MemoryPlan.KeyBytes, or 0 for no plan.
func (r *replay) setPlan(keyBytes int64) {
	if keyBytes != r.store.MaxPinnedBytes() {
		r.applyStamped(fsm.MaxPinnedEntry(keyBytes))
	}
}
