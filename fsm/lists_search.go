package fsm

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that search for an element by its value.

// search calls visit for each position from ≤ i < to that has an equal element, until it
// returns false.
func (c *call) search(
	items *keyspace.Items, element []byte, from, to int, dir direction, visit func(position int) bool,
) {
	position, step := from, 1
	if dir == backwards {
		position, step = to-1, -1
	}
	c.walkItems(items, from, to, dir, func(r *keyspace.Record) bool {
		at := position
		position += step
		return !r.Equals(element) || visit(at)
	})
}

// linsert adds an element before or after the first element that equals the pivot.
func linsert(c *call) {
	offset := c.oneOf(c.args[2], resp.ErrSyntax, "before", "after") // from the pivot
	e := c.editItems(c.args[1], keyspace.List)
	if !e.existed {
		c.int(0)
		return
	}
	position := -1
	c.search(e.Items, c.args[3], 0, e.Items.Len(), forwards, func(at int) bool {
		position = at
		return false
	})
	if position < 0 {
		c.int(-1)
		return
	}
	e.Items.Insert(position+offset, element(c.args[4]))
	e.done("linsert")
	c.int(int64(e.Items.Len()))
}

// lrem removes the first count elements that equal the given one. A negative count starts from
// the end, and 0 means all.
func lrem(c *call) {
	count := c.integer(c.args[2])
	e := c.editItems(c.args[1], keyspace.List)
	dir := forwards
	if count < 0 {
		dir, count = backwards, -count
	}
	var found []int
	c.search(e.Items, c.args[3], 0, e.Items.Len(), dir, func(at int) bool {
		found = append(found, at)
		return int64(len(found)) != count
	})
	if dir == forwards {
		slices.Reverse(found)
	}
	for _, at := range found { // from the end, so that the other positions stay valid
		e.Items.RemoveBetween(at, at+1)
	}
	e.doneIf(len(found) > 0, "lrem")
	c.int(int64(len(found)))
}

func lpos(c *call) {
	o := c.parseLposOptions(c.args[3:])
	items := c.lookupItems(c.args[1], keyspace.List)
	dir, rank := forwards, o.rank
	if rank < 0 {
		dir, rank = backwards, -rank
	}
	from, to := 0, items.Len()
	if o.maxLen > 0 {
		from, to = dir.first(o.maxLen, items.Len())
	}
	var found []int
	c.search(&items, c.args[2], from, to, dir, func(at int) bool {
		rank--
		if rank <= 0 {
			found = append(found, at)
		}
		return rank > 0 || o.count == 0 || int64(len(found)) < o.count
	})
	if o.isCounted {
		c.array(len(found))
	} else if len(found) == 0 {
		c.null()
	}
	for _, at := range found {
		c.int(int64(at))
	}
}

// lposOptions select the elements that LPOS replies.
type lposOptions struct {
	rank      int64 // of the first match to reply; a negative rank counts from the end
	count     int64 // 0: all
	isCounted bool  // COUNT was given: the reply is an array
	maxLen    int64 // the maximum number of comparisons; 0: no limit
}

// parseLposOptions reads the options.
func (c *call) parseLposOptions(args arguments) (o lposOptions) {
	for o.rank, o.count = 1, 1; len(args) > 0; {
		switch {
		case args.option("rank", 1):
			o.rank = c.negatable(args.next())
			c.refuseIf(o.rank == 0, resp.ErrRankZero)
		case args.option("count", 1):
			o.count, o.isCounted = c.atLeast(0, args.next(), resp.ErrCountNegative), true
		case args.option("maxlen", 1):
			o.maxLen = c.atLeast(0, args.next(), resp.ErrMaxLenNegative)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	return o
}
