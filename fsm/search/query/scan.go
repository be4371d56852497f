package query

import (
	"bytes"
	"fmt"
	"strings"

	"redoubt/fsm/search/schema"
)

// kind is that of a token. Each of signs is its own kind.
type kind byte

const (
	endToken      kind = 0
	wordToken     kind = 'w'
	numberToken   kind = 'n' // with its sign, point and exponent
	quotedToken   kind = 'q' // dialect 1 has the sign " instead
	affixToken    kind = 'a' // a word, number, quoted text or parameter with a star at one or both ends
	wildcardToken kind = '?'
	paramToken    kind = '$'
	fieldToken    kind = '@'
	arrowToken    kind = '>'
)

// signs have a meaning. As in Redis, any other sign that begins no token only separates words.
const signs = `()|{}[]:;-~*%"`

type token struct {
	kind
	at, end int
	gap     []byte // the separators before it
	text    []byte // with its escapes, and without quotes, stars, $ and @

	isParam            bool // text is the name of a parameter
	isPrefix, isSuffix bool
}

func (t token) isOneOf(kinds ...kind) bool {
	for _, k := range kinds {
		if t.kind == k {
			return true
		}
	}
	return false
}

// scanner cuts a query into tokens. As in Redis, each is as long as possible.
type scanner struct {
	schema.Context
	text       []byte
	isDialect1 bool
	next       token
}

func isWordByte(b byte) bool {
	return b >= 0x80 || b == '_' || isDigit(b) || 'a' <= b|0x20 && b|0x20 <= 'z'
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

const spaces = " \t\n\v\f\r"

func isEscapeAt(text []byte, at int) bool {
	if text[at] != '\\' || at+1 == len(text) {
		return false
	}
	b := text[at+1]
	return b == '_' || '\t' <= b && b <= '\r' || ' ' <= b && b <= '~' && !isWordByte(b)
}

func unescaped(escaped []byte) []byte {
	if bytes.IndexByte(escaped, '\\') < 0 {
		return escaped
	}
	plain := make([]byte, 0, len(escaped))
	for at := 0; at < len(escaped); at++ {
		if isEscapeAt(escaped, at) {
			at++
		}
		plain = append(plain, escaped[at])
	}
	return plain
}

// byteAt returns 0 after the end.
func (s *scanner) byteAt(at int) byte {
	if at >= len(s.text) {
		return 0
	}
	return s.text[at]
}

// read returns the next token, and finds the one after it.
func (s *scanner) read() token {
	t := s.next
	s.next = token{at: t.at, end: len(s.text)} // an error at the end names the last token
	for at := t.end; at < len(s.text); at++ {
		if found := s.tokenAt(at); found.kind != endToken {
			s.next = found
			s.next.at, s.next.gap = at, s.text[t.end:at]
			break
		}
	}
	return t
}

// afterNext returns the token after the next one.
func (s *scanner) afterNext() token {
	ahead := *s
	ahead.read()
	return ahead.next
}

// take reads the next token if it has a kind.
func (s *scanner) take(k kind) bool {
	isThere := s.next.kind == k
	if isThere {
		s.read()
	}
	return isThere
}

// expect reads a token that must have one of some kinds.
func (s *scanner) expect(kinds ...kind) token {
	if !s.next.isOneOf(kinds...) {
		s.fail()
	}
	return s.read()
}

// tokenAt returns the zero token for a separator.
func (s *scanner) tokenAt(at int) token {
	b := s.text[at]
	if b == 'w' {
		if t := s.quotedAt(at + 1); len(t.text) > 0 {
			t.kind = wildcardToken
			t.text, t.isParam = bytes.CutPrefix(t.text, []byte("$"))
			return t
		}
	}
	from := at
	if b == '*' {
		from++
	}
	switch t := s.literalAt(from); {
	case t.kind != endToken:
		t.isSuffix, t.isPrefix = b == '*', s.byteAt(t.end) == '*'
		if t.isPrefix {
			t.end++
		}
		if t.isPrefix || t.isSuffix {
			t.kind = affixToken
		}
		return t
	case b == '@' && s.wordEnd(at+1) > at+1:
		end := s.wordEnd(at + 1)
		return token{kind: fieldToken, end: end, text: s.text[at+1 : end]}
	case b == '=' && s.byteAt(at+1) == '>':
		return token{kind: arrowToken, end: at + len("=>")}
	case strings.IndexByte(signs, b) >= 0:
		return token{kind: kind(b), end: at + 1}
	}
	return token{}
}

// literalAt finds a word, a number, a parameter or a quoted text.
func (s *scanner) literalAt(at int) token {
	switch wordEnd, numberEnd := s.wordEnd(at), s.numberEnd(at); {
	case wordEnd > numberEnd:
		return token{kind: wordToken, end: wordEnd, text: s.text[at:wordEnd]}
	case numberEnd > at:
		return token{kind: numberToken, end: numberEnd, text: s.text[at:numberEnd]}
	case s.byteAt(at) == '$' && s.wordEnd(at+1) > at+1:
		end := s.wordEnd(at + 1)
		return token{kind: paramToken, end: end, text: s.text[at+1 : end], isParam: true}
	}
	return s.quotedAt(at)
}

func (s *scanner) quotedAt(at int) token {
	quote := s.byteAt(at)
	if s.isDialect1 || quote != '"' && quote != '\'' {
		return token{}
	}
	for end := at + 1; end < len(s.text); end++ {
		if s.text[end] == quote {
			return token{kind: quotedToken, end: end + 1, text: s.text[at+1 : end]}
		}
		if isEscapeAt(s.text, end) {
			end++
		}
	}
	return token{}
}

func (s *scanner) wordEnd(at int) int {
	for ; at < len(s.text); at++ {
		if isEscapeAt(s.text, at) {
			at++
		} else if !isWordByte(s.text[at]) {
			break
		}
	}
	return at
}

func (s *scanner) digitsEnd(at int) int {
	for isDigit(s.byteAt(at)) {
		at++
	}
	return at
}

func (s *scanner) signEnd(at int) int {
	if b := s.byteAt(at); b == '-' || b == '+' && !s.isDialect1 {
		return at + 1
	}
	return at
}

// numberEnd returns at if no number begins there. Only dialect 1 needs digits on both sides of a point.
//
// inf must be a whole word. Redis reads -info as the number -inf and the word o.
func (s *scanner) numberEnd(at int) int {
	first := s.signEnd(at)
	if s.byteAt(first)|0x20 == 'i' && bytes.EqualFold(s.text[first:s.wordEnd(first)], []byte("inf")) {
		return first + len("inf")
	}
	end := s.digitsEnd(first)
	if s.byteAt(end) == '.' {
		hasWhole, hasFraction := end > first, isDigit(s.byteAt(end+1))
		if hasWhole && hasFraction || !s.isDialect1 && (hasWhole || hasFraction) {
			end = s.digitsEnd(end + 1)
		}
	}
	if end == first {
		return at
	}
	if exponent := s.signEnd(end + 1); s.byteAt(end)|0x20 == 'e' && isDigit(s.byteAt(exponent)) {
		return s.digitsEnd(exponent)
	}
	return end
}

// fail refuses the query at the next token.
func (s *scanner) fail() { s.failAt(s.next.at, "Syntax error") }

// failAt names the word at a position, or else the one before it.
func (s *scanner) failAt(at int, reason string) {
	from := at
	if b := s.byteAt(at); b == '@' || b == '$' {
		from++
	}
	for from > 0 && !isWordByte(s.byteAt(from)) {
		from--
	}
	for from > 0 && isWordByte(s.text[from-1]) {
		from--
	}
	s.Refuse(fmt.Sprintf("%s at offset %d near %s", reason, at, schema.Quoted(s.text[from:s.wordEnd(from)])))
}
