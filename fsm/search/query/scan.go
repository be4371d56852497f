package query

import (
	"bytes"
	"fmt"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/search/schema"
)

// scanner reads the text of a query. It has no list of tokens, because braces and brackets have their own rules.
type scanner struct {
	schema.Context
	text []byte
	at   int
}

// operators have a meaning. As in Redis, any other sign only separates words.
const operators = `()|{}[]:;-~*%"@$`

func isWordByte(b byte) bool {
	return b >= 0x80 || b == '_' || '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func isSpace(b byte) bool { return b == ' ' || '\t' <= b && b <= '\r' }

// byteAt returns 0 after the end.
func (s *scanner) byteAt(at int) byte {
	if at >= len(s.text) {
		return 0
	}
	return s.text[at]
}

func (s *scanner) isEscapeAt(at int) bool {
	return s.byteAt(at) == '\\' && at+1 < len(s.text) && (!isWordByte(s.text[at+1]) || s.text[at+1] == '_')
}

func (s *scanner) isWordAt(at int) bool { return isWordByte(s.byteAt(at)) || s.isEscapeAt(at) }

func (s *scanner) has(token string) bool { return bytes.HasPrefix(s.text[s.at:], []byte(token)) }

// peek skips separators, and returns the first byte of the next token; 0: there is none.
func (s *scanner) peek() byte {
	for ; s.at < len(s.text); s.at++ {
		if s.isWordAt(s.at) || strings.IndexByte(operators, s.text[s.at]) >= 0 || s.has("=>") {
			return s.text[s.at]
		}
	}
	return 0
}

// take reads a token if it comes next.
func (s *scanner) take(token string) bool {
	s.peek()
	return s.takeAdjacent(token)
}

// takeAdjacent is take without separators before the token.
func (s *scanner) takeAdjacent(token string) bool {
	isThere := s.has(token)
	if isThere {
		s.at += len(token)
	}
	return isThere
}

func (s *scanner) skipSpaces() {
	for isSpace(s.byteAt(s.at)) {
		s.at++
	}
}

func (s *scanner) expect(token string) {
	if !s.take(token) {
		s.fail()
	}
}

// fail refuses the query at the current position.
func (s *scanner) fail() { s.failAt(s.at, "Syntax error") }

// failAt names the word at a position, or else the one before it.
func (s *scanner) failAt(at int, reason string) {
	from := min(at, len(s.text))
	for from > 0 && !isWordByte(s.byteAt(from)) {
		from--
	}
	for from > 0 && isWordByte(s.text[from-1]) {
		from--
	}
	to := from
	for isWordByte(s.byteAt(to)) {
		to++
	}
	s.Refuse(fmt.Sprintf("%s at offset %d near %s", reason, at, schema.Quoted(s.text[from:to])))
}

// name reads word bytes and escaped signs. It removes the escapes.
func (s *scanner) name() []byte {
	from := s.at
	for s.isWordAt(s.at) {
		if s.isEscapeAt(s.at) {
			s.at++
		}
		s.at++
	}
	if s.at == from {
		s.fail()
	}
	return unescaped(s.text[from:s.at])
}

// word is name, but a number is one word with its sign and its point.
func (s *scanner) word() []byte {
	end := s.numberEnd()
	if end == s.at {
		return s.name()
	}
	from := s.at
	s.at = end
	return s.text[from:end]
}

// numberEnd returns the end of the number at the current position, or that position if there is none.
func (s *scanner) numberEnd() int {
	digitsEnd := func(at int) int {
		for isDigit(s.byteAt(at)) {
			at++
		}
		return at
	}
	first := s.at
	if s.has("-") {
		first++
	}
	end := digitsEnd(first)
	if s.byteAt(end) == '.' && isDigit(s.byteAt(end+1)) {
		end = digitsEnd(end + 1)
	}
	if !isDigit(s.byteAt(first)) || s.isWordAt(end) {
		return s.at
	}
	return end
}

// until returns the text before the next of some signs that has no escape. The text keeps its escapes.
func (s *scanner) until(signs string) []byte {
	from := s.at
	for s.at < len(s.text) && strings.IndexByte(signs, s.text[s.at]) < 0 {
		if s.isEscapeAt(s.at) {
			s.at++
		}
		s.at++
	}
	return s.text[from:s.at]
}

// quoted reads the rest of a text in quotes, and the closing quote.
func (s *scanner) quoted(quote string) []byte {
	content := s.until(quote)
	if !s.takeAdjacent(quote) {
		s.fail()
	}
	return content
}

// value reads an argument in brackets or braces, which ends at a space or a sign.
func (s *scanner) value() []byte {
	const ends = " \t\r\n,;)]}|"
	for isSpace(s.byteAt(s.at)) || s.has(",") {
		s.at++
	}
	value := s.until(ends)
	if len(value) == 0 {
		s.fail()
	}
	return value
}

// keyword reads a value if it is this word, ignoring case.
func (s *scanner) keyword(word string) bool {
	s.skipSpaces()
	end := s.at + len(word)
	isThere := end <= len(s.text) && command.OptionIs(s.text[s.at:end], word) && !s.isWordAt(end)
	if isThere {
		s.at = end
	}
	return isThere
}

func unescaped(escaped []byte) []byte {
	if bytes.IndexByte(escaped, '\\') < 0 {
		return escaped
	}
	plain := make([]byte, 0, len(escaped))
	for s := (scanner{text: escaped}); s.at < len(escaped); s.at++ {
		if s.isEscapeAt(s.at) {
			s.at++
		}
		plain = append(plain, escaped[s.at])
	}
	return plain
}
