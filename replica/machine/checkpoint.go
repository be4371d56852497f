package machine

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
)

// All nodes record the hash of their state at the same entries, and compare these checkpoints
// (hashes.go). The leader also writes some into the log, for replays. Such a hash never ends a
// node: only the reports of a majority do.

const (
	// checkpointEntries is the number of entries between two checkpoints for the log.
	checkpointEntries = 256
	// checkpointMs is the log time between two other checkpoints.
	checkpointMs = 500
	// checkpointsKept is how many checkpoints a node remembers, for members that are behind.
	checkpointsKept = 64
	checkpointBytes = 16
)

// Checkpoint is the hash of the state at an index.
type Checkpoint struct {
	index, hash uint64
}

// checkVersion marks an entry with a checkpoint. No version of the entries of package fsm has this
// value.
const checkVersion = 0xC0

// entry encodes the checkpoint as the data of a log entry:
//
//	0   1   version, 0xC0
//	1   8   index
//	9   8   hash
func (c Checkpoint) entry() []byte { return c.append([]byte{checkVersion}) }

func (c Checkpoint) append(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, c.index), c.hash)
}

func readCheckpoint(b []byte) Checkpoint {
	return Checkpoint{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

func decodeCheckpoint(entry []byte) (c Checkpoint, ok bool) {
	if len(entry) != 1+checkpointBytes || entry[0] != checkVersion {
		return c, false
	}
	return readCheckpoint(entry[1:]), true
}

// IsCheckpoint reports whether an entry has a checkpoint.
func IsCheckpoint(e raft.Entry) bool {
	_, ok := decodeCheckpoint(e.Data)
	return ok && e.Type == raft.EntryCommand
}

// IsCommands reports whether an entry is one of commands, which only a log below fsm.LevelEffects has.
func IsCommands(e raft.Entry) bool { return e.Type == raft.EntryCommand && fsm.IsCommands(e.Data) }

// IsEffects reports whether an entry is one of effects.
func IsEffects(e raft.Entry) bool { return e.Type == raft.EntryCommand && fsm.IsEffects(e.Data) }

// checkpoints are the newest checkpoints of a node, sorted by index. An element never changes, so
// goroutines can share them.
type checkpoints []Checkpoint

func (c checkpoints) with(p Checkpoint) checkpoints {
	return append(c[max(0, len(c)+1-checkpointsKept):], p)
}

func (c checkpoints) at(index uint64) (hash uint64, ok bool) {
	i, ok := slices.BinarySearchFunc(c, index, func(p Checkpoint, index uint64) int {
		return cmp.Compare(p.index, index)
	})
	if !ok {
		return 0, false
	}
	return c[i].hash, true
}

// encodeReport returns the data of a MsgHashes: index and hash of each checkpoint, and of the present
// state. Idle nodes compare the latter.
func encodeReport(c checkpoints, now Checkpoint) []byte {
	b := make([]byte, 0, (len(c)+1)*checkpointBytes)
	for _, p := range c {
		b = p.append(b)
	}
	return now.append(b)
}

// decodeReport reuses the memory of old.
func decodeReport(old checkpoints, b []byte) checkpoints {
	c := old[:0]
	for i := range min(len(b)/checkpointBytes, checkpointsKept+1) {
		c = append(c, readCheckpoint(b[i*checkpointBytes:]))
	}
	return c
}

// compare compares a checkpoint in the log with the own one, if the applier remembers that.
func (a *Applier) compare(claim Checkpoint) {
	switch own, ok := a.checkpoints.at(claim.index); {
	case !ok:
	case own == claim.hash:
		a.compared++
	default:
		a.contradicted = claim.index
		a.contradiction = cmp.Or(a.contradiction,
			fmt.Errorf("%w: at index %d the log has hash %016x, the replay %016x",
				ErrDiverged, claim.index, claim.hash, own))
	}
}

// Contradiction returns an ErrDiverged for the first hash in the log that was not that of the state.
func (a *Applier) Contradiction() error { return a.contradiction }
