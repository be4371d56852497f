package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
)

// The values of keys may be cold: they are on the disk of this node, see package keyspace.
//
// Invariant: no reply and no hash depends on that. Any command may wait for a cold value. The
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

// useValues gives the keyspace the Values of the node.
func (s *Store) useValues() {
	s.code.UseValues(nil, codeBudget())
	if s.config.Values != nil {
		s.space.UseValues(s.config.Values, s.config.Budget)
	}
}

// SpillAfterEntry moves some values out of the memory, if there are too many. Call it after each entry, and Spill soon
// if it returns true.
func (s *Store) SpillAfterEntry() (hasMore bool) { return s.defragmentRest(s.space.SpillAfterEntry()) }

// Spill is SpillAfterEntry with a longer step.
func (s *Store) Spill() (hasMore bool) { return s.defragmentRest(s.space.Spill()) }

// defragmentRest lets the other parts of the state follow a defragmentation of the keys. Clients choose the sizes and
// the lifetimes of these objects too. It reports whether any work is left, here or in the caller.
func (s *Store) defragmentRest(hasMore bool) bool {
	hasBegun := s.space.HasBegunDefrag()
	if hasBegun {
		s.waiters = s.waiters.copied()
		s.users = s.users.Defragmented()
		if s.OpenRounds() == 0 { // the listener has the old ones
			s.deliverUsers(s.users)
		}
		s.compiler.reset() // the next use of a script or library makes new objects
	}
	for _, space := range [...]*keyspace.Space{s.code, s.requests, s.observer.readScripts} {
		if hasBegun {
			space.BeginDefrag()
		}
		hasMore = space.ContinueDefrag() || hasMore
	}
	return hasMore
}

// DefragWaits reports whether Spill needs a moment without views.
func (s *Store) DefragWaits() bool { return s.space.DefragWaits() }

// CannotSpill reports whether the Values have refused the newest Spill, and the memory has no room for another entry.
func (s *Store) CannotSpill() bool { return s.space.CannotSpill() }

// GiveWay moves about so many bytes of values out of the memory, and reports whether there were so many. Call it only
// between entries.
func (s *Store) GiveWay(bytes int64) bool { return s.space.GiveWay(bytes) }

// PinnedBytes estimates what must stay in memory. It is the same on all nodes.
func (s *state) PinnedBytes() int64 { return emptyBytes + s.space.PinnedBytes() + s.borrowedBytes() }

// ColdBytes estimates the part of MemoryBytes that this node has on its disk.
func (s *Store) ColdBytes() int64 { return s.space.ColdBytes() }

// HotBytes estimates what this node has of the keyspace in memory.
func (s *Store) HotBytes() int64 { return s.space.HotBytes() }

// HasColdValues reports whether NoteBatch and NoteEntry are worth their time.
func (s *Store) HasColdValues() bool { return s.space.ColdBytes() > 0 }

// ReadFailure returns the first ReadError of a command, or nil. After one, the Store must not be used any more.
func (s *Store) ReadFailure() error { return s.space.ReadFailure() }

// NoteBatch names the cold values that commands will probably need, for FetchMissing.
func (s *Store) NoteBatch(batch []Command) {
	for block := range slices.Chunk(batch, blockCommands) {
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			s.noteCommand(&block[i])
		}
	}
}

// NeedsValues reports whether NoteBatch may name a value.
func NeedsValues(batch []Command) bool {
	for i := range batch {
		if c := &batch[i]; c.needsValue() || c.Exec != nil && NeedsValues(c.Exec.Commands) {
			return true
		}
	}
	return false
}

// NoteEntry is NoteBatch for the commands or the effects of an entry. It ignores data of any other kind.
func (s *Store) NoteEntry(entry []byte) {
	if IsEffects(entry) {
		s.eachOperations(entry[effectsHeaderLength:], func(operations []byte) bool {
			s.space.NoteEffects(operations)
			return true
		})
		return
	}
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
	switch spec := c.Spec; {
	case c.Exec != nil:
		for i := range c.Exec.Commands {
			s.noteCommand(&c.Exec.Commands[i])
		}
	case !c.needsValue():
	case spec.FirstKey == 1 && spec.LastKey == 1 && len(spec.KeySpecs) == 1: // the usual case allocates nothing
		s.space.NoteKey(c.DB, c.Args[1])
	default:
		for _, key := range spec.AccessedKeys(c.Args) {
			s.space.NoteKey(c.DB, c.Args[key.At])
		}
	}
}

// needsValue is false for a command that uses only call.peek, call.measureString and call.editKey.
func (c *Command) needsValue() bool {
	return c.Spec != nil && c.Settled == nil && c.Spec.NeedsValue(c.Args)
}

// Missing returns how many values FetchMissing has to read.
func (s *Store) Missing() int { return s.space.Missing() }

// ForgetMissing clears the list of missing values. It reads none of them.
func (s *Store) ForgetMissing() { s.space.ForgetMissing() }

// DropKeys frees the memory of all keys, scripts, waiters and commands, because a snapshot replaces the Store. Its
// views stay valid. Later reads get -LOADING. The Store may have been interrupted.
func (s *Store) DropKeys() {
	old := s.spaces()
	s.createSpaces()
	s.waiters, s.longEntries = &waiters{}, nil
	s.forgetCommands()
	s.lacksKeys = true
	for _, space := range old {
		space.LetGo() // a view refers to it until EndView, which waits for the load
	}
}

// forgetCommands frees all that commands have left, such as their replies and events. The next snapshot may
// need the whole memory. So the function resets all fields, and then restores those that must stay.
func (s *Store) forgetCommands() {
	old, kept := *s, *s.observer
	s.init(old.config, old.state, kept.readScripts, old.room)
	s.maxBulkBytes, s.maxReplyBytes, s.old = old.maxBulkBytes, old.maxReplyBytes, old.old
	s.poll, s.pollScript, s.onKill, s.timeBudget = old.poll, old.pollScript, old.onKill, old.timeBudget
	s.settledViews, s.deliveredUsers = old.settledViews, old.deliveredUsers
	s.dryRuns = dryRuns{nextEntries: old.dryRuns.nextEntries, count: old.dryRuns.count}
	o := s.observer
	o.counters, o.accessLog, o.onFailure, o.listener = kept.counters, kept.accessLog, kept.onFailure, kept.listener
	s.room.begin(false)
}

// LacksKeys reports whether DropKeys was called.
func (s *Store) LacksKeys() bool { return s.lacksKeys }

// FetchMissing begins to read what NoteBatch and NoteEntry have named, and what a read with ReadLimits.MayNotWait has
// lacked. It returns nil if nothing is missing. Any goroutine may call wait. For isUrgent, see Values.
func (s *Store) FetchMissing(isUrgent bool) (wait func()) { return s.space.FetchMissing(isUrgent) }
