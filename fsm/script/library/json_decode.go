package library

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

func jsonDecode(c *lua.Call) {
	if c.Count() != 1 {
		c.BadArgument(1, "expected 1 argument")
	}
	data := c.Machine().Announced(c.String(1), 1) // it may be one long number
	d := jsonDecoder{c: c, data: data, allowsInvalid: jsonSetting(c, jsonDecodeInvalid) != 0}
	if len(d.data) >= 2 && (d.data[0] == 0 || d.data[1] == 0) {
		c.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	d.maxDepth = min(jsonSetting(c, jsonDecodeDepth), maxJSONDepth)
	d.data, _, _ = strings.Cut(d.data, "\x00") // C ends the text here
	chargeBytes(c.Machine(), 2*len(d.data))
	result := d.value(d.next())
	if last := d.next(); last.kind != tokenEnd {
		d.fail("the end", last)
	}
	c.Push(result)
}

type jsonDecoder struct {
	c             *lua.Call
	data          string
	at            int
	depth         int
	maxDepth      int
	allowsInvalid bool // accept numbers that JSON does not have, such as 0x10 and nan
}

// token is a word of JSON: one of the names below, or an error text.
type token struct {
	kind  string
	at    int
	value lua.Value
}

// The names are part of error texts.
const (
	tokenObjectBegin = "T_OBJ_BEGIN"
	tokenObjectEnd   = "T_OBJ_END"
	tokenArrayBegin  = "T_ARR_BEGIN"
	tokenArrayEnd    = "T_ARR_END"
	tokenString      = "T_STRING"
	tokenNumber      = "T_NUMBER"
	tokenBoolean     = "T_BOOLEAN"
	tokenNull        = "T_NULL"
	tokenColon       = "T_COLON"
	tokenComma       = "T_COMMA"
	tokenEnd         = "T_END"
)

// signTokens has the tokens that are one byte.
var signTokens = [256]string{
	'{': tokenObjectBegin, '}': tokenObjectEnd, '[': tokenArrayBegin, ']': tokenArrayEnd,
	':': tokenColon, ',': tokenComma,
}

func isJSONBlank(b byte) bool { return b == ' ' || b == '\t' || b == '\n' || b == '\r' }

func (d *jsonDecoder) fail(expected string, found token) {
	d.c.Errorf("Expected %s but found %s at character %d", expected, found.kind, found.at+1)
}

func (d *jsonDecoder) value(t token) lua.Value {
	d.c.Machine().Charge(1)
	switch t.kind {
	case tokenString, tokenNumber, tokenBoolean, tokenNull:
		return t.value
	case tokenObjectBegin:
		return d.object()
	case tokenArrayBegin:
		return d.array()
	}
	d.fail("value", t)
	return lua.Nil
}

func (d *jsonDecoder) descend() {
	d.depth++
	d.c.Machine().SurchargeLazily(nestingCharge)
	if d.depth > d.maxDepth {
		d.c.Errorf("Found too many nested data structures (%d) at character %d", d.depth, d.at)
	}
}

func (d *jsonDecoder) object() lua.Value {
	d.descend()
	object := d.c.Machine().NewTable(0, 0)
	t := d.next()
	for isFirst := true; t.kind != tokenObjectEnd || !isFirst; isFirst = false {
		if t.kind != tokenString {
			d.fail("object key string", t)
		}
		if colon := d.next(); colon.kind != tokenColon {
			d.fail("colon", colon)
		}
		object.Set(t.value, d.value(d.next()))
		t = d.next()
		if t.kind == tokenObjectEnd {
			break
		} else if t.kind != tokenComma {
			d.fail("comma or object end", t)
		}
		t = d.next()
	}
	d.depth--
	return object.Value()
}

func (d *jsonDecoder) array() lua.Value {
	d.descend()
	array := d.c.Machine().NewTable(0, 0)
	t := d.next()
	for i := 1; t.kind != tokenArrayEnd || i > 1; i++ {
		array.SetInt(i, d.value(t))
		t = d.next()
		if t.kind == tokenArrayEnd {
			break
		} else if t.kind != tokenComma {
			d.fail("comma or array end", t)
		}
		t = d.next()
	}
	d.depth--
	return array.Value()
}

func (d *jsonDecoder) next() token {
	for d.at < len(d.data) && isJSONBlank(d.data[d.at]) {
		d.at++
	}
	t := token{at: d.at}
	if d.at == len(d.data) {
		t.kind = tokenEnd
		return t
	}
	switch b := d.data[d.at]; {
	case b == '"':
		d.readString(&t)
	case b == '-' || '0' <= b && b <= '9':
		d.readNumber(&t)
	case signTokens[b] != "":
		d.at++
		t.kind = signTokens[b]
	case d.skip("true"):
		t.kind, t.value = tokenBoolean, lua.True
	case d.skip("false"):
		t.kind, t.value = tokenBoolean, lua.False
	case d.skip("null"):
		t.kind, t.value = tokenNull, lua.Null
	case d.allowsInvalid && d.isInvalidNumber():
		d.readNumber(&t)
	default:
		t.kind = "invalid token"
	}
	return t
}

func (d *jsonDecoder) skip(word string) bool {
	if !strings.HasPrefix(d.data[d.at:], word) {
		return false
	}
	d.at += len(word)
	return true
}

func (d *jsonDecoder) readNumber(t *token) {
	t.kind = "invalid number"
	if !d.allowsInvalid && d.isInvalidNumber() {
		return
	}
	if f, n := number.ParsePrefix(d.data[d.at:]); n > 0 {
		d.c.Machine().Surcharge(number.ParseCost(d.data[d.at : d.at+n]))
		d.at += n
		t.kind, t.value = tokenNumber, lua.Number(f)
	}
}

// isInvalidNumber reports whether the text begins with a number that strtod accepts and JSON
// does not.
func (d *jsonDecoder) isInvalidNumber() bool {
	s := d.data[d.at:]
	if s[0] == '+' {
		return true
	}
	s = strings.ToLower(strings.TrimPrefix(s[:min(len(s), 4)], "-"))
	if strings.HasPrefix(s, "0") {
		return len(s) > 1 && (s[1] == 'x' || '0' <= s[1] && s[1] <= '9')
	}
	return strings.HasPrefix(s, "inf") || strings.HasPrefix(s, "nan")
}

func (d *jsonDecoder) readString(t *token) {
	d.at++
	start := d.at
	for d.at < len(d.data) && d.data[d.at] != '"' && d.data[d.at] != '\\' {
		d.at++
	}
	m := d.c.Machine()
	if d.at < len(d.data) && d.data[d.at] == '"' {
		t.kind, t.value = tokenString, substring(m, d.data[start:d.at])
		d.at++
		return
	}
	all := text{m: m}
	all.add(d.data[start:d.at])
	for {
		switch {
		case d.at == len(d.data):
			t.kind, t.at = "unexpected end of string", d.at
			return
		case d.data[d.at] == '"':
			d.at++
			t.kind, t.value = tokenString, all.value()
			return
		case d.data[d.at] != '\\':
			all.addByte(d.data[d.at])
			d.at++
		default:
			if problem := d.escape(&all); problem != "" {
				t.kind, t.at = problem, d.at
				return
			}
		}
	}
}

// escape adds the character that an escape sequence means.
func (d *jsonDecoder) escape(all *text) (problem string) {
	rest := d.data[d.at+1:]
	if strings.HasPrefix(rest, "u") {
		r, length := unicodeEscape(d.data[d.at:])
		if length == 0 {
			return "invalid unicode escape code"
		}
		all.reserve(utf8.UTFMax)
		all.b = utf8.AppendRune(all.b, r)
		d.at += length
		return ""
	}
	const letters, meanings = `"\/btnfr`, "\"\\/\b\t\n\f\r"
	if rest == "" || strings.IndexByte(letters, rest[0]) < 0 {
		return "invalid escape code"
	}
	all.addByte(meanings[strings.IndexByte(letters, rest[0])])
	d.at += 2
	return ""
}

// unicodeEscape reads \uXXXX, or two of them that form one character. The length is 0 if they
// are invalid.
func unicodeEscape(s string) (r rune, length int) {
	high, ok := hexEscape(s)
	if !ok {
		return 0, 0
	}
	if high&0xf800 != 0xd800 {
		return high, 6
	}
	low, ok := hexEscape(s[6:])
	if !ok || high&0x400 != 0 || low&0xfc00 != 0xdc00 {
		return 0, 0
	}
	return (high&0x3ff<<10 | low&0x3ff) + 0x10000, 12
}

func hexEscape(s string) (rune, bool) {
	if len(s) < 6 || s[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:6], 16, 16)
	return rune(n), err == nil
}
