package document

import (
	"bytes"

	"encoding/json/jsontext"

	"redoubt/fsm/datatype"
	"redoubt/internal/bigbytes"
)

// The functions of this file trust that their text is compact.

// What one step can do.
const (
	scannedBytes = 64  // find the end of a value
	copiedBytes  = 256 // copy, compare, or search for one byte
	escapedBytes = 16  // add or remove escapes
)

// endOfString returns the offset after the string that begins at an offset.
func endOfString(text []byte, at int) int {
	const shortBytes = 16 // IndexByte is slower for so few
	for at++; ; {
		for end := at + shortBytes; at < end; at++ {
			switch text[at] {
			case '"':
				return at + 1
			case '\\':
				at++
			}
		}
		quote := at + bytes.IndexByte(text[at:], '"')
		backslash := quote
		for backslash > at && text[backslash-1] == '\\' {
			backslash--
		}
		if (quote-backslash)%2 == 0 {
			return quote + 1
		}
		at = quote + 1
	}
}

// endOfValue returns the offset after the value that begins at an offset inside a container.
func endOfValue(text []byte, at int) int {
	switch text[at] {
	case '"':
		return endOfString(text, at)
	case '[', '{':
		end, _ := scanContainer(text, at)
		return end
	}
	for text[at] != ',' && text[at] != ']' && text[at] != '}' {
		at++
	}
	return at
}

// scanContainer returns the offset after a container, and how many containers lie inside each other there.
func scanContainer(text []byte, at int) (end, height int) {
	for depth := 0; ; at++ {
		switch text[at] {
		case '"':
			at = endOfString(text, at) - 1
		case '[', '{':
			depth++
			height = max(height, depth)
		case ']', '}':
			depth--
			if depth == 0 {
				return at + 1, height
			}
		}
	}
}

// unquote returns the content of a string. It makes no copy if that has no escapes.
func unquote(c Counter, quoted []byte) []byte {
	c.Count(len(quoted) / copiedBytes)
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1 : len(quoted)-1]
	}
	c.Count(1 + len(quoted)/escapedBytes)
	c.Allocate(len(quoted))
	content, _ := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted) // the string is valid
	return content
}

// AppendString appends content as a JSON string. The content must be valid UTF-8. For dst, see datatype.Grow.
func AppendString(c Counter, dst, content []byte) []byte {
	c.Count(1 + len(content)/escapedBytes)
	length := len(`""`) + len(content)
	for _, b := range content {
		switch {
		case b == '"' || b == '\\' || b == '\b' || b == '\f' || b == '\n' || b == '\r' || b == '\t':
			length++
		case b < ' ':
			length += len(`u0000`)
		}
	}
	dst, _ = jsontext.AppendQuote(datatype.Grow(c, dst, length, 1), content) // it fails only for bad UTF-8
	return dst
}

// Append appends text. For dst, see datatype.Grow.
func Append[Text []byte | string](c Counter, dst []byte, text Text) []byte {
	return bigbytes.Append(datatype.Grow(c, dst, len(text), 1), text)
}
