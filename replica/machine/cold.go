package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
)

// The applier would stop everybody while it waits for a value on the disk. It avoids that in four ways:
//
//   - A batch of reads steps aside, and runs again when its values are in the cache.
//   - A batch with writes cannot do that, because no entry may overtake it. So its own node fetches its values first.
//   - The other nodes fetch them when the entry enters their log, so while the majority answers.
//   - What a round of entries still lacks is fetched at once, and not one value after the other.
//
// It still waits for keys that a script has not declared, and for the inner parts of collections. Then the store
// makes a dry run of the rest of the round, so that one wait fetches many of them.

const (
	// maxFetches is how often a batch of reads steps aside. After that it becomes a long read, which may wait.
	maxFetches = 3
	// lookAheadItems is the number of items of a round whose values are fetched together.
	lookAheadItems = 64
	// maxLookAheadBytes limits the entries of LookAhead that wait for a busy applier. The windows of Raft do not.
	maxLookAheadBytes = 2 << 20
)

// Only the fetches for entries are urgent.
const forEntries, forOneClient = true, false

// LookAhead begins to fetch the values for entries that are not committed yet.
type LookAhead struct{ Entries []raft.Entry }

// Prefetch answers a batch without replies when its values are in the cache. Then it can be submitted.
type Prefetch struct{ Batch *Batch }

// FetchedRead is a batch of reads whose values have arrived.
type FetchedRead struct {
	Batch   *Batch
	fetches int
}

// Spill goes on to move values out of the memory, although no entry has come.
type Spill struct{}

func (LookAhead) isApplyItem()   {}
func (Prefetch) isApplyItem()    {}
func (FetchedRead) isApplyItem() {}
func (Spill) isApplyItem()       {}

func (m *Machine) lookAhead(w *raft.Write) {
	isOfOtherNode := func(e raft.Entry) bool {
		origin, ok := fsm.EntryOrigin(e.Data)
		return ok && origin.Boot != m.boot
	}
	if !m.memory.hasColdValues || !slices.ContainsFunc(w.Entries, isOfOtherNode) {
		return
	}
	for i := range w.Entries {
		m.memory.lookAheadBytes += len(w.Entries[i].Data)
	}
	if m.memory.lookAheadBytes <= maxLookAheadBytes {
		m.fx.Apply = append(m.fx.Apply, LookAhead{w.Entries})
	}
}

func (a *Applier) lookAhead(entries []raft.Entry) {
	for i := range entries {
		a.noteEntry(&entries[i])
	}
	a.store.FetchMissing(forEntries)
}

func (a *Applier) noteEntry(e *raft.Entry) {
	if e.Type == raft.EntryCommand {
		a.store.NoteEntry(e.Data)
	}
}

// NeedsPrefetch reports whether a batch has writes, and uses the values of keys. It is valid after Prepare.
func (b *Batch) NeedsPrefetch() bool { return b.HasWrites() && fsm.NeedsValues(b.Commands) }

func (a *Applier) prefetch(b *Batch) {
	b.isPrefetched = true
	a.store.NoteBatch(b.Commands)
	wait := a.store.FetchMissing(forOneClient)
	if wait == nil {
		b.finish()
		return
	}
	a.hooks.Beside(func() ApplyItem {
		wait()
		b.finish()
		return nil
	})
}

// fetchForEntries is called before item i of a round.
func (a *Applier) fetchForEntries(items []ApplyItem, i int) {
	if i%lookAheadItems != 0 || !a.store.HasColdValues() {
		return
	}
	for _, item := range items[i:min(i+lookAheadItems, len(items))] {
		switch it, ok := item.(*ApplyEntry); {
		case !ok:
		case it.Batch == nil:
			a.noteEntry(&it.Entry)
		case !it.Batch.isPrefetched:
			a.store.NoteBatch(it.Batch.Commands)
		}
	}
	if wait := a.store.FetchMissing(forEntries); wait != nil {
		wait()
	}
}

// nextEntries yields the entries of the round after the current one.
func (a *Applier) nextEntries(yield func(index uint64, entry []byte) bool) {
	for _, item := range a.next {
		it, ok := item.(*ApplyEntry)
		if ok && it.Entry.Type == raft.EntryCommand && !yield(it.Entry.Index, it.Entry.Data) {
			return
		}
	}
}

// stepAside is called after an attempt to read has failed. It reports whether a value was missing.
func (a *Applier) stepAside(b *Batch, fetches int) bool {
	if !a.store.HasMissed() {
		return false
	}
	a.store.NoteBatch(b.Commands)
	wait := a.store.FetchMissing(forOneClient)
	if fetches == maxFetches {
		return false
	}
	a.hooks.Beside(func() ApplyItem {
		wait()
		return FetchedRead{b, fetches + 1}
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
