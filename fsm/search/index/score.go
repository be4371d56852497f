package index

import (
	"cmp"
	"math"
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
	BM25Norm     Scorer = "BM25STD.NORM" // divided by the best score
	BM25Tanh     Scorer = "BM25STD.TANH" // mapped to the range from 0 to 1
	Hamming      Scorer = "HAMMING"      // it compares the payloads of the query and the document
)

// Scorers lists all of them.
var Scorers = []Scorer{BM25, OldBM25, TFIDF, TFIDFDocNorm, DisMax, DocScore, BM25Norm, BM25Tanh, Hamming}

// Scoring is a Scorer with its arguments.
type Scoring struct {
	Scorer     Scorer
	TanhFactor float64 // by which BM25Tanh divides first
	Payload    []byte  // for Hamming
}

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

// normalized changes scores, which have the highest of all hits. It keeps their order.
func (by Scoring) normalized(scores []float64) []float64 {
	if by.Scorer == BM25Tanh {
		for i, score := range scores {
			scores[i] = math.Tanh(1 / by.TanhFactor * score)
		}
	}
	if by.Scorer == BM25Norm && len(scores) > 0 {
		highest := cmp.Or(slices.Max(scores), 1)
		for i := range scores {
			scores[i] /= highest
		}
	}
	return scores
}

// factor returns the part of a score that does not depend on the query. As in Redis, TFIDF divides even if the query
// has no words.
func (r *ranking) factor(id ID) float64 {
	switch scorer := r.by.Scorer; {
	case scorer == DisMax:
		return 1
	case scorer == Hamming:
		return r.similarity(r.Document(r.Key(id)).Value(r.PayloadField).Text)
	case scorer == TFIDF:
		row := r.Row(id)
		return r.documentScore(row) / r.highestFrequency(row)
	case r.ScoreField.Identifier != "":
		return r.documentScore(r.Row(id))
	}
	return r.Score
}

// similarity is 1 for the payload of the query, and falls with each bit that differs. It is 0 for another length.
func (r *ranking) similarity(payload []byte) float64 {
	const bytesPerStep = 64
	if len(payload) == 0 || len(payload) != len(r.by.Payload) {
		return 0
	}
	r.Count(len(payload) / bytesPerStep)
	differences := 0
	for i, b := range payload {
		differences += bits.OnesCount8(b ^ r.by.Payload[i])
	}
	return 1 / float64(differences+1)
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
	case BM25, BM25Norm, BM25Tanh:
		const b = 0.75
		idf := number.Log(1 + (float64(s.documents-documents)+0.5)/(float64(documents)+0.5))
		return func(f, length float64) float64 {
			return idf * f * (k1 + 1) / (f + float64(k1*(1-b+b*length/averageLength)))
		}
	default:
		return func(f, _ float64) float64 { return f }
	}
}
