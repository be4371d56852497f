package keyspace

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

// leafChanges are changes by a client that knows the leaves. Each gets the items from ≤ i < to of one leaf.
var leafChanges = []struct {
	name   string
	change func(it *Items, from, to int)
}{
	{"drop", func(it *Items, from, to int) { it.RemoveBetween(max(from, 1), to) }},
	{"keep one item", func(it *Items, from, to int) { it.RemoveBetween(from+1, to) }},
	{"keep a third", func(it *Items, from, to int) { it.RemoveBetween(from+(to-from+2)/3, to) }},
	{"shorten", func(it *Items, from, to int) {
		for i := from; i < to && it.kind == List; i++ {
			it.Replace(i, &Record{Kind: String, Short: make([]byte, 30)})
		}
	}},
	{"insert after its end", func(it *Items, _, to int) {
		for i := 20; i > 0; i-- {
			if it.kind == List {
				it.Insert(to, &Record{Kind: String, Short: make([]byte, 30)})
				continue
			}
			last := it.At(to - 1)
			score, _ := ScoreOf(&last)
			it.SetScore(fmt.Append(nil, score, i, it.Len()), score+float64(i)/32)
		}
	}},
}

// changeLeaves changes one in so many leaves, from the last to the first.
func changeLeaves(it *Items, every, first int, change func(it *Items, from, to int)) {
	ends := []int{0}
	it.root.leaves(func(c *child) bool {
		ends = append(ends, ends[len(ends)-1]+c.count)
		return true
	})
	for i, to := range slices.Backward(ends[1:]) {
		if i%every == first {
			change(it, ends[i], to)
		}
	}
}

// The hand does not run here, because it rests while the count is within the budget. COPY multiplies any difference.
func TestLeavesTakeAboutTheMemoryThatTheyCount(t *testing.T) {
	slow.Nightly(t)
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s, _ := spilling(Budget{PoolBytes: 1 << 40})
		kind, itemBytes := oneOf(rng, List, SortedSet), oneOf(rng, 20, 200, 980)
		var r Record
		it := s.EditItems(&r, kind)
		for i := range 800_000 / (itemBytes + 20) {
			if kind == List {
				it.Insert(i, &Record{Kind: String, Short: make([]byte, itemBytes)})
			} else {
				it.SetScore(fmt.Appendf(nil, "%*d", itemBytes, i), float64(i))
			}
		}
		steps := fmt.Sprint(kind, " of ", itemBytes)
		for range 4 {
			c, every := oneOf(rng, leafChanges...), oneOf(rng, 2, 2, 3)
			changeLeaves(it, every, rng.IntN(every), c.change)
			steps += fmt.Sprintf(", %s in 1 of %d", c.name, every)
			if rng.IntN(2) == 0 {
				p := spillerOfChange(s.disk)
				p.leftBytes = math.MaxInt64
				p.collection(it)
				steps += ", spill"
			}
			takenBytes, countedBytes := leafBytes(&it.tree), it.totals.memoryBytes()
			if takenBytes > countedBytes*3/2+maxPage/4 {
				t.Fatalf("seed %d: %s: the leaves take %d bytes, and %d count", seed, steps, takenBytes, countedBytes)
			}
		}
		putKey(s, "k", r)
		if err := s.Check(); err != nil {
			t.Fatalf("seed %d: %s: %v", seed, steps, err)
		}
	}
}

func leafBytes(t *tree) (n int64) {
	t.root.leaves(func(c *child) bool {
		n += childBytes + int64(len(c.page))
		return true
	})
	return n
}
