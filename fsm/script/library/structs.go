package library

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

var structFunctions = functions{
	{"pack", structPack},
	{"unpack", structUnpack},
	{"size", structSize},
}

// structFormat reads a format such as ">!4bi8s", letter by letter.
type structFormat struct {
	c           *lua.Call
	rest        string
	isBigEndian bool
	alignment   int
}

const maxIntegerBytes = 32

func newStructFormat(c *lua.Call) *structFormat {
	format, _, _ := strings.Cut(c.String(1), "\x00") // C ends the text here
	c.Machine().ChargeScan(len(format))
	return &structFormat{c: c, rest: format, alignment: 1}
}

// next returns the next letter and its size in bytes, or 0 for letters without a fixed size.
func (f *structFormat) next() (letter byte, size int) {
	f.c.Machine().Charge(1)
	letter, f.rest = f.rest[0], f.rest[1:]
	switch letter {
	case 'B', 'b', 'x':
		size = 1
	case 'H', 'h':
		size = 2
	case 'f':
		size = 4
	case 'L', 'l', 'T', 'd':
		size = 8
	case 'c':
		size = f.number(1)
	case 'i', 'I':
		size = f.number(4)
		if size > maxIntegerBytes {
			f.c.Errorf("integral size %d is larger than limit of %d", size, maxIntegerBytes)
		}
	}
	return letter, size
}

// number reads the number that may follow a letter.
func (f *structFormat) number(missing int) int {
	if f.rest == "" || f.rest[0] < '0' || f.rest[0] > '9' {
		return missing
	}
	n := 0
	for f.rest != "" && '0' <= f.rest[0] && f.rest[0] <= '9' {
		n = 10*n + int(f.rest[0]-'0')
		if n > math.MaxInt32 {
			f.c.Errorf("integral size overflow")
		}
		f.rest = f.rest[1:]
	}
	return n
}

// padding returns how many bytes are needed to align a position for a letter.
func (f *structFormat) padding(position int, letter byte, size int) int {
	if size == 0 || letter == 'c' {
		return 0
	}
	size = min(size, f.alignment)
	return (size - position&(size-1)) & (size - 1)
}

// control handles the letters that do not describe a value, such as the byte order.
func (f *structFormat) control(letter byte) {
	switch letter {
	case ' ':
	case '>':
		f.isBigEndian = true
	case '<':
		f.isBigEndian = false
	case '!':
		n := f.number(8)
		if bits.OnesCount(uint(n)) != 1 {
			f.c.Errorf("alignment %d is not a power of 2", n)
		}
		f.alignment = n
	default:
		f.c.BadArgument(1, "invalid format option '"+string([]byte{letter})+"'")
	}
}

// order converts bytes between little-endian order and the order of the format.
func (f *structFormat) order(b []byte) []byte {
	if f.isBigEndian {
		slices.Reverse(b)
	}
	return b
}

func structPack(c *lua.Call) {
	f := newStructFormat(c)
	t := text{m: c.Machine(), b: c.Machine().Scratch()}
	arg := 2
	for f.rest != "" {
		letter, size := f.next()
		for range f.padding(len(t.b), letter, size) {
			t.addByte(0)
		}
		if isValue := strings.IndexByte("bBhHlLTiIfdcs", letter) >= 0; isValue && arg > c.Count() {
			missing := "number"
			if letter == 'c' || letter == 's' {
				missing = "string"
			}
			c.BadArgument(arg, missing+" expected, got nil")
		}
		var buffer [maxIntegerBytes]byte
		switch letter {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			binary.LittleEndian.PutUint64(buffer[:], number.ToUint64(c.Number(arg)))
			t.add(string(f.order(buffer[:size])))
		case 'x':
			t.addByte(0)
			continue
		case 'f':
			binary.LittleEndian.PutUint32(buffer[:], math.Float32bits(float32(c.Number(arg))))
			t.add(string(f.order(buffer[:size])))
		case 'd':
			binary.LittleEndian.PutUint64(buffer[:], math.Float64bits(c.Number(arg)))
			t.add(string(f.order(buffer[:size])))
		case 'c', 's':
			packText(c, &t, arg, letter, size)
		default:
			f.control(letter)
			continue
		}
		arg++
	}
	c.Push(t.value())
}

func packText(c *lua.Call, t *text, arg int, letter byte, size int) {
	s := c.String(arg)
	if size == 0 {
		size = len(s)
	}
	if len(s) < size {
		c.BadArgument(arg+1, "string too short")
	}
	t.add(s[:size])
	if letter == 's' {
		t.addByte(0)
	}
}

func structUnpack(c *lua.Call) {
	f := newStructFormat(c)
	data := c.String(2)
	start := c.OptInt(3, 1)
	if start == 0 { // C converts a negative offset to a very high one
		c.BadArgument(3, "offset must be 1 or greater")
	}
	at := uint(start - 1)
	var results []lua.Value
	for f.rest != "" {
		letter, size := f.next()
		at += uint(f.padding(int(at&(1<<30-1)), letter, size))
		if size > len(data) || at > uint(len(data)-size) {
			c.BadArgument(2, "data string too short")
		}
		checkResults(c, len(results)+2, "too many results")
		field := data[at:][:size]
		switch letter {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			results = append(results, f.integer(field, letter >= 'a'))
		case 'x':
		case 'f':
			bits := binary.LittleEndian.Uint32(f.order([]byte(field)))
			results = append(results, lua.Number(float64(math.Float32frombits(bits))))
		case 'd':
			bits := binary.LittleEndian.Uint64(f.order([]byte(field)))
			results = append(results, lua.Number(math.Float64frombits(bits)))
		case 'c':
			if size == 0 {
				results, size = takeSize(c, results, len(data), at)
			}
			chargeBytes(c.Machine(), size)
			results = append(results, substring(c.Machine(), data[at:][:size]))
		case 's':
			size = strings.IndexByte(data[at:], 0)
			if size < 0 {
				c.Machine().ChargeScan(len(data))
				c.Errorf("unfinished string in data")
			}
			chargeBytes(c.Machine(), size)
			results = append(results, substring(c.Machine(), data[at:][:size]))
			size++
		default:
			f.control(letter)
		}
		at += uint(size)
	}
	c.PushAll(results)
	pushInt(c, int(at)+1)
}

// takeSize removes the last result and returns it as the size for the letters "c0".
func takeSize(c *lua.Call, results []lua.Value, length int, at uint) (rest []lua.Value, size int) {
	last := len(results) - 1
	if last < 0 {
		c.Errorf("format 'c0' needs a previous size")
	}
	if s, isText := results[last].AsString(); isText {
		c.Machine().Charge(len(s)) // for parsing it as a number
		c.Machine().Surcharge(number.ParseCost(s))
		c.Machine().Announced(s, number.ParseCopies)
	}
	f, ok := results[last].ToNumber()
	if !ok {
		c.Errorf("format 'c0' needs a previous size")
	}
	wanted := number.ToUint64(f)
	if wanted > uint64(length) || uint64(at) > uint64(length)-wanted {
		c.BadArgument(2, "data string too short")
	}
	return results[:last], int(wanted)
}

// integer reads an integer of any size. It ignores the bits above 64.
func (f *structFormat) integer(field string, isSigned bool) lua.Value {
	var buffer [maxIntegerBytes]byte
	copy(buffer[:], f.order([]byte(field)))
	n := binary.LittleEndian.Uint64(buffer[:])
	if !isSigned {
		return lua.Number(float64(n))
	}
	unused := max(0, 64-8*len(field))
	return lua.Number(float64(int64(n<<unused) >> unused))
}

func structSize(c *lua.Call) {
	f := newStructFormat(c)
	at := 0
	for f.rest != "" {
		letter, size := f.next()
		at += f.padding(at, letter, size)
		switch isLetter := letter|0x20 >= 'a' && letter|0x20 <= 'z' || letter >= '0' && letter <= '9'; {
		case letter == 's':
			c.BadArgument(1, "option 's' has no fixed size")
		case letter == 'c' && size == 0:
			c.BadArgument(1, "option 'c0' has no fixed size")
		case !isLetter:
			f.control(letter)
		}
		at += size
	}
	pushInt(c, at)
}
