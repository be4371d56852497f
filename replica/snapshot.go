package replica

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/wal"
)

// keepSnapshots is the number of snapshot files to keep. A follower may still receive the older
// one.
const keepSnapshots = 2

// snapshotPieceBytes is the size of one write to a snapshot file.
const snapshotPieceBytes = 256 << 10

var errSnapshotDropped = errors.New("replica: snapshot given up")

// startSnapshot writes a snapshot file in another goroutine.
func (n *Node) startSnapshot(run uint64, meta raft.SnapshotMeta, view *fsm.Store) {
	n.audience.reached(meta.Index)
	dropped := make(chan struct{})
	n.dropped = dropped
	n.wg.Go(func() {
		began := time.Now()
		file, err := n.writeSnapshot(meta, view, dropped)
		if !errors.Is(err, errSnapshotDropped) {
			n.metrics.Snapshot.Observe(metrics.SnapshotCreate, time.Since(began).Seconds(), err)
		}
		n.applies.push(EndView{view})
		roomMade := false
		switch {
		case err == nil:
			n.noteSnapshot(&file)
			n.log.Info("snapshot written", "event", "snapshot", "index", meta.Index, "term", meta.Term,
				"bytes", file.Size, "seconds", time.Since(began).Seconds())
		case errors.Is(err, errSnapshotDropped):
		case wal.IsPassing(err):
			// The log is not affected, and space may become free.
			n.log.Error("snapshot not written", "event", "snapshot", "index", meta.Index, "err", err)
			roomMade = wal.IsFull(err) && !errors.Is(err, errDoesNotFit) && n.releaseBallast()
		default:
			n.fence(err)
		}
		n.post(snapshotDoneEvent{run, meta, err == nil})
		if roomMade {
			n.post(snapshotWantedEvent{})
		}
	})
}

// releaseBallast deletes the reserve file. It reports whether there was one.
func (n *Node) releaseBallast() bool {
	had := n.config.DataDir.HasBallast()
	if err := n.config.DataDir.ReleaseBallast(); err != nil {
		n.fence(err)
		return false
	}
	return had
}

func (n *Node) writeSnapshot(meta raft.SnapshotMeta, view *fsm.Store, dropped <-chan struct{}) (wal.SnapshotFile, error) {
	if err := RoomForSnapshot(n.config.DataDir, view, n.newestSnapshot(), n.config.MinFreeBytes); err != nil {
		return wal.SnapshotFile{}, err
	}
	file, err := n.config.DataDir.WriteSnapshot(meta, rand.Uint64(), func(w io.Writer) error {
		err := eachPiece(view, func(piece []byte) error {
			select {
			case <-dropped:
				return errSnapshotDropped
			default:
				_, err := w.Write(piece)
				return err
			}
		})
		if err == nil {
			n.audience.keep() // the next start may begin with this snapshot
		}
		return err
	})
	if err != nil {
		return wal.SnapshotFile{}, err
	}
	return file, n.config.DataDir.RemoveOldSnapshots(meta.Index, keepSnapshots)
}

// eachPiece encodes a state that does not change. It stops at the first error of use.
func eachPiece(state *fsm.Store, use func(piece []byte) error) (err error) {
	snapshot, piece := state.Snapshot(), []byte(nil)
	for last := false; !last && err == nil; {
		if piece, last, err = snapshot.Next(piece[:0], snapshotPieceBytes); err == nil {
			err = use(piece)
		}
	}
	return err
}

// LoadSnapshot loads the keyspace from the snapshot file of an index. It deletes older files.
// Otherwise a node that often restarts or often receives snapshots would keep them all.
func LoadSnapshot(dir wal.Dir, meta raft.SnapshotMeta, c fsm.Config) (*fsm.Store, error) {
	return loadSnapshot(dir, meta, c, func(r io.Reader) io.Reader { return r })
}

// loadSnapshot is LoadSnapshot with a reader that can watch the progress.
func loadSnapshot(dir wal.Dir, meta raft.SnapshotMeta, c fsm.Config, watch func(io.Reader) io.Reader) (*fsm.Store, error) {
	// This may not be the newest file, because the node may already have received the next one.
	file, ok, err := dir.Snapshot(meta.Index, meta.Term)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("replica: there is no snapshot of entry %d of term %d", meta.Index, meta.Term)
	}
	r, err := file.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	store, err := fsm.Restore(bufio.NewReaderSize(watch(r), 64<<10), c)
	if err != nil {
		return nil, fmt.Errorf("replica: %s: %w", file.Path, err)
	}
	if store.Index() > meta.Index {
		return nil, fmt.Errorf("replica: %s holds the state at index %d, its header says %d", file.Path, store.Index(), meta.Index)
	}
	return store, dir.RemoveOldSnapshots(meta.Index, 1)
}
