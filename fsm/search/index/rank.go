package index

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/search/schema"
)

// Scores returns the score of each of Hits.
func (s *Search) Scores(by Scoring) []float64 { return by.normalized(s.rankingBy(by).scores(s.Hits)) }

// Best returns the hits with the highest scores in their order, and these scores. Of equal ones, the oldest wins.
//
// Like MaxScore, it gives no score to a hit whose upper bound cannot reach the best ones. But it finds each bound from
// the postings of the hit, and not from the maxima of whole lists. It has read those postings anyway, because a reply
// has the exact number of hits, and a score needs the number of documents with each word.
func (s *Search) Best(by Scoring, most int) (ids []ID, scores []float64) {
	r, ids := s.rankingBy(by), s.Hits
	most = min(most, len(ids))
	switch hasFactor := s.ScoreField.Identifier != "" || by.Scorer == Hamming; {
	case most == 0:
		return nil, nil
	case !hasFactor && len(r.words) == 0 && by.Scorer != TFIDF: // all scores are equal
		ids = ids[:most]
	case !hasFactor && len(r.words) > 0 && most < len(ids)/2:
		ids = r.contenders(most)
	}
	all := r.scores(ids)
	best := s.highest(all, most)
	s.Allocate(2 * idSize * most)
	bestIDs := make([]ID, most)
	for i, position := range best {
		bestIDs[i], scores = ids[position], append(scores, all[position])
	}
	return bestIDs, by.normalized(scores)
}

// Explain returns a summary of the score of some hits, and then a line for each of their words.
func (s *Search) Explain(by Scoring, ids []ID) map[ID][]string {
	const (
		summary = "%s: the sum of the words, or 1 without words, times the factor %.2f of the document"
		ofWord  = "%.100s: %.2f = weight %.2f * score for frequency %.2f, length %d, %d of %d documents"

		lineSteps, lineBytes = 10, 256
	)
	r, lines := s.rankingBy(by), map[ID][]string{}
	s.Allocate(lineBytes * len(ids))
	ids = s.sorted(slices.Clone(ids))
	for i, length := range s.lengths(ids) {
		s.Count(lineSteps + len(r.words))
		own := []string{fmt.Sprintf(summary, by.Scorer, r.factor(ids[i]))}
		for _, w := range r.words {
			if at, has := slices.BinarySearch(w.ids, ids[i]); has {
				s.Count(lineSteps)
				s.Allocate(lineBytes)
				own = append(own, fmt.Sprintf(ofWord, w.text, w.weight*w.score(w.frequencies[at], float64(length)),
					w.weight, w.frequencies[at], length, w.documents, s.documents))
			}
		}
		lines[ids[i]] = own
	}
	return lines
}

// highest returns the positions of the highest values in their order. Of equal ones, the first wins.
func (s *Search) highest(values []float64, most int) (positions []int) {
	const valuesPerStep, leastBatch = 64, 32
	s.Count(len(values) / valuesPerStep)
	s.Allocate(2 * idSize * min(len(values), 2*most))
	cut := func() {
		s.countSort(len(positions))
		slices.SortFunc(positions, func(a, b int) int { return cmp.Or(cmp.Compare(values[b], values[a]), a-b) })
		positions = positions[:min(most, len(positions))]
	}
	threshold := math.Inf(-1)
	for i, value := range values {
		if value <= threshold {
			continue
		}
		positions = append(positions, i)
		if len(positions) == 2*most+leastBatch {
			cut()
			threshold = values[positions[most-1]]
		}
	}
	cut()
	return positions
}

// ranking has the words of the query that count for a scorer.
type ranking struct {
	*Search
	by       Scoring
	hits     idSet
	sums     []float64 // memory with a zero for each hit
	words    []word
	hasWords bool // even if no hit has one
}

// word is a termSet within the hits.
type word struct {
	text        []byte
	documents   int  // that have it, also beyond the hits
	ids         []ID // ascending
	frequencies []float64
	weight      float64
	score       func(frequency, length float64) float64 // it does not rise with the length
}

func (s *Search) rankingBy(by Scoring) *ranking {
	r := &ranking{Search: s, by: by}
	r.hasWords = len(s.scored) > 0 && by.Scorer != DocScore && by.Scorer != Hamming && len(s.Hits) > 0
	if !r.hasWords {
		return r
	}
	r.hits = s.setOf(s.Hits)
	s.Allocate(idSize * len(s.Hits))
	r.sums = make([]float64, len(s.Hits))
	for _, set := range s.scored {
		r.addWord(set)
	}
	return r
}

func (r *ranking) addWord(set *termSet) {
	const logarithmSteps, postingsPerStep = 20, 32
	w, sums, blocks := word{text: set.text, weight: set.weight}, r.sums, 0
	r.eachRange(set, func(_ *schema.Field, from, to int) { blocks += to - from })
	w.ids = grown(r.Allocate, w.ids, min(blocks*maxBlockBytes, len(r.Hits)), idSize)
	documents, isOneList, last := len(set.fresh), true, ID(0)
	r.eachBlock(set, func(f *schema.Field, postings []posting) {
		r.Count(len(postings) / postingsPerStep)
		isOneList, last = isOneList && postings[0].id > last, postings[len(postings)-1].id
		for _, p := range postings {
			if r.isStale(p.id) {
				continue
			}
			documents++
			if position, isHit := r.hits.position(p.id); isHit {
				if sums[position] == 0 { // so it comes once, unless its field has no weight
					w.ids = append(grown(r.Allocate, w.ids, 1, idSize), p.id)
				}
				sums[position] += float64(float64(p.count) * f.Weight)
			}
		}
	})
	if !isOneList { // a document may be in several lists
		documents = len(set.fresh) + len(r.withoutStale(r.sorted(r.appendSet(nil, set))))
	}
	for _, f := range set.fresh {
		if position, isHit := r.hits.position(f.id); isHit {
			w.ids, sums[position] = append(grown(r.Allocate, w.ids, 1, idSize), f.id), f.value
		}
	}
	if len(w.ids) == 0 {
		return
	}
	w.ids = r.sorted(w.ids)
	r.Count(logarithmSteps + len(w.ids)/postingsPerStep)
	r.Allocate(idSize * len(w.ids))
	w.frequencies, w.score = make([]float64, len(w.ids)), r.formula(r.by.Scorer, documents)
	for i, id := range w.ids {
		position, _ := r.hits.position(id)
		w.frequencies[i], sums[position] = sums[position], 0
	}
	w.documents = documents
	r.words = append(r.words, w)
}

// contenders returns the hits that may be among the best, in ascending order. A bound is the score of a document of one
// word. It needs no length and no row.
func (r *ranking) contenders(most int) (ids []ID) {
	const postingsPerStep = 16
	r.Allocate(idSize * most)
	bounds := r.sums
	for _, w := range r.words {
		r.Count(len(w.ids) / postingsPerStep)
		var frequency, bound float64
		for i, id := range w.ids {
			if w.frequencies[i] != frequency {
				frequency = w.frequencies[i]
				bound = w.weight * w.score(frequency, 1)
			}
			position, _ := r.hits.position(id)
			bounds[position] += bound
		}
	}
	for _, position := range r.highest(bounds, most) {
		ids = append(ids, r.Hits[position])
	}
	threshold, factor := slices.Min(r.scores(r.sorted(ids))), r.Score
	if r.by.Scorer == DisMax {
		factor = 1
	}
	ids = ids[:0]
	for position, bound := range bounds {
		if bound*factor >= threshold {
			ids = append(grown(r.Allocate, ids, 1, idSize), r.Hits[position])
		}
	}
	return ids
}

// scores returns those of some hits, which ascend. They are not normalized.
func (r *ranking) scores(ids []ID) []float64 {
	const postingsPerStep = 16
	r.Count(len(ids) / postingsPerStep)
	r.Allocate(2 * idSize * len(ids))
	scores := make([]float64, len(ids))
	if len(r.words) > 0 {
		lengths, wanted := r.lengths(ids), r.setOf(ids)
		for _, w := range r.words {
			r.Count(len(w.ids) / postingsPerStep)
			for i, id := range w.ids {
				if at, isWanted := wanted.position(id); isWanted {
					scores[at] += float64(w.weight * w.score(w.frequencies[i], float64(lengths[at])))
				}
			}
		}
	}
	for i, id := range ids {
		if !r.hasWords {
			scores[i] = 1
		}
		scores[i] *= r.factor(id)
	}
	return scores
}

// lengths returns the number of words of some hits, which ascend.
func (s *Search) lengths(ids []ID) []int {
	lengths := make([]int, len(ids))
	s.probe([]byte{allItem}, ids, func(position, count int) { lengths[position] = count - 1 })
	for i := 0; i < len(ids) && len(s.fresh) > 0; i++ {
		if hit, isFresh := s.fresh[ids[i]]; isFresh {
			lengths[i] = hit.words
		}
	}
	return lengths
}
