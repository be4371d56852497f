package convert

import (
	"errors"
	"fmt"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// Conversion is one run of the converter.
type Conversion struct {
	Dir wal.Dir
	// IgnoresHashes lets it go on if the log has another hash than the replay. The new log then has that hash too.
	IgnoresHashes bool

	// AllowsLongEntries is for nodes that get more memory than they had, see machine.ErrLongEntry.
	AllowsLongEntries bool
}

// Run converts the directory, if it needs that. After an error or a crash, it has the old log or the new one.
func (c Conversion) Run() error {
	return c.Dir.Convert(wal.Conversion{
		Level:    fsm.LevelEffects,
		IsNeeded: func() (bool, error) { return IsNeeded(c.Dir) },
		Write:    c.write,
		Check:    c.check,
	})
}

func (c Conversion) write(old *wal.Stored, scratch wal.Dir, add func(raft.Entry) error) error {
	store, values, err := c.load(old, scratch)
	if errors.Is(err, wal.ErrDiscarded) {
		return old.Each(func(entries []raft.Entry) (err error) {
			for i := 0; i < len(entries) && err == nil; i++ {
				err = add(machine.ConvertWithoutState(entries[i]))
			}
			return err
		})
	} else if err != nil {
		return err
	}
	defer values.Close()
	converter := machine.NewConverter(store)
	converter.AllowsLongEntries = c.AllowsLongEntries
	return old.Each(func(entries []raft.Entry) error {
		return converter.Convert(entries, func(e raft.Entry) error {
			if err := converter.Contradiction(); err != nil && !c.IgnoresHashes {
				return err
			}
			if err := add(e); err != nil {
				return err
			}
			return values.CleanIfDue(store)
		})
	})
}

// check plays the new log as a node will. Each entry has the hash after it. So a fault of the converter shows while
// the old log still exists.
func (c Conversion) check(written *wal.Stored, scratch wal.Dir) error {
	store, values, err := c.load(written, scratch)
	if errors.Is(err, wal.ErrDiscarded) {
		return written.Each(func([]raft.Entry) error { return nil })
	} else if err != nil {
		return err
	}
	defer values.Close()
	if err := store.RaiseLevel(fsm.LevelEffects); err != nil {
		return err
	}
	player := machine.NewApplier(store, raft.SnapshotMeta{}, 0, machine.ApplierHooks{})
	err = written.Each(func(entries []raft.Entry) error {
		return player.ReplayEach(entries, func() error { return values.CleanIfDue(store) })
	})
	if err == nil && !c.IgnoresHashes {
		err = player.Contradiction()
	}
	if errors.Is(err, machine.ErrDiverged) { // the old log is not to blame, so the error must not match
		return fmt.Errorf("convert: the new log does not play, which is a bug: %v", err)
	}
	return err
}

// load returns the state before the first entry. The error may be wal.ErrDiscarded.
func (c Conversion) load(log *wal.Stored, scratch wal.Dir) (*fsm.Store, *replica.Scratch, error) {
	if log.Snapshot != nil {
		if _, err := c.Dir.CheckDiscarded(*log.Snapshot); err != nil {
			return nil, nil, err
		}
	}
	config := fsm.Config{Databases: log.Identity.Databases, ClusterID: log.Identity.ClusterID}
	store, values, err := replica.LoadUnchanged(c.Dir, scratch, log.Snapshot, config)
	if err != nil {
		values.Close()
		return nil, nil, err
	}
	return store, values, nil
}
