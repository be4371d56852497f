package lua

import "strings"

// lineBreaks replaces each line break by \n.
var lineBreaks = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// longText reads a string or a comment that is in long brackets.
func (l *lexer) longText(level int, what string) {
	start, closing := l.at, "]"+strings.Repeat("=", level)+"]"
	text, rest, isClosed := strings.Cut(l.source[start+len(closing):], closing)
	if strings.Contains(text, "\r") {
		text = lineBreaks.Replace(text)
	}
	l.line += strings.Count(text, "\n")
	if !isClosed {
		l.fail("unfinished long "+what, tokenEOF)
	}
	l.at = len(l.source) - len(rest)
	l.text = strings.TrimPrefix(text, "\n")
	l.scanned = append(l.scanned[:0], l.source[start:l.at]...)
}

// quoted reads a string between quotes.
func (l *lexer) quoted(quote byte) {
	l.scanned = append(l.scanned[:0], quote)
	l.at++
	for {
		c := l.char()
		switch c {
		case -1:
			l.fail("unfinished string", tokenEOF)
		case '\n', '\r':
			l.fail("unfinished string", tokenString)
		case '\\':
			l.at++
			l.escape()
			continue
		}
		l.at++
		l.scanned = append(l.scanned, byte(c))
		if c == int(quote) {
			l.text = string(l.scanned[1 : len(l.scanned)-1])
			return
		}
	}
}

// escape reads what follows a backslash.
func (l *lexer) escape() {
	c := l.char()
	switch {
	case c == -1: // quoted reports it
	case c == '\n' || c == '\r':
		l.newline()
		l.scanned = append(l.scanned, '\n')
	case isDigit(c):
		code := 0
		for i := 0; i < 3 && isDigit(l.char()); i++ {
			code = 10*code + l.char() - '0'
			l.at++
		}
		if code > 255 {
			l.fail("escape sequence too large", tokenString)
		}
		l.scanned = append(l.scanned, byte(code))
	default:
		l.at++
		if i := strings.IndexByte("abfnrtv", byte(c)); i >= 0 {
			c = int("\a\b\f\n\r\t\v"[i])
		}
		l.scanned = append(l.scanned, byte(c))
	}
}
