package replica

import (
	"time"

	"redoubt/raft"
)

// roomPause is the time between two attempts to write to a full disk.
const roomPause = 100 * time.Millisecond

// runLogWriter writes the log. Writes that arrive during an fsync share the next frame and its fsync.
// The first error stops the node, because nobody knows what is on the disk after a failed write.
func (n *Node) runLogWriter() {
	n.wal.AwaitRoom(n.awaitRoom)
	for last := false; !last; {
		select {
		case <-n.quit:
			<-n.dead // no more writes will arrive
			last = true
		case <-n.writes.ready:
		}
		if n.Err() != nil {
			return
		}
		compactTo := n.compactTo.Load() // first, so that the writes of the same turn are in the batch
		batch := n.writes.take()
		err := n.writeLog(batch)
		if err == nil {
			err = n.wal.NoteLevel(n.recent.Load().Level)
		}
		if err != nil {
			n.fence(err)
			return
		}
		n.noRoom.Store(false)
		clear(batch)
		if compactTo == 0 {
			continue
		}
		if err := n.cutLog(compactTo); err != nil {
			n.fence(err)
			return
		}
	}
}

// cutLog deletes the segments up to an index, in another goroutine.
func (n *Node) cutLog(index uint64) error {
	n.cleanings.Add(1)
	defer n.cleanings.Add(-1)
	// If the index has changed, awaitRoom has done the work, or the next round does it.
	if !n.compactTo.CompareAndSwap(index, 0) {
		return nil
	}
	if err := n.wal.Detach(index); err != nil {
		return err
	}
	n.cleanings.Add(1)
	n.wg.Go(func() {
		defer n.cleanings.Add(-1)
		if err := n.wal.RemoveDetached(); err != nil {
			n.fence(err)
		}
	})
	return nil
}

// awaitRoom is called while the disk has no room for the next frame. The node then behaves as with
// a slow disk: it confirms nothing and loses nothing. Room appears when old log files are deleted,
// or when somebody deletes other files.
func (n *Node) awaitRoom() bool {
	if index := n.compactTo.Swap(0); index > 0 {
		return n.wal.Compact(index) == nil
	}
	if !n.noRoom.Swap(true) {
		n.measureDiskSoon()
	}
	if time.Since(n.roomWanted) > time.Minute {
		n.roomWanted = time.Now()
		n.log.Error("the disk is full: nothing can be written until there is room",
			"event", "disk", "dir", n.config.DataDir.Path)
	}
	select {
	case <-n.quit:
		return false
	case <-time.After(roomPause):
		return true
	}
}

func (n *Node) writeLog(batch []raft.Write) error {
	if len(batch) == 0 {
		return nil
	}
	// A new commit index alone needs no fsync. The next frame contains it, and after a crash the
	// leader sends it again.
	st, err := n.wal.Append(batch)
	if err != nil {
		return err
	}
	if st.Frames > 0 {
		w := n.metrics.WAL
		w.WriteSeconds.Observe(st.WriteSeconds)
		w.FsyncSeconds.Observe(st.SyncSeconds)
		n.config.Latency(EventWrite, seconds(st.WriteSeconds))
		n.config.Latency(EventFsync, seconds(st.SyncSeconds))
		w.WrittenBytes.Add(float64(st.Bytes))
	}
	if st.Entries > 0 {
		n.metrics.Raft.BatchEntries.Observe(float64(st.Entries))
	}
	n.wroteSeq.Store(batch[len(batch)-1].Seq)
	n.post(n.wroteEvents.of(wroteEvent(batch[len(batch)-1].Seq)))
	return nil
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
