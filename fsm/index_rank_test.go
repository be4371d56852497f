package fsm

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/search/index"
)

// withTexts returns a store with an index on words that follow Zipf's law. Some documents are deleted again, so the IDs
// have gaps.
func withTexts(rng *rand.Rand, documents int) *Store {
	s := newest(Config{})
	applyAlone(s, commandsOf("FT.CREATE i SCORE 0.5 PAYLOAD_FIELD p SCHEMA t TEXT WEIGHT 2 u TEXT z TEXT WEIGHT 0 g TAG")...)
	words := func(most int) string {
		var list []string
		for range rng.IntN(most) {
			list = append(list, fmt.Sprint("w", int(math.Pow(300, rng.Float64()))))
		}
		return strings.Join(list, " ")
	}
	for i := range documents {
		applyAlone(s, commandIn(0, "HSET", fmt.Sprint(i), "t", words(4), "u", words(30), "z", words(3), "g", fmt.Sprint(i%3), "p", words(2)))
		if rng.IntN(5) == 0 {
			applyAlone(s, commandIn(0, "DEL", fmt.Sprint(rng.IntN(i+1))))
		}
	}
	return s
}

// A page that holds all hits needs all scores, so nothing is skipped for it.
func TestTheBestHitsAreTheFirstOfAll(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	s := withTexts(rng, 1200)
	for range 200 {
		word := func() string { return fmt.Sprint("w", int(math.Pow(300, rng.Float64()))) }
		query := pickOf(rng, word(), word()+" "+word(), word()+"|"+word()+"|"+word()+"|"+word(), "w2*", "@g:{1}|"+word(),
			"~"+word()+" ~"+word(), "("+word()+")=>{$weight:9}|"+word(), word()+" -"+word(), "@g:{2}", "@z:"+word())
		scorer, most := pickOf(rng, index.Scorers...), pickOf(rng, 1, 10, 70)
		first := func(limit int) []any {
			c := commandIn(0, "FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", "SCORER", string(scorer), "DIALECT", "2",
				"LIMIT", "0", fmt.Sprint(limit))
			reply := decodeReply(s.ReadBatch([]Command{c}, 1, nil)).([]any)
			return reply[:min(len(reply), 1+2*most)]
		}
		if got, want := first(most), first(9999); !slices.Equal(got, want) {
			t.Fatalf("%s by %s:\n got %v\nwant %v", query, scorer, got, want)
		}
	}
}

func TestAnIntersectionSkipsTheBlocksOfACommonWord(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("FT.CREATE i SCHEMA t TEXT")...)
	few, _ := stepsOfSearch(t, withHashes(s, 1000), "all word7", "LIMIT", "0", "0")
	many, reply := stepsOfSearch(t, withHashes(s, 10_000), "all word7", "LIMIT", "0", "0")
	if many > few*3/2 || reply != "*1\r\n:1\r\n" {
		t.Errorf("ten times the documents take %d steps instead of %d, and give %q", many, few, reply)
	}
}

func TestScorersOfRedis8(t *testing.T) {
	s := storeWith(t, newest(Config{}), "FT.CREATE i PAYLOAD_FIELD p SCHEMA t TEXT NOSTEM", "HSET a t x.x.y p ab",
		"HSET b t x.y.y p ac", "HSET c t z p abc")
	const twice, once = 0.5981864372218454, 0.4208172029293214 // by BM25, for two of three documents with 7 words
	for options, want := range map[string]string{
		"x SCORER BM25STD":            fmt.Sprintf("[2 a %v b %v]", twice, once),
		"x SCORER BM25STD.NORM":       fmt.Sprintf("[2 a 1 b %v]", once/twice),
		"x SCORER BM25STD.TANH":       fmt.Sprintf("[2 a %v b %v]", math.Tanh(twice/4), math.Tanh(once/4)),
		"* SCORER HAMMING PAYLOAD ac": "[3 b 1 a 0.5 c 0]",
		"x EXPLAINSCORE LIMIT 0 1": fmt.Sprintf("[2 a [%v [BM25STD: the sum of the words, or 1 without words, times the factor 1.00 "+
			"of the document [x: 0.60 = weight 1.00 * score for frequency 2.00, length 3, 2 of 3 documents]]]]", twice),
	} {
		reply := s.ReadBatch(commandsOf("FT.SEARCH i "+options+" NOCONTENT WITHSCORES"), 1, nil)
		sixDigits := regexp.MustCompile(`(\.\d{6})\d+`)
		if got := fmt.Sprint(decodeReply(reply)); sixDigits.ReplaceAllString(got, "$1") != sixDigits.ReplaceAllString(want, "$1") {
			t.Errorf("%s:\n got %s\nwant %s", options, got, want)
		}
	}
}
