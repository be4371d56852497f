package library

import (
	"math"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

func jsonEncode(c *lua.Call) {
	if c.Count() != 1 {
		c.BadArgument(1, "expected 1 argument")
	}
	e := jsonEncoder{text: text{m: c.Machine(), b: c.Machine().Scratch()}, c: c}
	e.add(c.Arg(1), 0)
	c.Push(e.value())
}

// nestingCharge is the cost of a table, in instructions. An error must unwind the frames of each.
const nestingCharge = 40

type jsonEncoder struct {
	text
	c *lua.Call
}

func (e *jsonEncoder) fail(v lua.Value, reason string) {
	e.c.Errorf("Cannot serialise %s: %s", v.Kind(), reason)
}

func (e *jsonEncoder) add(v lua.Value, depth int) {
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.AsString()
		e.addString(s)
	case lua.KindNumber:
		e.addNumber(v)
	case lua.KindBoolean:
		if v.Truth() {
			e.text.add("true")
		} else {
			e.text.add("false")
		}
	case lua.KindTable:
		depth++
		e.m.SurchargeLazily(nestingCharge)
		if depth > min(jsonSetting(e.c, jsonEncodeDepth), maxJSONDepth) {
			e.c.Errorf("Cannot serialise, excessive nesting (%d)", depth)
		}
		if n := e.arrayLength(v); n > 0 {
			e.addArray(v.AsTable(), n, depth)
		} else {
			e.addObject(v.AsTable(), depth)
		}
	case lua.KindNil, lua.KindUserdata:
		e.text.add("null")
	default:
		e.fail(v, "type not supported")
	}
}

// arrayLength returns the highest index of a table whose keys are all positive integers. For
// other tables it returns 0.
func (e *jsonEncoder) arrayLength(v lua.Value) int {
	count, highest := 0, 0
	for key := range v.AsTable().All {
		f, ok := key.AsNumber()
		if !ok || f < 1 || math.Floor(f) != f || f > math.MaxInt32 { // the last is too high for C's int
			e.m.Surcharge(count)
			return 0
		}
		count++
		highest = max(highest, int(f))
	}
	e.m.Charge(count)
	ratio := jsonSetting(e.c, jsonSparseRatio)
	if ratio > 0 && highest > count*ratio && highest > jsonSetting(e.c, jsonSparseSafe) {
		if jsonSetting(e.c, jsonSparseConvert) == 0 {
			e.fail(v, "excessively sparse array")
		}
		return 0
	}
	return highest
}

func (e *jsonEncoder) addArray(t *lua.Table, n, depth int) {
	e.addByte('[')
	for i := range n {
		if i > 0 {
			e.addByte(',')
		}
		e.m.Charge(1)
		e.add(t.GetInt(i+1), depth)
	}
	e.addByte(']')
}

func (e *jsonEncoder) addObject(t *lua.Table, depth int) {
	e.addByte('{')
	isFirst := true
	for key, value := range t.All {
		if !isFirst {
			e.addByte(',')
		}
		isFirst = false
		e.m.Charge(1)
		switch key.Kind() {
		case lua.KindNumber:
			e.addByte('"')
			e.addNumber(key)
			e.addByte('"')
		case lua.KindString:
			s, _ := key.AsString()
			e.addString(s)
		default:
			e.fail(key, "table key must be a number or string")
		}
		e.addByte(':')
		e.add(value, depth)
	}
	e.addByte('}')
}

func (e *jsonEncoder) addNumber(v lua.Value) {
	f, _ := v.AsNumber()
	if isSpecial := f != f || math.IsInf(f, 0); isSpecial {
		switch jsonSetting(e.c, jsonEncodeInvalid) {
		case 0:
			e.fail(v, "must not be NaN or Inf")
		case 2:
			e.text.add("null")
			return
		}
		if f != f {
			e.text.add("nan")
			return
		}
	}
	e.m.Surcharge(number.AppendCost(f))
	e.reserve(32)
	if precision := jsonSetting(e.c, jsonPrecision); precision < 14 {
		e.b = number.Format{Verb: 'g', Precision: precision}.AppendFloat(e.b, f)
		return
	}
	e.b = number.Append(e.b, f)
}

func (e *jsonEncoder) addString(s string) {
	const hex = "0123456789abcdef"
	e.addByte('"')
	done := 0
	for i := range len(s) {
		b := s[i]
		if b >= ' ' && b != '"' && b != '\\' && b != '/' && b != 0x7f {
			continue
		}
		e.text.add(s[done:i])
		done = i + 1
		e.reserve(6)
		switch b {
		case '"', '\\', '/':
			e.b = append(e.b, '\\', b)
		case '\b', '\t', '\n', '\f', '\r':
			e.b = append(e.b, '\\', "btn?fr"[b-'\b'])
		default:
			e.b = append(e.b, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		}
	}
	e.text.add(s[done:])
	e.addByte('"')
}
