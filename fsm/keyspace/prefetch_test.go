package keyspace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

func TestPrefetcherFindsKeys(t *testing.T) {
	for _, keys := range []int{0, 1, 30, 3000, 30_000} { // no node, one level of nodes, two levels
		s := New(2, Secret{1, 2})
		for i := range keys {
			key := fmt.Append(nil, "key", i)
			s.Put(1, s.Place(key), &Record{Kind: String, Key: key, Short: make([]byte, i%200)})
		}
		var w Prefetcher
		missed := 0
		for i := 0; i <= keys; i += 2 {
			key := fmt.Append(nil, "key", i)
			w.Add(s, 0, key)
			hint := w.Add(s, 1, key)
			w.Run()
			s.UseHint(hint)
			if i < keys && s.hinted(1, key) == nil {
				missed++
			}
		}
		if missed > keys/1000 { // a hint may lead to another key with the same place
			t.Errorf("the hints miss %d of %d keys", missed, keys)
		}
	}
}

// Two spaces get the same changes. One also gets hints: right ones, old ones, and those for other
// keys and databases.
func TestHintsChangeNoResult(t *testing.T) {
	slow.Test(t)
	random := rand.New(rand.NewPCG(1, 2))
	plain, hinted := New(2, Secret{1, 2}), New(2, Secret{1, 2})
	var w Prefetcher
	for round := range 4000 {
		var keys [PrefetchKeys][]byte
		var hints [PrefetchKeys]*Hint
		for i := range keys {
			n := random.IntN(1 + round*round%3000)
			keys[i] = fmt.Append(nil, n, strings.Repeat("k", n%100/99*maxInline))
			hints[i] = w.Add(hinted, min(1, random.IntN(10)), keys[i])
		}
		w.Run()
		clone, digest := hinted.Clone(), hinted.Digest()
		if round%2 == 0 {
			clone.Release()
		}
		for i, key := range keys {
			hinted.UseHint(hints[i])
			if random.IntN(4) == 0 {
				hinted.UseHint(hints[random.IntN(PrefetchKeys)])
			}
			var got, want Record
			place, found := hinted.Find(1, key, &got)
			if place != plain.Place(key) || hinted.PlaceIn(1, key) != place || found != plain.Get(1, place, key, &want) || !bytes.Equal(got.Bytes(), want.Bytes()) {
				t.Fatalf("round %d: key %.10q has place %d and value %q, want %d and %q", round, key, place, got.Bytes(), plain.Place(key), want.Bytes())
			}
			removes, value := found && random.IntN(4) == 0, bytes.Repeat([]byte{byte(round)}, random.IntN(maxInline))
			for _, s := range []*Space{plain, hinted} {
				if removes {
					s.Remove(1, place, key)
				} else {
					s.Put(1, place, &Record{Kind: String, Key: key, Short: value})
				}
			}
		}
		if hinted.Digest() != plain.Digest() || clone.Digest() != digest {
			t.Fatalf("round %d: the contents differ", round)
		}
		switch {
		case round%2 == 1:
			clone.Release()
		case round%1000 == 998:
			plain.Flush(1)
			hinted.Flush(1)
		}
	}
}
