package text

import (
	"iter"
	"unicode/utf8"
)

// DefaultStopWords lists the words that an index leaves out unless it has its own list. It is sorted.
// Callers must not change it.
var DefaultStopWords = []string{
	"a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no", "not",
	"of", "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to", "was",
	"will", "with",
}

// Words yields the words of a text in lower case. A word is never empty, and is valid until the next one.
//
// White space and all ASCII signs but the underscore separate words. A backslash makes the next sign a part of the
// word. Other control characters are dropped. Redis also drops a line feed, and so joins the words at both its sides.
func Words(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		word := make([]byte, 0, 64)
		if len(text) >= longTextBytes {
			word = make([]byte, 0, len(text))
		}
		for rest := text; len(rest) > 0; {
			word, rest = cutWord(word[:0], rest)
			if len(word) > 0 && !yield(word) {
				return
			}
		}
	}
}

// Rule says how an index cuts a text into words.
type Rule uint8

// Span is the place of a word in a text, in bytes.
type Span struct{ From, To int }

// Spans is like Words, but also yields the place of each word.
func (Rule) Spans(text []byte) iter.Seq2[Span, []byte] {
	return func(yield func(Span, []byte) bool) {
		var word, rest []byte
		for from := 0; from < len(text); from = len(text) - len(rest) {
			word, rest = cutWord(word[:0], text[from:])
			to := len(text) - len(rest)
			if rest != nil {
				to-- // the separator
			}
			if len(word) > 0 && !yield(Span{from, to}, word) {
				return
			}
		}
	}
}

// longTextBytes is the length from which Words makes room for the longest possible word. Otherwise that would grow in
// many steps.
const longTextBytes = 16 << 10

// cutWord appends the word before the first separator to dst. It also returns the text after this separator.
func cutWord(dst, text []byte) (word, rest []byte) {
	isEscaped := false
	for len(text) > 0 {
		c, size := text[0], 1
		isEscape := c == '\\' && !isEscaped
		switch {
		case c >= utf8.RuneSelf:
			dst, size = appendLowerRune(dst, text)
		case isSeparator[c] && !isEscaped:
			return dst, text[1:]
		case !isEscape && !isControl(c):
			dst = append(dst, lowerASCII(c))
		}
		isEscaped = isEscape
		text = text[size:]
	}
	return dst, nil
}

var isSeparator = asciiSet("\t\n\v\f\r !\"#$%&'()*+,-./:;<=>?@[]^`{|}~")

func asciiSet(members string) (set [utf8.RuneSelf]bool) {
	for _, c := range members {
		set[c] = true
	}
	return set
}

func isControl(c byte) bool { return c < ' ' || c == 0x7F }
