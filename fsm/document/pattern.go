package document

import (
	"bytes"
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

const (
	maxPatternBytes = 1000
	maxPatternSize  = 10_000
)

var (
	errBadPattern     = errors.New("the regular expression is not valid")
	errLongPattern    = errors.New("the regular expression is too large")
	errUnicodePattern = errors.New(`\p is not supported, and (?i) only in a regular expression of ASCII characters`)
)

// pattern is the regular expression of =~.
type pattern struct {
	program *regexp.Regexp
	size    int // about the number of its instructions
}

func compilePattern(c Counter, text []byte) (*pattern, error) {
	const setupSize, stepsPerSize, bytesPerSize = 10, 10, 500
	if len(text) > maxPatternBytes {
		return nil, errLongPattern
	}
	c.Count((setupSize + len(text)) * stepsPerSize)
	c.Allocate((setupSize + len(text)) * bytesPerSize)
	if needsUnicodeTables(text) {
		return nil, errUnicodePattern
	}
	tree, err := syntax.Parse(string(text), syntax.Perl)
	if err != nil {
		return nil, errBadPattern
	}
	size := sizeOf(tree)
	if size > maxPatternSize {
		return nil, errLongPattern
	}
	c.Count(size * stepsPerSize)
	c.Allocate(size * bytesPerSize)
	program, err := regexp.Compile(string(text))
	if err != nil {
		return nil, errBadPattern
	}
	return &pattern{program, size}, nil
}

// needsUnicodeTables reports whether a pattern may match other texts after an update of Go.
func needsUnicodeTables(text []byte) bool {
	ignoresCase := false
	isASCII := !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
	for len(text) > 1 {
		length := 1
		switch string(text[:2]) {
		case `\p`, `\P`:
			return true
		case `\x`:
			isASCII = false
		case `\\`:
			length = 2
		case `(?`:
			ignoresCase = ignoresCase || bytes.HasPrefix(bytes.TrimLeft(text[2:], "msU-"), []byte("i"))
		}
		text = text[length:]
	}
	return ignoresCase && !isASCII
}

func sizeOf(tree *syntax.Regexp) int {
	size := 1 + len(tree.Rune)
	for _, part := range tree.Sub {
		size += sizeOf(part)
	}
	if tree.Op == syntax.OpRepeat {
		size *= max(1, tree.Min, tree.Max)
	}
	return min(size, maxPatternSize+1)
}

// isIn reports whether the pattern matches a part of a text. At worst, each instruction runs for each byte.
func (p *pattern) isIn(c Counter, text []byte) bool {
	const instructionsPerStep = 8
	c.Count(2 + p.size*(1+len(text))/instructionsPerStep)
	return p.program.Match(text)
}
