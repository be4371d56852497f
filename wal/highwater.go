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
	// Converted is zero unless a conversion has replaced the log.
	Converted converted `json:",omitzero"`
}

// ClosedAt returns the last frame of a log that was closed, and 0 if the log is open or has ended in a crash. While the
// result stays the same, nothing was added to the log.
func (d Dir) ClosedAt() (frame uint64, err error) {
	var h highWater
	if _, err := d.load(highWaterName, &h); err != nil || !h.Clean {
		return 0, err
	}
	if h.Converted.First > 0 && h.Seq == h.Converted.Last { // the conversion has added nothing
		return h.Converted.First - 1, nil
	}
	return h.Seq, nil
}

// check returns an error if the log does not fit h. For missing frames see lostEnd.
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
	if tail := s.segments.tail(); s.frames() >= h.Seq && s.replay.hardState.Term < h.Term {
		return corrupt(filepath.Join(s.dir, tail.name()), tail.bytes,
			"term %d was durable, but the log ends in term %d", h.Term, s.replay.hardState.Term)
	}
	return nil
}

// durableFrames returns the newest frame that h or runs name. Recover accepts a log without its end, so
// the files from before a recovery do not count. For RUNS, the id of the cluster shows this.
func (h highWater) durableFrames(id *Identity, runs *Runs) uint64 {
	if id.Recovery != nil && h.Term < id.Recovery.Term {
		return runs.Frames
	}
	return max(h.Seq, runs.Frames)
}

// lostEnd returns an error if the log ends before a frame that was durable.
func (s *scan) lostEnd(durable uint64) error {
	if s.frames() >= durable {
		return nil
	}
	if len(s.segments) == 0 {
		return corrupt(s.dir, 0, "frame %d was durable, but there is no segment", durable)
	}
	tail, reason := s.segments.tail(), "nothing follows"
	if s.torn != nil {
		reason = s.torn.reason
	}
	return corrupt(filepath.Join(s.dir, tail.name()), tail.bytes,
		"the log has lost its end: frame %d was durable, but the log ends before frame %d: %s",
		durable, tail.next(), reason)
}
