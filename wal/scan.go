package wal

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"

	"redoubt/raft"
)

const segmentNameBytes = 20

// maxSegmentFileBytes is the maximum size of a segment file, and so of the memory that the scan
// needs for one. The records of a long frame at its start come on top.
const maxSegmentFileBytes = maxSegmentBytes + frameHeaderBytes + maxPayloadBytes

// segment is a file of frames. Its name is the number of the first frame.
type segment struct {
	first    uint64
	frames   uint64
	bytes    int64
	maxIndex uint64 // no valid entry in it has a higher index
}

func (s segment) next() uint64 { return s.first + s.frames }

func (s segment) name() string { return fmt.Sprintf("%0*d", segmentNameBytes, s.first) }

// segments are in ascending order. Frames are appended to the last one.
type segments []segment

func (s segments) tail() *segment { return &s[len(s)-1] }

// add records the entries of a new frame in the last segment. Earlier entries are invalid if they
// are above its snapshot mark, or if it replaces them. They must not keep their segments, and
// with those all later ones.
func (s segments) add(a added) {
	if a.mark > 0 {
		s.invalidateAfter(a.mark)
	}
	if a.lowest > 0 {
		s.invalidateAfter(a.lowest - 1)
	}
	s.tail().maxIndex = max(s.tail().maxIndex, a.last)
}

func (s segments) invalidateAfter(index uint64) {
	for i := range s {
		s[i].maxIndex = min(s[i].maxIndex, index)
	}
}

// tornTail is an unfinished frame at the end of the last segment, the result of a crash.
type tornTail struct {
	offset int64
	bytes  []byte // without the zeros at the end
	reason string
}

// scan is the result of reading all segments.
type scan struct {
	seed      uint32
	fs        FS
	dir       string // directory of the segments
	longBytes int64  // a larger segment has a long entry
	segments  segments
	replay    replay
	index     *index
	torn      *tornTail
	tail      []byte // the intact frames of the last segment
	filled    int64  // size of the last segment's file, including zeros
	clean     bool   // closed by Close and not changed since
	isSynced  bool   // HIGHWATER or RUNS names the newest frame
	// durable is the hard state of the newest frame. The one in replay may have a higher term,
	// taken from a snapshot.
	durable raft.HardState

	buffer      []byte // shared by long segments
	bufferBytes int64
}

// scanSegments reads all frames of all segments of d and checks that this package can have
// written them. It changes nothing.
// The entries up to snapshotIndex may lack their data.
func scanSegments(d Dir, seed uint32, o Options, snapshotIndex uint64) (*scan, error) {
	s := &scan{
		seed: seed, fs: d.FS, dir: d.path(segmentsName), longBytes: 2 * int64(o.SegmentBytes),
		replay: replay{cacheBytes: o.CacheBytes, snapshotIndex: snapshotIndex},
		index:  &index{spanBytes: int64(o.SegmentBytes / spansOfSegment)},
	}
	firsts, err := s.list()
	if err != nil {
		return nil, err
	}
	longBytes, err := s.longestOf(firsts)
	if err == nil && o.CheckLong != nil {
		err = o.CheckLong(longBytes)
	}
	if err != nil {
		return nil, err
	}
	if s.bufferBytes, err = s.longestOf(firsts[:max(0, len(firsts)-1)]); err != nil {
		return nil, err
	}
	for i, first := range firsts {
		if i == 0 {
			if first == 1 {
				s.replay.begin(0, 0)
			}
		} else if want := s.segments.tail().next(); first != want {
			return nil, corrupt(filepath.Join(s.dir, segment{first: first}.name()), 0,
				"the segment starts with frame %d, but frame %d is the next (a segment is missing or belongs to another log)", first, want)
		}
		s.segments = append(s.segments, segment{first: first})
		following := uint64(0)
		if i+1 < len(firsts) {
			following = firsts[i+1]
		}
		if err := s.segment(following); err != nil {
			return nil, err
		}
	}
	s.buffer = nil // the load of the snapshot needs the memory
	return s, nil
}

// longestOf returns the size of the longest one of these segments, or 0 if none has a long entry.
func (s *scan) longestOf(firsts []uint64) (mostBytes int64, err error) {
	for _, first := range firsts {
		size, err := s.sizeOf(filepath.Join(s.dir, segment{first: first}.name()))
		if err != nil {
			return 0, err
		}
		if size > s.longBytes {
			mostBytes = max(mostBytes, size)
		}
	}
	return mostBytes, nil
}

// sizeOf returns the size of a segment file. One that this package cannot have written is damage, and gets no memory.
func (s *scan) sizeOf(path string) (int64, error) {
	size, _, err := s.fs.Stat(path)
	if err != nil || size <= maxSegmentFileBytes {
		return size, wrap(err)
	}
	head := make([]byte, longHeadBytes)
	if err := readAt(s.fs, path, head, 0); err != nil {
		return 0, wrap(err)
	}
	if longBytes := announcedBytes(head, s.seed); uint64(size-maxSegmentFileBytes) > longBytes {
		return 0, corrupt(path, maxSegmentFileBytes+int64(longBytes),
			"the file has %d bytes, more than a segment can have unless its first frame announces them", size)
	}
	return size, nil
}

// read returns the bytes of a segment. Long segments share one buffer until an entry takes it. They may be from a time
// with more memory, so a node may have no room for two.
func (s *scan) read(path string, size int64, isLast bool) ([]byte, error) {
	if isLast || size <= s.longBytes || size > s.bufferBytes {
		return readFile(s.fs, path)
	}
	if s.buffer == nil {
		s.buffer = make([]byte, s.bufferBytes)
	}
	s.replay.shared, s.buffer = s.buffer, nil
	return s.replay.shared[:size], readAt(s.fs, path, s.replay.shared[:size], 0)
}

// frames returns the number of the last intact frame.
func (s *scan) frames() uint64 {
	if len(s.segments) == 0 {
		return 0
	}
	return s.segments.tail().next() - 1
}

// segment reads the last element of s.segments. following is the first frame of the next
// segment; 0: there is none.
func (s *scan) segment(following uint64) error {
	seg := s.segments.tail()
	path := filepath.Join(s.dir, seg.name())
	size, err := s.sizeOf(path)
	if err != nil {
		return err
	}
	data, err := s.read(path, size, following == 0)
	if err != nil {
		return wrap(err)
	}
	offset, reason := 0, ""
	for {
		var seq uint64
		var payload []byte
		seq, payload, reason = decodeFrame(data[offset:], s.seed)
		if reason != "" {
			break
		}
		header := data[offset:]
		if !isLongFrame(header) && (header[12] != frameVersion || header[13] != 0) {
			return newer(path, "a frame of version %d, flags %d, at offset %d; this program reads versions %d and %d",
				header[12], header[13], offset, frameVersion, longFrameVersion)
		}
		if seq != seg.next() {
			return corrupt(path, int64(offset), "frame %d instead of frame %d", seq, seg.next())
		}
		if at, reason := s.replay.frame(payload); reason != "" {
			return corrupt(path, int64(offset+headBytes(header)+at), "frame %d: %s", seq, reason)
		}
		end := offset + headBytes(header) + len(payload)
		s.segments.add(s.replay.added)
		s.index.add(seg.first, int64(offset), int64(end), s.replay.added)
		seg.frames++
		offset = end
	}
	if s.replay.shared != nil { // no entry has taken it
		s.buffer, s.replay.shared = s.replay.shared, nil
	}
	seg.bytes = int64(offset)
	s.tail, s.filled = data[:offset:offset], int64(len(data))
	return s.end(path, data, reason, following)
}

// end examines the bytes after the intact frames of the newest segment. Zeros are reserved
// space. Other bytes are either an unfinished frame or damage.
//
// Frame n+1 is written only after frame n is synced. So an unfinished frame is always the last
// thing in the log. If an intact frame or another segment follows, the bytes were durable
// before, and this is damage.
func (s *scan) end(path string, data []byte, reason string, following uint64) error {
	seg := s.segments.tail()
	next, rest := seg.next(), data[seg.bytes:]
	dirty := bytes.TrimRight(rest, "\x00")
	if following > 0 {
		if len(dirty) > 0 || len(rest) > 0 && next != following {
			return corrupt(path, seg.bytes, "frame %d: %s, yet segment %d follows", next, reason, following)
		}
		return nil // if frames are missing here, the error names the next segment
	}
	if len(dirty) == 0 {
		return nil
	}
	if at, found, ok := findFrame(rest, s.seed, next); ok {
		return corrupt(path, seg.bytes, "frame %d: %s, yet frame %d is intact at offset %d",
			next, reason, found, seg.bytes+int64(at))
	}
	s.torn = &tornTail{offset: seg.bytes, bytes: dirty, reason: reason}
	return nil
}

// list returns the numbers of the first frames of all segments. It returns none if the
// directory does not exist, and ignores files with other names.
func (s *scan) list() ([]uint64, error) {
	names, err := ListDir(s.fs, s.dir)
	if err != nil {
		return nil, wrap(err)
	}
	var firsts []uint64
	for _, name := range names {
		first, err := strconv.ParseUint(name, 10, 64)
		if err != nil || len(name) != segmentNameBytes {
			continue
		}
		if first == 0 {
			return nil, corrupt(filepath.Join(s.dir, name), 0, "no frame has this number")
		}
		firsts = append(firsts, first)
	}
	return firsts, nil
}
