package fsm

import (
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The hash commands. A hash has fields, each with a value.

func hget(c *call) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	c.field(&items.all, c.args[2])
}

func hmget(c *call) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	c.array(len(c.args) - 2)
	for _, name := range c.args[2:] {
		c.field(&items.all, name)
	}
}

// field replies the value of a field, or null.
func (c *call) field(items *keyspace.Items, name []byte) {
	var r keyspace.Record
	if items.Get(name, &r) && !r.Expired(c.store.expiryCutoff()) {
		c.string(&r)
	} else {
		c.null()
	}
}

func hexists(c *call) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	_, found := items.get(c.args[2])
	c.bool(found)
}

func hstrlen(c *call) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	r, _ := items.get(c.args[2])
	c.int(int64(r.Len()))
}

func hlen(c *call) { c.length(keyspace.Hash) }

func hkeys(c *call)   { c.wholeHash(true, false) }
func hvals(c *call)   { c.wholeHash(false, true) }
func hgetall(c *call) { c.wholeHash(true, true) }

// wholeHash replies the names of all fields, their values, or both.
func (c *call) wholeHash(names, values bool) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	if names && values {
		c.mapHeader(items.len())
	} else {
		c.array(items.len())
	}
	items.all.Between(0, items.all.Len(), func(r *keyspace.Record) bool {
		if names && items.has(r) {
			c.bulk(r.Key)
		}
		if values && items.has(r) {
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
	c.setFieldUntil(&e.Record, c.args[2], strconv.AppendInt(c.digits[:0], n, 10), r.ExpireAt)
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
		c.propagate("HSET", e.Key, c.args[2], text)
	} else {
		c.propagate("HSETEX", e.Key, "KEEPTTL", "FIELDS", 1, c.args[2], text)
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

// Fields of hashes may have their own expiry. Expired fields are removed like keys, at the
// beginning of an entry (expire.go).

// hasExpiredFields is true only if more keys and fields have expired than one entry removes.
func (c *call) hasExpiredFields(r *keyspace.Record) bool {
	return r.Items != nil && r.Items.SoonestMs() < c.store.expiryCutoff() && r.Kind == keyspace.Hash
}

func (c *call) hasLiveField(r *keyspace.Record) bool {
	items := c.liveItems(r)
	return items.all.HasLive(items.cutoffMs())
}

// withoutExpired returns a copy of a hash without its expired fields. It is for reading.
func (c *call) withoutExpired(r *keyspace.Record) (live keyspace.Record) {
	live.Encoding = r.Encoding
	items := c.store.space.EditItems(&live, keyspace.Hash)
	all := c.store.space.Items(r)
	all.Between(0, all.Len(), func(item *keyspace.Record) bool {
		if !item.Expired(c.store.expiryCutoff()) {
			items.Put(item)
		}
		c.count(1)
		return true
	})
	if items.Len() == 0 {
		return keyspace.Record{}
	}
	live.Key, live.Version, live.ExpireAt = r.Key, r.Version, r.ExpireAt
	return live
}

func hexpire(c *call)    { c.expireFields(inSeconds) }
func hpexpire(c *call)   { c.expireFields(inMs) }
func hexpireAt(c *call)  { c.expireFields(atSeconds) }
func hpexpireAt(c *call) { c.expireFields(atMs) }

// The replies of these commands for each field.
const (
	noField        = -2
	noFieldExpiry  = -1
	notPermitted   = 0
	fieldChanged   = 1
	fieldIsExpired = 2
)

// expireFields sets the expiry of fields. If it is in the past, it removes the fields.
func (c *call) expireFields(form expiryForm) {
	e := c.editItems(c.args[1], keyspace.Hash)
	at := c.fieldExpiry(c.args[2], form)
	when, names := c.expireFieldsArguments(c.from(3))
	changed := make([][]byte, 0, len(names))
	c.array(len(names))
	for _, name := range names {
		result := c.expireField(&e, name, at, when)
		if result > 0 {
			changed = append(changed, name)
		}
		c.int(int64(result))
	}
	e.doneExpiry(changed, at)
}

// expireFieldsArguments reads the arguments after the expiry.
func (c *call) expireFieldsArguments(args arguments) (when condition, names [][]byte) {
	for len(args) > 0 {
		if !when.option(&args) {
			c.refuseIf(names == nil && len(args) < 3 && optionIs(args[0], "fields"), resp.ErrFieldsIncomplete)
			c.fieldsOption(&args, &names, 1, resp.ErrNumFieldsZero)
		}
	}
	c.refuseIf(names == nil, resp.ErrFieldsMissing)
	c.refuseIf(countPresent(when.nx, when.xx, when.gt, when.lt) > 1, resp.ErrManyConditions)
	return when, names
}

// doneExpiry is done for fields that all got the same expiry, or none if at is 0. If the expiry
// is in the past, the fields were removed.
func (e *edit) doneExpiry(fields [][]byte, at int64) {
	event := "hexpire"
	switch {
	case at == 0:
		event = "hpersist"
		e.call.propagate("HPERSIST", e.Key, "FIELDS", len(fields), fields)
	case at <= e.call.store.expiryCutoff():
		event = "hdel"
		e.call.propagate("HDEL", e.Key, fields)
	default:
		e.call.propagate("HPEXPIREAT", e.Key, e.call.store.dateOf(at), "FIELDS", len(fields), fields)
	}
	e.doneIf(len(fields) > 0, event)
}

// expireField sets the expiry of a field. If it is in the past, it removes the field.
func (c *call) expireField(e *edit, name []byte, at int64, when condition) (result int) {
	var r keyspace.Record
	switch {
	case !e.Items.Get(name, &r):
		return noField
	case !when.allows(r.ExpireAt, at):
		return notPermitted
	case at <= c.store.expiryCutoff():
		e.Items.Remove(name)
		return fieldIsExpired
	}
	r.ExpireAt = at
	e.Items.Put(&r)
	return fieldChanged
}

// fieldExpiry reads the expiry of a field, and returns it in ms of log time.
func (c *call) fieldExpiry(arg []byte, form expiryForm) int64 {
	const maxMs = 1<<46 - 1 // as in Redis
	n := c.integer(arg)
	c.refuseIf(n < 0, resp.ErrFieldExpiryNegative)
	return c.store.logTime(max(c.expiryDate(n, form, maxMs), 1)) // 0 means no expiry
}

// fieldNames reads "FIELDS 2 a b". notPositive is the error text for an invalid number.
func (c *call) fieldNames(args arguments, notPositive string) (names [][]byte) {
	c.refuseIf(!args.option("fields", 1), resp.ErrNoFieldsWord)
	n := c.atLeast(1, args.next(), notPositive)
	c.refuseIf(n != int64(len(args)), resp.ErrNumFields)
	return args
}

// fieldsOption is fieldNames for the commands that take options after the fields. Each
// field has width arguments. It refuses any other word, so the caller tries its own options first.
func (c *call) fieldsOption(args *arguments, fields *[][]byte, width int64, notPositive string) {
	if word := args.next(); !optionIs(word, "fields") {
		c.refuse(resp.UnknownArgument(c.copied(word)))
	}
	c.refuseIf(*fields != nil, resp.ErrFieldsTwice)
	c.refuseArityIf(len(*args) == 0)
	n := c.atLeast(1, args.next(), notPositive)
	c.refuseIf(n > math.MaxInt32, notPositive)
	c.refuseIf(n*width > int64(len(*args)), resp.ErrTooFewFields)
	*fields, *args = (*args)[:n*width], (*args)[n*width:]
}

func httl(c *call)         { c.fieldTTLs(c.now, 1000) }
func hpttl(c *call)        { c.fieldTTLs(c.now, 1) }
func hexpireTime(c *call)  { c.fieldTTLs(c.store.AheadMs(), 1000) }
func hpexpireTime(c *call) { c.fieldTTLs(c.store.AheadMs(), 1) }

// fieldTTLs replies the expiry of fields, relative to baseMs, in units of unitMs, rounded up.
func (c *call) fieldTTLs(baseMs, unitMs int64) {
	items := c.lookupLive(c.args[1], keyspace.Hash)
	names := c.fieldNames(c.from(2), resp.ErrNumFieldsNotPositive)
	c.array(len(names))
	for _, name := range names {
		switch r, found := items.get(name); {
		case !found:
			c.int(noField)
		case r.ExpireAt == 0:
			c.int(noFieldExpiry)
		default:
			c.int((max(r.ExpireAt-baseMs, 0) + unitMs - 1) / unitMs)
		}
	}
}

func hpersist(c *call) {
	e := c.editItems(c.args[1], keyspace.Hash)
	names := c.fieldNames(c.from(2), resp.ErrNumFieldsNotPositive)
	changed := false
	c.array(len(names))
	for _, name := range names {
		var r keyspace.Record
		switch {
		case !e.Items.Get(name, &r):
			c.int(noField)
		case r.ExpireAt == 0:
			c.int(noFieldExpiry)
		default:
			r.ExpireAt = 0
			e.Items.Put(&r)
			c.int(fieldChanged)
			changed = true
		}
	}
	e.doneIf(changed, "hpersist")
}

func hgetdel(c *call) {
	e := c.editItems(c.args[1], keyspace.Hash)
	names := c.fieldNames(c.from(2), resp.ErrNumFieldsNotPositive)
	changed := false
	c.array(len(names))
	for _, name := range names {
		c.field(e.Items, name)
		changed = e.Items.Remove(name) || changed
	}
	c.propagate("HDEL", e.Key, names)
	e.doneIf(changed, "hdel")
}

// hgetex replies the values of fields and then changes their expiry.
func hgetex(c *call) {
	e := c.editItems(c.args[1], keyspace.Hash)
	at, names := c.hgetexArguments(c.from(2))
	changed := make([][]byte, 0, len(names))
	c.array(len(names))
	for _, name := range names {
		c.field(e.Items, name)
		var r keyspace.Record
		if at == sameExpiry || !e.Items.Get(name, &r) || at == 0 && r.ExpireAt == 0 {
			continue
		}
		r.ExpireAt = at
		if at == 0 || at > c.store.expiryCutoff() {
			e.Items.Put(&r)
		} else {
			e.Items.Remove(name)
		}
		changed = append(changed, name)
	}
	e.doneExpiry(changed, at)
}

// sameExpiry means that HGETEX does not change the expiry.
const sameExpiry = math.MaxInt64

// hgetexArguments reads the arguments after the key.
func (c *call) hgetexArguments(args arguments) (at int64, names [][]byte) {
	at = sameExpiry
	for len(args) > 0 {
		if !c.hgetexOption(&args, &at) {
			c.refuseIf(wordAmong(args[0], hsetexWords) >= 0, resp.ErrOptionOfOther)
			c.fieldsOption(&args, &names, 1, resp.ErrFieldCount)
		}
	}
	return at, names
}

// hgetexOption reads PERSIST or an expiry. It returns false if args begin with something else.
func (c *call) hgetexOption(args *arguments, at *int64) bool {
	form, isExpiry := args.expiryOption()
	if !isExpiry && !args.option("persist", 0) {
		return false
	}
	c.refuseIf(*at != sameExpiry, resp.ErrFieldPersistTwice)
	*at = 0
	if isExpiry {
		c.refuseIf(len(*args) == 0, resp.ErrFieldExpiryMissing)
		*at = c.fieldExpiry(args.next(), form)
	}
	return true
}

var hsetexWords = []string{"keepttl", "fnx", "fxx"}

// fieldSetting contains the arguments of HSETEX.
type fieldSetting struct {
	onlyMissing, onlyExisting bool
	hasExpiry, keepExpiry     bool
	expireAt                  int64
	fields                    [][]byte // and values
}

// hsetex sets either all fields or none.
func hsetex(c *call) {
	var s fieldSetting
	s.parse(c, c.from(2))
	e := c.editItems(c.args[1], keyspace.Hash)
	var r keyspace.Record
	for i := 0; i < len(s.fields); i += 2 {
		if found := e.Items.Get(s.fields[i], &r); found && s.onlyMissing || !found && s.onlyExisting {
			c.int(0)
			return
		}
	}
	for i := 0; i < len(s.fields); i += 2 {
		name, at := s.fields[i], s.expireAt
		if s.keepExpiry && e.Items.Get(name, &r) {
			at = r.ExpireAt
		}
		if s.hasExpiry && at <= c.store.expiryCutoff() {
			e.Items.Remove(name)
		} else {
			c.setFieldUntil(&e.Record, name, s.fields[i+1], at)
		}
	}
	s.done(&e)
	c.int(1)
}

// done reports the fields as set. If their expiry is in the past, it then also reports them as
// removed, as Redis does.
func (s *fieldSetting) done(e *edit) {
	c := e.call
	switch {
	case s.hasExpiry && s.expireAt <= c.store.expiryCutoff():
		names := make([][]byte, 0, len(s.fields)/2)
		for i := 0; i < len(s.fields); i += 2 {
			names = append(names, s.fields[i])
		}
		c.propagate("HDEL", e.Key, names)
		e.emit("hset")
		e.done("hdel")
		return
	case s.hasExpiry:
		c.propagate("HSETEX", e.Key, "PXAT", c.store.dateOf(s.expireAt), "FIELDS", len(s.fields)/2, s.fields)
	case s.keepExpiry:
		c.propagate("HSETEX", e.Key, "KEEPTTL", "FIELDS", len(s.fields)/2, s.fields)
	default:
		c.propagate("HSET", e.Key, s.fields)
	}
	e.done("hset")
	if s.hasExpiry {
		e.emit("hexpire")
	}
}

// parse reads the arguments after the key.
func (s *fieldSetting) parse(c *call, args arguments) {
	for len(args) > 0 {
		if !s.option(c, &args) {
			c.refuseIf(optionIs(args[0], "persist"), resp.ErrOptionOfOther)
			c.fieldsOption(&args, &s.fields, 2, resp.ErrFieldCount)
		}
	}
}

// option reads one option. It returns false if args begin with something else.
func (s *fieldSetting) option(c *call, args *arguments) bool {
	word := (*args)[0]
	switch form, isExpiry := args.expiryOption(); {
	case isExpiry:
		c.refuseIf(s.hasExpiry || s.keepExpiry, resp.ErrFieldExpiryTwice)
		c.refuseIf(len(*args) == 0, resp.ErrFieldExpiryMissing)
		s.hasExpiry, s.expireAt = true, c.fieldExpiry(args.next(), form)
	case args.option("keepttl", 0):
		c.refuseIf(s.hasExpiry || s.keepExpiry, resp.ErrFieldExpiryTwice)
		s.keepExpiry = true
	case args.option("fnx", 0), args.option("fxx", 0):
		c.refuseIf(s.onlyMissing || s.onlyExisting, resp.ErrFieldConditionTwice)
		s.onlyMissing, s.onlyExisting = optionIs(word, "fnx"), optionIs(word, "fxx")
	default:
		return false
	}
	return true
}
