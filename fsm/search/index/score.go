package index

import (
	"cmp"
	"math/bits"
	"slices"

	"redoubt/fsm/script/number"
	"redoubt/fsm/search/schema"
)

// A hit gets a score for each word of the query that it has, unless that word is negated. The words that one prefix or
// pattern finds count as one word. The score that the document has of itself is a factor.

// Scorer is the argument of SCORER.
type Scorer string

// The scorers of Redis.
const (
	BM25         Scorer = "BM25STD" // Okapi BM25 (Robertson and others, 1994)
	OldBM25      Scorer = "BM25"    // it ignores the length of the document
	TFIDF        Scorer = "TFIDF"   // divided by the frequency of the most frequent word of the document
	TFIDFDocNorm Scorer = "TFIDF.DOCNORM"
	DisMax       Scorer = "DISMAX" // the sum of the frequencies
	DocScore     Scorer = "DOCSCORE"
)

// Scorers lists all of them.
var Scorers = []Scorer{BM25, OldBM25, TFIDF, TFIDFDocNorm, DisMax, DocScore}

// frequency says how often a document has a word, times the weights of the fields.
type frequency struct {
	id    ID
	value float64
}

// countFresh notes the words of the query that a stale document has.
func (s *Search) countFresh(id ID, r Row) {
	for _, set := range s.scored {
		if value := s.frequencyIn(set, r); value >= 0 {
			set.fresh = append(grown(s.Allocate, set.fresh, 1, postingSize), frequency{id, value})
		}
	}
}

// HasEqualScores reports whether all hits have the score of the index, so that Scores is not needed.
func (s *Search) HasEqualScores(scorer Scorer) bool {
	return len(s.scored) == 0 && s.ScoreField.Identifier == "" && scorer != TFIDF
}

// Scores returns the score of each of Hits.
func (s *Search) Scores(scorer Scorer) []float64 {
	s.Count(len(s.Hits) / 4)
	s.Allocate(2 * idSize * len(s.Hits))
	scores := make([]float64, len(s.Hits))
	hasWords := len(s.scored) > 0 && scorer != DocScore && len(s.Hits) > 0
	if hasWords {
		lengths := s.lengths()
		for _, set := range s.scored {
			s.addScores(scores, lengths, set, scorer)
		}
	}
	for i, id := range s.Hits {
		if !hasWords {
			scores[i] = 1
		}
		scores[i] *= s.factor(id, scorer)
	}
	return scores
}

// lengths returns the number of words of each of Hits.
func (s *Search) lengths() []int {
	lengths := make([]int, len(s.Hits))
	s.probe([]byte{allItem}, s.Hits, func(position, count int) { lengths[position] = count - 1 })
	for i := 0; i < len(s.Hits) && len(s.fresh) > 0; i++ {
		if hit, isFresh := s.fresh[s.Hits[i]]; isFresh {
			lengths[i] = hit.words
		}
	}
	return lengths
}

// factor returns the part of a score that does not depend on the query. As in Redis, TFIDF divides even if the query
// has no words.
func (s *Search) factor(id ID, scorer Scorer) float64 {
	factor, isDivided := s.Score, scorer == TFIDF
	if scorer == DisMax {
		return 1
	}
	if s.ScoreField.Identifier != "" || isDivided {
		r := s.Row(id)
		factor = s.documentScore(r)
		if isDivided {
			factor /= s.highestFrequency(r)
		}
	}
	return factor
}

func (s *Search) highestFrequency(r Row) float64 {
	highest := 1.0
	for _, f := range s.Fields {
		if f.Type == schema.Text {
			for _, word := range s.distinctTerms(f, s.column(r, f)) {
				highest = max(highest, float64(word.count)*f.Weight)
			}
		}
	}
	return highest
}

// frequencies returns those of all documents with a term of a set, in ascending order.
func (s *Search) frequencies(set *termSet) (all []frequency) {
	s.eachBlock(set, func(f *schema.Field, postings []posting) {
		all = grown(s.Allocate, all, len(postings), postingSize)
		for _, p := range postings {
			if !s.isStale(p.id) {
				all = append(all, frequency{p.id, float64(p.count) * f.Weight})
			}
		}
	})
	all = append(grown(s.Allocate, all, len(set.fresh), postingSize), set.fresh...)
	byID := func(a, b frequency) int { return cmp.Compare(a.id, b.id) }
	if !slices.IsSortedFunc(all, byID) {
		s.countSort(2 * len(all))
		slices.SortStableFunc(all, byID) // the order of a sum matters
	}
	sums := all[:0]
	for _, f := range all {
		if last := len(sums) - 1; last >= 0 && sums[last].id == f.id {
			sums[last].value += f.value
		} else {
			sums = append(sums, f)
		}
	}
	return sums
}

func (s *Search) addScores(scores []float64, lengths []int, set *termSet, scorer Scorer) {
	const logarithmSteps = 20
	all := s.frequencies(set)
	if len(all) == 0 {
		return
	}
	s.Count(logarithmSteps + len(all)/4 + len(s.Hits)/32)
	score := s.formula(scorer, len(all))
	i := 0
	for _, f := range all {
		for i < len(s.Hits) && s.Hits[i] < f.id {
			i++
		}
		if i < len(s.Hits) && s.Hits[i] == f.id {
			scores[i] += float64(set.weight * score(f.value, float64(lengths[i])))
		}
	}
}

// formula returns the score for a word that so many documents have.
func (s *Search) formula(scorer Scorer, documents int) func(frequency, length float64) float64 {
	const k1 = 1.2
	averageLength := float64(s.words) / float64(s.documents)
	roughIDF := float64(bits.Len(uint(1+s.documents/documents)) - 1)
	switch scorer {
	case TFIDF:
		return func(f, _ float64) float64 { return f * roughIDF }
	case TFIDFDocNorm:
		return func(f, length float64) float64 { return f * roughIDF / length }
	case OldBM25:
		const b, shortK1 = 0.5, float64(float32(k1)) // Redis has k1 in 32 bits, and clients compare all digits
		saturation := float64(shortK1 * (1 - b + float64(b*averageLength)))
		return func(f, _ float64) float64 { return roughIDF * f / (f + saturation) }
	case BM25:
		const b = 0.75
		idf := number.Log(1 + (float64(s.documents-documents)+0.5)/(float64(documents)+0.5))
		return func(f, length float64) float64 {
			return idf * f * (k1 + 1) / (f + float64(k1*(1-b+b*length/averageLength)))
		}
	default:
		return func(f, _ float64) float64 { return f }
	}
}
