package fsm

import (
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
)

// From Level4 on, the values of keys may be cold: they are on the disk of this node, see package keyspace.
//
// Invariant: no reply, no counted step and no hash depends on that. Any command may wait for a cold value. The
// methods in this file only make such waits rare.

// Types of Config.
type (
	Values  = keyspace.Values
	Address = keyspace.Address
	Budget  = keyspace.Budget
	// ReadError means that a cold value was not readable or was damaged. The node must stop.
	ReadError = keyspace.ReadError
)

// ErrNoRoom means that the Values have no room for a snapshot that is being loaded.
var ErrNoRoom = keyspace.ErrNoRoom

// useValues gives the keyspace the Values of the node. An older version could not read a snapshot with cold values.
func (s *Store) useValues() {
	if s.level >= Level4 && s.config.Values != nil {
		s.space.UseValues(s.config.Values, s.config.Budget)
	}
}

// Spill moves some values out of the memory, if there are too many. Call it after each entry, and again soon if it
// returns true.
func (s *Store) Spill() (hasMore bool) { return s.space.Spill() }

// PinnedBytes estimates the part of MemoryBytes that must stay in memory. It is the same on all nodes.
func (s *state) PinnedBytes() int64 { return emptyBytes + s.space.PinnedBytes() }

// ColdBytes estimates the part of MemoryBytes that this node has on its disk.
func (s *Store) ColdBytes() int64 { return s.space.ColdBytes() }

// HasColdValues reports whether NoteBatch and NoteEntry are worth their time.
func (s *Store) HasColdValues() bool { return s.space.ColdBytes() > 0 }

// ReadFailure returns the first ReadError of a command, or nil. After one, the Store must not be used any more.
func (s *Store) ReadFailure() error { return s.space.ReadFailure() }

// NoteBatch names the cold values that commands will probably need, for FetchMissing.
func (s *Store) NoteBatch(batch []Command) {
	for i := range batch {
		s.noteCommand(&batch[i])
	}
}

// NoteEntry is NoteBatch for the commands of an entry. It ignores data of any other kind.
func (s *Store) NoteEntry(entry []byte) {
	r, c := &s.prefetchReader, Command{}
	if r.reset(entry, s.databases()) != nil {
		return
	}
	for r.forget(); ; r.forget() {
		if more, err := r.next(&c); !more || err != nil {
			return
		}
		s.noteCommand(&c)
	}
}

func (s *Store) noteCommand(c *Command) {
	if c.Exec != nil {
		s.NoteBatch(c.Exec.Commands)
	}
	switch spec := c.Spec; {
	case spec == nil || c.Settled != nil || needsNoValue(spec):
	case spec.FirstKey == 1 && spec.LastKey == 1 && len(spec.KeySpecs) == 1: // the usual case allocates nothing
		s.space.NoteKey(c.DB, c.Args[1])
	default:
		for _, key := range spec.AccessedKeys(c.Args) {
			s.space.NoteKey(c.DB, c.Args[key.At])
		}
	}
}

// needsNoValue reports whether a command uses only call.peek and call.editKey, unless it has rare options.
func needsNoValue(spec *command.Spec) bool {
	switch spec.Name {
	case "set", "setnx", "setex", "psetex", "mset", "msetnx", "msetex", "restore", "del", "unlink",
		"exists", "touch", "type", "ttl", "pttl", "expiretime", "pexpiretime", "watch", "memory|usage":
		return true
	}
	return false
}

// HasMissed reports whether a read with ReadLimits.MayNotWait has lacked a value since FetchMissing.
func (s *Store) HasMissed() bool { return s.space.HasMissing() }

// DropKeys frees the memory of all keys, because a snapshot replaces the Store. Its views stay valid.
func (s *Store) DropKeys() { s.space = s.space.Empty(s.secret) }

// FetchMissing begins to read what NoteBatch and NoteEntry have named, and what a read with ReadLimits.MayNotWait has
// lacked. It returns nil if nothing is missing. Any goroutine may call wait.
func (s *Store) FetchMissing() (wait func()) { return s.space.FetchMissing() }
