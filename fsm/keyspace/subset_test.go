package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

var subsets = []Subset{AllButLocks, ExpiringButLocks}

// changeTag changes many neighbours. Most of them get the same kind, so that many pages lack a subset.
func changeTag(s *Space, rng *rand.Rand) {
	kinds := []Record{{}, {Kind: String}, {Kind: String, Encoding: EncodingLock, ExpireAt: 5},
		{Kind: String, ExpireAt: 9}, {Kind: String, ExpireAt: never}}
	tag, usual, value := rng.IntN(4), kinds[rng.IntN(3)], make([]byte, 700)
	rarity := []int{10, 300}[rng.IntN(2)]
	for i := range []int{1, 30, 300, 2000}[rng.IntN(4)] {
		r := usual
		if rng.IntN(rarity) == 0 {
			r = kinds[rng.IntN(len(kinds))]
		}
		r.Key, r.Short = fmt.Appendf(nil, "{%d}%d", tag, i), value
		if r.Exists() {
			s.Put(0, s.Place(r.Key), &r)
		} else if place, found := s.Peek(0, r.Key, &Record{}); found {
			s.Remove(0, place, r.Key)
		}
	}
}

// firstKeys returns the first n keys of a subset that a walk visits.
func firstKeys(u Subset, n int, walk func(visit func(Place, *Record) bool)) (keys []string) {
	walk(func(_ Place, r *Record) bool {
		if u.Has(r) {
			keys = append(keys, string(r.Key))
		}
		return len(keys) < n
	})
	return keys
}

func TestWalkSubsetFindsWhatWalkFinds(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	s, rng := New(1, Secret{seed, 2}), rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		clone := s.Clone()
		if rng.IntN(2) == 0 {
			clone.Release()
			clone = nil
		}
		p := savepointOf(s)
		changeTag(s, rng)
		compareWalks(t, s, rng)
		if rng.IntN(4) == 0 {
			s.RollBack(&p)
		} else {
			s.Keep(&p)
		}
		compareWalks(t, s, rng)
		if clone != nil {
			clone.Release()
		}
	}
}

func compareWalks(t *testing.T, s *Space, rng *rand.Rand) {
	t.Helper()
	for _, u := range subsets {
		from, n := Place(rng.Uint32()*rng.Uint32N(2)), []int{1, 16, 10_000}[rng.IntN(3)]
		want := firstKeys(u, n, func(visit func(Place, *Record) bool) { s.Walk(0, from, visit) })
		got := firstKeys(AllButLocks, n, func(visit func(Place, *Record) bool) { s.WalkSubset(0, u, from, visit) })
		if !slices.Equal(got, want) {
			t.Fatalf("subset %d from %x: %d keys, want %d", u, from, len(got), len(want))
		}
	}
}

// readLeaves returns the number of leaves below c that a walk through a subset would read.
func readLeaves(c *child, u Subset) (leaves int) {
	if c.node == nil {
		return 1
	}
	for i := range c.node.children {
		if c.node.lacks == nil || c.node.lacks[i]&u == 0 {
			leaves += readLeaves(&c.node.children[i], u)
		}
	}
	return leaves
}

func TestWalkSubsetReadsOnlyThePagesThatHaveChanged(t *testing.T) {
	s, lock := New(1, Secret{1, 2}), Record{Kind: String, Encoding: EncodingLock, ExpireAt: 5, Short: make([]byte, 700)}
	for i := range 5000 {
		putKey(s, fmt.Sprint(i), lock)
	}
	for i := range 1000 {
		for _, u := range subsets {
			s.WalkSubset(0, u, 0, func(Place, *Record) bool { return true })
		}
		clone := s.Clone()
		putKey(s, fmt.Sprint("new", i), lock)
		clone.Release()
		// A split of a node is rare, and costs one half of it.
		if leaves := readLeaves(&s.databases[0].root, subsets[i%2]); leaves > maxChildren || i == 0 && leaves > 2 {
			t.Fatalf("after change %d, a walk reads %d leaves", i, leaves)
		}
	}
}
