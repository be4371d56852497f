package keyspace

import (
	"bytes"
	"slices"
)

// A read of a key that an open Undo has changed would have to wait until that is decided. But the journal has the whole
// earlier record of a small value. So the Space can show it in place of the present one. Large values change in place,
// and for them the read must wait.

// maxSearchedKeys keeps the search for an earlier record cheaper than that wait.
const maxSearchedKeys = 4096

// ShowEarlier makes all lookups of a key return the record that it had before some Undos, the oldest first.
// It returns false if their journals do not have all of that record, or if it has expired. ShowPresent must come before
// any change or Clone.
func (s *Space) ShowEarlier(undos []*Undo, db int, key []byte, nowMs int64) bool {
	place, searched := s.Place(key), 0
	for _, u := range undos {
		keys := u.journal.keys
		searched += len(keys)
		if len(u.journal.clones) > 0 || searched > maxSearchedKeys {
			return false
		}
		for i := range keys {
			old, r := &keys[i], &keys[i].record
			switch {
			case old.run != nil || old.flushed != nil || old.db != old.otherDB:
				return false
			case old.place != place || old.db != db || !bytes.Equal(r.Key, key):
			case r.isStub || r.largeValue() != nil || r.Expired(nowMs):
				return false
			default:
				s.earlier = append(s.earlier, old)
				return true
			}
		}
	}
	return false
}

// ShowPresent ends all ShowEarlier.
func (s *Space) ShowPresent() { s.earlier = truncate(s.earlier, 0) }

// findEarlier is Get for a key that ShowEarlier may have got.
func (s *Space) findEarlier(db int, key []byte, r *Record) (isShown, found bool) {
	for _, old := range s.earlier {
		if old.db == db && bytes.Equal(old.record.Key, key) {
			if old.record.Exists() {
				*r = old.record
				r.Key, r.Short = slices.Clip(r.Key), slices.Clip(r.Short)
			}
			return true, old.record.Exists()
		}
	}
	return false, false
}
