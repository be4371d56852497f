package lua

import (
	"fmt"
	"strings"

	"redoubt/fsm/script/number"
)

// token is one of the constants below, or a character that is itself a token.
type token int

const (
	tokenAnd token = iota + 257
	tokenBreak
	tokenDo
	tokenElse
	tokenElseif
	tokenEnd
	tokenFalse
	tokenFor
	tokenFunction
	tokenIf
	tokenIn
	tokenLocal
	tokenNil
	tokenNot
	tokenOr
	tokenRepeat
	tokenReturn
	tokenThen
	tokenTrue
	tokenUntil
	tokenWhile
	tokenConcat
	tokenDots
	tokenEqual
	tokenGreaterEqual
	tokenLessEqual
	tokenNotEqual
	tokenNumber
	tokenName
	tokenString
	tokenEOF
)

var tokenNames = [...]string{
	"and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local", "nil",
	"not", "or", "repeat", "return", "then", "true", "until", "while", "..", "...", "==", ">=", "<=", "~=",
	"<number>", "<name>", "<string>", "<eof>",
}

func (t token) String() string {
	switch {
	case t >= tokenAnd:
		return tokenNames[t-tokenAnd]
	case t < ' ' || t == 127:
		return fmt.Sprintf("char(%d)", int(t))
	}
	return string([]byte{byte(t)})
}

// reserved contains the keywords and the operators of several characters.
var reserved = func() map[string]token {
	words := map[string]token{}
	for t := tokenAnd; t <= tokenNotEqual; t++ {
		words[t.String()] = t
	}
	return words
}()

// lexer splits source text into tokens. It reports errors by a panic with a syntaxError.
type lexer struct {
	m         *Machine // for its limits
	paidBytes int      // memory that Compile has counted in advance and that is still unused

	source   string
	name     string // for messages
	at       int
	line     int
	lastLine int // of the token before the current one

	token   token
	number  float64
	text    string // of a name or a string
	scanned []byte // the last token, as messages show it

	ahead       token // the next token if it was already scanned, otherwise 0
	aheadNumber float64
	aheadText   string
}

type syntaxError string

// fail reports an error near a token; 0 means no token.
func (l *lexer) fail(message string, near token) {
	message = fmt.Sprintf("%s:%d: %s", l.name, l.line, message)
	switch near {
	case 0:
	case tokenName, tokenString, tokenNumber:
		shown, _, _ := strings.Cut(string(l.scanned), "\x00")
		message += " near '" + shown + "'"
	default:
		message += " near '" + near.String() + "'"
	}
	panic(syntaxError(message))
}

func (l *lexer) failHere(message string) { l.fail(message, l.token) }

// next moves to the next token.
func (l *lexer) next() {
	l.lastLine = l.line
	if l.ahead != 0 {
		l.token, l.number, l.text, l.ahead = l.ahead, l.aheadNumber, l.aheadText, 0
		return
	}
	l.token = l.scan()
}

// peek returns the token after the current one.
func (l *lexer) peek() token {
	number, text := l.number, l.text
	l.ahead = l.scan()
	l.aheadNumber, l.aheadText = l.number, l.text
	l.number, l.text = number, text
	return l.ahead
}

// char returns the current byte, or -1 at the end.
func (l *lexer) char() int {
	if l.at < len(l.source) {
		return int(l.source[l.at])
	}
	return -1
}

func (l *lexer) accept(c byte) bool {
	if l.char() != int(c) {
		return false
	}
	l.at++
	return true
}

// newline skips a line break; \r\n and \n\r are one.
func (l *lexer) newline() {
	first := l.char()
	l.at++
	if c := l.char(); (c == '\n' || c == '\r') && c != first {
		l.at++
	}
	l.line++
}

func (l *lexer) scan() token {
	for {
		c := l.char()
		switch c {
		case -1:
			return tokenEOF
		case '\n', '\r':
			l.newline()
			continue
		case ' ', '\t', '\v', '\f':
			l.at++
			continue
		case '-':
			l.at++
			if !l.accept('-') {
				return '-'
			}
			l.comment()
			continue
		case '[':
			if level := l.bracket(); level >= 0 {
				l.longText(level, "string")
				return tokenString
			} else if level < -1 {
				l.scanned = append(l.scanned[:0], l.source[l.at:l.at-level]...)
				l.at -= level
				l.fail("invalid long string delimiter", tokenString)
			}
			l.at++
			return '['
		case '"', '\'':
			l.quoted(byte(c))
			return tokenString
		}
		return l.scanRest(c)
	}
}

// scanRest scans operators of several characters, numbers and names.
func (l *lexer) scanRest(c int) token {
	start := l.at
	if isDigit(c) {
		return l.numeral()
	}
	l.at++
	switch c {
	case '=', '<', '>', '~':
		if l.accept('=') {
			return reserved[l.source[start:l.at]]
		}
	case '.':
		if l.accept('.') {
			if l.accept('.') {
				return tokenDots
			}
			return tokenConcat
		}
		if isDigit(l.char()) {
			l.at = start
			return l.numeral()
		}
	}
	if !isLetter(c) {
		return token(c)
	}
	for isLetter(l.char()) || isDigit(l.char()) {
		l.at++
	}
	l.text = l.source[start:l.at]
	l.scanned = append(l.scanned[:0], l.text...)
	if word, is := reserved[l.text]; is {
		return word
	}
	return tokenName
}

func isDigit(c int) bool  { return c >= '0' && c <= '9' }
func isLetter(c int) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' }

func (l *lexer) numeral() token {
	start := l.at
	for isDigit(l.char()) || l.char() == '.' {
		l.at++
	}
	if l.char()|0x20 == 'e' {
		l.at++
		if l.char() == '+' || l.char() == '-' {
			l.at++
		}
	}
	for isLetter(l.char()) || isDigit(l.char()) {
		l.at++
	}
	l.scanned = append(l.scanned[:0], l.source[start:l.at]...)
	l.m.Surcharge(number.ParseCost(l.scanned))
	f, ok := number.Parse(l.source[start:l.at])
	if !ok {
		l.fail("malformed number", tokenNumber)
	}
	l.number = f
	return tokenNumber
}

// comment skips a comment, after its two dashes.
func (l *lexer) comment() {
	if l.char() == '[' {
		if level := l.bracket(); level >= 0 {
			l.longText(level, "comment")
			return
		}
	}
	for c := l.char(); c != '\n' && c != '\r' && c != -1; c = l.char() {
		l.at++
	}
}

// bracket returns the number of = in the long bracket that begins here. It does not move on. If
// there is no long bracket, it returns the negated length of the text that it read.
func (l *lexer) bracket() int {
	i := l.at + 1
	for i < len(l.source) && l.source[i] == '=' {
		i++
	}
	if i < len(l.source) && l.source[i] == l.source[l.at] {
		return i - l.at - 1
	}
	return l.at - i
}
