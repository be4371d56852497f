package pattern

import (
	"errors"
	"strings"
)

// The errors of a pattern, with the texts of Lua.
var (
	errCaptureIndex     = errors.New("invalid capture index")
	errCapture          = errors.New("invalid pattern capture")
	errUnfinished       = errors.New("unfinished capture")
	errTooManyCaptures  = errors.New("too many captures")
	errEndsWithEscape   = errors.New("malformed pattern (ends with '%')")
	errMissingBracket   = errors.New("malformed pattern (missing ']')")
	errUnbalanced       = errors.New("unbalanced pattern")
	errFrontier         = errors.New("missing '[' after '%f' in pattern")
	errPatternTooNested = errors.New("pattern too complex")
)

const (
	maxCaptures = 32
	// maxDepth bounds the recursion. Each item with a choice (a?, a*, a-, captures) takes one
	// level until the rest of the pattern is matched.
	maxDepth = 1000
	// stepsAtOnce is the number of steps that are charged together.
	stepsAtOnce = 1000

	unfinished = -1
	position   = -2
)

// Matcher searches for a pattern in a text.
type Matcher struct {
	text    string
	pattern string
	// Anchored patterns begin with ^: they match only at the start of the search.
	Anchored bool

	first   int // the first character of every match, or -1 if it can vary
	budget  Budget
	steps   int
	depth   int
	failure error

	captures [maxCaptures]capture
	level    int // the number of captures, finished or not
}

type capture struct{ start, length int }

// Budget is charged for the steps of a Matcher while it works. It can end the match with a
// panic.
type Budget interface{ Charge(instructions int) }

// New returns a Matcher.
func New(text, pattern string, budget Budget) Matcher {
	pattern, _, _ = strings.Cut(pattern, "\x00") // C ends the text here
	pattern, isAnchored := strings.CutPrefix(pattern, "^")
	return Matcher{text: text, pattern: pattern, Anchored: isAnchored, first: firstCharacter(pattern), budget: budget}
}

// firstCharacter returns the first character of every match, or -1 if there are several
// possible ones.
func firstCharacter(pattern string) int {
	if pattern == "" || strings.IndexByte("^$*+?.([%-)", pattern[0]) >= 0 ||
		len(pattern) > 1 && strings.IndexByte("*?-", pattern[1]) >= 0 {
		return -1
	}
	return int(pattern[0])
}

// Skip returns the first position from start on at which a match may begin. It can be the end
// of the text.
func (m *Matcher) Skip(start int) int {
	if m.first < 0 || m.Anchored {
		return start
	}
	n := strings.IndexByte(m.text[start:], byte(m.first))
	if n < 0 {
		n = len(m.text) - start
	}
	m.step(n / 8)
	return start + n
}

// IsPlain reports whether no character of the pattern has a special meaning.
func IsPlain(pattern string) bool {
	pattern, _, _ = strings.Cut(pattern, "\x00")
	return !strings.ContainsAny(pattern, "^$*+?.([%-")
}

// Match returns the end of the match that begins at start, or -1.
func (m *Matcher) Match(start int) (end int, err error) {
	m.level, m.depth, m.failure = 0, 0, nil
	end = m.match(start, 0)
	if m.failure != nil {
		return -1, m.failure
	}
	return end, nil
}

// Find returns the first match that begins at start or later. Its start is -1 if there is none.
func (m *Matcher) Find(start int) (from, to int, err error) {
	for ; start <= len(m.text); start++ {
		start = m.Skip(start)
		if end, err := m.Match(start); end >= 0 || err != nil {
			return start, end, err
		}
		if m.Anchored {
			break
		}
	}
	return -1, -1, nil
}

// Done charges for the steps that were not charged yet.
func (m *Matcher) Done() {
	const stepsPerInstruction = 4
	steps := m.steps
	m.steps = 0
	m.budget.Charge(1 + steps/stepsPerInstruction)
}

// Captures returns the number of captures of the last match.
func (m *Matcher) Captures() int { return m.level }

// Capture returns a capture of the last match, counted from 0: its text, or, for (), its
// position in the text, counted from 1. start and end are the bounds of the match. If the
// pattern has no captures, the match itself is capture 0.
func (m *Matcher) Capture(i, start, end int) (text string, at int, err error) {
	if i >= m.level {
		if i > 0 {
			return "", 0, errCaptureIndex
		}
		return m.text[start:end], 0, nil
	}
	switch c := m.captures[i]; c.length {
	case unfinished:
		return "", 0, errUnfinished
	case position:
		return "", c.start + 1, nil
	default:
		return m.text[c.start : c.start+c.length], 0, nil
	}
}

func (m *Matcher) step(n int) {
	m.steps += n
	if m.steps >= stepsAtOnce {
		m.Done()
	}
}

func (m *Matcher) fail(err error) int {
	if m.failure == nil {
		m.failure = err
	}
	return -1
}

// patternAt returns the character at p, or 0 after the end.
func (m *Matcher) patternAt(p int) byte {
	if p < len(m.pattern) {
		return m.pattern[p]
	}
	return 0
}
