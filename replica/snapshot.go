package replica

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// snapshotPieceBytes is the size of one write to a snapshot file.
const snapshotPieceBytes = 256 << 10

var errSnapshotDropped = errors.New("replica: snapshot given up")

// startSnapshot writes a snapshot file in another goroutine.
func (n *Node) startSnapshot(job machine.SnapshotJob) {
	run, meta, view := job.Run, job.Meta, job.View
	if !job.IsHead {
		n.fanout.reached(meta.Index)
	}
	dropped := make(chan struct{})
	n.dropped = dropped
	w := NewSnapshotWriter(n.config.DataDir, n.storage.values.Files, job)
	head := HeadOf(meta.Index, view)
	n.cleanings.Add(1)
	n.wg.Go(func() {
		defer n.cleanings.Add(-1)
		began := time.Now()
		file, err := n.writeSnapshot(w, meta, dropped)
		n.writingBytes.Store(0)
		n.isCommitting.Store(false)
		if !errors.Is(err, errSnapshotDropped) {
			n.metrics.Snapshot.Observe(metrics.SnapshotCreate, time.Since(began).Seconds(), err)
		}
		n.applies.push(machine.EndView(view))
		roomMade := false
		switch {
		case err == nil:
			n.log.Info("snapshot written", "event", "snapshot", "index", meta.Index, "term", meta.Term,
				"bytes", file.Size, "delta", file.IsDelta(), "seconds", time.Since(began).Seconds())
			n.noteSnapshot(&file)
			if file.IsDelta() {
				n.post(deltaDoneEvent{run, meta, file.Size})
				return
			}
			if !job.IsHead {
				n.savedHead.Store(&head)
				n.cleanable.Store(w)
				n.cleanValues(w, n.keptGarbageBytes())
			}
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
			_ = n.fenceUnlessTransient(w.Abort()) // only a start would delete the file
			return wal.SnapshotFile{}, err
		}
		n.writingBytes.Add(w.pieceBytes())
		n.config.Heap.SnapshotWrote(w.pieceBytes())
	}
	letGo()
	n.fanout.keep() // the next start may begin with this snapshot
	n.isCommitting.Store(true)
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

// snapshotFiles describes the newest snapshot.
type snapshotFiles struct {
	chain wal.Chain
	at    time.Time // when the last file was made or received
}

// noteSnapshot records the newest snapshot file. It is safe for concurrent use. Files may come in any order, but a
// delta after the one that it follows.
func (n *Node) noteSnapshot(f *wal.SnapshotFile) {
	info, err := os.Stat(f.Path)
	if err != nil {
		return // a newer file has replaced it
	}
	for {
		old, now := n.newest.Load(), &snapshotFiles{wal.Chain{*f}, info.ModTime()}
		if old != nil && f.IsDelta() {
			now.chain = slices.Concat(old.chain, now.chain)
		}
		if old != nil && old.chain.Last().Meta.Index > f.Meta.Index || n.newest.CompareAndSwap(old, now) {
			return
		}
	}
}

// newestSnapshot returns the index of the newest full snapshot, or 0.
func (n *Node) newestSnapshot() uint64 {
	if f := n.newest.Load(); f != nil {
		return f.chain[0].Meta.Index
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

// SnapshotToSend returns the newest snapshot in the form that a transfer asks for, see valuefile.Files.Send.
func SnapshotToSend(
	files *valuefile.Files, send machine.SnapshotSend, isStopped func() bool,
) (*valuefile.Outgoing, error) {
	if send.IsExpanded {
		return files.SendExpanded()
	}
	return files.Send(isStopped)
}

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
		out, err := SnapshotToSend(n.storage.values.Files, send, n.isStopping)
		switch {
		case wal.IsTransient(err):
			n.log.Warn("snapshot not sent", "event", "snapshot", "peer", to, "err", err)
			done(err)
		case err != nil:
			n.fence(err)
			done(err)
		default:
			msg.Snapshot = &out.Snapshot.Meta
			n.transport.SendSnapshot(msg, out, func(err error) {
				out.Close()
				done(err)
			})
		}
	})
}
