package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// HighestLevel is the highest command level that this version supports. The level defines what
// commands do to the data. All nodes apply an entry at the level that is valid at its log
// position.
//
// So if a version changes the effect of a command, it must introduce a new level here, and use
// the new behavior only if call.level is at least that level. A new command has its level in
// its row of the table.
const HighestLevel = 3

// Level2 is the level from which on nothing that only one node knows counts for an entry.
// docs/FORMATS.md lists what it changes.
const Level2 = 2

// Level3 is the level from which on commands behave as in Redis 7.2, and not as in 7.0.
const Level3 = 3

// firstLevel is the level of every new cluster, independent of the version that creates it.
const firstLevel = 1

// ErrLevel means that the data require a newer version of redoubt.
var ErrLevel = errors.New("a newer version of redoubt is needed")

// CheckLevel returns an ErrLevel if level is above highest, the highest level that a node
// supports.
func CheckLevel(level, highest uint64) error {
	if level > highest {
		return fmt.Errorf("%w: the cluster is at command level %d, and this version has no level above %d", ErrLevel, level, highest)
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

// level returns the current command level. The effect of a command may depend on it.
func (c *call) level() uint64 { return c.store.level }
