package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The string commands that read and write whole values. Ranges, counters and LCS have their own
// files.

func get(c *call) {
	r := c.lookupString(c.args[1])
	c.stringOrNull(&r)
}

func (c *call) stringOrNull(r *keyspace.Record) {
	if r.Exists() {
		c.string(r)
	} else {
		c.null()
	}
}

func mget(c *call) {
	c.array(len(c.args) - 1)
	for _, key := range c.args[1:] {
		if r := c.lookup(key); r.Kind == keyspace.String {
			c.string(&r)
		} else {
			c.null()
		}
	}
}

func strLen(c *call) {
	r := c.lookupString(c.args[1])
	c.int(int64(r.Len()))
}

func set(c *call) {
	key, value, opts := c.args[1], c.args[2], c.stringOptions(c.from(3), setOptions)
	expireAt := c.expiry(opts.expire, opts.form)
	readsValue := opts.get || opts.condition.word != ""
	if !readsValue && !opts.nx && !opts.xx && !opts.keepTTL { // the old key is not needed
		c.setString(key, value, expireAt)
		c.ok()
		return
	}
	e := c.edit(key)
	if readsValue {
		c.checkKind(&e.Record, keyspace.String)
	}
	sets := opts.allows(e.existed) && c.holds(opts.condition, &e.Record)
	switch {
	case opts.get:
		c.stringOrNull(&e.Record) // copied into the reply before the change
	case sets:
		c.ok()
	default:
		c.null()
	}
	if sets {
		e.replace(value, expireAt, opts.keepTTL)
	}
}

// replace completes the edit of a SET.
func (e *edit) replace(value []byte, expireAt int64, keepTTL bool) {
	if !keepTTL {
		e.ExpireAt = expireAt
	}
	e.setString(value, keyspace.EncodingAuto)
	e.doneSet("set")
	if expireAt != 0 {
		e.report("expire")
	}
}

func setNX(c *call) {
	e := c.edit(c.args[1])
	if e.existed {
		c.int(0)
		return
	}
	e.setString(c.args[2], keyspace.EncodingAuto)
	e.done("set")
	c.int(1)
}

func setEx(c *call)  { c.setWithTTL(inSeconds) }
func psetEx(c *call) { c.setWithTTL(inMs) }

func (c *call) setWithTTL(form expiryForm) {
	c.setString(c.args[1], c.args[3], c.expiry(c.args[2], form))
	c.ok()
}

func getSet(c *call) {
	e := c.editString(c.args[1])
	c.stringOrNull(&e.Record)
	e.setString(c.args[2], keyspace.EncodingAuto)
	e.ExpireAt = 0
	e.done("set")
}

func getDel(c *call) {
	e := c.editString(c.args[1])
	c.stringOrNull(&e.Record)
	e.remove()
}

func getEx(c *call) {
	opts := c.stringOptions(c.from(2), getExOptions)
	e := c.editString(c.args[1])
	if !e.existed {
		c.null()
		return
	}
	expireAt := c.expiry(opts.expire, opts.form)
	c.string(&e.Record)
	switch {
	case opts.expire != nil:
		e.expire(expireAt)
	case opts.persist && e.ExpireAt != 0:
		e.ExpireAt = 0
		e.done("persist")
	}
}

func mset(c *call) {
	c.refuseArityIf(len(c.args)%2 == 0)
	c.setAll()
	c.ok()
}

func msetNX(c *call) {
	c.refuseArityIf(len(c.args)%2 == 0)
	for i := 1; i < len(c.args); i += 2 {
		if c.edit(c.args[i]).existed {
			c.int(0)
			return
		}
	}
	c.setAll()
	c.int(1)
}

func msetEx(c *call) {
	keys := c.atLeast(1, c.args[1], resp.ErrMSetExCount)
	c.refuseIf(keys > math.MaxInt32, resp.ErrMSetExCount)
	c.refuseIf(2*keys > int64(len(c.args)-2), resp.ErrMSetExPairs)
	pairs := c.args[2 : 2+2*keys]
	opts := c.stringOptions(c.from(2+len(pairs)), msetExOptions)
	expireAt := c.expiry(opts.expire, opts.form)
	for i := 0; i < len(pairs) && (opts.nx || opts.xx); i += 2 {
		if !opts.allows(c.edit(pairs[i]).existed) {
			c.int(0)
			return
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		e := c.edit(pairs[i])
		e.replace(pairs[i+1], expireAt, opts.keepTTL)
	}
	c.int(1)
}

// setAll sets the keys of an MSET.
func (c *call) setAll() {
	for i := 1; i < len(c.args); i += 2 {
		c.setString(c.args[i], c.args[i+1], 0)
	}
}
