package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// suggestionScore is the rule of FT.SUGGET, without a trie. ok is false if the string does not match.
func suggestionScore(s, typed string, score float32, isFuzzy bool) (_ float32, ok bool) {
	lower, want := []rune(strings.ToLower(s)), []rune(strings.ToLower(typed))
	row := make([]int, len(want)+1) // of the table of edit distances
	for i := range row {
		row[i] = i
	}
	edits := len(want)
	for _, r := range lower {
		next := []int{row[0] + 1}
		for i, w := range want {
			next = append(next, min(row[i]+min(1, int(r^w)), row[i+1]+1, next[i]+1))
		}
		row, edits = next, min(edits, next[len(want)])
	}
	if s == string(want) {
		score = math.MaxInt32
	}
	score = float32(float64(score) * math.Exp(-2*float64(edits)))
	score = float32(float64(score) / math.Sqrt(1+math.Abs(float64(len(lower)-len(typed)))))
	return score, edits == 0 || isFuzzy && edits == 1
}

func TestSuggestionsEqualAScan(t *testing.T) {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng, s, scores := rand.New(rand.NewPCG(seed, 0)), newest(Config{}), map[string]float32{}
	word := func(most int) (w string) {
		for range 1 + rng.IntN(most) {
			w += pickOf(rng, "a", "a", "a", "A", "b", "é", "è")
		}
		return w
	}
	for round := range 400 {
		sign := []int{1, -1}[round/200] // in the end, most of the best scores are negative
		for range 20 {
			w, score := word(6), sign*(1+rng.IntN(1+round%50))
			switch action := rng.IntN(4); {
			case action == 0 || action == 1 && sign < 0:
				applyAlone(s, commandIn(0, "FT.SUGDEL", "k", w))
				delete(scores, w)
			case action == 1:
				applyAlone(s, commandIn(0, "FT.SUGADD", "k", w, strconv.Itoa(score), "INCR"))
				scores[w] += float32(score)
			default:
				applyAlone(s, commandIn(0, "FT.SUGADD", "k", w, strconv.Itoa(score)))
				scores[w] = float32(score)
			}
		}
		typed, most, isFuzzy := word(4), pickOf(rng, 1, 5, 5000), rng.IntN(2) == 0
		matching := map[string]float32{}
		for w, score := range scores {
			if score, ok := suggestionScore(w, typed, score, isFuzzy); ok {
				matching[w] = score
			}
		}
		want := slices.SortedFunc(maps.Values(matching), func(a, b float32) int { return cmp.Compare(b, a) })
		get := commandIn(0, "FT.SUGGET", "k", typed, "MAX", strconv.Itoa(most), "WITHSCORES")
		if isFuzzy {
			get.Args = append(get.Args, []byte("FUZZY"))
		}
		var got []float32
		for pair := range slices.Chunk(decodeReply([]byte(applyAlone(s, get))).([]any), 2) {
			score, _ := strconv.ParseFloat(pair[1].(string), 32)
			got = append(got, float32(score))
			if matching[pair[0].(string)] != float32(score) {
				t.Fatalf("%s has %v, want the score %v", quoteCommand(get.Args), pair, matching[pair[0].(string)])
			}
		}
		want = want[:min(most, len(want))]
		if !slices.Equal(got, want) {
			t.Fatalf("%s has the scores %v, want %v", quoteCommand(get.Args), got, want)
		}
	}
	applyAlone(s, commandIn(0, "RESTORE", "copy", "0", payloadOfKey(s, "k")))
	items := func(key string) (all []string) {
		c := &call{store: &s.executor}
		v := registeredValue{edit: edit{Record: c.lookup([]byte(key)), call: c}}
		for name, value := range v.Items(0, v.Rank([]byte{0xff})) {
			all = append(all, fmt.Sprintf("%q %q", name, value))
		}
		return all
	}
	if !slices.Equal(items("k"), items("copy")) {
		t.Error("after changes and deletions, the bounds differ from those of a new value")
	}
}

// withSuggestions adds random words. With highestScore 1, only their lengths rank them.
func withSuggestions(s *Store, count, highestScore int) *Store {
	rng := rand.New(rand.NewPCG(1, 0))
	for range count {
		word := make([]byte, 5+rng.IntN(20))
		for i := range word {
			word[i] = byte('a' + rng.IntN(26))
		}
		applyAlone(s, commandIn(0, "FT.SUGADD", "k", string(word), strconv.Itoa(1+rng.IntN(highestScore))))
	}
	return s
}

// A search copies the path of each suggestion that it looks at, so its memory shows its work.
func TestTheBestSuggestionsDoNotCostAScan(t *testing.T) {
	for _, highestScore := range []int{1, 1000} {
		s := withSuggestions(newest(Config{}), 40_000, highestScore)
		bytesOf := func(typed, most string) int64 {
			return int64(allocatedBy(func() { executeAlone(s, commandIn(0, "FT.SUGGET", "k", typed, "FUZZY", "MAX", most)) }))
		}
		for _, typed := range []string{"", "a"} {
			if few, all := bytesOf(typed, "5"), bytesOf(typed, "40000"); few > all/20 {
				t.Errorf("with scores up to %d, the best for %q take %d bytes, and all %d", highestScore, typed, few, all)
			}
		}
	}
}

func BenchmarkAMillionSuggestions(b *testing.B) {
	for _, highestScore := range []int{1, 1000} {
		s := withSuggestions(newest(Config{}), 1_000_000, highestScore)
		b.Logf("%d bytes for each", s.space.Bytes()/1_000_000)
		for _, line := range []string{"FT.SUGGET k a", "FT.SUGGET k abc", "FT.SUGGET k abc FUZZY", "FT.SUGADD k abcde 1 INCR"} {
			b.Run(fmt.Sprint(line, " with scores up to ", highestScore), func(b *testing.B) {
				c := commandsOf(line)
				for b.Loop() {
					applyAlone(s, c...)
				}
			})
		}
	}
}
