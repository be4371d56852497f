package fsm

import (
	"math"
	"sort"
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

// liveItems is the content of a collection for reading, without the expired fields of a hash. These are
// still stored if more have expired than one entry removes.
type liveItems struct {
	call    *call
	all     keyspace.Items
	expired []int // their positions; at finds them
}

func (c *call) liveItems(r *keyspace.Record) liveItems {
	return liveItems{call: c, all: c.store.space.Items(r)}
}

// lookupLive is lookupItems for a collection that may be a hash.
func (c *call) lookupLive(key []byte, kind keyspace.Kind) liveItems {
	r := c.lookupFor(key, kind)
	c.checkKind(&r, kind)
	return c.liveItems(&r)
}

func (l *liveItems) cutoffMs() int64 { return l.call.store.expiryCutoff() }

func (l *liveItems) has(r *keyspace.Record) bool { return r.ExpireAt == 0 || !r.Expired(l.cutoffMs()) }

func (l *liveItems) get(key []byte) (r keyspace.Record, found bool) {
	if !l.all.Get(key, &r) || !l.has(&r) {
		return keyspace.Record{}, false
	}
	return r, true
}

// len visits all expired fields.
func (l *liveItems) len() int {
	n := l.all.Len()
	l.all.Expired(l.cutoffMs(), func(int) { n-- })
	return n
}

// at returns the item at a position among the live ones.
func (l *liveItems) at(position int) keyspace.Record {
	if l.expired == nil {
		l.all.Expired(l.cutoffMs(), func(at int) { l.expired = collect(l.call, l.expired, at) })
	}
	before := sort.Search(len(l.expired), func(i int) bool { return l.expired[i]-i > position })
	return l.all.At(position + before)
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
	items := c.lookupLive(c.args[1], kind)
	c.int(int64(items.len()))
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

// newCollection is a collection that does not belong to a key yet.
type newCollection struct {
	keyspace.Record
	batch keyspace.Batch
}

func (c *call) newCollection(kind keyspace.Kind) (n newCollection) {
	n.batch.Into = c.store.space.EditItems(&n.Record, kind)
	return n
}

// addTo adds to a set or a sorted set. It uses the batch as soon as no member can change the encoding any more.
func (c *call) addTo(n *newCollection, member []byte, score float64) {
	switch {
	case n.Encoding == keyspace.EncodingRaw:
		n.batch.Add(member, score)
	case n.Kind == keyspace.Set:
		c.addMember(&n.Record, member)
	default:
		c.setScore(&n.Record, member, score)
	}
}

// complete returns the record with all members.
func (n *newCollection) complete() *keyspace.Record {
	n.batch.Flush()
	return &n.Record
}

// storeItems stores a collection under a key and replies its size. It replaces any old value.
// An empty collection removes the key.
func (c *call) storeItems(key []byte, r *keyspace.Record, event string) {
	c.int(int64(r.Items.Len()))
	e := c.editKey(key)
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
	items := c.lookupLive(c.args[1], kind)
	n, length := int(max(count, -count)), items.len()
	c.countMemory(8 * (items.all.Len() - length)) // for items.at
	if count > 0 || length == 0 {
		n = min(n, length)
	}
	one := func(position int) {
		r := items.at(position)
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
		one(c.randomBelow(length))
		return
	case pairs && c.proto == 2:
		c.array(2 * n)
	default:
		c.array(n)
	}
	if count < 0 {
		for i := 0; i < n && !c.isFull(); i++ {
			c.count(positionSteps)
			one(c.randomBelow(length))
		}
		return
	}
	// Floyd's algorithm for n different random numbers.
	const drawnBytes = 24
	c.countMemory(n * drawnBytes)
	drawn := map[int]bool{}
	for i := length - n; i < length; i++ {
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
// in one call, independent of COUNT, unless its items are long.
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
	items := c.liveItems(collection)
	var options scanOptions
	if items.all.Len() > 0 { // for a missing key, Redis does not check the options
		options = c.scanOptions(c.from(3))
		c.refuseIf(options.kind != nil, resp.ErrSyntax)
	}
	if items.all.Len() <= maxWholeScan && collection.ValueBytes() <= longBytes {
		options.count = maxWholeScan
	}
	var areTaken []bool // the records themselves would take more memory than the collection
	next := c.scanFrom(cursor, options.count, func(from uint32, visit func(uint32, *keyspace.Record) bool) {
		items.all.Walk(from, func(place uint32, r *keyspace.Record) bool {
			c.count(1)
			return visit(place, r)
		})
	}, func(r *keyspace.Record) {
		isTaken := items.has(r) && (options.pattern == nil || c.match(options.pattern, key(r)))
		areTaken = collect(c, areTaken, isTaken)
	})
	c.array(2)
	c.bulkString(strconv.FormatUint(next, 10))
	c.array(parts * countPresent(areTaken...))
	if len(areTaken) == 0 {
		return
	}
	counted := c.store.space.Unmetered().Items(collection)
	counted.Walk(placeOf(cursor), func(_ uint32, r *keyspace.Record) bool {
		if areTaken[0] {
			reply(r)
		}
		areTaken = areTaken[1:]
		return len(areTaken) > 0
	})
}

func keyOf(r *keyspace.Record) []byte { return r.Key }

// Common code of commands on lists and on sorted sets, the ordered collections.

// direction is the direction in which items are visited.
type direction int

const (
	forwards direction = iota
	backwards
)

// first returns the positions from ≤ i < to of the first count items, in the direction w, of a
// collection with length items.
func (w direction) first(count int64, length int) (from, to int) {
	n := int(min(count, int64(length)))
	if w == backwards {
		return length - n, length
	}
	return 0, n
}

func (w direction) reversed() direction { return forwards + backwards - w }

// walkItems is between in either direction.
func (c *call) walkItems(items *keyspace.Items, from, to int, dir direction, visit func(r *keyspace.Record) bool) {
	if dir == backwards {
		items.Backwards(from, to, visit)
	} else {
		items.Between(from, to, visit)
	}
}

// indexRange has the indexes of the first and the last item. Negative ones count from the
// end.
type indexRange struct{ first, last int64 }

// parseIndexRange reads both indexes.
func (c *call) parseIndexRange(first, last []byte) indexRange {
	return indexRange{c.integer(first), c.integer(last)}
}

// of returns the positions from ≤ i < to of the range in a collection with length items.
func (r indexRange) of(length int) (from, to int) {
	n := int64(length)
	if r.first < 0 {
		r.first = max(r.first+n, 0)
	}
	if r.last < 0 {
		r.last += n
	}
	from = int(min(r.first, n))
	return from, max(from, int(min(r.last, n-1))+1)
}

// popFromFirst implements LMPOP and ZMPOP: it pops items from the first key that exists.
// parseEnd reads the word for the end from which it pops. For BLMPOP and BZMPOP, timeout is the
// timeout argument; otherwise it is nil.
func (c *call) popFromFirst(
	timeout []byte, args arguments, kind keyspace.Kind,
	parseEnd func(arg []byte) direction, pop func(e *edit, dir direction, count int64),
) {
	n := c.atLeast(1, args.next(), resp.ErrNumKeys)
	c.refuseIf(n >= int64(len(args)), resp.ErrSyntax)
	keys, args := args[:n], args[n:]
	dir, count := parseEnd(args.next()), int64(1)
	if args.option("count", 1) {
		count = c.atLeast(1, args.next(), resp.ErrCountNotPositive)
	}
	c.refuseIf(len(args) > 0, resp.ErrSyntax)
	c.popOrWait(timeout, keys, kind, func(e *edit) {
		c.array(2)
		c.bulk(e.Key)
		pop(e, dir, count)
	})
}

// popOrWait calls pop for the first key that exists. If there is none, the client waits or gets
// a null. timeout is nil for commands that do not wait. A client that was waiting is served even
// if another key has the wrong type now.
func (c *call) popOrWait(timeout []byte, keys [][]byte, kind keyspace.Kind, pop func(e *edit)) {
	timeoutMs := int64(0)
	if timeout != nil {
		timeoutMs = c.parseTimeout(timeout)
	}
	var e edit
	for _, key := range keys {
		e = c.edit(key)
		if e.Kind == kind {
			c.store.space.EditItems(&e.Record, kind)
			pop(&e)
			return
		}
		c.refuseIf(e.existed, resp.ErrWrongType)
	}
	c.orWait(kind, keys, timeoutMs, c.nullArray)
}

// Redis has compact encodings for small collections, and clients see their order. The record of a
// hash or a set says which encoding Redis would use. The keyspace keeps the items in that order.
//
//	EncodingListed   listpack: in the order of insertion
//	EncodingNumeric  intset: sorted
//	EncodingRaw      hashtable: no order; the collection keeps this encoding when it shrinks
//	EncodingAuto     a listpack or an intset without order, from before level 3; the next new item
//	                 gives it one of the other encodings

// maxOrdered bounds the settings for the number of items. A search in a listpack
// reads all its keys, and a change of the encoding moves all items.
const maxOrdered = 1024

// fits reports whether a setting allows a compact encoding for this number of items.
func (c *call) fits(items, setting int) bool {
	return items <= c.store.limit(setting) && items <= maxOrdered
}

func hashEncoding(r *keyspace.Record) string {
	switch {
	case r.Encoding == keyspace.EncodingRaw:
		return "hashtable"
	case r.Items != nil && r.Items.SoonestMs() != math.MaxInt64:
		return "listpackex"
	}
	return "listpack"
}

func setEncoding(r *keyspace.Record) string {
	switch r.Encoding {
	case keyspace.EncodingRaw:
		return "hashtable"
	case keyspace.EncodingListed:
		return "listpack"
	default:
		return "intset"
	}
}

// listEncoding depends only on the present elements. Redis also remembers that a list was larger,
// until it has shrunk to half of the limit.
func (c *call) listEncoding(r *keyspace.Record) string {
	const headBytes, elementBytes = 7, 2 // of a listpack, in addition to the texts
	maxCount, maxBytes := math.MaxInt, 8<<10
	if size := c.store.limit(listMaxSize); size >= 0 {
		maxCount = max(size, 1)
	} else {
		maxBytes = 2 << 10 << min(-size, 5) // -1 means 4 KB, and -5 means 64 KB
	}
	items, bytes := c.store.space.Items(r), headBytes
	items.Between(0, items.Len(), func(element *keyspace.Record) bool {
		bytes += elementBytes + element.Len()
		return bytes <= maxBytes
	})
	if bytes > maxBytes || items.Len() > maxCount {
		return "quicklist"
	}
	return "listpack"
}

// setFieldUntil sets a field that expires at a log time in ms; 0 means never.
func (c *call) setFieldUntil(r *keyspace.Record, name, value []byte, expireAt int64) {
	if r.Encoding == keyspace.EncodingAuto && c.fits(r.Items.Len(), hashMaxEntries) {
		r.SetEncoding(keyspace.EncodingListed)
	}
	r.Items.Put(&keyspace.Record{Kind: keyspace.String, Key: name, Short: value, ExpireAt: expireAt})
	if max(len(name), len(value)) > c.store.limit(hashMaxValue) || !c.fits(r.Items.Len(), hashMaxEntries) {
		r.SetEncoding(keyspace.EncodingRaw)
	}
}

// addMember adds a member to a set.
func (c *call) addMember(r *keyspace.Record, member []byte) {
	if r.Encoding != keyspace.EncodingRaw {
		if next := c.encodingWith(r, member); next != r.Encoding && !hasItem(r.Items, member) {
			r.SetEncoding(next)
		}
	}
	r.Items.Put(&keyspace.Record{Kind: keyspace.String, Key: member})
}

// encodingWith returns the encoding of a small set with one more member.
func (c *call) encodingWith(r *keyspace.Record, member []byte) keyspace.Encoding {
	size := r.Items.Len() + 1
	switch isIntset := r.Encoding != keyspace.EncodingListed && isInteger(member); {
	case isIntset && c.fits(size, setMaxIntegers):
		return keyspace.EncodingNumeric
	case !isIntset && c.fits(size, setMaxEntries) && len(member) <= c.store.limit(setMaxValue):
		return keyspace.EncodingListed
	}
	return keyspace.EncodingRaw
}

// prepareSet chooses the encoding of a set for the arguments of SADD. Like Redis, it looks only at
// their number and at the first one.
func (c *call) prepareSet(r *keyspace.Record, members [][]byte) {
	if r.Encoding == keyspace.EncodingRaw {
		return
	}
	if r.Items.Len() == 0 && !(isInteger(members[0]) && c.fits(len(members), setMaxIntegers)) {
		r.SetEncoding(keyspace.EncodingListed)
	}
	setting := setMaxIntegers
	if r.Encoding == keyspace.EncodingListed {
		setting = setMaxEntries
	}
	if !c.fits(len(members), setting) {
		r.SetEncoding(keyspace.EncodingRaw)
	}
}

// appendMember is addMember for a new set that keeps the order of its source. So the set is an
// intset only as long as the integers come in ascending order.
func (c *call) appendMember(r *keyspace.Record, member []byte) {
	if r.Encoding == keyspace.EncodingNumeric && isInteger(member) {
		if last := r.Items.At(r.Items.Len() - 1); keyspace.CompareIntegers(member, last.Key) < 0 {
			r.SetEncoding(keyspace.EncodingListed)
		}
	}
	c.addMember(r, member)
}

// preferIntset makes a set an intset if it can be one.
func (c *call) preferIntset(r *keyspace.Record) {
	if !c.fits(r.Items.Len(), setMaxIntegers) {
		return
	}
	hasText := false
	r.Items.Between(0, r.Items.Len(), func(member *keyspace.Record) bool {
		hasText = !isInteger(member.Key)
		return !hasText
	})
	if !hasText {
		r.SetEncoding(keyspace.EncodingNumeric)
	}
}

func isInteger(text []byte) bool {
	_, ok := resp.ParseInt(text)
	return ok
}
