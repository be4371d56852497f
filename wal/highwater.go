package wal

import (
	"path/filepath"

	"redoubt/raft"
)

// highWater names a frame that was durable. The log alone cannot show that its end is missing;
// this file can.
type highWater struct {
	Seq  uint64 // number of a durable frame
	Term uint64
	Vote raft.NodeID
	// Level is the command level that the entries need, see Log.NoteLevel.
	Level uint64
	// Clean is true from a Close to the next Open: the last segment was synced successfully,
	// and nothing was written since.
	Clean bool
}

// check returns an error if the log ends before h.
func (h highWater) check(d Dir, exists bool, s *scan) error {
	path := d.path(highWaterName)
	if !exists {
		// HIGHWATER is written directly after the first segment is created, before its first
		// frame.
		if len(s.segments) > 1 || len(s.segments) == 1 && s.segments[0].next() > 1 {
			return corrupt(path, 0, "the file is missing, but the log has frames")
		}
		return nil
	}
	if len(s.segments) == 0 {
		return corrupt(path, 0, "frame %d was durable, but %s has no segment", h.Seq, s.dir)
	}
	tail := s.segments.tail()
	end := filepath.Join(s.dir, tail.name())
	switch {
	case tail.next() <= h.Seq:
		reason := "nothing follows"
		if s.torn != nil {
			reason = s.torn.reason
		}
		return corrupt(end, tail.bytes, "frame %d was durable, but the log ends before frame %d: %s",
			h.Seq, tail.next(), reason)
	case s.replay.hardState.Term < h.Term:
		return corrupt(end, tail.bytes, "term %d was durable, but the log ends in term %d",
			h.Term, s.replay.hardState.Term)
	}
	return nil
}
