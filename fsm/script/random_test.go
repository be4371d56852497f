package script

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

var (
	randomSeed  = flag.Uint64("seed", 0, "seed of the random expressions; 0 for a new one")
	randomCount = flag.Int("expressions", 3000, "how many random expressions are compared with redis-server")
)

// expressions generates random calls of the libraries. Most of them are valid.
type expressions struct{ *rand.Rand }

func (r expressions) pick(from ...string) string { return from[r.IntN(len(from))] }

// some joins up to most random picks.
func (r expressions) some(most int, from ...string) string {
	var b strings.Builder
	for range r.IntN(most + 1) {
		b.WriteString(r.pick(from...))
	}
	return b.String()
}

func (r expressions) number() string {
	switch r.IntN(8) {
	case 0:
		return r.pick("0", "-0", "1", "-1", "0.5", "1/0", "-1/0", "0/0", "2^31", "2^32", "2^53", "2^63", "-2^63", "2^64", "1e15", "1e14", "0.1")
	case 1:
		return fmt.Sprint(r.IntN(1000) - 500)
	case 2:
		return fmt.Sprintf("%.17g", r.NormFloat64())
	case 3:
		return fmt.Sprintf("%.3f", r.NormFloat64()*1000)
	case 4:
		return fmt.Sprintf("%.17ge%d", r.Float64(), r.IntN(600)-300)
	case 5:
		return fmt.Sprintf("%d", r.Int64())
	case 6:
		return fmt.Sprintf("%d.5", r.IntN(100)-50)
	}
	return fmt.Sprint(r.IntN(10))
}

// quoted returns a Lua string literal. The string may contain any bytes.
func (r expressions) quoted(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		fmt.Fprintf(&b, `\%03d`, c)
	}
	return `"` + b.String() + `"`
}

func (r expressions) text() string {
	return r.some(12, "a", "b", "ab", "A", "1", " ", ",", "-", "%", "(", ")", "[", "]", ".", "\x00", "\n", "\xe9", "x=y", "_")
}

func (r expressions) value(depth int) string {
	switch n := r.IntN(8); {
	case n < 2:
		return r.number()
	case n < 4:
		return r.quoted(r.text())
	case n == 4:
		return r.pick("true", "false", "cjson.null")
	case depth > 3:
		return "{}"
	case n == 5: // only one field, because the order of several fields differs between the servers
		return "{[" + r.pick("'k'", r.quoted(r.text()), "5", "1.5", "-1", "2", "12") + "]=" + r.value(depth+1) + "}"
	}
	var elements []string
	for range r.IntN(5) {
		elements = append(elements, r.value(depth+1))
	}
	return "{" + strings.Join(elements, ",") + "}"
}

func (r expressions) format() string {
	var format, args strings.Builder
	for range 1 + r.IntN(3) {
		format.WriteString(r.some(2, "x", "%%", " ") + "%" + r.some(3, "-", "+", " ", "#", "0"))
		format.WriteString(r.pick("", "", "5", "12", "99", "123") + r.pick("", "", ".", ".0", ".3", ".10", ".20", ".99"))
		verb := r.pick("d", "i", "u", "c", "x", "X", "o", "e", "E", "f", "g", "G", "q", "s", "a", "")
		format.WriteString(verb)
		if strings.Contains("qs", verb) || r.IntN(20) == 0 {
			args.WriteString(", " + r.quoted(r.text()))
		} else {
			args.WriteString(", " + r.number())
		}
	}
	return "string.format(" + r.quoted(format.String()) + args.String() + ")"
}

func (r expressions) pattern() string {
	return r.some(1, "^") + r.some(6, "a", "b", ".", "%a", "%d", "%s", "%W", "%p", "%u", "%.", "%%", "[ab]", "[^a]", "[%a_]", "[a-c]", "[]]", "[^%s-]",
		"(", ")", "()", "%1", "%2", "%b()", "%bab", "%f[%a]", "%f[%z]", "%z", "$", "-", "*", "+", "?", "[", "%", "\x00") + r.some(1, "$")
}

func (r expressions) matching() string {
	text, pattern := r.quoted(r.text()+r.text()), r.quoted(r.pattern())
	switch r.IntN(5) {
	case 0:
		return fmt.Sprintf("string.find(%s, %s, %d, %v)", text, pattern, r.IntN(20)-8, r.IntN(5) == 0)
	case 1:
		return fmt.Sprintf("string.match(%s, %s)", text, pattern)
	case 2:
		return fmt.Sprintf("(function() local r = {} for a, b in string.gmatch(%s, %s) do r[#r+1] = a r[#r+1] = b or 0 end return r end)()", text, pattern)
	case 3:
		return fmt.Sprintf("string.gsub(%s, %s, function(a, b) return b end)", text, pattern)
	}
	return fmt.Sprintf("string.gsub(%s, %s, %s)", text, pattern, r.quoted(r.some(4, "x", "%0", "%1", "%2", "%%", "-", "%")))
}

// json returns a JSON text, sometimes with a mistake.
func (r expressions) json(depth int) string {
	if r.IntN(40) == 0 {
		return r.pick("", ",", ":", "]", "}", "nul", `"`, "'a'", "+", "-", "\x00", "[", "{")
	}
	space := r.some(1, " ", "\t", "\n")
	switch n := r.IntN(9); {
	case n < 2:
		return space + r.pick("0", "-1", "1.5", "1e5", "-0.1E-3", "01", "0x1f", "1.", "1e", "nan", "-inf", "Infinity", "123456789012345678", "1e999")
	case n < 4:
		return space + `"` + r.some(5, "a", `\n`, `\"`, `\/`, `\\`, `\u0041`, `\u00e9`, `\u20ac`, `\ud83d\ude00`, `\ud83d`, `\x`, `\u12`, "\xe9", "\t", "/") + `"`
	case n == 4:
		return space + r.pick("true", "false", "null")
	case depth > 4:
		return "[]"
	case n < 7:
		var elements []string
		for range r.IntN(4) {
			elements = append(elements, r.json(depth+1))
		}
		return space + "[" + strings.Join(elements, ",") + space + "]"
	}
	var fields []string
	for i := range r.IntN(4) {
		fields = append(fields, fmt.Sprintf(`"%s%d":%s`, r.some(1, "k", ""), i, r.json(depth+1)))
	}
	return space + "{" + strings.Join(fields, ",") + "}"
}

func (r expressions) bytes(most int) string {
	b := make([]byte, r.IntN(most+1))
	for i := range b {
		b[i] = byte(r.Uint32())
		if r.IntN(3) == 0 {
			b[i] = r.pick("\x00", "\x01", "\x81", "\x92", "\xa1", "\xc0", "\xd9", "\xdc", "\xde", "\xcf", "\xca")[0]
		}
	}
	return r.quoted(string(b))
}

func (r expressions) structure() string {
	format := r.quoted(r.some(5, "b", "B", "h", "H", "i", "I", "l", "L", "T", "f", "d", "s", "x", "c", "c0", "c3", "i3", "I7", "i16", ">", "<", "!", "!4", "!2", " ", "bc0"))
	if r.IntN(2) == 0 {
		return "struct.unpack(" + format + ", " + r.bytes(40) + r.pick("", ", 1", ", 3") + ")"
	}
	args := ""
	for range r.IntN(7) {
		args += ", " + r.pick(r.number(), r.number(), r.quoted(r.text()))
	}
	return "struct.pack(" + format + args + ")"
}

func (r expressions) calculation() string {
	one := r.pick("abs", "ceil", "floor", "sqrt", "exp", "log", "log10", "sin", "cos", "tan", "asin", "acos", "atan", "sinh", "cosh", "tanh", "deg", "rad", "modf", "frexp")
	switch r.IntN(5) {
	case 0:
		return "bit." + r.pick("band", "bor", "bxor", "lshift", "rshift", "arshift", "rol", "ror", "tohex") + "(" + r.number() + ", " + r.number() + ")"
	case 1:
		return "math." + r.pick("fmod", "pow", "atan2", "max", "min", "ldexp") + "(" + r.number() + ", " + r.number() + ")"
	case 2:
		return "string." + r.pick("sub", "byte", "rep") + "(" + r.quoted(r.text()) + ", " + fmt.Sprint(r.IntN(20)-8) + ")"
	case 3:
		return "tonumber(" + r.quoted(r.some(4, "1", "0", ".", "e", "x", "-", "+", " ", "f", "p", "inf", "nan")) + ")"
	}
	// The last digits of some functions depend on the C library. So does the sign of the NaN of log.
	text := "string.format('%.14g', t[i])"
	if one == "log" {
		text += ":gsub('%-nan', 'nan')"
	}
	return "(function(...) local t = {...} for i = 1, #t do t[i] = " + text + " end return unpack(t) end)(math." + one + "(" + r.number() + "))"
}

func (r expressions) any() string {
	switch r.IntN(9) {
	case 0:
		return r.format()
	case 1, 2:
		return r.matching()
	case 3:
		return "cjson.encode(" + r.value(0) + ")"
	case 4:
		return "cjson.decode(" + r.quoted(r.json(0)) + ")"
	case 5:
		return "cmsgpack.pack(" + r.value(0) + ")"
	case 6:
		return "cmsgpack.unpack(" + r.bytes(12) + ")"
	case 7:
		return r.structure()
	}
	return r.calculation()
}

// Random expressions must have the same results and errors as in Redis.
func TestCompatRandomExpressions(t *testing.T) {
	redis := startRedis(t)(2)
	seed := *randomSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-seed %d", seed)
	r := expressions{rand.New(rand.NewPCG(seed, 0))}
	m := New(testLimits)
	for failures := 0; *randomCount > 0 && failures < 20; *randomCount-- {
		expression := r.any()
		source := script("= " + expression)
		want := string(redis.do(t, "EVAL", source, "0"))
		if got := eval(t, m, source, 2); got != want {
			failures++
			t.Errorf("%s\n got %.500q\nwant %.500q", expression, got, want)
		}
	}
}
