package replica

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/wal"
)

// roomPause is the time between two attempts to write to a full disk.
const roomPause = 100 * time.Millisecond

// logWriter is the goroutine that writes the log.
type logWriter struct {
	// These do not change after the start.
	config    *Config
	log       *slog.Logger
	metrics   *metrics.Metrics
	wal       *wal.Log
	life      *lifecycle
	raft      *raftLoop
	disk      *diskWatcher
	cleanings *atomic.Int64 // of the snapshotter

	// A turn passes its work through these.
	writes    *queue[raft.Write]
	compactTo atomic.Uint64 // the log writer may delete the entries up to here; 0 = nothing new

	// The log writer writes these, and any goroutine may read them.
	wroteSeq atomic.Uint64 // the newest write that is in the log
	noRoom   atomic.Bool   // the log writer waits for room

	roomWanted time.Time // when the log writer last reported a full disk; only it uses this
}

func (w *logWriter) enqueue(write raft.Write) {
	w.writes.add(write)
	if write.MustSync { // a new commit index alone waits for the next frame
		w.writes.wake()
	}
}

func (w *logWriter) compactSoon(index uint64) {
	w.compactTo.Store(index)
	w.writes.wake()
}

// run writes the log. Writes that arrive during an fsync share the next frame and its fsync.
// The first error stops the node, because nobody knows what is on the disk after a failed write.
func (w *logWriter) run() {
	w.wal.AwaitRoom(w.awaitRoom)
	for last := false; !last; {
		select {
		case <-w.life.quit:
			<-w.life.dead // no more writes will arrive
			last = true
		case <-w.writes.ready:
		}
		if w.life.err() != nil {
			return
		}
		compactTo := w.compactTo.Load() // first, so that the writes of the same turn are in the batch
		batch := w.writes.take()
		err := refuseCommands(batch)
		if err == nil {
			err = w.writeLog(batch)
		}
		if err == nil {
			err = w.wal.NoteLevel(w.raft.recent.Load().Level)
		}
		if err != nil {
			w.life.fence(err)
			return
		}
		w.noRoom.Store(false)
		clear(batch)
		if compactTo == 0 {
			continue
		}
		if err := w.cutLog(compactTo); err != nil {
			w.life.fence(err)
			return
		}
	}
}

// refuseCommands keeps entries of commands out of the log. No later conversion could execute them, because effects
// leave out a part of the state that they need.
func refuseCommands(batch []raft.Write) error {
	for i := range batch {
		if slices.ContainsFunc(batch[i].Entries, applier.IsCommands) {
			return applier.ErrCommandsInLog
		}
	}
	return nil
}

// cutLog deletes the segments up to an index, in another goroutine.
func (w *logWriter) cutLog(index uint64) error {
	w.cleanings.Add(1)
	defer w.cleanings.Add(-1)
	// If the index has changed, awaitRoom has done the work, or the next round does it.
	if !w.compactTo.CompareAndSwap(index, 0) {
		return nil
	}
	if err := w.wal.Detach(index); err != nil {
		return err
	}
	w.cleanings.Add(1)
	w.life.wg.Go(func() {
		defer w.cleanings.Add(-1)
		if err := w.wal.RemoveDetached(); err != nil {
			w.life.fence(err)
		}
	})
	return nil
}

// awaitRoom is called while the disk has no room for the next frame. The node then behaves as with
// a slow disk: it confirms nothing and loses nothing. Room appears when old log files are deleted,
// or when somebody deletes other files.
func (w *logWriter) awaitRoom() bool {
	if index := w.compactTo.Swap(0); index > 0 {
		return w.wal.Compact(index) == nil
	}
	if !w.noRoom.Swap(true) {
		w.disk.measureSoon()
	}
	if time.Since(w.roomWanted) > time.Minute {
		w.roomWanted = time.Now()
		w.log.Error("the disk is full: nothing can be written until there is room",
			"event", "disk", "dir", w.config.DataDir.Path)
	}
	select {
	case <-w.life.quit:
		return false
	case <-time.After(roomPause):
		return true
	}
}

func (w *logWriter) writeLog(batch []raft.Write) error {
	if len(batch) == 0 {
		return nil
	}
	// A new commit index alone needs no fsync. The next frame contains it, and after a crash the
	// leader sends it again.
	st, err := w.wal.Append(batch)
	if err != nil {
		return err
	}
	if st.Frames > 0 {
		m := w.metrics.WAL
		m.WriteSeconds.Observe(st.WriteSeconds)
		m.FsyncSeconds.Observe(st.SyncSeconds)
		w.config.Latency(EventWrite, seconds(st.WriteSeconds))
		w.config.Latency(EventFsync, seconds(st.SyncSeconds))
		m.WrittenBytes.Add(float64(st.Bytes))
	}
	if st.Entries > 0 {
		w.metrics.Raft.BatchEntries.Observe(float64(st.Entries))
	}
	w.wroteSeq.Store(batch[len(batch)-1].Seq)
	w.raft.post(w.raft.wroteEvents.of(wroteEvent(batch[len(batch)-1].Seq)))
	return nil
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
