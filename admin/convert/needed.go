package convert

import (
	"errors"
	"io"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// IsNeeded reports whether a data directory needs the converter. It executes nothing, takes no lock and changes no
// file. Usually it reads a few hundred bytes. It reads the log only between a rise to fsm.LevelEffects and the next
// snapshot.
//
// A directory without a log needs none, even if its snapshot has a lower level.
func IsNeeded(dir wal.Dir) (bool, error) {
	switch log, err := dir.LogLevel(); {
	case err != nil || !log.Exists:
		return false, err
	case log.IsConverted:
		return log.IsSwitching, nil
	case log.Level < fsm.LevelEffects:
		return true, nil
	}
	if level, err := snapshotLevel(dir); err != nil || level >= fsm.LevelEffects {
		return false, err
	}
	log, err := dir.ReadLog(0)
	if err != nil {
		return false, err
	}
	return beginsWithCommands(log)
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
func beginsWithCommands(log *wal.Stored) (does bool, err error) {
	isKnown := errors.New("the search has ended")
	err = log.Each(func(entries []raft.Entry) error {
		for _, e := range entries {
			does = machine.IsCommands(e)
			if does || e.Type == raft.EntryCommand && fsm.IsEffects(e.Data) {
				return isKnown
			}
		}
		return nil
	})
	if errors.Is(err, isKnown) {
		return does, nil
	}
	return false, err
}
