package fsm

import (
	"cmp"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The set commands.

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
	c.propagate("SREM", from.Key, member)
	from.done("srem")
	c.propagate("SADD", to.Key, member)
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
			c.propagate("DEL", e.Key)
			e.emit("spop")
			e.emit("del")
		}
		return
	case isCounted:
		c.setHeader(n)
	case n == 0:
		c.null()
	}
	c.propagate("SREM", e.Key)
	for range n {
		r := e.Items.At(c.randomBelow(e.Items.Len()))
		c.bulk(r.Key)
		c.extendPropagated(r.Key)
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

// Commands that combine several sets. The result is a separate set, so it can replace one of
// the sources.

func sinter(c *call)      { c.replyCombined((*call).intersect) }
func sinterstore(c *call) { c.storeCombined((*call).intersectToStore) }
func sunion(c *call)      { c.replyCombined((*call).unite) }
func sunionstore(c *call) { c.storeCombined((*call).unite) }
func sdiff(c *call)       { c.replyCombined((*call).subtract) }
func sdiffstore(c *call)  { c.storeCombined((*call).subtract) }

// setOperation combines sets and adds the members to result. It may change the order of sets.
type setOperation func(c *call, sets []keyspace.Items, result *newCollection)

func (c *call) replyCombined(combine setOperation) { c.members(c.combined(c.args[1:], combine).Items) }

func (c *call) storeCombined(combine setOperation) {
	c.storeItems(c.args[1], c.combined(c.args[2:], combine), c.spec.Name)
}

func (c *call) combined(keys [][]byte, combine setOperation) *keyspace.Record {
	sets, result := c.lookupSets(keys), c.newCollection(keyspace.Set)
	combine(c, sets, &result)
	return result.complete()
}

// lookupSets is lookupItems for several sets.
func (c *call) lookupSets(keys [][]byte) []keyspace.Items {
	c.allocate(len(keys) * openedBytes)
	sets := make([]keyspace.Items, len(keys))
	for i, key := range keys {
		sets[i] = c.lookupItems(key, keyspace.Set)
	}
	return sets
}

// intersect keeps the order of the smallest set, as Redis does.
func (c *call) intersect(sets []keyspace.Items, result *newCollection) {
	c.common(sets, func(member []byte) bool {
		c.appendMember(&result.Record, member)
		return true
	})
}

func (c *call) intersectToStore(sets []keyspace.Items, result *newCollection) {
	c.intersect(sets, result)
	c.preferIntset(result.complete())
}

// common calls visit for the members that all sets contain, until it returns false.
func (c *call) common(sets []keyspace.Items, visit func(member []byte) bool) {
	slices.SortFunc(sets, func(a, b keyspace.Items) int { return cmp.Compare(a.Len(), b.Len()) })
	if len(sets) == 1 {
		sets[0].Between(0, sets[0].Len(), func(r *keyspace.Record) bool { return visit(r.Key) })
		return
	}
	sets[0].Intersect(&sets[1], func(member []byte) bool { return c.find(sets[2:], member, false) || visit(member) })
}

// find reports whether at least one set contains the member or, if has is false, whether at
// least one set does not contain it.
func (c *call) find(sets []keyspace.Items, member []byte, has bool) bool {
	for i := range sets {
		c.count(1)
		if hasItem(&sets[i], member) == has {
			return true
		}
	}
	return false
}

func (c *call) unite(sets []keyspace.Items, result *newCollection) {
	for i := range sets {
		sets[i].Between(0, sets[i].Len(), func(r *keyspace.Record) bool {
			c.addTo(result, r.Key, 0)
			return true
		})
	}
}

// subtract uses one of two algorithms, as Redis does. It searches for each member of the first
// set in all others. Or, if the others are small, it copies the first set and removes their
// members.
func (c *call) subtract(sets []keyspace.Items, result *newCollection) {
	first, others := &sets[0], sets[1:]
	existing, members := 0, 0
	for i := range sets {
		existing += min(sets[i].Len(), 1)
		members += sets[i].Len()
	}
	if first.Len()*existing/2 <= members {
		first.Between(0, first.Len(), func(r *keyspace.Record) bool {
			if !c.find(others, r.Key, true) {
				c.addTo(result, r.Key, 0)
			}
			return true
		})
		return
	}
	c.unite(sets[:1], result)
	rest := result.complete().Items
	for i := range others {
		others[i].Between(0, others[i].Len(), func(r *keyspace.Record) bool {
			rest.Remove(r.Key)
			return true
		})
	}
}

// sintercard counts the members that SINTER would reply, up to a limit; 0 means no limit.
func sintercard(c *call) {
	numKeys, args := c.atLeast(1, c.args[1], resp.ErrNumKeys), c.from(2)
	c.refuseIf(numKeys > int64(len(args)), resp.ErrNumKeysTooMany)
	keys, args := args[:numKeys], args[numKeys:]
	n, limit := int64(0), int64(0)
	for len(args) > 0 {
		c.refuseIf(!args.option("limit", 1), resp.ErrSyntax)
		limit = c.atLeast(0, args.next(), resp.ErrLimitNegative)
	}
	c.common(c.lookupSets(keys), func([]byte) bool {
		n++
		return n != limit
	})
	c.int(n)
}
