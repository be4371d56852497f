package text

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"
)

func TestWords(t *testing.T) {
	long := strings.Repeat("long", 100)
	for text, want := range map[string][]string{
		"":                        nil,
		" ,.\\":                   nil,
		"Hello, World!":           {"hello", "world"},
		"a_b c-d\te@f.g 3.14":     {"a_b", "c", "d", "e", "f", "g", "3", "14"},
		`a\-b c\ d \E f\\g h\\-i`: {"a-b", "c d", "e", `f\g`, `h\`, "i"},
		"a\nb c\x00\x7Fd e\\\tf":  {"a", "b", "cd", "ef"},
		"ÄRGER—Ωμέγα Ж\xFF":       {"ärger—ωμέγα", "ж\xFF"},
		long + " x":               {long, "x"},
	} {
		var got []string
		for word := range ASCIIRule.Words([]byte(text)) {
			got = append(got, string(word))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the words of %q are %q, want %q", text, got, want)
		}
	}
}

func TestWordsDoNotAllocate(t *testing.T) {
	text := []byte(`The quick brown Fox\-Terrier, übermütig`)
	allocations := testing.AllocsPerRun(10, func() {
		for word := range ASCIIRule.Words(text) {
			word[0]++
		}
	})
	if allocations > 0 && testing.CoverMode() == "" {
		t.Errorf("%v allocations, want none", allocations)
	}
}

func TestCase(t *testing.T) {
	for _, test := range []struct{ text, lower, upper string }{
		{"@AZ[`az{", "@az[`az{", "@AZ[`AZ{"},
		{"Straße ĀāȺİ𐐀", "straße āāⱥi𐐨", "STRAßE ĀāȺİ𐐀"},
		{"A\xC3b\xFF\uFFFD", "a\xC3b\xFF\uFFFD", "A\xC3B\xFF\uFFFD"},
	} {
		if got := AppendLower([]byte("X"), []byte(test.text)); string(got) != "X"+test.lower {
			t.Errorf("%q in lower case is %q, want %q", test.text, got[1:], test.lower)
		}
		if got := AppendUpper([]byte("x"), []byte(test.text)); string(got) != "x"+test.upper {
			t.Errorf("%q in upper case is %q, want %q", test.text, got[1:], test.upper)
		}
	}
}

// Stored indexes depend on the lower case. Never change this checksum.
func TestLowerCaseIsFrozen(t *testing.T) {
	var all []byte
	for r := range unicode.MaxRune + 1 {
		all = append(all, string(r)...)
	}
	lower := AppendLower(nil, all)
	if unicode.Version == "15.0.0" && !bytes.Equal(lower, bytes.ToLower(all)) {
		t.Error("the table differs from Unicode 15")
	}
	const want = "5d2935329bc0401b"
	if got := fmt.Sprintf("%.8x", sha256.Sum256(lower)); got != want {
		t.Errorf("the checksum is %s, want %s", got, want)
	}
}

func TestStopWordsAreSorted(t *testing.T) {
	if !slices.IsSorted(DefaultStopWords) {
		t.Error("the stop words are not sorted")
	}
}

func TestLanguageNames(t *testing.T) {
	for l := range Language(len(languages)) {
		if got, ok := LanguageNamed([]byte(strings.ToUpper(l.String()))); !ok || got != l {
			t.Errorf("%v is found as %v, %v", l, got, ok)
		}
	}
	for _, name := range []string{"", "greek", "englis", "engliſh"} {
		if _, ok := LanguageNamed([]byte(name)); ok {
			t.Errorf("%q is a language", name)
		}
	}
}

func TestStems(t *testing.T) {
	long := strings.Repeat("a", 97) + "tion" + "s"
	for _, test := range []struct {
		language   Language
		word, want string
	}{
		{English, "running", "run"},
		{English, "studies", "studi"},
		{English, "run", "run"},
		{English, "", ""},
		{English, "\xFFrunning", "\xFFrunning"},
		{English, long, long},
		{German, "häuser", "haus"},
		{French, "continuellement", "continuel"},
		{Russian, "книгами", "книг"},
	} {
		word := []byte(test.word)
		got := test.language.Stem(word)
		if string(got) != test.want || string(word) != test.word {
			t.Errorf("the %v stem of %q is %q, want %q", test.language, test.word, got, test.want)
		}
		if test.word == test.want && len(word) > 0 && &got[0] != &word[0] {
			t.Errorf("%q was copied", word)
		}
	}
}

// syllables has roots and endings of all languages.
var syllables = strings.Fields(`gener nation kind haus habl parl kitap talo ház bhf a e i o u y s t ' ing ed ly ies
	ation al ness ful ize en er ung heit lich ement ité aient ando ción mente ões ível zione ssa ksi inen nak ban ért
	lar ler dır miş ım ü heden ende else het arna ilor ului eacht ß é ı книг ами ость ий ся ё ال كتاب ون ها ة و ـ
	மரம் கள் இல் க்கு ை வ 𐐨`)

// Stored indexes depend on the stems and on the numbers of the languages. Never change this checksum.
func TestStemsAreFrozen(t *testing.T) {
	sum := sha256.New()
	for l := range Chinese { // it is the first one without stems
		changed := 0
		for i, first := range syllables {
			for j, last := range syllables {
				word := []byte(first + syllables[(i+j)%9] + last)
				stem := l.Stem(word)
				fmt.Fprintf(sum, "%s %s\n", stem, l.Stem([]byte(first+last)))
				if !bytes.Equal(stem, word) {
					changed++
				}
			}
		}
		if changed < 50 {
			t.Errorf("%v changes only %d words", l, changed)
		}
	}
	const want = "f4732ffd090112a5"
	if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != want {
		t.Errorf("the checksum is %s, want %s", got, want)
	}
}

func FuzzStemsOfWords(f *testing.F) {
	for _, syllable := range syllables {
		f.Add([]byte(syllable + syllable + ` Y\'` + syllable + "\uFFFD"))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for word := range ASCIIRule.Words(text) {
			for l := range Language(len(languages)) {
				if len(l.Stem(word)) == 0 {
					t.Errorf("the %v stem of %q is empty", l, word)
				}
			}
		}
	})
}

func levenshtein(a, b []string) int {
	if len(a) == 0 || len(b) == 0 {
		return len(a) + len(b)
	}
	if a[0] == b[0] {
		return levenshtein(a[1:], b[1:])
	}
	return 1 + min(levenshtein(a[1:], b), levenshtein(a, b[1:]), levenshtein(a[1:], b[1:]))
}

func TestDistanceIsLevenshteins(t *testing.T) {
	words := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "ä", "\x00", "\xFE", "\xFF"}), 0, 8)
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			a, b := words.Draw(t, "a"), words.Draw(t, "b")
			distance := levenshtein(a, b)
			for edits := range maxEdits + 1 {
				got := IsWithinDistance([]byte(strings.Join(a, "")), []byte(strings.Join(b, "")), edits)
				if got != (distance <= edits) {
					t.Fatalf("%q and %q have the distance %d, but within %d is %v", a, b, distance, edits, got)
				}
			}
		}
	})
}

func TestWildcardsMatchAsRegularExpressionsDo(t *testing.T) {
	parts := [][2]string{{"a", "a"}, {"ä", "ä"}, {"*", ".*"}, {"?", "."}, {`\*`, `\*`}, {`\?`, `\?`}, {`\\`, `\\`}}
	rapid.Check(t, func(t *rapid.T) {
		var pattern, expression string
		for _, part := range rapid.SliceOfN(rapid.SampledFrom(parts), 0, 5).Draw(t, "pattern") {
			pattern += part[0]
			expression += part[1]
		}
		reference := regexp.MustCompile("^" + expression + "$")
		for range 50 {
			s := rapid.StringOfN(rapid.RuneFrom([]rune(`aä*?\`)), 0, 6, -1).Draw(t, "text")
			if got := MatchesWildcard([]byte(pattern), []byte(s), func(int) {}); got != reference.MatchString(s) {
				t.Fatalf("%q matches %q: %v", pattern, s, got)
			}
		}
	})
}

func TestWildcardsCountTheirWork(t *testing.T) {
	pattern := []byte(strings.Repeat("*a", 50) + strings.Repeat("a", 100) + "b")
	s := bytes.Repeat([]byte("a"), 1000)
	total := 0
	if MatchesWildcard(pattern, s, func(steps int) { total += steps }) {
		t.Error("the pattern matches")
	}
	if limit := len(pattern) * len(s) / comparisonsPerStep; total < limit/4 || total > limit {
		t.Errorf("%d steps, want from %d to %d", total, limit/4, limit)
	}
}
