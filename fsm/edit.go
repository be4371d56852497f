package fsm

import (
	"math"
	"slices"

	"redoubt/fsm/keyspace"
)

// edit is a change of one key. A command calls call.edit, changes the record, and ends with
// done or remove.
//
// Invariant: this is the only way to change a key. So edit handles all consequences of a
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
}

// edit returns the record of a key for changing. It removes the key first if the key has
// expired.
func (c *call) edit(key []byte) edit { return c.editIn(c.db, key) }

// editIn is edit in another database.
func (c *call) editIn(db int, key []byte) (e edit) {
	c.countKey(key)
	space := c.store.space
	e.call, e.db = c, db
	e.place, e.existed = space.Find(db, key, &e.Record)
	if e.existed && e.Expired(c.store.expiryCutoff()) {
		c.store.expireKey(db, e.place, key)
		e.Record = keyspace.Record{}
	}
	// More fields may have expired than one entry removes.
	if e.Items != nil && e.Items.SoonestMs() < c.store.expiryCutoff() {
		c.store.expireFields(db, e.place, &e.Record, c.store.expiryCutoff(), math.MaxInt)
		e.Record = keyspace.Record{}
		space.Get(db, e.place, key, &e.Record)
	}
	e.existed = e.Exists()
	e.Key = key // the key of the found record points into the keyspace
	return e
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
}

// setRecord copies everything from r except its name.
func (e *edit) setRecord(r *keyspace.Record) {
	key := e.Key
	e.Record = *r
	e.Key = key
}

// moveTo removes the key and stores its value under the key of another edit. It reports both
// events after the change.
func (e *edit) moveTo(to edit, fromEvent, toEvent string) {
	r := e.Record
	r.Short = slices.Clone(r.Short) // its memory in the keyspace may be reused
	e.take()
	to.setRecord(&r)
	to.put(true)
	to.existed = false // for Redis it is a new key
	to.notifyNew()
	e.report(fromEvent)
	to.report(toEvent)
}

// done stores the changed record with a new version, and reports the event (events.go). It
// removes an empty collection.
func (e *edit) done(event string) { e.doneIf(true, event) }

// doneIf is done if changed is true. Otherwise it reports nothing, and the key keeps its
// version: for WATCH the key has not changed, even if its encoding has.
func (e *edit) doneIf(changed bool, event string) {
	isLeft := e.put(changed)
	if changed {
		e.notifyNew()
		e.report(event)
		if !isLeft {
			e.report("del")
		}
	}
}

// doneUnwatched is done for a change that WATCH ignores.
func (e *edit) doneUnwatched(event string) {
	e.put(false)
	e.report(event)
}

// put stores the record in the keyspace. If it is an empty collection, put removes the key and
// returns false.
func (e *edit) put(newVersion bool) (isLeft bool) {
	if e.Items != nil && e.Items.Len() == 0 {
		e.take()
		return false
	}
	e.call.count(changeSteps)
	e.call.countMemory(len(e.Key) + len(e.Short))
	if newVersion {
		e.Version = e.call.version
	}
	e.call.store.dataChanged()
	e.call.store.space.Put(e.db, e.place, &e.Record)
	e.call.store.waiters.keyChanged(e.db, e.Key)
	return true
}

// take removes the key from the keyspace, if it existed.
func (e *edit) take() {
	if e.existed {
		e.call.store.dataChanged()
		e.call.store.space.Remove(e.db, e.place, e.Key)
		e.call.store.waiters.keyChanged(e.db, e.Key)
	}
}

// remove removes the key, if it existed, and reports the event del.
func (e *edit) remove() {
	if e.existed {
		e.take()
		e.call.outcome("DEL", e.Key)
		e.report("del")
	}
}

// setString sets the value of a key. expireAt 0 means that the key never expires.
func (c *call) setString(key, value []byte, expireAt int64) {
	c.countKey(key)
	e := edit{call: c, db: c.db, place: c.store.space.PlaceIn(c.db, key)}
	e.Key, e.ExpireAt = key, expireAt
	e.setString(value, keyspace.EncodingAuto)
	e.existed = c.store.notifies(classNew) && c.store.has(c.db, e.place, key) // only the notification needs it
	e.doneSet("set")
	if expireAt != 0 {
		e.report("expire")
	}
}

// doneSet is done for a string that was completely replaced.
func (e *edit) doneSet(event string) {
	if e.ExpireAt == 0 {
		e.call.outcome("SET", e.Key, &e.Record)
	} else {
		e.call.outcome("SET", e.Key, &e.Record, "PXAT", e.call.store.dateOf(e.ExpireAt))
	}
	e.done(event)
}

// delete removes a key and reports whether it existed.
func (c *call) delete(key []byte) bool {
	e := c.edit(key)
	e.remove()
	return e.existed
}
