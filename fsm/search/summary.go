package search

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
	"unicode/utf8"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// Clients compare summaries byte by byte, so this file cuts where Redis does.

// wordBytes is what a word of LEN is taken to have.
const wordBytes = 6

// markedText is a value with the places of the words that match the query.
type markedText struct {
	Call
	text    []byte
	inWord  []bool // for each byte
	matches []match
}

type match struct {
	text.Span
	position  int // among the words that are no stop words
	queryWord int
}

// newMarkedText takes nil for a value of no field.
func newMarkedText(h *hit, f *schema.Field, value []byte) *markedText {
	const bytesPerStep, matchBytes = 8, 32
	h.Count(len(value) / bytesPerStep)
	h.Allocate(2 * len(value))
	t := &markedText{Call: h.Call, text: value, inWord: make([]bool, len(value))}
	queryWordOf := func([]byte) int { return -1 }
	if f != nil {
		queryWordOf = h.found.QueryWords(h.id, f)
	}
	position := 0
	for span, word := range h.definition.WordRule.Spans(value) {
		for i := span.From; i < span.To; i++ {
			t.inWord[i] = true
		}
		if h.definition.IsStopWord(word) {
			continue
		}
		position++
		if number := queryWordOf(word); number >= 0 {
			t.matches = append(datatype.Grow(h, t.matches, 1, matchBytes), match{span, position, number})
		}
	}
	return t
}

// in returns the text in a style.
func (t *markedText) in(s style) []byte {
	switch {
	case len(t.matches) == 0 && s.tags == nil:
		return t.beginning(s.summary)
	case len(t.matches) == 0:
		return t.text
	case s.summary == nil:
		return t.appendMarked(nil, text.Span{To: len(t.text)}, t.matches, s.tags)
	}
	var result []byte
	fragments := t.bestFragments(s.summary.fragments)
	for i, f := range fragments {
		limit := text.Span{To: len(t.text) - 1}
		if i > 0 {
			limit.From = fragments[i-1].To
		}
		if i+1 < len(fragments) {
			limit.To = fragments[i+1].From
		}
		start := len(result)
		result = t.appendMarked(result, t.withContext(f, limit, s.summary.words), f.matches, cmp.Or(s.tags, &tags{}))
		result = t.append(result[:start+len(squeezed(result[start:]))], s.summary.separator)
	}
	return result
}

func (t *markedText) append(dst, part []byte) []byte {
	t.Count(1 + len(part)/64)
	return append(datatype.Grow(t, dst, len(part), 1), part...)
}

// appendMarked appends a part of the text. Matches that touch or overlap, as pairs of characters do, share their tags.
func (t *markedText) appendMarked(dst []byte, part text.Span, matches []match, tags *tags) []byte {
	for len(matches) > 0 {
		marked := matches[0].Span
		for ; len(matches) > 0 && matches[0].From <= marked.To; matches = matches[1:] {
			marked.To = max(marked.To, matches[0].To)
		}
		dst = t.append(t.append(dst, t.text[part.From:marked.From]), tags.open)
		dst = t.append(t.append(dst, t.text[marked.From:marked.To]), tags.close)
		part.From = marked.To
	}
	return t.append(dst, t.text[part.From:part.To])
}

// fragment is a part of a text that begins and ends with a match.
type fragment struct {
	text.Span
	matches    []match
	queryWords int // how many different ones it has
}

// bestFragments returns those with the most words of the query, in the order of the text.
func (t *markedText) bestFragments(most int) (all []fragment) {
	const maxDistance, fragmentBytes = 8, 48
	lastFragmentOf := map[int]int{} // by the word of the query; it counts from 1
	for i, m := range t.matches {
		if i == 0 || m.position-t.matches[i-1].position > maxDistance {
			all = append(datatype.Grow(t, all, 1, fragmentBytes), fragment{Span: m.Span, matches: t.matches[i:i]})
		}
		f := &all[len(all)-1]
		f.To, f.matches = max(f.To, m.To), f.matches[:len(f.matches)+1]
		if lastFragmentOf[m.queryWord] != len(all) {
			lastFragmentOf[m.queryWord] = len(all)
			f.queryWords++
		}
	}
	t.Count(len(all) * bits.Len(uint(len(all))))
	slices.SortStableFunc(all, func(a, b fragment) int { return cmp.Compare(b.queryWords, a.queryWords) })
	all = all[:min(most, len(all))]
	slices.SortFunc(all, func(a, b fragment) int { return cmp.Compare(a.From, b.From) })
	return all
}

// withContext adds whole words at both sides, so that a fragment has about so many that do not match. The limit has the
// first and the last byte that it may look at.
func (t *markedText) withContext(f fragment, limit text.Span, words int) text.Span {
	words -= f.matches[len(f.matches)-1].position - f.matches[0].position + 1 - len(f.matches)
	if words <= 0 {
		return f.Span
	}
	reach := words / 2 * wordBytes
	from, last := max(f.From-reach, limit.From), min(f.To+reach, limit.To)
	for _, isInWord := range []bool{true, false} { // drop a word that may be cut, and then the separators
		for from < f.From && t.inWord[from] == isInWord {
			from++
		}
		for last > f.To && t.inWord[last] == isInWord {
			last--
		}
	}
	return text.Span{From: from, To: t.endOfCharacter(last + 1)}
}

// endOfCharacter moves an end forward until it cuts no character.
func (t *markedText) endOfCharacter(end int) int {
	for last := end + utf8.UTFMax - 1; end < min(last, len(t.text)) && !utf8.RuneStart(t.text[end]); {
		end++
	}
	return end
}

// beginning is the summary of a text without a match. It ends before the last word that it reaches, unless that is the
// only one.
func (t *markedText) beginning(s *summary) []byte {
	words := min(s.words, len(t.text))*min(s.fragments, len(t.text)) + 1
	reach := t.endOfCharacter(min(min(words, len(t.text))*wordBytes, len(t.text)))
	end := reach
	for end > 0 && t.inWord[end-1] {
		end--
	}
	return bytes.TrimRight(squeezed(t.append(nil, t.text[:cmp.Or(end, reach)])), " ")
}

// squeezed replaces each run of white space by one space, in place.
func squeezed(b []byte) []byte {
	result := b[:0]
	for _, c := range b {
		if '\t' <= c && c <= '\r' {
			c = ' '
		}
		if c != ' ' || len(result) == 0 || result[len(result)-1] != ' ' {
			result = append(result, c)
		}
	}
	return result
}
