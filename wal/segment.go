package wal

import (
	"fmt"
	"os"
	"time"
)

// zeroAheadBytes is the step in which a segment is filled with zeros in advance. A frame that
// overwrites zeros changes neither the file's size nor its blocks. Its sync takes half the time
// of one that extends the file, because the file system need not write to its journal.
const zeroAheadBytes = 512 << 10

// largeFrameBytes is the size from which a frame gets no zeros ahead. They would double what the disk must write, and
// many writes share the slower sync of such a frame.
const largeFrameBytes = 16 << 10

var zeroAhead [zeroAheadBytes]byte // read-only

// segmentFile is the file of the newest segment.
type segmentFile struct {
	File
	filled int64  // end of the frames and zeros in the file
	zeros  []byte // as many as one step, or as a whole segment if that is smaller
	limit  int64  // no zeros are written after this offset
	isNew  bool   // the name may not be durable yet
}

// writeFrame appends the current frame to the newest segment, with one sync. It needs one write,
// and two more for each long entry. The head of a long frame has a write and a sync of its own.
func (l *Log) writeFrame(st *AppendStats) error {
	start := time.Now()
	tail := l.segments.tail()
	end := tail.bytes + int64(l.frame.Len())
	writtenBytes := 0
	if isLongFrame(l.frame.Own) {
		if err := l.writeLongHead(); err != nil {
			return err
		}
		writtenBytes = longHeadBytes
	}
	if err := l.withRoom(func() error { return l.file.makeRoom(tail.bytes, end) }); err != nil {
		return fmt.Errorf("room for frame %d: %w", l.seq+1, err)
	}
	if err := l.withRoom(func() error { return l.writeFrameAt(tail.bytes, writtenBytes) }); err != nil {
		return fmt.Errorf("write of frame %d: %w", l.seq+1, err)
	}
	wrote := time.Now()
	st.WriteSeconds += wrote.Sub(start).Seconds()
	l.seq++
	tail.frames++
	tail.bytes = end
	st.Bytes += int64(l.frame.Len())
	if l.o.NoSync && !l.file.isNew {
		return nil
	}
	if err := l.file.Datasync(); err != nil {
		return fmt.Errorf("fdatasync of frame %d: %w", l.seq, err)
	}
	if l.file.isNew {
		st.Rotated = true
		if err := l.nameSegment(); err != nil {
			return fmt.Errorf("segment %d: %w", tail.first, err)
		}
	}
	st.SyncSeconds += time.Since(wrote).Seconds()
	return nil
}

// writeFrameAt may find the disk full in spite of the zeros: with copy on write, as in Btrfs and ZFS, each write
// needs new blocks. It may then be called again. That writes every byte that is not durable once more, so the sync
// after it does not depend on what the first attempt has left. A crash in between leaves a torn tail.
func (l *Log) writeFrameAt(offset int64, writtenBytes int) error {
	offset += int64(writtenBytes)
	for b := range l.frame.From(writtenBytes) {
		if _, err := l.file.WriteAt(b, offset); err != nil {
			return err
		}
		offset += int64(len(b))
	}
	return nil
}

// makeRoom writes zeros up to end, where the next frame will end, and further if the disk has
// room. The zeros need no sync of their own: if they are lost, the file only ends earlier. For a
// large frame it only allocates the blocks, if the file system can do that.
//
// If the disk is full, makeRoom may be called again. This is safe, unlike a second attempt
// after a failed fsync, because the log ends before these bytes.
func (f *segmentFile) makeRoom(begin, end int64) error {
	if end <= f.filled {
		return nil
	}
	if end-begin >= largeFrameBytes && extend(f.File, f.filled, end) == nil {
		f.filled = end
		return nil
	}
	step := int64(len(f.zeros))
	for want := max(end, min((end/step+1)*step, f.limit)); f.filled < want; {
		n, err := f.WriteAt(f.zeros[:min(step, want-f.filled)], f.filled)
		f.filled += int64(n)
		if err != nil && !(IsFull(err) && f.filled >= end) {
			return err
		}
		if err != nil {
			return nil // the frame has room; more zeros would only save time later
		}
	}
	return nil
}

// open opens the file of s for writing. flag may contain os.O_CREATE.
func (f *segmentFile) open(d Dir, s segment, flag int) error {
	file, err := d.FS.OpenFile(d.path(segmentsName, s.name()), os.O_WRONLY|flag, filePerm)
	if err == nil {
		f.File = file
	}
	return err
}

// beginSegment creates the file for the next frame. It first makes sure that all frames of the
// full segment are durable; with NoSync they were not synced before.
func (l *Log) beginSegment() error {
	if l.o.NoSync {
		if err := l.file.Datasync(); err != nil {
			return fmt.Errorf("fdatasync of frame %d: %w", l.seq, err)
		}
	}
	if err := l.file.Close(); err != nil {
		return err
	}
	s := segment{first: l.seq + 1}
	if err := l.withRoom(func() error { return l.file.open(l.dir, s, os.O_CREATE|os.O_EXCL) }); err != nil {
		return err
	}
	l.file.filled, l.file.isNew = 0, true
	l.segments = append(l.segments, s)
	return nil
}

// nameSegment makes the name of a new segment durable. Its first frame is durable already.
func (l *Log) nameSegment() error {
	if err := l.dir.FS.SyncDir(l.dir.path(segmentsName)); err != nil {
		return err
	}
	l.file.isNew = false
	return l.withRoom(func() error { return l.storeHighWater(false) })
}
