package keyspace

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"redoubt/internal/slow"
)

var worstShapes = flag.Uint64("shapes", 100, "number of seeds for TestTheWorstShapeOfAnyValueFitsThePlan")

// worstShape is a value whose leaves are as empty as the joins allow. It does not matter which commands would give it
// that shape: a client can learn the order of the items, and COPY repeats any value as often as it likes.
type worstShape struct {
	kind        Kind
	keyBytes    int
	items       int
	every       int // one item in so many is rare
	usual, rare itemShape
	isOnePlace  bool // all items have the same score, or the same time
	evenBytes   int  // each second leaf has at most so many bytes; the others are as short as possible
}

// logUniform returns a number in [lowest, highest]. Each order of magnitude has the same chance.
func logUniform(rng *rand.Rand, lowest, highest int) int {
	return int(float64(lowest) * math.Pow(float64(highest+1)/float64(lowest), rng.Float64()))
}

func newWorstShape(seed uint64) worstShape {
	rng := rand.New(rand.NewPCG(seed, 1))
	item := func(maxBytes int) itemShape {
		return itemShape{
			nameBytes:  oneOf(rng, 8, logUniform(rng, 8, 100), logUniform(rng, 24, 100), logUniform(rng, 8, maxBytes)),
			valueBytes: oneOf(rng, 1, logUniform(rng, 1, 200), logUniform(rng, 1, maxBytes)),
			expireAt:   oneOf[int64](rng, 0, 1<<41),
		}
	}
	w := worstShape{
		kind: oneOf(rng, String, List, Set, SortedSet, SortedSet, Hash, Hash, Stream), keyBytes: oneOf(rng, 6, 6, 6, maxInline+1),
		every: logUniform(rng, 2, 300), usual: item(oneOf(rng, maxInline, 2*blockBytes)), isOnePlace: rng.IntN(2) == 0,
		evenBytes: oneOf(rng, maxPage, maxPage, maxPage/2+rng.IntN(maxPage/2)),
	}
	w.rare = oneOf(rng, w.usual, w.usual, item(2*blockBytes))
	itemBytes := w.usual.nameBytes + 10
	if w.kind != Set && w.kind != SortedSet {
		itemBytes += w.usual.valueBytes
	}
	allBytes := oneOf(rng, logUniform(rng, 10, maxPage), maxPage*logUniform(rng, 1, 4), logUniform(rng, maxPage, 30*maxPage))
	w.items = min(allBytes/itemBytes, 3000) + 1 + rng.IntN(4)
	if w.kind == SortedSet && rng.IntN(3) == 0 {
		w.items = maxSearched + 1 + rng.IntN(4)
	}
	return w
}

func (w worstShape) record(s *Space) (r Record) {
	if w.kind == String {
		r.Kind = String
		for range w.every { // the table of blocks grows in steps
			s.Write(&r, r.Len()+w.items*w.rare.valueBytes/w.every, bytes.Repeat([]byte{'v'}, w.usual.valueBytes/w.every+1))
		}
		return r
	}
	it := s.EditItems(&r, w.kind)
	h := history{kind: w.kind, items: w.items, every: w.every, usual: w.usual, rare: w.rare}
	for i := range w.items {
		switch item := h.item(i); {
		case w.kind == SortedSet && w.isOnePlace:
			it.SetScore(item.Key, 1)
		case w.kind == Stream && !w.isOnePlace:
			item.Key[1], item.Key[2], item.Key[3], item.Key[4] = 0, 0, byte(i>>8), byte(i)
			it.Put(item)
		default:
			h.changeItem(it, i, false)
		}
	}
	if it.isDense { // a collection that was larger stays a tree
		it.becomeTree()
	}
	w.reshape(&it.tree, it.generations())
	if it.members != nil {
		w.reshape(it.members, it.generations())
	}
	return r
}

// reshape gives t short and long leaves in turn, of which no two neighbours fit into one.
func (w worstShape) reshape(t *tree, g *generations) {
	next := newTree()
	next.totals = t.totals
	var open child
	maxBytes, isLong := maxPage-w.evenBytes, false
	end := func() {
		l := child{leaf: open.excerpt(g, 0, open.page.count(), 0)}
		l.sum()
		if next.root.node == nil {
			next.appendLeaf(g, &l)
		} else { // as a split does
			next.root.node.insert(len(next.root.node.children), &l)
			next.root.sum()
		}
		open, isLong, maxBytes = child{}, !isLong, maxPage-l.live()
		if isLong {
			maxBytes = w.evenBytes
		}
	}
	t.root.leaves(func(c *child) bool {
		for i := range c.count {
			recordBytes := c.page.entry() + layoutOf(c.page.record(i)).size
			if open.page != nil && (isLong && open.live()+recordBytes > maxBytes || !isLong && open.live() > maxBytes) {
				end()
			}
			if open.page == nil {
				open.leaf = leaf{page: newPage(2 * maxPage), made: g.current}
			}
			open.appendFrom(&c.leaf, i, i+1)
		}
		return true
	})
	end()
	*t = next
}

func TestTheWorstShapeOfAnyValueFitsThePlan(t *testing.T) {
	slow.Nightly(t)
	for seed := range *worstShapes {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newWorstShape(seed)
			t.Logf("%+v", w)
			s, _ := spilling(Budget{PoolBytes: 1, CommandBytes: 64 << 20})
			for i := 0; s.PinnedBytes() < 60_000 && s.Bytes() < 8<<20; i++ {
				putKey(s, fmt.Sprintf("%*d", w.keyBytes, i), w.record(s))
			}
			checkOnlyPinnedBytesStay(t, s)
		})
	}
}
