package fsm

import (
	"encoding/binary"
	"math/bits"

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
