package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// snapshotPieceBytes is the size of one write to a snapshot file.
const snapshotPieceBytes = 256 << 10

var errSnapshotDropped = errors.New("replica: snapshot given up")

// startSnapshot writes a snapshot file in another goroutine.
func (n *Node) startSnapshot(run uint64, meta raft.SnapshotMeta, view *fsm.Store) {
	n.fanout.reached(meta.Index)
	dropped := make(chan struct{})
	n.dropped = dropped
	w := NewSnapshotWriter(n.config.DataDir, n.config.values, view)
	head := HeadOf(meta.Index, view)
	n.cleanings.Add(1)
	n.wg.Go(func() {
		defer n.cleanings.Add(-1)
		began := time.Now()
		file, err := n.writeSnapshot(w, meta, dropped)
		n.writingBytes.Store(0)
		if !errors.Is(err, errSnapshotDropped) {
			n.metrics.Snapshot.Observe(metrics.SnapshotCreate, time.Since(began).Seconds(), err)
		}
		n.applies.push(machine.EndView{View: view})
		roomMade := false
		switch {
		case err == nil:
			n.noteSnapshot(&file)
			n.savedHead.Store(&head)
			n.log.Info("snapshot written", "event", "snapshot", "index", meta.Index, "term", meta.Term,
				"bytes", file.Size, "seconds", time.Since(began).Seconds())
			n.cleanable.Store(w)
			n.cleanValues(w, n.keptGarbageBytes())
		case errors.Is(err, errSnapshotDropped):
		case wal.IsTransient(err):
			// The log is not affected, and space may become free.
			n.log.Error("snapshot not written", "event", "snapshot", "index", meta.Index, "err", err)
			roomMade = wal.IsFull(err) && !errors.Is(err, errDoesNotFit) && n.releaseBallast()
		default:
			n.StopIfDamaged(err)
			n.fence(err)
		}
		if roomMade { // first, so that TakeSnapshot waits for the second attempt
			n.post(snapshotWantedEvent{})
		}
		n.post(snapshotDoneEvent{run, meta, err == nil})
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

func (n *Node) writeSnapshot(
	w *SnapshotWriter, meta raft.SnapshotMeta, dropped <-chan struct{},
) (wal.SnapshotFile, error) {
	letGo := n.config.Heap.BeginSnapshot()
	defer letGo()
	if err := w.Create(meta, rand.Uint64(), n.newestSnapshot(), n.config.MinFreeBytes); err != nil {
		return wal.SnapshotFile{}, err
	}
	for last := false; !last; {
		err := errSnapshotDropped
		if !isClosed(dropped) {
			last, err = w.WritePiece(snapshotPieceBytes)
		}
		if err != nil {
			w.Abort()
			return wal.SnapshotFile{}, err
		}
		n.writingBytes.Add(w.pieceBytes())
		n.config.Heap.SnapshotWrote(w.pieceBytes())
	}
	letGo()
	n.fanout.keep() // the next start may begin with this snapshot
	return w.Commit()
}

// eachPiece encodes a state that does not change. It stops at the first error of use.
func eachPiece(state *fsm.Store, use func(piece []byte) error) (err error) {
	snapshot, piece := state.Snapshot(), []byte(nil)
	snapshot.LetGo()
	for last := false; !last && err == nil; {
		if piece, last, err = snapshot.Next(piece[:0], snapshotPieceBytes); err == nil {
			err = use(piece)
		}
	}
	return err
}

// LoadSnapshot loads the keyspace from the snapshot file of an index. It deletes older files.
// Otherwise a node that often restarts or often receives snapshots would keep them all. The state
// replaces any other that has used the values.
func LoadSnapshot(dir wal.Dir, values *cold.Store, meta raft.SnapshotMeta, c fsm.Config) (*fsm.Store, error) {
	// This may not be the newest file, because the node may already have received the next one.
	file, ok, err := dir.Snapshot(meta.Index, meta.Term)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("replica: there is no snapshot of entry %d of term %d", meta.Index, meta.Term)
	}
	store, err := readSnapshot(&file, values, c, func(r io.Reader) io.Reader { return r })
	if err != nil {
		return nil, err
	}
	return store, cmp.Or(dir.RemoveOldSnapshots(meta.Index, 1), values.Files.RemoveUnused())
}

// readSnapshot returns the state in a file. The reader that watch returns can show the progress.
func readSnapshot(
	file *wal.SnapshotFile, values *cold.Store, c fsm.Config, watch func(io.Reader) io.Reader,
) (store *fsm.Store, err error) {
	r, err := file.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if file.IsThin {
		store, err = fsm.RestoreThin(values.Files.StateOf(watch(r)), c)
	} else if err = values.Clear(); err == nil {
		store, err = fsm.Restore(watch(r), c)
	}
	if errors.Is(err, fsm.ErrNoRoom) { // the keyspace does not know why
		err = fmt.Errorf("%w: %w", err, cmp.Or[error](values.Files.Flush(), syscall.ENOSPC))
	}
	if err != nil {
		return nil, fmt.Errorf("replica: %s: %w", file.Path, err)
	}
	if store.Index() > file.Meta.Index {
		return nil, fmt.Errorf("replica: %s holds the state at index %d, its header says %d",
			file.Path, store.Index(), file.Meta.Index)
	}
	return store, nil
}

// newestSnapshot returns the index of the newest durable snapshot, or 0.
func (n *Node) newestSnapshot() uint64 {
	if f := n.newest.Load(); f != nil {
		return f.index
	}
	return 0
}

// A follower that refuses a snapshot usually has a full disk, and would immediately refuse it
// again. So the next attempt comes after a pause, which doubles each time.
const (
	minSnapshotPause = 100 * time.Millisecond
	maxSnapshotPause = 5 * time.Second
)

// snapshotPauses has the current pause of each follower that has refused a snapshot.
type snapshotPauses struct {
	mu   sync.Mutex
	last map[raft.NodeID]time.Duration
}

// after returns how long to wait after a transfer with this result.
func (p *snapshotPauses) after(to raft.NodeID, ok bool) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ok {
		delete(p.last, to)
		return 0
	}
	p.last[to] = min(max(2*p.last[to], minSnapshotPause), maxSnapshotPause)
	return p.last[to]
}

var errNoSnapshot = errors.New("replica: there is no snapshot")

// sendSnapshot sends the newest snapshot file to a follower. After a failure the machine is
// informed when the pause is over, because it starts the next attempt immediately.
func (n *Node) sendSnapshot(send machine.SnapshotSend) {
	to, began := send.To, time.Now()
	done := func(err error) {
		if !errors.Is(err, peer.ErrGivenUp) {
			n.metrics.Snapshot.Observe(metrics.SnapshotSend, time.Since(began).Seconds(), err)
		}
		tell := func() { n.post(snapshotSentEvent{send, err == nil}) }
		if pause := n.pauses.after(to, err == nil); pause > 0 {
			time.AfterFunc(pause, tell)
			return
		}
		tell()
	}
	core := n.machine.Core
	_, term := core.Leader()
	msg := raft.Message{
		Type: raft.MsgSnapshot, From: core.ID(), To: to, Term: term,
		Incarnation: n.config.Identity.Incarnation,
	}
	n.wg.Go(func() {
		file, ok, release, err := n.config.values.Files.SnapshotToSend()
		switch {
		case wal.IsTransient(err):
			n.log.Warn("snapshot not sent", "event", "snapshot", "peer", to, "err", err)
			done(err)
		case err != nil:
			n.fence(err)
			done(err)
		case !ok:
			done(errNoSnapshot)
		default:
			msg.Snapshot = &file.Meta
			n.transport.SendSnapshot(msg, file, func(err error) {
				release()
				done(err)
			})
		}
	})
}
