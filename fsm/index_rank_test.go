package fsm

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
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
