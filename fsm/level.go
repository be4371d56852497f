package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// HighestLevel is the highest command level that this version supports. A level defines what may be stored. So if a
// version stores something new, it must introduce a new level here, and do so only if the state has that level.
const HighestLevel = 7

// LevelEffects is the first level at which the log has effects, and the lowest level of a Store. Of the levels below,
// only snapshots are read (snapshot_old.go).
const LevelEffects = 6

// ErrLevel means that the data require a newer version of redoubt.
var ErrLevel = errors.New("a newer version of redoubt is needed")

// CheckLevel returns an ErrLevel if level is above highest, the highest level that a node
// supports.
func CheckLevel(level, highest uint64) error {
	if level > highest {
		return fmt.Errorf("%w: the cluster is at command level %d, and this version has no level above %d",
			ErrLevel, level, highest)
	}
	return nil
}

// levelVersion is the version byte of an entry that raises the level. Entries with commands
// never have it.
const levelVersion = 0xC1

// LevelEntry returns the log entry that raises the level.
func LevelEntry(level uint64) []byte {
	return binary.LittleEndian.AppendUint64([]byte{levelVersion}, level)
}

// EntryLevel returns the new level if the entry raises the level; ok is false for other
// entries.
func EntryLevel(entry []byte) (level uint64, ok bool) {
	if len(entry) != 1+8 || entry[0] != levelVersion {
		return 0, false
	}
	return binary.LittleEndian.Uint64(entry[1:]), true
}

// Level returns the current command level.
func (s *Store) Level() uint64 { return s.level }

// RaiseLevel applies an entry that raises the level. The level never decreases. If RaiseLevel
// returns an error, which is an ErrLevel, no later entry may be applied.
func (s *Store) RaiseLevel(level uint64) error {
	if err := CheckLevel(level, s.config.HighestLevel); err != nil {
		return err
	}
	s.level = max(s.level, level)
	return nil
}
