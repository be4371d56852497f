package fsm

import (
	"slices"

	"redoubt/keyspace"
)

// undo can restore the state from before a script or a savepoint. Usually this must cost no more
// than one look at each changed key. So undo saves the old value of a key directly before its
// first change. For very many keys, this would take too much memory. Then, and if a whole
// database changes, undo keeps a clone of the keyspace instead.
type undo struct {
	isOn  bool
	outer *undo // of the transaction that contains the script; nil: none
	keys  []keyBefore
	text  []byte          // memory of the names of keys
	size  int             // total size of the saved values, in bytes
	rest  *keyspace.Space // clone of the keyspace, taken after the changes of keys; nil: keys contains all changes

	version  uint64 // all changes of the script have later versions
	expired  uint64
	swapped  []uint64 // of the same moment as rest
	woken    int      // the old length of waiters.changed
	reported int      // the old Change.Number
	withheld withheld
}

// keyBefore is a key with its value before a change. The key may have been missing.
type keyBefore struct {
	db     int
	place  keyspace.Place
	record keyspace.Record // Key is always set
}

// maxUndoBytes bounds the memory for the saved values of single keys.
const maxUndoBytes = 16 << 20

// canUndo starts to save changes, until undoAll or keepAll is called. Changes and messages are
// reported only after that.
func (s *Store) canUndo() {
	if s.undo.isOn {
		s.undo.all(s) // it does not see the next changes
		s.undo = &undo{outer: s.undo}
	}
	u := s.undo
	u.isOn, u.version, u.expired = true, s.version, s.expired
	u.woken, u.reported = len(s.waiters.changed), s.change.Number
	if u.withheld.listener = s.listener; s.listener != nil {
		s.listener = &u.withheld
	}
}

// before saves a key that is about to change.
func (u *undo) before(s *Store, db int, place keyspace.Place, key []byte) {
	var r keyspace.Record
	if u.rest != nil || s.space.Get(db, place, key, &r) && r.Version > u.version {
		return // it was saved already
	}
	u.size += len(key) + len(r.Short)
	if r.Long != nil || r.Items != nil {
		s.meter.Count(r.CopyBytes()/copiedBytes, 0)
		r = s.space.Copy(&r)
		u.size += r.Len() + sharedPathBytes
	}
	r.Key, r.Short = u.keep(key), u.keep(r.Short)
	u.keys = append(u.keys, keyBefore{db, place, r})
	if u.size += keyBeforeBytes; u.size > maxUndoBytes {
		u.all(s)
	}
}

// keyBeforeBytes is the approximate size of a keyBefore.
const keyBeforeBytes = 128

// sharedPathBytes is about what the first change of a shared value copies.
const sharedPathBytes = 32 << 10

// keep returns a copy of b.
func (u *undo) keep(b []byte) []byte {
	start := len(u.text)
	u.text = append(u.text, b...)
	return u.text[start:len(u.text):len(u.text)]
}

// all saves the whole keyspace.
func (u *undo) all(s *Store) {
	if u.isOn && u.rest == nil {
		u.rest, u.swapped = s.space.Clone(), slices.Clone(s.swapped)
	}
}

// undoAll restores the state from the time of canUndo.
func (s *Store) undoAll() {
	u := s.undo
	if u.rest != nil {
		s.space.Revert(u.rest)
		copy(s.swapped, u.swapped)
		u.rest = nil
	}
	for _, k := range slices.Backward(u.keys) {
		var now keyspace.Record
		if k.record.Exists() {
			s.space.Put(k.db, k.place, &k.record)
		} else if s.space.Get(k.db, k.place, k.record.Key, &now) {
			s.space.Remove(k.db, k.place, k.record.Key)
		}
	}
	s.version, s.expired = u.version, u.expired
	s.waiters.changed = s.waiters.changed[:u.woken]
	s.change.Number = u.reported
	u.withheld.drop()
	u.end(s)
}

// keepAll makes the changes since canUndo permanent, and reports them. For replies see
// withheld.release.
func (s *Store) keepAll(replies []byte) []byte {
	u := s.undo
	if u.rest != nil {
		u.rest.Release()
		u.rest = nil
	}
	u.end(s)
	return u.withheld.release(replies)
}

// maxIdleUndo bounds the memory that is kept for the next script.
const maxIdleUndo = 64 << 10

func (u *undo) end(s *Store) {
	s.listener = u.withheld.listener
	if u.outer != nil {
		s.undo = u.outer
	}
	u.isOn, u.size = false, 0
	clear(u.keys) // allows the collector to free long values
	if u.keys = u.keys[:0]; cap(u.keys) > maxIdleUndo/keyBeforeBytes {
		u.keys = nil
	}
	if u.text = u.text[:0]; cap(u.text) > maxIdleUndo {
		u.text = nil
	}
}
