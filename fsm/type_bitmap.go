package fsm

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The bitmap commands treat strings as arrays of bits. Bit 0 is the highest bit of the first
// byte. All bits after the end of the string are 0.

// bitOffset reads the position of a bit. "#n" means n × unitBits.
func (c *call) bitOffset(arg []byte, unitBits int64) int64 {
	unit := int64(1)
	if unitBits > 0 && len(arg) > 0 && arg[0] == '#' {
		arg, unit = arg[1:], unitBits
	}
	offset := unit * c.integerOr(arg, resp.ErrBitOffset) // may overflow, as in Redis
	c.refuseIf(offset < 0 || offset>>3 >= int64(c.store.maxBulkBytes), resp.ErrBitOffset)
	return offset
}

func getBit(c *call) {
	offset := c.bitOffset(c.args[2], 0)
	r := c.lookupString(c.args[1])
	c.int(int64(byteAt(&r, offset>>3) >> (7 - offset&7) & 1))
}

// byteAt returns a byte of a string, or 0 after its end.
func byteAt(r *keyspace.Record, i int64) byte {
	var b [1]byte
	r.ReadAt(b[:], int(i))
	return b[0]
}

func setBit(c *call) {
	offset, on := c.bitOffset(c.args[2], 0), c.integerOr(c.args[3], resp.ErrBitValue)
	c.refuseIf(on != 0 && on != 1, resp.ErrBitValue)
	e := c.editString(c.args[1])
	b, shift := byteAt(&e.Record, offset>>3), 7-offset&7
	old := int64(b >> shift & 1)
	grows := offset>>3 >= int64(e.Len())
	e.write(int(offset>>3), []byte{b&^(1<<shift) | byte(on)<<shift})
	e.doneIf(grows || old != on, "setbit")
	c.int(old)
}

// bitUnit reads BYTE or BIT at a position, if there is one, and returns the number of bits of the
// unit.
func (c *call) bitUnit(position int) int64 {
	if position >= len(c.args) {
		return 8
	}
	return [...]int64{1, 8}[c.oneOf(c.args[position], resp.ErrSyntax, "BIT", "BYTE")]
}

func bitCount(c *call) {
	r := c.lookupString(c.args[1])
	if !r.Exists() || len(c.args) == 2 {
		c.int(c.countBits(&r, 0, int64(r.Len())*8))
		return
	}
	c.refuseIf(len(c.args) != 4 && len(c.args) != 5, resp.ErrSyntax)
	start, end := c.integer(c.args[2]), c.integer(c.args[3])
	if reversedFromEnd(start, end) { // Redis checks the unit only later
		c.int(0)
		return
	}
	unit := c.bitUnit(4)
	from, to := clampRange(start, end, int64(r.Len())*8/unit)
	c.int(c.countBits(&r, from*unit, to*unit))
}

// countBits counts the set bits at positions from ≤ i < to.
func (c *call) countBits(r *keyspace.Record, from, to int64) int64 {
	if from >= to {
		return 0
	}
	c.countBytes(int((to - from) / 8))
	// Count whole bytes. Subtract the bits before from in the first byte and after to in the
	// last.
	n := -bits.OnesCount8(byteAt(r, from>>3) &^ (0xff >> (from & 7)))
	if to&7 != 0 {
		n -= bits.OnesCount8(byteAt(r, to>>3) & (0xff >> (to & 7)))
	}
	for chunk := range r.Chunks(int(from>>3), int((to+7)>>3)) {
		for ; len(chunk) >= 8; chunk = chunk[8:] {
			n += bits.OnesCount64(binary.LittleEndian.Uint64(chunk))
		}
		for _, x := range chunk {
			n += bits.OnesCount8(x)
		}
	}
	return int64(n)
}

func bitPos(c *call) {
	bit := c.integer(c.args[2])
	c.refuseIf(bit != 0 && bit != 1, resp.ErrBitArgument)
	r := c.lookupString(c.args[1])
	if !r.Exists() { // a missing key is an endless string of zeros
		c.int(-bit)
		return
	}
	from, to := c.bitPosRange(int64(r.Len()))
	pos := c.findBit(&r, byte(bit), from, to)
	if pos < 0 && from < to && bit == 0 && len(c.args) < 5 {
		pos = to // without a given end, the zeros after the string count
	}
	c.int(pos)
}

// bitPosRange reads the range of BITPOS in bits.
func (c *call) bitPosRange(length int64) (from, to int64) {
	c.refuseIf(len(c.args) > 6, resp.ErrSyntax)
	start, end := int64(0), int64(-1)
	if len(c.args) > 3 {
		start = c.integer(c.args[3])
	}
	unit := c.bitUnit(5)
	if len(c.args) > 4 {
		end = c.integer(c.args[4])
	}
	from, to = clampRange(start, end, length*8/unit)
	return from * unit, to * unit
}

// findBit returns the first position from ≤ i < to at which bit is, or -1.
func (c *call) findBit(r *keyspace.Record, bit byte, from, to int64) int64 {
	none := -bit ^ 0xff // a byte that does not contain the bit
	eight := uint64(none) * 0x0101010101010101
	at := from &^ 7
	for chunk := range r.Chunks(int(from>>3), int((to+7)>>3)) {
		c.countBytes(len(chunk))
		for len(chunk) > 0 {
			if len(chunk) >= 8 && binary.LittleEndian.Uint64(chunk) == eight {
				chunk, at = chunk[8:], at+64
				continue
			}
			for i := max(from, at); i < min(to, at+8); i++ {
				if chunk[0]>>(7-i&7)&1 == bit {
					return i
				}
			}
			chunk, at = chunk[1:], at+8
		}
	}
	return -1
}

// bitOperation computes one word of the result of BITOP. start gets the word of the first source,
// and next those of the others. note is a second word that an operation may keep between them.
type bitOperation struct {
	start func(word uint64) (result, note uint64)
	next  func(result, note, word uint64) (_, _ uint64)
}

var (
	oldBitOperations = []string{"AND", "OR", "XOR", "NOT"}
	newBitOperations = []string{"DIFF", "DIFF1", "ANDOR", "ONE"} // since Redis 8.2
)

var bitOperations = map[string]bitOperation{
	"AND":   {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r & w, 0 }},
	"OR":    {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r | w, 0 }},
	"XOR":   {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r ^ w, 0 }},
	"NOT":   {func(w uint64) (_, _ uint64) { return ^w, 0 }, nil},
	"DIFF":  {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r &^ w, 0 }},
	"DIFF1": {func(w uint64) (_, mask uint64) { return 0, ^w }, orWithin},
	"ANDOR": {func(w uint64) (_, mask uint64) { return 0, w }, orWithin},
	"ONE":   {keepFirst, func(r, twice, w uint64) (_, _ uint64) { return (r ^ w) &^ twice, twice | r&w }},
}

func keepFirst(word uint64) (_, _ uint64) { return word, 0 }

func orWithin(result, mask, word uint64) (_, _ uint64) { return result | word&mask, mask }

func isNewBitOperation(args [][]byte) bool {
	return len(args) > 1 && wordAmong(args[1], newBitOperations) >= 0
}

// bitOp combines strings bit by bit. Shorter strings are extended with zeros.
func bitOp(c *call) {
	c.refuseIf(wordAmong(c.args[1], oldBitOperations) < 0 && !isNewBitOperation(c.args), resp.ErrSyntax)
	name := strings.ToUpper(string(c.args[1]))
	switch name {
	case "NOT":
		c.refuseIf(len(c.args) > 4, resp.ErrBitopNot)
	case "DIFF", "DIFF1", "ANDOR":
		c.refuseIf(len(c.args) == 4, resp.BitopSources(name))
	}
	var sources []keyspace.Record
	longest := 0
	for _, key := range c.args[3:] {
		r := c.lookupString(key)
		c.store.meter.hold(openedBytes)
		sources = collect(c, sources, r)
		longest = max(longest, r.Len())
	}
	c.countBytes(max(len(sources), 2) * (longest + combinedBytes))
	e := c.edit(c.args[2])
	if longest == 0 {
		e.remove()
		c.int(0)
		return
	}
	result := edit{call: c, db: e.db, place: e.place, existed: e.existed}
	result.Key = e.Key
	combine(sources, longest, bitOperations[name], func(at int, b []byte) { result.write(at, b) })
	// An older server does not know the new operations, so the feed gets their result as a SET.
	// A long result is not copied, because too many bytes of reports cause a gap in the feed.
	if isNewBitOperation(c.args) && longest <= maxReportedResultBytes {
		result.doneSet("set")
	} else {
		result.done("set")
	}
	c.int(int64(longest))
}

const (
	// combinedBytes is the size of a piece.
	combinedBytes = 4 << 10
	// maxReportedResultBytes is the longest result of a new operation that is reported as a SET.
	maxReportedResultBytes = 16 << 10
)

// combine computes the combination of strings in pieces and passes them to write.
func combine(sources []keyspace.Record, length int, op bitOperation, write func(at int, b []byte)) {
	var piece [combinedBytes]byte
	var results, notes [combinedBytes / 8]uint64
	for at := 0; at < length; at += len(piece) {
		sources[0].ReadAt(piece[:], at)
		for i := range results {
			results[i], notes[i] = op.start(binary.LittleEndian.Uint64(piece[8*i:]))
		}
		for _, r := range sources[1:] {
			r.ReadAt(piece[:], at)
			for i := range results {
				results[i], notes[i] = op.next(results[i], notes[i], binary.LittleEndian.Uint64(piece[8*i:]))
			}
		}
		for i, word := range results {
			binary.LittleEndian.PutUint64(piece[8*i:], word)
		}
		write(at, piece[:min(len(piece), length-at)])
	}
}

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
		if e.Long != nil { // each field may be in another block
			c.store.meter.countColdRead(e.ValueBytes())
		}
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
		ops = appendWithRoom(c, ops, op)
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
		case overflowWrap:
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
