package wal

import (
	"fmt"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

// replay is the state after the frames read so far: the last hard state and the resulting log.
type replay struct {
	hardState  raft.HardState
	log        *raft.LogBuilder  // nil until the first entry or mark, if the oldest segments were removed
	cacheBytes int               // of log
	mark       raft.SnapshotMeta // the newest snapshot mark
	added      added             // entries of the newest frame

	// shared is the buffer of all long segments, while it has the payload. An entry that fills most of it takes it. A
	// shorter one gets a copy of its data, unless the snapshot has replaced it.
	shared        []byte
	snapshotIndex uint64
}

// begin starts an empty log after the entry at index; term 0: unknown.
func (r *replay) begin(index, term uint64) { r.log = raft.NewLogBuilder(index, term, r.cacheBytes) }

// frame applies the records of one payload. If a record is invalid, reason says why, and offset
// is its position in the payload.
func (r *replay) frame(payload []byte) (offset int, reason string) {
	sawHardState := false
	r.added = added{}
	for offset < len(payload) {
		rec, n, reason := nextRecord(payload[offset:])
		if reason != "" {
			return offset, reason
		}
		switch rec.kind {
		case recordHardState:
			if rec.hardState.Term < r.hardState.Term {
				return offset, fmt.Sprintf("term went back from %d to %d", r.hardState.Term, rec.hardState.Term)
			}
			r.hardState = rec.hardState
			sawHardState = true
		case recordEntry:
			if reason := r.entry(rec.entry); reason != "" {
				return offset, reason
			}
			r.added.sawEntry(rec.entry.Index)
		case recordSnapshot:
			r.reset(rec.mark)
			r.added.sawMark(rec.mark.Index)
		}
		offset += n
	}
	switch {
	case !sawHardState:
		return 0, "frame without hard state"
	case r.log == nil:
		return 0, ""
	case r.log.Term(r.log.Last()) > r.hardState.Term:
		return 0, fmt.Sprintf("entry of term %d under hard state of term %d",
			r.log.Term(r.log.Last()), r.hardState.Term)
	case r.hardState.Commit > r.log.Last():
		return 0, fmt.Sprintf("commit index %d is beyond the last entry %d", r.hardState.Commit, r.log.Last())
	}
	r.log.Committed(r.hardState.Commit)
	return 0, ""
}

func (r *replay) entry(e raft.Entry) (reason string) {
	switch {
	case e.Index == 0 || e.Term == 0:
		return fmt.Sprintf("entry has index %d, term %d", e.Index, e.Term)
	case r.mark.Index > 0 && e.Index <= r.mark.Index:
		return fmt.Sprintf("entry %d after the log was reset to %d", e.Index, r.mark.Index)
	case e.Index <= r.hardState.Commit:
		return fmt.Sprintf("entry %d is written again after it was committed", e.Index)
	case r.log == nil || e.Index <= r.log.Base():
		// The base is only the oldest entry on disk. A replaced suffix may begin below it, in a
		// segment that was removed.
		r.begin(e.Index-1, 0)
	case e.Index > r.log.Last()+1:
		return fmt.Sprintf("entry %d follows entry %d", e.Index, r.log.Last())
	}
	if term := r.log.Term(e.Index - 1); e.Term < term {
		return fmt.Sprintf("entry %d has term %d after term %d", e.Index, e.Term, term)
	}
	switch {
	case r.shared == nil:
	case e.Index <= r.snapshotIndex && e.Type != raft.EntryConfig:
		e.Data = nil
	case len(e.Data) > len(r.shared)/2:
		r.shared = nil
	default:
		e.Data = bigbytes.WithCapacity(e.Data, len(e.Data))
	}
	r.log.Add(e)
	return ""
}

// reset applies a snapshot mark: everything written before it is invalid.
func (r *replay) reset(m raft.SnapshotMeta) {
	r.mark = m
	r.begin(m.Index, m.Term)
}

// reconcile combines the log with the newest snapshot. needMark is true if the snapshot
// replaces the whole log, but the log has no mark for it: there was a crash between the two
// writes.
func (r *replay) reconcile(snap raft.SnapshotMeta, firstSeq uint64) (needMark bool, reason string) {
	if firstSeq > 1 && snap.Index == 0 {
		return false, fmt.Sprintf("the frames before %d are missing and there is no snapshot", firstSeq)
	}
	if r.log != nil && r.log.Base() > snap.Index {
		return false, fmt.Sprintf("the log starts after entry %d, but the newest snapshot ends at %d",
			r.log.Base(), snap.Index)
	}
	switch {
	case snap.Index == 0:
		return false, ""
	case r.log == nil || r.log.Last() < snap.Index:
		needMark = true
	case r.log.Base() == snap.Index:
		if term := r.log.Term(snap.Index); term != 0 && term != snap.Term {
			return false, fmt.Sprintf("entry %d has term %d in the log and %d in the snapshot",
				snap.Index, term, snap.Term)
		}
		if term := r.log.Term(snap.Index + 1); term != 0 && term < snap.Term {
			return false, fmt.Sprintf("entry %d has term %d after a snapshot of term %d", snap.Index+1, term, snap.Term)
		}
	default:
		// §7: if the log contains the snapshot's last entry, the later entries stay. Any other
		// log conflicts with committed entries and is discarded.
		needMark = r.log.Term(snap.Index) != snap.Term
	}
	if !needMark {
		r.log.Compact(snap.Index, snap.Term)
		return false, ""
	}
	r.reset(snap)
	if r.hardState.Term < snap.Term {
		// The message with the snapshot had at least this term. It is always safe to adopt a
		// higher term without a vote.
		r.hardState.Term, r.hardState.Vote = snap.Term, ""
	}
	r.hardState.Commit = min(r.hardState.Commit, snap.Index)
	return needMark, ""
}
