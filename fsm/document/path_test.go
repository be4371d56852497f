package document

import (
	"strings"
	"testing"
)

const shop = `{"a":[0,1,2,3,4],"o":{"a":"x","é \"":null,"$d":true},"limit":2,"pattern":"^b","items":[` +
	`{"n":1,"s":"Ann","t":[1,2]},{"n":2.0,"s":"bob","t":{"p":1,"q":2}},{"n":3,"f":false,"t":{"q":2,"p":1}}]}`

const unsupported = "functions, arithmetic and operators such as 'in' are not supported"

// pathCases have the nodes that the path selects in shop, or the end of an error.
var pathCases = []struct{ path, want string }{
	{"$.limit", "2"}, {".limit", "2"}, {"limit", "2"}, {`["limit"]`, "2"}, {"$.['limit']", "2"},
	{"o.$d", "true"}, {`$.o['é "']`, "null"}, {`$.o["é \""]`, "null"},
	{"$.none", ""}, {"$.a.a", ""}, {"$.o[0]", ""}, {"$.limit.*", ""},
	{"$.o.*", `"x" null true`}, {"$.a[*]", "0 1 2 3 4"},
	{"$.a[1]", "1"}, {"$.a[-1]", "4"}, {"$.a[5]", ""}, {"$.a[-9]", "0"}, {"$.a[99999999999999999999]", ""},
	{"$.a[ 3, 0, 3 ]", "3 0 3"}, {"$['pattern','limit']", `"^b" 2`},
	{"$.a[1:3]", "1 2"}, {"$.a[:-3]", "0 1"}, {"$.a[-2:]", "3 4"}, {"$.a[1::2]", "1 3"}, {"$.a[3:1]", ""},
	{"$..a", `[0,1,2,3,4] "x"`}, {"..p", "1 1"}, {"$.items..[1].s", `"bob"`}, {"$.items[0]..*", `1 "Ann" [1,2] 1 2`},

	{"$.a[?(@>2)]", "3 4"}, {"$.a[?@ <= 1.0]", "0 1"}, {"$.a[?(@>=$.limit && @<4)]", "2 3"}, {"$.a[?(-1e0>@)]", ""},
	{"$.a[?(@==0 || @==1 && @==2)]", "0"}, {"$.a[?((@==0 || @==1) && !(@==0))]", "1"},
	{"$.items[?(@.n==2)].s", `"bob"`}, {"$.items[?(@.s!='bob')].n", "1 3"}, {`$.items[?(@.s<"a")].n`, "1"},
	{"$.items[?(@.f)].n", "3"}, {"$.items[?(!@.f)].n", "1 2.0"}, {"$.items[?(@.f==false)].n", "3"},
	{"$.o[?(@==null)]", "null"}, {"$.o[?(@>0)]", ""}, {"$.a[?(false)]", ""},
	{"$.items[?(@.t==$.items[1].t)].n", "2.0 3"}, {"$.items[?(@.t[*]==2)].n", "1 2.0 3"},
	{"$.items[?(@.t[?(@==1)] && @.n>2)].n", "3"},
	{`$.items[?(@.s=~"(?i)^a")].n`, "1"}, {`$.items[?(@.s =~ $.pattern)].n`, "2.0"}, {`$.items[?(@.n=~"1")]`, ""},
	{`$.items[?(@.s=~"^\\w{3}$")].n`, "1 2.0"}, {"$.o.a~b", ""},

	{"", "position 1, expected a name"}, {"$..", "position 4, expected a name"},
	{"$.a]", "position 4, expected a dot, a bracket or the end"}, {"$.a[1", "position 6, expected ]"},
	{"$['a", "expected '"}, {`$['\n']`, "after the backslash"}, {"$.a[::0]", "must be positive"},
	{"$.a[]", "a slice, * or a filter"}, {"$.a[-]", "expected a digit"}, {"$[?(@==x)]", "true, false or null"},
	{"$.\xff", "not valid UTF-8"}, {"$[?" + strings.Repeat("(", 100), "nested too deeply"},
	{`$[?(@=~"(")]`, "is not valid"}, {`$[?(@=~"(abcdefghijk){1000}")]`, "too large"},
	{"$.a.length()", unsupported}, {"length($.a)", unsupported}, {"$.limit + 1", unsupported},
	{"$.a[?(@ in [1])]", unsupported}, {"$.a[?(length(@)>1)]", unsupported}, {"$.a[?(@*2>1)]", unsupported},
}

func TestSelect(t *testing.T) {
	root := mustParse(t, shop)
	for _, test := range pathCases {
		path, err := ParsePath(&tally{}, []byte(test.path))
		if err != nil {
			if test.want == "" || !strings.HasSuffix(err.Error(), test.want) {
				t.Errorf("%s: %v, want %s", test.path, err, test.want)
			}
			continue
		}
		var selected []string
		for n := range path.Select(root) {
			selected = append(selected, string(n.JSON()))
		}
		if got := strings.Join(selected, " "); got != test.want {
			t.Errorf("%s selects %s, want %s", test.path, got, test.want)
		}
	}
}

func mustParsePath(t testing.TB, text string) *Path {
	t.Helper()
	path, err := ParsePath(&tally{}, []byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return path
}

func TestKindsOfPaths(t *testing.T) {
	for text, want := range map[string]struct{ isLegacy, isSingular bool }{
		"$": {false, true}, ".": {true, true}, "$a": {true, true}, "$.a[-1]['b']": {false, true}, "..a": {true, false},
		"$.*": {}, "$[0,1]": {}, "$[0:1]": {}, "$[?(@)]": {},
	} {
		if p := mustParsePath(t, text); p.IsLegacy() != want.isLegacy || p.IsSingular() != want.isSingular {
			t.Errorf("%s: legacy %t, singular %t; want %+v", text, p.IsLegacy(), p.IsSingular(), want)
		}
	}
}

// The steps of a command depend on these sizes, so they must not change with the version of Go.
func TestSizesOfPatterns(t *testing.T) {
	for text, want := range map[string]int{"abc": 4, `^\d{4}-[a-f]+$`: 25, "(?i)(ab|ac|d)*": 11, "(a{2,5}){3}": 51} {
		if p, err := compilePattern(&tally{}, []byte(text)); err != nil || p.size != want {
			t.Errorf("%s: %+v, %v; want the size %d", text, p, err, want)
		}
	}
}

// budget is a Counter that ends the work when its steps are used up.
type budget struct{ tally }

func (b *budget) Count(steps int) {
	b.steps -= steps
	if b.steps < 0 {
		panic(b)
	}
}

func FuzzPath(f *testing.F) {
	for _, test := range pathCases {
		f.Add([]byte(test.path))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		b := &budget{tally{steps: 100_000}}
		defer func() {
			if p := recover(); p != nil && p != any(b) {
				panic(p)
			}
		}()
		path, err := ParsePath(b, text)
		if err != nil {
			return
		}
		selected := 0
		for n := range path.Select(Compact(b, []byte(shop))) {
			mustParse(t, string(n.JSON()))
			selected++
		}
		if selected > 1 && path.IsSingular() {
			t.Fatalf("%s selects %d nodes", text, selected)
		}
	})
}

// checkpoint is a usual document of 500 bytes.
var checkpoint = `{"thread_id":"5f0c2a9e-77d1-4b53-9c1e-0a6b8d3e4f21","namespace":"","id":"1ef663ba-28fe-6528",` +
	`"state":{"v":1,"messages":[{"role":"user","content":"` + strings.Repeat("some words ", 20) + `"}],"seen":{}},` +
	`"metadata":{"source":"loop","step":12,"writes":null},"created":1722451200123,"has_writes":true}`

func TestSelectByNamesAllocatesNothing(t *testing.T) {
	root, path := mustParse(t, checkpoint), mustParsePath(t, "$.metadata.source")
	length := 0
	allocations := testing.AllocsPerRun(10, func() {
		for n := range path.Select(root) {
			length = len(n.Text())
		}
	})
	if allocations > 0 || length != len("loop") {
		t.Errorf("%v allocations, and a text of %d bytes", allocations, length)
	}
}

func BenchmarkSelect(b *testing.B) {
	for _, text := range []string{"$.thread_id", "$.metadata.step", "$.has_writes", "$..step", "$.*[?(@>1)]"} {
		b.Run(text, func(b *testing.B) {
			counter := &tally{}
			root, path := Compact(counter, []byte(checkpoint)), mustParsePath(b, text)
			b.ReportAllocs()
			for range b.N {
				for range path.Select(root) {
				}
			}
			b.ReportMetric(float64(counter.steps)/float64(b.N), "steps/op")
		})
	}
}
