package pattern

import "strings"

// rest calls match recursively for the rest of the pattern, and bounds the depth.
func (m *Matcher) rest(s, p int) int {
	if m.depth == maxDepth {
		return m.fail(errPatternTooNested)
	}
	m.depth++
	end := m.match(s, p)
	m.depth--
	return end
}

// match returns the end of the match if the pattern from p on matches the text at s, or -1.
func (m *Matcher) match(s, p int) int {
	for s >= 0 {
		m.step(1)
		if p == len(m.pattern) {
			return s
		}
		switch m.pattern[p] {
		case '(':
			if m.patternAt(p+1) == ')' {
				return m.startCapture(s, p+2, position)
			}
			return m.startCapture(s, p+1, unfinished)
		case ')':
			return m.endCapture(s, p+1)
		case '$':
			if p+1 == len(m.pattern) {
				if s == len(m.text) {
					return s
				}
				return -1
			}
		case escape:
			next := m.patternAt(p + 1)
			if isDigit(next) {
				s, p = m.again(s, next), p+2
				continue
			}
			switch next {
			case 'b':
				s, p = m.balanced(s, p+2), p+4
				continue
			case 'f':
				s, p = m.frontier(s, p+2)
				continue
			}
		}
		var isDone bool
		s, p, isDone = m.item(s, p)
		if isDone {
			return s
		}
	}
	return -1
}

// item matches a character, class or set, with an optional ?, *, + or - after it. If isDone is
// false, the match continues at nextS and nextP.
func (m *Matcher) item(s, p int) (nextS, nextP int, isDone bool) {
	end := m.itemEnd(p)
	if end < 0 {
		return -1, 0, true
	}
	item := m.pattern[p:end]
	m.step(len(item))
	isMatch := s < len(m.text) && matchItem(m.text[s], item)
	switch m.patternAt(end) {
	case '?':
		if isMatch {
			if to := m.rest(s+1, end+1); to >= 0 || m.failure != nil {
				return to, 0, true
			}
		}
		return s, end + 1, false
	case '*':
		return m.longest(s, item, end+1), 0, true
	case '+':
		if !isMatch {
			return -1, 0, true
		}
		return m.longest(s+1, item, end+1), 0, true
	case '-':
		return m.shortest(s, item, end+1), 0, true
	}
	if !isMatch {
		return -1, 0, true
	}
	return s + 1, end, false
}

// itemEnd returns the end of the item that begins at p, or -1 after an error.
func (m *Matcher) itemEnd(p int) int {
	switch m.pattern[p] {
	case escape:
		if p+1 == len(m.pattern) {
			return m.fail(errEndsWithEscape)
		}
		return p + 2
	case '[':
		first := p + 1
		if m.patternAt(first) == '^' {
			first++
		}
		for p = first; p < len(m.pattern); p++ {
			switch {
			case m.pattern[p] == ']' && p > first:
				return p + 1
			case m.pattern[p] == escape:
				p++
			}
		}
		return m.fail(errMissingBracket)
	}
	return p + 1
}

func (m *Matcher) longest(s int, item string, p int) int {
	to := s
	for to < len(m.text) && matchItem(m.text[to], item) {
		m.step(len(item))
		to++
	}
	for ; to >= s; to-- {
		if end := m.rest(to, p); end >= 0 || m.failure != nil {
			return end
		}
	}
	return -1
}

func (m *Matcher) shortest(s int, item string, p int) int {
	for {
		if end := m.rest(s, p); end >= 0 || m.failure != nil {
			return end
		}
		m.step(len(item))
		if s == len(m.text) || !matchItem(m.text[s], item) {
			return -1
		}
		s++
	}
}

func (m *Matcher) startCapture(s, p, length int) int {
	if m.level == maxCaptures {
		return m.fail(errTooManyCaptures)
	}
	m.captures[m.level] = capture{s, length}
	m.level++
	end := m.rest(s, p)
	if end < 0 {
		m.level--
	}
	return end
}

func (m *Matcher) endCapture(s, p int) int {
	i := m.level - 1
	for i >= 0 && m.captures[i].length != unfinished {
		i--
	}
	if i < 0 {
		return m.fail(errCapture)
	}
	m.captures[i].length = s - m.captures[i].start
	end := m.rest(s, p)
	if end < 0 {
		m.captures[i].length = unfinished
	}
	return end
}

// again implements %1 to %9: it matches the text of an earlier capture.
func (m *Matcher) again(s int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= m.level || m.captures[i].length == unfinished {
		return m.fail(errCaptureIndex)
	}
	c := m.captures[i]
	if c.length == position { // C treats its length as longer than every text
		return -1
	}
	m.step(c.length)
	if !strings.HasPrefix(m.text[s:], m.text[c.start:c.start+c.length]) {
		return -1
	}
	return s + c.length
}

// balanced implements %bxy: it matches from an x to the corresponding y.
func (m *Matcher) balanced(s, p int) int {
	if p+1 >= len(m.pattern) {
		return m.fail(errUnbalanced)
	}
	open, closing := m.pattern[p], m.pattern[p+1]
	if s == len(m.text) || m.text[s] != open {
		return -1
	}
	nested := 1
	for i := s + 1; i < len(m.text); i++ {
		m.step(1)
		switch m.text[i] {
		case closing:
			nested--
			if nested == 0 {
				return i + 1
			}
		case open:
			nested++
		}
	}
	return -1
}

// frontier implements %f[set]: it matches between a character that is not in the set and one
// that is. The text is treated as if zero bytes surrounded it.
func (m *Matcher) frontier(s, p int) (nextS, nextP int) {
	if m.patternAt(p) != '[' {
		return m.fail(errFrontier), p
	}
	end := m.itemEnd(p)
	if end < 0 {
		return -1, p
	}
	m.step(end - p)
	before, behind := byte(0), byte(0)
	if s > 0 {
		before = m.text[s-1]
	}
	if s < len(m.text) {
		behind = m.text[s]
	}
	if set := m.pattern[p:end]; matchSet(before, set) || !matchSet(behind, set) {
		return -1, p
	}
	return s, end
}
