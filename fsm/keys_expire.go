package fsm

import (
	"math"

	"redoubt/resp"
)

// The expiry of keys. A relative time starts at the log time at which the entry is applied. So
// the expiry is the same on every node.

func expire(c *call)    { c.expire(c.store.Date(), 1000) }
func pexpire(c *call)   { c.expire(c.store.Date(), 1) }
func expireAt(c *call)  { c.expire(0, 1000) }
func pexpireAt(c *call) { c.expire(0, 1) }

// expire sets the expiry of a key to the date baseMs plus the argument, which is in units of unitMs. If
// the expiry is in the past, it removes the key.
func (c *call) expire(baseMs, unitMs int64) {
	condition, ok := c.expireCondition(c.args[3:])
	if !ok {
		return
	}
	at, ok := parseInt(c.args[2])
	if !ok {
		c.err(resp.ErrNotInteger)
		return
	}
	if at > math.MaxInt64/unitMs || at < math.MinInt64/unitMs || at*unitMs > math.MaxInt64-baseMs {
		c.err(resp.InvalidExpire(c.spec.Name))
		return
	}
	at = c.store.logTime(at*unitMs + baseMs)

	key := c.args[1]
	e := c.edit(key)
	switch {
	case !e.existed || !condition.allows(e.ExpireAt, at):
		c.int(0)
		return
	}
	e.expire(at)
	c.int(1)
}

// expire sets the expiry of the key, in ms of log time. If it is in the past, it removes the
// key.
func (e *edit) expire(at int64) {
	if at <= e.call.store.due() {
		e.remove()
		return
	}
	e.ExpireAt = at
	e.call.outcome("PEXPIREAT", e.Key, e.call.store.dateOf(at))
	e.done("expire")
}

// ttlCondition is the set of options of EXPIRE.
type ttlCondition struct{ nx, xx, gt, lt bool }

func (c *call) expireCondition(args [][]byte) (e ttlCondition, ok bool) {
	for _, arg := range args {
		switch {
		case optionIs(arg, "nx"):
			e.nx = true
		case optionIs(arg, "xx"):
			e.xx = true
		case optionIs(arg, "gt"):
			e.gt = true
		case optionIs(arg, "lt"):
			e.lt = true
		default:
			c.err(resp.UnsupportedOption(arg))
			return e, false
		}
	}
	switch {
	case e.nx && (e.xx || e.gt || e.lt):
		c.err(resp.ErrExpireNXWithOthers)
		return e, false
	case e.gt && e.lt:
		c.err(resp.ErrExpireGTWithLT)
		return e, false
	}
	return e, true
}

// allows compares the current expiry, 0 for none, with the next one. A key without an expiry
// counts as one that expires after all others.
func (e ttlCondition) allows(current, next int64) bool {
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
