package fsm

import (
	"bytes"

	"redoubt/resp"
)

// The generic commands: those that work on keys of every type.

// del implements DEL and UNLINK. The garbage collector frees large values in the background anyway.
func del(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.delete(key) {
			n++
		}
	}
	c.int(n)
}

// exists counts a key once for each time it is named. It also implements TOUCH: there is no access
// time to update, see objectIdleTime.
func exists(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.lookup(key).Exists() {
			n++
		}
	}
	c.int(n)
}

func typeOf(c *call) {
	c.simple(c.lookup(c.args[1]).Kind.String())
}

func rename(c *call) {
	c.rename(true)
	c.ok()
}

func renameNX(c *call) { c.bool(c.rename(false)) }

// rename moves a value with its expiry to another key, and reports whether it did.
func (c *call) rename(replace bool) bool {
	from := c.edit(c.args[1])
	c.refuseIf(!from.existed, resp.ErrNoSuchKey)
	to := c.edit(c.args[2])
	if bytes.Equal(from.Key, to.Key) || to.existed && !replace {
		return false
	}
	from.moveTo(to, "rename_from", "rename_to")
	return true
}

// copyKey copies a value with its expiry, within a database or to another one.
func copyKey(c *call) {
	from, to := c.args[1], c.args[2]
	source, destination, replace := c.db, c.db, false
	for args := c.from(3); len(args) > 0; {
		switch {
		case args.option("replace", 0):
			replace = true
		case args.option("db", 1):
			destination = c.databaseNumber(args.next())
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	c.refuseIf(source == destination && bytes.Equal(from, to), resp.ErrSameObject)
	r := c.lookup(from)
	if !r.Exists() {
		c.int(0)
		return
	}
	// The copy shares memory with its source, but only until a node loads a snapshot.
	size := int(c.store.space.RecordBytes(source, c.store.space.Place(from), from))
	c.store.meter.Count(2*r.CopyBytes()/copiedBytes, size)
	if destination != source { // a node that reports changes serializes the value
		c.count(size / hashedBytes)
	}
	r = c.store.space.Copy(&r)
	e := c.editIn(destination, to)
	if e.existed && !replace {
		c.int(0)
		return
	}
	e.setRecord(&r)
	e.existed = false // for Redis it is a new key
	if destination != source {
		c.outcomeValue(to, &r) // a plain command runs in the database of its key
	}
	e.done("copy_to")
	c.int(1)
}

// move moves a key to another database, if that database does not have the key.
func move(c *call) {
	key := c.args[1]
	destination := c.databaseNumber(c.args[2])
	c.refuseIf(c.db == destination, resp.ErrSameObject)
	to, from := c.editIn(destination, key), c.edit(key)
	if !from.existed || to.existed {
		c.int(0)
		return
	}
	from.moveTo(to, "move_from", "move_to")
	c.int(1)
}

// databaseNumber parses the number of a database.
func (c *call) databaseNumber(arg []byte) int {
	n := c.integer(arg)
	if n != int64(int32(n)) {
		c.refuse(resp.OutOfRange(-1<<31, 1<<31-1))
	}
	c.refuseIf(!c.isDatabase(n), resp.ErrDBIndex)
	return int(n)
}

func (c *call) isDatabase(n int64) bool { return n >= 0 && n < int64(c.store.databases()) }
