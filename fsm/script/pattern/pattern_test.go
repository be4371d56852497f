package pattern

import (
	"strconv"
	"strings"
	"testing"
)

// budget is how many instructions a search may take.
type budget int

func (b *budget) Charge(n int) {
	*b -= budget(n)
	if *b < 0 {
		panic("enough")
	}
}

// find returns the match and its captures, or the error.
func find(text, pattern string) string {
	plenty := budget(1 << 40)
	m := New(text, pattern, &plenty)
	from, to, err := m.Find(0)
	if err != nil {
		return err.Error()
	}
	if from < 0 {
		return "no match"
	}
	found := []string{text[from:to]}
	for i := range m.Captures() {
		capture, at, err := m.Capture(i, from, to)
		if err != nil {
			return err.Error()
		}
		if at > 0 {
			capture = "at " + strconv.Itoa(at)
		}
		found = append(found, capture)
	}
	return strings.Join(found, "|")
}

func TestFind(t *testing.T) {
	for _, test := range []struct{ text, pattern, want string }{
		{"hello world", "o w", "o w"},
		{"hello world", "%w+$", "world"},
		{"hello world", "^world", "no match"},
		{"key = value", "(%w+)%s*=%s*(%w+)", "key = value|key|value"},
		{"key = value", "()=()", "=|at 5|at 6"},
		{"aaab", "a-b", "aaab"},
		{"aaab", "a*ab", "aaab"},
		{"ab", "ac?b", "ab"},
		{"f(a(b)c)d", "%b()", "(a(b)c)"},
		{"THE (quick) fox", "%f[%a]%a+%f[%A]", "THE"},
		{`say "it's" now`, `(["'])(.-)%1`, `"it's"|"|it's`},
		{"2024-05-06", "(%d+)-(%d+)-(%d+)", "2024-05-06|2024|05|06"},
		{"a]b", "[]]", "]"},
		{"a^b", "[b^]", "^"},
		{"a-b", "[a%-]+", "a-"},
		{"x\x00y", "%z", "\x00"},
		{"x", "%", "malformed pattern (ends with '%')"},
		{"x", "[a", "malformed pattern (missing ']')"},
		{"x", "[a%", "malformed pattern (missing ']')"},
		{"x", "%b(", "unbalanced pattern"},
		{"x", "%fa", "missing '[' after '%f' in pattern"},
		{"x", "%1", "invalid capture index"},
		{"x", "x)", "invalid pattern capture"},
		{"x", "(x", "unfinished capture"},
		{"x", strings.Repeat("()", 33), "too many captures"},
	} {
		if got := find(test.text, test.pattern); got != test.want {
			t.Errorf("%q in %q: got %q, want %q", test.pattern, test.text, got, test.want)
		}
	}
}

// A pattern that tries many combinations must charge for them while it works.
func TestStepsArePaid(t *testing.T) {
	text, pattern := strings.Repeat("a", 100), strings.Repeat("a-", 30)+"b"
	defer func() {
		if recover() == nil {
			t.Errorf("the search has ended")
		}
	}()
	some := budget(1_000_000)
	m := New(text, pattern, &some)
	_, _, _ = m.Find(0)
}

func TestDepthIsBounded(t *testing.T) {
	const n = 1_000_000
	for _, pattern := range []string{strings.Repeat("a?", n), strings.Repeat("a-", n), strings.Repeat("a*", n)} {
		if got := find(strings.Repeat("a", 5000), pattern); got != "pattern too complex" {
			t.Errorf("%.10s…: %.100s", pattern, got)
		}
	}
}

func FuzzFind(f *testing.F) {
	f.Add("key = value", "(%w+)%s*=%s*(%w+)")
	f.Add("f(a(b)c)d", "%b()%f[%W]")
	f.Add("aab", "^(a-)%1[^%s-z]()$")
	f.Fuzz(func(t *testing.T, text, pattern string) {
		defer func() {
			if e := recover(); e != nil && e != "enough" {
				panic(e)
			}
		}()
		some := budget(100_000)
		m := New(text, pattern, &some)
		from, to, err := m.Find(0)
		if err == nil && from >= 0 {
			for i := range m.Captures() {
				_, _, _ = m.Capture(i, from, to)
			}
		}
	})
}
