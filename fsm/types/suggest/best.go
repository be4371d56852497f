package suggest

import (
	"bytes"
	"iter"
	"math"
	"slices"
	"unicode/utf8"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/text"
)

// ranking finds the best suggestions for what a user has typed. Its scores are those of Redis: an edit and each
// character more or less than was typed lower the score, and the typed string itself comes first.
type ranking struct {
	trie
	typed      []byte // in lower case
	typedBytes int    // Redis compares the characters of a suggestion with these
	open       candidates
}

// candidate is a suggestion, or a prefix with the best score that one of its suggestions can have.
type candidate struct {
	path     []byte
	score    float32
	isPrefix bool
}

// candidates is a heap. Among equal scores the paths ascend, so a search does not open all prefixes that tie.
type candidates []candidate

func (h candidates) isBefore(i, j int) bool {
	return h[i].score > h[j].score || h[i].score == h[j].score && bytes.Compare(h[i].path, h[j].path) < 0
}

func (h candidates) with(c candidate) candidates {
	h = append(h, c)
	for i := len(h) - 1; i > 0 && h.isBefore(i, (i-1)/2); i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
	return h
}

func (h candidates) withoutFirst() candidates {
	h[0] = h[len(h)-1]
	h = h[:len(h)-1]
	for i, child := 0, 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h.isBefore(child+1, child) {
			child++
		}
		if !h.isBefore(child, i) {
			break
		}
		h[i], h[child] = h[child], h[i]
	}
	return h
}

// best returns the paths and scores of the suggestions that match, from the best on.
func best(v datatype.Value, typed []byte, isFuzzy bool) iter.Seq2[[]byte, float32] {
	return func(yield func(path []byte, score float32) bool) {
		r := &ranking{trie: trie{v}, typed: text.AppendLower(nil, typed), typedBytes: len(typed)}
		prefixes := [][]byte{r.typed}
		if isFuzzy {
			prefixes = r.nearPrefixes()
		}
		if s, found := r.find(pathOf(r.typed)); found {
			s.score = math.MaxInt32
			r.add(s.path, s.bounds(), false)
		}
		for _, prefix := range prefixes {
			if b, found := r.storedBounds(prefix); found {
				r.add(prefix, b, true)
			} else {
				r.addParts(prefix)
			}
		}
		for len(r.open) > 0 {
			c := r.open[0]
			r.open = r.open.withoutFirst()
			if c.isPrefix {
				r.addParts(c.path)
			} else if !yield(c.path, c.score) {
				return
			}
		}
	}
}

func (r *ranking) addParts(prefix []byte) {
	r.split(prefix, func(s suggestion) {
		if !bytes.Equal(s.text(), r.typed) { // best has added that one
			r.add(s.path, s.bounds(), false)
		}
	}, func(longer []byte, b bounds) { r.add(longer, b, true) })
}

// add takes the bounds of one suggestion, or of a prefix.
func (r *ranking) add(path []byte, b bounds, isPrefix bool) {
	const candidateSteps, candidateBytes = 3, 160
	const editFactor = 0.1353352832366127 // e⁻²
	const roundingFactor = 1.000001
	r.Count(candidateSteps)
	r.Allocate(candidateBytes + len(path))
	length := min(max(r.typedBytes, int(b.shortest)), int(b.longest)) // the one with the best score
	distance, score := max(length-r.typedBytes, r.typedBytes-length), b.score
	if score < 0 { // the worst match is nearest to zero
		distance = max(r.typedBytes-int(b.shortest), int(b.longest)-r.typedBytes)
	} else if isPrefix {
		score = min(score, float32(float64(b.density)*math.Sqrt(float64(1+length))*roundingFactor))
	}
	mayNeedNoEdit := isPrefix && bytes.HasPrefix(r.typed, path)
	if !bytes.HasPrefix(path, r.typed) && (!mayNeedNoEdit || score < 0) {
		score = float32(float64(score) * editFactor)
	}
	score = float32(float64(score) / math.Sqrt(float64(1+distance)))
	r.open = r.open.with(candidate{slices.Clone(path), score, isPrefix})
}

// nearPrefixes returns the prefixes within one edit of what was typed. None of them begins with another.
func (r *ranking) nearPrefixes() (near [][]byte) {
	const prefixSteps, sliceBytes = 10, 64
	add := func(parts ...[]byte) {
		r.Count(prefixSteps)
		r.Allocate(sliceBytes + len(r.typed))
		near = append(near, slices.Concat(parts...))
	}
	add(r.typed)
	for at, size := 0, 0; at < len(r.typed); at += size {
		_, size = utf8.DecodeRune(r.typed[at:])
		before, after := r.typed[:at], r.typed[at+size:]
		add(before, after)
		for from, to := r.span(before); from < to && len(after) > 0; { // without the last character, all else matches
			var next []byte // before, and a character that follows it in some string
			for s := range r.between(from, from+1) {
				_, nextSize := utf8.DecodeRune(s.path[at:])
				next = slices.Clone(s.path[:at+nextSize])
			}
			if next[at] != 0 {
				add(next, after)
				add(next, r.typed[at:])
			}
			from = r.end(suggestionItem, next)
		}
	}
	slices.SortFunc(near, bytes.Compare)
	shortest := near[:1]
	for _, prefix := range near {
		if !bytes.HasPrefix(prefix, shortest[len(shortest)-1]) {
			shortest = append(shortest, prefix)
		}
	}
	return shortest
}
