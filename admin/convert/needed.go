package convert

import (
	"cmp"
	"errors"
	"io"

	"redoubt/fsm"
	"redoubt/replica/applier"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// IsNeeded reports whether a data directory needs the converter. It changes no data. Usually it reads a few hundred
// bytes. It reads the log only until the first snapshot at fsm.LevelEffects.
//
// A directory without a log needs none, even if its snapshot has a lower level. A heapBytes of 0 is no limit.
func IsNeeded(dir wal.Dir, heapBytes int64) (bool, error) {
	switch log, err := dir.LogLevel(); {
	case err != nil || !log.Exists || log.IsConverted:
		return false, err
	case log.Level > 0 && log.Level < fsm.LevelEffects: // a log of any version has no level before its first write
		// The converter cannot read a newer state. That comes from "state copy", which leaves no commands after it.
		level, _ := snapshotLevel(dir) // the converter reports damage
		return level <= fsm.LevelEffects, nil
	}
	if level, err := snapshotLevel(dir); err != nil || level >= fsm.LevelEffects {
		return false, err
	}
	return beginsWithCommands(dir, fsm.PlanMemory(heapBytes))
}

// snapshotLevel returns 0 if there is no snapshot.
func snapshotLevel(dir wal.Dir) (uint64, error) {
	file, exists, err := dir.LatestSnapshot()
	if err != nil || !exists {
		return 0, err
	}
	payload, err := file.Open()
	if err != nil {
		return 0, err
	}
	defer payload.Close()
	var state io.Reader = payload
	if file.IsThin {
		state = valuefile.StateWithoutValues(payload)
	}
	head, err := fsm.ReadHead(state)
	return head.Level, err
}

// beginsWithCommands relies on the rule that no commands follow effects.
func beginsWithCommands(dir wal.Dir, plan fsm.MemoryPlan) (does bool, err error) {
	id, _, err := dir.LoadIdentity()
	if err != nil {
		return false, err
	}
	isKnown := errors.New("the search has ended")
	search := func(log *wal.Log, snapshot *wal.SnapshotFile) error {
		var after uint64
		if snapshot != nil {
			after = snapshot.Meta.Index
		}
		for {
			entries, err := log.Entries(after)
			if len(entries) == 0 {
				return cmp.Or(err, isKnown)
			}
			for _, e := range entries {
				after, does = e.Index, applier.IsCommands(e)
				if does || applier.IsEffects(e) {
					return isKnown
				}
			}
		}
	}
	options := wal.Options{HighestLevel: fsm.HighestLevel, CacheBytes: 1, Accept: search, CheckLong: plan.CheckSegment}
	_, _, err = wal.Open(dir, id, options)
	if errors.Is(err, isKnown) {
		return does, nil
	}
	return false, err
}
