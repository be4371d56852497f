package replica

import (
	"errors"
	"io"

	"redoubt/fsm"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// A state that differs exists only in memory, and a replay of the log may give another one. So the
// node saves it in a file when a dispute begins, and before it ends.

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
func (r *raftLoop) actOnHashes() {
	if err := r.machine.Diverged(); err != nil {
		r.life.fence(err)
		return
	}
	disputed := r.machine.Disputed()
	if disputed && !r.disputed {
		b := batch.New()
		b.View = func(state *fsm.Store) { r.apply.saveState(b, state) }
		r.apply.applies.push(applier.LocalRead{Batch: b})
	}
	r.disputed = disputed
}

// saveIfDiverged is the last task of the applier's goroutine.
func (l *applyLoop) saveIfDiverged(a *applier.Applier) {
	if errors.Is(l.life.err(), applier.ErrDiverged) && !a.Store().WasInterrupted() && !a.HasOpenRounds() {
		l.saveState(&batch.Batch{Index: a.Index(), Term: a.Term(), Members: a.Members()}, a.Store())
	}
}

func (l *applyLoop) saveState(b *batch.Batch, state *fsm.Store) {
	l.saving.Lock()
	defer l.saving.Unlock()
	id := &l.config.Identity
	about := wal.DivergedState{Index: b.Index, Hash: state.Hash(), ClusterID: id.ClusterID, Databases: id.Databases}
	path, err := l.config.DataDir.SaveDiverged(about, func(w io.Writer) error {
		defer l.config.Heap.Views.BeginSnapshot()()
		return WriteState(pacedWriter{w, &l.config.Heap.Views}, b, state)
	})
	if err == nil {
		l.log.Warn("the state of this node is saved; see redoubt help state", "event", "diverged", "file", path)
		return
	}
	l.log.Error("the state of this node is not saved", "event", "diverged", "err", err)
	if !wal.IsTransient(err) {
		l.life.fence(err)
	}
}

// pacedWriter slows down writes while memory is short, as a snapshot does. It does not leave the room of the next
// snapshot, because the file also marks the node as suspect.
type pacedWriter struct {
	file  io.Writer
	views *memory.Views
}

func (w pacedWriter) Write(piece []byte) (int, error) {
	w.views.SnapshotWrote(int64(len(piece)))
	return w.file.Write(piece)
}
