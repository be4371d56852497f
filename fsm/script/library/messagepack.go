package library

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

// addMessagePack adds the table cmsgpack.
func addMessagePack(m *lua.Machine) {
	t := addTable(m, "cmsgpack", functions{
		{"pack", messagePack},
		{"unpack", func(c *lua.Call) { unpackMessages(c, 0, 0) }},
		{"unpack_one", func(c *lua.Call) { unpackMessages(c, 1, c.OptInt(2, 0)) }},
		{"unpack_limit", func(c *lua.Call) {
			limit := c.Int(2)
			unpackMessages(c, limit, c.OptInt(3, 0))
		}},
	})
	t.SetString("_NAME", lua.String("cmsgpack"))
	t.SetString("_VERSION", lua.String("lua-cmsgpack 0.4.0"))
	t.SetString("_COPYRIGHT", lua.String("Copyright (C) 2012, Salvatore Sanfilippo"))
	t.SetString("_DESCRIPTION", lua.String("MessagePack C implementation for Lua"))
}

// maxPackedDepth is the maximum nesting of tables. A deeper table is packed as nil.
const maxPackedDepth = 16

func messagePack(c *lua.Call) {
	if c.Count() == 0 {
		c.BadArgument(0, "MessagePack pack needs input.")
	}
	p := packer{text{m: c.Machine(), b: c.Machine().Scratch()}}
	for i := range c.Count() {
		p.add(c.Arg(i+1), 0)
	}
	c.Push(p.value())
}

type packer struct{ text }

func (p *packer) add(v lua.Value, depth int) {
	p.m.Charge(1)
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.AsString()
		p.addString(s)
	case lua.KindBoolean:
		p.addByte(0xc2)
		if v.Truth() {
			p.b[len(p.b)-1] = 0xc3
		}
	case lua.KindNumber:
		f, _ := v.AsNumber()
		p.addNumber(f)
	case lua.KindTable:
		if depth == maxPackedDepth {
			p.addByte(0xc0)
			return
		}
		p.addTable(v.AsTable(), depth+1)
	default:
		p.addByte(0xc0)
	}
}

// addHead adds a type and a number. If the number is at most limit, it is part of the first
// byte. Otherwise it follows one of the longer types in 1, 2 or 4 bytes. A longer type of 0
// does not exist.
func (p *packer) addHead(n int, short byte, limit int, long [3]byte) {
	p.reserve(5)
	switch {
	case n <= limit:
		p.b = append(p.b, short|byte(n))
	case n <= 0xff && long[0] != 0:
		p.b = append(p.b, long[0], byte(n))
	case n <= 0xffff:
		p.b = binary.BigEndian.AppendUint16(append(p.b, long[1]), uint16(n))
	default:
		p.b = binary.BigEndian.AppendUint32(append(p.b, long[2]), uint32(n))
	}
}

func (p *packer) addString(s string) {
	p.addHead(len(s), 0xa0, 31, [3]byte{0xd9, 0xda, 0xdb})
	p.text.add(s)
}

func (p *packer) addNumber(f float64) {
	p.reserve(9)
	if i := number.ToInt64(f); float64(i) == f {
		p.addInteger(i)
		return
	}
	if short := float32(f); float64(short) == f {
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xca), math.Float32bits(short))
		return
	}
	p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcb), math.Float64bits(f))
}

func (p *packer) addInteger(i int64) {
	switch {
	case -32 <= i && i <= 127:
		p.b = append(p.b, byte(i))
	case 0 <= i && i <= math.MaxUint8:
		p.b = append(p.b, 0xcc, byte(i))
	case 0 <= i && i <= math.MaxUint16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xcd), uint16(i))
	case 0 <= i && i <= math.MaxUint32:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xce), uint32(i))
	case 0 <= i:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcf), uint64(i))
	case math.MinInt8 <= i:
		p.b = append(p.b, 0xd0, byte(i))
	case math.MinInt16 <= i:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xd1), uint16(i))
	case math.MinInt32 <= i:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xd2), uint32(i))
	default:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xd3), uint64(i))
	}
}

// addTable packs a table as an array if its keys are 1 to n, otherwise as a map.
func (p *packer) addTable(t *lua.Table, depth int) {
	count, highest, isArray := 0, 0.0, true
	for key := range t.All {
		count++
		f, isNumber := key.AsNumber()
		isArray = isArray && isNumber && f > 0 && float64(int32(number.ToInt64(f))) == f
		highest = max(highest, f)
	}
	p.m.Charge(count)
	if isArray && highest == float64(count) {
		p.addHead(count, 0x90, 15, [3]byte{0, 0xdc, 0xdd})
		for i := range count {
			p.add(t.GetInt(i+1), depth)
		}
		return
	}
	p.addHead(count, 0x80, 15, [3]byte{0, 0xde, 0xdf})
	for key, value := range t.All {
		p.add(key, depth)
		p.add(value, depth)
	}
}
