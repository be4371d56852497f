package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

type fieldAction uint8

const (
	fieldGet fieldAction = iota
	fieldSet
	fieldIncrBy
)

type overflowMode uint8

const (
	overflowWrap overflowMode = iota // keep the low bits
	overflowSat                      // stop at the largest or smallest value
	overflowFail                     // do not change the field, and reply null
)

// fieldOp is one operation of a BITFIELD.
type fieldOp struct {
	action   fieldAction
	overflow overflowMode
	signed   bool
	bits     int64
	offset   int64
	value    int64 // of SET and INCRBY
}

func bitField(c *call)         { c.bitField(false) }
func bitFieldReadOnly(c *call) { c.bitField(true) }

func (c *call) bitField(readOnly bool) {
	ops := c.parseFieldOps(c.from(2))
	length, writes := 0, false
	for _, op := range ops {
		if op.action != fieldGet {
			length, writes = max(length, int(op.offset+op.bits+7)>>3), true
		}
	}
	c.refuseIf(writes && readOnly, resp.ErrBitfieldReadOnly)
	var e edit
	if writes {
		e = c.editString(c.args[1])
	} else {
		e.Record = c.lookupString(c.args[1])
	}
	grows, changed := e.Len() < length, false
	if writes {
		e.write(length, nil) // grows as needed
	}
	c.array(len(ops))
	for i := range ops {
		changed = ops[i].run(c, &e) || changed
	}
	// Redis does not log a BITFIELD in which every operation fails. So a target would lose the growth at
	// its restart. The limit of reports still counts the longer arguments, so the effect of entries stays.
	if grows && !changed {
		c.store.observer.outcome("SETBIT", c.args[1], int64(length)*8-1, "0")
	}
	if writes {
		e.doneIf(grows || changed, "setbit")
	}
}

// parseFieldOps reads the operations.
func (c *call) parseFieldOps(args arguments) (ops []fieldOp) {
	for op := (fieldOp{overflow: overflowWrap}); len(args) > 0; {
		switch {
		case args.option("GET", 2):
			op.action = fieldGet
		case args.option("SET", 3):
			op.action = fieldSet
		case args.option("INCRBY", 3):
			op.action = fieldIncrBy
		case args.option("OVERFLOW", 1):
			op.overflow = overflowMode(c.oneOf(args.next(), resp.ErrBitfieldOverflow, "WRAP", "SAT", "FAIL"))
			continue
		default:
			c.refuse(resp.ErrSyntax)
		}
		op.signed, op.bits = c.parseFieldType(args.next())
		op.offset = c.bitOffset(args.next(), op.bits)
		if op.action != fieldGet {
			op.value = c.integer(args.next())
		}
		ops = append(ops, op)
	}
	return ops
}

// parseFieldType reads i1 to i64 and u1 to u63.
func (c *call) parseFieldType(arg []byte) (signed bool, bits int64) {
	c.refuseIf(len(arg) == 0 || arg[0] != 'i' && arg[0] != 'u', resp.ErrBitfieldType)
	signed, bits = arg[0] == 'i', c.atLeast(1, arg[1:], resp.ErrBitfieldType)
	c.refuseIf(bits > 64 || bits == 64 && !signed, resp.ErrBitfieldType)
	return signed, bits
}

// run executes the operation on a string and replies. For a write, the string must be long
// enough. It reports whether the string has changed.
func (op *fieldOp) run(c *call, e *edit) bool {
	old := op.load(&e.Record)
	if op.action == fieldGet {
		c.int(old)
		return false
	}
	next, direction := op.value, 0
	if op.action == fieldIncrBy {
		next, direction = op.add(old)
	} else {
		direction = op.outside(next)
	}
	if direction != 0 {
		switch op.overflow {
		case overflowFail:
			c.null()
			return false
		case overflowSat:
			next = op.limit(direction)
		}
	}
	op.store(e, next) // stores the low bits, as WRAP requires
	stored := op.load(&e.Record)
	if op.action == fieldIncrBy {
		c.int(stored)
	} else {
		c.int(old)
	}
	return stored != old
}

// add adds the increment to old, the value of the field. direction is the direction of an
// overflow, or 0. The low bits of the sum are always correct.
func (op *fieldOp) add(old int64) (sum int64, direction int) {
	sum = old + op.value
	switch {
	case op.value > 0 && sum < old:
		return sum, 1
	case op.value < 0 && sum > old:
		return sum, -1
	case !op.signed && sum < 0:
		return sum, -1
	}
	return sum, op.outside(sum)
}

// outside returns whether v is above (1) or below (-1) the range of the field, or neither (0).
// For SET of an unsigned field, a negative number counts as a large one.
func (op *fieldOp) outside(v int64) int {
	switch {
	case !op.signed && v < 0, v > op.limit(1):
		return 1
	case op.signed && v < op.limit(-1):
		return -1
	}
	return 0
}

// limit is the largest or the smallest value of the field.
func (op *fieldOp) limit(direction int) int64 {
	switch {
	case !op.signed && direction > 0:
		return math.MaxInt64 >> (63 - op.bits)
	case !op.signed:
		return 0
	case direction > 0:
		return math.MaxInt64 >> (64 - op.bits)
	}
	return math.MinInt64 >> (64 - op.bits)
}

// load reads the field. The bits after the end of the string are 0.
func (op *fieldOp) load(r *keyspace.Record) int64 {
	var b [fieldBytes]byte
	r.ReadAt(b[:], int(op.offset>>3))
	var v uint64
	for i := op.offset & 7; i < op.offset&7+op.bits; i++ {
		v = v<<1 | uint64(b[i>>3]>>(7-i&7)&1)
	}
	if op.signed {
		unused := 64 - op.bits
		return int64(v<<unused) >> unused // extends the sign
	}
	return int64(v)
}

// fieldBytes is the maximum number of bytes that a field can touch.
const fieldBytes = 9

// store writes the low bits of v into the field.
func (op *fieldOp) store(e *edit, v int64) {
	var b [fieldBytes]byte
	at, end := int(op.offset>>3), op.offset&7+op.bits
	e.ReadAt(b[:], at)
	for i := end - 1; i >= op.offset&7; i-- {
		shift := 7 - i&7
		b[i>>3] = b[i>>3]&^(1<<shift) | byte(v&1)<<shift
		v >>= 1
	}
	e.write(at, b[:(end+7)>>3])
}
