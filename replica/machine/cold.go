package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/resp"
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
	// maxFetchedValues is the limit of clientFetches. It is enough to keep a disk busy.
	maxFetchedValues = 512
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
	values  int
}

// endFetch reports that so many values have arrived for a batch that does not return.
type endFetch struct{ values int }

// clientFetches limits the values that are being fetched for batches. With a longer queue before the disk, the first
// values of a batch would leave the cache before it runs, and nobody could drop the batches of clients that have left.
type clientFetches struct {
	values  int
	waiting []*Batch
}

// Spill goes on to move values out of the memory, although no entry has come.
type Spill struct{}

func (LookAhead) isApplyItem()   {}
func (Prefetch) isApplyItem()    {}
func (FetchedRead) isApplyItem() {}
func (endFetch) isApplyItem()    {}
func (Spill) isApplyItem()       {}

func (m *Machine) lookAhead(w *raft.Write) {
	isOfOtherNode := func(e raft.Entry) bool {
		origin, ok := fsm.EntryOrigin(e.Data)
		return ok && origin.Boot != m.boot
	}
	if !m.memory.hasColdValues || m.Leads() || !slices.ContainsFunc(w.Entries, isOfOtherNode) {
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

// NeedsPrefetch reports whether a batch uses the values of keys, and cannot step aside. It is valid after Prepare.
// A postponed batch must not miss its turn.
func (b *Batch) NeedsPrefetch() bool {
	return b.keepsItsPlace() && b.postponedAt == 0 && fsm.NeedsValues(b.Commands)
}

func (b *Batch) keepsItsPlace() bool { return b.HasWrites() || b.Chain != nil }

func (a *Applier) prefetch(b *Batch) {
	b.isPrefetched = true
	a.store.NoteBatch(b.Commands)
	values := a.store.Missing()
	switch {
	case values == 0:
		b.finish()
	case a.fetches.values >= maxFetchedValues:
		a.queueFetch(b)
	default:
		a.fetch(func() ApplyItem {
			b.finish()
			return endFetch{values}
		})
	}
}

// fetch reads the missing values of a batch. The function then must return a FetchedRead or an endFetch.
func (a *Applier) fetch(then func() ApplyItem) {
	a.fetches.values += a.store.Missing()
	wait := a.store.FetchMissing(forOneClient)
	a.hooks.Background(func() ApplyItem {
		wait()
		return then()
	})
}

func (a *Applier) queueFetch(b *Batch) {
	a.store.ForgetMissing()
	a.fetches.waiting = append(a.fetches.waiting, b)
}

// endFetch lets the batches that wait try again.
func (a *Applier) endFetch(values int) {
	f := &a.fetches
	f.values -= values
	for len(f.waiting) > 0 && f.values < maxFetchedValues {
		b := f.waiting[0]
		f.waiting[0], f.waiting = nil, f.waiting[1:]
		switch {
		case b.isGivenUp(a.UpMs):
			a.cancel(b, resp.ErrClosedInQueue)
		case b.keepsItsPlace():
			a.prefetch(b)
		default:
			a.tryRead(b, 0)
		}
	}
}

// fetchForEntries is called before item i of a round.
func (a *Applier) fetchForEntries(items []ApplyItem, i int) {
	if i%lookAheadItems != 0 || !a.store.HasColdValues() {
		return
	}
	for _, item := range items[i:min(i+lookAheadItems, len(items))] {
		switch it, ok := item.(*ApplyEntry); {
		case !ok, a.HasOpenRounds(): // its own effects need no values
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

// fetchForExecutions is fetchForEntries before execution i of the queue.
func (a *Applier) fetchForExecutions(i int) {
	if i%lookAheadItems != 0 || !a.store.HasColdValues() {
		return
	}
	for _, x := range a.ahead.queue[i:min(i+lookAheadItems, len(a.ahead.queue))] {
		if x.Batch == nil || !x.Batch.isPrefetched {
			a.noteEntry(&x.Entry)
		}
	}
	if wait := a.store.FetchMissing(forEntries); wait != nil {
		wait()
	}
}

// nextEntries yields the entries of the round after the current one.
func (a *Applier) nextEntries(yield func(index uint64, entry []byte) bool) {
	for _, x := range a.ahead.next {
		if !yield(x.Entry.Index, x.Entry.Data) {
			return
		}
	}
	for _, item := range a.next {
		it, ok := item.(*ApplyEntry)
		if ok && it.Entry.Type == raft.EntryCommand && !yield(it.Entry.Index, it.Entry.Data) {
			return
		}
	}
}

// stepAside is called after an attempt to read has failed. It reports whether a value was missing.
func (a *Applier) stepAside(b *Batch, fetches int) bool {
	switch {
	case a.store.Missing() == 0:
		return false
	case fetches == 0 && a.fetches.values >= maxFetchedValues:
		a.queueFetch(b)
		return true
	}
	a.store.NoteBatch(b.Commands)
	fetched := FetchedRead{b, fetches + 1, a.store.Missing()}
	if fetches == maxFetches { // the long read will need them
		a.fetch(func() ApplyItem { return endFetch{fetched.values} })
		return false
	}
	a.fetch(func() ApplyItem { return fetched })
	return true
}

// spillLater is called at the end of a round.
func (a *Applier) spillLater() {
	if a.mustSpill && !a.isSpillQueued && a.hooks.Later != nil {
		a.isSpillQueued = true
		a.hooks.Later(Spill{})
	}
}
