package wal

import (
	"fmt"

	"redoubt/raft"
)

// AppendStats describes the work of one Append.
type AppendStats struct {
	Frames  int
	Entries int
	Bytes   int64
	// WriteSeconds is the time spent in write. SyncSeconds is the time spent in fdatasync and,
	// if a segment was created, in making its name durable.
	WriteSeconds float64
	SyncSeconds  float64
	Rotated      bool // a segment was created
}

// Append makes ws durable, in order, with one frame and one fdatasync. If they exceed
// Options.FrameBytes, it uses several frames, one after the other. Writes that need no sync are
// delayed until the next frame or Close. Append does not keep the slices, and does not copy long
// entries.
//
// After the first error, this call and all later ones return an error that wraps ErrPoisoned.
// After a restart the data of the failed call may or may not be there. Append panics if a write
// does not fit the log: an index gap, a decreasing term, or a snapshot mark without the
// snapshot.
func (l *Log) Append(ws []raft.Write) (AppendStats, error) {
	var st AppendStats
	if l.err != nil {
		return st, l.err
	}
	if !l.mustSync(ws) {
		if len(ws) > 0 {
			l.hardState = ws[len(ws)-1].HardState
		}
		return st, nil
	}
	if err := l.beginFrame(); err != nil {
		return st, err
	}
	for i := range ws {
		if err := l.add(&ws[i], &st); err != nil {
			return st, err
		}
	}
	return st, l.endFrame(&st)
}

func (l *Log) mustSync(ws []raft.Write) bool {
	for i := range ws {
		h := ws[i].HardState
		if ws[i].MustSync || len(ws[i].Entries) > 0 || ws[i].Snapshot != nil ||
			h.Term != l.hardState.Term || h.Vote != l.hardState.Vote {
			return true
		}
	}
	return false
}

// add adds one write to the current frame. When a frame is full, it writes the frame and begins
// a new one.
func (l *Log) add(w *raft.Write, st *AppendStats) error {
	if w.HardState.Term < l.hardState.Term || len(w.HardState.Vote) > maxNodeIDBytes {
		panic(fmt.Sprintf("wal: hard state %+v after %+v", w.HardState, l.hardState))
	}
	// The commit index of w may cover entries that w replaces. So a frame that ends before the
	// first entry of w must have the old one.
	if len(w.Entries) > 0 {
		if err := l.makeRoom(&w.Entries[0], st); err != nil {
			return err
		}
	}
	l.hardState = w.HardState
	if w.Snapshot != nil {
		if err := l.addMark(w.Snapshot); err != nil {
			return err
		}
	}
	for i := range w.Entries {
		e := &w.Entries[i]
		l.checkEntry(e, i > 0)
		if err := l.makeRoom(e, st); err != nil {
			return err
		}
		if l.isLong(e) {
			if err := l.beginLongFrame(); err != nil {
				return err
			}
		}
		l.frame.Own = appendEntryHead(l.frame.Own, e, l.isLong(e))
		l.frame.Append(e.Data)
		l.added.sawEntry(e.Index)
		l.lastIndex, l.lastTerm = e.Index, e.Term
		st.Entries++
	}
	return nil
}

// makeRoom writes the current frame and begins a new one, if e does not fit or is long.
func (l *Log) makeRoom(e *raft.Entry, st *AppendStats) error {
	size := recordHeaderBytes + entryHeaderBytes + len(e.Data)
	if l.frame.Len() <= frameHeaderBytes || l.frame.Len()+size <= l.o.FrameBytes && !l.isLong(e) {
		return nil
	}
	if err := l.endFrame(st); err != nil {
		return err
	}
	return l.beginFrame()
}

func (l *Log) checkEntry(e *raft.Entry, following bool) {
	switch {
	case e.Index <= l.base, e.Index > l.lastIndex+1, following && e.Index != l.lastIndex+1,
		e.Index == l.lastIndex+1 && e.Term < l.lastTerm, e.Term == 0, e.Term > l.hardState.Term:
		panic(fmt.Sprintf("wal: entry %d of term %d after entry %d of term %d, snapshot %d, hard state %+v",
			e.Index, e.Term, l.lastIndex, l.lastTerm, l.base, l.hardState))
	}
}

// addMark adds a snapshot mark, which removes everything written before it. Invariant: the
// snapshot is durable before its mark; otherwise the beginning of the log would be missing.
func (l *Log) addMark(m *raft.SnapshotMeta) error {
	newest, _, err := l.dir.LatestSnapshot()
	if err != nil {
		return l.poison(err)
	}
	if newest.Meta.Index < m.Index || m.Index == 0 {
		panic(fmt.Sprintf("wal: reset of the log to snapshot %d, but the newest durable one is %d",
			m.Index, newest.Meta.Index))
	}
	l.frame.Own = appendMark(l.frame.Own, m)
	l.added.sawMark(m.Index)
	l.base, l.lastIndex, l.lastTerm = m.Index, m.Index, m.Term
	return nil
}

// beginFrame begins a frame. If the newest segment is full, it first creates the segment for
// this frame.
func (l *Log) beginFrame() error {
	if l.segments.tail().bytes >= int64(l.o.SegmentBytes) {
		if err := l.beginSegment(); err != nil {
			return l.poison(err)
		}
	}
	l.frame.Own, l.added = beginFrame(l.frame.Own), added{}
	return nil
}

// endFrame adds the current hard state to the frame and makes the frame durable. Every frame
// has the hard state, so older segments can be removed.
func (l *Log) endFrame(st *AppendStats) error {
	h := l.hardState
	h.Commit = min(h.Commit, l.lastIndex) // later entries may follow in the next frame
	l.frame.Own = appendHardState(l.frame.Own, h)
	sealChain(&l.frame, l.seed, l.seq+1)
	if err := l.writeFrame(st); err != nil {
		return l.poison(err)
	}
	l.durable = h
	l.segments.add(l.added)
	tail := l.segments.tail()
	l.index.add(tail.first, tail.bytes-int64(l.frame.Len()), tail.bytes, l.added)
	st.Frames++
	l.publish()
	l.frame.Reset()
	return nil
}
