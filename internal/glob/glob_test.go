package glob

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		want          bool
	}{
		{"h?llo", "hello", true},
		{"h?llo", "hllo", false},
		{"h*llo", "hllo", true},
		{"h*llo", "heeello", true},
		{"*", "x", true},
		{"*", "", false}, // as in Redis; KEYS * does not call match
		{"", "", true},
		{"", "x", false},
		{"**a**", "xay", true},
		{"a*", "a", true},
		{"a**", "a", true},
		{"*a", "ba", true},
		{"*ab*cd", "abcabcd", true},
		{"h[ae]llo", "hallo", true},
		{"h[ae]llo", "hillo", false},
		{"h[^e]llo", "hallo", true},
		{"h[^e]llo", "hello", false},
		{"h[a-b]llo", "hbllo", true},
		{"h[b-a]llo", "hallo", true},
		{"h[b-a]llo", "hcllo", false},
		{`h\*llo`, "h*llo", true},
		{`h\*llo`, "hello", false},
		{`\`, `\`, true},
		{`a\`, `a\`, true},
		{`[\]]`, "]", true},
		{`[\-a]`, "-", true},
		{"[]", "]", false},
		{"[]a", "a", false},
		{"[^]", "x", true},
		{"[abc", "b", true}, // not closed: the class ends with the pattern
		{"[abc", "bx", false},
		{"[", "x", false},
		{"[a-", "-", true},
		{"[a-]", "a", true},
		{"[a-]", "]", true},      // a range from a to ], not closed
		{"[a-\xff]", "b", false}, // bytes are signed, so the range is from \xff to a
		{"[a-\xff]", "A", true},
		{"?", "\xff", true},
	} {
		if got := Match([]byte(c.pattern), []byte(c.text)); got != c.want {
			t.Errorf("Match(%q, %q) = %v", c.pattern, c.text, got)
		}
	}
}

// TestMatchTriesEverything compares with the definition: * matches any string.
func TestMatchTriesEverything(t *testing.T) {
	pattern := rapid.StringOfN(rapid.SampledFrom([]rune(`ab-]*?[^\`)), 0, 8, -1)
	text := rapid.StringOfN(rapid.SampledFrom([]rune(`ab-]\`)), 0, 8, -1)
	rapid.Check(t, func(t *rapid.T) {
		p, s := []byte(pattern.Draw(t, "pattern")), []byte(text.Draw(t, "text"))
		want := len(s) > 0 && matchByDefinition(p, s) || len(p)+len(s) == 0
		if Match(p, s) != want {
			t.Fatalf("Match(%q, %q) = %v", p, s, !want)
		}
	})
}

func matchByDefinition(pattern, s []byte) bool {
	switch {
	case len(pattern) == 0:
		return len(s) == 0
	case pattern[0] == '*':
		for i := 0; i <= len(s); i++ {
			if matchByDefinition(pattern[1:], s[i:]) {
				return true
			}
		}
		return false
	case len(s) == 0:
		return false
	}
	n, ok := matchOne(pattern, s[0])
	return ok && matchByDefinition(pattern[n:], s[1:])
}

// TestMatchTakesLittleTime would not end if Match tried all combinations.
func TestMatchTakesLittleTime(t *testing.T) {
	text := []byte(strings.Repeat("a", 2000))
	for _, pattern := range []string{
		strings.Repeat("*a", 500) + "*b",
		strings.Repeat("a*", 500) + "b",
		strings.Repeat("*?", 900) + "b",
		strings.Repeat("*[a-b]", 300) + "*c",
	} {
		if Match([]byte(pattern), text) {
			t.Errorf("%.20s… matches", pattern)
		}
	}
}

func TestOnlyALongMatchCanBeStopped(t *testing.T) {
	pattern := []byte("*" + strings.Repeat("a", 1000) + "b*")
	for length, want := range map[int]bool{1001: true, 100_000: false} {
		m := Matcher{MustStop: func() bool { return true }}
		if got := m.Match(pattern, []byte(strings.Repeat("a", length)+"b")); got != want || m.HasStopped == want {
			t.Errorf("a name of %d bytes: the result is %v, and stopped is %v", length, got, m.HasStopped)
		}
	}
}

// Quadratic time would be hours here.
func TestOneStarTakesLinearTime(t *testing.T) {
	text := strings.Repeat("a", 2<<20)
	if Match([]byte("*"+text+"b"), []byte(text+text)) || !Match([]byte("*"+text+"b"), []byte(text+text+"b")) {
		t.Error("the result is wrong")
	}
}
