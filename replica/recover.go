package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// Recover makes a new cluster from the data directory of a stopped node, see wal.Dir.Recover. A term
// that elections cannot have reached was forged, and may leave no room for more. Then the new cluster
// keeps the data, but not the log. So it does if commands precede fsm.LevelEffects in the log, which a later version
// could not apply. Data that a node refuses with fsm.ErrOldLevel are refused here, too.
func Recover(
	dir wal.Dir, id wal.Identity, seen wal.Recovered, clusterID string, config raft.Configuration,
) (wal.Identity, error) {
	isMixed, err := checkLogLevels(dir, id)
	if err != nil {
		return id, err
	}
	if seen.HardState.Term < machine.MaxTermJump && (!isMixed || seen.LostEnd != nil) { // Open refuses a lost end
		return dir.Recover(seen, clusterID, config)
	}
	log, rec, err := wal.Open(dir, id, wal.Options{HighestLevel: fsm.HighestLevel})
	if err != nil {
		return id, err
	}
	c := Config{DataDir: dir, Store: fsm.Config{Databases: id.Databases}, Heap: processHeap()}
	s := storage{config: &c}
	defer s.closeValues()
	store, err := s.applyLog(log, &rec)
	if err := errors.Join(err, log.Close()); err != nil {
		return id, err
	}
	return dir.RecoverFrom(seen, clusterID, config, func(w io.Writer) error { return Encode(w, store) })
}

// checkLogLevels returns an fsm.ErrOldLevel if the start of a node would. It changes no data. Other errors
// are left to the recovery. isMixed is the result of risesAfterCommands.
func checkLogLevels(dir wal.Dir, id wal.Identity) (isMixed bool, _ error) {
	c := Config{DataDir: dir, Store: fsm.Config{Databases: id.Databases}, Heap: processHeap()}
	s := storage{config: &c}
	defer s.closeValues()
	options := c.logOptions()
	options.Accept = func(log *wal.Log, snapshot *wal.SnapshotFile) (err error) {
		isMixed = risesAfterCommands(log, snapshot)
		if snapshot == nil || !snapshot.IsThin { // that has a newer level
			_, err = s.loadState(snapshot, &loading{})
		}
		return cmp.Or(err, errors.New("replica: the log was only checked"))
	}
	if _, _, err := wal.Open(dir, id, options); errors.Is(err, fsm.ErrOldLevel) {
		return false, err
	}
	return isMixed, nil
}

// risesAfterCommands reports whether the log after a snapshot, which may be nil, has commands and then the rise to
// fsm.LevelEffects. That lasts only until the next snapshot.
func risesAfterCommands(log *wal.Log, snapshot *wal.SnapshotFile) bool {
	after, hasCommands := uint64(0), false
	if snapshot != nil {
		after = snapshot.Meta.Index
	}
	for entries, _ := log.Entries(after); len(entries) > 0; entries, _ = log.Entries(after) {
		for _, e := range entries {
			level, _ := fsm.EntryLevel(e.Data)
			if machine.IsEffects(e) || e.Type == raft.EntryCommand && level >= fsm.LevelEffects {
				return hasCommands
			}
			after, hasCommands = e.Index, hasCommands || machine.IsCommands(e)
		}
	}
	return false
}

// applyLog returns the state after the last entry of a log.
func (s *storage) applyLog(log *wal.Log, rec *wal.Recovered) (store *fsm.Store, err error) {
	if err := s.openValues(); err != nil {
		return nil, err
	}
	if rec.Snapshot.Index == 0 {
		store = fsm.New(s.config.Store)
	} else if store, _, err = s.loader().Load(rec.Snapshot); err != nil {
		return nil, err
	}
	a := machine.NewApplier(store, rec.Snapshot, 0, machine.ApplierHooks{})
	for last, _ := rec.Last(); a.Index() < last; {
		entries := rec.Entries
		if older := entries[0].Index - 1 - a.Index(); older > 0 {
			entries, err = log.Entries(a.Index())
			if len(entries) == 0 {
				return nil, cmp.Or(err, fmt.Errorf("replica: entry %d is not in the log", a.Index()+1))
			}
			entries = entries[:min(older, uint64(len(entries)))]
		}
		if err := a.Replay(entries...); err != nil {
			return nil, err
		}
	}
	return a.Store(), nil
}
