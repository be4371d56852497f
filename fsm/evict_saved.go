package fsm

import (
	"encoding/binary"

	"redoubt/fsm/access"
	"redoubt/fsm/keyspace"
)

// A single node has nobody to tell it which keys are hot. So a node saves its table of accesses when it stops, and an
// import makes one from the file of Redis. The bytes are the index of the state, 8 bytes, and the image of the table.

// savedAccesses is a table that waits until the state has its keys and its policy again. During the replay of the log,
// fewer keys would shrink it, and an older policy would empty it.
type savedAccesses struct {
	index uint64
	table *access.Table // nil: none waits
}

// SaveAccesses returns the bytes for LoadAccesses, or nil if no access is known.
func (s *Store) SaveAccesses() []byte {
	saved := s.observer.saved
	if saved.table == nil || s.index >= saved.index {
		saved = savedAccesses{s.index, s.observer.accesses}
	}
	if saved.table.Bytes() == 0 {
		return nil
	}
	return saved.table.AppendImage(binary.LittleEndian.AppendUint64(nil, saved.index))
}

// LoadAccesses takes the result of SaveAccesses. Any bytes are valid.
func (s *Store) LoadAccesses(b []byte) {
	if len(b) > 8 {
		s.observer.saved = savedAccesses{binary.LittleEndian.Uint64(b), access.ReadImage(b[8:])}
	}
}

func (s *Store) useSavedAccesses() {
	o := s.observer
	if t := o.saved.table; t != nil && s.index >= o.saved.index && t.IsLFU() == s.accessRules().IsLFU {
		o.accesses, o.saved = t, savedAccesses{}
	}
}

// ImportAccess notes what a file of Redis says about a key. A negative value is missing. A frequency is kept although
// the policy is not LFU yet.
func (s *Store) ImportAccess(db int, key []byte, idleSeconds, frequency int64) {
	var r keyspace.Record
	if idleSeconds < 0 && frequency < 0 {
		return
	}
	if _, found := s.space.Peek(db, key, &r); !found {
		return
	}
	table, rules := s.observer.accesses, s.accessRules()
	rules.IsLFU = frequency >= 0
	table.Update(rules, s.now, s.sumOfDatabases(s.space.Len))
	setAccess(table, s.accessKey(db, &r), idleSeconds, frequency)
}
