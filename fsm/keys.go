package fsm

import "redoubt/fsm/keyspace"

// Invariant: keys change only here, whether a command, expiry or eviction is the cause. So whatever must follow each
// change has one place. Only an undo passes by: it restores the whole state.

// putKey adds or replaces a key.
func (s *state) putKey(db int, place keyspace.Place, r *keyspace.Record) { s.space.Put(db, place, r) }

// removeKey removes a key that exists.
func (s *state) removeKey(db int, place keyspace.Place, key []byte) { s.space.Remove(db, place, key) }

func (s *state) flushDatabase(db int) { s.space.Flush(db) }

func (s *state) swapDatabases(a, b int) { s.space.Swap(a, b) }
