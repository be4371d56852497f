package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// tally is a Counter without limits.
type tally struct{ steps, bytes int }

func (t *tally) Count(steps int)    { t.steps += steps }
func (t *tally) Allocate(bytes int) { t.bytes += bytes }

func mustParse(t testing.TB, text string) Node {
	t.Helper()
	n, err := Parse(&tally{}, []byte(text))
	if err != nil {
		t.Fatalf("%.100s: %v", text, err)
	}
	return n
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

// parseCases have the compact text, or the error.
var parseCases = []struct{ input, want string }{
	{" { \"b\" : [ 1 , true , null ] ,\n\"a\" : { } } ", `{"b":[1,true,null],"a":{}}`},
	{`{"a":1,"b":2,"\u0061":{"x":1,"x":[2]},"c":3,"b":4}`, `{"a":{"x":[2]},"b":4,"c":3}`},
	{`"\u00e9\/\ud83d\ude00\u0022\u000A\u001F\u007f<\u2028"`, "\"é/😀\\\"\\n\\u001f\x7f<\u2028\""},
	{`[9223372036854775807,-9223372036854775808]`, `[9223372036854775807,-9223372036854775808]`},
	{`[18446744073709551615,18446744073709551616]`, `[18446744073709551615,1.8446744073709552e19]`},
	{`[-9223372036854775809,0,-0,0.0,1.50,1E2]`, `[-9.223372036854776e18,0,-0.0,0.0,1.5,100.0]`},
	{`[1e15,1e16,1e308,0.00001,0.000001,1e-7,1e-999]`, `[1000000000000000.0,1e16,1e308,0.00001,1e-6,1e-7,0.0]`},
	{nested(MaxDepth), nested(MaxDepth)},

	{nested(MaxDepth + 1), "recursion limit exceeded at line 1 column 129"},
	{"", "EOF while parsing a value at line 1 column 1"},
	{`{"a":[1`, "EOF while parsing a value at line 1 column 8"},
	{"text", "expected value at line 1 column 1"},
	{"[1,\n x]", "expected value at line 2 column 2"},
	{"[1,]", "expected value at line 1 column 4"},
	{"[1}", "expected value at line 1 column 3"},
	{`{"a"}`, "expected value at line 1 column 5"},
	{`{1:2}`, "expected value at line 1 column 2"},
	{`{[]:2}`, "key must be a string at line 1 column 2"},
	{`"\ud800 "`, "expected value at line 1 column 1"},
	{"\"\xff\"", "expected value at line 1 column 1"},
	{"1 2", "trailing characters at line 1 column 3"},
	{"1e309", "number out of range at line 1 column 5"},
}

func TestParse(t *testing.T) {
	for _, test := range parseCases {
		n, err := Parse(&tally{}, []byte(test.input))
		got := fmt.Sprint(err)
		if err == nil {
			got = string(n.JSON())
		}
		if got != test.want {
			t.Errorf("%q gives %s, want %s", test.input, got, test.want)
		}
	}
}

func TestRepeatedNamesAreNotQuadratic(t *testing.T) {
	const members = 50_000
	var text []byte
	for i := range members {
		text = fmt.Appendf(text, `"%d":%d,`, i%(members/2), i)
	}
	n := mustParse(t, "{"+string(text)+`"end":0}`)
	if steps := n.counter.(*tally).steps; steps > 10*members {
		t.Errorf("%d members take %d steps", members, steps)
	}
	if first, _ := n.Child(0); n.Len() != members/2+1 || first.Float() != members/2 {
		t.Errorf("the result is %.50s", n.JSON())
	}
}

func TestParseCountsItsMemory(t *testing.T) {
	long := strings.Repeat("~", 1<<20)
	for _, input := range []string{
		`{"` + long + `":x}`, `{"a` + long + `\n":1,"a` + long + `\n":2}`, `"` + long + "\xff\"", `"` + long,
		strings.Repeat("1", 1<<20), "[" + strings.Repeat("1e9,", 1<<18) + "0]",
	} {
		var before, after runtime.MemStats
		counter, text := &tally{}, []byte(input)
		runtime.ReadMemStats(&before)
		_, _ = Parse(counter, text)
		runtime.ReadMemStats(&after)
		if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > counter.bytes+len(long)/4 {
			t.Errorf("%.10s allocates %d bytes, and counts %d", input, allocated, counter.bytes)
		}
	}
}

// toGo reads a node into what encoding/json makes of it.
func toGo(n Node) any {
	switch n.Type() {
	case Boolean:
		return n.Bool()
	case Integer, Number:
		return n.Float()
	case String:
		return string(n.Text())
	case Array:
		elements := []any{}
		for child := range n.Children() {
			elements = append(elements, toGo(child))
		}
		return elements
	case Object:
		members := map[string]any{}
		for child := range n.Children() {
			found, _ := n.member(child.label())
			members[string(child.Name())] = toGo(found)
		}
		return members
	}
	return nil
}

// FuzzParse: what Parse accepts has the same meaning for encoding/json, and is normalised.
func FuzzParse(f *testing.F) {
	for _, test := range parseCases {
		f.Add([]byte(test.input))
	}
	f.Add([]byte(`["a long string that ends with a backslash\\","a long string with a \" and \\\" in it"]`))
	f.Fuzz(func(t *testing.T, input []byte) {
		n, err := Parse(&tally{}, input)
		if err != nil {
			return
		}
		var want any
		if err := json.Unmarshal(input, &want); err != nil || !reflect.DeepEqual(toGo(n), want) {
			t.Fatalf("%q gives %s, want %v, %v", input, n.JSON(), want, err)
		}
		if again := mustParse(t, string(n.JSON())); !bytes.Equal(again.JSON(), n.JSON()) || !again.Equal(n) {
			t.Fatalf("%s becomes %s", n.JSON(), again.JSON())
		}
	})
}

func BenchmarkParse(b *testing.B) {
	input, counter := []byte(checkpoint), &tally{}
	b.ReportAllocs()
	for b.Loop() {
		_, _ = Parse(counter, input)
	}
	b.ReportMetric(float64(counter.steps)/float64(b.N), "steps/op")
}
