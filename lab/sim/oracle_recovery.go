package sim

import (
	"redoubt/raft"
	"redoubt/wal"
)

// The checks when a process starts from its disk.

// recovered checks that a restart finds exactly the durable data, with or without the writes
// that were in progress.
func (o *oracle) recovered(n *node, rec wal.Recovered, entries []raft.Entry) {
	v := &o.known[n.index]
	var found knownLog
	o.write(&found, &raft.Write{HardState: rec.HardState, Snapshot: &rec.Snapshot, Entries: entries})
	for i := range entries {
		e := &entries[i]
		o.match(n, entryID{e.Index, e.Term}, found.at(e.Index))
	}
	if !o.mayBeFound(v, &found, rec.Snapshot.Index) {
		o.w.fail("exact recovery",
			"%s finds term %d vote %q and %d entries; durable were term %d vote %q and %d entries; being written: %d writes",
			n.id, found.hard.Term, found.hard.Vote, found.last(), v.durable.hard.Term,
			v.durable.hard.Vote, v.durable.last(), len(v.pending))
	}
	commit := min(v.durable.hard.Commit, found.last())
	for i := range v.pending {
		commit = min(commit, v.pending[i].HardState.Commit)
	}
	if found.hard.Commit < commit {
		o.w.fail("exact recovery", "%s finds commit index %d, durable was %d", n.id, found.hard.Commit, commit)
	}
	if found.hard.Vote != "" {
		v.votes[found.hard.Term] = found.hard.Vote
	}
	o.recoveredMarks(v, &found, &rec)
	v.now, v.durable, v.pending = found, found.clone(), nil
	v.term, v.delivered = 0, rec.Snapshot.Index
	_, v.unfinished = n.snapshotFiles()
}

// mayBeFound reports whether a log may be the result of a crash: the durable log, or that and
// the writes in progress. If these need several frames, any number of their entries may be
// there.
func (o *oracle) mayBeFound(v *knownNode, found *knownLog, snapshot uint64) bool {
	with := v.durable.clone()
	if found.fits(&with, snapshot) {
		return true
	}
	split := o.w.plan.Knobs.FrameBytes > 0 || o.w.plan.Knobs.LongFrameBytes > 0
	for i := range v.pending {
		w := v.pending[i]
		entries := w.Entries
		w.Entries = nil
		o.write(&with, &w)
		for k := range entries {
			if split && found.fits(&with, snapshot) {
				o.w.Marks.RecoveredPartOfInflight.reachIf(i > 0 || k > 0)
				return true
			}
			o.write(&with, &raft.Write{HardState: w.HardState, Entries: entries[k : k+1]})
		}
	}
	return found.fits(&with, snapshot)
}

// fits reports whether v equals want. A snapshot may have replaced the log up to an index and
// raised the term.
func (v *knownLog) fits(want *knownLog, snapshot uint64) bool {
	sameHard := v.hard.Term == want.hard.Term && v.hard.Vote == want.hard.Vote
	if !sameHard && !(snapshot > 0 && v.hard.Term > want.hard.Term && v.hard.Vote == "") {
		return false
	}
	if want.last() <= snapshot || want.at(snapshot) != v.at(snapshot) {
		return v.last() == snapshot || v.last() == want.last()
	}
	return v.last() == want.last() && v.at(v.last()) == want.at(want.last())
}
