package applier

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// A short entry can spill thousands of pages, and nobody can refuse an entry that is in the log. So the applier pauses
// between two entries while the disk has no room for them, see Hooks.LacksRoom. Otherwise their values would
// take the room of the next snapshot, or pile up in memory.
//
// Only a snapshot frees room. So it does not wait behind the paused entries, but takes the state before them.

// resume returns the items of a round. If the pause is over, they begin with those that have waited.
func (a *Applier) resume(items []Item) []Item {
	if !a.IsPaused() || a.mustPause(items) && !slices.ContainsFunc(a.paused, EndsState) {
		return items
	}
	items, a.paused = append(a.paused, items...), nil
	return items
}

// IsPaused reports whether entries wait for room. Each round looks again.
func (a *Applier) IsPaused() bool { return len(a.paused) > 0 }

// mustPause is false if a snapshot of the leader comes next. That frees all values, and no own snapshot may pass it.
func (a *Applier) mustPause(next []Item) bool {
	return a.Hooks.LacksRoom != nil && a.Hooks.LacksRoom() && !slices.ContainsFunc(next, EndsState)
}

// mustWait reports whether the first item has to wait for the end of a pause.
func (a *Applier) mustWait(items []Item) bool {
	switch it := items[0].(type) {
	case *ApplyEntry:
		return a.IsPaused() || !a.HasOpenRounds() && a.changesKeys(it.Entry) && a.mustPause(items)
	case *ConfirmedReads: // they must see all earlier entries
		return a.IsPaused()
	case LocalRead: // a settled one has its view, which may hold the room that is awaited
		return a.IsPaused() && !batch.IsSettled(it.Batch.Commands)
	case BeginSnapshot: // it would write the same file again
		return a.IsPaused() && a.index <= a.Hooks.SnapshotIndex()
	}
	return false
}

// changesKeys is also true for an entry without commands, if it has background work.
func (a *Applier) changesKeys(e raft.Entry) bool {
	if IsWrite(e) || e.Type != raft.EntryCommand {
		return IsWrite(e)
	}
	dateMs, hasDate := fsm.EntryTime(e.Data)
	dueMs, isDue := a.store.NextExpiry()
	return hasDate && (a.store.HasBackgroundWork() || isDue && dueMs <= max(a.store.Now(), dateMs+a.store.AheadMs()))
}

func (a *Applier) beginSnapshot(b BeginSnapshot) {
	if !b.IsHead && b.Meta.Index != a.index { // entries are paused, or b has waited for open rounds
		b.Meta = raft.SnapshotMeta{Index: a.index, Term: a.term, Config: a.members}
	}
	a.DropSnapshot()
	a.snapshot = a.store.View()
	job := SnapshotJob{b, a.snapshot, a.store.SwapDirtySet(b.IsBase)}
	if !b.IsDelta || job.Dirty == nil || a.AwaitsRoom() {
		job.IsDelta, job.Dirty = false, nil
	}
	a.Hooks.Start(job)
}

// ExpireBatches answers the late batches that wait for the applier, also those in queued, the items of its next round.
// Their entries stay. The goroutine of the applier may call it in the middle of an entry.
func (a *Applier) ExpireBatches(queued []Item, upMs int64) {
	a.endItems(queued, func(item Item) bool { return expireItem(item, upMs) })
	a.returnLate(upMs)
	a.fetches.waiting = slices.DeleteFunc(a.fetches.waiting, func(b *batch.Batch) bool {
		if b.KeepsItsPlace() {
			return expireItem(Prefetch{b}, upMs)
		}
		return expireItem(LocalRead{b}, upMs)
	})
}

func expireItem(item Item, upMs int64) (isDone bool) {
	const why = "the disk of this node has no room for values"
	notExecuted := resp.ClusterDown("Not ready: " + why)
	switch it := item.(type) {
	case *ApplyEntry:
		if it.Batch != nil && upMs >= it.Batch.DeadlineMs {
			it.Batch.FailUncertain(why)
			it.Batch = nil
		}
	case Prefetch: // its timeout begins after that
		it.Batch.Finish()
		return true
	default:
		return dropBatches(item, func(b *batch.Batch) bool { return failIfLate(b, upMs, notExecuted) })
	}
	return false
}

// isLate reports whether a read must fail. A settled one must not, because its writes are executed. A batch that the
// node has passed to the applier by itself has no timeout.
func isLate(b *batch.Batch, upMs int64) bool {
	return b.DeadlineMs > 0 && upMs >= b.DeadlineMs && !batch.IsSettled(b.Commands)
}

func failIfLate(b *batch.Batch, upMs int64, errText string) (hasFailed bool) {
	if !isLate(b, upMs) {
		return false
	}
	b.Fail(errText)
	return true
}
