package document

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func matchesText(t *testing.T, expression, text string) bool {
	t.Helper()
	p, err := compilePattern(&tally{}, []byte(expression))
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return p.isIn(&tally{}, []byte(text))
}

func TestPatternsKnowUnicode(t *testing.T) {
	for _, test := range []struct{ expression, found, missed string }{
		{`^\w+$`, "Jörg_7", "Jörg—Ann"}, {`^[\w-]+$`, "Jörg-Ann", "Jörg Ann"}, {`\W`, "a—b", "Jörg"},
		{`^[^\W\d]+$`, "Jörg", "J٣"}, {`^\d$`, "٣", "Ⅷ"}, {`a\sb`, "a\u00a0b", "a\u200bb"}, {`^\S+$`, "ä", "a\u2003"},
		{`\brg`, "Jö rg", "Jörg"}, {`\bÄrger\b`, "kein Ärger!", "keinÄrger"}, {`ö\B`, "Jörg", "Jö"},
		{`(?i)JÖRG`, "jörg", "jorg"}, {`^\p{Greek}+$`, "αβ", "ab"},
		{`\\w`, `\w`, "w"}, {`[]\w]`, "ö", "-"}, {`[[:digit:]\w]`, "ö", "-"}, {`\Q\w[\E\w`, `\w[ö`, "ö[ö"},
	} {
		if !matchesText(t, test.expression, test.found) || matchesText(t, test.expression, test.missed) {
			t.Errorf("%s must find %q, and not %q", test.expression, test.found, test.missed)
		}
	}
}

func TestEachCharacterIsInAClassOrInItsOpposite(t *testing.T) {
	for class, has := range map[string]func(rune) bool{`\w`: isOfWord, `\d`: unicode.IsDigit, `\s`: unicode.IsSpace} {
		in, _ := compilePattern(&tally{}, []byte(class))
		out, _ := compilePattern(&tally{}, []byte(strings.ToUpper(class)))
		for r := range rune(0x20000) {
			text := utf8.AppendRune(nil, r)
			if in.isIn(&tally{}, text) != has(r) || out.isIn(&tally{}, text) == has(r) {
				t.Fatalf("%s or its opposite is wrong for %U", class, r)
			}
		}
	}
}

// For ASCII, Rust and Go agree, apart from the vertical tab.
func FuzzPatternsAgreeWithGo(f *testing.F) {
	for _, expression := range []string{`^(a|b*)+\b.$`, `(?ims)^[^\W\d-]{2,3}?$`, `[\s-a]\B(x*)*`, `[]\S]|\Q[\E`, ``} {
		f.Add(expression, "ab -\nXy]")
	}
	f.Fuzz(func(t *testing.T, expression, text string) {
		p, err := compilePattern(&tally{}, []byte(expression))
		ofGo, errOfGo := regexp.Compile(expression)
		if errOfGo != nil || err == errLongPattern {
			return
		}
		if err != nil {
			t.Fatalf("%q: %v", expression, err)
		}
		isFound := p.isIn(&tally{}, []byte(text))
		differs := strings.ContainsFunc(text, func(r rune) bool { return r == '\v' || r >= utf8.RuneSelf })
		if !differs && isFound != ofGo.MatchString(text) {
			t.Errorf("%q finds %q: %t", expression, text, isFound)
		}
	})
}
