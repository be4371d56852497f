package resp

import (
	"bytes"
	"encoding/hex"
	"strings"
)

// inline finds a command that is a line of words separated by spaces. size is the length of the
// line with its end, or 0 if the line is not complete. A line without words adds no spans.
func (g *Guard) inline(b []byte, spans []span) (_ []span, size int, err error) {
	if b[0] == tlsHandshake {
		return spans, 0, &CrossProtocolError{Line: "TLS handshake"}
	}
	end, err := g.lineEnd(b, '\n', ErrInlineTooLong)
	if end < 0 || err != nil {
		return spans, 0, err
	}
	line := bytes.TrimSuffix(b[:end], []byte("\r"))
	// Redis searches for the line feed with strchr, which stops at a NUL. So Redis reads on until
	// the line is too long. Here the client gets the same error immediately.
	if bytes.IndexByte(line, 0) >= 0 {
		return spans, 0, &ProtocolError{Text: ErrInlineTooLong}
	}
	count, err := g.checkWords(line)
	if err != nil {
		return spans, 0, err
	}
	if count > freeWords {
		if err := g.reserve(len(line), 1, count); err != nil {
			return spans, 0, err
		}
	}
	// Decoded words are never longer than the line, so they can overwrite it in the buffer.
	if missing := len(spans) + count - cap(spans); missing > 0 {
		spans = append(make([]span, 0, cap(spans)+max(missing, cap(spans))), spans...)
	}
	at := 0
	EachWord(line, func(word []byte) bool {
		spans = append(spans, span{at, len(word)})
		at += copy(b[at:], word)
		return true
	})
	g.scanned = 0
	return spans, end + 1, nil
}

// freeWords is how many words a line may have without a call of Reserve.
const freeWords = 64

// checkWords counts the words of a line. It keeps no list of them, because a word takes only two bytes of the line.
func (g *Guard) checkWords(line []byte) (count int, err error) {
	first := make([][]byte, 0, 4) // enough for isOtherProtocol
	ok := EachWord(line, func(word []byte) bool {
		if count < cap(first) {
			first = append(first, word)
		}
		count++
		return count <= g.limits.MaxArgs
	})
	switch {
	case !ok:
		return 0, &ProtocolError{Text: ErrUnbalancedQuotes}
	case isOtherProtocol(first):
		return 0, &CrossProtocolError{Line: string(line[:min(len(line), quotedBytes)])}
	}
	return count, g.checkCount(int64(count))
}

// tlsHandshake is the first byte of a TLS connection. A line feed may never follow it.
const tlsHandshake = 0x16

// isOtherProtocol recognises the first line of HTTP, SMTP and the proxy protocol. It also
// recognises "Host:", like Redis, because the first line of an HTTP request may have passed as an
// unknown command.
func isOtherProtocol(words [][]byte) bool {
	if len(words) == 0 {
		return false
	}
	for _, name := range []string{"post", "host:", "ehlo", "helo", "proxy"} {
		if bytes.EqualFold(words[0], []byte(name)) {
			return true
		}
	}
	return len(words) == 3 && bytes.HasPrefix(words[1], []byte("/")) && bytes.HasPrefix(words[2], []byte("HTTP/"))
}

// SplitWords splits a line into words, like redis-cli and Redis's inline commands.
// Spaces separate words. Double quotes allow the escapes \n \r \t \b \a \xHH, and a backslash
// before any other byte. Single quotes allow only \'. A space or the end of the line must follow a
// closing quote. ok is false if the quotes are wrong.
func SplitWords(line []byte) (words [][]byte, ok bool) {
	ok = EachWord(line, func(word []byte) bool {
		words = append(words, word)
		return true
	})
	if !ok {
		return nil, false
	}
	return words, true
}

// EachWord visits the words of SplitWords until visit returns false, or until a quote is wrong.
func EachWord(line []byte, visit func(word []byte) bool) (ok bool) {
	for rest := line; ; {
		rest = bytes.TrimLeft(rest, " \t\n\v\f\r")
		if len(rest) == 0 {
			return true
		}
		// A word without quotes is not copied.
		end := bytes.IndexAny(rest, " \t\n\r\"'")
		if end < 0 {
			end = len(rest)
		}
		word := rest[:end:end]
		if end < len(rest) && (rest[end] == '"' || rest[end] == '\'') {
			// The word ends at its first closing quote.
			var n int
			if word, n, ok = appendQuoted(word, rest[end+1:], rest[end]); !ok {
				return false
			}
			end += 1 + n
		}
		if !visit(word) {
			return true
		}
		rest = rest[end:]
	}
}

// appendQuoted decodes b up to its closing quote. n is the number of decoded bytes, including the
// quote.
func appendQuoted(dst, b []byte, quote byte) (_ []byte, n int, ok bool) {
	for i := 0; i < len(b); i++ {
		c := b[i]
		switch {
		case c == quote:
			return dst, i + 1, i+1 == len(b) || isSpace(b[i+1])
		case c == '\\' && quote == '\'' && i+1 < len(b) && b[i+1] == '\'':
			c = '\''
			i++
		case c == '\\' && quote == '"' && i+1 < len(b):
			c, n = unescape(b[i+1:])
			i += n
		}
		dst = append(dst, c)
	}
	return dst, 0, false
}

func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }

// unescape decodes the first n bytes of b, which follows a backslash.
func unescape(b []byte) (c byte, n int) {
	if len(b) >= len("xHH") && b[0] == 'x' {
		var decoded [1]byte
		if _, err := hex.Decode(decoded[:], b[1:3]); err == nil {
			return decoded[0], len("xHH")
		}
	}
	if i := strings.IndexByte("nrtba", b[0]); i >= 0 {
		return "\n\r\t\b\a"[i], 1
	}
	return b[0], 1
}
