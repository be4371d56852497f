package glob

import (
	"bytes"
)

// Match reports whether s matches a pattern of KEYS and SCAN, exactly as in Redis: * ? [a-c]
// [^x], and \ before a literal character. This includes Redis's special cases: a class that is
// not closed ends with the pattern, ranges compare bytes as signed numbers, and the empty
// string matches only the empty pattern.
//
// Every part of a pattern except * matches exactly one byte. Therefore, after a mismatch, it is
// enough to extend the last *, never an earlier one. This takes at most len(pattern)×len(s)
// steps. Trying all combinations would take exponential time.
// With only one *, the time is linear.
func Match(pattern, s []byte) bool { return match(pattern, s, func(int) {}) }

func match(pattern, s []byte, count func(comparisons int)) bool {
	if len(s) > 0 && bytes.Count(pattern, []byte("*")) == 1 {
		count(len(pattern))
		return matchOneStar(pattern, s)
	}
	return MatchCounting(pattern, s, count)
}

// matchOneStar gives the * all bytes that the parts after it do not need.
func matchOneStar(pattern, s []byte) bool {
	for len(pattern) > 0 {
		if pattern[0] == '*' {
			pattern = pattern[1:]
			s = s[max(0, len(s)-countParts(pattern)):]
			continue
		}
		if len(s) == 0 {
			return false
		}
		n, ok := matchOne(pattern, s[0])
		if !ok {
			return false
		}
		pattern, s = pattern[n:], s[1:]
	}
	return len(s) == 0
}

func countParts(pattern []byte) (parts int) {
	for ; len(pattern) > 0; parts++ {
		n, _ := matchOne(pattern, 0)
		pattern = pattern[n:]
	}
	return parts
}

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
	return !m.HasStopped && match(pattern, s, m.count)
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
	p, i, compared := 0, 0, 0
	star, retry := -1, 0 // position after the last *, and the next position in s to try
	for i < len(s) {
		if p < len(pattern) && pattern[p] == '*' {
			p++
			star, retry = p, i
			continue
		}
		if p < len(pattern) {
			n, ok := matchOne(pattern[p:], s[i])
			compared += n
			if compared >= together {
				count(compared)
				compared = 0
			}
			if ok {
				p, i = p+n, i+1
				continue
			}
		}
		if star < 0 {
			return false
		}
		if star == len(pattern) {
			return true
		}
		retry++
		p, i = star, retry
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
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
