package fsm

import (
	"math"
	"strconv"

	"redoubt/keyspace"
	"redoubt/resp"
)

func incr(c *call) { c.add(1) }
func decr(c *call) { c.add(-1) }

func incrBy(c *call) {
	by, ok := parseInt(c.args[2])
	if !ok {
		c.err(resp.ErrNotInteger)
		return
	}
	c.add(by)
}

func decrBy(c *call) {
	by, ok := parseInt(c.args[2])
	switch {
	case !ok:
		c.err(resp.ErrNotInteger)
	case by == math.MinInt64: // it cannot be negated
		c.err(resp.ErrDecrOverflow)
	default:
		c.add(-by)
	}
}

// add adds to the integer at the first key and replies the sum.
func (c *call) add(by int64) {
	key := c.args[1]
	e, ok := c.editString(key)
	if !ok {
		return
	}
	var n int64
	if e.existed {
		if n, ok = parseInt(numberText(&e.Record)); !ok {
			c.err(resp.ErrNotInteger)
			return
		}
	}
	if by < 0 && n < math.MinInt64-by || by > 0 && n > math.MaxInt64-by {
		c.err(resp.ErrOverflow)
		return
	}
	n += by
	c.int(n)
	e.setString(strconv.AppendInt(c.digits[:0], n, 10), keyspace.EncodingAuto)
	e.done("incrby")
}

func incrByFloat(c *call) {
	key := c.args[1]
	e, ok := c.editString(key)
	if !ok {
		return
	}
	sum := newLongDouble()
	if e.existed {
		if sum, ok = c.longDouble(numberText(&e.Record)); !ok {
			c.err(resp.ErrNotFloat)
			return
		}
	}
	by, ok := c.longDouble(c.args[2])
	if !ok {
		c.err(resp.ErrNotFloat)
		return
	}
	if sum.IsInf() || by.IsInf() || exceedsLongDouble(sum.Add(sum, by)) {
		c.err(resp.ErrNaNOrInfinity)
		return
	}
	text := formatLongDouble(sum)
	c.bulk(text)
	e.setString(text, keyspace.EncodingText)
	e.doneSet("incrbyfloat")
}

// numberText returns a string that must be a number. If it is too long for that, the result is
// empty.
func numberText(r *keyspace.Record) []byte {
	if r.Len() > longDoubleMaxText {
		return nil
	}
	return r.Bytes()
}
