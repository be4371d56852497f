package fsm

import (
	"bytes"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The list commands. Commands that search for an element by its value are in lists_search.go.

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
	c.outcome(side.popEvent(), e.Key, count)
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
	c.outcome(to.pushEvent(), destination.Key, &r)
	destination.done(to.pushEvent())
	c.outcome(from.popEvent(), source.Key)
	if isOther {
		source.done(from.popEvent())
	} else {
		source.report(from.popEvent())
	}
}
