package text

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
)

func wordsOf(r Rule, text string) (words []string) {
	for word := range r.Words([]byte(text)) {
		words = append(words, string(word))
	}
	return words
}

func TestRules(t *testing.T) {
	for _, test := range []struct{ text, ascii, unicode string }{
		{"The baker’s “Oven”", "the baker’s “oven”", "the baker s oven"},
		{"a—b\u00a0c،d", "a—b\u00a0c،d", "a b c d"},
		{"\ufeffa\\’b\\-c", "\ufeffa’b-c", "a b-c"},
		{"吃苹果，好", "吃苹果，好", "吃苹 苹果 果 好"},
		{"iPhone手机X", "iphone手机x", "iphone 手机 机 x"},
		{"コーヒー・を", "コーヒー・を", "コー ーヒ ヒー ー を"},
		{"한국어 책", "한국어 책", "한국 국어 어 책"},
		{"𠮷野\xff家", "𠮷野\xff家", "𠮷野 野 \xff 家"},
		{"5€ a‿b", "5€ a‿b", "5€ a‿b"},
	} {
		for r, want := range []string{ASCIIRule: test.ascii, UnicodeRule: test.unicode} {
			if got := strings.Join(wordsOf(Rule(r), test.text), " "); got != want {
				t.Errorf("rule %d cuts %q into %q, want %q", r, test.text, got, want)
			}
		}
	}
}

func TestSpans(t *testing.T) {
	const text = "“A\\-b”, 吃苹果x "
	for r, want := range []string{ASCIIRule: "“A\\-b”|吃苹果x", UnicodeRule: "A\\-b|吃苹|苹果|果|x"} {
		var got []string
		for span := range Rule(r).Spans([]byte(text)) {
			got = append(got, text[span.From:span.To])
		}
		if strings.Join(got, "|") != want {
			t.Errorf("rule %d gives %q, want %q", r, got, want)
		}
	}
}

// Stored indexes depend on the rules. Never change these checksums. The first one is that of the code of 0.3.0.
func TestRulesAreFrozen(t *testing.T) {
	var text []byte
	for c := range unicode.MaxRune + 1 {
		text = append(text, "A"+string(c)+string(c)+"\\"+string(c)+"\xe4 "...)
	}
	for r, want := range []string{ASCIIRule: "533b6b4f699ba4a6", UnicodeRule: "88a94ab55cfc95a5"} {
		sum := sha256.New()
		for word := range Rule(r).Words(text) {
			sum.Write(append(word, 0))
		}
		if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != want {
			t.Errorf("the checksum of rule %d is %s, want %s", r, got, want)
		}
	}
}

func FuzzSpans(f *testing.F) {
	f.Add("“A\\-b”, 吃苹果x\\\\ 한\xe4\xb8")
	f.Fuzz(func(t *testing.T, text string) {
		for _, r := range []Rule{ASCIIRule, UnicodeRule} {
			var words []string
			before := Span{From: -1}
			for span, word := range r.Spans([]byte(text)) {
				again := wordsOf(r, text[span.From:span.To])
				if span.From <= before.From || span.To < before.To || len(again) == 0 || again[0] != string(word) {
					t.Fatalf("rule %d: %q is not at %v, after %v", r, word, span, before)
				}
				words, before = append(words, string(word)), span
			}
			if want := wordsOf(r, text); !slices.Equal(words, want) {
				t.Fatalf("rule %d: the spans have %q, want %q", r, words, want)
			}
		}
	})
}

func BenchmarkWords(b *testing.B) {
	text := []byte(strings.Repeat("The quick brown fox, and 7 lazy dogs. ", 10))
	for b.Loop() {
		for range UnicodeRule.Words(text) {
		}
	}
}
