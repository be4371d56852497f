package fsm

import (
	"math"

	"redoubt/resp"
)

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
			c.refuse(resp.UnsupportedOption(args[0]))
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
	e.call.outcome("PEXPIREAT", e.Key, e.call.store.dateOf(at))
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
	r := c.lookup(c.args[1])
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
