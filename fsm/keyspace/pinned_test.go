package keyspace

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"redoubt/internal/slow"
)

var histories = flag.Uint64("histories", 100, "number of seeds for TestAnyHistoryLeavesOnlyThePinnedBytes")

// history treats all its keys alike. In a mix, the shapes that count too much would hide those that count too little.
type history struct {
	*Space
	rng         *rand.Rand
	kind        Kind
	keys, items int // the items of String are keys
	every       int // one item in so many is rare
	usual, rare itemShape
}

type itemShape struct {
	nameBytes, valueBytes int
	expireAt              int64
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func newHistory(seed uint64) *history {
	rng := rand.New(rand.NewPCG(seed, 0))
	h := &history{rng: rng, kind: String + Kind(seed%6), every: oneOf(rng, 2, 5, 20, 100)}
	h.Space, _ = spilling(Budget{PoolBytes: 1, CommandBytes: oneOf[int64](rng, 50_000, 0)})
	h.usual = itemShape{
		nameBytes:  oneOf(rng, 8, 8, 8, coldPrefixBytes, longColdKeyBytes-scoreBytes, 200, maxInline+1),
		valueBytes: oneOf(rng, 1, minShortBytes, minColdBytes-1, minColdBytes, 300, maxInline, maxInline+1),
	}
	h.rare = itemShape{
		nameBytes:  oneOf(rng, 8, h.usual.nameBytes, maxInline+1),
		valueBytes: oneOf(rng, 1, minColdBytes, maxInline+1, maxInline+1, blockBytes+1),
		expireAt:   oneOf[int64](rng, 0, 1<<41),
	}
	all := min(6000, 2<<20/(h.usual.nameBytes+h.usual.valueBytes+h.rare.valueBytes/h.every))
	h.items = oneOf(rng, 10, maxSearched+1, 300, all, all)
	h.keys = max(1, all/h.items)
	return h
}

func (h *history) item(i int) *Record {
	shape := h.usual
	if i%h.every == 0 {
		shape = h.rare
	}
	r := &Record{Kind: String, Key: fmt.Appendf(nil, "\x01%07d%*s", i, shape.nameBytes-8, "")}
	if h.kind != Set {
		r.Short = bytes.Repeat([]byte{'v'}, shape.valueBytes)
	}
	if h.kind == String || h.kind == Hash {
		r.ExpireAt = shape.expireAt
	}
	return r
}

// change writes or removes the chosen items of each key.
func (h *history) change(removes bool, isChosen func(i int) bool) {
	descends := h.rng.IntN(2) == 0 || removes && h.kind == List
	for k := range h.keys {
		key, r := fmt.Append(nil, k), Record{}
		place, existed := h.Find(0, key, &r)
		for i := range h.items {
			if descends {
				i = h.items - 1 - i
			}
			switch {
			case !isChosen(i):
			case h.kind == String:
				h.changeKey(k*h.items+i, removes)
			default:
				h.changeItem(h.EditItems(&r, h.kind), i, removes)
			}
		}
		if r.Items != nil && r.Items.Len() > 0 {
			putKey(h.Space, string(key), r)
		} else if r.Items != nil && existed {
			h.Remove(0, place, key)
		}
	}
}

func (h *history) changeKey(i int, removes bool) {
	r := h.item(i)
	if !removes {
		putKey(h.Space, string(r.Key), *r)
	} else if place, found := h.Peek(0, r.Key, new(Record)); found {
		h.Remove(0, place, r.Key)
	}
}

func (h *history) changeItem(it *Items, i int, removes bool) {
	switch r := h.item(i); {
	case h.kind == List && removes:
		it.RemoveBetween(min(i, it.Len()), min(i+1, it.Len()))
	case h.kind == List && it.Len() < h.items:
		it.Insert(min(i, it.Len()), &Record{Kind: String, Short: r.Short})
	case h.kind == List:
		it.Replace(i, &Record{Kind: String, Short: r.Short})
	case h.kind == SortedSet && removes:
		it.RemoveMember(r.Key)
	case h.kind == SortedSet:
		it.SetScore(r.Key, float64(i))
	case removes:
		it.Remove(r.Key)
	default:
		it.Put(r)
	}
}

// step makes one change, perhaps beside a view, and perhaps undoes it.
func (h *history) step() {
	if h.rng.IntN(4) == 0 {
		defer h.Clone().Release()
	}
	h.usual.valueBytes = oneOf(h.rng, 1, h.usual.valueBytes/2, h.usual.valueBytes)
	h.rare.valueBytes = oneOf(h.rng, 1, minColdBytes, maxInline+1)
	h.rare.expireAt = oneOf(h.rng, 0, h.rare.expireAt)
	p := savepointOf(h.Space)
	h.change(h.rng.IntN(2) == 0, oneOf(h.rng,
		func(i int) bool { return i%h.every == 0 },
		func(i int) bool { return i%h.every != 0 },
		func(i int) bool { return i%h.every != 1 },
		func(i int) bool { return i > h.items/h.every },
		func(int) bool { return h.rng.IntN(h.every) > 0 },
	))
	oneOf(h.rng, h.Keep, h.Keep, h.Keep, h.RollBack)(&p)
	if h.rng.IntN(3) > 0 {
		spillFully(h.Space)
	}
}

// checkOnlyPinnedBytesStay spills and measures a Space, which is empty afterwards.
func checkOnlyPinnedBytesStay(t *testing.T, s *Space) {
	t.Helper()
	const noiseBytes = 8 << 10
	spillFully(s)
	clean(t, s)
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	pinnedBytes, before := s.PinnedBytes(), liveBytes()
	s.Flush(0)
	heapBytes := before - liveBytes()
	runtime.KeepAlive(s)
	if plannedBytes := pinnedBytes * 11 / 8; heapBytes > plannedBytes+noiseBytes { // see fsm.MemoryPlan.OverheadBytes
		t.Errorf("%d bytes are in memory, and %d are pinned", heapBytes, pinnedBytes)
	}
}

func TestAnyHistoryLeavesOnlyThePinnedBytes(t *testing.T) {
	slow.Nightly(t)
	for seed := range *histories {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newHistory(seed)
			t.Logf("%d x %v of %d: %v, and one in %d %v", h.keys, h.kind, h.items, h.usual, h.every, h.rare)
			h.change(false, func(int) bool { return true })
			if h.rng.IntN(4) > 0 {
				spillFully(h.Space)
			}
			for range 1 + h.rng.IntN(3) {
				h.step()
				if h.rng.IntN(6) == 0 {
					h.Space = loaded(t, h.Space, h.disk.budget, h.rng.IntN(2) == 0)
				}
			}
			checkOnlyPinnedBytesStay(t, h.Space)
		})
	}
}

func TestLeavesGetColdWhenTheirLargeItemsHaveGone(t *testing.T) {
	slow.Test(t)
	for _, kind := range []Kind{List, Hash, Stream} {
		for _, removes := range []bool{false, true} {
			h := newHistory(0)
			h.kind, h.keys, h.items, h.every = kind, 1, 6000, 20
			h.usual, h.rare = itemShape{8, minColdBytes, 0}, itemShape{8, maxInline + 1, 0}
			h.change(false, func(int) bool { return true })
			spillFully(h.Space)
			h.rare.valueBytes = 1
			h.change(removes, func(i int) bool { return i%h.every == 0 })
			checkOnlyPinnedBytesStay(t, h.Space)
		}
	}
}

// The leaf before each changed one is still full.
func TestKeysThatShrinkFromTheEndShareLeaves(t *testing.T) {
	s, _ := spilling(Budget{})
	stringKeys(10_000, maxInline)(s)
	for i := s.Len(0) - 1; i >= 0; i-- {
		putKey(s, string(s.At(0, i).Key), Record{Kind: String})
	}
	checkOnlyPinnedBytesStay(t, s)
}

func TestTheShortLeavesAtTheEndsOfAListGetCold(t *testing.T) {
	s, _ := spilling(Budget{PoolBytes: 1})
	for k := range 500 {
		var r Record
		for i := range 18 { // two full leaves, and one element at each end
			s.EditItems(&r, List).Insert(i%17, &Record{Kind: String, Short: make([]byte, 490)})
		}
		putKey(s, fmt.Sprint(k), r)
	}
	checkOnlyPinnedBytesStay(t, s)
}

// A long key cannot have a stub, so the block of its value gets cold by itself.
func TestAValueWithColdPartsGetsAStubUnderAShortKey(t *testing.T) {
	s, _ := spilling(Budget{PoolBytes: 1})
	longKey := make([]byte, maxInline+1)
	putKey(s, string(longKey), Record{Kind: String, Short: bytes.Repeat([]byte{'v'}, 2000)})
	spillFully(s)
	var r Record
	s.Find(0, longKey, &r)
	manyKeys(1000, func(s *Space, key string) { putKey(s, key, s.Copy(&r)) })(s)
	checkOnlyPinnedBytesStay(t, s)
}

func TestAnUndoneWriteLeavesOnlyThePinnedBytes(t *testing.T) {
	for _, length := range []int{maxInline + 1, blockBytes + 4, 3*blockBytes + 4} {
		for _, added := range []int{1, blockBytes - 100, 1000 * blockBytes} {
			s, _ := spilling(Budget{PoolBytes: 1, CommandBytes: 64 << 20})
			stringKeys(100, length)(s)
			p := savepointOf(s)
			for i := range s.Len(0) {
				r := s.At(0, i)
				s.Find(0, r.Key, &r)
				s.Write(&r, length+added, []byte("v"))
				putKey(s, string(r.Key), r)
			}
			s.RollBack(&p)
			checkOnlyPinnedBytesStay(t, s)
		}
	}
}

func TestAnUndoWithoutRoomKeepsPinnedCollectionsInMemory(t *testing.T) {
	for _, items := range []int{20, 2000} {
		s, _ := spilling(Budget{PoolBytes: 1, CommandBytes: 64 << 20})
		putItems(s, "k", Pinned, items, 100)
		p, r := savepointOf(s), s.At(0, 0)
		s.EditItems(&r, Pinned).Put(&Record{Kind: String, Key: []byte{1, 0}, Short: []byte("v")})
		putKey(s, "k", r)
		s.disk.overdrawnBytes = 1
		s.RollBack(&p)
		if s.ColdBytes() > 0 {
			t.Errorf("%d items: %d bytes are cold", items, s.ColdBytes())
		}
	}
}

// No two such leaves fit into one.
func TestHalfFullColdLeavesKeepShortKeys(t *testing.T) {
	h := newHistory(0)
	h.kind, h.keys, h.items, h.every = Stream, 1, 20_000, 1
	h.rare = itemShape{longColdKeyBytes, 1, 0}
	h.change(false, func(int) bool { return true })
	h.change(true, func(i int) bool { return i%20 > 10 })
	spillFully(h.Space)
	h.At(0, 0).Items.root.leaves(func(c *child) bool {
		if bytes := c.storedTotals().bytes; bytes > maxPage/2 && int64(len(c.page)) > bytes/coldLeafShare {
			t.Errorf("a leaf of %d bytes keeps %d", bytes, len(c.page))
		}
		return !t.Failed()
	})
}

// The pool follows the heap, so it would grow without end by memory that is counted and not there.
func TestDeepCopiesTakeTheMemoryThatTheyCount(t *testing.T) {
	slow.Test(t)
	for name, fill := range map[string]func(*Space){
		"string":        stringKeys(1, 200_000),
		"long elements": func(s *Space) { putItems(s, "k", List, 4, 50_000) },
		"sorted set":    func(s *Space) { putItems(s, "k", SortedSet, 1000, 100) },
	} {
		for _, poolBytes := range []int64{2 << 20, 1 << 30} {
			s, _ := spilling(Budget{PoolBytes: poolBytes, CommandBytes: 100_000})
			fill(s)
			r := s.At(0, 0)
			for i := range 100 {
				putKey(s, fmt.Sprint("copy", i), s.DeepCopy(&r))
			}
			countedBytes, before := s.Bytes()-s.ColdBytes(), liveBytes()
			s.Flush(0)
			if heapBytes := before - liveBytes(); heapBytes < countedBytes/2 || heapBytes > 2*poolBytes {
				t.Errorf("%s, pool of %d: the heap has %d of %d bytes", name, poolBytes, heapBytes, countedBytes)
			}
			runtime.KeepAlive(s)
		}
	}
}

func TestTheCopyOfATableOfBlocksCounts(t *testing.T) {
	s, _ := spilling(Budget{PoolBytes: 1 << 40})
	r := Record{Kind: String}
	s.Write(&r, 500<<20, []byte("v"))
	putKey(s, "k", r)
	defer s.Clone().Release()
	heapBytes, countedBytes := -liveBytes(), -s.disk.grownBytes
	s.Write(&r, 0, []byte("v"))
	heapBytes, countedBytes = heapBytes+liveBytes(), countedBytes+s.disk.grownBytes
	if heapBytes > 2*countedBytes {
		t.Errorf("the heap grows by %d bytes, and %d count", heapBytes, countedBytes)
	}
	runtime.KeepAlive(r)
}

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its content for one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc) // heap.Live is not exact
}

// longColdKeyBytes is longer than any key that a cold leaf keeps.
const longColdKeyBytes = 96
