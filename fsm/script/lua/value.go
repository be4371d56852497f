package lua

import (
	"math"
	"unsafe"
)

// Value is any value of Lua. Its zero value is nil.
//
// A Value has two words and stores a number without an allocation. This needs package unsafe.
// With an interface instead, reading, adding and storing an element of a table took 15 ns
// instead of 1.4 ns. A third word for the type saved no time, and made tables 50% larger.
//
// bits contains the type. A number is stored as its inverted IEEE bits. There are only two NaNs
// (see Number), so small values of bits are free for other types: three bits for the type, and
// 48 bits for the length of a string. Inverted, these bits are NaNs, too.
type Value struct {
	p    unsafe.Pointer // the bytes of a string, or the object
	bits uint64
}

// Kind is the type of a value.
type Kind uint8

// The types of Lua.
const (
	KindNil Kind = iota
	KindBoolean
	KindString
	KindTable
	KindFunction
	KindUserdata
	KindThread
	KindNumber
)

var kindNames = [...]string{"nil", "boolean", "string", "table", "function", "userdata", "thread", "number"}

// String returns the name that the function type returns in Lua.
func (k Kind) String() string { return kindNames[k] }

const (
	kindShift    = 48
	lengthMask   = 1<<kindShift - 1
	tagFalse     = 1 // nil is 0: in a condition, all values up to tagFalse are false
	tagTrue      = uint64(KindBoolean) << kindShift
	tagString    = uint64(KindString) << kindShift
	tagTable     = uint64(KindTable) << kindShift
	tagFunction  = uint64(KindFunction) << kindShift
	tagUserdata  = uint64(KindUserdata) << kindShift
	tagThread    = uint64(KindThread) << kindShift
	lowestNumber = 0x0007_FFFF_FFFF_FFFF // the inverted bits of -nan
	negativeNaN  = ^uint64(lowestNumber) // the result of 0/0 on x86; prints as -nan
	positiveNaN  = 0x7FF8_0000_0000_0000
)

// The constant values. Null is the userdata of a null pointer.
var (
	Nil   = Value{}
	False = Value{bits: tagFalse}
	True  = Value{bits: tagTrue}
	Null  = Value{bits: tagUserdata}
)

// Number returns f as a value. There are only two NaNs: with and without a sign.
func Number(f float64) Value {
	if f != f {
		return Value{bits: ^cleanNaN(f)}
	}
	return Value{bits: ^math.Float64bits(f)}
}

func cleanNaN(f float64) uint64 {
	if math.Signbit(f) {
		return negativeNaN
	}
	return positiveNaN
}

// Bool returns b as a value.
func Bool(b bool) Value {
	if b {
		return True
	}
	return False
}

// String returns s as a value. It does not allocate or charge: it is for texts that exist
// anyway. For other texts, however short, see Machine.NewString and NewText. A part of a long
// string keeps the whole string in memory, and the limits do not count this: copy the part.
func String(s string) Value {
	return Value{p: unsafe.Pointer(unsafe.StringData(s)), bits: tagString | uint64(len(s))}
}

// Value returns the table as a value.
func (t *Table) Value() Value { return Value{p: unsafe.Pointer(t), bits: tagTable} }

// Value returns the function as a value.
func (f *Function) Value() Value { return Value{p: unsafe.Pointer(f), bits: tagFunction} }

func (co *thread) value() Value { return Value{p: unsafe.Pointer(co), bits: tagThread} }

// Kind returns the type.
func (v Value) Kind() Kind {
	switch {
	case v.bits >= lowestNumber:
		return KindNumber
	case v.bits == tagFalse:
		return KindBoolean
	}
	return Kind(v.bits >> kindShift)
}

// IsNil tells whether v is nil.
func (v Value) IsNil() bool { return v.bits == 0 }

// Truth returns the value of v in a condition: only nil and false are false.
func (v Value) Truth() bool { return v.bits > tagFalse }

func (v Value) isNumber() bool { return v.bits >= lowestNumber }
func (v Value) isString() bool { return v.bits>>kindShift == uint64(KindString) }
func (v Value) isTable() bool  { return v.bits == tagTable }

func (v Value) float() float64 { return math.Float64frombits(^v.bits) }
func (v Value) str() string    { return unsafe.String((*byte)(v.p), int(v.bits&lengthMask)) }
func (v Value) table() *Table  { return (*Table)(v.p) }
func (v Value) function() *Function {
	return (*Function)(v.p)
}
func (v Value) thread() *thread { return (*thread)(v.p) }

// AsNumber returns v if it is a number. It does not convert strings; see ToNumber.
func (v Value) AsNumber() (float64, bool) {
	if v.isNumber() {
		return v.float(), true
	}
	return 0, false
}

// AsString returns v if it is a string. It does not convert numbers; see ToString. The string
// stays valid.
func (v Value) AsString() (string, bool) {
	if v.isString() {
		return v.str(), true
	}
	return "", false
}

// AsTable returns v if it is a table, otherwise nil.
func (v Value) AsTable() *Table {
	if v.isTable() {
		return v.table()
	}
	return nil
}

// AsFunction returns v if it is a function, otherwise nil.
func (v Value) AsFunction() *Function {
	if v.bits == tagFunction {
		return v.function()
	}
	return nil
}

// RawEqual compares without metamethods, as rawequal does.
func RawEqual(a, b Value) bool {
	if a.bits != b.bits {
		return a.isNumber() && b.isNumber() && a.float() == b.float() // 0 and -0
	}
	if a.p == b.p {
		return !a.isNumber() || a.float() == a.float()
	}
	return a.isString() && a.str() == b.str()
}

// setNumber is *v = Number(f) for an f that is not NaN. If v contains no pointer, setNumber
// does not write one. This saves work for Go's collector.
func (v *Value) setNumber(f float64) {
	if v.p != nil {
		v.p = nil
	}
	v.bits = ^math.Float64bits(f)
}

// ownedString makes a string from bytes that nobody changes any more.
func ownedString(b []byte) Value { return String(unsafe.String(unsafe.SliceData(b), len(b))) }
