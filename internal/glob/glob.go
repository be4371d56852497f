package glob

// Match reports whether s matches a pattern of KEYS and SCAN, exactly as in Redis: * ? [a-c]
// [^x], and \ before a literal character. This includes Redis's special cases: a class that is
// not closed ends with the pattern, ranges compare bytes as signed numbers, and the empty
// string matches only the empty pattern.
//
// Every part of a pattern except * matches exactly one byte. So the run of parts before the first * must match the
// beginning of s, and the run after the last * its end. For each run between them, its first match is as good as any
// other. This takes at most len(pattern)×len(s) steps, and linear time with only one *. Trying all combinations would
// take exponential time.
func Match(pattern, s []byte) bool { return MatchCounting(pattern, s, func(int) {}) }

// Matcher is Match for work that can take minutes. It asks MustStop every few milliseconds.
type Matcher struct {
	MustStop   func() bool // nil: it never stops
	HasStopped bool        // since then nothing matches
	unpolled   int         // comparisons
}

// Match reports whether s matches the pattern.
func (m *Matcher) Match(pattern, s []byte) bool {
	defer func() {
		if m.HasStopped {
			_ = recover()
		}
	}()
	return !m.HasStopped && MatchCounting(pattern, s, m.count)
}

func (m *Matcher) count(comparisons int) {
	const comparisonsPerPoll = 1 << 20
	m.unpolled += comparisons
	if m.unpolled >= comparisonsPerPoll && m.MustStop != nil {
		m.unpolled, m.HasStopped = 0, m.MustStop()
	}
	if m.HasStopped {
		panic("glob: stopped")
	}
}

// MatchCounting is Match. From time to time it passes the number of new comparisons to count,
// which may panic to end the work.
func MatchCounting(pattern, s []byte, count func(comparisons int)) bool {
	const together = 256
	count(len(pattern))
	if len(s) == 0 {
		return len(pattern) == 0
	}
	read, parts, ok := matchRun(pattern, s)
	if !ok {
		return false
	}
	for compared := 0; read < len(pattern); {
		pattern, s = pattern[read+len("*"):], s[parts:]
		read, parts = measureRun(pattern)
		if read == len(pattern) {
			s = s[max(0, len(s)-parts):]
		}
		for ; ; s = s[1:] {
			if len(s) < parts {
				return false
			}
			tried, _, ok := matchRun(pattern, s)
			if ok {
				break
			}
			compared += tried
			if compared >= together {
				count(compared)
				compared = 0
			}
		}
	}
	return parts == len(s)
}

// measureRun returns the length and the number of the parts before the first *.
func measureRun(pattern []byte) (length, parts int) {
	for ; length < len(pattern) && pattern[length] != '*'; parts++ {
		n, _ := matchOne(pattern[length:], 0)
		length += n
	}
	return length, parts
}

// matchRun matches the parts before the first * with the beginning of s. It returns how much of both it has read.
func matchRun(pattern, s []byte) (read, parts int, ok bool) {
	for ok = true; ok && read < len(pattern) && pattern[read] != '*'; parts++ {
		if parts == len(s) {
			return read, parts, false
		}
		n := 1
		if c := pattern[read]; c != s[parts] || c == '[' || c == '\\' { // most parts are the byte itself
			n, ok = matchOne(pattern[read:], s[parts])
		}
		read += n
	}
	return read, parts, ok
}

// matchOne matches c with the first part of a pattern, which must not be *. It returns the
// length of that part.
func matchOne(pattern []byte, c byte) (n int, ok bool) {
	switch pattern[0] {
	case '?':
		return 1, true
	case '[':
		return matchClass(pattern, c)
	case '\\':
		if len(pattern) > 1 {
			return 2, pattern[1] == c
		}
	}
	return 1, pattern[0] == c
}

// matchClass is matchOne for patterns that begin with [.
func matchClass(pattern []byte, c byte) (n int, ok bool) {
	n = 1
	not := n < len(pattern) && pattern[n] == '^'
	if not {
		n++
	}
	for {
		rest := pattern[n:]
		switch {
		case len(rest) == 0:
			return n, ok != not
		case rest[0] == '\\' && len(rest) > 1:
			ok = ok || rest[1] == c
			n += 2
		case rest[0] == ']':
			return n + 1, ok != not
		case len(rest) > 2 && rest[1] == '-':
			low, high := int8(rest[0]), int8(rest[2])
			ok = ok || min(low, high) <= int8(c) && int8(c) <= max(low, high)
			n += 3
		default:
			ok = ok || rest[0] == c
			n++
		}
	}
}
