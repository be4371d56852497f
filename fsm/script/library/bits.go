package library

import (
	"math"
	"math/bits"

	"redoubt/fsm/script/lua"
)

var bitFunctions = functions{
	{"tobit", func(c *lua.Call) { pushBits(c, bitsArgument(c, 1)) }},
	{"bnot", func(c *lua.Call) { pushBits(c, ^bitsArgument(c, 1)) }},
	{"band", fold(func(a, b uint32) uint32 { return a & b })},
	{"bor", fold(func(a, b uint32) uint32 { return a | b })},
	{"bxor", fold(func(a, b uint32) uint32 { return a ^ b })},
	{"lshift", shift(func(a uint32, n int) uint32 { return a << n })},
	{"rshift", shift(func(a uint32, n int) uint32 { return a >> n })},
	{"arshift", shift(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) })},
	{"rol", shift(bits.RotateLeft32)},
	{"ror", shift(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) })},
	{"bswap", func(c *lua.Call) { pushBits(c, bits.ReverseBytes32(bitsArgument(c, 1))) }},
	{"tohex", bitToHex},
}

// bitsArgument returns the lower 32 bits of a number, rounded to an integer. Adding the
// constant moves these bits to the end of the float64. Redis's library does the same, so
// numbers beyond 2^51 give the same bits as in Redis.
func bitsArgument(c *lua.Call, i int) uint32 {
	const shifted = 1<<52 + 1<<51
	return uint32(math.Float64bits(c.Number(i) + shifted))
}

func pushBits(c *lua.Call, b uint32) { c.Push(lua.Number(float64(int32(b)))) }

func fold(f func(a, b uint32) uint32) lua.GoFunction {
	return func(c *lua.Call) {
		b := bitsArgument(c, 1)
		for i := c.Count(); i > 1; i-- {
			b = f(b, bitsArgument(c, i))
		}
		pushBits(c, b)
	}
}

func shift(f func(a uint32, n int) uint32) lua.GoFunction {
	return func(c *lua.Call) {
		pushBits(c, f(bitsArgument(c, 1), int(bitsArgument(c, 2)&31)))
	}
}

func bitToHex(c *lua.Call) {
	b, digits, hex := bitsArgument(c, 1), 8, "0123456789abcdef"
	if c.Count() > 1 {
		digits = int(int32(bitsArgument(c, 2)))
	}
	if digits < 0 {
		digits, hex = -digits, "0123456789ABCDEF"
	}
	var text [8]byte
	digits = min(digits, len(text))
	for i := digits - 1; i >= 0; i-- {
		text[i] = hex[b&15]
		b >>= 4
	}
	c.Push(c.Machine().NewString(text[:digits]))
}
