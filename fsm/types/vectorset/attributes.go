package vectorset

import (
	"bytes"
	"strings"

	"redoubt/fsm/datatype"
)

// Redis takes any text as attributes, and reads only as far as the wanted name. So this is no parser of strict JSON.

const (
	blanks      = " \t\n\v\f\r"
	digits      = "0123456789"
	numberChars = digits + "+-.eE"
)

func beginsWithAny(text []byte, chars string) bool {
	return len(text) > 0 && strings.IndexByte(chars, text[0]) >= 0
}

// cutRun cuts text after the bytes at its beginning that are among chars.
func cutRun(text []byte, chars string) (run, rest []byte) {
	for rest = text; beginsWithAny(rest, chars); {
		rest = rest[1:]
	}
	return text[:len(text)-len(rest)], rest
}

func skipBlanks(text []byte) []byte {
	for len(text) > 0 && text[0] <= ' ' && beginsWithAny(text, blanks) {
		text = text[1:]
	}
	return text
}

// cutSign cuts off a byte, and the blanks around it.
func cutSign(text []byte, sign byte) (rest []byte, found bool) {
	text = skipBlanks(text)
	if len(text) == 0 || text[0] != sign {
		return text, false
	}
	return skipBlanks(text[1:]), true
}

// cutQuoted takes a text that begins with a quote. It leaves the escapes as they are.
func cutQuoted(text []byte) (inner, rest []byte, ok bool) {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0]:
			return text[1:i], text[i+1:], true
		}
	}
	return nil, nil, false
}

// attribute finds the first member of an object with a name.
func (f *filter) attribute(object, name []byte) (_ value, found bool) {
	rest, ok := cutSign(object, '{')
	for ok && len(name) > 0 && beginsWithAny(rest, `"`) {
		var key []byte
		key, rest, _ = cutQuoted(rest)
		rest, ok = cutSign(rest, ':')
		if !ok {
			break
		}
		if bytes.Equal(key, name) {
			v, _, ok := f.cutJSON(rest, 0)
			return v, ok
		}
		rest, ok = cutSign(skipJSON(rest), ',')
	}
	return value{}, false
}

func cutWord(text []byte) (_ value, rest []byte, found bool) {
	for i, word := range [...]string{"true", "false", "null"} {
		rest, found = bytes.CutPrefix(text, []byte(word))
		if found {
			return [...]value{truth(true), truth(false), {kind: nullKind}}[i], rest, true
		}
	}
	return value{}, nil, false
}

// skipJSON returns the text after a value, or nil.
func skipJSON(text []byte) (rest []byte) {
	switch {
	case beginsWithAny(text, `"`):
		_, rest, _ = cutQuoted(text)
	case beginsWithAny(text, numberChars):
		_, rest = cutRun(text, numberChars)
	case beginsWithAny(text, "[{"):
		opening, closing := text[0], text[0]+(']'-'[')
		rest = text[1:]
		for depth := 1; depth > 0 && len(rest) > 0; {
			switch rest[0] {
			case '"':
				_, rest, _ = cutQuoted(rest)
				continue
			case opening:
				depth++
			case closing:
				depth--
			}
			rest = rest[1:]
		}
	default:
		_, rest, _ = cutWord(text)
	}
	return rest
}

// cutJSON reads any value but an object.
func (f *filter) cutJSON(text []byte, depth int) (v value, rest []byte, ok bool) {
	const maxDepth = 128
	switch {
	case beginsWithAny(text, `"`):
		text, rest, ok = cutQuoted(text)
		return value{kind: textKind, text: f.unescape(text)}, rest, ok
	case beginsWithAny(text, digits+"+-"):
		text, rest = cutRun(text, numberChars)
		v.number, ok = f.parseNumber(text)
		return v, rest, ok
	case beginsWithAny(text, "[") && depth < maxDepth:
		return f.cutArray(skipBlanks(text[1:]), depth)
	}
	v, rest, ok = cutWord(text)
	return v, rest, ok && (len(rest) == 0 || beginsWithAny(rest, blanks+",]}"))
}

// cutArray takes the text after the bracket. No operator looks into an inner array, so that has no elements.
func (f *filter) cutArray(text []byte, depth int) (_ value, rest []byte, ok bool) {
	first := len(f.elements)
	for hasMore := !beginsWithAny(text, "]"); hasMore; text, hasMore = cutSign(rest, ',') {
		var element value
		f.Count(1)
		element, rest, ok = f.cutJSON(text, depth+1)
		if !ok {
			return value{}, nil, false
		}
		if depth == 0 {
			f.elements = f.with(f.elements, element)
		}
	}
	rest, ok = cutSign(text, ']')
	return value{kind: listKind, list: f.elements[first:]}, rest, ok
}

// unescape knows what Redis knows. Of any other escape, such as \u, it only drops the backslash.
func (f *filter) unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	first := len(f.unescaped)
	f.unescaped = datatype.Grow(f, f.unescaped, len(text), 1)
	for i := 0; i < len(text); i++ {
		b := text[i]
		if b == '\\' {
			i++
			b = text[i]
			if known := strings.IndexByte("nrt", b); known >= 0 {
				b = "\n\r\t"[known]
			}
		}
		f.unescaped = append(f.unescaped, b)
	}
	return f.unescaped[first:]
}
