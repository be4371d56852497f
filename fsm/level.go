package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

// HighestLevel is the highest command level that this version supports. All nodes apply an entry at the level that is
// valid at its log position. From LevelEffects on, a level defines what may be stored. Below, it also defines what
// commands do.
//
// So if a version stores something new, it must introduce a new level here, and do so only if call.level is at least
// that level. A new command has its level in its row of the table.
const HighestLevel = 6

// LowestLevel is the lowest command level at which this version executes the writes of clients. It is the level of
// the release before. Below it, a log may only have the entries that nodes write on their own, see CheckEntryLevel.
const LowestLevel = 4

// FirstLevel is the level at which every log begins, independent of the version that creates it.
const FirstLevel = 1

// Each gate is the level from which on one rule holds. docs/dev/FORMATS.md lists the rules of each level. A gate up to
// LowestLevel remains only if it matters for the entries of nodes, or for a snapshot without data.
const (
	levelDateGoesBack        = 2 // the state has aheadMs and the numbers that came with it
	levelLimitStaysAboveData = 2 // a limit entry cannot lower a limit below what is used
	levelLongEntries         = 3 // a snapshot has a part for them
	levelHigherDefaults      = 4 // job queues with a million jobs pass the default limits
	levelNewerCommandNames   = 4 // the rules of users may name newerCommands

	levelBoundedFieldExpiry = 5 // a write removes only the expired fields that it names
	levelEvictionNeedsLimit = 5 // nothing is evicted with maxmemory 0
	levelSortedRemovals     = 5 // the removal of a range of a sorted set counts what it really writes
	levelLimitFollowsDisks  = 5 // short disks may lower maxmemory to less than the data of a cache
	levelShortCursors       = 5 // they have 31 bits
	levelRefusalNamesLimit  = 5 // OOM says if the limit for pinned data has caused it
	levelNewerPayloads      = 5 // RESTORE takes payloads of any version
	levelScriptsOnFullDisk  = 5 // on a full disk, a script must first delete or consume
	levelFlushIsAChange     = 5 // a script that has flushed a full database may write
	levelLessIsPinned       = 5 // long keys of items and short values may leave the memory
	levelMemoryPlan         = 5 // the limits of commands follow from a MemoryPlan
	levelDenseCollections   = 5 // small collections store numbers as numbers, and change without a page

	// LevelPredecessors: an entry may name another one that must run before it, see predecessor.go.
	LevelPredecessors = 5
	// LevelNewSnapshots changes no entry. From it on, all members take value files, and none goes back to 0.2.0.
	LevelNewSnapshots = 5
	// LevelEffects: the leader executes the commands, and the log has their effects (effects.go).
	LevelEffects = 6

	// The gate acl.LevelEndsRequirePass is in the package that uses it.
)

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

// ErrOldLevel means that clients have written the data below LowestLevel.
var ErrOldLevel = errors.New("the data have writes below command level 4, which this version does not execute: " +
	"run redoubt 0.2.0 on all nodes until the cluster is at level 4, send SAVE to each node, and then upgrade")

// ErrCommandsInLog means that a node with a log of effects has got an entry of commands.
var ErrCommandsInLog = errors.New("this node has converted its data to command level 6, but the leader is below it: " +
	"stop all nodes, and convert each of them")

// CheckEntryLevel returns an error if an entry of the log must not be applied at a level: it has commands at
// LevelEffects, or a client's write below LowestLevel. Apply does not check this. Data that are no entry with
// commands, such as a LevelEntry, pass.
func CheckEntryLevel(entry []byte, level uint64) error {
	switch {
	case !IsCommands(entry):
		return nil
	case level >= LevelEffects:
		return ErrCommandsInLog
	case level >= LowestLevel:
		return nil
	}
	_, commands, err := DecodeEntry(entry, 1) // a piece or another database is an error: only clients use them
	if err != nil || !areOfNodes(commands) {
		return ErrOldLevel
	}
	return nil
}

// areOfNodes reports whether all commands are among those that a node writes on its own: the memory limit,
// the users of aclfile and of redoubt reset-user, and the end of a process.
func areOfNodes(commands []Command) bool {
	return !slices.ContainsFunc(commands, func(c Command) bool { return !isOfNode(&c) })
}

func isOfNode(c *Command) bool {
	switch {
	case c.Gone != nil:
		return true
	case c.Exec != nil:
		return len(c.Exec.Watches) == 0 && areOfNodes(c.Exec.Commands)
	case c.Spec == nil || c.User != acl.Node:
		return false
	}
	if c.Spec.Name == "redoubt|set" {
		return len(c.Args) == 4 && string(c.Args[2]) == settingRows[maxMemoryOfNodes].name
	}
	return c.Spec.ChangesUsers
}

// checkStateLevel is CheckEntryLevel for the state of a snapshot. Settings and users are no obstacle: they
// have the same meaning at every level.
func (s *state) checkStateLevel() error {
	hasData := s.space.Bytes()+s.code.Bytes()+s.requests.Bytes() > 0 || len(s.waiters.all) > 0
	if s.level < LowestLevel && hasData {
		return ErrOldLevel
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
	if s.level < levelHigherDefaults && level >= levelHigherDefaults {
		s.settings.takeHigherDefaults()
	}
	s.level = max(s.level, level)
	if s.level >= LevelEffects {
		s.forgetProposals()
	}
	s.useValues()
	return nil
}

// level returns the level that the effect of a command may depend on. Below LowestLevel, reads behave
// as they do at that level.
func (c *call) level() uint64 { return max(c.store.level, LowestLevel) }

// LevelOf returns the first command level that has the command with these arguments. It returns 0 if
// LowestLevel has it.
func LevelOf(s *command.Spec, args [][]byte) uint64 {
	level := s.Level
	if inner, _ := s.Inner(args); inner != nil {
		level = max(level, inner.Level)
	}
	if s.LoggedFor == "config|set" {
		level = max(level, levelOfSettings(args[2:]))
	}
	if level <= LowestLevel {
		return 0
	}
	return level
}
