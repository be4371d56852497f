package bitmap

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// bitOffset reads the position of a bit. "#n" means n × unitBits.
func bitOffset(c datatype.StringCall, arg []byte, unitBits int64) int64 {
	unit := int64(1)
	if unitBits > 0 && len(arg) > 0 && arg[0] == '#' {
		arg, unit = arg[1:], unitBits
	}
	offset := unit * c.Integer(arg, resp.ErrBitOffset) // may overflow, as in Redis
	c.RefuseIf(offset < 0 || offset>>3 >= int64(c.MaxStringBytes()), resp.ErrBitOffset)
	return offset
}

// GetBit implements GETBIT.
func GetBit(c datatype.StringCall) {
	offset := bitOffset(c, c.Args()[2], 0)
	r := c.ReadString(c.Args()[1])
	c.Int(int64(byteAt(&r, offset>>3) >> (7 - offset&7) & 1))
}

// byteAt returns a byte of a string, or 0 after its end.
func byteAt(r *keyspace.Record, i int64) byte {
	var b [1]byte
	r.ReadAt(b[:], int(i))
	return b[0]
}

// SetBit implements SETBIT.
func SetBit(c datatype.StringCall) {
	offset, on := bitOffset(c, c.Args()[2], 0), c.Integer(c.Args()[3], resp.ErrBitValue)
	c.RefuseIf(on != 0 && on != 1, resp.ErrBitValue)
	e := c.EditString(c.Args()[1])
	b, shift := byteAt(e.Record(), offset>>3), 7-offset&7
	old := int64(b >> shift & 1)
	grows := offset>>3 >= int64(e.Record().Len())
	e.Write(int(offset>>3), []byte{b&^(1<<shift) | byte(on)<<shift})
	e.Done(grows || old != on, "setbit")
	c.Int(old)
}

// bitUnit reads BYTE or BIT at a position, if there is one, and returns the number of bits of the
// unit.
func bitUnit(c datatype.StringCall, position int) int64 {
	if position >= len(c.Args()) {
		return 8
	}
	return [...]int64{1, 8}[oneOf(c, c.Args()[position], resp.ErrSyntax, "BIT", "BYTE")]
}

// BitCount implements BITCOUNT.
func BitCount(c datatype.StringCall) {
	r := c.ReadString(c.Args()[1])
	if !r.Exists() || len(c.Args()) == 2 {
		c.Int(countBits(c, &r, 0, int64(r.Len())*8))
		return
	}
	c.RefuseIf(len(c.Args()) != 4 && len(c.Args()) != 5, resp.ErrSyntax)
	start, end := integer(c, c.Args()[2]), integer(c, c.Args()[3])
	if datatype.IsReversedFromEnd(start, end) { // Redis checks the unit only later
		c.Int(0)
		return
	}
	unit := bitUnit(c, 4)
	from, to := datatype.ClampRange(start, end, int64(r.Len())*8/unit)
	c.Int(countBits(c, &r, from*unit, to*unit))
}

// countBits counts the set bits at positions from ≤ i < to.
func countBits(c datatype.StringCall, r *keyspace.Record, from, to int64) int64 {
	if from >= to {
		return 0
	}
	c.CountBytes(int((to - from) / 8))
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

// BitPos implements BITPOS.
func BitPos(c datatype.StringCall) {
	bit := integer(c, c.Args()[2])
	c.RefuseIf(bit != 0 && bit != 1, resp.ErrBitArgument)
	r := c.ReadString(c.Args()[1])
	if !r.Exists() { // a missing key is an endless string of zeros
		c.Int(-bit)
		return
	}
	from, to := bitPosRange(c, int64(r.Len()))
	pos := findBit(c, &r, byte(bit), from, to)
	if pos < 0 && from < to && bit == 0 && len(c.Args()) < 5 {
		pos = to // without a given end, the zeros after the string count
	}
	c.Int(pos)
}

// bitPosRange reads the range of BITPOS in bits.
func bitPosRange(c datatype.StringCall, length int64) (from, to int64) {
	c.RefuseIf(len(c.Args()) > 6, resp.ErrSyntax)
	start, end := int64(0), int64(-1)
	if len(c.Args()) > 3 {
		start = integer(c, c.Args()[3])
	}
	unit := bitUnit(c, 5)
	if len(c.Args()) > 4 {
		end = integer(c, c.Args()[4])
	}
	from, to = datatype.ClampRange(start, end, length*8/unit)
	return from * unit, to * unit
}

// findBit returns the first position from ≤ i < to at which bit is, or -1.
func findBit(c datatype.StringCall, r *keyspace.Record, bit byte, from, to int64) int64 {
	none := -bit ^ 0xff // a byte that does not contain the bit
	const runBytes = 512
	at := from &^ 7
	for chunk := range r.Chunks(int(from>>3), int((to+7)>>3)) {
		c.CountBytes(len(chunk))
		for run := range slices.Chunk(chunk, runBytes) {
			if bytes.Count(run, []byte{none}) == len(run) { // it uses the vector instructions of the processor
				at += 8 * int64(len(run))
				continue
			}
			for _, b := range run {
				for i := max(from, at); b != none && i < min(to, at+8); i++ {
					if b>>(7-i&7)&1 == bit {
						return i
					}
				}
				at += 8
			}
		}
	}
	return -1
}

func integer(c datatype.StringCall, arg []byte) int64 { return c.Integer(arg, resp.ErrNotInteger) }

// oneOf returns the position of an argument among the words that are allowed.
func oneOf(c datatype.StringCall, arg []byte, errText string, words ...string) int {
	i := slices.IndexFunc(words, func(word string) bool { return command.OptionIs(arg, word) })
	c.RefuseIf(i < 0, errText)
	return i
}
