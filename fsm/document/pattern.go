package document

import (
	"bytes"
	"errors"
	"regexp/syntax"
	"strings"
	"unicode"
	"unicode/utf8"
)

// RedisJSON has the regular expressions of Rust, in which \w, \d, \s and \b know all of Unicode. In Go they know only
// ASCII. So the classes are written out before Go parses a pattern, and isIn runs the program itself.

const (
	maxPatternBytes = 1000
	maxPatternSize  = 10_000
)

var (
	errBadPattern  = errors.New("the regular expression is not valid")
	errLongPattern = errors.New("the regular expression is too large")
)

// pattern is the regular expression of =~.
type pattern struct {
	program *syntax.Prog
	size    int // about the number of its instructions
}

func compilePattern(c Counter, text []byte) (*pattern, error) {
	const setupSize, stepsPerSize, bytesPerSize = 10, 10, 500
	const stepsPerTable, bytesPerTable, stepsPerFoldedRange = 500, 32 << 10, 50_000
	if len(text) > maxPatternBytes {
		return nil, errLongPattern
	}
	written := withUnicodeClasses(string(text))
	tables := strings.Count(written, `\p`) + strings.Count(written, `\P`)
	c.Count((setupSize+len(text))*stepsPerSize + tables*stepsPerTable)
	c.Allocate((setupSize+len(text))*bytesPerSize + tables*bytesPerTable)
	mayHaveLongRanges := utf8.RuneCount(text) < len(text) || bytes.Contains(text, []byte(`\x`))
	if mayHaveLongRanges && bytes.Contains(text, []byte("(?")) { // (?i) visits each character of a range
		c.Count(bytes.Count(text, []byte("-")) * stepsPerFoldedRange)
	}
	tree, err := syntax.Parse(written, syntax.Perl)
	if err != nil {
		return nil, errBadPattern
	}
	size := sizeOf(tree)
	if size > maxPatternSize {
		return nil, errLongPattern
	}
	c.Count(size * stepsPerSize)
	c.Allocate(size * bytesPerSize)
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, errBadPattern
	}
	return &pattern{program, size}, nil
}

// unicodeClasses has what stands for each class between brackets. Each begins and ends with a table, so that a
// neighbouring dash makes no range.
var unicodeClasses = map[string]string{
	`\d`: `\p{Nd}`,
	`\D`: `\P{Nd}`,
	`\s`: `\p{Zs}\t-\r\x85\p{Zl}\p{Zp}`,
	`\S`: `\pL\pM\pN\pP\pS\x00-\x08\x0e-\x1f\x7f-\x84\x86-\x9f\p{Cf}\p{Co}\p{Cn}`,
	`\w`: `\pL\pM\p{Nd}\p{Nl}\p{Pc}`,
	`\W`: `\pC\pS\pZ\p{No}\p{Pd}\p{Ps}\p{Pe}\p{Pi}\p{Pf}\p{Po}`,
}

func isOfWord(r rune) bool {
	return unicode.In(r, unicode.L, unicode.M, unicode.Nd, unicode.Nl, unicode.Pc)
}

func withUnicodeClasses(text string) string {
	var b strings.Builder
	for inBrackets := false; text != ""; {
		length := 1
		switch {
		case strings.HasPrefix(text, `\Q`):
			quoted, _, _ := strings.Cut(text, `\E`)
			length = len(quoted)
		case text[0] == '\\':
			length = min(2, len(text))
		case inBrackets && strings.HasPrefix(text, "[:") && strings.Contains(text[2:], ":]"):
			length = len("[::]") + strings.Index(text[2:], ":]")
		case inBrackets:
			inBrackets = text[0] != ']'
		case text[0] == '[': // a bracket at its beginning does not close it
			inBrackets, length = true, len(text)-len(strings.TrimPrefix(strings.TrimPrefix(text[1:], "^"), "]"))
		}
		switch class, isClass := unicodeClasses[text[:length]]; {
		case !isClass:
			b.WriteString(text[:length])
		case inBrackets:
			b.WriteString(class)
		default:
			b.WriteString("[" + class + "]")
		}
		text = text[length:]
	}
	return b.String()
}

func sizeOf(tree *syntax.Regexp) int {
	size := 1 + len(tree.Rune)
	if tree.Op == syntax.OpCharClass { // one instruction, which bisects its ranges
		size = min(size, 3)
	}
	for _, part := range tree.Sub {
		size += sizeOf(part)
	}
	if tree.Op == syntax.OpRepeat {
		size *= max(1, tree.Min, tree.Max)
	}
	return min(size, maxPatternSize+1)
}

// isIn reports whether the pattern matches a part of a text. It follows all ways through the program at once
// (Thompson, 1968). At worst, each instruction runs for each byte.
func (p *pattern) isIn(c Counter, text []byte) bool {
	const instructionsPerStep = 8
	c.Count(2 + p.size*(1+len(text))/instructionsPerStep)
	program := p.program.Inst
	ranAt := make([]int, len(program)) // the last position at which an instruction has run, plus one
	now, next := make([]uint32, 0, 16), make([]uint32, 0, 16)
	for at, before := 0, endOfText; ; {
		r, size := utf8.DecodeRune(text[at:])
		if size == 0 {
			r = endOfText
		}
		for now = append(now, uint32(p.program.Start)); len(now) > 0; {
			number := now[len(now)-1]
			now = now[:len(now)-1]
			if ranAt[number] > at {
				continue
			}
			ranAt[number] = at + 1
			switch i := &program[number]; i.Op {
			case syntax.InstMatch:
				return true
			case syntax.InstAlt, syntax.InstAltMatch:
				now = append(now, i.Out, i.Arg)
			case syntax.InstCapture, syntax.InstNop:
				now = append(now, i.Out)
			case syntax.InstEmptyWidth:
				if i.MatchEmptyWidth(asASCII(before), asASCII(r)) {
					now = append(now, i.Out)
				}
			case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
				if i.MatchRune(r) {
					next = append(next, i.Out)
				}
			case syntax.InstFail:
			}
		}
		if size == 0 {
			return false
		}
		at, before, now, next = at+size, r, next, now
	}
}

// endOfText stands before and after a text, as in package syntax.
const endOfText rune = -1

// asASCII returns a character that is the same for the borders of words and lines.
func asASCII(r rune) rune {
	if r >= utf8.RuneSelf && isOfWord(r) {
		return 'a'
	}
	return r
}
