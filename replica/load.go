package replica

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// load opens the log, and returns the state of the newest snapshot. If this version must not apply the
// data, load changes no file. So the version that has written them can still start.
func (c *Config) load(progress *loading) (log *wal.Log, rec wal.Recovered, store *fsm.Store, err error) {
	options := c.logOptions()
	options.Accept = func(log *wal.Log, snapshot *wal.SnapshotFile) (err error) {
		c.warnOfLessMemory(snapshot)
		c.loadAccesses()
		began := time.Now()
		store, err = c.acceptedState(log, snapshot, progress)
		if snapshot != nil {
			c.Metrics.Snapshot.Observe(metrics.SnapshotRestore, time.Since(began).Seconds(), err)
		}
		return err
	}
	progress.begin("reads the log", 0)
	log, rec, err = wal.Open(c.DataDir, c.Identity, options)
	if err != nil {
		return nil, rec, nil, err
	}
	if rec.TornBytes > 0 {
		c.Log.Warn("torn tail cut off the log; a crash leaves such an unfinished write",
			"event", "repair", "file", rec.TornFile, "bytes", rec.TornBytes)
		c.Metrics.WAL.TornRecords.Inc()
	}
	if rec.Snapshot.Index == 0 {
		rec.Snapshot.Config = c.Identity.Bootstrap
		err = c.values.Files.UseNone()
	} else {
		err = c.loader().removeReplaced(*rec.SnapshotFile)
	}
	if err != nil {
		return nil, rec, nil, errors.Join(err, log.Close())
	}
	return log, rec, store, nil
}

// acceptedState returns the state of the snapshot, which may be nil, if this version may apply the log after it.
func (c *Config) acceptedState(log *wal.Log, snapshot *wal.SnapshotFile, progress *loading) (*fsm.Store, error) {
	if err := c.openValues(); err != nil {
		return nil, err
	}
	if snapshot == nil {
		store := fsm.New(c.Store)
		return store, checkLevels(log, 0, store.Level())
	}
	progress.begin("loads the snapshot", 0)
	loader := c.loader()
	loader.isStart = true
	account := machine.DiskAccount{MinFreeBytes: int64(c.MinFreeBytes)}
	c.values.Files.SetReserve(uint64(account.LogReserveBytes()))
	store, chain, err := loader.read(*snapshot)
	if err != nil {
		return nil, err
	}
	c.loaded = chain
	return store, checkLevels(log, snapshot.Meta.Index, store.Level())
}

// loadAccesses reads which keys were hot before the start. Without that the node only evicts worse keys. It comes
// before the snapshot, whose values take all memory that is free.
func (c *Config) loadAccesses() {
	c.accesses = new(fsm.SavedAccesses)
	if err := c.DataDir.LoadAccesses(c.accesses.Load); err != nil {
		c.Log.Warn("LRU and LFU begin without the accesses before this start", "event", "disk", "err", err)
	}
}

// warnOfLessMemory logs before the load, because an OOM kill leaves no log line. It leaves all errors to the load.
func (c *Config) warnOfLessMemory(snapshot *wal.SnapshotFile) {
	if snapshot == nil || c.Heap == nil {
		return
	}
	head, err := readState(*snapshot, fsm.ReadHead)
	if own := c.Heap.Plan().KeyBytes; err == nil && fsm.IsMuchLower(uint64(own), uint64(head.KeyBytes)) {
		c.Log.Warn("the snapshot is from a time with more memory; if the kernel kills this start, give the node more",
			"event", "less_memory", "key_bytes", own, "earlier_key_bytes", head.KeyBytes)
	}
}

func (c *Config) logOptions() wal.Options {
	options := wal.Options{NoSync: c.NoSync, CacheBytes: c.CacheBytes}
	if c.Heap != nil {
		options.FrameBytes = int(min(c.Heap.Plan().MaxQueueBytes(), wal.DefaultFrameBytes))
	}
	options.HighestLevel = cmp.Or(c.Store.HighestLevel, fsm.HighestLevel)
	if c.NoBallast {
		options.BallastBytes = -1
	}
	return options
}

// checkLevels returns an fsm.ErrOldLevel if the log has a client's write below fsm.LowestLevel. level is
// that of the state at index after. Usually one of the first entries raises it, and ends the search.
func checkLevels(log *wal.Log, after, level uint64) error {
	for level < fsm.LowestLevel {
		entries, err := log.Entries(after)
		if len(entries) == 0 {
			return err
		}
		for _, e := range entries {
			if e.Type != raft.EntryCommand {
				continue
			}
			if raised, ok := fsm.EntryLevel(e.Data); ok {
				level = max(level, raised)
			} else if err := fsm.CheckEntryLevel(e.Data, level); err != nil {
				return fmt.Errorf("replica: entry %d: %w", e.Index, err)
			}
		}
		after = entries[len(entries)-1].Index
	}
	return nil
}
