package bitmap

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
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

// BitField implements BITFIELD.
func BitField(c datatype.StringCall) {
	ops := parseFieldOps(c)
	if length := writtenBytes(ops); length > 0 {
		writeFields(c, ops, length)
	} else {
		readFields(c, ops)
	}
}

// BitFieldReadOnly implements BITFIELD_RO.
func BitFieldReadOnly(c datatype.StringCall) {
	ops := parseFieldOps(c)
	c.RefuseIf(writtenBytes(ops) > 0, resp.ErrBitfieldReadOnly)
	readFields(c, ops)
}

// writtenBytes returns the length that the string needs for the writes among ops.
func writtenBytes(ops []fieldOp) (length int) {
	for _, op := range ops {
		if op.action != fieldGet {
			length = max(length, int(op.offset+op.bits+7)>>3)
		}
	}
	return length
}

func readFields(c datatype.StringCall, ops []fieldOp) {
	r := c.ReadString(c.Args()[1])
	c.Array(len(ops))
	for i := range ops {
		c.Int(ops[i].load(&r))
	}
}

func writeFields(c datatype.StringCall, ops []fieldOp, length int) {
	e := c.EditString(c.Args()[1])
	grows, changed := e.Record().Len() < length, false
	e.Write(length, nil)
	c.Array(len(ops))
	for i := range ops {
		changed = ops[i].run(c, e) || changed
	}
	// Redis does not log a BITFIELD in which every operation fails. So a target would lose the growth at its restart.
	if grows && !changed {
		e.Propagate("SETBIT", c.Args()[1], int64(length)*8-1, "0")
	}
	e.Done(grows || changed, "setbit")
}

// parseFieldOps reads the operations.
func parseFieldOps(c datatype.StringCall) []fieldOp {
	const leastArguments, opBytes = 3, 32 // of one operation
	args := c.Args()[2:]
	c.MakeRoom(len(args) / leastArguments * opBytes)
	ops := make([]fieldOp, 0, len(args)/leastArguments)
	startsWith := func(name string, values int) bool { return len(args) > values && command.OptionIs(args[0], name) }
	for op := (fieldOp{overflow: overflowWrap}); len(args) > 0; {
		switch {
		case startsWith("GET", 2):
			op.action = fieldGet
		case startsWith("SET", 3):
			op.action = fieldSet
		case startsWith("INCRBY", 3):
			op.action = fieldIncrBy
		case startsWith("OVERFLOW", 1):
			op.overflow = overflowMode(oneOf(c, args[1], resp.ErrBitfieldOverflow, "WRAP", "SAT", "FAIL"))
			args = args[2:]
			continue
		default:
			c.Refuse(resp.ErrSyntax)
		}
		op.signed, op.bits = parseFieldType(c, args[1])
		op.offset = bitOffset(c, args[2], op.bits)
		args = args[3:]
		if op.action != fieldGet {
			op.value, args = integer(c, args[0]), args[1:]
		}
		ops = append(ops, op)
	}
	return ops
}

// parseFieldType reads i1 to i64 and u1 to u63.
func parseFieldType(c datatype.StringCall, arg []byte) (signed bool, bits int64) {
	c.RefuseIf(len(arg) == 0 || arg[0] != 'i' && arg[0] != 'u', resp.ErrBitfieldType)
	signed, bits = arg[0] == 'i', c.Integer(arg[1:], resp.ErrBitfieldType)
	c.RefuseIf(bits < 1 || bits > 64 || bits == 64 && !signed, resp.ErrBitfieldType)
	return signed, bits
}

// run executes the operation on a string and replies. For a write, the string must be long
// enough. It reports whether the string has changed.
func (op *fieldOp) run(c datatype.StringCall, e datatype.StringEdit) bool {
	old := op.load(e.Record())
	if op.action == fieldGet {
		c.Int(old)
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
			c.Null()
			return false
		case overflowSat:
			next = op.limit(direction)
		case overflowWrap:
		}
	}
	op.store(e, next) // stores the low bits, as WRAP requires
	stored := op.load(e.Record())
	if op.action == fieldIncrBy {
		c.Int(stored)
	} else {
		c.Int(old)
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
func (op *fieldOp) store(e datatype.StringEdit, v int64) {
	var b [fieldBytes]byte
	at, end := int(op.offset>>3), op.offset&7+op.bits
	e.Record().ReadAt(b[:], at)
	for i := end - 1; i >= op.offset&7; i-- {
		shift := 7 - i&7
		b[i>>3] = b[i>>3]&^(1<<shift) | byte(v&1)<<shift
		v >>= 1
	}
	e.Write(at, b[:(end+7)>>3])
}
