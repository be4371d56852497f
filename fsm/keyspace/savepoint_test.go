package keyspace

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

// changer makes random changes of all kinds.
type changer struct {
	*Space
	rng *rand.Rand
}

func (c changer) blob() []byte {
	return bytes.Repeat([]byte{byte(c.rng.IntN(3))}, []int{1, 20, 20, 70, 300, 1200}[c.rng.IntN(6)])
}

// edit changes the value of a key. The change is incomplete until put is called.
func (c changer) edit() (put func()) {
	db, key, other := c.rng.IntN(2), fmt.Append(nil, c.rng.IntN(4)), fmt.Append(nil, c.rng.IntN(4))
	r := []Record{
		{Kind: String}, {Kind: List}, {Kind: Hash}, {Kind: SortedSet},
		{Kind: 8, Encoding: EncodingRaw}, {Kind: 255, Encoding: EncodingItems},
	}[c.rng.IntN(6)]
	existed := c.Get(db, c.Place(key), key, &r)
	switch n := c.rng.IntN(60); {
	case n == 0:
		return func() { c.Flush(db) }
	case n == 1:
		return func() { c.Swap(0, 1) }
	case n < 6 && existed:
		r, key = c.Copy(&r), other
	case n > 55 && existed:
		r, key = c.DeepCopy(&r), other
	case r.Kind == String:
		c.Write(&r, c.rng.IntN(r.Len()+20_000), c.blob())
	case r.HasBytes():
		c.editRegistered(&r)
	default:
		it := c.EditItems(&r, r.Kind)
		for range []int{1, 3, 150}[c.rng.IntN(3)] {
			c.editItem(it)
			if r.Kind == Hash && c.rng.IntN(50) == 0 {
				r.SetEncoding([]Encoding{EncodingListed, EncodingRaw}[c.rng.IntN(2)])
			}
		}
		if from := c.rng.IntN(it.Len() + 1); n < 20 {
			it.RemoveBetween(from/2, from+c.rng.IntN(it.Len()-from+1))
		} else if n < 25 {
			it.RemoveBetween(min(from, 10), it.Len())
		} else if n < 35 && r.Kind != SortedSet {
			it.RemoveEach(slices.Sorted(slices.Values(c.rng.Perm(it.Len())[:from])))
		}
	}
	return func() {
		r.Key, r.Version = key, 1
		if r.Items == nil || r.Items.Len() > 0 {
			c.Put(db, c.Place(key), &r)
		} else if existed {
			c.Remove(db, c.Place(key), key)
		}
	}
}

// editRegistered makes many short changes. Some of them leave only zeros in their block.
func (c changer) editRegistered(r *Record) {
	for range 1 + c.rng.IntN(8) {
		if c.rng.IntN(20) == 0 {
			c.journal.size += maxJournalBytes / 2
		}
		switch at := c.rng.IntN(r.Len() + 1); c.rng.IntN(12) {
		case 0:
			c.Extend(r, r.Len()+1+c.rng.IntN(3*blockBytes))
		case 1:
			c.Truncate(r, at)
		case 2:
			c.Write(r, at, c.blob())
		case 3, 4, 5:
			c.Write(r, at, bytes.Repeat([]byte{byte(c.rng.Uint32())}, 1+c.rng.IntN(300)))
		default:
			c.Write(r, at-at%blockBytes, []byte{byte(c.rng.IntN(2))})
		}
	}
}

func (c changer) editItem(it *Items) {
	if c.rng.IntN(1000) == 0 {
		c.journal.size += maxJournalBytes
	}
	n := c.rng.IntN(300)
	length := max(30, map[int]int{0: 1200, 1: 1200, 2: 3000}[n%40], map[int]int{7: 16_000}[n])
	name, adds := fmt.Appendf(nil, "%0*d", length, n), c.rng.IntN(4) > 0 || it.Len() == 0
	switch {
	case it.kind == List && adds:
		it.Insert(c.rng.IntN(it.Len()+1), &Record{Kind: String, Short: c.blob()})
	case it.kind == List:
		it.Replace(c.rng.IntN(it.Len()), &Record{Kind: String, Short: c.blob()})
	case it.kind == Hash && adds:
		it.Put(&Record{Kind: String, Key: name, Short: c.blob(), ExpireAt: c.rng.Int64N(3)})
	case it.kind == Hash:
		it.Remove(name)
	case it.kind == Stream && adds:
		it.Put(&Record{Kind: String, Key: append([]byte{0}, name...), Short: c.blob()})
	case it.kind == Stream:
		it.Remove(append([]byte{0}, name...))
	case adds:
		it.SetScore(name, c.rng.Float64())
	default:
		it.RemoveMember(name)
	}
}

// nest makes changes under a savepoint, and keeps them or rolls them back. With isLeftOpen it does
// neither, as after a panic.
func (c changer) nest(t *testing.T, depth int) (isLeftOpen bool) {
	before, p := contentOfSpace(t, c.Space), savepointOf(c.Space)
	for i := c.rng.IntN(6); i > 0 && !isLeftOpen; i-- {
		if depth < 2 && c.rng.IntN(4) == 0 {
			isLeftOpen = c.nest(t, depth+1)
		} else if put := c.edit(); c.rng.IntN(20) > 0 {
			put()
		} else {
			isLeftOpen = true
		}
	}
	switch {
	case isLeftOpen && depth > 0 && c.rng.IntN(2) == 0:
		return true
	case !isLeftOpen && c.rng.IntN(3) > 0:
		c.Keep(&p)
	default:
		c.RollBack(&p)
		if contentOfSpace(t, c.Space) != before {
			t.Fatal("RollBack has not restored the content")
		}
	}
	return false
}

// contentOfSpace checks the structure of a Space and its indexes, and returns its totals.
func contentOfSpace(t *testing.T, s *Space) string {
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	for db := range s.Databases() {
		s.Walk(db, 0, func(_ Place, r *Record) bool {
			if it := r.Items; it != nil && it.kind == SortedSet && (it.members != nil || it.Len() > maxSearched) {
				again := s.Clone()
				defer again.Release()
				own := again.EditItems(&Record{Items: it}, SortedSet)
				own.indexMembers()
				own.members.totals.cold = it.members.totals.cold
				if own.members.totals != it.members.totals {
					t.Fatal("the index of a sorted set differs from its items")
				}
			}
			return true
		})
	}
	return fmt.Sprint(s.Digest(), s.Bytes(), s.SoonestMs())
}

// RollBack restores the content after any changes, also with nested savepoints, a full journal and
// incomplete changes. Clones do not change.
func TestRollBack(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	c := changer{New(2, Secret{1, 2}), rand.New(rand.NewPCG(seed, 0))}
	for range 40 {
		clone, want := c.Clone(), contentOfSpace(t, c.Space)
		for range 5 {
			c.nest(t, 0)
		}
		if contentOfSpace(t, clone) != want {
			t.Fatal("a clone has changed")
		}
		clone.Release()
		for range 10 {
			c.nest(t, 0)
		}
	}
	if len(c.clones) > 0 {
		t.Errorf("%d clones were not released", len(c.clones))
	}
}

// The journal stops growing when it has a clone, also if there are many inner savepoints.
func TestFullJournalDoesNotGrow(t *testing.T) {
	s, key := New(1, Secret{1, 2}), []byte("k")
	outer := savepointOf(s)
	s.journal.size += maxJournalBytes + 1
	for range 100 {
		inner := savepointOf(s)
		s.Keep(&inner)
		r := Record{Key: key}
		s.Get(0, s.Place(key), key, &r)
		s.EditItems(&r, Hash).Put(&Record{Kind: String, Key: key, Short: make([]byte, 2*maxInline)})
		s.Put(0, s.Place(key), &r)
	}
	if n := len(s.journal.values); n > 0 {
		t.Errorf("the journal has %d values", n)
	}
	s.RollBack(&outer)
	if s.Len(0) != 0 {
		t.Error("RollBack has not removed the key")
	}
}

// One command may change a value millions of times before it stores the key.
func TestFullJournalDoesNotGrowWithinOneValue(t *testing.T) {
	for name, change := range map[string]func(s *Space, r *Record, i int){
		"Write":    func(s *Space, r *Record, i int) { s.Write(r, i, []byte{1}) },
		"Extend":   func(s *Space, r *Record, i int) { s.Extend(r, blockBytes+i) },
		"Truncate": func(s *Space, r *Record, i int) { s.Truncate(r, r.Len()-1) },
	} {
		s, r := New(1, Secret{1, 2}), Record{Kind: 8, Encoding: EncodingRaw, Key: []byte("k"), Version: 1}
		s.Write(&r, 0, bytes.Repeat([]byte{2}, blockBytes))
		s.Put(0, s.Place(r.Key), &r)
		before, p := contentOfSpace(t, s), savepointOf(s)
		s.journal.size += maxJournalBytes/4 - 5*savedBytes
		for i := range 100 {
			change(s, &r, 1+i)
		}
		s.Put(0, s.Place(r.Key), &r)
		if n := len(s.journal.values); n == 0 || n > 10 {
			t.Errorf("%s: the journal has %d values", name, n)
		}
		s.RollBack(&p)
		if contentOfSpace(t, s) != before {
			t.Errorf("%s: RollBack has not restored the content", name)
		}
	}
}

func TestTheJournalTakesTheMemoryThatItCounts(t *testing.T) {
	s := New(1, Secret{1, 2})
	write := stringKeys(10_000, 900)
	write(s)
	before := liveBytes()
	savepointOf(s)
	write(s)
	if taken := liveBytes() - before; taken > s.journal.size*3/2 {
		t.Errorf("the journal takes %d bytes, and counts %d", taken, s.journal.size)
	}
}

// Small changes of a long string need no clone. With a clone they would copy its table of blocks.
func TestSmallChangesOfALongString(t *testing.T) {
	s, r := New(1, Secret{1, 2}), Record{Kind: String, Key: []byte("k")}
	savepointOf(s)
	for range 10 {
		s.Write(&r, maxJournalBytes, []byte{1})
		s.Put(0, s.Place(r.Key), &r)
	}
	if len(s.clones) > 0 {
		t.Error("the journal has made a clone")
	}
}

func savepointOf(s *Space) (p Savepoint) {
	s.Savepoint(&p)
	return p
}

func TestRollBackOfManyInnerSavepointsWithASpilledJournal(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	s, _ := spilling(Budget{PoolBytes: 1, CommandBytes: 8 << 20}) // values stay in memory, and change in place
	c := changer{s, rand.New(rand.NewPCG(seed, 0))}
	edit := func(most int) {
		for range c.rng.IntN(most + 1) {
			c.edit()()
			if s.journal.isOpen && c.rng.IntN(4) == 0 {
				s.spillJournal()
			}
		}
	}
	for range 120 {
		s.openAccount()
		edit(4)
		view := s.Clone()
		if c.rng.IntN(2) == 0 {
			view.Release()
			view = nil
		}
		before, outer := contentOfSpace(t, s), savepointOf(s)
		for range 6 {
			edit(4)
			inner := savepointOf(s)
			edit(6)
			if c.rng.IntN(10) == 0 {
				s.RollBack(&inner)
			} else {
				s.Keep(&inner)
			}
		}
		s.RollBack(&outer)
		if contentOfSpace(t, s) != before {
			t.Fatal("RollBack has not restored the content")
		}
		if view != nil {
			view.Release()
		}
	}
}

// largeList returns a Space with a list under the key k, and a function that removes many of its elements.
func largeList(budget Budget) (s *Space, trim func()) {
	s, _ = spilling(budget)
	var r Record
	for range 2000 {
		s.EditItems(&r, List).Insert(0, &Record{Kind: String, Short: bytes.Repeat([]byte("v"), 900)})
	}
	putKey(s, "k", r)
	return s, func() {
		s.Find(0, []byte("k"), &r)
		s.EditItems(&r, List).RemoveBetween(0, maxSavedAtOnce)
		putKey(s, "k", r)
	}
}

func spilledBlocks(s *Space) (blocks int) {
	for _, old := range s.journal.values {
		if old.run != nil {
			old.run.eachAddress(s.disk, func(Address) { blocks++ })
		}
	}
	return blocks
}

func TestATransactionKeepsOnlyTheFirstImageOfAValue(t *testing.T) {
	s, trim := largeList(Budget{PoolBytes: 100 << 20, CommandBytes: 100 << 20})
	content, transaction, firstBlocks := contentOfSpace(t, s), savepointOf(s), 0
	for range 3 {
		trim()
		s.spillJournal()
		firstBlocks = cmp.Or(firstBlocks, spilledBlocks(s))
	}
	if blocks := spilledBlocks(s); blocks != firstBlocks {
		t.Errorf("the journal has %d blocks, and %d after the first command", blocks, firstBlocks)
	}
	s.RollBack(&transaction)
	if contentOfSpace(t, s) != content {
		t.Error("RollBack has not restored the content")
	}
}

func TestAnUndoGivesWayBeforeItsNextCommandBegins(t *testing.T) {
	s, _ := largeList(Budget{PoolBytes: 3 << 20, CommandBytes: 64 << 10})
	s.openAccount()
	s.BeginUndo(new(Undo))
	s.Remove(0, s.Place([]byte("k")), []byte("k"))
	savepointOf(s)
	if s.journal.keys[0].run == nil {
		t.Error("the journal keeps the list in memory")
	}
}

func TestTheJournalWritesNoImageOfPagesThatItSharesWithAView(t *testing.T) {
	s, trim := largeList(Budget{PoolBytes: 100 << 20, CommandBytes: 100 << 20})
	s.Clone()
	content, transaction := contentOfSpace(t, s), savepointOf(s)
	trim()
	savepointOf(s)
	trim()
	s.spillJournal()
	if blocks := spilledBlocks(s); blocks > 1 {
		t.Errorf("the journal has %d blocks", blocks)
	}
	s.RollBack(&transaction)
	if contentOfSpace(t, s) != content {
		t.Error("RollBack has not restored the content")
	}
}
