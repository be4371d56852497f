package resp

// CutReply divides encoded replies after the first one, without decoding it. If that one is not complete, first
// is all of b. CutReply does not check the format, but any input is safe.
func CutReply(b []byte) (first, rest []byte, complete bool) {
	n, complete := replyLen(b)
	return b[:n], b[n:], complete
}

// replyLen returns the length of the first reply in b, and whether b has all of it. If not, the length
// is that of b.
func replyLen(b []byte) (int, bool) {
	at, open := 0, 1
	for ; open > 0 && at < len(b); open-- {
		begin := at
		for at < len(b) && b[at] != '\n' { // most lines are too short for bytes.IndexByte
			at++
		}
		at++
		if at > len(b) {
			return len(b), false
		}
		line := b[begin:at]
		switch line[0] {
		case '$', '=', '!':
			if n := lineNumber(line); n >= 0 {
				at += n + 2
			}
		case '*', '~', '>':
			open += max(lineNumber(line), 0)
		case '%', '|':
			open += 2 * max(lineNumber(line), 0)
			if line[0] == '|' {
				open++ // the reply follows its attribute
			}
		}
	}
	return min(at, len(b)), open == 0 && at <= len(b)
}

// lineNumber reads the number in a head such as "*3\r\n". It returns -1 for a null.
func lineNumber(line []byte) int {
	const most = 1 << 40 // no reply is longer
	n := 0
	for _, c := range line[1:] {
		if c < '0' || c > '9' {
			if c == '-' {
				return -1
			}
			break
		}
		n = min(n*10+int(c-'0'), most)
	}
	return n
}
