package fsm

import (
	"math"
	"math/big"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

func incr(c *call) { c.add(1) }
func decr(c *call) { c.add(-1) }

func incrBy(c *call) { c.add(c.integer(c.args[2])) }

func decrBy(c *call) {
	by := c.integer(c.args[2])
	c.refuseIf(by == math.MinInt64, resp.ErrDecrOverflow) // it cannot be negated
	c.add(-by)
}

// add adds to the integer at the first key and replies the sum.
func (c *call) add(by int64) {
	e, n := c.editString(c.args[1]), by
	if e.existed {
		n = c.sum(c.integer(numberText(&e.Record)), by)
	}
	c.int(n)
	e.setString(strconv.AppendInt(c.digits[:0], n, 10), keyspace.EncodingAuto)
	e.done("incrby")
}

// sum refuses an overflow.
func (c *call) sum(n, by int64) int64 {
	c.refuseIf(by < 0 && n < math.MinInt64-by || by > 0 && n > math.MaxInt64-by, resp.ErrOverflow)
	return n + by
}

func incrByFloat(c *call) {
	e, old := c.editString(c.args[1]), newLongDouble()
	if e.existed {
		old = c.longDoubleOr(numberText(&e.Record), resp.ErrNotFloat)
	}
	text := c.longDoubleSum(old, c.longDoubleOr(c.args[2], resp.ErrNotFloat))
	c.bulk(text)
	e.setString(text, keyspace.EncodingText)
	e.doneSet("incrbyfloat")
}

// longDoubleOr reads a long double. It counts the work to read the number and to print a sum. This
// work grows with the square of the exponent.
func (c *call) longDoubleOr(b []byte, errText string) *big.Float {
	f, ok := parseLongDouble(b)
	exponent := longDoubleMaxExp // a number may be refused because of its exponent
	if ok {
		exponent = f.MantExp(nil)
	}
	c.count(20 + len(b) + exponent*exponent/(1<<13))
	c.refuseIf(!ok, errText)
	return f
}

// longDoubleSum adds by to f and returns the text of the sum. It refuses an infinite sum.
func (c *call) longDoubleSum(f, by *big.Float) []byte {
	c.refuseIf(f.IsInf() || by.IsInf() || exceedsLongDouble(f.Add(f, by)), resp.ErrNaNOrInfinity)
	return formatLongDouble(f)
}

// numberText returns a string that must be a number. If it is too long for that, the result is
// empty.
func numberText(r *keyspace.Record) []byte {
	if r.Len() > longDoubleMaxText {
		return nil
	}
	return r.Bytes()
}
