package applier

import (
	"slices"

	"redoubt/replica/batch"
	"redoubt/resp"
)

// A connection keeps its request and its stack until its batch is answered, even if it was closed. Behind slow entries
// thousands of them would wait, and the heap could not get their memory back for those entries. So a busy applier
// answers the batches that nobody wants any more.

const (
	abandonedCheckMs = 250
	// A round reads the clock only once for abandonedCheckItems items.
	abandonedCheckItems = 16
	// maxShortConfirmMs is how long a login may wait while memory is short. Its batch does not know its client.
	maxShortConfirmMs = 1000
)

// dropAbandoned fails the waiting batches of clients that are gone. It may be called in the middle of an entry.
func (a *Applier) dropAbandoned() {
	nowMs := a.Hooks.NowMs()
	if nowMs < max(a.UpMs, a.abandonedCheckedMs)+abandonedCheckMs || a.Hooks.EditQueued == nil {
		return
	}
	a.abandonedCheckedMs = nowMs
	isShort := a.Hooks.NeedsViewsMemory != nil && a.Hooks.NeedsViewsMemory(true)
	drop := func(b *batch.Batch) bool {
		switch {
		case batch.IsSettled(b.Commands):
			return false
		case b.WasAbandoned(), b.IsGivenUp(nowMs):
			b.Fail(resp.ErrClosedInQueue)
		case b.OnlyLog && isShort && b.WaitedMs(nowMs) > maxShortConfirmMs:
			b.Fail(resp.ErrNoMemoryNow)
		default:
			return false
		}
		return true
	}
	a.Hooks.EditQueued(func(queued []Item) {
		a.endItems(queued, func(item Item) bool { return dropBatches(item, drop) })
	})
}

// endItems removes the waiting items for which end returns true, also from queued, the items of the next round.
func (a *Applier) endItems(queued []Item, end func(Item) (isDone bool)) {
	for _, items := range [][]Item{a.paused, a.next, queued} {
		for i, item := range items {
			if entry, ok := item.(*ApplyEntry); ok && entry.Batch != nil {
				a.endEntry(entry, end)
			} else if end(item) {
				fetched, _ := item.(FetchedRead)
				items[i] = endFetch{fetched.values} // a round may be going through the slice
			}
		}
	}
}

// endEntry calls end for an entry, which may lose its batch. A blocked client of that batch then leaves a.waiting.
func (a *Applier) endEntry(entry *ApplyEntry, end func(Item) bool) {
	var since uint64 // no waiter has 0
	if commands := entry.Batch.Commands; len(commands) > 0 && commands[len(commands)-1].Waiting != nil {
		since = commands[len(commands)-1].Waiting.Since
	}
	end(entry)
	if entry.Batch == nil {
		delete(a.waiting, since)
	}
}

func dropBatches(item Item, drop func(*batch.Batch) (isAnswered bool)) (isDone bool) {
	switch it := item.(type) {
	case *ApplyEntry: // a client that has only ended its input still gets the reply of a committed write
		if it.Batch != nil && it.Batch.WasAbandoned() {
			it.Batch.FailUncertain("the connection was closed")
			it.Batch = nil
		}
	case *ConfirmedReads:
		it.Batches = slices.DeleteFunc(it.Batches, drop)
		return len(it.Batches) == 0
	case LocalRead:
		return drop(it.Batch)
	case FetchedRead:
		return drop(it.Batch)
	case Prefetch:
		return drop(it.Batch)
	}
	return false
}
