package replica

import (
	"maps"
	"slices"

	"redoubt/fsm"
)

// This file handles batches whose last command is blocked, see fsm.Waiting.

// Served is the final reply to a blocking command, see fsm.Store.FinalReply. A connection that uses
// it must call Node.Replied.
type Served struct {
	Since uint64 // see fsm.Waiting
	Index uint64 // of the entry that has served the client
	Reply []byte // belongs to the state; do not change it
}

// waits records whether the last command of a batch is blocked.
func (a *Applier) waits(b *Batch) {
	if last := b.Commands[len(b.Commands)-1].Waiting; last != nil {
		delete(a.waiting, last.Since)
	}
	b.Wait = waitOf(b, a.store)
	if b.Wait != nil {
		a.waiting[b.Wait.Since] = b.Wake
	}
}

// waitOf returns how the last command of a batch waits, or nil. The store must have executed the
// batch just before.
func waitOf(b *Batch, store *fsm.Store) *fsm.Wait {
	if len(b.Commands) == 0 || b.Commands[len(b.Commands)-1].Waiting == nil {
		return nil
	}
	return store.Wait()
}

// waitsLate records a client of this node that waits in the state although it already got an
// answer, because its timeout had ended.
func (a *Applier) waitsLate(entry []byte) {
	if w := a.store.Wait(); w != nil {
		if o, _ := fsm.EntryOrigin(entry); o.Boot == a.boot {
			a.unanswered = append(a.unanswered, w.Since)
		}
	}
}

// wake wakes clients of this node whose reply is ready.
func (a *Applier) wake() {
	for _, since := range a.store.Woken() {
		if wake := a.waiting[since]; wake != nil {
			delete(a.waiting, since)
			wake(a.served(since))
		}
	}
}

// served returns nil if the client must send its command again.
func (a *Applier) served(since uint64) *Served {
	reply := a.store.FinalReply(since)
	if reply == nil {
		return nil
	}
	return &Served{Since: since, Index: a.index, Reply: reply}
}

// waitingAnew is called when a snapshot has replaced the state. All waiting clients of this node
// send their commands again. The snapshot may contain other waiters of this node whose clients
// already got an answer. These are added to unanswered.
func (a *Applier) waitingAnew() {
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
