package machine

import (
	"slices"

	"redoubt/raft"
)

// A short entry can spill thousands of pages, and nobody can refuse an entry that is in the log. So the applier pauses
// between two entries while the disk has no room for them, see ApplierHooks.LacksRoom. Otherwise their values would
// take the room of the next snapshot, or pile up in memory.
//
// Only a snapshot frees room. So it does not wait behind the paused entries, but takes the state before them.

// resume returns the items of a round. If the pause is over, they begin with those that have waited.
func (a *Applier) resume(items []ApplyItem) []ApplyItem {
	if !a.IsPaused() || a.mustPause(items) {
		return items
	}
	items, a.paused = append(a.paused, items...), nil
	return items
}

// IsPaused reports whether entries wait for room. Each round looks again.
func (a *Applier) IsPaused() bool { return len(a.paused) > 0 }

// mustPause is false if a snapshot of the leader comes next. That frees all values, and no own snapshot may pass it.
func (a *Applier) mustPause(next []ApplyItem) bool {
	isInstall := func(item ApplyItem) bool {
		_, ok := item.(InstallSnapshot)
		return ok
	}
	return a.hooks.LacksRoom != nil && a.hooks.LacksRoom() && !slices.ContainsFunc(next, isInstall)
}

// mustWait reports whether the first item has to wait for the end of a pause.
func (a *Applier) mustWait(items []ApplyItem) bool {
	switch it := items[0].(type) {
	case *ApplyEntry:
		return a.IsPaused() || isWrite(it.Entry) && a.mustPause(items)
	case *ConfirmedReads: // they must see all earlier entries
		return a.IsPaused()
	case LocalRead: // a settled one has its view, which may hold the room that is awaited
		return a.IsPaused() && !isSettled(it.Batch.Commands)
	case BeginSnapshot: // it would write the same file again
		return a.IsPaused() && a.index <= a.hooks.SnapshotIndex()
	}
	return false
}

func (a *Applier) beginSnapshot(b BeginSnapshot) {
	if a.IsPaused() {
		b.Meta = raft.SnapshotMeta{Index: a.index, Term: a.term, Config: a.members}
	}
	a.DropSnapshot()
	a.snapshot = a.store.View()
	a.hooks.Start(b.Run, b.Meta, a.snapshot)
}
