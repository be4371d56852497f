package wal

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"

	"redoubt/raft"
)

// Entries reads the entries that follow index after from the segments: at least one, and about
// as many as one span of a segment contains. It returns none if the log has no durable entry
// there or has removed it. It never returns an entry that was replaced before the call. It is
// safe for concurrent use until the log is closed. The caller owns the slices.
//
// Errors are *CorruptError and those of the file system.
func (l *Log) Entries(after uint64) ([]raft.Entry, error) {
	return l.EntriesIn(after, func(bytes int) []byte { return make([]byte, bytes) })
}

// EntriesIn is Entries for a caller that provides the memory. allocate may block. If it returns nil, there are
// no entries.
func (l *Log) EntriesIn(after uint64, allocate func(bytes int) []byte) ([]raft.Entry, error) {
	for {
		s, last := l.index.find(after + 1)
		if last <= after {
			return nil, nil
		}
		data := allocate(int(s.to - s.from))
		if data == nil {
			return nil, nil
		}
		entries, err := l.readSpan(s, after+1, last, data)
		if now, _ := l.index.find(after + 1); err != nil && now.segment != s.segment {
			continue // the segment was removed in the meantime
		}
		return entries, err
	}
}

// SpanBytes returns the memory that Entries would take.
func (l *Log) SpanBytes(after uint64) int64 {
	s, _ := l.index.find(after + 1)
	return s.to - s.from
}

// readSpan returns the entries from first to last, which are in s. It reads s into data.
func (l *Log) readSpan(s span, first, last uint64, data []byte) ([]raft.Entry, error) {
	path := l.dir.path(segmentsName, segment{first: s.segment}.name())
	switch err := readAt(l.dir.FS, path, data, s.from); {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF):
		return nil, corrupt(path, s.from, "%v", err)
	case err != nil:
		return nil, wrap(err)
	}
	r := replay{cacheBytes: math.MaxInt}
	for offset := 0; offset < len(data); {
		_, payload, reason := decodeFrame(data[offset:], l.seed)
		if reason == "" {
			_, reason = r.frame(payload)
		}
		if reason != "" {
			return nil, corrupt(path, s.from+int64(offset), "%s", reason)
		}
		offset += headBytes(data[offset:]) + len(payload)
	}
	if r.log == nil || first <= r.log.Base() || last > r.log.Last() {
		return nil, corrupt(path, s.from, "entries %d to %d are missing", first, last)
	}
	return r.log.Entries()[first-r.log.Base()-1 : last-r.log.Base()], nil
}

func readAt(f FS, path string, data []byte, offset int64) error {
	file, err := f.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.ReadAt(data, offset)
	return errors.Join(err, file.Close())
}
