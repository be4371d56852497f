package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/search/index"
	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
)

// RoundOptions say what an entry of effects contains.
type RoundOptions struct {
	// Boot is Origin.Boot of this process. The replies of its batches stay out of the entry, because it has them.
	Boot uint64
	// HasCommands: each change has its Change.Command, for a feed. That makes the entry about twice as long.
	HasCommands bool

	// IsLate: the batch has waited so long that its client may have left. So its writes are postponed.
	IsLate bool
	Disk   DiskRoom
}

// round collects an entry of effects.
type round struct {
	RoundOptions
	index           uint64
	writes, flushes int // that were executed
	entry           []byte
	spaces          recorders
	ahead           *ahead
	open            *openRound

	// What the entry says about these parts of the state so far.
	numbers  numbers
	settings Settings
	swapped  []uint64
	users    *acl.Users
	indexes  *index.Catalog

	// Of its batch.
	hasOrigin, hasReplies bool
	counted               []countedReply
	countedBefore         int // by the writes before the newest one
}

// countedReply is the place in a reply of this node that must get the number of receivers of a message.
type countedReply struct {
	end     int
	settled *Settled // whose reply it is; nil: it is in Result.Replies
}

// BeginRound makes the next call of Apply, Replay or ApplyBatch an entry of effects. That call must have the same
// index. The Listener gets nothing of it before Commit, and its Result is not final until then.
func (s *Store) BeginRound(index uint64, o RoundOptions) {
	if index <= s.index {
		panic(fmt.Sprintf("fsm: round %d after entry %d", index, s.index))
	}
	if s.idleRound == nil {
		s.idleRound = new(round)
	}
	if s.OpenRounds() == 0 {
		s.committedUsers = s.users
	}
	r := s.idleRound
	r.ahead, r.open = &s.ahead, s.openRound(index)
	r.RoundOptions, r.index, r.writes, r.flushes, r.countedBefore = o, index, 0, 0, 0
	r.entry = append(r.entry[:0], make([]byte, effectsHeaderLength)...)
	r.numbers, r.settings, r.swapped, r.indexes = s.numbers(), s.settings, s.swapped, s.indexes
	r.users, s.waiters.round = s.users, r
	s.observer.round, s.disk = r, o.Disk
	s.observer.recordSpaces()
}

// recordSpaces is also called for new spaces.
func (o *observer) recordSpaces() {
	if o.round == nil {
		return
	}
	for i, space := range o.state.spaces() {
		space.Record(&o.round.spaces[i])
	}
}

// EndRound returns the entry of effects. The round stays open until Commit or UndoRound.
func (s *Store) EndRound() (entry []byte) {
	r := s.observer.round
	entry = r.entry
	if changes := s.observer.changes - r.open.changes; changes > 0 {
		entry = binary.AppendUvarint(append(entry, recordChangeCount), changes)
	}
	entry[0] = effectsVersion
	entry[flagsOffset] = flagIf(r.HasCommands, hasCommandsFlag) | flagIf(r.writes > 0, hasWritesFlag) |
		flagIf(r.writes > 0 && r.writes == r.flushes, isFlushFlag)
	binary.LittleEndian.PutUint64(entry[timeOffset:], uint64(s.Date()))
	binary.LittleEndian.PutUint64(entry[hashOffset:], s.Hash())
	binary.LittleEndian.PutUint64(entry[lastVersionOffset:], s.version)
	for _, space := range s.spaces() {
		space.Record(nil)
	}
	for i, space := range r.open.before.spaces() {
		space.Record(nil)
		space.EndChanges(&r.open.undos[i])
	}
	s.index = r.index
	s.waiters.round, s.waiters.woken = nil, s.waiters.woken[:0] // Commit finds them in the entry
	s.observer.round, r.users, r.indexes, r.counted = nil, nil, nil, nil
	if cap(entry) > askStepBytes {
		r.entry = nil
		return entry
	}
	r.entry = entry // nobody knows the length in advance, and a growing entry would leave three times as much garbage
	return bytes.Clone(entry)
}

// recordBatch is called before the first write. Nobody waits for an entry without an origin.
func (s *Store) recordBatch(r *round) {
	s.recordNumbers(r)
	s.recordPart(r, 0)
	o := s.entry.origin
	r.hasOrigin = o != Origin{}
	r.hasReplies = r.hasOrigin && o.Boot != r.Boot
	if !r.hasOrigin {
		return
	}
	flags := flagIf(r.hasReplies, batchHasReplies) | flagIf(s.quota.lacksPredecessor, batchLacksPredecessor)
	SetOrigin(r.entry, o)
	r.entry = wire.AppendSized(append(r.entry, recordBatch, flags), s.refusal)
}

// recordWrite is called after a write whose reply begins at start. Only a Gone runs after a postponed write, and its
// client repeats it anyway.
func (s *Store) recordWrite(r *round, c *Command, dst []byte, start int) {
	r.countedBefore, r.writes = len(r.counted), r.writes+1
	if (c.Spec == nil || c.Spec.Frees >= command.Rest) && c.frees() >= command.Rest {
		r.flushes++
	}
	s.recordPart(r, start)
	if r.hasReplies && s.postponed == 0 {
		if s.stopwatch != nil {
			r.recordTiming(s.stopwatch.timingOf(c))
		}
		r.entry = wire.AppendSized(append(r.entry, recordReply), dst[start:])
	}
}

// recordTiming lets the node of a client show its write in SLOWLOG and MONITOR.
func (r *round) recordTiming(t timing) {
	for _, slow := range t.slow {
		r.entry = appendUvarints(append(r.entry, recordSlow), uint64(slow.number), uint64(slow.tookNs))
	}
	for number, called := range t.scripts {
		for _, c := range called {
			r.entry = appendUvarints(append(r.entry, recordScripted), uint64(number), uint64(c.DB))
			r.entry = appendStrings(r.entry, c.Args)
		}
	}
}

// recordBatchEnd is called after all that an entry of commands does.
func (s *Store) recordBatchEnd(r *round) {
	s.recordNumbers(r)
	s.recordPart(r, 0)
	if !r.hasOrigin {
		return
	}
	flags := flagIf(s.quota.stopsSuccessors, batchStopsSuccessors)
	w := s.wait
	if w == nil || w.Since == 0 { // a read waits only on its own node
		r.entry = append(r.entry, recordBatchEnd, flags)
		return
	}
	flags |= batchWaits | flagIf(w.IsTimed, batchWaitIsTimed)
	r.entry = appendUvarints(append(r.entry, recordBatchEnd, flags), w.Since, uint64(w.TimeoutMs))
}

// recordNumbers must precede recordPart, because a new secret replaces the spaces.
func (s *Store) recordNumbers(r *round) {
	if now := s.numbers(); now != r.numbers {
		if s.secret != r.open.before.secret || s.aheadMs != r.open.before.aheadMs {
			s.observer.wroteAll()
		}
		r.entry, r.numbers = appendChangedNumbers(r.entry, 0, r.numbers[:], now[:]), now
	}
}

// recordPart appends all else that has happened since its last call.
// The reply of that write begins at replyStart.
func (s *Store) recordPart(r *round, replyStart int) {
	if s.settings != r.settings {
		s.observer.wroteAll()
		r.entry = appendChangedNumbers(r.entry, firstSettingNumber, r.settings[:], s.settings[:])
		r.settings = s.settings
	}
	if &s.swapped[0] != &r.swapped[0] {
		for db, version := range s.swapped {
			if version != r.swapped[db] {
				r.entry = appendUvarints(append(r.entry, recordSwapped), uint64(db), version)
			}
		}
		r.swapped = s.swapped
	}
	if s.users != r.users {
		s.observer.wroteAll()
		r.entry, r.users = wire.AppendSized(append(r.entry, recordUsers), s.users.AppendChanges(nil, r.users)), s.users
	}
	var ofKeys []byte
	for i := range r.spaces {
		if r.spaces[i].IsEmpty() {
			continue
		}
		bytes := r.spaces[i].Len()
		if bytes > 0 {
			r.entry = binary.AppendUvarint(append(r.entry, recordKeys, byte(i)), uint64(bytes))
		}
		r.entry = r.spaces[i].AppendTo(r.entry)
		if i == keysSpace {
			ofKeys = r.entry[len(r.entry)-bytes:]
		}
	}
	if s.indexes != r.indexes {
		r.entry, r.indexes = appendStrings(append(r.entry, recordIndexes), s.indexes.ChangedNames(r.indexes)), s.indexes
	}
	if events := &s.observer.events; events.mark() != (eventsMark{}) {
		r.recordEvents(events, ofKeys, replyStart)
		events.empty()
	}
}

func appendChangedNumbers(dst []byte, first int, before, now []uint64) []byte {
	for i, value := range now {
		if value != before[i] {
			dst = appendUvarints(append(dst, recordNumber), uint64(first+i), value)
		}
	}
	return dst
}

// recordEvents appends those of one write. operations are its operations on keys.
func (r *round) recordEvents(events *eventBuffer, operations []byte, replyStart int) {
	switch {
	case events.areLost:
		r.entry = append(r.entry, recordEventsLost)
		return
	case events.hasMessages:
		r.entry = binary.AppendUvarint(append(r.entry, recordEvents), uint64(replyStart))
		events.each(operations, func(e *bufferedEvent) {
			if e.isMessage() && e.number > 0 && !r.hasReplies {
				r.counted = append(r.counted, countedReply{end: e.number})
			}
		})
	default:
		r.entry = append(r.entry, recordChanges)
	}
	r.entry = bigbytes.Grow(binary.AppendUvarint(r.entry, uint64(events.bytes)), events.bytes)
	for _, b := range events.blocks {
		r.entry = bigbytes.Append(r.entry, b)
	}
}

// settleCounted is called when the reply of the newest write has become that of d.
func (r *round) settleCounted(d *Settled) {
	for i := r.countedBefore; i < len(r.counted); i++ {
		r.counted[i].settled = d
	}
}

func (r *round) recordAccess(k access.Key, idleSeconds, frequency int64) {
	r.entry = appendUvarints(append(r.entry, recordAccess), uint64(k.Hash), uint64(k.ChangedMs))
	r.entry = binary.AppendVarint(binary.AppendVarint(r.entry, idleSeconds), frequency)
}

// No undo of a command restores the waiters. So their changes go to the entry at once. The round may be nil.

func (r *round) recordAdded(w *waiter) {
	if r != nil {
		r.open.waiters = append(r.open.waiters, oldWaiter{since: w.since})
		r.entry = w.appendHead(append(r.entry, recordWaiterAdded))
		r.entry = appendUvarints(r.entry, uint64(w.claim.minIdleMs), uint64(w.claim.dueMs))
	}
}

func (r *round) recordServed(old, served *waiter) {
	if r != nil {
		r.recordChange(recordWaiterServed, old, uint64(served.claim.dueMs))
		r.entry = appendStrings(wire.AppendSized(r.entry, served.reply), served.undo)
	}
}

// recordChange takes the waiter as it was before.
func (r *round) recordChange(kind byte, old *waiter, numbers ...uint64) {
	if r != nil {
		r.open.waiters = append(r.open.waiters, oldWaiter{old.since, old})
		r.entry = appendUvarints(binary.AppendUvarint(append(r.entry, kind), old.since), numbers...)
	}
}

func (r *round) recordWoken(since uint64, expectedBytes int64) {
	if r != nil {
		r.entry = appendUvarints(append(r.entry, recordWoken), since, uint64(expectedBytes))
	}
}
