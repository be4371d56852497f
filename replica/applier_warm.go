package replica

import "redoubt/fsm"

// A round often has many batches of one command. Each would wait for the memory of its key. So the
// applier lets the store load several keys together. No result depends on that.

// warmEntries is called before item i of a round.
func (a *Applier) warmEntries(items []ApplyItem, i int) {
	if next := toWarm(a.store, items, i); next != nil {
		for _, item := range next {
			if it, ok := item.(*ApplyEntry); ok {
				a.store.ForeseeEntry(it.Entry.Data)
			}
		}
		a.store.Warm()
	}
}

// warmReads is called before batch i.
func (a *Applier) warmReads(batches []*Batch, i int) {
	if next := toWarm(a.store, batches, i); next != nil {
		for _, b := range next {
			a.store.Foresee(b.Commands)
		}
		a.store.Warm()
	}
}

// toWarm returns the group that begins at position i, or nil if there is none or warming gains nothing.
func toWarm[T any](store *fsm.Store, all []T, i int) []T {
	if i%fsm.WarmBatches != 0 || i == len(all)-1 || !store.NeedsWarming() {
		return nil
	}
	return all[i:min(i+fsm.WarmBatches, len(all))]
}
