package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// Recover makes a new cluster from the data directory of a stopped node, see wal.Dir.Recover. A term
// that elections cannot have reached was forged, and may leave no room for more. Then the new cluster
// keeps the data, but not the log.
func Recover(
	dir wal.Dir, id wal.Identity, seen wal.Recovered, clusterID string, config raft.Configuration,
) (wal.Identity, error) {
	if seen.HardState.Term < machine.MaxTermJump {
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
	a := applier.New(store, rec.Snapshot, 0, applier.Hooks{})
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
