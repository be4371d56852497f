package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The set commands. Those that combine several sets are in sets_combine.go.

func sadd(c *call) {
	e := c.editItems(c.args[1], keyspace.Set)
	before := e.Items.Len()
	c.prepareSet(&e.Record, c.args[2:])
	for _, member := range c.args[2:] {
		c.addMember(&e.Record, member)
	}
	added := e.Items.Len() - before
	e.doneIf(added > 0, "sadd")
	c.int(int64(added))
}

func srem(c *call) { c.removeMembers(keyspace.Set, (*keyspace.Items).Remove) }

func smove(c *call) {
	member := c.args[3]
	from := c.editItems(c.args[1], keyspace.Set)
	if !from.existed { // then the other key may have any type
		c.bool(false)
		return
	}
	to := c.editItems(c.args[2], keyspace.Set)
	if !hasItem(from.Items, member) {
		c.bool(false)
		return
	}
	c.bool(true)
	if string(from.Key) == string(to.Key) {
		return
	}
	isNew := !hasItem(to.Items, member)
	from.Items.Remove(member)
	c.prepareSet(&to.Record, c.args[3:])
	c.addMember(&to.Record, member)
	c.outcome("SREM", from.Key, member)
	from.done("srem")
	c.outcome("SADD", to.Key, member)
	to.doneIf(isNew, "sadd")
}

// spop removes random members and replies them.
func spop(c *call) {
	count, isCounted := c.popCount()
	e := c.editItems(c.args[1], keyspace.Set)
	n := int(min(count, int64(e.Items.Len())))
	switch {
	case isCounted && n == e.Items.Len(): // all together, because there may be many
		c.members(e.Items)
		if e.existed {
			e.take()
			c.outcome("DEL", e.Key)
			e.report("spop")
			e.report("del")
		}
		return
	case isCounted:
		c.setHeader(n)
	case n == 0:
		c.null()
	}
	c.outcome("SREM", e.Key)
	for range n {
		r := e.Items.At(c.randomBelow(e.Items.Len()))
		c.bulk(r.Key)
		c.extendOutcome(r.Key)
		e.Items.Remove(r.Key)
	}
	e.doneIf(n > 0, "spop")
}

func scard(c *call) { c.length(keyspace.Set) }

func sismember(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Set)
	c.bool(hasItem(&items, c.args[2]))
}

func smismember(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Set)
	c.array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		c.bool(hasItem(&items, member))
	}
}

func smembers(c *call) {
	items := c.lookupItems(c.args[1], keyspace.Set)
	c.members(&items)
}

// members replies all members of a set.
func (c *call) members(items *keyspace.Items) {
	c.setHeader(items.Len())
	items.Between(0, items.Len(), func(r *keyspace.Record) bool {
		c.bulk(r.Key)
		return true
	})
}

func srandmember(c *call) {
	c.refuseIf(len(c.args) > 3, resp.ErrSyntax)
	c.randomItems(keyspace.Set, "", func(r *keyspace.Record, _ bool) { c.bulk(r.Key) })
}

func sscan(c *call) {
	set := c.lookup(c.args[1])
	c.scanItems(&set, keyspace.Set, 1, keyOf, func(r *keyspace.Record) { c.bulk(r.Key) })
}
