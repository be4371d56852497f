package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/index"
)

// Invariant: keys change only here, whether a command, expiry or eviction is the cause. So the indexes learn of each
// change (index.go, labels.go). Only an undo passes by: it restores the whole state.

// putKey adds or replaces a key.
func (s *executor) putKey(db int, place keyspace.Place, r *keyspace.Record) {
	s.noteChange(db, r.Key)
	s.observer.wrote(place)
	if old := s.space.Put(db, place, r); old != r.Kind && max(old, r.Kind).IsRegistered() {
		s.noteLabels(db, r.Key, old)
		s.noteLabels(db, r.Key, r.Kind)
	}
}

// removeKey removes a key that exists.
func (s *executor) removeKey(db int, place keyspace.Place, key []byte) {
	s.noteChange(db, key)
	s.observer.wrote(place)
	if s.space.Len(s.indexDB()) > 0 { // before the removal, because key may point into the keyspace
		s.noteLabels(db, key, s.space.KindAt(db, place, key))
	}
	s.space.Remove(db, place, key)
}

func (s *executor) flushDatabase(db int) {
	s.observer.wroteAll()
	s.space.Flush(db)
	s.dropLabels(db)
	if db == index.DocumentsDB && s.space.Len(s.indexDB()) > 0 {
		s.dropIndexes()
	}
}

func (s *executor) swapDatabases(a, b int) {
	s.observer.wroteAll()
	s.space.Swap(a, b)
	s.swapLabels(a, b)
	if s.hasIndexesOn(a) || s.hasIndexesOn(b) {
		s.rebuildIndexes()
	}
}

func (s *state) hasIndexesOn(db int) bool { return s.indexes != nil && db == index.DocumentsDB }

// Keys of the hidden database, which no index follows.

func (s *executor) putHidden(place keyspace.Place, r *keyspace.Record) {
	s.space.Put(s.indexDB(), place, r)
}

func (s *executor) removeHidden(key []byte) {
	if place, found := s.space.Peek(s.indexDB(), key, new(keyspace.Record)); found {
		s.space.Remove(s.indexDB(), place, key)
	}
}

func (s *executor) moveHidden(from, to []byte) {
	var r keyspace.Record
	if place, found := s.space.Find(s.indexDB(), from, &r); found {
		r.Key, r.Short = to, slices.Clone(r.Short) // its memory in the keyspace may be reused
		s.space.NoteMove(s.indexDB(), from, &r)
		s.space.Remove(s.indexDB(), place, from)
		s.space.Put(s.indexDB(), s.space.Place(to), &r)
	}
}
