package replica

import (
	"errors"
	"io"
	"sync"

	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// A state that differs exists only in memory, and a replay of the log may give another one. So the
// node saves it in a file when a dispute begins, and before it ends.

// divergence is what the node needs to save its state.
type divergence struct {
	disputed bool       // as of the last turn
	saving   sync.Mutex // held while a file is written
}

// suspectIndex returns the index of the newest saved state, unless the snapshot is newer. A node that
// has such a state serves no client until it has compared its state again.
func suspectIndex(dir wal.Dir, snapshot uint64) (uint64, error) {
	saved, err := dir.Diverged()
	if len(saved) == 0 || saved[len(saved)-1].Index < snapshot {
		return 0, err
	}
	return saved[len(saved)-1].Index, err
}

// actOnHashes carries out the result of the comparison of hashes.
func (n *Node) actOnHashes() {
	if err := n.machine.Diverged(); err != nil {
		n.fence(err)
		return
	}
	disputed := n.machine.Disputed()
	if disputed && !n.divergence.disputed {
		b := machine.NewBatch()
		b.View = func(state *fsm.Store) { n.saveState(b, state) }
		n.applies.push(machine.LocalRead{Batch: b})
	}
	n.divergence.disputed = disputed
}

// saveIfDiverged is the last task of the applier's goroutine.
func (n *Node) saveIfDiverged(a *machine.Applier) {
	if errors.Is(n.Err(), machine.ErrDiverged) && !a.Store().WasInterrupted() && !a.IsAhead() {
		n.saveState(&machine.Batch{Index: a.Index(), Term: a.Term(), Members: a.Members()}, a.Store())
	}
}

func (n *Node) saveState(b *machine.Batch, state *fsm.Store) {
	n.divergence.saving.Lock()
	defer n.divergence.saving.Unlock()
	id := &n.config.Identity
	about := wal.DivergedState{Index: b.Index, Hash: state.Hash(), ClusterID: id.ClusterID, Databases: id.Databases}
	path, err := n.config.DataDir.SaveDiverged(about, func(w io.Writer) error {
		defer n.config.Heap.BeginSnapshot()()
		return WriteState(pacedWriter{w, n.config.Heap}, b, state)
	})
	if err == nil {
		n.log.Warn("the state of this node is saved; see redoubt help state", "event", "diverged", "file", path)
		return
	}
	n.log.Error("the state of this node is not saved", "event", "diverged", "err", err)
	if !wal.IsTransient(err) {
		n.fence(err)
	}
}

// pacedWriter slows down writes while memory is short, as a snapshot does. It does not leave the room of the next
// snapshot, because the file also marks the node as suspect.
type pacedWriter struct {
	file io.Writer
	heap *memory.Heap
}

func (w pacedWriter) Write(piece []byte) (int, error) {
	w.heap.SnapshotWrote(int64(len(piece)))
	return w.file.Write(piece)
}
