package text

import (
	"sort"
	"unicode/utf8"

	"redoubt/internal/bigbytes"
)

// AppendLower appends text in lower case, by the simple mapping of Unicode. Invalid UTF-8 stays as it is.
// The result may be shorter than text, or longer by up to a half.
func AppendLower(dst, text []byte) []byte {
	dst = bigbytes.Grow(dst, len(text))
	for len(text) > 0 {
		size := 1
		if text[0] < utf8.RuneSelf {
			dst = append(dst, lowerASCII(text[0]))
		} else {
			dst, size = appendLowerRune(dst, text)
		}
		text = text[size:]
	}
	return dst
}

// AppendUpper appends text with its ASCII letters in upper case.
func AppendUpper(dst, text []byte) []byte {
	for _, c := range text {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + ('a' - 'A')
	}
	return c
}

// appendLowerRune appends the first character of text, which is not ASCII. It returns its size in text.
func appendLowerRune(dst, text []byte) ([]byte, int) {
	r, size := utf8.DecodeRune(text)
	i := sort.Search(len(capitals), func(i int) bool { return capitals[i].last >= r })
	if i == len(capitals) || r < capitals[i].first || (r-capitals[i].first)%capitals[i].stride != 0 {
		return append(dst, text[:size]...), size
	}
	return utf8.AppendRune(dst, r+capitals[i].offset), size
}
