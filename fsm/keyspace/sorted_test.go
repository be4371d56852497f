package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

// sortedSet returns a Space with a sorted set of the given size at the key "z".
func sortedSet(members int) *Space {
	s := New(1, Secret{1, 2})
	r := Record{Key: []byte("z")}
	it := s.EditItems(&r, SortedSet)
	for i := range members {
		it.SetScore(fmt.Append(nil, i), float64(i/3))
	}
	s.Put(0, s.Place(r.Key), &r)
	return s
}

func itemsOf(s *Space, key string) Items {
	var r Record
	s.Get(0, s.Place([]byte(key)), []byte(key), &r)
	return s.Items(&r)
}

// TestMinusZero: -0 sorts like 0 and keeps its sign, in small and large sets and in images.
func TestMinusZero(t *testing.T) {
	for _, members := range []int{3, 10 * maxSearched} {
		s := sortedSet(members)
		r := Record{Key: []byte("z")}
		s.Get(0, s.Place(r.Key), r.Key, &r)
		r.Key = []byte("z")
		it := s.EditItems(&r, SortedSet)
		it.SetScore([]byte("1"), math.Copysign(0, -1))
		s.Put(0, s.Place(r.Key), &r)
		restored, err := Read(bufio.NewReader(bytes.NewReader(imageOf(s.Clone(), 1000))), 1, s.secret)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*Space{s, restored} {
			it := itemsOf(s, "z")
			got := ""
			it.Between(0, 3, func(r *Record) bool {
				score, member := ScoreOf(r)
				found, _ := it.Score(member)
				got += fmt.Sprintf("%s %v %v, ", member, score, found)
				return true
			})
			if want := "0 0 0, 1 -0 -0, 2 0 0, "; got != want {
				t.Errorf("%d members: got %q, want %q", members, got, want)
			}
		}
	}
}

// TestWalkSortedSet: a walk that stops at any member and continues from its place finds all
// members that remain, even if their scores change.
func TestWalkSortedSet(t *testing.T) {
	for _, members := range []int{10, maxSearched, maxSearched + 1, 2000} {
		s := sortedSet(members)
		it := itemsOf(s, "z")
		seen := map[string]bool{}
		for from, steps := uint32(0), 0; ; steps++ {
			next := uint32(0)
			taken := 0
			it.Walk(from, func(place uint32, r *Record) bool {
				if taken >= 100 && place > from {
					next = place
					return false
				}
				taken++
				score, member := ScoreOf(r)
				if want, _ := it.Score(member); score != want {
					t.Fatalf("%s has score %v, want %v", member, score, want)
				}
				seen[string(member)] = true
				return true
			})
			if next == 0 {
				break
			}
			from = next
			r := Record{Key: []byte("z")}
			s.Get(0, s.Place(r.Key), r.Key, &r)
			r.Key = []byte("z")
			s.EditItems(&r, SortedSet).SetScore(fmt.Append(nil, steps), -1)
			s.Put(0, s.Place(r.Key), &r)
			it = itemsOf(s, "z")
		}
		if len(seen) != members {
			t.Errorf("%d of %d members seen", len(seen), members)
		}
	}
}

// TestScoreOrder: encoded scores sort like the numbers.
func TestScoreOrder(t *testing.T) {
	scores := []float64{math.Inf(-1), -math.MaxFloat64, -1e10, -1.5, -1, -math.SmallestNonzeroFloat64, 0,
		math.SmallestNonzeroFloat64, 0.5, 1, 1e10, math.MaxFloat64, math.Inf(1)}
	var keys [][]byte
	for _, score := range scores {
		keys = append(keys, AppendScore(nil, score))
		if got, _ := ScoreOf(&Record{Key: keys[len(keys)-1]}); got != score {
			t.Errorf("%v is read as %v", score, got)
		}
	}
	if !slices.IsSortedFunc(keys, bytes.Compare) {
		t.Errorf("%x are not in order", keys)
	}
}

// The rest gets a new index, so the work does not grow with the removed members.
func TestRemovalOfMostMembers(t *testing.T) {
	const members, rest = 2000, 100
	s := sortedSet(members)
	digest, changes := s.Digest(), s.Changes()
	var p Savepoint
	s.Savepoint(&p)
	var r Record
	place, _ := s.Find(0, []byte("z"), &r)
	r.Key = []byte("z")
	s.EditItems(&r, SortedSet).RemoveBetween(rest/2, members-rest/2)
	s.Put(0, place, &r)
	if n := s.Changes() - changes; n > 2*rest {
		t.Errorf("%d changes", n)
	}
	wantIndexed := func(want int) {
		t.Helper()
		it, found := itemsOf(s, "z"), 0
		it.Between(0, it.Len(), func(r *Record) bool {
			score, member := ScoreOf(r)
			if got, ok := it.Score(member); ok && got == score {
				found++
			}
			return true
		})
		if found != want || it.members.root.count != want {
			t.Errorf("the index has %d members, and %d right ones; want %d", it.members.root.count, found, want)
		}
	}
	wantIndexed(rest)
	s.RollBack(&p)
	wantIndexed(members)
	if s.Digest() != digest {
		t.Error("the content has changed")
	}
}

func TestARemovalLeavesTheRestInAColdIndex(t *testing.T) {
	slow.Test(t)
	const members = 3000
	for _, cut := range [][2]int{{0, 1}, {5, 60}, {0, 1400}, {700, 2300}, {900, members}, {1, members - 1}} {
		s, _ := spilling(Budget{PoolBytes: 1, CommandBytes: 16 << 10, SpillsAll: true})
		it := s.EditItems(new(Record), SortedSet)
		for i := range members {
			it.SetScore(fmt.Appendf(nil, "%05d", i), float64(i/7-100))
		}
		it.RemoveBetween(cut[0], cut[1])
		for i := range members {
			if _, found := it.Score(fmt.Appendf(nil, "%05d", i)); found != (i < cut[0] || i >= cut[1]) {
				t.Fatalf("without %v: member %d is found: %v", cut, i, found)
			}
		}
	}
}
