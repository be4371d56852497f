package expr

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/script/number"
)

// Kind is the type of a value.
type Kind uint8

// The kinds, in the order of Compare.
const (
	Missing Kind = iota // the row has no such property
	Null
	Number
	String
	List
)

// Value is the value of a property or of an expression.
type Value struct {
	Kind   Kind
	Number float64
	// Text has the bytes of a String. A Number may have the text that it was loaded from, and then prints as this.
	Text []byte
	// List has the items of a List. A value of another kind may have one item, see ShownAs.
	List []Value
}

// ShownAs returns a value that computes, compares and groups as v, which is no List. Only a reply shows the text.
func (v Value) ShownAs(text []byte) Value {
	v.List = []Value{StringOf(text)}
	return v
}

// Shown returns the value for a reply.
func (v Value) Shown() Value {
	if v.Kind != List && len(v.List) > 0 {
		return v.List[0]
	}
	return v
}

// maxNumberBytes bounds the time to read a number. A longer text is no number.
const maxNumberBytes = 512

// NumberOf returns f as a value. All NaNs become the same one.
func NumberOf(f float64) Value { return Value{Kind: Number, Number: canonical(f)} }

// StringOf returns a value that refers to b.
func StringOf(b []byte) Value { return Value{Kind: String, Text: b} }

func booleanOf(isTrue bool) Value {
	if isTrue {
		return NumberOf(1)
	}
	return NumberOf(0)
}

// canonical hides the sign and the payload of a NaN, which differ between processors.
func canonical(f float64) float64 {
	if math.IsNaN(f) {
		return math.NaN()
	}
	return f
}

// representative returns the same bits for all numbers that sort as equal: it also drops the sign of a zero.
func representative(f float64) float64 {
	if f == 0 {
		return 0
	}
	return canonical(f)
}

// Float returns a Number, or reads all of a String as strtod does. The empty String is 0.
func (v Value) Float() (float64, bool) {
	switch {
	case v.Kind == Number:
		return v.Number, true
	case v.Kind != String || len(v.Text) > maxNumberBytes:
		return 0, false
	}
	f, length := number.ParsePrefix(string(v.Text))
	if length < len(v.Text) {
		return 0, false
	}
	return canonical(f), true
}

// countedFloat is Float, and counts its work.
func (v Value) countedFloat(c Counter) (float64, bool) {
	if v.Kind == String && len(v.Text) <= maxNumberBytes {
		c.Count(1 + number.ParseCost(v.Text)/instructionsPerStep)
	}
	return v.Float()
}

// IsTrue reports whether v is a Number other than 0, or a String or a List that is not empty.
func (v Value) IsTrue() bool {
	switch v.Kind {
	case Number:
		return v.Number != 0
	case String:
		return len(v.Text) > 0
	case List:
		return len(v.List) > 0
	case Missing, Null:
	}
	return false
}

func (v Value) isNull() bool { return v.Kind == Missing || v.Kind == Null }

// Bytes returns a Number or a String as a reply shows it, and nil for other kinds. An integer has all its digits,
// and any other number has up to 12. The caller must not change the result.
func (v Value) Bytes() []byte {
	switch f := v.Number; {
	case v.Kind != Number || len(v.Text) > 0:
		return v.Text
	case math.IsNaN(f):
		return []byte("nan")
	case f == math.Trunc(f) && -0x1p63 <= f && f < 0x1p63:
		return strconv.AppendInt(nil, int64(f), 10)
	default:
		return number.Format{Verb: 'g', Precision: 12}.AppendFloat(nil, f)
	}
}

// Compare returns -1, 0 or 1. It is a total order: by kind, and then by number, bytes or items. NaN is the lowest
// number.
func Compare(a, b Value) int {
	if a.Kind != b.Kind {
		return cmp.Compare(a.Kind, b.Kind)
	}
	switch a.Kind {
	case Number:
		return cmp.Compare(a.Number, b.Number)
	case String:
		return bytes.Compare(a.Text, b.Text)
	case List:
		return slices.CompareFunc(a.List, b.List, Compare)
	case Missing, Null:
	}
	return 0
}

// AppendKey appends the key of the group of v. Values have the same key if Compare finds them equal, and Missing
// has the key of Null. No key is the beginning of another one.
func AppendKey(dst []byte, v Value) []byte {
	dst = append(dst, byte(max(v.Kind, Null)))
	switch v.Kind {
	case Number:
		dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(representative(v.Number)))
	case String:
		dst = binary.AppendUvarint(dst, uint64(len(v.Text)))
		dst = append(dst, v.Text...)
	case List:
		dst = binary.AppendUvarint(dst, uint64(len(v.List)))
		for _, item := range v.List {
			dst = AppendKey(dst, item)
		}
	case Missing, Null:
	}
	return dst
}
