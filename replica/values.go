package replica

import (
	"context"
	"time"

	"redoubt/fsm"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/wal"
)

const (
	// usedHeapPercent is the part of the heap that the cache fills up. The rest is for garbage.
	usedHeapPercent = 92
	// burstBytes stay free in a small heap, up to 2/5 of it. Replies can take them before the cache has given way.
	burstBytes = 96 << 20
	// Above shortHeapPercent, the garbage collector runs nearly all the time.
	shortHeapPercent = 95
	// The cache keeps at least 1/minCacheDivisor of the heap, and begins with that.
	minCacheDivisor = 32
	// measuredValueBytes of new values cause a measurement of the disk. A short entry can spill many.
	measuredValueBytes = 256 << 10
	// fitInterval is the time between two looks at the heap, while there are value files.
	fitInterval = 50 * time.Millisecond
)

// openValues gives c.Store the value files of the directory, which must be locked.
func (c *Config) openValues() (err error) {
	due := make(chan struct{}, 1)
	options := cold.Options{CacheBytes: c.HeapBytes / minCacheDivisor, Go: func(read func()) { go read() }}
	c.Store.Budget = cold.Budget(c.HeapBytes)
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
	if c.values, err = cold.Open(c.DataDir, options); err != nil {
		return err
	}
	c.valuesDue, c.Store.Values = due, c.values.Values()
	c.Store.MakeRoom = c.makeRoom
	return nil
}

func (c *Config) closeValues() {
	if c.values != nil {
		c.values.Files.Close()
	}
}

// runValues writes the values that the applier has spilled, and fits the cache into the heap.
func (n *Node) runValues() {
	files, seenGC := n.config.values.Files, uint64(0)
	var measuredBytes int64
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-n.quit:
			n.config.values.EndScans()
			return
		case <-n.config.valuesDue:
		case <-timer.C:
		}
		if err := files.Flush(); wal.IsFull(err) {
			n.releaseBallast()
		} else if err != nil {
			n.fence(err)
		}
		if written := files.Stats().WrittenBytes; written-measuredBytes >= measuredValueBytes {
			measuredBytes = written
			n.measureDiskSoon()
		}
		if n.config.SpillsAll {
			continue
		}
		if files.Stats().Files == 0 {
			n.config.values.SetCacheBytes(0)
			seenGC = 0
			continue
		}
		n.fitCache(&seenGC)
		timer.Reset(fitInterval)
	}
}

// fitCache gives the cache what nothing else needs. A snapshot or a slow client may need much, and nobody counts
// all of that. So the garbage collector measures it.
func (n *Node) fitCache(seenGC *uint64) {
	c := &n.config
	if c.NeededHeap == nil {
		c.values.SetCacheBytes(c.HeapBytes / 4)
		return
	}
	neededBytes, gc := c.NeededHeap()
	if gc == *seenGC {
		return
	}
	*seenGC = gc
	otherBytes := neededBytes - c.values.Stats().CacheBytes
	usedBytes := min(c.HeapBytes/100*usedHeapPercent, max(c.HeapBytes-burstBytes, c.HeapBytes/5*3))
	c.values.SetCacheBytes(max(c.HeapBytes/minCacheDivisor, usedBytes-otherBytes))
}

// maxPrefetchDelay is the age of a round of the applier after which no batch waits for it. The timeout of a batch
// begins only after its prefetch.
const maxPrefetchDelay = 100 * time.Millisecond

// prefetch returns when the values of a batch with writes are in the cache, see machine.Prefetch.
func (n *Node) prefetch(b *machine.Batch) error {
	if !n.hasColdValues.Load() || !b.NeedsPrefetch() {
		return nil
	}
	if began := machine.Micros(n.roundBegan.Load()); began != 0 && duration(b.Began-began) > maxPrefetchDelay {
		return nil
	}
	n.applies.add(machine.Prefetch{Batch: b})
	if b.Waiter == nil { // an event loop runs the applier itself
		n.applies.wake()
	}
	return n.awaitAnswer(b)
}

// cleanValues deletes and compacts value files after a snapshot.
func (n *Node) cleanValues(w *SnapshotWriter) {
	n.cleanings.Add(1)
	n.wg.Go(func() {
		defer n.cleanings.Add(-1)
		keptBytes := n.Recent().Disk.KeptGarbageBytes()
		if err := w.Clean(keptBytes, func() bool { return isClosed(n.quit) }); err != nil {
			n.fence(err)
		}
	})
}

// PrepareRestart takes a snapshot if that is thin, and waits for it until ctx ends. It is much quicker to load than
// the log is to apply.
func (n *Node) PrepareRestart(ctx context.Context) {
	if n.config.values.Files.Stats().Files > 0 {
		_ = n.TakeSnapshot(ctx) // the log has everything
	}
}

// checkValueFiles asks for a snapshot if the files have much garbage. Deletions make it with few bytes of log.
func (n *Node) checkValueFiles() {
	if n.cleanings.Load() == 0 && n.config.values.Files.NeedsCleaning(n.memory.Load()) {
		n.post(snapshotWantedEvent{})
	}
}
