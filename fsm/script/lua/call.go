package lua

import (
	"fmt"
	"strconv"

	"redoubt/fsm/script/number"
)

// Call is one call of a function written in Go: its arguments, counted from 1, and its results.
// It also gives access to the machine. It is valid until the function returns.
//
// The methods that check an argument fail if the argument is invalid, with the error of Lua's
// own libraries. To fail means here: to panic. The machine catches the panic.
type Call struct {
	m        *Machine
	co       *thread
	function *Function
	base     int // the position of the first argument on the stack
	count    int
	top      int // the position after the results, which follow the arguments

	// passed are the first arguments of a call from Go at this depth. table.sort, for one, still has them
	// when the called function has dropped them.
	passed [2]Value
}

// Machine returns the machine that runs the function.
func (c *Call) Machine() *Machine { return c.m }

// Count returns the number of arguments.
func (c *Call) Count() int { return c.count }

// Arg returns an argument, or nil when there are fewer.
func (c *Call) Arg(i int) Value {
	if i > c.count {
		return Nil
	}
	return c.co.stack[c.base+i-1]
}

// Args returns all arguments. They are valid until the function calls back or pushes a result.
func (c *Call) Args() []Value { return c.co.stack[c.base : c.base+c.count] }

// Push adds a result.
func (c *Call) Push(v Value) {
	if c.top == len(c.co.stack) {
		c.co.grow(c.m, c.top+1)
	}
	c.co.stack[c.top] = v
	c.top++
	c.co.dirty = max(c.co.dirty, c.top)
}

// PushAll adds several results.
func (c *Call) PushAll(values []Value) {
	for _, v := range values {
		c.Push(v)
	}
}

// Held returns one of the values that NewFunction received, counted from 0.
func (c *Call) Held(i int) Value { return c.function.held[i] }

// SetHeld changes a held value.
func (c *Call) SetHeld(i int, v Value) {
	if c.function.guard != 0 {
		c.m.guarded(c.function.guard)
	}
	c.function.held[i] = v
}

// String returns a string argument. It converts a number.
func (c *Call) String(i int) string {
	v := c.Arg(i)
	if v.isString() {
		return v.str()
	}
	s, ok := c.m.ToString(v)
	if !ok {
		c.WrongType(i, "string")
	}
	c.m.allocSurcharged(len(s)) // the function may return or hold it
	return s
}

// Number returns a number argument. It converts a string that contains a number.
func (c *Call) Number(i int) float64 {
	v := c.Arg(i)
	if v.isNumber() {
		return v.float()
	}
	f, ok := c.m.number(v)
	if !ok {
		c.WrongType(i, "number")
	}
	return f
}

// Int returns a number argument without its fraction, which is cut off as in C.
func (c *Call) Int(i int) int { return int(number.ToInt64(c.Number(i))) }

// OptString is like String, with a default for an argument that is missing or nil.
func (c *Call) OptString(i int, missing string) string {
	if c.Arg(i).IsNil() {
		return missing
	}
	return c.String(i)
}

// OptInt is like Int, with a default for an argument that is missing or nil.
func (c *Call) OptInt(i int, missing int) int {
	if c.Arg(i).IsNil() {
		return missing
	}
	return c.Int(i)
}

// Table returns a table argument.
func (c *Call) Table(i int) *Table {
	v := c.Arg(i)
	if !v.isTable() {
		c.WrongType(i, "table")
	}
	return v.table()
}

// Function returns a function argument.
func (c *Call) Function(i int) Value {
	v := c.Arg(i)
	if v.Kind() != KindFunction {
		c.WrongType(i, "function")
	}
	return v
}

// Any returns an argument that must be present. It may be nil.
func (c *Call) Any(i int) Value {
	if i > c.count {
		c.BadArgument(i, "value expected")
	}
	return c.Arg(i)
}

// WrongType fails with "bad argument #i to 'name' (<expected> expected, got …)".
func (c *Call) WrongType(i int, expected string) {
	got := "no value"
	if i <= c.count {
		got = c.Arg(i).Kind().String()
	}
	c.BadArgument(i, expected+" expected, got "+got)
}

// BadArgument fails with "bad argument #i to 'name' (message)".
func (c *Call) BadArgument(i int, message string) {
	name, isMethod := c.m.calledAs()
	if isMethod {
		i--
		if i == 0 {
			c.Errorf("calling '%s' on bad self (%s)", name, message)
		}
	}
	c.Errorf("bad argument #%d to '%s' (%s)", i, name, message)
}

// Errorf fails with a message that begins with the position of the call, as luaL_error in C.
func (c *Call) Errorf(format string, args ...any) {
	c.Throw(String(c.m.place(1) + c.m.Sprintf(format, args...)))
}

// Throw fails with v as the error value, as lua_error in C.
func (c *Call) Throw(v Value) { c.m.throw(v) }

// Call calls a value as Lua code does: the value may have the metamethod __call. It returns the
// first result, or nil. An error in the called function also ends the calling function; see
// Protected.
func (c *Call) Call(f Value, args ...Value) Value {
	if c.m.callFrom(c, f, args) == 0 {
		return Nil
	}
	return c.co.stack[c.top]
}

// Less is Lua's operator <, with metamethods. It fails for values that have no order.
func (c *Call) Less(a, b Value) bool {
	if a.isNumber() && b.isNumber() {
		return a.float() < b.float()
	}
	return c.m.less(a, b)
}

// text converts v as tostring does without metamethods. Instead of an address it shows the
// number of the object. This looks like an address in Redis, and is the same on all nodes.
func (v Value) text() string {
	switch v.Kind() {
	case KindNil:
		return "nil"
	case KindBoolean:
		return strconv.FormatBool(v == True)
	case KindString, KindNumber:
		s, _ := v.ToString()
		return s
	case KindUserdata:
		return "userdata: (nil)"
	}
	return fmt.Sprintf("%s: 0x%012x", v.Kind(), 0x7f0000000000+(*object)(v.p).id*32)
}
