// Package lua runs Lua 5.1 as Redis 7 has it. It does not depend on anything else of Redis.
//
// Invariant: the same program with the same arguments does the same on every node. This
// includes the order of pairs, the text of a table's address, the bits of a NaN, and the
// instruction at which a run passes a limit. So a script cannot see a clock, a random number, a
// memory address or the order of a Go map.
//
// # Running a program
//
// New makes a Machine. Start begins a run and sets its limits. Compile translates source text
// to a Program, which never changes. Machine.Load makes a function from the Program, and
// Machine.Call calls the function. An error is an *Error, which a script can catch with pcall,
// or an *OverLimit, which it cannot catch. End frees the objects of a run, so that the next one
// can use them again: see Spares.
//
// # Values
//
// A Value is small and is passed by value. Make one with Nil, True, False, Null, Number, Bool,
// String, Machine.NewString, Machine.NewTable or Machine.NewFunction. Table.Value and
// Function.Value convert to a Value. Value.Kind returns the type. AsNumber, AsString and
// AsTable accept only this type; ToNumber and ToString convert as Lua does. Strings are bytes,
// not UTF-8.
//
// # Functions written in Go
//
//	func length(c *lua.Call) { c.Push(lua.Number(float64(len(c.String(1))))) }
//
//	strings := m.NewTable(0, 16)
//	strings.SetString("len", m.NewFunction(length))
//	m.Globals().SetString("string", strings.Value())
//
// Arguments are counted from 1. c.String(1) and similar methods fail with the error texts of
// Lua's own libraries. c.Errorf and c.Throw fail, too. c.Call calls a Lua function. To fail
// means to panic: the machine catches the panic, so the function needs no code for it. But the
// function must not leave an incomplete change behind. State that a function needs in a later
// call must be in its held values (NewFunction, Call.Held), which the machine knows.
//
// # Limits
//
// Instructions are counted at backward jumps, calls and returns. Functions written in Go charge
// for work that grows with their arguments: Machine.Charge(1 + n/16) for n bytes, 1 for a
// value. The memory limit applies to what the run still references. Call Machine.Alloc with the
// number of bytes before you allocate memory. NewString, NewTable, NewFunction and writes to
// tables do this themselves, so only a text that is built in Go needs it:
//
//	c.Machine().Alloc(n * len(s))
//	c.Push(lua.String(strings.Repeat(s, n)))
//
// The memory that a function allocated counts as in use until the function returns. Both limits
// are exact, and both end the run immediately.
//
// # Writes to older objects
//
// Machine.Watch marks everything that a value references. After a call, Machine.Touched reports
// whether the call changed any of it: a table, a variable of an enclosing function, a held
// value, or a coroutine.
//
// # Differences from Redis
//
// pairs returns the keys in the order of their insertion. A coroutine may yield inside the
// function that a generic for calls. The operator # may return another border of a table with
// holes. collectgarbage does nothing. Limits replace Redis's time limit.
package lua
