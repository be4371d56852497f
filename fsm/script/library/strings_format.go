package library

import (
	"math"
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

func stringFormat(c *lua.Call) {
	format := c.String(1)
	t := text{m: c.Machine(), b: c.Machine().Scratch()}
	for arg := 2; ; {
		at := strings.IndexByte(format, '%')
		if at < 0 {
			break
		}
		if strings.HasPrefix(format[at:], "%%") {
			t.add(format[:at+1])
			format = format[at+2:]
			continue
		}
		t.add(format[:at])
		if arg > c.Count() {
			c.BadArgument(arg, "no value")
		}
		conversion, n := parseConversion(c, format[at+1:])
		format = format[at+1+n:]
		addConversion(c, &t, conversion, arg)
		arg++
	}
	t.add(format)
	c.Push(t.value())
}

// parseConversion reads the conversion after a %, and returns its length.
func parseConversion(c *lua.Call, s string) (v number.Format, length int) {
	v.Precision = -1
	at := 0
	for ; at < len(s) && strings.IndexByte("-+ #0", s[at]) >= 0; at++ {
		switch s[at] {
		case '-':
			v.Minus = true
		case '+':
			v.Plus = true
		case ' ':
			v.Space = true
		case '#':
			v.Sharp = true
		case '0':
			v.Zero = true
		}
	}
	if maxFlags := 5; at > maxFlags {
		c.Errorf("invalid format (repeated flags)")
	}
	v.Width, at = twoDigits(s, at)
	if at < len(s) && s[at] == '.' {
		v.Precision, at = twoDigits(s, at+1)
	}
	if at < len(s) && '0' <= s[at] && s[at] <= '9' {
		c.Errorf("invalid format (width or precision too long)")
	}
	if at == len(s) {
		c.Errorf("invalid option '%%' to 'format'")
	}
	v.Verb = s[at]
	return v, at + 1
}

func twoDigits(s string, at int) (n, end int) {
	end = at
	for ; end < min(at+2, len(s)) && '0' <= s[end] && s[end] <= '9'; end++ {
		n = 10*n + int(s[end]-'0')
	}
	return n, end
}

// maxConversion is the maximum number of bytes of one conversion, except for long strings.
const maxConversion = 512

func addConversion(c *lua.Call, t *text, v number.Format, arg int) {
	t.reserve(maxConversion)
	start := len(t.b)
	switch v.Verb {
	case 'c':
		addCharacter(t, v, c.Number(arg))
	case 'd', 'i':
		t.b = v.AppendInt(t.b, number.ToInt64(c.Number(arg)))
	case 'o', 'u', 'x', 'X':
		t.b = v.AppendUint(t.b, number.ToUint64(c.Number(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		t.b = v.AppendFloat(t.b, c.Number(arg))
		t.m.Charge(5 + (len(t.b)-start)/4) // many digits take long to compute
		_, exponent := math.Frexp(c.Number(arg))
		t.m.Surcharge(2 * max(exponent, -exponent))
	case 'q':
		addQuoted(t, c.String(arg))
	case 's':
		s := c.String(arg)
		if unchanged := 100; v.Precision < 0 && len(s) >= unchanged {
			t.add(s)
			return
		}
		if v.Precision >= 0 {
			s = s[:min(len(s), v.Precision)]
		}
		s, _, _ = strings.Cut(s, "\x00") // C ends the text here
		t.b = v.AppendText(t.b, s)
	default:
		c.Errorf("invalid option '%%%s' to 'format'", strings.Trim(string([]byte{v.Verb}), "\x00"))
	}
	t.m.Charge((len(t.b) - start) / 16)
}

// addCharacter implements %c. A zero byte and all text after it are lost, as in C.
func addCharacter(t *text, v number.Format, f float64) {
	code := number.ToInt64(f)
	if int64(int32(code)) != code || byte(code) == 0 {
		if v.Minus {
			return
		}
		v.Width--
		t.b = v.AppendText(t.b, "")
		return
	}
	t.b = v.AppendText(t.b, singleBytes[byte(code):][:1])
}

// addQuoted adds s as a string literal of Lua.
func addQuoted(t *text, s string) {
	t.addByte('"')
	for {
		at := strings.IndexAny(s, "\"\\\n\r\x00")
		if at < 0 {
			break
		}
		t.add(s[:at])
		switch s[at] {
		case '\r':
			t.add(`\r`)
		case 0:
			t.add(`\000`)
		default:
			t.addByte('\\')
			t.addByte(s[at])
		}
		s = s[at+1:]
	}
	t.add(s)
	t.addByte('"')
}
