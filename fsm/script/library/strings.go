package library

import (
	"strings"

	"redoubt/fsm/script/lua"
)

var stringFunctions = functions{
	{"byte", stringByte},
	{"char", stringChar},
	{"dump", stringDump},
	{"find", stringFind},
	{"format", stringFormat},
	{"gmatch", stringGmatch},
	{"gsub", stringGsub},
	{"len", func(c *lua.Call) { pushInt(c, len(c.String(1))) }},
	{"lower", func(c *lua.Call) { mapBytes(c, 'A', 'Z') }},
	{"match", stringMatch},
	{"rep", stringRep},
	{"reverse", stringReverse},
	{"sub", stringSub},
	{"upper", func(c *lua.Call) { mapBytes(c, 'a', 'z') }},
}

// fromEnd converts a negative position, which counts from the end, to a position from the
// beginning. A position before the text becomes 0.
func fromEnd(position, length int) int {
	if position < 0 {
		position += length + 1
	}
	return max(position, 0)
}

func stringSub(c *lua.Call) {
	s := c.String(1)
	from := max(fromEnd(c.Int(2), len(s)), 1)
	to := min(fromEnd(c.OptInt(3, -1), len(s)), len(s))
	if from > to {
		c.Push(lua.String(""))
		return
	}
	if from == 1 && to == len(s) {
		c.Push(lua.String(s))
		return
	}
	chargeBytes(c.Machine(), to-from)
	c.Push(substring(c.Machine(), s[from-1:to]))
}

func stringByte(c *lua.Call) {
	s := c.String(1)
	from := fromEnd(c.OptInt(2, 1), len(s))
	to := min(fromEnd(c.OptInt(3, from), len(s)), len(s))
	from = max(from, 1)
	if from > to {
		return
	}
	checkResults(c, to-from+1, "string slice too long")
	c.Machine().Charge(to - from)
	for _, b := range []byte(s[from-1 : to]) {
		pushInt(c, int(b))
	}
}

func stringChar(c *lua.Call) {
	t := text{m: c.Machine()}
	for i := range c.Count() {
		b := int32Argument(c, i+1)
		if b < 0 || b > 255 {
			c.BadArgument(i+1, "invalid value")
		}
		t.addByte(byte(b))
	}
	c.Push(t.value())
}

func stringDump(c *lua.Call) {
	c.Function(1)
	c.Errorf("unable to dump given function")
}

// mapBytes changes the case of letters from first to last.
func mapBytes(c *lua.Call, first, last byte) {
	s := c.String(1)
	chargeBytes(c.Machine(), len(s))
	c.Machine().Alloc(len(s))
	changed := []byte(s)
	for i, b := range changed {
		if first <= b && b <= last {
			changed[i] = b ^ 0x20
		}
	}
	c.Push(c.Machine().NewString(changed))
}

func stringRep(c *lua.Call) {
	s, n := c.String(1), int32Argument(c, 2)
	if n <= 0 || s == "" {
		c.Push(lua.String(""))
		return
	}
	chargeBytes(c.Machine(), n*len(s))
	c.Machine().Alloc(n * len(s))
	c.Push(lua.String(strings.Repeat(s, n)))
}

func stringReverse(c *lua.Call) {
	s := c.String(1)
	chargeBytes(c.Machine(), len(s))
	c.Machine().Alloc(len(s))
	reversed := make([]byte, len(s))
	for i := range len(s) {
		reversed[len(s)-1-i] = s[i]
	}
	c.Push(c.Machine().NewString(reversed))
}
