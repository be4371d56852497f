package replica

import (
	"cmp"
	"errors"
	"time"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/metrics"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// storage has what a start opens and loads, besides the log and the state. Its fields do not change after the start.
type storage struct {
	config    *Config // openValues completes its Heap and its Store
	values    *cold.Store
	valuesDue <-chan struct{}
	loaded    wal.Chain          // the files of the state at the start
	accesses  *fsm.SavedAccesses // until the applier takes them
	tasks     *progress.Tracker
}

// load opens the log, and returns the state of the newest snapshot. If this version must not apply the
// data, load changes no file. So the version that has written them can still start.
func (s *storage) load(progress *loading) (log *wal.Log, rec wal.Recovered, store *fsm.Store, err error) {
	options := s.config.logOptions()
	options.Accept = func(_ *wal.Log, snapshot *wal.SnapshotFile) (err error) {
		s.loadAccesses()
		began := time.Now()
		store, err = s.loadState(snapshot, progress)
		if snapshot != nil {
			s.config.Metrics.Snapshot.Observe(metrics.SnapshotRestore, time.Since(began).Seconds(), err)
		}
		return err
	}
	progress.begin("reads the log", 0)
	log, rec, err = wal.Open(s.config.DataDir, s.config.Identity, options)
	if err != nil {
		return nil, rec, nil, err
	}
	if rec.TornBytes > 0 {
		s.config.Log.Warn("torn tail cut off the log; a crash leaves such an unfinished write",
			"event", "repair", "file", rec.TornFile, "bytes", rec.TornBytes)
		s.config.Metrics.WAL.TornRecords.Inc()
	}
	if rec.Snapshot.Index == 0 {
		rec.Snapshot.Config = s.config.Identity.Bootstrap
		err = s.values.Files.UseNone()
	} else {
		err = s.loader().removeReplaced(*rec.SnapshotFile)
	}
	if err != nil {
		return nil, rec, nil, errors.Join(err, log.Close())
	}
	return log, rec, store, nil
}

// loadState returns the state of the snapshot, which may be nil.
func (s *storage) loadState(snapshot *wal.SnapshotFile, progress *loading) (*fsm.Store, error) {
	if err := s.openValues(); err != nil {
		return nil, err
	}
	if snapshot == nil {
		return fsm.New(s.config.Store), nil
	}
	progress.begin("loads the snapshot", 0)
	loader := s.loader()
	loader.isStart = true
	account := machine.DiskAccount{MinFreeBytes: int64(s.config.MinFreeBytes)}
	s.values.Files.SetReserve(uint64(account.LogReserveBytes()))
	store, chain, err := loader.read(*snapshot)
	if err != nil {
		return nil, err
	}
	s.loaded = chain
	return store, nil
}

// loadAccesses reads which keys were hot before the start. Without that the node only evicts worse keys. It comes
// before the snapshot, whose values take all memory that is free.
func (s *storage) loadAccesses() {
	s.accesses = new(fsm.SavedAccesses)
	if err := s.config.DataDir.LoadAccesses(s.accesses.Load); err != nil {
		s.config.Log.Warn("LRU and LFU begin without the accesses before this start", "event", "disk", "err", err)
	}
}

func (c *Config) logOptions() wal.Options {
	options := wal.Options{NoSync: c.NoSync, CacheBytes: c.CacheBytes}
	if c.Heap != nil {
		options.FrameBytes = int(min(c.Heap.Plan().MaxQueueBytes(), wal.DefaultFrameBytes))
		options.CheckLong = func(bytes int64) error {
			const copies = 3                    // the scan, the library and its first write; none of them asks for room
			c.Heap.HasRoom(int(copies * bytes)) // so an earlier look at the log has left no garbage
			return c.Heap.Plan().CheckSegment(bytes)
		}
	}
	options.HighestLevel = cmp.Or(c.Store.HighestLevel, fsm.HighestLevel)
	if c.NoBallast {
		options.BallastBytes = -1
	}
	return options
}
