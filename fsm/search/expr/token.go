package expr

import "bytes"

type tokenKind uint8

const (
	endToken      tokenKind = iota
	numberToken             // without a sign
	stringToken             // with its quotes
	propertyToken           // with its @
	nameToken
	signToken // an operator, a parenthesis, a comma, or a byte that begins no token
)

type token struct {
	kind   tokenKind
	offset int
	text   []byte
}

func (t token) is(text string) bool { return string(t.text) == text }

// scan returns the first token at or after the offset.
func scan(source []byte, offset int) token {
	offset = skip(source, offset, isSpace)
	kind, length := classify(source[offset:])
	return token{kind, offset, source[offset : offset+length]}
}

// classify returns the kind and the length of the token at the beginning of s.
func classify(s []byte) (tokenKind, int) {
	switch {
	case len(s) == 0:
		return endToken, 0
	case isDigit(s[0]):
		return numberToken, numberLength(s)
	case isLetter(s[0]):
		length := skip(s, 0, isNameByte)
		if string(s[:length]) == "inf" {
			return numberToken, length
		}
		return nameToken, length
	case s[0] == '@':
		length := skipEscaped(s, 1, func(c byte) bool { return isNameByte(c) || c >= 0x80 })
		if length > 1 {
			return propertyToken, length
		}
	case s[0] == '"' || s[0] == '\'':
		length := skipEscaped(s, 1, func(c byte) bool { return c != s[0] })
		if length < len(s) {
			return stringToken, length + 1
		}
	case len(s) >= 2 && operators[string(s[:2])] != nil:
		return signToken, 2
	}
	return signToken, 1
}

func numberLength(s []byte) int {
	end := skip(s, 0, isDigit)
	if isAt(s, end, ".") {
		end = skip(s, end+1, isDigit)
	}
	if !isAt(s, end, "eE") {
		return end
	}
	exponent := end + 1
	if isAt(s, exponent, "+-") {
		exponent++
	}
	if after := skip(s, exponent, isDigit); after > exponent {
		return after
	}
	return end
}

// isAt reports whether s has one of the choices at the offset.
func isAt(s []byte, offset int, choices string) bool {
	return offset < len(s) && bytes.IndexByte([]byte(choices), s[offset]) >= 0
}

// skip returns the offset of the next byte that does not belong.
func skip(s []byte, offset int, belongs func(byte) bool) int {
	for offset < len(s) && belongs(s[offset]) {
		offset++
	}
	return offset
}

// skipEscaped is skip, but all escaped bytes belong.
func skipEscaped(s []byte, offset int, belongs func(byte) bool) int {
	for offset < len(s) {
		switch {
		case beginsWithEscape(s[offset:]):
			offset += 2
		case belongs(s[offset]):
			offset++
		default:
			return offset
		}
	}
	return offset
}

// unescape returns a copy of s without the backslashes that escape.
func unescape(c Counter, s []byte) []byte {
	plain := newText(c, len(s))
	for ; len(s) > 0; s = s[1:] {
		if beginsWithEscape(s) {
			s = s[1:]
		}
		plain = append(plain, s[0])
	}
	return plain
}

// A backslash escapes only ASCII signs and white space. Before anything else, it is an ordinary byte.
func beginsWithEscape(s []byte) bool {
	if len(s) < 2 || s[0] != '\\' {
		return false
	}
	return isSpace(s[1]) || '!' <= s[1] && s[1] <= '~' && !isLetter(s[1]) && !isDigit(s[1])
}

func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isLetter(c byte) bool { return 'a' <= lowerASCII(c) && lowerASCII(c) <= 'z' }

func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' }

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + ('a' - 'A')
	}
	return c
}

func appendLowerASCII(dst, s []byte) []byte {
	for _, c := range s {
		dst = append(dst, lowerASCII(c))
	}
	return dst
}

// keyword returns the name of a function, a reducer or an option in lower case. It cuts off a long text, which is
// no keyword anyway.
func keyword(s []byte) string { return string(appendLowerASCII(nil, excerpt(s))) }
