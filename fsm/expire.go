package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
)

// The removal of expired keys and fields is background work. So a million keys with the same expiry do not block other
// commands. NextExpiry reports that more of them remain, and the leader then adds entries without commands.

// expiryCutoff returns the log time up to which keys and fields have expired. With the setting import-mode
// another server decides what expires, so nothing expires here.
func (s *state) expiryCutoff() int64 {
	if s.settings[importMode] != 0 {
		return 0
	}
	return s.now
}

// hasExpired reports whether expired keys or fields wait for their removal.
func (s *state) hasExpired() bool { return s.space.SoonestMs() < s.expiryCutoff() }

// FieldExpiryPauseEntry returns the log entry that pauses the expiry and the eviction of fields (1), or continues them
// (0). Both write cold pages again, so the leader pauses them while the disks have no room for that. Commands do not
// see expired keys or fields in either case.
func FieldExpiryPauseEntry(isPaused int64) []byte { return limitEntry(fieldExpiryPaused, isPaused) }

// IsFieldExpiryPaused returns what FieldExpiryPauseEntry has set.
func (s *executor) IsFieldExpiryPaused() bool { return s.settings[fieldExpiryPaused] != 0 }

// canExpire reports whether expireSoonest may be called.
func (s *executor) canExpire() bool {
	if !s.hasExpired() || !s.IsFieldExpiryPaused() {
		return s.hasExpired()
	}
	_, _, r, _ := s.space.Soonest()
	return r.Expired(s.expiryCutoff())
}

// expireFirst is the expiry at the beginning of an entry.
func (s *executor) expireFirst(entry []byte) {
	if !s.hasExpired() {
		return
	}
	j := s.beginJob()
	s.expireWhile(j.goesOn)
	if s.hasExpired() && !HasCommands(entry) {
		s.expireBehindFields(j)
		s.wakeExpiredLocks()
	}
}

// expireForWrites is the work of the entry's writes, so it needs no time of the budget. While they have added data, it
// removes a key or field for each of their arguments. So expiry keeps up with any rate of writes.
func (s *executor) expireForWrites() {
	j, left := s.beginJob(), s.quota.arguments
	s.expireWhile(func() bool {
		left--
		return left >= 0 && s.hasGrown() && j.hasRoom()
	})
}

// expireWhile removes expired keys and fields of hashes, in the order of their expiry.
func (s *executor) expireWhile(goesOn func() bool) {
	s.withoutLimits(func() {
		for goesOn() && s.canExpire() {
			s.expireSoonest(goesOn)
			s.unindexRemoved()
		}
	})
}

// expireBehindFields finds the keys that have expired after a field whose expiry is paused. Their removal writes no
// page, and may be what ends the pause. It begins at a random key, because one entry may not get through all.
func (s *executor) expireBehindFields(j job) {
	if s.canExpire() {
		return
	}
	db, position := s.samplePosition(&seeds{mix(s.entry.seed)}, s.space.Len)
	s.withoutLimits(func() {
		for left := s.sumOfDatabases(s.space.Len); j.goesOn() && left > 0; left-- {
			for position >= s.space.Len(db) {
				db, position = (db+1)%s.databases(), 0
			}
			if r := s.space.At(db, position); r.Expired(s.expiryCutoff()) {
				s.expireKey(db, s.space.Place(r.Key), r.Key)
				s.unindexRemoved()
			} else {
				position++
			}
		}
	})
}

// expireSoonest removes the key that has expired first, or fields as expireFields does.
func (s *executor) expireSoonest(goesOn func() bool) {
	if db, place, r, _ := s.space.Soonest(); r.Expired(s.expiryCutoff()) {
		s.expireKey(db, place, r.Key)
	} else {
		s.expireFields(db, place, &r, s.expiryCutoff(), goesOn)
	}
}

// wakeExpiredLocks lets clients get the locks that have expired behind many other keys.
func (s *executor) wakeExpiredLocks() {
	for _, w := range s.waiters.all {
		if w.kind != keyspace.String || w.isServed() {
			continue
		}
		var r keyspace.Record
		db, key := w.command.DB, w.keys[0]
		if _, found := s.space.Peek(db, key, &r); found && r.Expired(s.now) {
			s.waiters.keyChanged(db, key)
		}
	}
}

// expireKeys removes those keys and fields that are due and that the command may read. For the
// command itself they do not exist any more. But another server that repeats the command must
// remove them first.
func (c *call) expireKeys() {
	c.store.askForKeyLists(c.args)
	keys, err := c.spec.Keys(c.args)
	if err != nil {
		return
	}
	for _, key := range keys {
		c.editKey(key)
	}
}

// expireKey removes an expired key.
func (s *executor) expireKey(db int, place keyspace.Place, key []byte) {
	s.dropKey(db, place, key, "expired")
	s.expired++
}

// dropKey removes a key without a command of a client.
func (s *executor) dropKey(db int, place keyspace.Place, key []byte, event string) {
	// The event comes before the removal, because key may point into the keyspace.
	s.emitRemoval([][]byte{[]byte("DEL"), key}, db, event, key)
	s.waiters.keyChanged(db, key)
	s.removeKey(db, place, key)
}

// emitRemoval emits the event of an expiry or eviction, with its propagated command.
func (s *executor) emitRemoval(propagated [][]byte, db int, event string, key []byte) {
	if s.isTooLongForEvent(key, propagated) {
		s.observer.loseEvents()
	}
	s.observer.countChanges(1)
	s.observer.changedBy(propagated, db, event, key, false)
}

// isTooLongForEvent reports whether the plan has no room for the event of a removal. That happens with names from a
// time with more memory. Expiry and eviction cannot be refused, so the event is dropped.
func (s *state) isTooLongForEvent(key []byte, propagated [][]byte) bool {
	bytes := int64(max(len(key), bytesOf(propagated)))
	if bytes < longBytes || !s.followsPlan() {
		return false
	}
	return int64(len(key)) > s.settings.leastPlan().MaxKeyNameBytes() || bytes > s.plan().MaxCommandBytes()
}

// expireFields removes the first field of a hash that expires before beforeMs, and more of them while goesOn agrees.
// With the last field, it removes the key. After the call, the record is invalid.
func (s *executor) expireFields(db int, place keyspace.Place, r *keyspace.Record, beforeMs int64, goesOn func() bool) {
	if r.Kind == keyspace.Stream {
		s.expireIIDs(db, place, r, beforeMs, goesOn)
		return
	}
	items := s.space.EditItems(r, keyspace.Hash)
	var names [][]byte
	for leftBytes, hasMore := maxBatchBytes, true; hasMore; {
		name := items.Soonest().Key
		items.Remove(name)
		names = append(names, name)
		leftBytes -= len(name) + pageBytes // the job sees the rewritten leaves only after the edit
		hasMore = leftBytes > 0 && items.SoonestMs() < beforeMs && goesOn()
	}
	s.emitExpiredFields(db, r.Key, names)
	if r.Items.Len() == 0 {
		s.emitRemoval(nil, db, "del", r.Key)
		s.removeKey(db, place, r.Key)
	} else {
		r.Version = s.nextVersion()
		s.putKey(db, place, r)
	}
}

// onlyOne is an argument for expireFields.
func onlyOne() bool { return false }

func (s *executor) emitExpiredFields(db int, key []byte, names [][]byte) {
	s.emitRemoval(append([][]byte{[]byte("HDEL"), key}, names...), db, "hexpired", key)
}

// expireFields removes those expired fields of a hash that the command could notice. The others may be millions, and
// stay for later entries. After the call, the record is invalid.
func (e *edit) expireFields() {
	switch c, s := e.call, e.call.store; {
	case !c.hasLiveField(&e.Record):
		s.emitRemoval([][]byte{[]byte("DEL"), e.Key}, e.db, "hexpired", e.Key)
		s.emitRemoval(nil, e.db, "del", e.Key)
		s.removeKey(e.db, e.place, e.Key)
	case c.spec.Categories&command.CategoryHash != 0:
		e.expireFieldsAmong(c.args[2:]) // it does no harm if a value or an option is also the name of a field
	}
}

// expireFieldsAmong is for a hash that has a live field.
func (e *edit) expireFieldsAmong(names [][]byte) {
	s := e.call.store
	var expired [][]byte
	var field keyspace.Record
	for _, name := range names {
		items := s.space.Items(&e.Record)
		if items.Get(name, &field) && field.Expired(s.expiryCutoff()) {
			s.space.EditItems(&e.Record, keyspace.Hash).Remove(name)
			expired = append(expired, name)
		}
	}
	if len(expired) > 0 {
		s.emitExpiredFields(e.db, e.Key, expired)
		e.Version = s.nextVersion()
		e.store()
	}
}

// NextExpiry returns the log time in ms at which an entry is needed even if no client writes: for
// nextRemoval, for a backfill, for nextDrop, or for a waiting client that is due. ok is false if there is no such time.
func (s *executor) NextExpiry() (ms int64, ok bool) {
	ms, ok = s.nextRemoval()
	if backfillMs, fills := s.nextBackfill(); fills && (!ok || backfillMs < ms) {
		ms, ok = backfillMs, true
	}
	if dropMs, drops := s.nextDrop(); drops && (!ok || dropMs < ms) {
		ms, ok = dropMs, true
	}
	if dueMs := s.waiters.nextDueMs(); dueMs != 0 && (!ok || dueMs < ms) {
		return dueMs, true
	}
	return ms, ok
}

// nextRemoval returns the log time in ms at which the next key expires. With import-mode it returns the end of the
// mode. ok is false if nothing is due at any time. It visits each database.
func (s *executor) nextRemoval() (ms int64, ok bool) {
	if s.settings[importMode] != 0 {
		return s.importEnd()
	}
	at := s.space.SoonestMs()
	if at == math.MaxInt64 {
		return at, false // an expiry at the highest time is never reached
	}
	return at + 1, true
}
