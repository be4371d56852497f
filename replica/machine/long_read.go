package machine

import (
	"cmp"

	"redoubt/fsm"
)

// A long read, such as KEYS with millions of keys, must not delay other clients. So the applier
// stops a read that takes too many steps. It then runs again on a view of the state, in another
// goroutine. Its connection waits for it, so replies keep their order. Only one long read runs at a
// time, because several would use all processors.

// read answers a batch of reads from the current state.
func (a *Applier) read(b *Batch) {
	if b.View != nil {
		a.readView(b)
		return
	}
	a.seed++
	a.store.Time(b.Stopwatch)
	replies, ok := a.store.TryReadBatch(b.Commands, a.seed, a.MaxReadSteps, b.Reply)
	a.store.Time(nil)
	if !ok {
		a.long = append(a.long, b)
		a.nextLongRead()
		return
	}
	b.Reply, b.Wait = replies, waitOf(b, a.store)
	b.finish()
}

// readView passes a view of the state to a batch.
func (a *Applier) readView(b *Batch) {
	view := a.store.View()
	b.Index, b.Term, b.Members = a.index, a.term, a.members
	a.hooks.Beside(func() ApplyItem {
		b.View(view)
		b.finish()
		return EndView{view}
	})
}

// nextLongRead starts the oldest long read if none is running. It reads the current state, which is
// at least as new as the read requires.
func (a *Applier) nextLongRead() {
	if len(a.long) == 0 || a.reading != nil {
		return
	}
	b, view, seed := a.long[0], a.store.View(), a.seed
	a.long[0] = nil
	a.long, a.reading = a.long[1:], view
	a.hooks.Beside(func() ApplyItem {
		view.Time(b.Stopwatch)
		b.Reply = view.ReadBatchWithin(cmp.Or(b.MaxReplyBytes, fsm.MaxReplyBytes), b.Commands, seed, b.Reply)
		b.Wait = waitOf(b, view)
		b.finish()
		return EndView{view}
	})
}
