package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func putSet(s *Space, key string, encoding Encoding, members []string) {
	r := Record{Encoding: encoding}
	it := s.EditItems(&r, Set)
	for _, member := range members {
		it.Put(&Record{Kind: String, Key: []byte(member)})
	}
	if len(members) > 0 {
		putKey(s, key, r)
	}
}

func intersection(s *Space, limit int) (members []string) {
	itemsOfKey(s, "a").Intersect(itemsOfKey(s, "b"), func(member []byte) bool {
		members = append(members, string(member))
		return len(members) != limit
	})
	return members
}

func TestIntersectIsAWalkWithAFilter(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s, v := spilling(Budget{PoolBytes: 1})
		choices := 1 + rng.IntN(8000)
		var members []string
		for _, key := range []string{"a", "b"} {
			members = nil
			for range []int{0, 5, 200, 3000, 6000}[rng.IntN(5)] {
				n := rng.IntN(choices)
				members = append(members, fmt.Sprintf("%*d", []int{2 * maxInline, 1, 30}[min(n%50, 1+n%2)], n))
			}
			encoding := EncodingRaw
			if len(members) <= 200 && rng.IntN(2) == 0 {
				encoding = EncodingListed
			}
			putSet(s, key, encoding, members)
		}
		slices.Sort(members)
		var want []string
		a := itemsOfKey(s, "a")
		a.Between(0, a.Len(), func(r *Record) bool {
			if _, found := slices.BinarySearch(members, string(r.Key)); found {
				want = append(want, string(r.Key))
			}
			return true
		})
		for _, state := range []string{"warm", "cold"} {
			for _, limit := range []int{len(want) + 1, 1 + len(want)/2} {
				if got := intersection(s, limit); !slices.Equal(got, want[:min(limit, len(want))]) {
					t.Errorf("seed %d, %s, limit %d: got %d members, want %d", seed, state, limit, len(got), len(want))
				}
			}
			spillFully(s)
			v.isSlow = true
		}
	}
}

func TestIntersectTellsMembersOfOnePlaceApart(t *testing.T) {
	s := New(2, Secret{1, 2})
	var twins []string
	for seen, i := map[uint32]string{}, 0; twins == nil; i++ {
		member := fmt.Sprint("twin", i)
		place := s.itemPlace([]byte(member))
		if twin, found := seen[place]; found {
			twins = []string{twin, member}
		}
		seen[place] = member
	}
	var filler []string
	for i := range 1000 {
		filler = append(filler, fmt.Sprint(i))
	}
	choices := [][]string{twins[:1], twins[1:], twins}
	for _, a := range choices {
		for _, b := range choices {
			putSet(s, "a", EncodingRaw, slices.Concat(filler, a))
			putSet(s, "b", EncodingRaw, slices.Concat(filler, b))
			got := intersection(s, 0)
			for _, twin := range twins {
				if want := slices.Contains(a, twin) && slices.Contains(b, twin); slices.Contains(got, twin) != want {
					t.Errorf("of %v and %v: that both have %s is not %v", a, b, twin, want)
				}
			}
		}
	}
}

func TestIntersectCountsMembersThatItSkips(t *testing.T) {
	s, m := New(2, Secret{1, 2}), &sumMeter{}
	for _, key := range []string{"a", "b"} {
		var members []string
		for i := range 10_000 {
			members = append(members, fmt.Sprint(key, i))
		}
		putSet(s, key, EncodingRaw, members)
	}
	s.SetMeter(m)
	if got := intersection(s, 0); len(got) > 0 || m.steps < 4000 {
		t.Errorf("%d members in %d steps", len(got), m.steps)
	}
}
