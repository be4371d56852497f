package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// edit is a change of one key. A command calls call.edit, changes the record, and ends with
// done or remove.
//
// Invariant: this is the only way for a command to change a key. So edit handles all consequences of a
// change.
//
// Several edits may be open at the same time. The value of one is valid until another one is
// done.
type edit struct {
	keyspace.Record // at first the old record; for a missing key it is empty except for Key
	call            *call
	db              int
	place           keyspace.Place
	existed         bool

	// For wake.
	servesAll bool         // a stream has a new entry, or replaces another value
	group     *streamGroup // its waiting clients may be served, or due earlier
}

// edit returns the record of a key for changing. It removes the key first if the key has
// expired. A hash may keep expired fields that the command does not name.
func (c *call) edit(key []byte) edit { return c.editIn(c.db, key) }

// editIn is edit in another database.
func (c *call) editIn(db int, key []byte) (e edit) {
	c.countKey(key)
	e.call, e.db = c, db
	e.place, _ = c.store.space.Find(db, key, &e.Record)
	e.begin(key)
	return e
}

// editKey is edit for a caller that replaces or removes the value without a look at it. It never waits for a cold one.
func (c *call) editKey(key []byte) (e edit) {
	c.countKey(key)
	e.call, e.db = c, c.db
	e.place, _ = c.store.space.Peek(c.db, key, &e.Record)
	e.begin(key)
	return e
}

// begin removes what has expired of the record that was found.
func (e *edit) begin(key []byte) {
	c, db := e.call, e.db
	if e.Items != nil || e.Long != nil {
		c.store.edited.add(e.place)
	}
	if e.Exists() && e.Expired(c.store.expiryCutoff()) {
		c.store.expireKey(db, e.place, key)
		e.Record = keyspace.Record{}
	}
	// More fields may have expired than one entry removes.
	if c.hasExpiredFields(&e.Record) {
		e.Key, e.existed = key, true
		e.expireFields()
		e.Record = keyspace.Record{}
		c.store.space.Get(db, e.place, key, &e.Record)
	}
	e.existed = e.Exists()
	if e.existed {
		c.store.observer.accessed(db, key)
	}
	e.Key = key // the key of the found record points into the keyspace
}

// editString is edit for string commands. It refuses a key of another type.
func (c *call) editString(key []byte) (e edit) {
	e = c.edit(key)
	c.checkKind(&e.Record, keyspace.String)
	return e
}

// setString makes the record a string. done copies the value.
func (e *edit) setString(value []byte, encoding keyspace.Encoding) {
	e.Kind, e.Encoding, e.Short, e.Long, e.Items = keyspace.String, encoding, value, nil, nil
}

// write changes the string from offset at on. The string grows as needed. Zeros fill a gap
// before at.
func (e *edit) write(at int, b []byte) {
	e.Kind, e.Encoding = keyspace.String, keyspace.EncodingRaw
	e.call.store.space.Write(&e.Record, at, b)
	host := &e.call.store.host
	host.longestBytes = max(host.longestBytes, e.Len())
}

// setRecord copies everything from r except its name.
func (e *edit) setRecord(r *keyspace.Record) {
	key := e.Key
	e.Record = *r
	e.Key, e.servesAll = key, true
	e.call.store.noteLabels(e.db, key, r.Kind) // it may replace a value of the same kind
}

// moveTo removes the key and stores its value under the key of another edit. It emits both events after the change.
func (e *edit) moveTo(to edit, fromEvent, toEvent string) {
	r := e.Record
	r.Short = slices.Clone(r.Short) // its memory in the keyspace may be reused
	e.call.store.space.NoteMove(e.db, e.Key, &r)
	e.take()
	to.setRecord(&r)
	to.put(true)
	to.existed = false // for Redis it is a new key
	to.notifyNew()
	e.emit(fromEvent)
	to.emit(toEvent)
}

// done stores the changed record with a new version, and emits the event (events.go). It removes an empty collection.
func (e *edit) done(event string) { e.doneIf(true, event) }

// doneIf is done if changed is true. Otherwise it emits no event, and the key keeps its version: for WATCH the key has
// not changed, even if its encoding has.
func (e *edit) doneIf(changed bool, event string) {
	isLeft := e.put(changed)
	if changed {
		e.notifyNew()
		e.emit(event)
		if !isLeft {
			e.emit("del")
		}
	}
}

// doneUnwatched is done for a change that WATCH ignores.
func (e *edit) doneUnwatched(event string) {
	e.put(false)
	e.emit(event)
}

// put stores the record in the keyspace. If it is an empty collection, put removes the key and
// returns false.
func (e *edit) put(newVersion bool) (isLeft bool) {
	if e.Items != nil && e.Items.Len() == 0 {
		e.take()
		return false
	}
	if newVersion {
		e.Version = e.call.version
	}
	e.store()
	e.call.store.dataChanged()
	e.wake()
	return true
}

// store puts the record into the keyspace, and counts what that costs. All changes within a command must pass here.
func (e *edit) store() {
	bytes := len(e.Key) + len(e.Short)
	e.checkName()
	e.call.store.meter.Count(recordWriteSteps+2*bytes/copiedBytes, bytes)
	e.call.store.putKey(e.db, e.place, &e.Record)
}

// checkName refuses a new key that nobody could delete on a full node.
func (e *edit) checkName() {
	s := e.call.store
	mayBeTooLong := len(e.Key) > longBytes && !e.existed && s.followsPlan()
	if mayBeTooLong && int64(len(e.Key)) > s.settings.leastPlan().MaxKeyNameBytes() {
		panic(overLimit(resp.ErrKeyNameTooLong))
	}
}

// wake records the waiting clients that the change may serve. Most changes of a stream can serve
// nobody: each read of a group is a change.
func (e *edit) wake() {
	switch ws := e.call.store.waiters; {
	case e.Kind != keyspace.Stream || e.servesAll:
		ws.keyChanged(e.db, e.Key)
	case e.group != nil:
		ws.groupChanged(e.db, e.Key, string(e.group.name))
	}
}

// take removes the key from the keyspace, if it existed.
func (e *edit) take() {
	if e.existed {
		e.call.store.dataChanged()
		e.call.store.removeKey(e.db, e.place, e.Key)
		e.call.store.waiters.keyChanged(e.db, e.Key)
	}
}

// remove removes the key, if it existed, and emits the event del.
func (e *edit) remove() { e.removeAs("del") }

// removeAs is remove with another event.
func (e *edit) removeAs(event string) {
	if e.existed {
		e.take()
		e.call.propagate("DEL", e.Key)
		e.emit(event)
	}
}

// setString sets the value of a key. expireAt 0 means that the key never expires.
func (c *call) setString(key, value []byte, expireAt int64) {
	c.countKey(key)
	e := edit{call: c, db: c.db, place: c.store.space.PlaceIn(c.db, key)}
	c.store.observer.replaced(c.db, key)
	e.Key, e.ExpireAt = key, expireAt
	e.setString(value, keyspace.EncodingAuto)
	e.existed = c.store.notifies(classNew) && c.store.has(c.db, key) // only the notification needs it
	e.doneSet("set")
	if expireAt != 0 {
		e.emit("expire")
	}
}

// doneSet is done for a string that was completely replaced.
func (e *edit) doneSet(event string) {
	if e.ExpireAt == 0 {
		e.call.propagate("SET", e.Key, &e.Record)
	} else {
		e.call.propagate("SET", e.Key, &e.Record, "PXAT", e.call.store.dateOf(e.ExpireAt))
	}
	e.done(event)
}

// delete removes a key and reports whether it existed.
func (c *call) delete(key []byte) bool {
	e := c.editKey(key)
	e.remove()
	return e.existed
}
