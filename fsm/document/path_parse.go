package document

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"redoubt/fsm/datatype"
)

// maxNesting limits the filters, parentheses and negations that lie inside each other.
const maxNesting = 32

// The memory that the parts of a path take.
const (
	pathBytes      = 96 // with a first segment
	segmentBytes   = 32
	selectorBytes  = 64
	conditionBytes = 160
	pointerBytes   = 8
)

// IsRootPath reports whether ParsePath would return a path that IsRoot, for the two usual spellings.
func IsRootPath(text []byte) bool { return string(text) == "$" || string(text) == "." }

// ParsePath reads a JSONPath, or a path in the legacy syntax. The result does not refer to text. The text of an error
// is a reply.
func ParsePath(c Counter, text []byte) (*Path, error) {
	c.Count(2 + len(text)/escapedBytes)
	c.Allocate(pathBytes)
	if !utf8.Valid(text) {
		return nil, errors.New("ERR the path is not valid UTF-8")
	}
	if IsRootPath(text) {
		return &Path{isLegacy: text[0] == '.'}, nil
	}
	p := pathParser{counter: c, text: text}
	path := &Path{isLegacy: !p.isAt("$.") && !p.isAt("$[")}
	var first []segment
	switch {
	case !path.isLegacy:
		p.at += len("$")
	case !p.isAt(".") && !p.isAt("["): // a legacy path may leave out its first dot
		first = []segment{{selectors: p.shorthand()}}
	}
	path.segments = p.segments(first)
	path.IsExtended = p.isExtended
	if p.at < len(text) {
		p.expected("a dot, a bracket or the end")
	}
	if p.err != nil {
		return nil, p.err
	}
	return path, nil
}

// pathParser descends recursively. After an error it is at the end of its text, so all loops end.
type pathParser struct {
	counter Counter
	text    []byte
	at      int
	nesting int
	err     error

	isExtended bool
}

func (p *pathParser) fail(reason string) {
	if p.err == nil {
		//lint:ignore ST1005 the text of Redis
		p.err = fmt.Errorf("Error occurred at position %d, %s", p.at+1, reason)
	}
	p.at = len(p.text)
}

func (p *pathParser) expected(what string) {
	if p.isAtExtension() {
		p.fail("functions, arithmetic and operators such as 'in' are not supported")
	} else {
		p.fail("expected " + what)
	}
}

// isAtExtension reports whether the text continues with syntax that RedisJSON has got after Redis 8.0.
func (p *pathParser) isAtExtension() bool {
	rest := p.text[p.at:]
	afterWord := bytes.TrimLeft(rest, "abcdefghijklmnopqrstuvwxyz")
	word := rest[:len(rest)-len(afterWord)]
	isWord := func(operator string) bool { return string(word) == operator }
	return slices.ContainsFunc(strings.Fields("in nin subsetof anyof noneof size sizeof empty"), isWord) ||
		len(afterWord) > 0 && strings.IndexByte("(+-*/%~", afterWord[0]) >= 0
}

func (p *pathParser) isAt(token string) bool { return bytes.HasPrefix(p.text[p.at:], []byte(token)) }

func (p *pathParser) skipSpaces() { p.takeWhile(func(b byte) bool { return b == ' ' }) }

// take consumes spaces, and then a token if it follows.
func (p *pathParser) take(token string) bool {
	p.skipSpaces()
	if !p.isAt(token) {
		return false
	}
	p.at += len(token)
	return true
}

func (p *pathParser) require(token string) {
	if !p.take(token) {
		p.expected(token)
	}
}

func (p *pathParser) takeWhile(isWanted func(byte) bool) []byte {
	start := p.at
	for p.at < len(p.text) && isWanted(p.text[p.at]) {
		p.at++
	}
	return p.text[start:p.at]
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func isOfName(b byte) bool {
	isLetter := 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || b >= utf8.RuneSelf
	return isLetter || isDigit(b) || strings.IndexByte("_-$@#%^+/:`~", b) >= 0
}

// segments appends all segments that follow.
func (p *pathParser) segments(list []segment) []segment {
	for {
		s := segment{isDescendant: p.take("..")}
		hasDot := s.isDescendant || p.take(".")
		switch {
		case p.take("["):
			s.selectors = p.union()
		case hasDot:
			s.selectors = p.shorthand()
		default:
			return list
		}
		list = append(datatype.Grow(p.counter, list, 1, segmentBytes), s)
	}
}

// shorthand reads what follows a dot.
func (p *pathParser) shorthand() []selector {
	p.counter.Count(2)
	p.counter.Allocate(selectorBytes)
	if p.take("*") {
		return []selector{{kind: wildcard}}
	}
	name := p.takeWhile(isOfName)
	if len(name) == 0 {
		p.expected("a name")
	}
	p.isExtended = p.isExtended || bytes.ContainsRune(name, '~')
	return []selector{p.named(name)}
}

func (p *pathParser) named(name []byte) selector {
	label := datatype.Grow(p.counter, []byte(nil), len(name)+len(`"":`), 1)
	label = AppendString(p.counter, label, name)
	return selector{kind: byName, label: Append(p.counter, label, ":")}
}

// union reads what follows an opening bracket.
func (p *pathParser) union() (list []selector) {
	for len(list) == 0 || p.take(",") {
		p.counter.Count(2)
		list = append(datatype.Grow(p.counter, list, 1, selectorBytes), p.selector())
	}
	p.require("]")
	return list
}

func (p *pathParser) selector() selector {
	switch {
	case p.take("*"):
		return selector{kind: wildcard}
	case p.take("?"):
		return selector{kind: byFilter, filter: p.disjunction()}
	case p.isAtString():
		return p.named(p.string())
	}
	from, hasFrom := p.integer(0)
	if !p.take(":") {
		if !hasFrom {
			p.expected("an index, a name in quotes, a slice, * or a filter")
		}
		return selector{kind: byIndex, from: from}
	}
	s := selector{kind: bySlice, from: from, step: 1}
	s.to, _ = p.integer(AtEnd)
	if p.take(":") {
		s.step, _ = p.integer(1)
	}
	if s.step < 1 {
		p.fail("the step of a slice must be positive")
	}
	return s
}

// integer reads an optional index. No array is as long as AtEnd, so larger numbers become that.
func (p *pathParser) integer(missing int) (n int, found bool) {
	isNegative := p.take("-")
	digits := p.takeWhile(isDigit)
	if len(digits) == 0 {
		if isNegative {
			p.expected("a digit")
		}
		return missing, false
	}
	for _, digit := range digits {
		n = min(10*n+int(digit-'0'), AtEnd)
	}
	if isNegative {
		n = -n
	}
	return n, true
}

func (p *pathParser) isAtString() bool { return p.isAt(`"`) || p.isAt(`'`) }

// string reads a text in quotes. A backslash escapes only a quote or a backslash.
func (p *pathParser) string() (content []byte) {
	quote := p.text[p.at]
	p.at++
	for {
		part := p.takeWhile(func(b byte) bool { return b != quote && b != '\\' })
		content = Append(p.counter, content, part)
		if !p.isAt(`\\`) && !p.isAt(`\"`) && !p.isAt(`\'`) {
			break
		}
		p.counter.Count(1)
		content = Append(p.counter, content, p.text[p.at+1:p.at+2])
		p.at += 2
	}
	if p.isAt(`\`) {
		p.fail("expected a quote or a backslash after the backslash")
	}
	p.require(string(quote))
	return content
}

func (p *pathParser) newCondition(o operator, parts ...*condition) *condition {
	p.counter.Count(2)
	p.counter.Allocate(conditionBytes)
	return &condition{operator: o, parts: parts}
}

func (p *pathParser) disjunction() *condition { return p.chain(or, "||", p.conjunction) }
func (p *pathParser) conjunction() *condition { return p.chain(and, "&&", p.unary) }

// chain reads parts with a token between them. They become a list, so that a long chain needs no deep stack.
func (p *pathParser) chain(o operator, token string, read func() *condition) *condition {
	first := read()
	if !p.take(token) {
		return first
	}
	c := p.newCondition(o, first)
	for hasMore := true; hasMore; hasMore = p.take(token) {
		c.parts = append(datatype.Grow(p.counter, c.parts, 1, pointerBytes), read())
	}
	return c
}

func (p *pathParser) unary() (c *condition) {
	p.nesting++
	switch {
	case p.nesting > maxNesting:
		p.fail("the filter is nested too deeply")
	case p.take("!"):
		c = p.newCondition(not, p.unary())
	case p.take("("):
		c = p.disjunction()
		p.require(")")
	default:
		c = p.comparison()
	}
	p.nesting--
	return c
}

// comparisons has each token before those that it begins with.
var comparisons = [...]struct {
	token    string
	operator operator
}{
	{"==", equal}, {"!=", equal}, {"=~", matches},
	{"<=", lessOrEqual}, {"<", less}, {">=", greaterOrEqual}, {">", greater},
}

func (p *pathParser) comparison() *condition {
	c := p.newCondition(exists)
	c.left = p.operand()
	for _, comparison := range comparisons {
		if !p.take(comparison.token) {
			continue
		}
		c.operator, c.right = comparison.operator, p.operand()
		if c.operator == matches && bytes.HasPrefix(c.right.literal, []byte(`"`)) {
			c.pattern = p.pattern(c.right.literal)
		}
		if comparison.token == "!=" {
			return p.newCondition(not, c)
		}
		break
	}
	return c
}

func (p *pathParser) pattern(literal []byte) *pattern {
	compiled, err := compilePattern(p.counter, unquote(p.counter, literal))
	p.isExtended = true
	if err != nil {
		p.fail(err.Error())
	}
	return compiled
}

func (p *pathParser) operand() operand {
	switch {
	case p.take("@"):
		return operand{segments: p.segments(nil), isRelative: true}
	case p.take("$"):
		return operand{segments: p.segments(nil)}
	case p.isAtString():
		return operand{literal: AppendString(p.counter, nil, p.string())}
	}
	start := p.at
	word := p.takeWhile(func(b byte) bool { return isOfName(b) || b == '.' })
	literal, err := Parse(p.counter, word)
	if err != nil {
		p.at = start
		p.expected("@, $, a string, a number, true, false or null")
		return operand{}
	}
	return operand{literal: literal.value()}
}
