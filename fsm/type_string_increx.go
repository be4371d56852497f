package fsm

import (
	"math"
	"math/big"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// incrExOptions are those of INCREX.
type incrExOptions struct {
	by           int64
	byFloat      *big.Float // nil: the numbers are integers
	lower, upper []byte     // nil: not given. Their type depends on BYFLOAT, which may follow them
	saturate     bool
	persist      bool
	onlyFirst    bool   // ENX: a key that has an expiry keeps it
	expire       []byte // nil: not given
	form         expiryForm
}

func (c *call) incrExOptions(args arguments) (o incrExOptions) {
	o.by = 1
	for hasIncrement := false; len(args) > 0; {
		switch {
		case !hasIncrement && args.option("BYINT", 1):
			hasIncrement, o.by = true, c.integerOr(args.next(), resp.ErrIncrementNotInteger)
		case !hasIncrement && args.option("BYFLOAT", 1):
			hasIncrement, o.byFloat = true, c.longDoubleOr(args.next(), resp.ErrIncrementNotFloat)
			c.refuseIf(o.byFloat.IsInf(), resp.ErrIncrementInfinite)
		case o.lower == nil && args.option("LBOUND", 1):
			o.lower = args.next()
		case o.upper == nil && args.option("UBOUND", 1):
			o.upper = args.next()
		case !o.saturate && args.option("SATURATE", 0):
			o.saturate = true
		case !o.onlyFirst && !o.persist && args.option("ENX", 0):
			o.onlyFirst = true
		case !o.onlyFirst && !o.persist && o.expire == nil && args.option("PERSIST", 0):
			o.persist = true
		default:
			form, ok := args.expiryOption()
			c.refuseIf(!ok || o.persist || o.expire != nil || len(args) == 0, resp.ErrSyntax)
			o.form, o.expire = form, args.next()
		}
	}
	return o
}

func incrEx(c *call) {
	if o := c.incrExOptions(c.from(2)); o.byFloat != nil {
		c.incrExFloat(&o)
	} else {
		c.incrExInteger(&o)
	}
}

func (c *call) incrExInteger(o *incrExOptions) {
	lower, upper := int64(math.MinInt64), int64(math.MaxInt64)
	if o.lower != nil {
		lower = c.integerOr(o.lower, resp.ErrLowerNotInteger)
	}
	if o.upper != nil {
		upper = c.integerOr(o.upper, resp.ErrUpperNotInteger)
	}
	c.refuseIf(lower > upper, resp.ErrBoundsReversed)
	expireAt := c.incrExExpiry(o)
	e, old := c.editString(c.args[1]), int64(0)
	if e.existed {
		old = c.integer(numberText(&e.Record))
	}
	sum := old + o.by
	overflows := (sum < old) != (o.by < 0)
	n := min(max(sum, lower), upper)
	switch {
	case overflows && o.by < 0:
		n = lower
	case overflows:
		n = upper
	}
	isApplied := o.saturate || !overflows && n == sum
	if !isApplied {
		n = old
	}
	c.refuseIf((n-old < 0) != (n < old), resp.ErrAppliedOverflow)
	c.array(2)
	c.int(n)
	c.int(n - old)
	if isApplied {
		e.setString(strconv.AppendInt(c.digits[:0], n, 10), keyspace.EncodingAuto)
		e.doneIncrEx(o, expireAt, "incrby")
	}
}

func (c *call) incrExFloat(o *incrExOptions) {
	upper := newLongDouble().SetUint64(math.MaxUint64)
	upper.SetMantExp(upper, longDoubleMaxExp-longDoublePrecision)
	lower := newLongDouble().Neg(upper)
	if o.lower != nil {
		lower = c.longDoubleOr(o.lower, resp.ErrLowerNotFloat)
	}
	if o.upper != nil {
		upper = c.longDoubleOr(o.upper, resp.ErrUpperNotFloat)
	}
	c.refuseIf(lower.Cmp(upper) > 0, resp.ErrBoundsReversed)
	expireAt := c.incrExExpiry(o)
	e, old := c.editString(c.args[1]), newLongDouble()
	if e.existed {
		old = c.longDoubleOr(numberText(&e.Record), resp.ErrNotFloat)
		c.refuseIf(old.IsInf(), resp.ErrValueInfinite)
	}
	sum := newLongDouble().Add(old, o.byFloat)
	f := sum
	switch overflows := exceedsLongDouble(sum); {
	case overflows && sum.Sign() > 0, !overflows && sum.Cmp(upper) > 0:
		f = upper
	case overflows, sum.Cmp(lower) < 0:
		f = lower
	}
	isApplied := o.saturate || f == sum
	if !isApplied {
		f = old
	}
	applied := newLongDouble().Sub(f, old)
	c.refuseIf(exceedsLongDouble(applied), resp.ErrAppliedInfinite)
	text := formatLongDouble(f)
	c.array(2)
	c.doubleText(text)
	c.doubleText(formatLongDouble(applied))
	if isApplied {
		e.setString(text, keyspace.EncodingText)
		e.doneIncrEx(o, expireAt, "incrbyfloat")
	}
}

// doubleText replies a number that may have more digits than a float64.
func (c *call) doubleText(text []byte) {
	if c.proto == 2 {
		c.bulk(text)
		return
	}
	c.countReply(len(text))
	c.out = append(append(append(c.out, ','), text...), '\r', '\n')
}

// incrExExpiry is expiry for INCREX.
func (c *call) incrExExpiry(o *incrExOptions) int64 {
	c.refuseIf(o.onlyFirst && o.expire == nil, resp.ErrENXAlone)
	return c.expiry(o.expire, o.form)
}

// doneIncrEx stores the new number with its expiry.
func (e *edit) doneIncrEx(o *incrExOptions, expireAt int64, event string) {
	expires := expireAt != 0 && (!o.onlyFirst || e.ExpireAt == 0)
	switch {
	case expires && expireAt <= e.call.store.expiryCutoff():
		e.remove()
	case expires:
		e.ExpireAt = expireAt
		e.doneSet(event)
		e.emit("expire")
	case o.persist && e.ExpireAt != 0:
		e.ExpireAt = 0
		e.doneSet(event)
		e.emit("persist")
	default:
		e.doneSet(event)
	}
}
