package fsm

import (
	"bytes"
	"encoding/binary"
	"sort"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// rangeBy is the property of members that defines a range.
type rangeBy int

const (
	byAny rangeBy = iota // BYSCORE or BYLEX decides; the default is byRank
	byRank
	byScore
	byLex
)

// span is the part of a sorted set between two ends.
type span interface {
	// find returns the positions of the beginning and the end of the span. It omits the first
	// skip items. In reverse, the span begins with the last item, and positions count from
	// there.
	find(items *keyspace.Items, reverse bool, skip int) (from, to int)
}

// parseSpan reads the ends of a span. The lower end comes first, except for ranks in reverse.
func (c *call) parseSpan(by rangeBy, low, high []byte) span {
	switch by {
	case byScore:
		scores := scoreSpan{c.parseScoreEnd(low, false), c.parseScoreEnd(high, true)}
		c.refuseIf(scores.low == nil || scores.high == nil, resp.ErrMinMaxNotFloat)
		return scores
	case byLex:
		return lexSpan{c.parseLexEnd(low), c.parseLexEnd(high)}
	}
	return rankSpan{c.parseIndexRange(low, high)}
}

type rankSpan struct{ indexRange }

func (s rankSpan) find(items *keyspace.Items, _ bool, _ int) (from, to int) { return s.of(items.Len()) }

// scoreSpan contains the keys between which the items are, in the format of Items.Rank.
type scoreSpan struct{ low, high []byte }

// parseScoreEnd reads a score. A "(" before it excludes the score. For an invalid score it returns
// nil and does not refuse, because the work for the other end counts, too.
func (c *call) parseScoreEnd(b []byte, isHigh bool) (key []byte) {
	b, excluded := bytes.CutPrefix(b, []byte("("))
	c.countNumber(b)
	score, ok := parseLooseDouble(b)
	if !ok {
		return nil
	}
	key = keyspace.AppendScore(nil, score)
	if excluded != isHigh { // the end is after all items with this score
		binary.BigEndian.PutUint64(key, binary.BigEndian.Uint64(key)+1)
	}
	return key
}

func (s scoreSpan) find(items *keyspace.Items, reverse bool, skip int) (from, to int) {
	from, to = items.Rank(s.low), items.Rank(s.high)
	if reverse {
		from, to = items.Len()-to, items.Len()-from
	}
	return min(from+skip, to), to
}

// lexSpan is for a set in which all scores are equal, so the members are in alphabetical order.
type lexSpan struct{ low, high lexEnd }

type lexEnd struct {
	member   []byte
	excluded bool
	infinite int // -1: before all members; 1: after all members
}

func (c *call) parseLexEnd(b []byte) lexEnd {
	if len(b) > 0 && (b[0] == '(' || b[0] == '[') {
		return lexEnd{member: b[1:], excluded: b[0] == '('}
	}
	sign, _, _ := bytes.Cut(b, []byte{0}) // Redis reads it as a C string
	return lexEnd{infinite: [...]int{-1, 1}[c.oneOf(sign, resp.ErrMinMaxNotLex, "-", "+")]}
}

// compare returns -1 if a member is before the end, 1 if it is after the end, and 0 otherwise.
func (e *lexEnd) compare(member []byte) int {
	if e.infinite != 0 {
		return -e.infinite
	}
	return bytes.Compare(member, e.member)
}

func (s *lexSpan) fromLow(member []byte) bool {
	order := s.low.compare(member)
	return order > 0 || order == 0 && !s.low.excluded
}

func (s *lexSpan) toHigh(member []byte) bool {
	order := s.high.compare(member)
	return order < 0 || order == 0 && !s.high.excluded
}

// find must give Redis's reply even if the scores differ. The result is undefined in the
// documentation, but Redis examines the items of small sets one by one.
func (s lexSpan) find(items *keyspace.Items, reverse bool, skip int) (from, to int) {
	n := items.Len()
	begun, goesOn := s.fromLow, s.toHigh
	if reverse {
		begun, goesOn = goesOn, begun
	}
	member := func(i int) []byte {
		if reverse {
			i = n - 1 - i
		}
		r := items.At(i)
		return memberOf(&r)
	}
	const small = 128
	search := sort.Search
	if n <= small {
		search = firstOf
	}
	if n == 0 || !begun(member(n-1)) || !goesOn(member(0)) {
		return 0, 0
	}
	from = search(n, func(i int) bool { return begun(member(i)) })
	if !goesOn(member(from)) {
		return 0, 0
	}
	from = min(from+skip, n)
	return from, from + search(n-from, func(i int) bool { return !goesOn(member(from + i)) })
}

// firstOf is like sort.Search, but also works if the items are not sorted.
func firstOf(n int, is func(i int) bool) int {
	for i := range n {
		if is(i) {
			return i
		}
	}
	return n
}
