package applier

import (
	"redoubt/raft"
	"redoubt/replica/batch"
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
)

// Only the fetches for entries are urgent.
const forEntries, forOneClient = true, false

// LookAhead begins to fetch the values for entries that are not committed yet.
type LookAhead struct{ Entries []raft.Entry }

// Prefetch answers a batch without replies when its values are in the cache. Then it can be submitted.
type Prefetch struct{ Batch *batch.Batch }

// FetchedRead is a batch of reads whose values have arrived.
type FetchedRead struct {
	Batch   *batch.Batch
	fetches int
	values  int
}

// endFetch reports that so many values have arrived for a batch that does not return.
type endFetch struct{ values int }

// clientFetches limits the values that are being fetched for batches. With a longer queue before the disk, the first
// values of a batch would leave the cache before it runs, and nobody could drop the batches of clients that have left.
type clientFetches struct {
	values  int
	waiting []*batch.Batch
}

// Spill goes on to move values out of the memory, although no entry has come.
type Spill struct{}

func (LookAhead) isItem()   {}
func (Prefetch) isItem()    {}
func (FetchedRead) isItem() {}
func (endFetch) isItem()    {}
func (Spill) isItem()       {}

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

func (a *Applier) prefetch(b *batch.Batch) {
	b.IsPrefetched = true
	a.store.NoteBatch(b.Commands)
	values := a.store.Missing()
	switch {
	case values == 0:
		b.Finish()
	case a.fetches.values >= maxFetchedValues:
		a.queueFetch(b)
	default:
		a.fetch(func() Item {
			b.Finish()
			return endFetch{values}
		})
	}
}

// fetch reads the missing values of a batch. The function then must return a FetchedRead or an endFetch.
func (a *Applier) fetch(then func() Item) {
	a.fetches.values += a.store.Missing()
	wait := a.store.FetchMissing(forOneClient)
	a.Hooks.Background(func() Item {
		wait()
		return then()
	})
}

func (a *Applier) queueFetch(b *batch.Batch) {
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
		case b.IsGivenUp(a.UpMs):
			a.cancel(b, resp.ErrClosedInQueue)
		case b.KeepsItsPlace():
			a.prefetch(b)
		default:
			a.tryRead(b, 0)
		}
	}
}

// fetchForEntries is called before item i of a round.
func (a *Applier) fetchForEntries(items []Item, i int) {
	if i%lookAheadItems != 0 || !a.store.HasColdValues() {
		return
	}
	for _, item := range items[i:min(i+lookAheadItems, len(items))] {
		switch it, ok := item.(*ApplyEntry); {
		case !ok, a.HasOpenRounds(): // its own effects need no values
		case it.Batch == nil:
			a.noteEntry(&it.Entry)
		case !it.Batch.IsPrefetched:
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
		if x.Batch == nil || !x.Batch.IsPrefetched {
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
func (a *Applier) stepAside(b *batch.Batch, fetches int) bool {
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
		a.fetch(func() Item { return endFetch{fetched.values} })
		return false
	}
	a.fetch(func() Item { return fetched })
	return true
}

// spillLater is called at the end of a round.
func (a *Applier) spillLater() {
	if a.mustSpill && !a.isSpillQueued && a.Hooks.Later != nil {
		a.isSpillQueued = true
		a.Hooks.Later(Spill{})
	}
}
