package lua

import (
	"math"
	"math/bits"
)

// object is the common part of all tables, functions and coroutines.
type object struct {
	id    uint64 // counted from the start of the run, so it is the same on all nodes
	mark  uint32 // the last count of memory that reached this object
	guard guard
}

// guard contains the checks that a write to an object needs. 0 means none.
type guard uint8

const (
	readonly guard = 1 << iota // refuse the write
	watched                    // record that there was a write
)

// guarded is called before a write to an object whose guard is not 0.
func (m *Machine) guarded(g guard) {
	if g&readonly != 0 {
		m.fail("Attempt to modify a readonly table")
	}
	m.touched = true
}

func (m *Machine) newObject() object {
	m.lastID++
	return object{id: m.lastID}
}

// hashNumber mixes the bits of f. 0 and -0 are the same key.
func hashNumber(f float64) uint32 {
	if f == 0 {
		return 0
	}
	return mix(math.Float64bits(f), seedNumber)
}

// hashObject hashes a value that is neither a number nor a string. It does not use the address:
// addresses differ between nodes, and so would the charge for long chains.
func hashObject(v Value) uint32 {
	if v.p == nil {
		return uint32(v.bits)
	}
	return mix((*object)(v.p).id, seedNumber)
}

// Function is a function of Lua, or one written in Go.
type Function struct {
	object
	proto    *proto // nil when the function is written in Go
	captured []*upvalue
	native   GoFunction
	held     []Value
}

const (
	functionBytes = 96
	upvalueBytes  = 48
)

// GoFunction is a function written in Go. It reads its arguments from c, pushes its results
// there, and returns. All state that it keeps between two calls is in c.Held, never in
// variables that it captured.
type GoFunction func(c *Call)

// NewFunction returns a function written in Go. It can read and change the held values.
func (m *Machine) NewFunction(f GoFunction, held ...Value) Value {
	m.Alloc(functionBytes + len(held)*valueBytes)
	var kept []Value
	if len(held) > 0 {
		kept = append(kept, held...)
	}
	return (&Function{object: m.newObject(), native: f, held: kept}).Value()
}

// NewTable returns an empty table with room for the given numbers of elements and other keys.
func (m *Machine) NewTable(elements, keys int) *Table {
	m.Alloc(tableBytes)
	t := &m.spares.tables.make(1)[0]
	t.object, t.m = m.newObject(), m
	if elements > 0 {
		t.growArray(elements)
	}
	if keys > 0 {
		t.resizeNodes(1 << bits.Len(uint(keys-1)))
	}
	return t
}

// NewText is NewString for a short text that the caller has just made. It counts only with Limits.Surcharges.
func (m *Machine) NewText(text string) Value {
	m.allocSurcharged(len(text) + stringBytes)
	return String(text)
}

// NewString copies b into a new string.
func (m *Machine) NewString(b []byte) Value {
	m.Alloc(len(b) + stringBytes)
	return m.Clone(ownedString(b).str())
}

// Clone is String for a copy of s.
func (m *Machine) Clone(s string) Value { return ownedString(append(m.spares.buffer(len(s)), s...)) }
