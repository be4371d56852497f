package fsm

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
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

// exists counts a key once for each time it is named.
func exists(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.peek(key).Exists() {
			n++
		}
	}
	c.int(n)
}

// touch is recorded with every policy, and also after CLIENT NO-TOUCH.
func touch(c *call) {
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.peek(key).Exists() {
			c.store.observer.touched(c.db, key)
			n++
		}
	}
	c.int(n)
}

func typeOf(c *call) {
	c.simple(registry.NameOf(c.peek(c.args[1]).Kind))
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
	c.renamedRegistered(from.Kind, from.Key, to.Key)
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
	size := int(c.store.space.RecordBytes(source, c.store.space.Place(from), from))
	c.store.meter.Count(2*r.CopyBytes()/copiedBytes, size)
	const pathBytes = 16 << 10 // the next change of either key copies the pages on one path of the tree
	c.count(2 * min(size, pathBytes) / copiedBytes)
	if destination != source { // a node that emits events serializes the value
		c.count(size / hashedBytes)
	}
	r = c.store.space.Copy(&r)
	e := c.editIn(destination, to)
	if e.existed && !replace {
		c.int(0)
		return
	}
	if c.store.followsPlan() { // a deep copy may spill, so a refused COPY must not make one
		c.countBytes(2 * size)
		r = c.store.space.DeepCopy(&r)
	}
	c.store.space.NoteCopy(source, from, &r)
	e.setRecord(&r)
	e.existed = false // for Redis it is a new key
	// A propagated command runs in the database of its key. And the modules of Redis refuse COPY.
	if destination != source || r.Kind.IsRegistered() {
		c.propagateValue(to, &r)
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

// The expiry of keys. A relative time starts at the log time at which the entry is applied. So
// the expiry is the same on every node.

func expire(c *call)    { c.expire(inSeconds) }
func pexpire(c *call)   { c.expire(inMs) }
func expireAt(c *call)  { c.expire(atSeconds) }
func pexpireAt(c *call) { c.expire(atMs) }

// expiryForm says what the number in an expiry means.
type expiryForm struct {
	option string // of SET and similar commands
	unitMs int64
	isDate bool // false: it is a duration
}

var (
	inSeconds = expiryForm{"EX", 1000, false}
	inMs      = expiryForm{"PX", 1, false}
	atSeconds = expiryForm{"EXAT", 1000, true}
	atMs      = expiryForm{"PXAT", 1, true}
)

// expiryOption reads the next argument if it is EX, PX, EXAT or PXAT.
func (a *arguments) expiryOption() (_ expiryForm, ok bool) {
	for _, form := range [...]expiryForm{inSeconds, inMs, atSeconds, atMs} {
		if a.option(form.option, 0) {
			return form, true
		}
	}
	return expiryForm{}, false
}

// expiryDate returns the date in ms that a number means. It refuses a date above maxMs.
func (c *call) expiryDate(n int64, form expiryForm, maxMs int64) int64 {
	baseMs := int64(0)
	if !form.isDate {
		baseMs = c.store.Date()
	}
	if n > maxMs/form.unitMs || n < math.MinInt64/form.unitMs || n*form.unitMs > maxMs-baseMs {
		c.refuse(resp.InvalidExpire(c.spec.Name))
	}
	return baseMs + n*form.unitMs
}

// expire sets the expiry of a key. If it is in the past, it removes the key.
func (c *call) expire(form expiryForm) {
	var when condition
	for args := c.from(3); len(args) > 0; {
		if !when.option(&args) {
			c.refuse(resp.UnsupportedOption(c.copied(args[0])))
		}
	}
	c.refuseIf(when.nx && (when.xx || when.gt || when.lt), resp.ErrExpireNXWithOthers)
	c.refuseIf(when.gt && when.lt, resp.ErrExpireGTWithLT)
	at := c.store.logTime(c.expiryDate(c.integer(c.args[2]), form, math.MaxInt64))
	e := c.edit(c.args[1])
	isAllowed := e.existed && when.allows(e.ExpireAt, at)
	if isAllowed {
		e.expire(at)
	}
	c.bool(isAllowed)
}

// expire sets the expiry of the key, in ms of log time. If it is in the past, it removes the
// key.
func (e *edit) expire(at int64) {
	if at <= e.call.store.expiryCutoff() {
		e.remove()
		return
	}
	e.ExpireAt = at
	e.call.propagate("PEXPIREAT", e.Key, e.call.store.dateOf(at))
	e.done("expire")
}

// condition is the set of options that EXPIRE, HEXPIRE and ZADD share.
type condition struct{ nx, xx, gt, lt bool }

// option reads the next argument if it is one of the options.
func (e *condition) option(args *arguments) bool {
	switch {
	case args.option("nx", 0):
		e.nx = true
	case args.option("xx", 0):
		e.xx = true
	case args.option("gt", 0):
		e.gt = true
	case args.option("lt", 0):
		e.lt = true
	default:
		return false
	}
	return true
}

// allows compares the current expiry, 0 for none, with the next one. A key without an expiry
// counts as one that expires after all others.
func (e condition) allows(current, next int64) bool {
	never := current == 0
	switch {
	case e.nx && !never,
		e.xx && never,
		e.gt && (never || next <= current),
		e.lt && !never && next >= current:
		return false
	}
	return true
}

func persist(c *call) {
	e := c.edit(c.args[1])
	if e.ExpireAt == 0 {
		c.int(0)
		return
	}
	e.ExpireAt = 0
	e.done("persist")
	c.int(1)
}

func ttl(c *call)         { c.ttl(c.now, 1000) }
func pttl(c *call)        { c.ttl(c.now, 1) }
func expireTime(c *call)  { c.ttl(c.store.AheadMs(), 1000) }
func pexpireTime(c *call) { c.ttl(c.store.AheadMs(), 1) }

// ttl replies the expiry of a key, relative to baseMs, in units of unitMs, rounded to the
// nearest. It replies -1 if the key has no expiry, and -2 if there is no key.
func (c *call) ttl(baseMs, unitMs int64) {
	r := c.peek(c.args[1])
	switch {
	case !r.Exists():
		c.int(-2)
	case r.ExpireAt == 0:
		c.int(-1)
	case unitMs == 1:
		c.int(max(r.ExpireAt-baseMs, 0))
	default:
		left := max(r.ExpireAt-baseMs, 0)
		c.int(left/unitMs + (left%unitMs+unitMs/2)/unitMs) // avoids an overflow of left+unitMs/2
	}
}

// Commands that iterate over the keyspace. The order is that of keyspace.Place. A key has the
// same place as long as it exists, independent of other keys.

// walk calls visit for the keys from a place on, until it returns false.
func (c *call) walk(from keyspace.Place, visit func(keyspace.Place, *keyspace.Record) bool) {
	c.store.space.Walk(c.db, from, func(p keyspace.Place, r *keyspace.Record) bool {
		c.countBytes(len(r.Key))
		c.count(1)
		return visit(p, r)
	})
}

// keys iterates twice, to count the keys and to reply them. So it needs no list of all matching
// keys, which could be long.
func keys(c *call) {
	pattern := c.args[1]
	all := optionIs(pattern, "*")
	matching := func(visit func(key []byte)) {
		c.walk(0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if !r.Expired(c.store.expiryCutoff()) && (all || c.match(pattern, r.Key)) {
				visit(r.Key)
			}
			return true
		})
	}
	n := 0
	matching(func([]byte) { n++ })
	c.array(n)
	matching(c.bulk)
}

// bulks replies an array of strings.
func (c *call) bulks(found [][]byte) {
	c.array(len(found))
	for _, b := range found {
		c.bulk(b)
	}
}

// scan returns keys from the place in the cursor on. COUNT is the number of examined keys. A
// key that exists during the whole scan is always returned.
func scan(c *call) {
	cursor, options := c.cursor(c.args[1]), c.scanOptions(c.from(2))
	var found [][]byte
	next := c.scanFrom(cursor, options.count, func(from uint32, visit func(uint32, *keyspace.Record) bool) {
		c.walk(keyspace.Place(from), func(p keyspace.Place, r *keyspace.Record) bool { return visit(uint32(p), r) })
	}, func(r *keyspace.Record) {
		if !r.Expired(c.store.expiryCutoff()) && options.takes(c, r) {
			c.countMemory(sliceHeaderBytes)
			found = collect(c, found, r.Key)
		}
	})
	c.array(2)
	c.bulkString(strconv.FormatUint(next, 10))
	c.bulks(found)
}

type scanOptions struct {
	count   int64
	pattern []byte // nil: any
	kind    []byte // nil: any
}

func (s *scanOptions) takes(c *call, r *keyspace.Record) bool {
	if s.kind != nil && !optionIs(s.kind, registry.NameOf(r.Kind)) {
		return false
	}
	return s.pattern == nil || c.match(s.pattern, r.Key)
}

func (c *call) scanOptions(args arguments) (s scanOptions) {
	for s.count = 10; len(args) > 0; {
		switch {
		case args.option("count", 1):
			s.count = c.integer(args.next())
			c.refuseIf(s.count < 1, resp.ErrSyntax)
		case args.option("match", 1):
			s.pattern = args.next()
			if optionIs(s.pattern, "*") {
				s.pattern = nil
			}
		case args.option("type", 1):
			s.kind = args.next()
		case args.option("novalues", 0):
			c.refuseIf(c.spec.Name != "hscan", resp.ErrNoValues)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	return s
}

// randomTries is how many random keys randomKey examines before it iterates over the keys.
// Expired keys are removed soon, so they are rarely a problem.
const randomTries = 100

// randomKey replies a random key. All keys have the same probability.
func randomKey(c *call) {
	space := c.store.space
	var found keyspace.Record
	if keys := uint64(space.Len(c.db)); keys > 0 {
		for try := 0; try < randomTries && !found.Exists(); try++ {
			c.count(positionSteps)
			if r := space.At(c.db, int(c.random()%keys)); !r.Expired(c.store.expiryCutoff()) {
				found = r
			}
		}
	}
	if !found.Exists() {
		c.walk(0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if !r.Expired(c.store.expiryCutoff()) {
				found = *r
			}
			return !found.Exists()
		})
	}
	if !found.Exists() {
		c.null()
		return
	}
	c.bulk(found.Key)
}

// Keys by their hash slot, for clients and tools of Redis Cluster. The keys of one slot are
// adjacent in the keyspace.

func (c *call) walkSlot(slot int, visit func(key []byte) bool) {
	c.walk(keyspace.FirstPlace(slot), func(p keyspace.Place, r *keyspace.Record) bool {
		return p.Slot() == slot && (r.Expired(c.store.expiryCutoff()) || visit(r.Key))
	})
}

func countKeysInSlot(c *call) {
	slot := c.integer(c.args[2])
	c.refuseIf(slot < 0 || slot >= keyspace.SlotCount, resp.ErrInvalidSlot)
	n := int64(0)
	c.walkSlot(int(slot), func([]byte) bool { n++; return true })
	c.int(n)
}

func getKeysInSlot(c *call) {
	slot, count := c.integer(c.args[2]), c.integer(c.args[3])
	c.refuseIf(slot < 0 || slot >= keyspace.SlotCount || count < 0, resp.ErrInvalidSlotOrCount)
	var found [][]byte
	c.walkSlot(int(slot), func(key []byte) bool {
		if int64(len(found)) < count {
			c.countMemory(sliceHeaderBytes)
			found = collect(c, found, key)
		}
		return int64(len(found)) < count
	})
	c.bulks(found)
}

// Commands on whole databases.

// dbSize also counts expired keys that were not removed yet, as Redis does.
func dbSize(c *call) { c.int(int64(c.store.space.Len(c.db))) }

func flushDB(c *call) {
	c.flushOption(c.from(1), resp.ErrSyntax)
	c.flush(c.db)
	c.ok()
}

func flushAll(c *call) {
	c.flushOption(c.from(1), resp.ErrSyntax)
	for db := range c.store.databases() {
		if db == c.db || c.store.space.Len(db) > 0 || c.store.hasIndexesOn(db) {
			c.flush(db)
		}
	}
	c.ok()
}

// flush removes all keys of a database. It emits an event even if the database is empty:
// clients may have cached older values and must discard them.
func (c *call) flush(db int) {
	c.propagate("FLUSHDB")
	c.changed(db, "flushdb", nil)
	space := c.store.space
	c.store.observer.countChanges(space.Len(db))
	c.store.flushDatabase(db)
	c.databaseChanged(db)
}

// databaseChanged records that the clients that wait in a database must be examined.
func (c *call) databaseChanged(db int) {
	c.store.dataChanged()
	c.count(c.store.waiters.bytes / (waitedKeyBytes / waitedKeySteps))
	c.allocate(2 * c.store.waiters.bytes) // for a growing list and map of their keys
	c.store.waiters.databaseChanged(db)
}

// flushOption checks ASYNC and SYNC. They make no difference: the garbage collector frees the
// memory later in both cases.
func (c *call) flushOption(args arguments, errText string) {
	c.refuseIf(len(args) > 1, errText)
	if len(args) == 1 {
		c.oneOf(args[0], errText, "sync", "async")
	}
}

// swap exchanges two databases. For WATCH, every key in them has changed.
func (c *call) swap(a, b int) {
	if a == b {
		return
	}
	c.store.swapDatabases(a, b)
	c.store.swapped = slices.Clone(c.store.swapped)
	c.store.swapped[a], c.store.swapped[b] = c.version, c.version
	c.databaseChanged(a)
	c.databaseChanged(b)
	c.changed(a, "swapdb", nil)
}

func swapDB(c *call) {
	a := c.integerOr(c.args[1], resp.ErrFirstDBIndex)
	c.refuseIf(a != int64(int32(a)), resp.ErrFirstDBIndex)
	b := c.integerOr(c.args[2], resp.ErrSecondDBIndex)
	c.refuseIf(b != int64(int32(b)), resp.ErrSecondDBIndex)
	c.refuseIf(!c.isDatabase(a) || !c.isDatabase(b), resp.ErrDBIndex)
	c.swap(int(a), int(b))
	c.ok()
}

// The subcommands of OBJECT. They describe the encoding that Redis would use for the value.

// maxEmbstrBytes is the maximum length of a string that Redis stores in one allocation with its
// header.
const maxEmbstrBytes = 44

// lookupObject is lookup for the key of OBJECT. For a missing key, it also replies.
func (c *call) lookupObject() keyspace.Record {
	r := c.lookup(c.args[2])
	if !r.Exists() {
		c.null()
	}
	return r
}

func objectEncoding(c *call) {
	if r := c.lookupObject(); r.Exists() {
		c.bulkString(c.encodingName(&r))
	}
}

func (c *call) encodingName(r *keyspace.Record) string {
	switch {
	case r.Kind == keyspace.List:
		return c.listEncoding(r)
	case r.Kind == keyspace.Hash:
		return hashEncoding(r)
	case r.Kind == keyspace.Set:
		return setEncoding(r)
	case r.Kind == keyspace.Stream:
		return "stream"
	case r.Kind == keyspace.SortedSet:
		return zsetEncoding(r)
	case r.Kind.IsRegistered() || r.Encoding == keyspace.EncodingRaw || r.Len() > maxEmbstrBytes:
		return "raw"
	case r.Encoding != keyspace.EncodingText:
		if _, isInt := resp.ParseInt(r.Bytes()); isInt {
			return "int"
		}
	}
	return "embstr"
}

// objectRefCount replies 1. For integers below 10000, which Redis shares between keys, it
// replies the highest number, as Redis does.
func objectRefCount(c *call) {
	r := c.lookupObject()
	if !r.Exists() {
		return
	}
	const shared = 10000
	if n, ok := resp.ParseInt(numberText(&r)); ok && 0 <= n && n < shared && c.encodingName(&r) == "int" {
		c.int(math.MaxInt32)
		return
	}
	c.int(1)
}

func objectIdleTime(c *call) {
	if r := c.lookupObject(); r.Exists() {
		order := c.store.settings.policy().order
		c.refuseIf(order == byFrequency, resp.ErrIsLFU)
		c.refuseIf(order != byLastAccess && order != byLastChange, resp.ErrNotLRU) // reads are not recorded
		c.refuseIf(order == byLastAccess && c.logged, resp.ErrIdleTimeInWrite)
		c.int(c.accesses().IdleMs(c.store.accessKey(c.db, &r)) / 1000)
	}
}

func objectFreq(c *call) {
	if r := c.lookupObject(); r.Exists() {
		c.refuseIf(!c.store.accessRules().IsLFU, resp.ErrNotLFU)
		c.int(int64(c.accesses().Frequency(c.store.accessKey(c.db, &r))))
	}
}

// memoryUsage replies the estimated memory of a key, as used in Stats. It checks SAMPLES and
// ignores it, because the estimate needs no samples.
func memoryUsage(c *call) {
	for args := c.from(3); len(args) > 0; {
		c.refuseIf(!args.option("SAMPLES", 1) || c.integer(args.next()) < 0, resp.ErrSyntax)
	}
	key := c.args[2]
	if c.peek(key).Exists() {
		c.int(c.store.space.RecordBytes(c.db, c.store.space.Place(key), key))
	} else {
		c.null()
	}
}
