package keyspace

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"redoubt/internal/slow"
)

// testValues count their reads, and have faults on request.
type testValues struct {
	holds int
	MemoryValues
	reads          int
	readBytes      int // without those from the cache
	isFull, isSlow bool
	err            error
	fetched        []Address
	sweepBytes     int64 // 0: there are no sweeps
}

func (v *testValues) Append(b []byte) (Address, bool) {
	if v.isFull {
		return Address{}, false
	}
	return v.MemoryValues.Append(b)
}

func (v *testValues) IsCached(a Address) bool { return !v.isSlow || slices.Contains(v.fetched, a) }

func (v *testValues) Cached(a Address) []byte {
	if !v.IsCached(a) {
		return nil
	}
	v.reads++
	return v.MemoryValues.Cached(a)
}

func (v *testValues) Read(a Address, _ bool) ([]byte, error) {
	v.reads++
	v.readBytes += a.Length
	return v.MemoryValues.Cached(a), v.err
}

func (v *testValues) ReadMany(addresses []Address, passedBytes int) ([][]byte, error) {
	v.reads++
	for _, a := range addresses {
		v.readBytes += a.Length
	}
	parts, _ := v.MemoryValues.ReadMany(addresses, passedBytes)
	return parts, v.err
}

func (v *testValues) Prefetch(addresses []Address, _ bool) func() {
	return func() { v.fetched = append(v.fetched, addresses...) }
}

func (v *testValues) Hold() Values { v.holds++; return v }
func (v *testValues) Release()     { v.holds-- }

func (v *testValues) NeedsSweep(bytes int64) bool { return v.sweepBytes > 0 && bytes >= v.sweepBytes }

var spillsAll = Budget{PoolBytes: 1, SpillsAll: true}

func spilling(b Budget) (*Space, *testValues) {
	s, v := New(2, Secret{1, 2}), &testValues{}
	s.UseValues(v, b)
	return s, v
}

func spillFully(s *Space) {
	for range 2 { // the hand may be in the middle of a round
		for s.hand.restBytes = 0; s.Spill(); {
		}
	}
}

// loaded returns the Space of an image of s.
func loaded(t *testing.T, s *Space, b Budget, isThin bool) *Space {
	t.Helper()
	next, _ := spilling(b)
	next.UseParallel(inGoroutines)
	m := NewImage(s)
	if isThin {
		m.MakeThin()
		next.UseValues(s.disk.values, b)
	}
	var image []byte
	var err error
	for last := false; !last && err == nil; {
		image, last, err = m.Next(image, 3000)
	}
	if err := errors.Join(err, next.Load(bufio.NewReader(bytes.NewReader(image)), isThin)); err != nil {
		t.Fatal(err)
	}
	return next
}

// clean destroys the values that a thin image does not name.
func clean(t *testing.T, s *Space) {
	m, all, isNamed := NewImage(s), s.disk.values.(*testValues).all, map[uint64]bool{}
	m.MakeThin()
	for last := false; !last; {
		var err error
		if _, last, err = m.Next(nil, 3000); err != nil {
			t.Fatal(err)
		}
		for _, a := range m.Omitted() {
			isNamed[a.Offset] = true
		}
	}
	for i := range all {
		if !isNamed[uint64(i+1)] {
			all[i] = nil
		}
	}
}

type sumMeter struct{ steps, bytes int }

func (m *sumMeter) Count(steps, bytes int) { m.steps, m.bytes = m.steps+steps, m.bytes+bytes }

func (m *sumMeter) MakeRoom(int)  {}
func (m *sumMeter) CountCold(int) {}

// Two Spaces get the same changes. One of them spills, has no room at times, and is loaded from its images.
func TestNothingDependsOnWhatIsCold(t *testing.T) {
	slow.Test(t)
	budgets := []Budget{spillsAll, {PoolBytes: 1}, {PoolBytes: 50_000, BufferBytes: 10_000}, {PoolBytes: 200_000, CommandBytes: 3000}}
	budgets[2].WantsDefrag = func() bool { return true }
	budgets[3].WantsDefrag = budgets[2].WantsDefrag
	for seed := range uint64(32) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			faults, budget := rand.New(rand.NewPCG(seed, 2)), budgets[seed%4]
			plain := changer{New(2, Secret{1, 2}), rand.New(rand.NewPCG(seed, 1))}
			cold := changer{nil, rand.New(rand.NewPCG(seed, 1))}
			cold.Space, _ = spilling(budget)
			for range 25 {
				clone, before := cold.Clone(), contentOfSpace(t, cold.Space)
				if faults.IntN(2) == 0 {
					clone.Release()
					clone = nil
				}
				values := cold.disk.values.(*testValues)
				values.isFull = faults.IntN(8) == 0
				sameChanges(t, plain, cold)
				for range faults.IntN(4) {
					cold.Spill()
				}
				if clone != nil && contentOfSpace(t, clone) != before {
					t.Fatal("a clone has changed")
				} else if clone != nil {
					clone.Release()
				}
				values.isFull = false
				if faults.IntN(3) == 0 {
					clean(t, cold.Space)
				}
				if faults.IntN(5) == 0 {
					cold.Space = loaded(t, cold.Space, budgets[faults.IntN(4)], faults.IntN(2) == 0)
				}
				if want, got := contentOfSpace(t, plain.Space), contentOfSpace(t, cold.Space); got != want {
					t.Fatalf("the content is %s, want %s", got, want)
				}
			}
		})
	}
}

func sameChanges(t *testing.T, both ...changer) {
	var counted [2]sumMeter
	for i, c := range both {
		p := savepointOf(c.Space)
		c.SetMeter(&counted[i])
		for range 1 + c.rng.IntN(4) {
			c.edit()()
		}
		c.SetMeter(nil)
		c.Keep(&p)
		c.nest(t, 0)
	}
	if counted[0] != counted[1] || both[0].PinnedBytes() != both[1].PinnedBytes() {
		t.Fatalf("counted %v, pinned %d and %d", counted, both[0].PinnedBytes(), both[1].PinnedBytes())
	}
}

func putKey(s *Space, key string, r Record) {
	r.Key, r.Version = []byte(key), 1
	s.Put(0, s.Place(r.Key), &r)
}

func putItems(s *Space, key string, kind Kind, count, valueBytes int) {
	var r Record
	it, value := s.EditItems(&r, kind), bytes.Repeat([]byte{'v'}, valueBytes)
	for i := range count {
		switch name := fmt.Appendf([]byte{1}, "%015d", i); kind {
		case List:
			it.Insert(i, &Record{Kind: String, Short: value})
		case SortedSet:
			it.SetScore(append(name, value...), float64(i))
		default:
			it.Put(&Record{Kind: String, Key: name, Short: value})
		}
	}
	putKey(s, key, r)
}

func manyKeys(count int, put func(s *Space, key string)) func(s *Space) {
	return func(s *Space) {
		for i := range count {
			put(s, fmt.Sprint("k", i))
		}
	}
}

func stringKeys(count, length int) func(s *Space) {
	return manyKeys(count, func(s *Space, key string) {
		putKey(s, key, Record{Kind: String, Short: bytes.Repeat([]byte{'v'}, length)})
	})
}

func collections(keys int, kind Kind, items, valueBytes int) func(s *Space) {
	return manyKeys(keys, func(s *Space, key string) { putItems(s, key, kind, items, valueBytes) })
}

// shapes has each way in which something is cold. The key k0 exists in all.
var shapes = map[string]func(s *Space){
	"strings in pages":         stringKeys(2000, 900),
	"strings of one block":     stringKeys(500, 4096),
	"strings of many blocks":   stringKeys(4, 500_000),
	"packed hashes":            collections(2000, Hash, 10, 60),
	"small hashes":             collections(500, Hash, 3, 1500),
	"a list of short elements": collections(1, List, 50_000, 30),
	"a list of long elements":  collections(1, List, 1000, 2000),
	"a list of huge elements":  collections(1, List, 20, 100_000),
	"lists that have shrunk": func(s *Space) {
		collections(300, List, 200, 200)(s)
		spillFully(s)
		for i := range 300 {
			var r Record
			s.Find(0, fmt.Append(nil, "k", i), &r)
			s.EditItems(&r, List).RemoveBetween(0, 170)
			putKey(s, fmt.Sprint("k", i), r)
		}
	},
	"a sorted set of long members": collections(1, SortedSet, 4000, 500),
	"a sorted set of jobs":         collections(1, SortedSet, 2000, 1200),
	"a sorted set of long jobs":    collections(1, SortedSet, 300, 8000),
	"a stream":                     collections(1, Stream, 20_000, 80),
	"a hash":                       collections(1, Hash, 20_000, 80),
	"a sorted set":                 collections(1, SortedSet, 20_000, 30),
}

func eachShape(t *testing.T, test func(t *testing.T, s *Space, v *testValues)) {
	for name, fill := range shapes {
		t.Run(name, func(t *testing.T) {
			s, v := spilling(Budget{PoolBytes: 1})
			fill(s)
			spillFully(s)
			v.reads, v.readBytes = 0, 0
			test(t, s, v)
		})
	}
}

// heapOf adds up the memory of a tree, without what the allocator adds.
func heapOf(c *child) (n int) {
	const blobBytes, itemsBytes = 88, 200
	if c.node != nil {
		for i := range c.node.children {
			n += childBytes + heapOf(&c.node.children[i])
		}
	}
	for _, big := range c.larges() {
		n += largeBytes + len(big.key)
		if it := big.items; it != nil {
			n += itemsBytes + heapOf(&it.root)
			if it.members != nil {
				n += heapOf(&it.members.root)
			}
		} else if big.blob != nil {
			n += blobBytes + len(big.blob.blocks)*coldBlockBytes + big.blob.length - big.blob.coldBytes
		}
	}
	return n + len(c.page)
}

func TestOnlyThePinnedBytesStayInMemory(t *testing.T) {
	slow.Test(t)
	eachShape(t, func(t *testing.T, s *Space, _ *testValues) {
		heap, pinned := int64(heapOf(&s.databases[0].root)), s.PinnedBytes()
		if heap > pinned*5/4 || heap < pinned/3 || pinned > s.Bytes()/12 {
			t.Errorf("%d bytes are in memory; %d of %d are pinned", heap, pinned, s.Bytes())
		}
	})
}

func TestAnImageIsSpilledWhileItIsLoaded(t *testing.T) {
	slow.Test(t)
	for name, fill := range shapes {
		whole := New(2, Secret{1, 2})
		fill(whole)
		s := loaded(t, whole, Budget{PoolBytes: 100_000}, false)
		if heap := int64(heapOf(&s.databases[0].root)); heap > s.PinnedBytes()+defaultCommandBytes*3/2 || s.ColdBytes() == 0 {
			t.Errorf("%s: %d of %d bytes are in memory", name, heap, s.Bytes())
		}
		contentOfSpace(t, s)
	}
}

func TestWhatNeedsNoValueReadsNone(t *testing.T) {
	slow.Test(t)
	eachShape(t, func(t *testing.T, s *Space, v *testValues) {
		key := []byte("k0")
		s.Peek(0, key, new(Record))
		s.Walk(0, 0, func(Place, *Record) bool { return true })
		loaded(t, s, Budget{}, true)
		p := savepointOf(s)
		s.Remove(0, s.Place(key), key)
		s.RollBack(&p)
		putKey(s, "k0", Record{Kind: String})
		if v.reads > 0 {
			t.Errorf("%d reads", v.reads)
		}
	})
}

// readAll reads the whole value of k0.
func readAll(s *Space) (err error) {
	defer CatchReadError(&err)
	var r Record
	s.Find(0, []byte("k0"), &r)
	if r.Kind == String {
		r.Bytes()
		return nil
	}
	it := s.Items(&r)
	it.Between(0, it.Len(), func(item *Record) bool { return item.Bytes() != nil })
	return nil
}

func TestBadReadsAreNeverServed(t *testing.T) {
	slow.Test(t)
	faults := map[string]func(v *testValues){
		"failed": func(v *testValues) { v.isSlow, v.err = true, errors.New("EIO") },
		"damaged": func(v *testValues) {
			for _, b := range v.all {
				b[len(b)-1] ^= 1
			}
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			eachShape(t, func(t *testing.T, s *Space, v *testValues) {
				fault(v)
				part, _ := s.NextScrub(s.Clone(), 1<<30)
				for i, err := range []error{readAll(s), s.ReadFailure(), s.Verify(0, nil), part.Run(neverStop)} {
					if !errors.As(err, new(ReadError)) {
						t.Errorf("reader %d: %v", i, err)
					}
				}
			})
		})
	}
}

func TestAReadThatMayNotWaitNamesWhatItLacks(t *testing.T) {
	slow.Test(t)
	eachShape(t, func(t *testing.T, s *Space, v *testValues) {
		v.isSlow = true
		s.SetMayWait(false)
		misses := func() (missed bool) {
			defer func() { missed = recover() == Miss{} }()
			var r Record
			s.Find(0, []byte("k0"), &r)
			if r.Kind != String {
				it := s.Items(&r)
				r = it.At(it.Len() / 2)
			}
			r.Bytes()
			return false
		}
		if !misses() {
			t.Fatal("nothing is missing")
		}
		s.FetchMissing(false)()
		if misses() || s.Waits() > 0 {
			t.Errorf("a value is missing after the fetch, or there were %d waits", s.Waits())
		}
	})
}

func TestOneLongChangeStaysWithinTheBudget(t *testing.T) {
	slow.Test(t)
	s, _ := spilling(Budget{PoolBytes: 1})
	putItems(s, "k0", Hash, 40_000, 200)
	spillFully(s)
	var r Record
	s.Find(0, []byte("k0"), &r)
	it := s.EditItems(&r, Hash)
	for i := range 8000 {
		it.Remove(fmt.Appendf([]byte{1}, "%015d", i))
	}
	if heap := heapOf(&it.root); heap > 2*defaultCommandBytes {
		t.Errorf("%d bytes are in memory", heap)
	}
}

func TestColdBytesAreNeitherChangedNorKept(t *testing.T) {
	value := bytes.Repeat([]byte("v"), 3000)
	for name, change := range map[string]func(s *Space, r *Record){
		"a write":       func(s *Space, r *Record) { s.Write(r, 0, []byte("w")) },
		"a new expiry":  func(_ *Space, r *Record) { r.ExpireAt = 5 },
		"a copy":        func(s *Space, r *Record) { *r = s.Copy(r) },
		"a longer text": func(s *Space, r *Record) { s.Write(r, 2*blockBytes, []byte("w")) },
	} {
		s, v := spilling(Budget{PoolBytes: 1})
		putKey(s, "k", Record{Kind: String, Short: value})
		spillFully(s)
		v.isFull = true // the result stays in memory
		var r Record
		s.Find(0, []byte("k"), &r)
		change(s, &r)
		putKey(s, "k", r)
		if !bytes.Equal(v.all[0], value) {
			t.Errorf("%s has changed the cold bytes", name)
		}
		clear(v.all[0])
		if err := s.Check(); err != nil {
			t.Errorf("after %s the key still uses the cold bytes: %v", name, err)
		}
	}
}

func TestAThinImageNoticesADamagedKey(t *testing.T) {
	s, _ := spilling(spillsAll)
	putKey(s, "key", Record{Kind: String, Short: make([]byte, 200)})
	spillFully(s)
	s.databases[0].root.key(0)[0] ^= 1
	m := NewImage(s)
	m.MakeThin()
	var err error
	for last := false; !last && err == nil; {
		_, last, err = m.Next(nil, 3000)
	}
	if !errors.Is(err, ErrDamaged) {
		t.Errorf("the image ends with %v", err)
	}
}

func TestManyChangesOfALongStringStayWithinTheBudget(t *testing.T) {
	const blocks = 1000
	s, _ := spilling(Budget{PoolBytes: 1})
	putKey(s, "k", Record{Kind: String, Short: bytes.Repeat([]byte("v"), blocks*blockBytes)})
	spillFully(s)
	var r Record
	s.Find(0, []byte("k"), &r)
	for i := range 2 * blocks {
		s.Write(&r, i*blockBytes, []byte("w"))
		if inMemory := r.Long.length - r.Long.coldBytes; inMemory > 2*defaultCommandBytes {
			t.Fatalf("%d bytes are in memory after %d writes", inMemory, i)
		}
	}
}

func TestLeavesWithALongItemCountAsPinned(t *testing.T) {
	slow.Test(t)
	for _, every := range []int{2, 20, 2000} {
		s, _ := spilling(Budget{PoolBytes: 1})
		var r Record
		it := s.EditItems(&r, List)
		for i := range 50_000 {
			length := 100
			if i%every == 0 {
				length = 1100
			}
			it.Insert(i, &Record{Kind: String, Short: bytes.Repeat([]byte("v"), length)})
		}
		putKey(s, "k", r)
		spillFully(s)
		if heap, pinned := int64(heapOf(&s.databases[0].root)), s.PinnedBytes(); heap > pinned*3/2 || heap < pinned/3 {
			t.Errorf("one long item in %d: %d bytes are in memory, and %d are pinned", every, heap, pinned)
		}
	}
}

func TestLongFieldsLeaveTheMemory(t *testing.T) {
	s := New(2, Secret{1, 2})
	s.UseValues(&testValues{}, Budget{PoolBytes: 1})
	var r Record
	for i := range 3000 {
		field := fmt.Appendf(nil, "%*d", []int{900, 1200, 3000}[i%3], i)
		s.EditItems(&r, Hash).Put(&Record{Kind: String, Key: field, Short: field[:i%3*100]})
	}
	putKey(s, "k", r)
	want := contentOfSpace(t, s)
	spillFully(s)
	clean(t, s)
	if heap := int64(heapOf(&s.databases[0].root)); heap > s.PinnedBytes() || s.PinnedBytes() > s.Bytes()/12 {
		t.Errorf("%d bytes are in memory; %d of %d are pinned", heap, s.PinnedBytes(), s.Bytes())
	}
	if got := contentOfSpace(t, loaded(t, s, Budget{}, false)); got != want {
		t.Errorf("the content is %s, want %s", got, want)
	}
}

func TestASearchInASmallSortedSetPassesColdLeaves(t *testing.T) {
	s, v := spilling(Budget{PoolBytes: 1})
	member := func(i int) []byte { return fmt.Appendf(nil, "%*d", []int{10, 3000, 9000}[i%3], i) }
	var r Record
	for i := range maxSearched {
		s.EditItems(&r, SortedSet).SetScore(member(i), float64(i))
	}
	putKey(s, "k", r)
	spillFully(s)
	s.Get(0, s.PlaceIn(0, []byte("k")), []byte("k"), &r)
	before := v.reads
	for i := range 2 * maxSearched {
		if score, found := s.EditItems(&r, SortedSet).Score(member(i)); found != (i < maxSearched) || found && score != float64(i) {
			t.Errorf("member %d has the score %v, %v", i, score, found)
		}
	}
	if reads := v.reads - before; reads == 0 || reads > 2*maxSearched {
		t.Errorf("%d searches have read %d leaves", 2*maxSearched, reads)
	}
}

// At its start, a node measures its heap only when the Space reports new memory.
func TestALoadReportsItsMemory(t *testing.T) {
	slow.Test(t)
	const totalBytes = 32 << 20
	for _, valueBytes := range []int{500, 2000, blockBytes, 100_000} {
		s := New(2, Secret{1, 2})
		for i := range totalBytes / valueBytes {
			putKey(s, fmt.Sprint(i), Record{Kind: String, Short: bytes.Repeat([]byte("v"), valueBytes)})
		}
		reports := 0
		loaded(t, s, Budget{PoolBytes: 1 << 30, Pool: func(_, newBytes int64) int64 {
			reports += int(min(1, newBytes))
			return 1 << 30
		}}, false)
		if reports < totalBytes/(4<<20) {
			t.Errorf("values of %d bytes: %d reports", valueBytes, reports)
		}
	}
}

// Budget.Pool may wait for room. A spill that did so would wait for itself.
func TestASpillWaitsForRoomOnlyIfACloneKeepsItsPages(t *testing.T) {
	slow.Test(t)
	const keys, valueBytes = 4000, 4000
	var poolBytes int64
	for name, spill := range map[string]func(*Space){
		"Spill":   func(s *Space) { poolBytes = 1; spillFully(s) },
		"GiveWay": func(s *Space) { s.GiveWay(keys * valueBytes / 2) },
	} {
		for _, hasClone := range []bool{false, true} {
			waits, collections := 0, 0
			pool := func(_, newBytes int64) int64 {
				waits += int(min(1, newBytes))
				return poolBytes
			}
			poolBytes = 1 << 30
			s, _ := spilling(Budget{PoolBytes: poolBytes, Pool: pool, Collect: func() { collections++ }})
			for i := range keys {
				putKey(s, fmt.Sprint(i), Record{Kind: String, Short: make([]byte, valueBytes)})
			}
			if hasClone {
				s.Clone()
			}
			waits = 0
			spill(s)
			if waits > 0 != hasClone || collections > 0 == hasClone {
				t.Errorf("%s with a clone %t: %d waits and %d collections", name, hasClone, waits, collections)
			}
			waits = 0
			putKey(s, "long", Record{Kind: String, Short: make([]byte, 4*reportedGarbageBytes)})
			if waits == 0 {
				t.Errorf("a write after %s cannot wait", name)
			}
		}
	}
}

func TestShortValuesLeaveOnlyIfTheyMust(t *testing.T) {
	const keys, shortBytes = 20_000, 100
	for _, tt := range []struct {
		poolBytes        int64
		minCold, maxCold int
	}{{1, keys, keys}, {2 << 20, keys / 4, keys / 2}, {3 << 20, 0, 0}} {
		s, v := spilling(Budget{PoolBytes: tt.poolBytes})
		for i := range keys {
			putKey(s, fmt.Sprint("k", i), Record{Kind: String, Short: make([]byte, shortBytes)})
			if i%10 == 0 {
				putKey(s, fmt.Sprint("long", i), Record{Kind: String, Short: make([]byte, 900)})
			}
			s.Spill()
		}
		spillFully(s)
		cold := len(slices.DeleteFunc(v.all, func(b []byte) bool { return len(b) != shortBytes }))
		heap := int64(heapOf(&s.databases[0].root))
		if cold < tt.minCold || cold > tt.maxCold || heap > max(tt.poolBytes, s.PinnedBytes())*5/4 {
			t.Errorf("%+v: %d are cold, and %d bytes are in memory", tt, cold, heap)
		}
		if s.PinnedBytes() >= keys*shortBytes {
			t.Errorf("%+v: %d bytes are pinned", tt, s.PinnedBytes())
		}
	}
}

// The pool of a node is the count plus what is really free. Here the count is too high.
func TestShortValuesLeaveWhateverTheErrorOfTheCount(t *testing.T) {
	slow.Test(t)
	const keys, roomBytes, errorBytes = 20_000, 2 << 20, 8 << 20
	for _, longEvery := range []int{1, 100, keys} {
		pool := func(int64, int64) int64 { return roomBytes + errorBytes }
		s, _ := spilling(Budget{PoolBytes: roomBytes, SlopeBytes: roomBytes, Pool: pool})
		s.use(1)
		s.databases[1].totals.unallocated = -errorBytes
		for i := range keys {
			putKey(s, fmt.Sprint("k", i), Record{Kind: String, Short: make([]byte, 100)})
			if i%longEvery == 0 {
				putKey(s, "long", Record{Kind: String, Short: make([]byte, 900)})
			}
			s.SpillAfterEntry()
		}
		if heap := heapOf(&s.databases[0].root); heap > roomBytes*9/8 {
			t.Errorf("with a long value every %d writes, %d bytes are in memory", longEvery, heap)
		}
	}
}

func TestTheSmallestHashWithAnExpiryCountsAsPinned(t *testing.T) {
	s := New(1, Secret{1, 2})
	var r Record
	s.EditItems(&r, Hash).Put(&Record{Kind: String, ExpireAt: 1})
	putKey(s, "", r)
	heap, pinned := int64(heapOf(&s.databases[0].root)), s.PinnedBytes()
	if heap > pinned*5/4 || pinned > 16*s.Bytes() {
		t.Errorf("%d bytes are in memory; %d of %d are pinned", heap, pinned, s.Bytes())
	}
}

func TestAKeyThatOneEntrySetsAgainAndAgainLeavesLittleGarbage(t *testing.T) {
	s, v := spilling(Budget{PoolBytes: 1, BufferBytes: 1 << 20})
	value := bytes.Repeat([]byte("v"), 16_000)
	putKey(s, "k", Record{Kind: String, Short: value})
	spillFully(s)
	for range 5000 {
		putKey(s, "k", Record{Kind: String, Short: value})
	}
	if written := len(v.all) * len(value); written > 2*maxStubbedBytes {
		t.Errorf("%d bytes were written", written)
	}
}

func TestASortedSetThatHasShrunkSurvivesACleaning(t *testing.T) {
	for _, memberBytes := range []int{5, 150} {
		for _, removed := range []int{6, 10, 60} {
			s, _ := spilling(spillsAll)
			putItems(s, "k", SortedSet, 70, memberBytes)
			var r Record
			s.Find(0, []byte("k"), &r)
			s.EditItems(&r, SortedSet).RemoveBetween(0, removed)
			putKey(s, "k", r)
			spillFully(s)
			clean(t, s)
			if want, got := contentOfSpace(t, s), contentOfSpace(t, loaded(t, s, spillsAll, true)); got != want {
				t.Errorf("the content is %s after a start, want %s", got, want)
			}
		}
	}
}

// lagWatcher notes how far the reads of an image get ahead of the values that were spilled.
type lagWatcher struct {
	io.Reader
	values                       *testValues
	counted, lagBytes, mostBytes int
}

func (w *lagWatcher) Read(p []byte) (int, error) {
	for ; w.counted < len(w.values.all); w.counted++ {
		w.lagBytes -= len(w.values.all[w.counted])
	}
	n, err := w.Reader.Read(p)
	w.lagBytes += n
	w.mostBytes = max(w.mostBytes, w.lagBytes)
	return n, err
}

func TestLargeValuesOfOnePageAreSpilledWhileTheyAreLoaded(t *testing.T) {
	slow.Test(t)
	for name, fill := range map[string]func(*Space){
		"one string": stringKeys(1, 10<<20), "strings": stringKeys(20, 500_000), "lists": collections(20, List, 600, 900),
	} {
		whole := New(2, Secret{1, 2})
		fill(whole)
		image, _, _ := NewImage(whole).Next(nil, 1<<30)
		s, v := spilling(Budget{PoolBytes: 100_000})
		w := &lagWatcher{Reader: bytes.NewReader(image), values: v}
		if err := s.Load(bufio.NewReader(w), false); err != nil || w.mostBytes > 2*defaultCommandBytes {
			t.Errorf("%s: %v; up to %d bytes were in memory", name, err, w.mostBytes)
		}
		contentOfSpace(t, s)
	}
}

func TestTheJournalCountsTheColdValuesThatItKeeps(t *testing.T) {
	s, _ := spilling(Budget{PoolBytes: 1})
	stringKeys(3000, 12_000)(s)
	spillFully(s)
	savepointOf(s)
	for i := range 3000 {
		var r Record
		s.Find(0, fmt.Append(nil, "k", i), &r)
		s.Write(&r, r.Len(), []byte("x"))
		putKey(s, fmt.Sprint("k", i), r)
	}
	if kept := len(s.journal.values) * 12_000; kept > maxJournalBytes {
		t.Errorf("the journal keeps %d bytes", kept)
	}
}

// A clone may end, or be made to end, long before the journal does.
func TestTheJournalHoldsAReplacedValueAlsoIfACloneHasIt(t *testing.T) {
	key, value := []byte("k"), make([]byte, 1<<20)
	for name, test := range map[string]struct {
		change func(s *Space, r *Record)
		isHeld bool
	}{
		"removed":  {func(s *Space, _ *Record) { s.Remove(0, s.Place(key), key) }, true},
		"replaced": {func(s *Space, _ *Record) { putKey(s, "k", Record{Kind: String, Short: value}) }, true},
		"edited":   {func(s *Space, r *Record) { s.Write(r, 0, key); putKey(s, "k", *r) }, false},
	} {
		s := New(1, Secret{1, 2})
		putKey(s, "k", Record{Kind: String, Short: value})
		s.Clone()
		savepointOf(s)
		var r Record
		s.Find(0, key, &r)
		test.change(s, &r)
		if isHeld := s.journal.heldBytes > 0; isHeld != test.isHeld {
			t.Errorf("%s: the journal holds %d bytes", name, s.journal.heldBytes)
		}
	}
}

func TestAnUndoMakesNoSecondCopyOfAValueThatTheJournalHas(t *testing.T) {
	for _, isNested := range []bool{false, true} {
		s, _ := spilling(Budget{PoolBytes: 100 << 20, CommandBytes: 100 << 20})
		putKey(s, "k", Record{Kind: String, Short: bytes.Repeat([]byte("v"), 1<<20)})
		content, outer := contentOfSpace(t, s), savepointOf(s)
		var r Record
		place, _ := s.Find(0, []byte("k"), &r)
		r.Key, r.ExpireAt = []byte("k"), 5
		s.Put(0, place, &r)
		if isNested {
			savepointOf(s)
		}
		s.Remove(0, place, r.Key)
		s.spillJournal()
		if blocks := len(s.journal.keys[len(s.journal.keys)-1].run.blocks); blocks > 1 {
			t.Errorf("nested is %v: the journal has written %d blocks", isNested, blocks)
		}
		s.RollBack(&outer)
		if contentOfSpace(t, s) != content {
			t.Errorf("nested is %v: RollBack has not restored the content", isNested)
		}
	}
}

func TestKeysThatBeginAlikeAreFoundInColdLeaves(t *testing.T) {
	slow.Test(t)
	const members = 600
	for _, shared := range []int{0, 20, 21, 24, 25, 85, 86, 900} {
		for _, tail := range []int{0, 100} {
			member := func(i int) []byte { return fmt.Appendf(nil, "%*s%03d%*s", shared, "", i, tail, "") }
			s, _ := spilling(Budget{PoolBytes: 1, SpillsAll: true})
			it := s.EditItems(new(Record), SortedSet)
			for i := 0; i < members; i += 2 {
				it.SetScore(member(i*7%members), 1)
			}
			for i := range members {
				if rank := it.Rank(scoredItem(1, member(i)).Key); rank != (i+1)/2 {
					t.Fatalf("%d equal bytes before and %d after: member %d has the rank %d", shared, tail, i, rank)
				}
			}
		}
	}
}

// A round over many keys takes several steps. Writes between them, whose values get their stubs at once, must not keep
// the hand from its rest. Otherwise each write would pay for a search that finds nothing.
func TestTheHandRestsWhileWritesSpillThemselves(t *testing.T) {
	slow.Test(t)
	s, _ := spilling(Budget{PoolBytes: 1, BufferBytes: 256 << 10, SpillsAll: true})
	stringKeys(100_000, 8)(s)
	const writes = 2000
	searches := 0
	for i := range writes {
		putKey(s, fmt.Sprint("new", i), Record{Kind: String, Short: []byte("value")})
		if s.Spill() {
			searches++
		}
	}
	if searches == 0 || searches > writes/20 {
		t.Errorf("the hand has searched after %d of %d writes", searches, writes)
	}
}

// The key of a record that was read points into its page. A new expiry or version would be written over it.
func TestARecordThatShrinksAndGainsAFieldKeepsItsKey(t *testing.T) {
	key := []byte("a key of some length")
	for name, gain := range map[string]func(*Record){
		"expiry":  func(r *Record) { r.ExpireAt = 1 << 40 },
		"version": func(r *Record) { r.Version = 1 << 40 },
	} {
		s := New(1, Secret{1, 2})
		s.Put(0, s.Place(key), &Record{Kind: String, Key: key, Short: bytes.Repeat([]byte{'v'}, 100)})
		var r Record
		place, _ := s.Find(0, key, &r)
		r.Short = []byte("short")
		gain(&r)
		s.Put(0, place, &r)
		if _, found := s.Find(0, key, &r); !found || string(r.Short) != "short" {
			t.Errorf("after a new %s: found is %v, and the value is %q", name, found, r.Short)
		}
	}
}

func TestValuesThatFitGiveWayOnlyOnRequest(t *testing.T) {
	slow.Test(t)
	for name, fill := range shapes {
		s, _ := spilling(Budget{PoolBytes: 1 << 30})
		fill(s)
		spillFully(s)
		if s.ColdBytes() > 0 {
			t.Errorf("%s: %d bytes are cold", name, s.ColdBytes())
		}
		wantedBytes := s.Bytes() / 4
		if !s.GiveWay(wantedBytes) || s.ColdBytes() < wantedBytes/2 || s.ColdBytes() > 2*wantedBytes {
			t.Errorf("%s: %d bytes are cold, want about %d", name, s.ColdBytes(), wantedBytes)
		}
	}
}

// Each further byte of content moves at most two out of the memory.
func TestThePoolHasNoCliff(t *testing.T) {
	const poolBytes = 4 << 20
	for _, fields := range []int{15_000, 18_000, 24_000} {
		s, _ := spilling(Budget{PoolBytes: poolBytes})
		putItems(s, "k", Hash, fields, 200)
		spillFully(s)
		if most := 2*max(0, s.Bytes()-poolBytes) + defaultCommandBytes; s.ColdBytes() > most {
			t.Errorf("%d of %d bytes are cold, want at most %d", s.ColdBytes(), s.Bytes(), most)
		}
	}
}

// The spill of such a leaf takes memory and frees none, so the change would go on through the whole collection.
func TestAChangeSpillsNoLeafThatACloneHas(t *testing.T) {
	s, v := spilling(Budget{})
	putItems(s, "k", List, 5000, 1100)
	s.UseValues(v, Budget{PoolBytes: 1, CommandBytes: 50_000})
	clone := s.Clone()
	var r Record
	s.Find(0, []byte("k"), &r)
	it := s.EditItems(&r, List)
	for range 200 {
		it.Insert(it.Len(), &Record{Kind: String, Short: make([]byte, 900)})
	}
	if first, _ := it.childAt(0); !s.frozen(first.made) || len(v.all) == 0 {
		t.Errorf("the first leaf was copied, or nothing was spilled: %d values are cold", len(v.all))
	}
	putKey(s, "k", r)
	clone.Release()
	checkOnlyPinnedBytesStay(t, s)
}

// discardedValues allocate nothing.
type discardedValues struct{ testValues }

func (*discardedValues) Append(b []byte) (Address, bool) {
	return Address{Offset: 1, Length: len(b)}, true
}

// A spill begins when the heap is full, so each megabyte of garbage brings the next collection much nearer.
func TestSpillAllocatesLessThanItFrees(t *testing.T) {
	s := farAboveBudget()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	spillFully(s)
	runtime.ReadMemStats(&after)
	if allocated := int64(after.TotalAlloc - before.TotalAlloc); allocated > s.ColdBytes()*4/5 {
		t.Errorf("%d bytes are allocated, and %d are cold", allocated, s.ColdBytes())
	}
}

func TestSmallEntriesPayLittleForAnEarlierExcess(t *testing.T) {
	s := farAboveBudget()
	for range 100 {
		s.SpillAfterEntry()
	}
	if s.ColdBytes() == 0 || s.ColdBytes() > s.Bytes()/4 {
		t.Errorf("%d of %d bytes are cold", s.ColdBytes(), s.Bytes())
	}
}

func farAboveBudget() *Space {
	s := New(1, Secret{1, 2})
	for i := range 10_000 {
		key := fmt.Appendf(nil, "key:%012d", i)
		s.Put(0, s.Place(key), &Record{Kind: String, Key: key, Short: make([]byte, 900)})
	}
	s.Spill()
	s.UseValues(&discardedValues{}, Budget{PoolBytes: 1})
	return s
}
