package replica

import (
	"bufio"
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
	"redoubt/replica/machine"
	"redoubt/replica/peer"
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
	n.fanout.reached(meta.Index)
	dropped := make(chan struct{})
	n.dropped = dropped
	n.wg.Go(func() {
		began := time.Now()
		file, err := n.writeSnapshot(meta, view, dropped)
		if !errors.Is(err, errSnapshotDropped) {
			n.metrics.Snapshot.Observe(metrics.SnapshotCreate, time.Since(began).Seconds(), err)
		}
		n.applies.push(machine.EndView{View: view})
		roomMade := false
		switch {
		case err == nil:
			n.noteSnapshot(&file)
			n.log.Info("snapshot written", "event", "snapshot", "index", meta.Index, "term", meta.Term,
				"bytes", file.Size, "seconds", time.Since(began).Seconds())
		case errors.Is(err, errSnapshotDropped):
		case wal.IsTransient(err):
			// The log is not affected, and space may become free.
			n.log.Error("snapshot not written", "event", "snapshot", "index", meta.Index, "err", err)
			roomMade = wal.IsFull(err) && !errors.Is(err, errDoesNotFit) && n.releaseBallast()
		default:
			n.StopIfDamaged(err)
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

func (n *Node) writeSnapshot(
	meta raft.SnapshotMeta, view *fsm.Store, dropped <-chan struct{},
) (wal.SnapshotFile, error) {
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
			n.fanout.keep() // the next start may begin with this snapshot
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
	// This may not be the newest file, because the node may already have received the next one.
	file, ok, err := dir.Snapshot(meta.Index, meta.Term)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("replica: there is no snapshot of entry %d of term %d", meta.Index, meta.Term)
	}
	store, err := readSnapshot(&file, c, func(r io.Reader) io.Reader { return r })
	if err != nil {
		return nil, err
	}
	return store, dir.RemoveOldSnapshots(meta.Index, 1)
}

// readSnapshot returns the state in a file. The reader that watch returns can show the progress.
func readSnapshot(file *wal.SnapshotFile, c fsm.Config, watch func(io.Reader) io.Reader) (*fsm.Store, error) {
	r, err := file.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	store, err := fsm.Restore(bufio.NewReaderSize(watch(r), 64<<10), c)
	if err != nil {
		return nil, fmt.Errorf("replica: %s: %w", file.Path, err)
	}
	if store.Index() > file.Meta.Index {
		return nil, fmt.Errorf("replica: %s holds the state at index %d, its header says %d",
			file.Path, store.Index(), file.Meta.Index)
	}
	return store, nil
}

// errDoesNotFit: a snapshot was not begun.
var errDoesNotFit = fmt.Errorf("replica: the snapshot would take the space that the log needs: %w", syscall.ENOSPC)

// RoomForSnapshot returns an error if a snapshot of view does not fit on the disk. If space is
// short, it first deletes the snapshots before the one with the index newest.
func RoomForSnapshot(dir wal.Dir, view *fsm.Store, newest, minFree uint64) error {
	free, err := dir.FreeBytes()
	if err != nil || free >= minFree+2*uint64(view.MemoryBytes()+view.LongEntryBytes()) {
		return err
	}
	if err := dir.RemoveOldSnapshots(newest, 1); err != nil {
		return err
	}
	if free, err = dir.FreeBytes(); err != nil {
		return err
	}
	free += dir.BallastBytes()
	// A small snapshot must be possible on a very full disk, because it frees the log.
	room := int64(free - min(2*machine.ClosedBytes(minFree), free/2))
	// An estimate that is too high would keep the log forever. So count the bytes.
	return eachPiece(view, func(piece []byte) error {
		room -= int64(len(piece))
		if room < 0 {
			return errDoesNotFit
		}
		return nil
	})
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
		file, ok, err := n.config.DataDir.LatestSnapshot()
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
			n.transport.SendSnapshot(msg, file, done)
		}
	})
}
