package replica

import (
	"cmp"
	"context"
	"time"

	"redoubt/fsm"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/cold"
	"redoubt/replica/memory"
	"redoubt/wal"
)

const (
	// measuredValueBytes of new values cause a measurement of the disk. A short entry can spill many.
	measuredValueBytes = 256 << 10
	// flushInterval is the time between two attempts to write values, while there are value files.
	flushInterval = 50 * time.Millisecond
)

// openValues gives Config.Store the value files of the directory, which must be locked.
func (s *storage) openValues() (err error) {
	c := s.config
	c.Heap = cmp.Or(c.Heap, memory.NewHeap(0, nil))
	due := make(chan struct{}, 1)
	options := valueOptions(c.Heap)
	options.Go = func(read func()) { go read() }
	if c.SpillsAll {
		c.Store.Budget = fsm.Budget{PoolBytes: 1, BufferBytes: 256 << 10, SpillsAll: true}
		options.CacheBytes, options.SegmentBytes, options.Files.MinFileBytes = 4<<10, 1<<10, 64<<10
	}
	options.Files.Due = func() {
		select {
		case due <- struct{}{}:
		default:
		}
	}
	if c.Metrics != nil {
		options.Missed = func(took time.Duration) { c.Metrics.Values.ReadSeconds.Observe(took.Seconds()) }
	}
	if s.values, err = cold.Open(c.DataDir, options); err != nil {
		return err
	}
	s.valuesDue, c.Store.Values = due, s.values.Values()
	if !c.SpillsAll {
		c.Heap.UseCache(&c.Store, s.values)
		c.Store.IdleViews = &c.Heap.Views
	}
	return nil
}

func valueOptions(h *memory.Heap) cold.Options {
	options := cold.Options{CacheBytes: h.Plan().MinCacheBytes(), Allocated: func() { h.HasRoom(0) }}
	options.Files.MaxPendingBytes = h.Plan().MaxQueueBytes()
	return options
}

func (s *storage) closeValues() {
	if s.values != nil {
		s.values.Files.Close()
	}
}

// runValues writes the values that the applier has spilled.
func (n *Node) runValues() {
	files := n.storage.values.Files
	var measuredBytes int64
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-n.life.quit:
			n.storage.values.EndScans()
			return
		case <-n.storage.valuesDue:
		case <-timer.C:
		}
		if err := files.Flush(); wal.IsFull(err) {
			n.disk.releaseBallast()
		} else if err != nil {
			n.life.fence(err)
		}
		if written := files.Stats().WrittenBytes; written-measuredBytes >= measuredValueBytes {
			measuredBytes = written
			n.disk.measureSoon()
		}
		if files.Stats().Files > 0 {
			timer.Reset(flushInterval) // after a full disk nothing else repeats the write
		} else if !n.config.SpillsAll {
			n.storage.values.SetCacheBytes(0)
		}
	}
}

// maxPrefetchDelay is the age of a round of the applier after which no batch waits for it. The timeout of a batch
// begins only after its prefetch.
const maxPrefetchDelay = 100 * time.Millisecond

// prefetch returns when the values of a batch with writes are in the cache, see applier.Prefetch.
func (n *Node) prefetch(b *batch.Batch) error {
	if !n.apply.hasColdValues.Load() || !b.NeedsPrefetch() {
		return nil
	}
	if began := n.apply.roundBegan.Load(); began != 0 && duration(b.BeganMicros-began) > maxPrefetchDelay {
		return nil
	}
	n.apply.applies.add(applier.Prefetch{Batch: b})
	if b.Waiter == nil { // an event loop runs the applier itself
		n.apply.applies.wake()
	}
	return n.awaitAnswer(b)
}

// cleanValues deletes and compacts value files after a snapshot.
func (s *snapshotter) cleanValues(w *SnapshotWriter, keptBytes int64) {
	s.cleanings.Add(1)
	s.life.wg.Go(func() {
		defer s.cleanings.Add(-1)
		if err := w.Clean(keptBytes, s.life.isStopping); err != nil {
			s.life.fence(err)
		}
	})
}

// keptGarbageBytes returns what a cleaning may leave. A paused applier would soon pause again for that.
func (s *snapshotter) keptGarbageBytes() int64 {
	if s.apply.isPaused.Load() {
		return 0
	}
	return s.raft.recent.Load().Disk.KeptGarbageBytes()
}

// writerOf returns a committed writer for the snapshot of an earlier process, which can only clean.
func (s *storage) writerOf(file *wal.SnapshotFile) *SnapshotWriter {
	_, next := s.values.Files.NewestSnapshot()
	return &SnapshotWriter{values: s.values.Files, isThin: file.IsThin, next: next, file: *file}
}

// PrepareRestart takes a delta or a thin snapshot, and waits for it until ctx ends. That is much quicker to load than
// the log is to apply.
// After many deletions it takes a full snapshot, so that the node can start with less memory.
func (n *Node) PrepareRestart(ctx context.Context) {
	switch { // after an error, the log has everything
	case n.Recent().HasShrunk:
		_ = n.TakeSnapshot(ctx)
	case n.storage.values.Files.Stats().Files > 0:
		indexOf := func(s *Status) uint64 { return s.SnapshotIndex }
		_ = n.awaitSnapshot(ctx, n.raft.machine.RequestQuickSnapshot, indexOf)
	}
}

// checkValueFiles asks for a snapshot if the files have much garbage. Deletions make it with few bytes of log.
func (d *diskWatcher) checkValueFiles() {
	if d.raft.recent.Load().SnapshotFailed { // the machine knows when another attempt may succeed
		return
	}
	if d.apply.isInLongRound() { // the files have its new values, but the size of the data lacks them
		return
	}
	if d.snapshots.cleanings.Load() == 0 && d.values.Files.NeedsCleaning(d.apply.memory.Load()) {
		d.raft.post(snapshotWantedEvent{})
	}
}
