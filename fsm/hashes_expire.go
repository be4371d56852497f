package fsm

import (
	"math"

	"redoubt/keyspace"
	"redoubt/resp"
)

// Fields of hashes may have their own expiry. Expired fields are removed like keys, at the
// beginning of an entry (expire.go).

// withoutExpired returns a copy of a hash without its expired fields. It is for reading. It is
// needed if more fields have expired than one entry removes.
func (c *call) withoutExpired(r *keyspace.Record) (live keyspace.Record) {
	items := c.store.space.EditItems(&live, keyspace.Hash)
	all := c.store.space.Items(r)
	all.Between(0, all.Len(), func(item *keyspace.Record) bool {
		if !item.Expired(c.store.due()) {
			items.Put(item)
		}
		return c.spend(1)
	})
	if items.Len() == 0 {
		return keyspace.Record{}
	}
	live.Key, live.Encoding, live.Version, live.ExpireAt = r.Key, r.Encoding, r.Version, r.ExpireAt
	return live
}

func hexpire(c *call)    { c.expireFields(c.store.Date(), 1000) }
func hpexpire(c *call)   { c.expireFields(c.store.Date(), 1) }
func hexpireAt(c *call)  { c.expireFields(0, 1000) }
func hpexpireAt(c *call) { c.expireFields(0, 1) }

// The replies of these commands for each field.
const (
	noField        = -2
	noFieldExpiry  = -1
	notPermitted   = 0
	fieldChanged   = 1
	fieldIsExpired = 2
)

// expireFields sets the expiry of fields to the date baseMs plus the argument, which is in units of
// unitMs. If the expiry is in the past, it removes the fields.
func (c *call) expireFields(baseMs, unitMs int64) {
	e, ok := c.editItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
	at, errText := c.fieldExpiry(c.args[2], baseMs, unitMs)
	rest, condition := c.args[3:], ttlCondition{}
	switch {
	case optionIs(rest[0], "nx"):
		condition.nx = true
	case optionIs(rest[0], "xx"):
		condition.xx = true
	case optionIs(rest[0], "gt"):
		condition.gt = true
	case optionIs(rest[0], "lt"):
		condition.lt = true
	}
	if condition != (ttlCondition{}) {
		rest = rest[1:]
	}
	var names [][]byte
	if errText == "" {
		names, errText = fieldNames(rest, resp.ErrNumFieldsZero)
	}
	if errText != "" {
		c.err(errText)
		return
	}
	changed := make([][]byte, 0, len(names))
	c.array(len(names))
	for _, name := range names {
		result := c.expireField(&e, name, at, condition)
		if result > 0 {
			changed = append(changed, name)
		}
		c.int(int64(result))
	}
	e.doneExpiry(changed, at)
}

// doneExpiry is done for fields that all got the same expiry, or none if at is 0. If the expiry
// is in the past, the fields were removed.
func (e *edit) doneExpiry(fields [][]byte, at int64) {
	event := "hexpire"
	switch {
	case at == 0:
		event = "hpersist"
		e.call.outcome("HPERSIST", e.Key, "FIELDS", len(fields), fields)
	case at <= e.call.store.due():
		event = "hdel"
		e.call.outcome("HDEL", e.Key, fields)
	default:
		e.call.outcome("HPEXPIREAT", e.Key, e.call.store.dateOf(at), "FIELDS", len(fields), fields)
	}
	e.doneIf(len(fields) > 0, event)
}

// expireField sets the expiry of a field. If it is in the past, it removes the field.
func (c *call) expireField(e *edit, name []byte, at int64, condition ttlCondition) (result int) {
	var r keyspace.Record
	switch {
	case !e.Items.Get(name, &r):
		return noField
	case !condition.allows(r.ExpireAt, at):
		return notPermitted
	case at <= c.store.due():
		e.Items.Remove(name)
		return fieldIsExpired
	}
	r.ExpireAt = at
	e.Items.Put(&r)
	return fieldChanged
}

// fieldExpiry computes an expiry, or returns the text of an error if it is invalid for a field.
func (c *call) fieldExpiry(arg []byte, baseMs, unitMs int64) (at int64, errText string) {
	const maxMs = 1<<46 - 1 // as in Redis
	n, ok := parseInt(arg)
	switch {
	case !ok:
		return 0, resp.ErrNotInteger
	case n < 0:
		return 0, resp.ErrFieldExpiryNegative
	case n > maxMs/unitMs || n*unitMs > maxMs-baseMs:
		return 0, resp.InvalidExpire(c.spec.Name)
	}
	return c.store.logTime(max(n*unitMs+baseMs, 1)), "" // 0 means no expiry
}

// fieldNames reads "FIELDS 2 a b". notPositive is the error text for an invalid number.
func fieldNames(args [][]byte, notPositive string) (names [][]byte, errText string) {
	if len(args) < 2 || !optionIs(args[0], "fields") {
		return nil, resp.ErrNoFieldsWord
	}
	n, ok := parseInt(args[1])
	switch {
	case !ok || n < 1:
		return nil, notPositive
	case n != int64(len(args)-2):
		return nil, resp.ErrNumFields
	}
	return args[2:], ""
}

func httl(c *call)         { c.fieldTTLs(c.now, 1000) }
func hpttl(c *call)        { c.fieldTTLs(c.now, 1) }
func hexpireTime(c *call)  { c.fieldTTLs(c.store.AheadMs(), 1000) }
func hpexpireTime(c *call) { c.fieldTTLs(c.store.AheadMs(), 1) }

// fieldTTLs replies the expiry of fields, relative to baseMs, in units of unitMs, rounded up.
func (c *call) fieldTTLs(baseMs, unitMs int64) {
	items, ok := c.lookupItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
	names, errText := fieldNames(c.args[2:], resp.ErrNumFieldsNotPositive)
	if errText != "" {
		c.err(errText)
		return
	}
	c.array(len(names))
	for _, name := range names {
		var r keyspace.Record
		switch {
		case !items.Get(name, &r):
			c.int(noField)
		case r.ExpireAt == 0:
			c.int(noFieldExpiry)
		default:
			c.int((max(r.ExpireAt-baseMs, 0) + unitMs - 1) / unitMs)
		}
	}
}

func hpersist(c *call) {
	e, ok := c.editItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
	names, errText := fieldNames(c.args[2:], resp.ErrNumFieldsNotPositive)
	if errText != "" {
		c.err(errText)
		return
	}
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
	e, ok := c.editItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
	names, errText := fieldNames(c.args[2:], resp.ErrNumFieldsNotPositive)
	if errText != "" {
		c.err(errText)
		return
	}
	changed := false
	c.array(len(names))
	for _, name := range names {
		c.field(e.Items, name)
		changed = e.Items.Remove(name) || changed
	}
	c.outcome("HDEL", e.Key, names)
	e.doneIf(changed, "hdel")
}

// hgetex replies the values of fields and then changes their expiry.
func hgetex(c *call) {
	e, ok := c.editItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
	rest, at, errText := c.args[2:], int64(math.MaxInt64), "" // MaxInt64: do not change the expiry
	if optionIs(rest[0], "persist") {
		rest, at = rest[1:], 0
	} else if baseMs, unitMs := c.expiryOption(rest[0]); unitMs > 0 {
		at, errText = c.fieldExpiry(rest[1], baseMs, unitMs)
		rest = rest[2:]
	}
	var names [][]byte
	if errText == "" {
		names, errText = fieldNames(rest, resp.ErrNumFieldsNotPositive)
	}
	if errText != "" {
		c.err(errText)
		return
	}
	changed := make([][]byte, 0, len(names))
	c.array(len(names))
	for _, name := range names {
		c.field(e.Items, name)
		var r keyspace.Record
		if at == math.MaxInt64 || !e.Items.Get(name, &r) || at == 0 && r.ExpireAt == 0 {
			continue
		}
		if r.ExpireAt = at; at == 0 || at > c.store.due() {
			e.Items.Put(&r)
		} else {
			e.Items.Remove(name)
		}
		changed = append(changed, name)
	}
	e.doneExpiry(changed, at)
}

// expiryOption returns the base and the unit of the number after EX, PX, EXAT or PXAT. For any
// other word, unitMs is 0.
func (c *call) expiryOption(word []byte) (baseMs, unitMs int64) {
	switch expireOption(word) {
	case "EX":
		return c.store.Date(), 1000
	case "PX":
		return c.store.Date(), 1
	case "EXAT":
		return 0, 1000
	case "PXAT":
		return 0, 1
	}
	return 0, 0
}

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
	if errText := s.parse(c, c.args[2:]); errText != "" {
		c.err(errText)
		return
	}
	e, ok := c.editItems(c.args[1], keyspace.Hash)
	if !ok {
		return
	}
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
		if s.hasExpiry && at <= c.store.due() {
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
	case s.hasExpiry && s.expireAt <= c.store.due():
		names := make([][]byte, 0, len(s.fields)/2)
		for i := 0; i < len(s.fields); i += 2 {
			names = append(names, s.fields[i])
		}
		c.outcome("HDEL", e.Key, names)
		e.report("hset")
		e.done("hdel")
		return
	case s.hasExpiry:
		c.outcome("HSETEX", e.Key, "PXAT", c.store.dateOf(s.expireAt), "FIELDS", len(s.fields)/2, s.fields)
	case s.keepExpiry:
		c.outcome("HSETEX", e.Key, "KEEPTTL", "FIELDS", len(s.fields)/2, s.fields)
	default:
		c.outcome("HSET", e.Key, s.fields)
	}
	e.done("hset")
	if s.hasExpiry {
		e.report("hexpire")
	}
}

// parse returns the text of an error.
func (s *fieldSetting) parse(c *call, args [][]byte) (errText string) {
	for ; len(args) > 0; args = args[1:] {
		baseMs, unitMs := c.expiryOption(args[0])
		isKeep := optionIs(args[0], "keepttl")
		onlyMissing, onlyExisting := optionIs(args[0], "fnx"), optionIs(args[0], "fxx")
		switch {
		case optionIs(args[0], "fields"):
			return s.parseFields(c, args[1:])
		case (unitMs > 0 || isKeep) && (s.hasExpiry || s.keepExpiry):
			return resp.ErrFieldExpiryTwice
		case isKeep:
			s.keepExpiry = true
		case unitMs > 0 && len(args) == 1:
			return resp.ErrFieldExpiryMissing
		case unitMs > 0:
			s.hasExpiry = true
			if s.expireAt, errText = c.fieldExpiry(args[1], baseMs, unitMs); errText != "" {
				return errText
			}
			args = args[1:]
		case (onlyMissing || onlyExisting) && (s.onlyMissing || s.onlyExisting):
			return resp.ErrFieldConditionTwice
		case onlyMissing || onlyExisting:
			s.onlyMissing, s.onlyExisting = onlyMissing, onlyExisting
		default:
			return resp.UnknownArgument(args[0])
		}
	}
	return resp.ErrNoFieldsWord
}

func (s *fieldSetting) parseFields(c *call, args [][]byte) (errText string) {
	if len(args) < 3 {
		return resp.WrongArity(c.spec.Name)
	}
	n, ok := parseInt(args[0])
	switch s.fields = args[1:]; {
	case !ok || n < 1 || n > math.MaxInt32:
		return resp.ErrFieldCount
	case len(s.fields)%2 != 0 || n != int64(len(s.fields)/2):
		return resp.WrongArity(c.spec.Name)
	}
	return ""
}
