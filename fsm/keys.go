package fsm

import (
	"bytes"

	"redoubt/resp"
)

// The generic commands: those that work on keys of every type.

func del(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.delete(key) {
			n++
		}
	}
	c.int(n)
}

// unlink is the same as del: the garbage collector frees large values in the background anyway.
func unlink(c *call) { del(c) }

// exists counts a key once for each time it is named.
func exists(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.lookup(key).Exists() {
			n++
		}
	}
	c.int(n)
}

// touch does the same as exists. There is no access time to update, see objectIdleTime.
func touch(c *call) { exists(c) }

func typeOf(c *call) {
	c.simple(c.lookup(c.args[1]).Kind.String())
}

func rename(c *call) {
	if done := c.rename(false); done {
		c.ok()
	}
}

func renameNX(c *call) {
	if done := c.rename(true); done {
		c.int(1)
	}
}

// rename moves a value with its expiry to another key. If there is nothing to do, it replies
// and returns false.
func (c *call) rename(onlyNew bool) (done bool) {
	from, to := c.args[1], c.args[2]
	e := c.edit(from)
	if !e.existed {
		c.err(resp.ErrNoSuchKey)
		return false
	}
	target := c.edit(to)
	switch {
	case bytes.Equal(from, to):
		if onlyNew {
			c.int(0)
		} else {
			c.ok()
		}
		return false
	case onlyNew && target.existed:
		c.int(0)
		return false
	}
	e.moveTo(target, "rename_from", "rename_to")
	return true
}

// copyKey copies a value with its expiry, within a database or to another one.
func copyKey(c *call) {
	from, to := c.args[1], c.args[2]
	source, target, replace := c.db, c.db, false
	for i := 3; i < len(c.args); i++ {
		switch {
		case optionIs(c.args[i], "replace"):
			replace = true
		case optionIs(c.args[i], "db") && i+1 < len(c.args):
			i++
			db, ok := c.databaseNumber(c.args[i])
			if !ok {
				return
			}
			target = db
		default:
			c.err(resp.ErrSyntax)
			return
		}
	}
	if source == target && bytes.Equal(from, to) {
		c.err(resp.ErrSameObject)
		return
	}
	r := c.lookup(from)
	if !r.Exists() {
		c.int(0)
		return
	}
	// The copy shares memory with its source, but only until a node loads a snapshot.
	size := int(c.store.space.RecordBytes(source, c.store.space.Place(from), from))
	c.store.meter.Count(2*r.CopyBytes()/copiedBytes, size)
	if target != source { // a node that reports changes serializes the value
		c.count(size / hashedBytes)
	}
	r = c.store.space.Copy(&r)
	e := c.editIn(target, to)
	if e.existed && !replace {
		c.int(0)
		return
	}
	e.setRecord(&r)
	e.existed = false // for Redis it is a new key
	if target != source {
		c.outcomeValue(to, &r) // a plain command runs in the database of its key
	}
	e.done("copy_to")
	c.int(1)
}

// move moves a key to another database, if that database does not have the key.
func move(c *call) {
	key := c.args[1]
	target, ok := c.databaseNumber(c.args[2])
	if !ok {
		return
	}
	if c.db == target {
		c.err(resp.ErrSameObject)
		return
	}
	to, from := c.editIn(target, key), c.edit(key)
	if !from.existed || to.existed {
		c.int(0)
		return
	}
	from.moveTo(to, "move_from", "move_to")
	c.int(1)
}

// databaseNumber parses the number of a database. If ok is false, an error was replied.
func (c *call) databaseNumber(arg []byte) (db int, ok bool) {
	n, ok := parseInt(arg)
	switch {
	case !ok:
		c.err(resp.ErrNotInteger)
	case n != int64(int32(n)):
		c.err(resp.OutOfRange(-1<<31, 1<<31-1))
	case !c.isDatabase(n):
		c.err(resp.ErrDBIndex)
	default:
		return int(n), true
	}
	return 0, false
}

func (c *call) isDatabase(n int64) bool { return n >= 0 && n < int64(c.store.databases()) }
