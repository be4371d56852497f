package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
)

// Clients are those of this node that wait for entries of effects.
type Clients interface {
	// Batch returns the batch with an origin, or nil if that is of another process.
	Batch(Origin) *OwnBatch
	// Wake is called for the waiters of all nodes that were served or removed, after the Listener has got all of the
	// entry.
	Wake(Woken)
}

// OwnBatch is a batch of this node.
type OwnBatch struct {
	Commands []Command // nil: its client has got another answer, and only Result.Wait matters
	// Result is that of ApplyBatch, if this node has executed the batch. Otherwise it has only Replies, as for dst.
	Result Result
}

// Woken is a client that need not wait any more.
type Woken struct {
	Since uint64
	// FinalReply is that of a served client if no later entry can undo its command. It refers to the entry. The waiter
	// stays in the state until a Gone removes it, so a node that has missed the entry finds the reply in a snapshot.
	FinalReply []byte
	// IsRemoved: the waiter has left the state. If that is the first news of it, nothing has served it.
	IsRemoved bool
	// ExpectedBytes estimates the reply of a client that was removed, and must execute its command again. One entry may
	// wake thousands of them, and each may get the same long value. It is 0 for a served client.
	ExpectedBytes int
}

// ErrOtherState means that the effects of an entry have given another hash here than on the leader.
var ErrOtherState = errors.New("the state differs from that of the leader")

var (
	errEffectsRecord = errors.New("a record is unknown or out of place")
	errEffectsNumber = errors.New("a number is out of range")
	errEffectsWaiter = errors.New("a waiter does not fit those of the state")
)

// Play changes the state by a committed entry of effects, and delivers its messages and replies. It executes only the
// reads of an own batch, each at its place among the writes. clients may be nil.
//
// The entry is untrusted input. After ErrOtherState all of it is played and delivered. After any other error the Store
// must not be used any more, and clients have got nothing.
func (s *Store) Play(index uint64, entry []byte, clients Clients) error {
	if index <= s.index || s.OpenRounds() > 0 {
		panic(fmt.Sprintf("fsm: entry %d played after %d, with %d open rounds", index, s.index, s.OpenRounds()))
	}
	s.index, s.committedUsers, s.longEntries = index, s.users, nil // they are from its own time as the leader
	s.space.BeginEntry()
	s.room.begin(false)
	s.guard, s.isPlaying, s.player.hints = guard{}, true, nil
	defer func() { s.isPlaying = false }()
	s.prepareRoom(len(entry), false) // the state may get as much, and values cannot give way at any moment
	defer s.endDryRuns()
	return s.deliver(index, entry, clients, true)
}

// player is what a Store needs to play the operations on keys.
type player struct {
	meter   meter             // it has no limits, but asks for room and polls
	between func(rest []byte) // Store.betweenOperations, bound once to save an allocation
	rest    []byte            // the operations of the current record that are not played yet; nil: none is played

	hints []*keyspace.Hint             // for the next operations, see hintOperation
	queue func(operations []byte) bool // Store.queueOperations, bound once
}

var errPlayFailed = errors.New("the player has met a bug")

// playOperations plays those of one of state.spaces.
func (s *Store) playOperations(number byte, operations []byte) (err error) {
	if number != keysSpace {
		s.room.take(len(operations))
		return s.spaces()[number].Play(operations, nil)
	}
	m := &s.player.meter
	m.executor, m.isOn, m.onlyCounts, m.steps = &s.executor, true, true, math.MaxInt64/2
	if s.metered(m, func() { err = s.space.Play(operations, s.player.between) }) != "" {
		err = errPlayFailed
	}
	s.player.rest = nil
	return err
}

// betweenOperations does for a long record what happens between the commands of a script.
func (s *Store) betweenOperations(rest []byte) {
	if played := len(s.player.rest) - len(rest); played > 0 {
		s.player.meter.Count(recordWriteSteps, played)
	}
	s.player.rest = rest
	s.dryRunIfDue()
	s.hintOperation(rest)
}

// Commit is Play for the oldest result of EndRound that was not committed yet. The state has its changes already.
func (s *Store) Commit(index uint64, entry []byte, clients Clients) {
	s.closeOldestRound(index)
	if err := s.deliver(index, entry, clients, false); err != nil {
		panic(err)
	}
}

// effectsReader reads an entry of effects, on the leader and on all other nodes.
type effectsReader struct {
	entryReader
	store        *Store
	clients      Clients
	index        uint64
	changesState bool
	operations   []byte // the newest ones on keys

	isInBatch bool
	own       *OwnBatch       // the current batch, or nil
	counts    []receiverCount // of its messages since the last reply

	timing        timing // of the write of own that is being played
	timedCommands int    // how many numbers that has

	// peek gets the operations on keys if the reader only looks for them, see effects_fetch.go.
	peek func(operations []byte) (goesOn bool)

	woken []Woken
}

func (s *Store) deliver(index uint64, entry []byte, clients Clients, changesState bool) error {
	if !IsEffects(entry) {
		return fmt.Errorf("fsm: entry %d: %w", index, errEntryVersion)
	}
	d := &s.effectsReader
	defer d.reset()
	d.store, d.clients, d.index, d.changesState = s, clients, index, changesState
	d.Rest, d.databases = entry[effectsHeaderLength:], s.databases()
	d.timeMs = int64(binary.LittleEndian.Uint64(entry[timeOffset:]))
	d.seed = EffectsHash(entry)
	d.origin, _ = EntryOrigin(entry)
	if changesState {
		s.version = binary.LittleEndian.Uint64(entry[lastVersionOffset:])
	}
	s.beginEvents(entry[flagsOffset]&hasCommandsFlag == 0)
	for len(d.Rest) > 0 {
		if kind := d.Byte(); kind == recordBatch {
			d.batch()
		} else {
			d.record(kind)
		}
	}
	s.endEvents()
	if changesState {
		s.waiters.keepChanges(0) // the leader has served them
		s.waiters.woken = s.waiters.woken[:0]
	}
	if d.Failed {
		return fmt.Errorf("fsm: entry %d: %w", index, d.err())
	}
	for i := 0; i < len(d.woken) && clients != nil; i++ {
		clients.Wake(d.woken[i])
	}
	if changesState && s.Hash() != d.seed {
		return fmt.Errorf("fsm: entry %d: %w", index, ErrOtherState)
	}
	return nil
}

// reset drops all references to the entry, and keeps the memory of short lists.
func (d *effectsReader) reset() {
	*d = effectsReader{woken: emptied(d.woken)}
}

func emptied[T any](list []T) []T {
	if cap(list) > maxIdleWords {
		return nil
	}
	clear(list)
	return list[:0]
}

// record reads a record that may be inside or outside of a batch.
func (d *effectsReader) record(kind byte) {
	switch kind {
	case recordUsers:
		d.users()
	case recordSlow, recordScripted:
		d.timed(kind)
	case recordChanges:
		if events := d.Sized(); d.store.observer.hearsChanges {
			d.events(events, 0)
		}
	case recordEvents:
		replyStart := int(min(d.Uvarint(), math.MaxInt64))
		d.events(d.Sized(), replyStart)
	case recordEventsLost:
		if l := d.store.observer.listener; l != nil && d.peek == nil {
			l.Missed()
		}
	case recordWoken:
		since, expectedBytes := d.Uvarint(), int(min(d.Uvarint(), MaxReplyBytes))
		d.woken = append(d.woken, Woken{Since: since, IsRemoved: true, ExpectedBytes: expectedBytes})
	case recordWaiterAdded:
		d.waiterAdded()
	case recordWaiterServed:
		d.waiterServed()
	case recordWaiterRemoved, recordWaiterDue, recordLockKept:
		d.waiterChanged(kind)
	default:
		d.change(kind)
	}
}

// plays reports whether what was read must change the state.
func (d *effectsReader) plays() bool { return d.changesState && !d.Failed }

// change reads a record of which clients get nothing.
func (d *effectsReader) change(kind byte) {
	s := d.store
	switch kind {
	case recordKeys:
		number, operations := d.Byte(), d.Sized()
		if number == keysSpace {
			d.operations = operations
			if d.peek != nil && !d.peek(operations) {
				d.Rest = nil
			}
		}
		if !d.failIf(int(number) >= len(recorders{}), errEffectsNumber) && d.plays() {
			err := s.playOperations(number, operations)
			d.failIf(err != nil, err)
		}
	case recordNumber:
		if number, value := d.Uvarint(), d.Uvarint(); d.plays() {
			d.failIf(!s.setNumber(number, value), errEffectsNumber)
		}
	case recordSwapped:
		if db, version := d.database(), d.Uvarint(); d.plays() {
			s.swapped = slices.Clone(s.swapped) // views share it
			s.swapped[db] = version
		}
	case recordIndexes:
		if names := d.strings(nil); d.plays() {
			var err error
			s.indexes, err = s.indexes.Reloaded(s.space, s.indexDB(), names)
			d.failIf(err != nil, err)
		}
	case recordScriptsFlushed:
		if d.plays() {
			s.observer.scriptsFlushed()
		}
	case recordAccess:
		key := access.Key{Hash: access.Hash(d.Uvarint()), ChangedMs: int64(d.Uvarint())}
		if idleSeconds, frequency := d.Varint(), d.Varint(); d.plays() {
			s.observer.restored(key, idleSeconds, frequency)
		}
	case recordChangeCount:
		if changes := d.Uvarint(); d.plays() {
			s.observer.changes += changes
		}
	default:
		d.failIf(true, errEffectsRecord)
	}
}

func (d *effectsReader) users() {
	s, changes := d.store, d.Sized()
	if d.peek != nil {
		return
	}
	users, err := acl.WithChanges(s.committedUsers, changes)
	if d.failIf(err != nil, err) {
		return
	}
	s.committedUsers = users
	if d.changesState {
		s.setUsers(users)
	}
	s.deliverUsers(users)
}

// events passes those of one write to the listener. Its reply has begun at replyStart in the buffer of the leader.
func (d *effectsReader) events(events []byte, replyStart int) {
	o := d.store.observer
	if o.listener == nil || d.peek != nil {
		return
	}
	isWhole := o.events.reader.each(events, d.operations, func(e *bufferedEvent) {
		isDamaged := d.failIf(!e.isMessage() && e.number >= d.databases, errEffectsNumber)
		if isDamaged || e.kind <= otherChange && !o.hearsChanges {
			return
		}
		isCounted := e.isMessage() && e.number > 0 && d.own != nil
		if receivers := o.pass(e, d.index, d.timeMs, isCounted); isCounted {
			d.counts = append(d.counts, countAt(e.number-replyStart, receivers))
		}
	})
	d.failIf(!isWhole, errEffectsRecord)
}

func (d *effectsReader) waiterAdded() {
	ws, w := d.store.waiters, d.waiterHead()
	w.claim.minIdleMs, w.claim.dueMs = int64(d.Uvarint()), int64(d.Uvarint())
	if !d.plays() {
		return
	}
	w.copyArguments() // it removes repeated keys
	isNewest := len(ws.all) == 0 || ws.all[len(ws.all)-1].since < w.since
	if !d.failIf(!isNewest || w.since == 0 || !slices.Contains(waitedKinds[:], w.kind), errEffectsWaiter) {
		ws.add(w)
	}
}

func (d *effectsReader) waiterServed() {
	since, dueMs, reply, undo := d.Uvarint(), int64(d.Uvarint()), d.Sized(), d.strings(nil)
	woken := Woken{Since: since}
	if len(undo) == 0 {
		woken.FinalReply = reply
	}
	d.woken = append(d.woken, woken)
	ws := d.store.waiters
	w := ws.find(since)
	if !d.plays() || d.failIf(w == nil || w.isServed() || len(reply) == 0, errEffectsWaiter) {
		return
	}
	d.store.room.take(len(reply) + bytesOf(undo))
	served := *w
	served.reply, served.claim.dueMs = bytes.Clone(reply), dueMs
	if len(undo) > 0 {
		served.undo = cloneAll(undo)
		spec, _ := registry.Commands.Resolve(served.undo)
		d.failIf(spec == nil || spec.Class != command.Write, errEffectsWaiter)
	}
	ws.serve(w, &served)
}

func (d *effectsReader) waiterChanged(kind byte) {
	ws, dueMs := d.store.waiters, int64(0)
	w := ws.find(d.Uvarint())
	if kind == recordWaiterDue {
		dueMs = int64(d.Uvarint())
	}
	switch {
	case !d.plays() || d.failIf(w == nil, errEffectsWaiter):
	case kind == recordWaiterRemoved:
		ws.remove(w)
	case kind == recordLockKept && w.releasesLock():
		ws.keepLock(string(w.reply))
	case kind == recordWaiterDue && w.claim.isOn && !w.isServed():
		ws.setDue(w, dueMs)
	default:
		d.failIf(true, errEffectsWaiter)
	}
}
