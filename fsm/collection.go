package fsm

import (
	"math"
	"strconv"

	"redoubt/keyspace"
	"redoubt/resp"
)

// Lists, hashes, sets and sorted sets are stored as keyspace.Items.

// lookupItems returns the content of a collection for reading. It is empty if the key is
// missing. If ok is false, the key has another type, and WRONGTYPE was replied.
func (c *call) lookupItems(key []byte, kind keyspace.Kind) (items keyspace.Items, ok bool) {
	r := c.lookup(key)
	if r.Exists() && r.Kind != kind {
		c.wrongType()
		return items, false
	}
	return c.store.space.Items(&r), true
}

// editItems is edit for a collection. Its content is in e.Items, which is empty if the key is
// missing. Changes of e.Items take effect immediately. So change it only when no error is
// possible any more, and call done at the end. If ok is false, the key has another type, and
// WRONGTYPE was replied.
func (c *call) editItems(key []byte, kind keyspace.Kind) (e edit, ok bool) {
	e = c.edit(key)
	if e.existed && e.Kind != kind {
		c.wrongType()
		return e, false
	}
	c.store.space.EditItems(&e.Record, kind)
	return e, true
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

// between calls visit for the items at positions from ≤ i < to, until it returns false. Use it
// for commands that may read many items.
func (c *call) between(items *keyspace.Items, from, to int, visit func(r *keyspace.Record) bool) {
	items.Between(from, to, c.spending(visit))
}

// spending returns visit with a call of spend for each item.
func (c *call) spending(visit func(r *keyspace.Record) bool) func(r *keyspace.Record) bool {
	if c.store.meter.isOn {
		return visit // the keyspace counts
	}
	return func(r *keyspace.Record) bool { return c.spend(1+r.Len()/stepBytes) && visit(r) }
}

// positionSteps is the cost of finding an item by its position.
const positionSteps = 5

// replyItem replies an item of a collection.
type replyItem func(r *keyspace.Record)

// randomItems implements HRANDFIELD, SRANDMEMBER and ZRANDMEMBER for a key of a kind. Without a
// count they reply one item. A positive count asks for that many different items. A negative
// count asks for exactly that many items, which may repeat. With the option pairWord, reply
// appends both parts of each item.
func (c *call) randomItems(kind keyspace.Kind, pairWord string, reply func(r *keyspace.Record, pairs bool)) {
	if len(c.args) == 2 {
		items, ok := c.lookupItems(c.args[1], kind)
		switch {
		case !ok:
		case items.Len() == 0:
			c.null()
		default:
			r := items.At(c.randomBelow(items.Len()))
			reply(&r, false)
		}
		return
	}
	count, pairs, ok := c.randomOptions(pairWord)
	if !ok {
		return
	}
	items, ok := c.lookupItems(c.args[1], kind)
	if !ok {
		return
	}
	one := func(position int) {
		r := items.At(position)
		if pairs && c.proto == 3 {
			c.array(2)
		}
		reply(&r, pairs)
	}
	n := int(max(count, -count))
	if count > 0 || items.Len() == 0 {
		n = min(n, items.Len())
	}
	if pairs && c.proto == 2 {
		c.array(2 * n)
	} else {
		c.array(n)
	}
	if count < 0 {
		for i := 0; i < n && !c.isFull() && c.spend(positionSteps); i++ {
			one(c.randomBelow(items.Len()))
		}
		return
	}
	// Floyd's algorithm for n different random numbers.
	drawn := map[int]bool{}
	for i := items.Len() - n; i < items.Len() && c.spend(positionSteps); i++ {
		position := c.randomBelow(i + 1)
		if drawn[position] {
			position = i
		}
		drawn[position] = true
		one(position)
	}
}

// randomOptions reads the count and the option after it. If ok is false, an error was replied.
func (c *call) randomOptions(pairWord string) (count int64, pairs, ok bool) {
	count, ok = parseInt(c.args[2])
	switch {
	case !ok:
		c.err(resp.ErrNotInteger)
		return 0, false, false
	case count == math.MinInt64:
		c.err(resp.OutOfRange(-math.MaxInt64, math.MaxInt64))
		return 0, false, false
	}
	pairs = len(c.args) == 4 && pairWord != "" && optionIs(c.args[3], pairWord)
	switch {
	case len(c.args) > 3 && !pairs:
		c.err(resp.ErrSyntax)
		return 0, false, false
	case pairs && (count > math.MaxInt64/2 || count < -math.MaxInt64/2):
		c.err(resp.ErrOutOfRange)
		return 0, false, false
	}
	return count, pairs, true
}

// randomBelow returns a random number 0 ≤ i < n.
func (c *call) randomBelow(n int) int { return int(c.random() % uint64(n)) }

// maxWholeScan is the maximum size of a collection that HSCAN, SSCAN and ZSCAN reply completely
// in one call, independent of COUNT.
const maxWholeScan = 128

// scanItems implements HSCAN, SSCAN and ZSCAN. parts is the number of parts of each item. key
// returns the text that MATCH is compared with. An item that exists during the whole scan is
// always replied.
func (c *call) scanItems(collection *keyspace.Record, kind keyspace.Kind, parts int, key func(r *keyspace.Record) []byte, reply replyItem) {
	cursor, ok := parseCursor(c.args[2])
	if !ok {
		c.err(resp.ErrInvalidCursor)
		return
	}
	if collection.Exists() && collection.Kind != kind {
		c.wrongType()
		return
	}
	items := c.store.space.Items(collection)
	options := scanOptions{count: 10}
	if items.Len() > 0 { // for a missing key, Redis does not check the options
		if options, ok = c.scanOptions(c.args[3:]); !ok {
			return
		}
		if options.kind != nil {
			c.err(resp.ErrSyntax)
			return
		}
	}
	if items.Len() <= maxWholeScan {
		options.count = maxWholeScan
	}
	var found []keyspace.Record
	next := uint64(0)
	if cursor <= math.MaxUint32 { // larger cursors are never returned
		next = scanFrom(uint32(cursor), options.count, func(from uint32, visit func(uint32, *keyspace.Record) bool) {
			items.Walk(from, func(place uint32, r *keyspace.Record) bool { return c.spend(1) && visit(place, r) })
		}, func(r *keyspace.Record) {
			if options.pattern == nil || c.match(options.pattern, key(r)) {
				found = append(found, *r)
			}
		})
	}
	c.array(2)
	c.bulkString(strconv.FormatUint(next, 10))
	c.array(parts * len(found))
	for i := range found {
		reply(&found[i])
	}
}
