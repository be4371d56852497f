package fsm

import "redoubt/fsm/keyspace"

// The scripts and libraries that clients have loaded are part of the state. They are stored in
// a separate keyspace, state.code. So clones, hashes and snapshots work as for keys. These are
// its databases.
const (
	scriptCode    = iota // SHA1 in hex → script
	libraryCode          // name of a library → its code
	functionNames        // name of a function → name of its library
	codeDatabases
)

// Redis keeps all scripts until SCRIPT FLUSH. But some clients create a new script for every
// call. So the number of scripts and the memory of all code are bounded.
const (
	maxScripts   = 10_000
	maxCodeBytes = 128 << 20
)

// codeNamed returns the record with a name; ok is false if there is none.
func (s *executor) codeNamed(kind int, name []byte) (r keyspace.Record, ok bool) {
	ok = s.code.Get(kind, s.code.Place(name), name, &r)
	return r, ok
}

func (s *executor) putCode(kind int, name, text []byte, expireAt int64) {
	s.code.Put(kind, s.code.Place(name), &keyspace.Record{
		Kind: keyspace.String, Encoding: keyspace.EncodingRaw, Key: name, Short: text, ExpireAt: expireAt,
	})
}

func (s *executor) removeCode(kind int, name []byte) {
	s.code.Remove(kind, s.code.Place(name), name)
}

// eachCode calls visit for all records of a kind.
func (s *executor) eachCode(kind int, visit func(r *keyspace.Record)) {
	s.code.Walk(kind, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		s.meter.Count(1+(len(r.Key)+r.Len())/copiedBytes, 0)
		visit(r)
		return true
	})
}

// noteScript stores a script that EVAL received, so that all nodes know it, and records its
// use.
//
// ExpireAt of the record is the total number of scripts at the time of the last use. So the
// script with the oldest use is removed first. To avoid a change for every use, noteScript
// updates ExpireAt only after many new scripts.
func (s *executor) noteScript(id []byte, text *keyspace.Record) {
	r, known := s.codeNamed(scriptCode, id)
	if known && (r.ExpireAt == 0 || int64(s.scripts)-r.ExpireAt < maxScripts/4) {
		return
	}
	s.scripts++
	s.putCode(scriptCode, id, text.Bytes(), int64(s.scripts))
	s.limitCode()
}

// limitCode removes scripts of EVAL until the code is within its limits. It returns false if
// this is impossible because the rest was loaded explicitly.
func (s *executor) limitCode() bool {
	for s.code.Len(scriptCode) > maxScripts || s.code.Bytes() > maxCodeBytes {
		_, _, oldest, ok := s.code.Soonest()
		if !ok {
			return false
		}
		s.removeCode(scriptCode, oldest.Key)
	}
	return true
}
