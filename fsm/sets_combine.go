package fsm

import (
	"cmp"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that combine several sets. The result is a separate set, so it can replace one of
// the sources.

func sinter(c *call)      { c.replyCombined((*call).intersect) }
func sinterstore(c *call) { c.storeCombined((*call).intersectToStore) }
func sunion(c *call)      { c.replyCombined((*call).unite) }
func sunionstore(c *call) { c.storeCombined((*call).unite) }
func sdiff(c *call)       { c.replyCombined((*call).subtract) }
func sdiffstore(c *call)  { c.storeCombined((*call).subtract) }

// setOperation combines sets and adds the members to result. It may change the order of sets.
type setOperation func(c *call, sets []keyspace.Items, result *keyspace.Record)

func (c *call) replyCombined(combine setOperation) { c.members(c.combined(c.args[1:], combine).Items) }

func (c *call) storeCombined(combine setOperation) {
	result := c.combined(c.args[2:], combine)
	c.storeItems(c.args[1], &result, c.spec.Name)
}

func (c *call) combined(keys [][]byte, combine setOperation) (result keyspace.Record) {
	sets := c.lookupSets(keys)
	c.store.space.EditItems(&result, keyspace.Set)
	combine(c, sets, &result)
	return result
}

// lookupSets is lookupItems for several sets.
func (c *call) lookupSets(keys [][]byte) []keyspace.Items {
	sets := make([]keyspace.Items, len(keys))
	for i, key := range keys {
		sets[i] = c.lookupItems(key, keyspace.Set)
	}
	return sets
}

// intersect keeps the order of the smallest set, as Redis does.
func (c *call) intersect(sets []keyspace.Items, result *keyspace.Record) {
	c.common(sets, func(member []byte) bool {
		c.appendMember(result, member)
		return true
	})
}

func (c *call) intersectToStore(sets []keyspace.Items, result *keyspace.Record) {
	c.intersect(sets, result)
	c.preferIntset(result)
}

// common calls visit for the members that all sets contain, until it returns false.
func (c *call) common(sets []keyspace.Items, visit func(member []byte) bool) {
	slices.SortFunc(sets, func(a, b keyspace.Items) int { return cmp.Compare(a.Len(), b.Len()) })
	sets[0].Between(0, sets[0].Len(), func(r *keyspace.Record) bool {
		return c.find(sets[1:], r.Key, false) || visit(r.Key)
	})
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

func (c *call) unite(sets []keyspace.Items, result *keyspace.Record) {
	for i := range sets {
		sets[i].Between(0, sets[i].Len(), func(r *keyspace.Record) bool {
			c.addMember(result, r.Key)
			return true
		})
	}
}

// subtract uses one of two algorithms, as Redis does. It searches for each member of the first
// set in all others. Or, if the others are small, it copies the first set and removes their
// members.
func (c *call) subtract(sets []keyspace.Items, result *keyspace.Record) {
	first, others := &sets[0], sets[1:]
	existing, members := 0, 0
	for i := range sets {
		existing += min(sets[i].Len(), 1)
		members += sets[i].Len()
	}
	if first.Len()*existing/2 <= members {
		first.Between(0, first.Len(), func(r *keyspace.Record) bool {
			if !c.find(others, r.Key, true) {
				c.addMember(result, r.Key)
			}
			return true
		})
		return
	}
	c.unite(sets[:1], result)
	for i := range others {
		others[i].Between(0, others[i].Len(), func(r *keyspace.Record) bool {
			result.Items.Remove(r.Key)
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
