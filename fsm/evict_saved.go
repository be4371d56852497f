package fsm

import (
	"encoding/binary"
	"io"

	"redoubt/fsm/access"
	"redoubt/fsm/keyspace"
)

// A single node has nobody to tell it which keys are hot. So a node saves its table of accesses when it stops, and an
// import makes one from the file of Redis. The bytes are the index of the state, 8 bytes, and the image of the table.

// SavedAccesses is a table that waits until the state has its keys and its policy again. During the replay of the log,
// fewer keys would shrink it, and an older policy would empty it.
type SavedAccesses struct {
	index uint64
	table *access.Table // nil: none waits
}

// AccessesToSave returns a function that writes the bytes of SavedAccesses, or nil if no access is known. The Store
// must not change meanwhile.
func (s *Store) AccessesToSave() (write func(io.Writer) error) {
	saved := s.observer.saved
	if saved.table == nil || s.index >= saved.index {
		saved = SavedAccesses{s.index, s.observer.accesses}
	}
	if saved.table.Bytes() == 0 {
		return nil
	}
	return func(w io.Writer) error {
		if _, err := w.Write(binary.LittleEndian.AppendUint64(nil, saved.index)); err != nil {
			return err
		}
		return saved.table.WriteImage(w)
	}
}

// Load reads what AccessesToSave has written. After an error no access is known.
func (a *SavedAccesses) Load(r io.Reader) (err error) {
	var index [8]byte
	if _, err := io.ReadFull(r, index[:]); err != nil {
		return err
	}
	a.index = binary.LittleEndian.Uint64(index[:])
	a.table, err = access.ReadImage(r)
	return err
}

// TakeAccesses moves a saved table to the Store.
func (s *Store) TakeAccesses(a *SavedAccesses) { s.observer.saved, *a = *a, SavedAccesses{} }

// maxEntriesBeforePolicy is how long an imported table waits for its policy, which the first entries of a node set.
const maxEntriesBeforePolicy = 100

func (s *Store) useSavedAccesses() {
	switch o := s.observer; {
	case o.saved.table == nil || s.index < o.saved.index:
	case o.saved.table.IsLFU() == s.accessRules().IsLFU:
		o.accesses, o.saved = o.saved.table, SavedAccesses{}
	case o.accesses.Bytes() > 0 || s.index > o.saved.index+maxEntriesBeforePolicy: // the plan has room for one table
		o.saved = SavedAccesses{}
	}
}

// AccessTableBytes returns the memory of the table.
func (s *Store) AccessTableBytes() int64 { return s.observer.accesses.Bytes() }

// ForgetAccesses frees the table.
func (s *Store) ForgetAccesses() { *s.observer.accesses = access.Table{} }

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
	table.Update(rules, s.now, s.trackedKeys())
	setAccess(table, s.accessKey(db, &r), idleSeconds, frequency)
}
