package script

import (
	"bytes"
	"strconv"
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

// replyReader converts a reply of the server to Lua values.
type replyReader struct {
	m    *lua.Machine
	rest []byte
}

// line returns the rest of the current line.
func (r *replyReader) line() []byte {
	end := bytes.IndexByte(r.rest, '\n')
	text := r.rest[:end-1]
	r.rest = r.rest[end+1:]
	return text
}

// integer is line for a number. The server has written it, so it needs no check.
func (r *replyReader) integer() (n int64) {
	text, sign := r.rest, int64(1)
	if text[0] == '-' {
		text, sign = text[1:], -1
	}
	for ; text[0] != '\r'; text = text[1:] {
		n = 10*n + int64(text[0]-'0')
	}
	r.rest = text[len("\r\n"):]
	return sign * n
}

func (r *replyReader) value() lua.Value {
	r.m.Charge(1)
	kind := r.rest[0]
	r.rest = r.rest[1:]
	switch kind {
	case ':':
		return lua.Number(float64(r.integer()))
	case '$', '=', '*', '~', '%':
		return r.sized(kind, int(r.integer()))
	}
	switch text := r.line(); kind {
	case '+':
		return r.field("ok", r.m.NewString(text))
	case '-':
		v := errorTable(r.m, string(text))
		v.AsTable().SetString("ignore_error_stats_update", lua.True)
		return v
	case '_':
		return lua.Nil
	case '#':
		return lua.Bool(text[0] == 't')
	case ',':
		r.m.Surcharge(number.ParseCost(text))
		f, _ := number.Parse(string(text))
		return r.field("double", lua.Number(f))
	case '(':
		return r.field("big_number", r.m.NewString(text))
	}
	panic("script: a reply begins with " + strconv.QuoteRune(rune(kind)))
}

// sized reads a reply whose length is known.
func (r *replyReader) sized(kind byte, n int) lua.Value {
	if n < 0 {
		return lua.False
	}
	switch kind {
	case '$':
		return r.m.NewString(r.bulk(n))
	case '=':
		text := r.bulk(n)
		t := r.m.NewTable(0, 2)
		t.SetString("string", r.m.NewString(text[len("txt:"):]))
		t.SetString("format", r.m.NewString(text[:len("txt")]))
		return r.field("verbatim_string", t.Value())
	case '*':
		t := r.m.NewTable(n, 0)
		for i := range n {
			t.SetInt(i+1, r.value())
		}
		return t.Value()
	case '~':
		t := r.m.NewTable(0, n)
		for range n {
			t.Set(r.value(), lua.True)
		}
		return r.field("set", t.Value())
	}
	t := r.m.NewTable(0, n)
	for range n {
		key := r.value()
		t.Set(key, r.value())
	}
	return r.field("map", t.Value())
}

func (r *replyReader) bulk(n int) []byte {
	r.m.Charge(n / 16)
	text := r.rest[:n]
	r.rest = r.rest[n+len("\r\n"):]
	return text
}

func (r *replyReader) field(name string, v lua.Value) lua.Value {
	t := r.m.NewTable(0, 1)
	t.SetString(name, v)
	return t.Value()
}

// errorTable returns a table with the text of an error in its field err. The text begins
// with a code such as WRONGTYPE; a single word gets the code ERR.
func errorTable(m *lua.Machine, text string) lua.Value {
	m.ChargeScan(len(text))
	code, message, hasCode := strings.Cut(text, " ")
	if !hasCode {
		code, message = "ERR", text
	}
	m.Announced(text, 2)
	t := m.NewTable(0, 2)
	t.SetString("err", m.NewString([]byte(code+" "+strings.Trim(message, "\r\n"))))
	return t.Value()
}
