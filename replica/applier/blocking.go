package applier

import (
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/replica/batch"
)

// waits records whether the last command of a batch is blocked, see fsm.Waiting.
func (a *Applier) waits(b *batch.Batch, w *fsm.Wait) {
	if last := b.Commands[len(b.Commands)-1].Waiting; last != nil {
		delete(a.waiting, last.Since)
	}
	b.Wait = waitOf(b, w)
	if b.Wait != nil {
		a.waiting[b.Wait.Since] = b.Wake
	}
}

// waitOf returns how the last command of a batch waits, or nil. w is from the result of the batch.
func waitOf(b *batch.Batch, w *fsm.Wait) *fsm.Wait {
	if len(b.Commands) == 0 || b.Commands[len(b.Commands)-1].Waiting == nil {
		return nil
	}
	return w
}

// waitsLate records a client of this node that waits in the state although it already got an
// answer, because its timeout had ended.
func (a *Applier) waitsLate(entry []byte, w *fsm.Wait) {
	if w != nil {
		if o, _ := fsm.EntryOrigin(entry); o.Boot == a.boot {
			a.unanswered = append(a.unanswered, w.Since)
		}
	}
}

// wakeClient wakes a client, if it waits at this node. It gets nil if there is nothing to tell it.
func (a *Applier) wakeClient(served batch.Served) {
	wake := a.waiting[served.Since]
	delete(a.waiting, served.Since)
	switch {
	case wake == nil:
	case served.Reply == nil && !served.IsRemoved:
		wake(nil)
	default:
		wake(new(served))
	}
}

// wakeAllAfterSnapshot is called when a snapshot has replaced the state. All waiting clients of this node
// send their commands again. The snapshot may contain other waiters of this node whose clients
// already got an answer. These are added to unanswered.
func (a *Applier) wakeAllAfterSnapshot() {
	for _, since := range a.store.WaitingSince(a.boot) {
		if a.waiting[since] == nil {
			a.unanswered = append(a.unanswered, since)
		}
	}
	for _, since := range slices.Sorted(maps.Keys(a.waiting)) {
		a.waiting[since](nil)
	}
	clear(a.waiting)
}
