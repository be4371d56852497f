package fsm

import (
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Lists, hashes, sets and sorted sets are stored as keyspace.Items.

// lookupItems returns the content of a collection for reading. It is empty if the key is missing.
// It refuses a key of another type.
func (c *call) lookupItems(key []byte, kind keyspace.Kind) keyspace.Items {
	r := c.lookup(key)
	c.checkKind(&r, kind)
	return c.store.space.Items(&r)
}

// editItems is edit for a collection. Its content is in e.Items, which is empty if the key is
// missing. Changes of e.Items take effect immediately. So change it only when no error is possible
// any more, and call done at the end. It refuses a key of another type.
func (c *call) editItems(key []byte, kind keyspace.Kind) (e edit) {
	e = c.edit(key)
	c.checkKind(&e.Record, kind)
	c.store.space.EditItems(&e.Record, kind)
	return e
}

// length replies the number of items of a collection.
func (c *call) length(kind keyspace.Kind) {
	items := c.lookupItems(c.args[1], kind)
	c.int(int64(items.Len()))
}

func hasItem(items *keyspace.Items, key []byte) bool {
	var r keyspace.Record
	return items.Get(key, &r)
}

// removeMembers implements SREM and ZREM. remove reports whether the member existed.
func (c *call) removeMembers(kind keyspace.Kind, remove func(items *keyspace.Items, member []byte) bool) {
	e := c.editItems(c.args[1], kind)
	removed := 0
	for _, member := range c.args[2:] {
		if remove(e.Items, member) {
			removed++
		}
	}
	e.doneIf(removed > 0, c.spec.Name)
	c.int(int64(removed))
}

// popCount reads the optional count of LPOP and similar commands.
func (c *call) popCount() (count int64, isGiven bool) {
	c.refuseIf(len(c.args) > 3, resp.ErrSyntax)
	if len(c.args) == 2 {
		return 1, false
	}
	return c.atLeast(0, c.args[2], resp.ErrNotPositive), true
}

// storeItems stores a collection under a key and replies its size. It replaces any old value.
// An empty collection removes the key.
func (c *call) storeItems(key []byte, r *keyspace.Record, event string) {
	c.int(int64(r.Items.Len()))
	e := c.edit(key)
	if r.Items.Len() == 0 {
		e.remove()
		return
	}
	e.setRecord(r)
	e.done(event)
}

// positionSteps is the cost of finding an item by its position.
const positionSteps = 5

// randomItems implements HRANDFIELD, SRANDMEMBER and ZRANDMEMBER for a key of a kind. Without a
// count they reply one item. A positive count asks for that many different items. A negative
// count asks for exactly that many items, which may repeat. With the option pairWord, reply
// appends both parts of each item.
func (c *call) randomItems(kind keyspace.Kind, pairWord string, reply func(r *keyspace.Record, pairs bool)) {
	count, pairs := c.randomOptions(pairWord)
	items := c.lookupItems(c.args[1], kind)
	n := int(max(count, -count))
	if count > 0 || items.Len() == 0 {
		n = min(n, items.Len())
	}
	one := func(position int) {
		r := items.At(position)
		if pairs && c.proto == 3 {
			c.array(2)
		}
		reply(&r, pairs)
	}
	switch {
	case len(c.args) == 2 && n == 0:
		c.null()
		return
	case len(c.args) == 2:
		one(c.randomBelow(items.Len()))
		return
	case pairs && c.proto == 2:
		c.array(2 * n)
	default:
		c.array(n)
	}
	if count < 0 {
		for i := 0; i < n && !c.isFull(); i++ {
			c.count(positionSteps)
			one(c.randomBelow(items.Len()))
		}
		return
	}
	// Floyd's algorithm for n different random numbers.
	drawn := map[int]bool{}
	for i := items.Len() - n; i < items.Len(); i++ {
		c.count(positionSteps)
		position := c.randomBelow(i + 1)
		if drawn[position] {
			position = i
		}
		drawn[position] = true
		one(position)
	}
}

// randomOptions reads the count and the option after it.
func (c *call) randomOptions(pairWord string) (count int64, pairs bool) {
	if len(c.args) == 2 {
		return 1, false
	}
	count = c.negatable(c.args[2])
	pairs = len(c.args) == 4 && pairWord != "" && optionIs(c.args[3], pairWord)
	c.refuseIf(len(c.args) > 3 && !pairs, resp.ErrSyntax)
	c.refuseIf(pairs && max(count, -count) > math.MaxInt64/2, resp.ErrOutOfRange)
	return count, pairs
}

// negatable is integer for a number whose sign has a meaning of its own.
func (c *call) negatable(arg []byte) int64 {
	n := c.integer(arg)
	if n == math.MinInt64 {
		c.refuse(resp.OutOfRange(-math.MaxInt64, math.MaxInt64))
	}
	return n
}

// randomBelow returns a random number 0 ≤ i < n.
func (c *call) randomBelow(n int) int { return int(c.random() % uint64(n)) }

// maxWholeScan is the maximum size of a collection that HSCAN, SSCAN and ZSCAN reply completely
// in one call, independent of COUNT.
const maxWholeScan = 128

// scanItems implements HSCAN, SSCAN and ZSCAN. parts is the number of parts of each item. key
// returns the text that MATCH is compared with. An item that exists during the whole scan is
// always replied.
func (c *call) scanItems(
	collection *keyspace.Record, kind keyspace.Kind, parts int,
	key func(r *keyspace.Record) []byte, reply func(r *keyspace.Record),
) {
	cursor := c.cursor(c.args[2])
	c.checkKind(collection, kind)
	items := c.store.space.Items(collection)
	var options scanOptions
	if items.Len() > 0 { // for a missing key, Redis does not check the options
		options = c.scanOptions(c.from(3))
		c.refuseIf(options.kind != nil, resp.ErrSyntax)
	}
	if items.Len() <= maxWholeScan {
		options.count = maxWholeScan
	}
	var found []keyspace.Record
	next := scanFrom(cursor, options.count, func(from uint32, visit func(uint32, *keyspace.Record) bool) {
		items.Walk(from, func(place uint32, r *keyspace.Record) bool {
			c.count(1)
			return visit(place, r)
		})
	}, func(r *keyspace.Record) {
		if options.pattern == nil || c.match(options.pattern, key(r)) {
			found = append(found, *r)
		}
	})
	c.array(2)
	c.bulkString(strconv.FormatUint(next, 10))
	c.array(parts * len(found))
	for i := range found {
		reply(&found[i])
	}
}

func keyOf(r *keyspace.Record) []byte { return r.Key }
