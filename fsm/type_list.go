package fsm

import (
	"bytes"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The list commands.

// The ends of a list. Each has the name of the direction that starts there.
const (
	left  = forwards
	right = backwards
)

func llen(c *call) { c.length(keyspace.List) }

func lrange(c *call) {
	indexes := c.parseIndexRange(c.args[2], c.args[3])
	items := c.lookupItems(c.args[1], keyspace.List)
	from, to := indexes.of(items.Len())
	c.array(to - from)
	c.elements(&items, from, to, forwards)
}

// elements replies the elements at positions from ≤ i < to.
func (c *call) elements(items *keyspace.Items, from, to int, dir direction) {
	c.walkItems(items, from, to, dir, func(r *keyspace.Record) bool {
		c.string(r)
		return true
	})
}

func lindex(c *call) {
	items := c.lookupItems(c.args[1], keyspace.List)
	if items.Len() == 0 { // independent of the index
		c.null()
	} else if position, ok := c.parseIndex(c.args[2], items.Len()); !ok {
		c.null()
	} else {
		r := items.At(position)
		c.string(&r)
	}
}

// parseIndex reads the index of an element. A negative index counts from the end. ok is false if
// there is no such element.
func (c *call) parseIndex(arg []byte, length int) (position int, ok bool) {
	index := c.integer(arg)
	if index < 0 {
		index += int64(length)
	}
	return int(index), 0 <= index && index < int64(length)
}

func lset(c *call) {
	e := c.editItems(c.args[1], keyspace.List)
	c.refuseIf(!e.existed, resp.ErrNoSuchKey)
	position, ok := c.parseIndex(c.args[2], e.Items.Len())
	c.refuseIf(!ok, resp.ErrIndexOutOfRange)
	e.Items.Replace(position, element(c.args[3]))
	e.done("lset")
	c.ok()
}

func element(value []byte) *keyspace.Record {
	return &keyspace.Record{Kind: keyspace.String, Short: value}
}

func lpush(c *call)  { c.push(left, true) }
func rpush(c *call)  { c.push(right, true) }
func lpushx(c *call) { c.push(left, false) }
func rpushx(c *call) { c.push(right, false) }

// push adds elements one by one. It creates a missing key only if create is true.
func (c *call) push(side direction, create bool) {
	e := c.editItems(c.args[1], keyspace.List)
	if e.existed || create {
		for _, value := range c.args[2:] {
			addElement(e.Items, side, element(value))
		}
		e.done(side.pushEvent())
	}
	c.int(int64(e.Items.Len()))
}

// The events of a push and of a pop have the names of the commands.

func (w direction) pushEvent() string { return [...]string{left: "lpush", right: "rpush"}[w] }
func (w direction) popEvent() string  { return [...]string{left: "lpop", right: "rpop"}[w] }

func addElement(items *keyspace.Items, side direction, r *keyspace.Record) {
	position := 0
	if side == right {
		position = items.Len()
	}
	items.Insert(position, r)
}

func lpop(c *call) { c.pop(left) }
func rpop(c *call) { c.pop(right) }

// pop replies one element or, with a count, an array.
func (c *call) pop(side direction) {
	c.refuseArityIf(len(c.args) > 3)
	count, isCounted := c.popCount()
	switch e := c.editItems(c.args[1], keyspace.List); {
	case !e.existed && isCounted:
		c.nullArray()
	case !e.existed:
		c.null()
	case isCounted:
		c.popElements(&e, side, count)
	default:
		from, to := side.first(1, e.Items.Len())
		c.elements(e.Items, from, to, side)
		e.Items.RemoveBetween(from, to)
		e.done(side.popEvent())
	}
}

// popElements replies and removes up to count elements.
func (c *call) popElements(e *edit, side direction, count int64) {
	from, to := side.first(count, e.Items.Len())
	c.array(to - from)
	c.elements(e.Items, from, to, side)
	e.Items.RemoveBetween(from, to)
	c.propagate(side.popEvent(), e.Key, count)
	e.doneIf(from < to, side.popEvent())
}

func lmpop(c *call) { c.popFromFirst(nil, c.from(1), keyspace.List, c.parseSide, c.popElements) }

func ltrim(c *call) {
	indexes := c.parseIndexRange(c.args[2], c.args[3])
	e := c.editItems(c.args[1], keyspace.List)
	if e.existed {
		from, to := indexes.of(e.Items.Len())
		e.Items.RemoveBetween(to, e.Items.Len())
		e.Items.RemoveBetween(0, from)
		e.done("ltrim") // for WATCH this is a change, even if all elements stay
	}
	c.ok()
}

func rpoplpush(c *call) { c.moveElement(right, left, 0) }

func lmove(c *call) { c.moveElement(c.parseSide(c.args[3]), c.parseSide(c.args[4]), 0) }

// parseSide reads LEFT or RIGHT.
func (c *call) parseSide(arg []byte) direction {
	return direction(c.oneOf(arg, resp.ErrSyntax, "left", "right"))
}

// moveElement moves an element from one end of a list to an end of another list, or of the same
// list.
func (c *call) moveElement(from, to direction, timeoutMs int64) {
	source := c.editItems(c.args[1], keyspace.List)
	if !source.existed {
		c.orWait(keyspace.List, c.args[1:2], timeoutMs, c.null)
		return
	}
	destination := source
	isOther := !bytes.Equal(c.args[1], c.args[2])
	if isOther {
		destination = c.editItems(c.args[2], keyspace.List)
	}
	at, _ := from.first(1, source.Items.Len())
	r := source.Items.At(at)
	c.string(&r)
	r.Short = slices.Clone(r.Short) // its memory in the keyspace may be reused
	source.Items.RemoveBetween(at, at+1)
	addElement(destination.Items, to, &r)
	c.propagate(to.pushEvent(), destination.Key, &r)
	destination.done(to.pushEvent())
	c.propagate(from.popEvent(), source.Key)
	if isOther {
		source.done(from.popEvent())
	} else {
		source.emit(from.popEvent())
	}
}

// Commands that search for an element by its value.

// search calls visit for each position from ≤ i < to that has an equal element, until it
// returns false.
func (c *call) search(
	items *keyspace.Items, element []byte, from, to int, dir direction, visit func(position int) bool,
) {
	if dir == backwards {
		items.Search(element, to-1, from-1, -1, visit)
	} else {
		items.Search(element, from, to, 1, visit)
	}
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
	removed := 0
	for from, to := 0, e.Items.Len(); from < to; {
		var found []int
		c.search(e.Items, c.args[3], from, to, dir, func(at int) bool {
			found = collect(c, found, at)
			return int64(removed+len(found)) != count && len(found) < removedAtOnce
		})
		if dir == backwards {
			slices.Reverse(found)
		}
		e.Items.RemoveEach(found)
		removed += len(found)
		switch {
		case int64(removed) == count || len(found) < removedAtOnce:
			from = to
		case dir == backwards:
			to = found[0]
		default:
			from, to = found[len(found)-1]+1-len(found), e.Items.Len()
		}
	}
	e.doneIf(removed > 0, "lrem")
	c.int(int64(removed))
}

// removedAtOnce bounds the memory of LREM, which has no limit.
const removedAtOnce = 4096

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
			c.countMemory(8)
			found = collect(c, found, at)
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

// List commands that wait for an element, see blocking.go.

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
		c.propagate(side.popEvent(), e.Key)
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
	if !c.needsUndo() {
		return
	}
	push := []byte("LPUSH")
	if side == right {
		push = []byte("RPUSH")
	}
	from, to := side.first(count, e.Items.Len())
	args := c.newUndo(to-from, push, e.Key)
	c.walkItems(e.Items, from, to, side.reversed(), func(r *keyspace.Record) bool {
		c.countMemory(2 * sliceHeaderBytes)
		c.allocate(r.Len())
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
