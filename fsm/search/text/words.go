package text

import (
	"iter"
	"sort"
	"unicode/utf8"
)

// DefaultStopWords lists the words that an index leaves out unless it has its own list. It is sorted.
// Callers must not change it.
var DefaultStopWords = []string{
	"a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no", "not",
	"of", "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to", "was",
	"will", "with",
}

// Rule says how an index cuts a text into words. An update cuts the old text again to find its postings, so a rule
// must never change.
type Rule uint8

// Indexes store these numbers.
const (
	// ASCIIRule lets white space and all ASCII signs but the underscore separate words. A backslash makes the next of
	// them a part of the word. Other control characters are dropped. Redis also drops a line feed, and so joins the
	// words at both its sides.
	ASCIIRule Rule = 0
	// UnicodeRule adds the spaces and the punctuation of Unicode, which have no escape. In Chinese, Japanese and
	// Korean, each character begins a word that also has the next one, if there is one: 吃苹果 has 吃苹, 苹果 and 果.
	// So a prefix finds one character, and a phrase finds many.
	UnicodeRule Rule = 1
)

// Words yields the words of a text in lower case. A word is never empty, and is valid until the next one.
func (r Rule) Words(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		word := wordBuffer(text)
		for rest, next := text, 0; len(rest) > 0; rest = rest[next:] {
			word, _, next = r.cutWord(word[:0], rest)
			if len(word) > 0 && !yield(word) {
				return
			}
		}
	}
}

// Span is the place of a word in a text, in bytes.
type Span struct{ From, To int }

// Spans is like Words, but also yields the place of each word. From rises, and To never falls. Pairs overlap.
func (r Rule) Spans(text []byte) iter.Seq2[Span, []byte] {
	return func(yield func(Span, []byte) bool) {
		word := wordBuffer(text)
		for from, end, next := 0, 0, 0; from < len(text); from += next {
			word, end, next = r.cutWord(word[:0], text[from:])
			if len(word) > 0 && !yield(Span{from, from + end}, word) {
				return
			}
		}
	}
}

// wordBuffer has room for the longest possible word of a long text. Otherwise that would grow in many steps.
func wordBuffer(text []byte) []byte {
	const longTextBytes = 16 << 10
	if len(text) >= longTextBytes {
		return make([]byte, 0, len(text))
	}
	return make([]byte, 0, 64)
}

// cutWord appends the word with which a text begins to dst. It also returns where that ends, and where the next one may
// begin.
func (r Rule) cutWord(dst, text []byte) (word []byte, end, next int) {
	isEscaped := false
	for at := 0; at < len(text); {
		c, size := text[at], 1
		isEscape := c == '\\' && !isEscaped
		switch {
		case c >= utf8.RuneSelf:
			switch class, first := r.classOf(text[at:]); {
			case class == separator:
				return dst, at, at + first
			case class == pairable && at > 0:
				return dst, at, at
			case class == pairable:
				end = first
				if following, second := r.classOf(text[first:]); following == pairable {
					end += second
				}
				return append(dst, text[:end]...), end, first
			}
			dst, size = appendLowerRune(dst, text[at:])
		case isSeparator[c] && !isEscaped:
			return dst, at, at + 1
		case !isEscape && !isControl(c):
			dst = append(dst, lowerASCII(c))
		}
		isEscaped = isEscape
		at += size
	}
	return dst, len(text), len(text)
}

// class is what a rule sees in a character beyond ASCII.
type class uint8

const (
	letter class = iota
	separator
	pairable
)

// classOf takes the first character of a text, and also returns its size. It takes ASCII for letters.
func (r Rule) classOf(text []byte) (_ class, size int) {
	c, size := utf8.DecodeRune(text)
	switch {
	case r == ASCIIRule || c < utf8.RuneSelf:
	case isAmong(c, separators):
		return separator, size
	case isAmong(c, paired):
		return pairable, size
	}
	return letter, size
}

func isAmong(c rune, table []characters) bool {
	i := sort.Search(len(table), func(i int) bool { return table[i].last >= c })
	return i < len(table) && table[i].first <= c
}

// PairedCharacters returns how many characters of a text the rule puts into pairs.
func (r Rule) PairedCharacters(text []byte) int { return r.count(text, pairable) }

// CutsBeyondASCII reports whether the rule cuts a text at a character that ASCIIRule takes for a letter.
func (r Rule) CutsBeyondASCII(text []byte) bool {
	return r.count(text, separator) > 0 || r.count(text, pairable) > 0
}

func (r Rule) count(text []byte, wanted class) (count int) {
	for len(text) > 0 {
		class, size := r.classOf(text)
		if class == wanted {
			count++
		}
		text = text[size:]
	}
	return count
}

var isSeparator = asciiSet("\t\n\v\f\r !\"#$%&'()*+,-./:;<=>?@[]^`{|}~")

func asciiSet(members string) (set [utf8.RuneSelf]bool) {
	for _, c := range members {
		set[c] = true
	}
	return set
}

func isControl(c byte) bool { return c < ' ' || c == 0x7F }
