package replica

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"syscall"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// keepSnapshots is the number of snapshot files to keep. A follower may still receive the older
// one.
const keepSnapshots = 2

// SnapshotWriter writes the snapshot of a view to the own data directory, piece by piece. The snapshot is thin if
// there are value files, or if deltas may follow. After Create, call Commit or Abort.
type SnapshotWriter struct {
	dir    wal.Dir
	values *valuefile.Files
	isThin bool
	isHead bool   // the state is discarded, and the snapshot only replaces the old files
	next   uint64 // the offset of the first value that is newer than the view

	previousID string // of the snapshot that a delta follows

	view   *fsm.Store
	dirty  *fsm.DirtySet // nil: the snapshot is full
	state  *fsm.Snapshot
	piece  []byte
	writer interface {
		Write([]byte) (int, error)
		Commit() (wal.SnapshotFile, error)
		Abort() error
	}
	file wal.SnapshotFile
}

// NewSnapshotWriter must be called before the state of the view changes again.
func NewSnapshotWriter(dir wal.Dir, files *valuefile.Files, job applier.SnapshotJob) *SnapshotWriter {
	w := &SnapshotWriter{dir: dir, values: files, next: files.Next(), view: job.View, dirty: job.Dirty}
	w.isThin = files.Stats().Files > 0 || job.IsBase || job.IsHead
	w.isHead = job.IsHead
	w.previousID, _ = files.NewestSnapshot()
	return w
}

func (w *SnapshotWriter) newState() *fsm.Snapshot {
	if w.isHead {
		return w.view.HeadSnapshot()
	}
	if w.dirty != nil {
		return w.view.Delta(w.dirty)
	}
	if w.isThin {
		return w.view.ThinSnapshot()
	}
	return w.view.Snapshot()
}

// omittedBytes is about what a value takes in a thin snapshot.
const omittedBytes = 8

// pieceBytes returns about what the newest piece takes in the file.
func (w *SnapshotWriter) pieceBytes() int64 {
	return int64(len(w.piece) + omittedBytes*len(w.state.Omitted()))
}

// errDoesNotFit: a snapshot was not begun.
var errDoesNotFit = fmt.Errorf("replica: the snapshot would take the space that the log needs: %w", syscall.ENOSPC)

// Create creates the file, if the snapshot fits on the disk. If space is short, it first deletes the snapshots before
// the one with the index newest.
func (w *SnapshotWriter) Create(meta raft.SnapshotMeta, random, newest, minFree uint64) (err error) {
	if err := w.checkRoom(newest, minFree); err != nil {
		return err
	}
	w.state = w.newState()
	w.state.LetGo()
	switch {
	case w.dirty != nil:
		w.writer, err = w.values.CreateDelta(meta, w.previousID)
	case w.isThin:
		w.writer, err = w.values.CreateSnapshot(meta, random)
	default:
		w.writer, err = w.dir.CreateSnapshot(meta, random)
	}
	if err == nil && w.isHead {
		w.writer.(*valuefile.ThinWriter).NeedsNoValues = true
	}
	return err
}

func (w *SnapshotWriter) checkRoom(newest, minFree uint64) error {
	v := w.view
	estimate := machine.EstimateSnapshot(v.MemoryBytes(), v.ColdBytes(), v.PinnedBytes(), v.KeptBytes())
	estimate += w.view.LongEntryBytes()
	free, err := w.dir.FreeBytes()
	if err != nil || free >= minFree+2*uint64(estimate) {
		return err
	}
	if err := w.dir.RemoveOldSnapshots(newest, 1); err != nil {
		return err
	}
	if free, err = w.dir.FreeBytes(); err != nil {
		return err
	}
	if free >= minFree/2+uint64(estimate) { // the usual case, because this room is reserved
		return nil
	}
	free += w.dir.BallastBytes()
	// A small snapshot must be possible on a very full disk, because it frees the log.
	room := int64(free - min(2*uint64(machine.ClosedBytes(int64(minFree))), free/2))
	// An estimate that is too high would keep the log forever. So count the bytes.
	for state, last := w.newState(), false; !last; {
		if w.piece, last, err = state.Next(w.piece[:0], snapshotPieceBytes); err != nil {
			return err
		}
		room -= int64(len(w.piece) + omittedBytes*len(state.Omitted()))
		if room < 0 {
			return cmp.Or(w.values.Sweep(ValuesOf(w.view), w.next), errDoesNotFit)
		}
	}
	return nil
}

// ValuesOf returns the cold values of a state that does not change.
func ValuesOf(view *fsm.Store) valuefile.EachValue {
	return func(visit func(valuefile.Extent) error) (err error) {
		var piece []byte
		for state, last := view.ThinSnapshot(), false; !last && err == nil; {
			piece, last, err = state.Next(piece[:0], snapshotPieceBytes)
			for _, address := range state.Omitted() {
				err = cmp.Or(err, visit(valuefile.Extent(address)))
			}
		}
		return err
	}
}

// WritePiece writes up to about maxBytes, and reports whether they were the last.
func (w *SnapshotWriter) WritePiece(maxBytes int) (last bool, err error) {
	if w.piece, last, err = w.state.Next(w.piece[:0], maxBytes); err == nil {
		_, err = w.writer.Write(w.piece)
	}
	for omitted := w.state.Omitted(); len(omitted) > 0 && err == nil; omitted = omitted[1:] {
		err = w.writer.(*valuefile.ThinWriter).Omit(valuefile.Extent(omitted[0]))
	}
	return last, err
}

// Abort deletes the unfinished file.
func (w *SnapshotWriter) Abort() error { return w.writer.Abort() }

// Commit makes the snapshot durable, and deletes older ones.
func (w *SnapshotWriter) Commit() (file wal.SnapshotFile, err error) {
	w.view, w.dirty, w.state, w.piece = nil, nil, nil, nil // Clean takes long, and must not keep old pages in memory
	if w.file, err = w.writer.Commit(); err != nil {
		return file, err
	}
	w.writer = nil // the node keeps w, and needs no buffers
	keep := keepSnapshots
	if w.isThin { // Clean makes the older one useless
		keep = 1
	}
	if err := w.dir.RemoveReplacedSnapshots(w.file, keep); err != nil {
		return w.file, err
	}
	return w.file, w.values.RemoveAbandoned()
}

// Clean frees the values that the committed snapshot does not need, see valuefile.Files.Clean.
func (w *SnapshotWriter) Clean(keptBytes int64, isStopped func() bool) error {
	if !w.isThin || w.isHead || w.file.IsDelta() {
		return nil
	}
	return w.values.Clean(w.file, w.next, keptBytes, isStopped)
}

// WriteThinSnapshot writes a state into a directory that no node uses. files have its values, and are of that
// directory.
func WriteThinSnapshot(dir wal.Dir, files *valuefile.Files, meta raft.SnapshotMeta, state *fsm.Store) error {
	w := &SnapshotWriter{dir: dir, values: files, isThin: true, view: state}
	err := w.Create(meta, rand.Uint64(), 0, 0)
	for last := false; err == nil && !last; {
		if last, err = w.WritePiece(snapshotPieceBytes); err != nil {
			w.Abort()
		}
	}
	if err == nil {
		_, err = w.Commit()
	}
	return err
}
