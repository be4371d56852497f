package expr

import (
	"bytes"
	"math"

	"redoubt/fsm/search/text"
)

// maxSplitItems is the number of items after which split ignores the rest, as in Redis.
const maxSplitItems = 1024

// As in Redis, upper and lower change only ASCII letters.
func upper(c Counter, args []Value) (Value, error) {
	return mapString(c, args[0], text.AppendUpper), nil
}

func lower(c Counter, args []Value) (Value, error) {
	return mapString(c, args[0], appendLowerASCII), nil
}

func mapString(c Counter, v Value, appendMapped func(dst, s []byte) []byte) Value {
	if v.Kind != String {
		return Value{Kind: Null}
	}
	return StringOf(appendMapped(newText(c, len(v.Text)), v.Text))
}

func toString(c Counter, args []Value) (Value, error) { return StringOf(printed(c, args[0])), nil }

// printed is Bytes, and counts its work and memory.
func printed(c Counter, v Value) []byte {
	const maxBytes = 32
	if v.Kind == Number {
		c.Count(printSteps)
		c.Allocate(maxBytes)
	}
	return v.Bytes()
}

func stringLength(_ Counter, args []Value) (Value, error) {
	return NumberOf(float64(len(args[0].Text))), nil
}

// substring takes an offset and a length in bytes. If negative, they count from the end.
func substring(c Counter, args []Value) (Value, error) {
	if args[0].Kind != String {
		return Value{}, errSubstrType
	}
	s, offset, length := args[0].Text, saturate(args[1].Number), saturate(args[2].Number)
	if offset < 0 {
		offset += len(s)
	}
	if offset < 0 || offset > len(s) {
		return StringOf(nil), nil
	}
	s = s[offset:]
	if length < 0 {
		length = max(0, len(s)+length)
	}
	return copyOf(c, s[:min(length, len(s))]), nil
}

// copyOf returns a part of a text. Without the copy, a row with a short part would keep the whole text in memory.
func copyOf(c Counter, part []byte) Value { return StringOf(append(newText(c, len(part)), part...)) }

// saturate returns the integer part of f within 32 bits. Go's conversion of other numbers depends on the processor.
func saturate(f float64) int {
	if math.IsNaN(f) {
		return 0
	}
	return int(min(max(f, math.MinInt32), math.MaxInt32))
}

// occurrences counts the offsets at which the first string has the second one.
func occurrences(c Counter, args []Value) (Value, error) {
	const callsPerStep = 8
	s, part := args[0].Text, args[1].Text
	offsets := max(0, len(s)-len(part)+1)
	c.Count(offsets/callsPerStep + offsets*len(part)/copiedPerStep)
	found := 0
	for start := 0; start < offsets; start++ {
		distance := bytes.Index(s[start:], part)
		if distance < 0 {
			break
		}
		found++
		start += distance
	}
	return NumberOf(float64(found)), nil
}

func startsWith(c Counter, args []Value) (Value, error) {
	measure(c, args[1])
	return booleanOf(bytes.HasPrefix(args[0].Text, args[1].Text)), nil
}

// format replaces each %s by the next argument, and %% by %.
func format(c Counter, args []Value) (Value, error) {
	layout, values := args[0].Text, args[1:]
	size := len(layout)
	for i, v := range values {
		if v.Kind == Null {
			values[i] = StringOf([]byte("(null)"))
		} else {
			values[i] = StringOf(printed(c, v))
		}
		size += len(values[i].Text)
	}
	result := newText(c, size)
	for ; len(layout) > 0; layout = layout[1:] {
		if layout[0] != '%' {
			result = append(result, layout[0])
			continue
		}
		layout = layout[1:]
		switch {
		case len(layout) == 0:
			return Value{}, errFormatEnd
		case layout[0] == '%':
			result = append(result, '%')
		case len(values) == 0:
			return Value{}, errFormatValues
		case layout[0] != 's':
			return Value{}, errFormatVerb
		default:
			result = append(result, values[0].Text...)
			values = values[1:]
		}
	}
	return StringOf(result), nil
}

// split cuts a string at each byte of the second argument, trims the bytes of the third one from each item, and
// drops empty items.
func split(c Counter, args []Value) (Value, error) {
	const bytesPerStep = 8
	s := args[0].Text
	isSeparator, isTrimmed := byteSet(c, args, 1, ','), byteSet(c, args, 2, ' ')
	c.Count(len(s) / bytesPerStep)
	var items []Value
	for start := 0; start < len(s) && len(items) < maxSplitItems; {
		end := skip(s, start, func(b byte) bool { return !isSeparator[b] })
		item := s[start:end]
		item = item[skip(item, 0, func(b byte) bool { return isTrimmed[b] }):]
		for len(item) > 0 && isTrimmed[item[len(item)-1]] {
			item = item[:len(item)-1]
		}
		if len(item) > 0 {
			items = appendCounted(c, items, copyOf(c, item), valueBytes)
		}
		start = end + 1
	}
	return Value{Kind: List, List: items}, nil
}

// byteSet returns the bytes of an optional argument.
func byteSet(c Counter, args []Value, position int, byDefault byte) (set [256]bool) {
	if position >= len(args) {
		set[byDefault] = true
		return set
	}
	c.Count(len(args[position].Text) / scannedPerStep)
	for _, b := range args[position].Text {
		set[b] = true
	}
	return set
}
