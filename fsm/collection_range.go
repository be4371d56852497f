package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Common code of commands on lists and on sorted sets, the ordered collections.

// direction is the direction in which items are visited.
type direction int

const (
	forwards direction = iota
	backwards
)

// first returns the positions from ≤ i < to of the first count items, in the direction w, of a
// collection with length items.
func (w direction) first(count int64, length int) (from, to int) {
	n := int(min(count, int64(length)))
	if w == backwards {
		return length - n, length
	}
	return 0, n
}

func (w direction) reversed() direction { return forwards + backwards - w }

// walkItems is between in either direction.
func (c *call) walkItems(items *keyspace.Items, from, to int, dir direction, visit func(r *keyspace.Record) bool) {
	if dir == backwards {
		items.Backwards(from, to, visit)
	} else {
		items.Between(from, to, visit)
	}
}

// indexRange has the indexes of the first and the last item. Negative ones count from the
// end.
type indexRange struct{ first, last int64 }

// parseIndexRange reads both indexes.
func (c *call) parseIndexRange(first, last []byte) indexRange {
	return indexRange{c.integer(first), c.integer(last)}
}

// of returns the positions from ≤ i < to of the range in a collection with length items.
func (r indexRange) of(length int) (from, to int) {
	n := int64(length)
	if r.first < 0 {
		r.first = max(r.first+n, 0)
	}
	if r.last < 0 {
		r.last += n
	}
	from = int(min(r.first, n))
	return from, max(from, int(min(r.last, n-1))+1)
}

// popFromFirst implements LMPOP and ZMPOP: it pops items from the first key that exists.
// parseEnd reads the word for the end from which it pops. For BLMPOP and BZMPOP, timeout is the
// timeout argument; otherwise it is nil.
func (c *call) popFromFirst(
	timeout []byte, args arguments, kind keyspace.Kind,
	parseEnd func(arg []byte) direction, pop func(e *edit, dir direction, count int64),
) {
	n := c.atLeast(1, args.next(), resp.ErrNumKeys)
	c.refuseIf(n >= int64(len(args)), resp.ErrSyntax)
	keys, args := args[:n], args[n:]
	dir, count := parseEnd(args.next()), int64(1)
	if args.option("count", 1) {
		count = c.atLeast(1, args.next(), resp.ErrCountNotPositive)
	}
	c.refuseIf(len(args) > 0, resp.ErrSyntax)
	c.popOrWait(timeout, keys, kind, func(e *edit) {
		c.array(2)
		c.bulk(e.Key)
		pop(e, dir, count)
	})
}

// popOrWait calls pop for the first key that exists. If there is none, the client waits or gets
// a null. timeout is nil for commands that do not wait. A client that was waiting is served even
// if another key has the wrong type now.
func (c *call) popOrWait(timeout []byte, keys [][]byte, kind keyspace.Kind, pop func(e *edit)) {
	timeoutMs := int64(0)
	if timeout != nil {
		timeoutMs = c.parseTimeout(timeout)
	}
	var e edit
	for _, key := range keys {
		e = c.edit(key)
		if e.Kind == kind {
			c.store.space.EditItems(&e.Record, kind)
			pop(&e)
			return
		}
		c.refuseIf(e.existed, resp.ErrWrongType)
	}
	c.orWait(kind, keys, timeoutMs, c.nullArray)
}
