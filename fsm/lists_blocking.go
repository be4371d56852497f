package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// List commands that wait for an element, see waiting.go.

func blpop(c *call) { c.popElementOrWait(left) }
func brpop(c *call) { c.popElementOrWait(right) }

func (c *call) popElementOrWait(side direction) {
	last := len(c.args) - 1
	c.popOrWait(c.args[last], c.args[1:last], keyspace.List, func(e *edit) {
		c.setUndoOfElements(e, side, 1)
		c.array(2)
		c.bulk(e.Key)
		from, to := side.first(1, e.Items.Len())
		c.elements(e.Items, from, to, side)
		e.Items.RemoveBetween(from, to)
		c.outcome(side.popEvent(), e.Key)
		e.done(side.popEvent())
	})
}

func blmpop(c *call) {
	c.popFromFirst(c.args[1], c.args[2:], keyspace.List, c.parseSide, func(e *edit, side direction, count int64) {
		c.setUndoOfElements(e, side, count)
		c.popElements(e, side, count)
	})
}

func brpoplpush(c *call) { c.moveElement(right, left, c.parseTimeout(c.args[3])) }

func blmove(c *call) {
	c.moveElement(c.parseSide(c.args[3]), c.parseSide(c.args[4]), c.parseTimeout(c.args[5]))
}

// setUndoOfElements is setUndo for elements that are popped next.
func (c *call) setUndoOfElements(e *edit, side direction, count int64) {
	if !c.isServed() {
		return
	}
	push := []byte("LPUSH")
	if side == right {
		push = []byte("RPUSH")
	}
	args := [][]byte{push, e.Key}
	from, to := side.first(count, e.Items.Len())
	c.walkItems(e.Items, from, to, side.reversed(), func(r *keyspace.Record) bool {
		args = append(args, r.Bytes())
		return true
	})
	c.setUndo(args...)
}

// parseTimeout reads a timeout in seconds; 0 means none.
func (c *call) parseTimeout(arg []byte) int64 {
	ms := math.Ceil(1000 * c.floatOr(arg, resp.ErrTimeoutNotFloat))
	c.refuseIf(ms >= 1<<63, resp.ErrTimeoutRange)
	return c.checkedTimeout(int64(max(ms, -1)))
}

// checkedTimeout refuses a timeout that is negative, or whose end is no date.
func (c *call) checkedTimeout(ms int64) int64 {
	c.refuseIf(ms < 0, resp.ErrTimeoutNegative)
	c.refuseIf(ms > math.MaxInt64-c.store.Date(), resp.ErrTimeoutRange)
	return ms
}
