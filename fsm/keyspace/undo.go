package keyspace

import "math"

// An Undo keeps the journal of some entries' changes after their end, until their leader knows whether they count.
// Several may be open. They end in their order with DropUndo, or in the reverse order with RollBackTo.
//
// Anything may happen between the changes of an Undo and its end: spills, clones, a defragmentation, later Undos. A
// savepoint takes three shortcuts that would be wrong then, so an Undo does without them:
//
//   - A new generation or a new offset of a value does not show that its key was saved. A spill gives these too.
//   - A clone may end while the journal has the original of a value that was copied for it. So original and copy share
//     their pages for good, like the values of two keys.
//   - The journal needs the very Items or Blob that has changed in place. So a defragmentation moves only their parts.
//
// The cold values that a journal needs are safe from sweeps, because each entry frees only its own. They are safe from
// the cleaning after a snapshot if no Undo is open when its Clone is made.
type Undo struct {
	savepoint Savepoint
	journal   journal // empty, but with memory for the next changes, if isNeeded is false
	isNeeded  bool
}

// savesAll is the epoch of the changes that are directly in an Undo.
const savesAll = math.MaxUint64

// BeginUndo must precede the changes. No savepoint may be open. u may have been used before.
func (s *Space) BeginUndo(u *Undo) {
	s.Savepoint(&u.savepoint)
	s.journal.epoch = savesAll
	s.openUndos++
}

// EndChanges follows the last change of the newest Undo.
func (s *Space) EndChanges(u *Undo) {
	j := &s.journal
	u.isNeeded = len(j.keys)+len(j.values)+len(j.clones) > 0
	if u.isNeeded {
		s.journal, u.journal = u.journal, s.journal
		return
	}
	j.cut(&u.savepoint)
	s.openUndos--
}

// DropUndo ends the oldest Undo. Its changes stay.
func (s *Space) DropUndo(u *Undo) {
	if u.isNeeded {
		u.journal.cut(&u.savepoint)
		s.openUndos--
	}
}

// RollBackTo ends the newest Undo, and restores the content before it. Each clone that was made since then must have
// been released.
func (s *Space) RollBackTo(u *Undo) {
	if u.isNeeded {
		s.BeginEntry()
		s.journal, u.journal = u.journal, s.journal
		s.RollBack(&u.savepoint)
		s.openUndos--
	}
}

// sharesForGood reports whether the copy of a frozen value must never change the pages of its original.
func (s *Space) sharesForGood() bool { return s.openUndos > 0 && !s.disk.isDry }
