package machine

import (
	"redoubt/raft"
)

// The applier would stop everybody while it waits for a value on the disk. It avoids that in three ways:
//
//   - A batch of reads steps aside, and runs again when its values are in the cache.
//   - The values of writes are fetched when their entries enter the log, so while the majority answers.
//   - What a round of entries still lacks is fetched at once, and not one value after the other.
//
// It still waits for keys that a script has not declared, and for the inner parts of collections.

const (
	// maxFetches is how often a batch of reads steps aside. After that it becomes a long read, which may wait.
	maxFetches = 3
	// lookAheadItems is the number of items of a round whose values are fetched together.
	lookAheadItems = 64
)

// LookAhead begins to fetch the values for entries that are not committed yet.
type LookAhead struct{ Entries []raft.Entry }

// fetchedRead is a batch of reads whose values have arrived.
type fetchedRead struct {
	batch   *Batch
	fetches int
}

// Spill goes on to move values out of the memory, although no entry has come.
type Spill struct{}

func (LookAhead) isApplyItem()   {}
func (fetchedRead) isApplyItem() {}
func (Spill) isApplyItem()       {}

func (m *Machine) lookAhead(w *raft.Write) {
	if m.memory.hasColdValues && len(w.Entries) > 0 {
		m.fx.Apply = append(m.fx.Apply, LookAhead{w.Entries})
	}
}

func (a *Applier) lookAhead(entries []raft.Entry) {
	for i := range entries {
		a.noteEntry(&entries[i])
	}
	a.store.FetchMissing()
}

func (a *Applier) noteEntry(e *raft.Entry) {
	if e.Type == raft.EntryCommand {
		a.store.NoteEntry(e.Data)
	}
}

// fetchForEntries is called before item i of a round.
func (a *Applier) fetchForEntries(items []ApplyItem, i int) {
	if i%lookAheadItems != 0 || !a.store.HasColdValues() {
		return
	}
	for _, item := range items[i:min(i+lookAheadItems, len(items))] {
		if it, ok := item.(*ApplyEntry); ok && it.Batch != nil {
			a.store.NoteBatch(it.Batch.Commands)
		} else if ok {
			a.noteEntry(&it.Entry)
		}
	}
	if wait := a.store.FetchMissing(); wait != nil {
		wait()
	}
}

// stepAside is called after an attempt to read has failed. It reports whether a value was missing.
func (a *Applier) stepAside(b *Batch, fetches int) bool {
	if !a.store.HasMissed() {
		return false
	}
	a.store.NoteBatch(b.Commands)
	wait := a.store.FetchMissing()
	if fetches == maxFetches {
		return false
	}
	a.hooks.Beside(func() ApplyItem {
		wait()
		return fetchedRead{b, fetches + 1}
	})
	return true
}

// spillLater is called at the end of a round.
func (a *Applier) spillLater() {
	if a.mustSpill && !a.isSpillQueued && a.hooks.Later != nil {
		a.isSpillQueued = true
		a.hooks.Later(Spill{})
	}
}
