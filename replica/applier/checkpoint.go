package applier

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
)

// All nodes record the hash of their state at the same entries, and compare these checkpoints
// (machine/hashes.go). A replay compares the hash in each entry of effects. Such a hash never ends a
// node: only the reports of a majority do.

const (
	// CheckpointEntries is the number of entries between two checkpoints. Release 0.4.0 also writes these into the log.
	CheckpointEntries = 256
	// checkpointMs is the log time between two other checkpoints.
	checkpointMs = 500
	// checkpointsKept is how many checkpoints a node remembers, for members that are behind.
	checkpointsKept = 64
	checkpointBytes = 16
)

// Checkpoint is the hash of the state at an index.
type Checkpoint struct {
	Index, Hash uint64
}

// checkVersion marks an entry with a checkpoint. No version of the entries of package fsm has this value.
//
//	0   1   version, 0xC0
//	1   8   index
//	9   8   hash
const checkVersion = 0xC0

func (c Checkpoint) append(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, c.Index), c.Hash)
}

func readCheckpoint(b []byte) Checkpoint {
	return Checkpoint{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

func DecodeCheckpoint(entry []byte) (c Checkpoint, ok bool) {
	if len(entry) != 1+checkpointBytes || entry[0] != checkVersion {
		return c, false
	}
	return readCheckpoint(entry[1:]), true
}

// IsCheckpoint reports whether an entry has a checkpoint.
func IsCheckpoint(e raft.Entry) bool {
	_, ok := DecodeCheckpoint(e.Data)
	return ok && e.Type == raft.EntryCommand
}

// IsCommands reports whether an entry is one of commands, which only a log below fsm.LevelEffects has.
func IsCommands(e raft.Entry) bool { return e.Type == raft.EntryCommand && fsm.IsCommands(e.Data) }

// IsEffects reports whether an entry is one of effects.
func IsEffects(e raft.Entry) bool { return e.Type == raft.EntryCommand && fsm.IsEffects(e.Data) }

// Checkpoints are the newest checkpoints of a node, sorted by index. An element never changes, so
// goroutines can share them.
type Checkpoints []Checkpoint

func (c Checkpoints) with(p Checkpoint) Checkpoints {
	return append(c[max(0, len(c)+1-checkpointsKept):], p)
}

func (c Checkpoints) At(index uint64) (hash uint64, ok bool) {
	i, ok := slices.BinarySearchFunc(c, index, func(p Checkpoint, index uint64) int {
		return cmp.Compare(p.Index, index)
	})
	if !ok {
		return 0, false
	}
	return c[i].Hash, true
}

// EncodeReport returns the data of a MsgHashes: index and hash of each checkpoint, and of the present
// state. Idle nodes compare the latter.
func EncodeReport(c Checkpoints, now Checkpoint) []byte {
	b := make([]byte, 0, (len(c)+1)*checkpointBytes)
	for _, p := range c {
		b = p.append(b)
	}
	return now.append(b)
}

// DecodeReport reuses the memory of old.
func DecodeReport(old Checkpoints, b []byte) Checkpoints {
	c := old[:0]
	for i := range min(len(b)/checkpointBytes, checkpointsKept+1) {
		c = append(c, readCheckpoint(b[i*checkpointBytes:]))
	}
	return c
}

// compare compares a checkpoint in the log with the own one, if the applier remembers that.
func (a *Applier) compare(claim Checkpoint) {
	switch own, ok := a.checkpoints.At(claim.Index); {
	case !ok:
	case own == claim.Hash:
		a.compared++
	default:
		a.contradicted = claim.Index
		a.contradiction = cmp.Or(a.contradiction,
			fmt.Errorf("%w: at index %d the log has hash %016x, the replay %016x",
				ErrDiverged, claim.Index, claim.Hash, own))
	}
}

// Contradiction returns an ErrDiverged for the first hash in the log that was not that of the state.
func (a *Applier) Contradiction() error { return a.contradiction }

// ErrDiverged means that the state differs from that of a majority at the same index.
var ErrDiverged = errors.New("replica: the state diverged")
