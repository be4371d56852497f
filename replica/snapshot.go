package replica

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// snapshotPieceBytes is the size of one write to a snapshot file.
const snapshotPieceBytes = 256 << 10

var errSnapshotDropped = errors.New("replica: snapshot given up")

// snapshotter writes the snapshots of a node, and knows the newest one.
type snapshotter struct {
	// These do not change after the start.
	config  *Config
	log     *slog.Logger
	metrics *metrics.Metrics
	values  *cold.Store
	life    *lifecycle
	raft    *raftLoop
	apply   *applyLoop
	disk    *diskWatcher

	// Any goroutine may use these.
	newest    atomic.Pointer[snapshotFiles]  // nil = no snapshot
	savedHead atomic.Pointer[StateHead]      // of the newest snapshot that this process has written or started with
	cleanable atomic.Pointer[SnapshotWriter] // of the newest own snapshot; nil after awaitsCleaning has used it
	cleanings atomic.Int64                   // snapshots that run, and the deletions that follow them

	// The goroutine of a snapshot writes these, and any goroutine may read them.
	writingBytes atomic.Int64 // of the snapshot that is being written
	isCommitting atomic.Bool  // that snapshot is complete, and replaces the older ones

	dropped chan struct{} // closed to cancel the running snapshot; guarded by applyLoop.applying
}

// startSnapshot writes a snapshot file in another goroutine.
func (s *snapshotter) startSnapshot(job applier.SnapshotJob) {
	run, meta, view := job.Run, job.Meta, job.View
	if !job.IsHead {
		s.apply.fanout.reached(meta.Index)
	}
	dropped := make(chan struct{})
	s.dropped = dropped
	w := NewSnapshotWriter(s.config.DataDir, s.values.Files, job)
	head := HeadOf(meta.Index, view)
	s.cleanings.Add(1)
	s.life.wg.Go(func() {
		defer s.cleanings.Add(-1)
		began := time.Now()
		file, err := s.writeSnapshot(w, meta, dropped)
		s.writingBytes.Store(0)
		s.isCommitting.Store(false)
		if !errors.Is(err, errSnapshotDropped) {
			s.metrics.Snapshot.Observe(metrics.SnapshotCreate, time.Since(began).Seconds(), err)
		}
		s.apply.applies.push(applier.EndView(view))
		roomMade := false
		switch {
		case err == nil:
			s.log.Info("snapshot written", "event", "snapshot", "index", meta.Index, "term", meta.Term,
				"bytes", file.Size, "delta", file.IsDelta(), "seconds", time.Since(began).Seconds())
			s.noteSnapshot(&file)
			if file.IsDelta() {
				s.raft.inTurn(func() { s.raft.machine.DeltaDone(run, meta, file.Size) })
				return
			}
			if !job.IsHead {
				s.savedHead.Store(&head)
				s.cleanable.Store(w)
				s.cleanValues(w, s.keptGarbageBytes())
			}
		case errors.Is(err, errSnapshotDropped):
		case wal.IsTransient(err):
			// The log is not affected, and space may become free.
			s.log.Error("snapshot not written", "event", "snapshot", "index", meta.Index, "err", err)
			roomMade = wal.IsFull(err) && !errors.Is(err, errDoesNotFit) && s.disk.releaseBallast()
		default:
			s.life.stopIfDamaged(err)
			s.life.fence(err)
		}
		if roomMade { // first, so that TakeSnapshot waits for the second attempt
			s.raft.post(snapshotWantedEvent{})
		}
		s.raft.inTurn(func() { s.raft.machine.SnapshotDone(run, meta, err == nil) })
	})
}

// releaseBallast deletes the reserve file. It reports whether there was one.
func (d *diskWatcher) releaseBallast() bool {
	had := d.config.DataDir.HasBallast()
	if err := d.config.DataDir.ReleaseBallast(); err != nil {
		d.life.fence(err)
		return false
	}
	return had
}

func (s *snapshotter) writeSnapshot(
	w *SnapshotWriter, meta raft.SnapshotMeta, dropped <-chan struct{},
) (wal.SnapshotFile, error) {
	letGo := s.config.Heap.Views.BeginSnapshot()
	defer letGo()
	if err := w.Create(meta, rand.Uint64(), s.newestSnapshot(), s.config.MinFreeBytes); err != nil {
		return wal.SnapshotFile{}, err
	}
	for last := false; !last; {
		err := errSnapshotDropped
		if !await.IsClosed(dropped) {
			last, err = w.WritePiece(snapshotPieceBytes)
		}
		if err != nil {
			_ = s.life.fenceUnlessTransient(w.Abort()) // only a start would delete the file
			return wal.SnapshotFile{}, err
		}
		s.writingBytes.Add(w.pieceBytes())
		s.config.Heap.Views.SnapshotWrote(w.pieceBytes())
	}
	letGo()
	s.apply.fanout.keep() // the next start may begin with this snapshot
	s.isCommitting.Store(true)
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
func (s *snapshotter) noteSnapshot(f *wal.SnapshotFile) {
	info, err := os.Stat(f.Path)
	if err != nil {
		return // a newer file has replaced it
	}
	for {
		old, now := s.newest.Load(), &snapshotFiles{wal.Chain{*f}, info.ModTime()}
		if old != nil && f.IsDelta() {
			now.chain = slices.Concat(old.chain, now.chain)
		}
		if old != nil && old.chain.Last().Meta.Index > f.Meta.Index || s.newest.CompareAndSwap(old, now) {
			return
		}
	}
}

// newestSnapshot returns the index of the newest full snapshot, or 0.
func (s *snapshotter) newestSnapshot() uint64 {
	if f := s.newest.Load(); f != nil {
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

// sendSnapshot sends the newest snapshot file to a follower. After a failure the machine is
// informed when the pause is over, because it starts the next attempt immediately.
func (r *raftLoop) sendSnapshot(send machine.SnapshotSend) {
	to, began := send.To, time.Now()
	done := func(err error) {
		if !errors.Is(err, peer.ErrGivenUp) {
			r.metrics.Snapshot.Observe(metrics.SnapshotSend, time.Since(began).Seconds(), err)
		}
		tell := func() { r.inTurn(func() { r.machine.SnapshotSent(to, send.Run, err == nil) }) }
		if pause := r.pauses.after(to, err == nil); pause > 0 {
			time.AfterFunc(pause, tell)
			return
		}
		tell()
	}
	core := r.machine.Core
	_, term := core.Leader()
	msg := raft.Message{
		Type: raft.MsgSnapshot, From: core.ID(), To: to, Term: term,
		Incarnation: r.config.Identity.Incarnation,
	}
	r.life.wg.Go(func() {
		out, err := r.values.Files.Send(r.life.isStopping)
		switch {
		case wal.IsTransient(err):
			r.log.Warn("snapshot not sent", "event", "snapshot", "peer", to, "err", err)
			done(err)
		case err != nil:
			r.life.fence(err)
			done(err)
		default:
			msg.Snapshot = &out.Snapshot.Meta
			r.transport.SendSnapshot(msg, out, func(err error) {
				out.Close()
				done(err)
			})
		}
	})
}
