package suggest

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"unicode/utf8"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/text"
)

// The first byte of the name of an item.
const (
	boundsItem     = 'b'
	headItem       = 'h'
	suggestionItem = 's'
)

const (
	maxScanned = 32 // so many suggestions are read instead of their bounds
	scoreBytes = 4

	// The limits of Redis for a string.
	maxStringBytes      = 512
	maxStringCharacters = 255
)

func nameOf(item byte, path []byte) []byte { return slices.Concat([]byte{item}, path) }

// fits reports whether Redis would store a string.
func fits(s []byte) bool {
	return len(s) > 0 && len(s) <= maxStringBytes && utf8.RuneCount(s) <= maxStringCharacters
}

// pathOf takes a string without a zero byte.
func pathOf(s []byte) []byte {
	lower := text.AppendLower(nil, s)
	if bytes.Equal(lower, s) {
		return append(lower, 0)
	}
	return append(append(lower, 0), s...)
}

// suggestion refers to the bytes of its item.
type suggestion struct {
	path    []byte
	score   float32
	payload []byte
}

func floatAt(b []byte) float32 { return math.Float32frombits(binary.LittleEndian.Uint32(b)) }

func appendFloat(dst []byte, f float32) []byte {
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(f))
}

func suggestionOf(path, value []byte) suggestion {
	return suggestion{path, floatAt(value), value[scoreBytes:]}
}

func (s suggestion) text() []byte {
	lower, own, _ := bytes.Cut(s.path, []byte{0})
	if len(own) > 0 {
		return own
	}
	return lower
}

// bounds describe some suggestions.
type bounds struct {
	score             float32
	density           float32 // the highest score/√(1 + characters); the best score may be that of a long string
	shortest, longest uint8
}

// noBounds are those of no suggestion.
func noBounds() bounds { return bounds{float32(math.Inf(-1)), float32(math.Inf(-1)), math.MaxUint8, 0} }

func (s suggestion) bounds() bounds {
	length := uint8(utf8.RuneCount(s.text()))
	return bounds{s.score, float32(float64(s.score) / math.Sqrt(1+float64(length))), length, length}
}

func (b bounds) with(other bounds) bounds {
	return bounds{
		max(b.score, other.score), max(b.density, other.density),
		min(b.shortest, other.shortest), max(b.longest, other.longest),
	}
}

// touches reports whether a part may be the only reason for one of the bounds.
func (b bounds) touches(part bounds) bool {
	return b.score == part.score || b.density == part.density ||
		b.shortest == part.shortest || b.longest == part.longest
}

// trie reads a value. Its results are valid until the value changes.
type trie struct{ datatype.Value }

// span returns the positions of the suggestions whose paths have a prefix.
func (t trie) span(prefix []byte) (from, to int) {
	return t.Rank(nameOf(suggestionItem, prefix)), t.end(suggestionItem, prefix)
}

// end returns the position after the items of a kind with a prefix.
func (t trie) end(item byte, prefix []byte) int {
	name := nameOf(item, prefix)
	for name[len(name)-1] == math.MaxUint8 { // the first byte is lower
		name = name[:len(name)-1]
	}
	name[len(name)-1]++
	return t.Rank(name)
}

func (t trie) count(prefix []byte) int {
	from, to := t.span(prefix)
	return to - from
}

func (t trie) find(path []byte) (_ suggestion, found bool) {
	value, found := t.Item(nameOf(suggestionItem, path))
	if !found {
		return suggestion{}, false
	}
	return suggestionOf(path, value), true
}

func (t trie) between(from, to int) iter.Seq[suggestion] {
	return func(yield func(suggestion) bool) {
		for name, value := range t.Items(from, to) {
			t.Count(1 + len(name)/64)
			if !yield(suggestionOf(name[1:], value)) {
				return
			}
		}
	}
}

func (t trie) storedBounds(prefix []byte) (_ bounds, found bool) {
	b, found := t.Item(nameOf(boundsItem, prefix))
	if !found {
		return bounds{}, false
	}
	return bounds{floatAt(b), floatAt(b[scoreBytes:]), b[2*scoreBytes], b[2*scoreBytes+1]}, true
}

// split passes on all suggestions with a prefix: either one by one, or as the bounds of a prefix that is one byte
// longer. The functions must copy the bytes that they keep.
func (t trie) split(prefix []byte, single func(suggestion), many func(longer []byte, b bounds)) {
	hasLongerBounds := t.end(boundsItem, prefix)-t.Rank(nameOf(boundsItem, prefix)) > 1
	for from, to := t.span(prefix); from < to; {
		var group []byte // of the suggestions that were passed on last
		for s := range t.between(from, to) {
			if next := s.path[:min(len(prefix)+1, len(s.path))]; hasLongerBounds && !bytes.Equal(next, group) {
				group = append(group[:0], next...)
				if b, found := t.storedBounds(group); found && len(group) > len(prefix) {
					many(group, b)
					from = t.end(suggestionItem, group)
					break
				}
			}
			single(s)
			from++
		}
	}
}

// put adds a suggestion, or replaces it.
func put(e datatype.Edit, s suggestion) {
	gone := noBounds()
	if old, found := (trie{e}).find(s.path); found && old.score > s.score {
		gone = old.bounds()
	}
	e.Allocate(scoreBytes + len(s.payload))
	value := append(appendFloat(nil, s.score), s.payload...)
	e.SetItem(nameOf(suggestionItem, s.path), value)
	updateBounds(e, s.path, gone, s.bounds())
}

func remove(e datatype.Edit, path []byte) (found bool) {
	old, found := trie{e}.find(path)
	if found {
		gone := old.bounds()
		e.RemoveItem(nameOf(suggestionItem, path))
		updateBounds(e, path, gone, noBounds())
	}
	return found
}

// updateBounds follows the change of one suggestion, from its longest prefix to the shortest.
func updateBounds(e datatype.Edit, path []byte, gone, added bounds) {
	t, length := trie{e}, 0
	for ; length <= len(path); length++ {
		if _, found := t.storedBounds(path[:length]); !found && t.count(path[:length]) <= maxScanned {
			break
		}
	}
	for length--; length >= 0; length-- {
		prefix := path[:length]
		old, found := t.storedBounds(prefix)
		b := old.with(added)
		switch hasLost := gone != noBounds(); {
		case hasLost && t.count(prefix) <= maxScanned:
			e.RemoveItem(nameOf(boundsItem, prefix))
			continue
		case !found, hasLost && old.touches(gone):
			b = noBounds()
			t.split(prefix,
				func(s suggestion) { b = b.with(s.bounds()) },
				func(_ []byte, part bounds) { b = b.with(part) })
		}
		if found && b == old {
			return // the shorter prefixes have these suggestions too, so nothing changes for them
		}
		value := appendFloat(appendFloat(nil, b.score), b.density)
		e.SetItem(nameOf(boundsItem, prefix), append(value, b.shortest, b.longest))
	}
}
