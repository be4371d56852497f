package replica

import (
	"errors"
	"io"
	"math/rand/v2"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// ErrCut: the log does not have the entries any more.
var ErrCut = errors.New("replica: the log no longer has the next entries")

// Committed reads at least one entry that follows index after from the log on disk. It reads no
// entry above upTo, which this node has applied. So all of them are committed and durable here.
//
// Errors: ErrCut, or those of the disk.
func (n *Node) Committed(after, upTo uint64) ([]raft.Entry, error) {
	if after < n.installed.Load() {
		// The log may still have entries that the snapshot has replaced. Some of them were never
		// committed.
		return nil, ErrCut
	}
	entries, err := n.wal.Entries(after)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 || entries[0].Index != after+1 {
		return nil, ErrCut
	}
	return entries[:min(uint64(len(entries)), upTo-after)], nil
}

// WriteState writes a state in the format of a snapshot file. b is the batch whose View has got
// it.
func WriteState(w io.Writer, b *machine.Batch, state *fsm.Store) error {
	meta := raft.SnapshotMeta{Index: b.Index, Term: b.Term, Config: b.Members}
	e, err := wal.EncodeSnapshot(w, meta, rand.Uint64())
	if err != nil {
		return err
	}
	if err := Encode(e, state); err != nil {
		return err
	}
	return e.End()
}

// Encode writes the whole content of a state that does not change.
func Encode(w io.Writer, state *fsm.Store) error {
	return eachPiece(state, func(piece []byte) error {
		_, err := w.Write(piece)
		return err
	})
}
