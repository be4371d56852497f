package sim

import (
	"errors"
	"math"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/cold"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// In a plan with Cold, each process has its own memory: it spills nothing, all that it can, or only longer values. Its
// cache and its files are tiny. The reference of the oracle keeps everything in memory.

// coldValues are the value files of a process.
type coldValues struct {
	*cold.Store
	budget    fsm.Budget
	mayBeFull bool                  // the heap
	failure   error                 // of a read, or of another step within a round of the applier
	fetching  map[*batch.Batch]bool // reads that have stepped aside
}

func (n *node) openValues() (v *coldValues, err error) {
	v = &coldValues{fetching: map[*batch.Batch]bool{}}
	var options cold.Options
	if n.w.plan.Cold {
		all := fsm.Budget{PoolBytes: 1, SpillsAll: true}
		v.budget = pick(n.rng, fsm.Budget{}, all, all, all, fsm.Budget{PoolBytes: 1000, BufferBytes: 500})
		v.budget.WantsDefrag = func() bool { return n.rng.IntN(20) == 0 }
		options.CacheBytes, options.SegmentBytes = pick[int64](n.rng, 0, 500, 50_000), pick(n.rng, 1, 200)
		options.Files = valuefile.Options{MinFileBytes: pick[int64](n.rng, 30, 300, 3000), Due: n.flushSoon}
		options.Files.SweepsOften = true
	}
	if v.Store, err = cold.Open(n.dir, options); err == nil {
		v.Failed = func(err error) {
			v.failure = err
			n.w.Marks.ValueReadFailed.reachIf(errors.Is(err, errInjected) && !errors.Is(err, wal.ErrPoisoned))
			n.w.Marks.ValueDamaged.reachIf(errors.As(err, new(*wal.CorruptError)))
		}
	}
	return v, err
}

// configWith returns the settings of the store of a process.
func (n *node) configWith(v *coldValues) fsm.Config {
	c := n.storeConfig()
	c.Values, c.Budget = v.Values(), v.budget
	c.MakeRoom = func(*fsm.Requester, int, bool) bool { return n.hasRoom(v) }
	return c
}

func (n *node) loader(v *coldValues) replica.Loader {
	return replica.Loader{Dir: n.dir, Values: v.Store, Store: n.configWith(v)}
}

// hasRoom lets the heap be full now and then, once for an item. So the next attempt of a read finds room.
func (n *node) hasRoom(v *coldValues) bool {
	if !v.mayBeFull || n.rng.IntN(20) > 0 {
		return true
	}
	v.mayBeFull = false
	n.w.Marks.CommandFindsNoRoom.reach()
	return false
}

// mayFindNoRoom is false for reads that cannot wait: those of an entry, and those of a chain. They would be postponed
// or refused, and those of the reference not.
func mayFindNoRoom(item applier.Item) bool {
	isRead := func(c fsm.Command) bool { return c.Class() != command.Write }
	isChained := func(b *batch.Batch) bool { return b.Chain != nil }
	switch it := item.(type) {
	case *applier.ApplyEntry:
		return it.Batch == nil || !slices.ContainsFunc(it.Batch.Commands, isRead)
	case *applier.ConfirmedReads:
		return !slices.ContainsFunc(it.Batches, isChained)
	case applier.LocalRead:
		return !isChained(it.Batch)
	}
	return false
}

// afterRead passes the result of applier.Hooks.Background back. Values take as long as any other use of the disk, so
// entries and other reads overtake the batch that waits for them.
func (n *node) afterRead(a *applier.Applier, result applier.Item) {
	fetched, ok := result.(applier.FetchedRead)
	if !ok { // so the view outlives some rounds and undos
		n.after(n.diskUs(), func() {
			n.applies = append(n.applies, result)
			n.runApplier()
		})
		return
	}
	n.values.fetching[fetched.Batch] = true
	index := a.Index()
	n.afterDisk(n.diskUs(), func() {
		n.w.Marks.ReadOvertaken.reachIf(a.Index() > index)
		n.applies = append(n.applies, fetched)
		n.runApplier()
	})
}

func (n *node) flushSoon() {
	if !n.up() || n.isFlushDue {
		return
	}
	n.isFlushDue = true
	n.afterDisk(n.diskUs(), func() {
		n.isFlushDue = false
		n.onDisk(func() error {
			if err := n.values.Files.Flush(); !wal.IsFull(err) {
				return err
			}
			n.w.Marks.ValuesFindNoRoom.reach()
			return nil
		})
	})
}

// cleanSoon lets other things happen between a snapshot and its cleaning.
func (n *node) cleanSoon(w *replica.SnapshotWriter) {
	if !n.w.plan.Cold {
		return
	}
	n.afterDisk(n.exponential(20*n.w.plan.Knobs.DiskUs), func() {
		files := n.values.Files
		before := files.Stats()
		if n.onDisk(func() error { return w.Clean(math.MaxInt64, func() bool { return false }) }) {
			n.w.Marks.ValuesCompacted.reachIf(files.Stats().CompactedBytes > before.CompactedBytes)
			n.w.Marks.ValuesFreed.reachIf(files.Stats().FreedBytes > before.FreedBytes)
		}
	})
}
