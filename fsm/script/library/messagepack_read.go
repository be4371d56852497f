package library

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/script/lua"
)

// unpackMessages pushes up to limit values. If limit and offset are 0, it pushes all. Otherwise
// the first result is the offset of the next value, or -1 at the end.
func unpackMessages(c *lua.Call, limit, offset int) {
	data := c.String(1)
	switch {
	case offset < 0 || limit < 0:
		c.Errorf("Invalid request to unpack with offset of %d and limit of %d.", int32(offset), len(data))
	case offset > len(data):
		c.Errorf("Start offset %d greater than input length %d.", int32(offset), len(data))
	}
	isAll := limit == 0 && offset == 0
	u := unpacker{c: c, rest: data[offset:]}
	var values []lua.Value
	for len(u.rest) > 0 && (isAll || len(values) < limit) {
		checkResults(c, len(values)+1, "too many return values at once; use unpack_one or unpack_limit instead.")
		const listBytes = 5 * 16 // append allocates five times the final length
		c.Machine().Announce(listBytes)
		values = append(values, u.value(0))
	}
	if !isAll {
		next := len(data) - len(u.rest)
		if len(u.rest) == 0 {
			next = -1
		}
		pushInt(c, next)
	}
	c.PushAll(values)
}

type unpacker struct {
	c    *lua.Call
	rest string
}

// take returns the next n bytes.
func (u *unpacker) take(n int) string {
	if n > len(u.rest) {
		u.c.Errorf("Missing bytes in input.")
	}
	taken := u.rest[:n]
	u.rest = u.rest[n:]
	return taken
}

// unsigned reads an integer of 1, 2, 4 or 8 bytes.
func (u *unpacker) unsigned(size int) uint64 {
	var buffer [8]byte
	copy(buffer[8-size:], u.take(size))
	return binary.BigEndian.Uint64(buffer[:])
}

// maxUnpackedDepth is the maximum nesting of arrays and maps. In Redis, Lua's stack limits it.
const maxUnpackedDepth = 4000

func (u *unpacker) value(depth int) lua.Value {
	const listInstructions = 12 // the lists of the values grow
	u.c.Machine().Charge(1)
	u.c.Machine().Surcharge(listInstructions)
	if depth > maxUnpackedDepth {
		u.c.Errorf("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
	}
	kind := u.take(1)[0]
	switch {
	case kind < 0x80:
		return lua.Number(float64(kind))
	case kind < 0x90:
		return u.pairs(int(kind&0xf), depth)
	case kind < 0xa0:
		return u.array(int(kind&0xf), depth)
	case kind < 0xc0:
		return u.text(int(kind & 0x1f))
	case kind >= 0xe0:
		return lua.Number(float64(int8(kind)))
	}
	size := 1 << (kind & 3) // of the integer types; other types ignore it
	switch kind {
	case 0xc0:
		return lua.Nil
	case 0xc2:
		return lua.False
	case 0xc3:
		return lua.True
	case 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(u.unsigned(4)))))
	case 0xcb:
		return lua.Number(math.Float64frombits(u.unsigned(8)))
	case 0xcc, 0xcd, 0xce:
		return lua.Number(float64(u.unsigned(size)))
	case 0xcf, 0xd0, 0xd1, 0xd2, 0xd3: // Redis reads 0xcf as signed, too
		unused := 64 - 8*size
		return lua.Number(float64(int64(u.unsigned(size)<<unused) >> unused))
	case 0xd9, 0xda, 0xdb:
		return u.text(int(u.unsigned(1 << (kind - 0xd9))))
	case 0xdc, 0xdd:
		return u.array(int(u.unsigned(2<<(kind-0xdc))), depth)
	case 0xde, 0xdf:
		return u.pairs(int(u.unsigned(2<<(kind-0xde))), depth)
	}
	u.c.Errorf("Bad data format in input.")
	return lua.Nil
}

func (u *unpacker) text(n int) lua.Value {
	s := u.take(n)
	chargeBytes(u.c.Machine(), n)
	return substring(u.c.Machine(), s)
}

func (u *unpacker) array(n, depth int) lua.Value {
	t := u.c.Machine().NewTable(min(n, len(u.rest), 1000), 0)
	for i := range n {
		t.SetInt(i+1, u.value(depth+1))
	}
	return t.Value()
}

func (u *unpacker) pairs(n, depth int) lua.Value {
	t := u.c.Machine().NewTable(0, min(n, len(u.rest)/2, 1000))
	for range n {
		key := u.value(depth + 1)
		t.Set(key, u.value(depth+1))
	}
	return t.Value()
}
