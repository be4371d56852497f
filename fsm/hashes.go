package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The hash commands. A hash has fields, each with a value.

func hget(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Hash)
	c.field(&items, c.args[2])
}

func hmget(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Hash)
	c.array(len(c.args) - 2)
	for _, name := range c.args[2:] {
		c.field(&items, name)
	}
}

// field replies the value of a field, or null.
func (c *call) field(items *keyspace.Items, name []byte) {
	var r keyspace.Record
	if items.Get(name, &r) {
		c.string(&r)
	} else {
		c.null()
	}
}

func hexists(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Hash)
	c.bool(hasItem(&items, c.args[2]))
}

func hstrlen(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Hash)
	var r keyspace.Record
	items.Get(c.args[2], &r)
	c.int(int64(r.Len()))
}

func hlen(c *call) { c.length(keyspace.Hash) }

func hkeys(c *call)   { c.wholeHash(true, false) }
func hvals(c *call)   { c.wholeHash(false, true) }
func hgetall(c *call) { c.wholeHash(true, true) }

// wholeHash replies the names of all fields, their values, or both.
func (c *call) wholeHash(names, values bool) {
	items := c.lookupItems(c.args[1], keyspace.Hash)
	if names && values {
		c.mapHeader(items.Len())
	} else {
		c.array(items.Len())
	}
	items.Between(0, items.Len(), func(r *keyspace.Record) bool {
		if names {
			c.bulk(r.Key)
		}
		if values {
			c.string(r)
		}
		return true
	})
}

func hset(c *call) { c.int(c.setFields()) }

func hmset(c *call) {
	c.setFields()
	c.ok()
}

// setFields sets the fields among the arguments and returns how many are new.
func (c *call) setFields() (added int64) {
	fields := c.args[2:]
	c.refuseArityIf(len(fields)%2 != 0)
	e := c.editItems(c.args[1], keyspace.Hash)
	before := e.Items.Len()
	for i := 0; i < len(fields); i += 2 {
		c.setField(&e.Record, fields[i], fields[i+1])
	}
	added = int64(e.Items.Len() - before)
	e.done("hset")
	return added
}

// setField sets a field without an expiry.
func (c *call) setField(r *keyspace.Record, name, value []byte) { c.setFieldUntil(r, name, value, 0) }

func hsetnx(c *call) {
	e := c.editItems(c.args[1], keyspace.Hash)
	if hasItem(e.Items, c.args[2]) {
		c.int(0)
		return
	}
	c.setField(&e.Record, c.args[2], c.args[3])
	e.done("hset")
	c.int(1)
}

func hdel(c *call) {
	e := c.editItems(c.args[1], keyspace.Hash)
	removed := int64(0)
	for _, name := range c.args[2:] {
		if e.Items.Remove(name) {
			removed++
		}
	}
	if removed > 0 {
		e.done("hdel")
	}
	c.int(removed)
}

func hincrby(c *call) {
	by := c.integer(c.args[3])
	e := c.editItems(c.args[1], keyspace.Hash)
	var r keyspace.Record
	n := by
	if e.Items.Get(c.args[2], &r) {
		n = c.sum(c.integerOr(numberText(&r), resp.ErrHashNotInteger), by)
	}
	c.setFieldUntil(&e.Record, c.args[2], strconv.AppendInt(nil, n, 10), r.ExpireAt)
	e.done("hincrby")
	c.int(n)
}

func hincrbyfloat(c *call) {
	by := c.longDoubleOr(c.args[3], resp.ErrNotFloat)
	c.refuseIf(by.IsInf(), resp.ErrValueNaN)
	e := c.editItems(c.args[1], keyspace.Hash)
	var r keyspace.Record
	old := newLongDouble()
	if e.Items.Get(c.args[2], &r) {
		old = c.longDoubleOr(numberText(&r), resp.ErrHashNotFloat)
	}
	text := c.longDoubleSum(old, by)
	c.setFieldUntil(&e.Record, c.args[2], text, r.ExpireAt)
	if r.ExpireAt == 0 {
		c.outcome("HSET", e.Key, c.args[2], text)
	} else {
		c.outcome("HSETEX", e.Key, "KEEPTTL", "FIELDS", 1, c.args[2], text)
	}
	e.done("hincrbyfloat")
	c.bulk(text)
}

func hrandfield(c *call) {
	c.randomItems(keyspace.Hash, "WITHVALUES", func(r *keyspace.Record, pairs bool) {
		c.bulk(r.Key)
		if pairs {
			c.string(r)
		}
	})
}

// hasNoValues reports whether an HSCAN has the option NOVALUES. Each other option has one value.
func hasNoValues(args [][]byte) bool {
	for i := 3; i < len(args); i += 2 {
		if optionIs(args[i], "NOVALUES") {
			return true
		}
	}
	return false
}

func hscan(c *call) {
	hash := c.lookup(c.args[1])
	withValues := !hasNoValues(c.args)
	c.scanItems(&hash, keyspace.Hash, 1+countPresent(withValues), keyOf, func(r *keyspace.Record) {
		c.bulk(r.Key)
		if withValues {
			c.string(r)
		}
	})
}
