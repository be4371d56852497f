package keyspace

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

// fillNew gives the key k a new collection of random items, with a Batch or with single changes.
func fillNew(s *Space, kind Kind, rng *rand.Rand, usesBatch bool) {
	r := Record{Encoding: EncodingRaw}
	sum := func(earlier, later float64) float64 { return earlier/2 + later } // the order matters
	batch := Batch{Into: s.EditItems(&r, kind), Combine: sum}
	longShare, scores := oneOf(rng, 20, 2000, 1<<30), oneOf(rng, 1, 50, 1<<30)
	expiringShare := oneOf(rng, 20, 2000, 1<<30)
	for range oneOf(rng, minBatched, 2*minBatched, 1<<10, 3<<10, 8<<10) {
		text := fmt.Append(nil, rng.IntN(6<<10))
		score := math.Copysign(float64(rng.IntN(scores)), oneOf(rng, 1.0, -1.0))
		if rng.IntN(longShare) == 0 {
			text = append(text, bytes.Repeat([]byte{'x'}, maxInline-10+rng.IntN(12))...)
		}
		item := &Record{Kind: String, Key: text, Short: fmt.Append(nil, score)}
		switch {
		case kind == Set:
			item.Short = nil
		case rng.IntN(longShare) == 0:
			item.Short = bytes.Repeat(item.Short, maxInline)
		case rng.IntN(expiringShare) == 0:
			item.ExpireAt = 1 + rng.Int64N(1000)
		}
		switch it := r.Items; {
		case usesBatch && kind != Hash:
			batch.Add(text, score)
		case usesBatch:
			batch.Put(item)
		case kind != SortedSet:
			it.Put(item)
		default:
			if earlier, found := it.Score(text); found {
				score = sum(earlier, score)
			}
			it.SetScore(text, score)
		}
	}
	batch.Flush()
	putKey(s, "k", r)
}

func TestBatchBuildsWhatSingleChangesBuild(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	budgets := map[string]Budget{
		"with room":            {},
		"in several batches":   {PoolBytes: 1, CommandBytes: 300 << 10},
		"in very many batches": {PoolBytes: 1, CommandBytes: 10 << 10},
	}
	for name, budget := range budgets {
		for _, kind := range []Kind{Set, SortedSet, Hash} {
			t.Run(kind.String()+" "+name, func(t *testing.T) {
				for round := range uint64(3) {
					s, _ := spilling(budget)
					single, follower := New(s.Databases(), s.secret), New(s.Databases(), s.secret)
					var effects Recorder
					s.Record(&effects)
					s.openAccount()
					fillNew(s, kind, rand.New(rand.NewPCG(seed, round)), true)
					fillNew(single, kind, rand.New(rand.NewPCG(seed, round)), false)
					if err := follower.Play(effects.Take(), nil); err != nil {
						t.Fatal(err)
					}
					s.Record(nil)
					want := contentOfSpace(t, single)
					if got, played := contentOfSpace(t, s), contentOfSpace(t, follower); got != want || played != want {
						t.Errorf("the content is %s, and %s on a follower, want %s", got, played, want)
					}
				}
			})
		}
	}
}
