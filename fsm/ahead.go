package fsm

import (
	"fmt"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search"
)

// The state of a leader is ahead of the commit: it has the changes of its open rounds. This file undoes these, and says
// which of them a read would see. A view for each round would be simpler, but then each write would copy a page.

// openRound is one that was neither committed nor undone.
type openRound struct {
	index     uint64
	before    state
	sequences sequences        // before it, too
	undos     [3]keyspace.Undo // of before.spaces
	waiters   []oldWaiter
	changes   uint64 // observer.changes
}

// oldWaiter is what had a name before a change. It may be nil.
type oldWaiter struct {
	since  uint64
	waiter *waiter
}

// ahead has the open rounds.
type ahead struct {
	rounds []*openRound     // the oldest first
	idle   []*openRound     // their memory is reused
	undos  []*keyspace.Undo // memory for ShowCommitted

	// Each has the index of the newest round that has changed something. It may be one that has ended, or was undone.
	ofKeys *[1 << 12]uint64 // by the place of the key
	ofAll  uint64           // for changes that any read may notice
}

// OpenRounds returns how many rounds were neither committed nor undone.
func (s *Store) OpenRounds() int { return len(s.ahead.rounds) }

func (s *Store) openRound(index uint64) *openRound {
	a := &s.ahead
	if a.ofKeys == nil {
		a.ofKeys = new([1 << 12]uint64)
	}
	if len(a.idle) == 0 {
		a.idle = append(a.idle, new(openRound))
	}
	r := a.idle[len(a.idle)-1]
	a.idle, a.rounds = a.idle[:len(a.idle)-1], append(a.rounds, r)
	r.index, r.before, r.sequences, r.changes = index, s.state, s.sequences, s.observer.changes
	r.before.longEntries = slices.Clone(s.longEntries)
	for i, space := range s.spaces() {
		space.BeginUndo(&r.undos[i])
	}
	return r
}

// closeOldestRound is called at its commit.
func (s *Store) closeOldestRound(index uint64) {
	a := &s.ahead
	r := a.rounds[0]
	if r.index != index {
		panic(fmt.Sprintf("fsm: round %d is committed before round %d", index, r.index))
	}
	for i, space := range r.before.spaces() {
		space.DropUndo(&r.undos[i])
	}
	a.rounds = deleteAt(a.rounds, 0)
	a.recycle(r)
}

func (a *ahead) recycle(r *openRound) {
	const maxIdleRounds = 256
	r.before, r.waiters = state{}, emptied(r.waiters)
	if len(a.idle) < maxIdleRounds {
		a.idle = append(a.idle, r)
	}
}

// UndoRound restores the state before the newest open round. Each view that was made since then must have ended.
func (s *Store) UndoRound() {
	a, ws := &s.ahead, s.waiters // a defragmentation may have replaced the waiters
	r := a.rounds[len(a.rounds)-1]
	a.rounds = a.rounds[:len(a.rounds)-1]
	for i, space := range r.before.spaces() {
		space.RollBackTo(&r.undos[i])
	}
	hasOtherSpaces := s.space != r.before.space // it was the first entry
	s.state, s.sequences, s.observer.changes = r.before, r.sequences, r.changes
	s.waiters = ws
	if hasOtherSpaces {
		s.useValues()
	}
	for _, old := range slices.Backward(r.waiters) {
		if w := ws.find(old.since); w != nil {
			ws.remove(w)
		}
		if old.waiter != nil {
			ws.add(old.waiter)
		}
	}
	ws.keepChanges(0)
	a.recycle(r)
}

// wrote is called before a key changes.
func (o *observer) wrote(place keyspace.Place) {
	if r := o.round; r != nil {
		r.ahead.ofKeys[int(place)%len(r.ahead.ofKeys)] = r.index
	}
}

// wroteAll is called before a change that any read may notice.
func (o *observer) wroteAll() {
	if r := o.round; r != nil {
		r.ahead.ofAll = r.index
	}
}

// AwaitedIndex returns the newest open round on which the replies to some reads may depend, or 0 if there is none.
// They are the same as in the state right after that round, or before all open ones.
func (s *Store) AwaitedIndex(reads []Command) uint64 {
	a := &s.ahead
	if len(a.rounds) == 0 {
		return 0
	}
	if !slices.ContainsFunc(reads, func(c Command) bool { return c.Settled == nil && c.Literal == nil }) {
		return 0
	}
	index, newest := a.ofAll, a.rounds[len(a.rounds)-1].index
	if s.hasExpired() { // the time of an open round may be what hides a key
		return newest
	}
	if !s.eachKeyOf(reads, func(_ int, key []byte) { index = max(index, s.newestChangeOf(key)) }) {
		return newest
	}
	if index < a.rounds[0].index {
		return 0
	}
	return min(index, newest)
}

// ShowCommitted lets some reads see their keys as they were before all open rounds, so that they need not wait. It
// returns false if that is not possible. After true, ShowNewest must follow the reads.
func (s *Store) ShowCommitted(reads []Command) bool {
	a := &s.ahead
	oldest := a.rounds[0].index
	if a.ofAll >= oldest || s.hasExpired() {
		return false
	}
	a.undos = a.undos[:0]
	for _, r := range a.rounds {
		a.undos = append(a.undos, &r.undos[keysSpace])
	}
	isShown := true
	hasOnlyKeys := s.eachKeyOf(reads, func(db int, key []byte) {
		isShown = isShown && (s.newestChangeOf(key) < oldest || s.space.ShowEarlier(a.undos, db, key, s.now))
	})
	if !isShown || !hasOnlyKeys {
		s.ShowNewest()
	}
	return isShown && hasOnlyKeys
}

// MayMeetExpiry reports whether the replies to some reads could be different at a later date.
func (s *Store) MayMeetExpiry(reads []Command, dateMs int64) bool {
	cutoff, isDue, rounds := s.logTime(dateMs), false, s.ahead.rounds
	if s.space.SoonestMs() >= cutoff && len(rounds) == 0 {
		return false
	}
	hasOnlyKeys := s.eachKeyOf(reads, func(db int, key []byte) {
		var r keyspace.Record
		_, found := s.space.Peek(db, key, &r)
		isVisible := found && !r.Expired(s.expiryCutoff())
		isDue = isDue || isVisible && (r.Expired(cutoff) || r.Items != nil && r.Items.SoonestMs() < cutoff)
		isDue = isDue || len(rounds) > 0 && s.newestChangeOf(key) >= rounds[0].index // the read may see its old record
	})
	return isDue || !hasOnlyKeys
}

// ShowNewest ends ShowCommitted.
func (s *Store) ShowNewest() { s.space.ShowPresent() }

func (s *Store) newestChangeOf(key []byte) uint64 {
	return s.ahead.ofKeys[int(s.space.Place(key))%len(s.ahead.ofKeys)]
}

// eachKeyOf visits the keys of some reads. It returns false if their replies may depend on more than these.
func (s *Store) eachKeyOf(reads []Command, visit func(db int, key []byte)) bool {
	for i := range reads {
		switch c := &reads[i]; {
		case c.Settled != nil || c.Literal != nil:
		case c.Exec != nil:
			for _, w := range c.Exec.Watches {
				visit(w.DB, w.Key)
			}
			if !s.eachKeyOf(c.Exec.Commands, visit) {
				return false
			}
		case !readsOnlyItsKeys(c.Spec):
			return false
		case c.Spec.FirstKey == 1 && c.Spec.LastKey == 1 && len(c.Spec.KeySpecs) == 1: // this allocates nothing
			visit(c.DB, c.Args[1])
		default:
			for _, key := range c.Spec.AccessedKeys(c.Args) {
				visit(c.DB, c.Args[key.At])
			}
		}
	}
	return true
}

// readsOnlyItsKeys is false for a command that shows the time, and for one that finds keys by itself.
func readsOnlyItsKeys(s *command.Spec) bool {
	findsKeys := s.Group == "scripting" || s.Group == search.Group || s.Group == "timeseries" || s.Name == "sort_ro"
	return len(s.KeySpecs) > 0 && !s.NeedsClock && !findsKeys
}
