package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// spaceForChangesInPlace has a value of each shape that is changed where it is.
func spaceForChangesInPlace() *Space {
	s := New(2, Secret{1, 2})
	for i := range 300 {
		putKey(s, fmt.Sprint("key", i), Record{Kind: String, Short: []byte("a short value")})
	}
	putKey(s, "long", Record{Kind: String, Short: bytes.Repeat([]byte{'x'}, 5000)})
	putItems(s, "list", List, 1000, 100)
	putItems(s, "hash", Hash, 1000, 20)
	putItems(s, "sorted", SortedSet, 1000, 5)
	return s
}

func changesInPlace(rng *rand.Rand) map[string]func(*Space) {
	text := func(bytes int) []byte { return fmt.Appendf(nil, "%0*d", bytes, rng.IntN(1000)) }
	name := func() []byte { return fmt.Appendf([]byte{1}, "%015d", rng.IntN(1000)) }
	ofItems := func(key string, change func(it *Items)) func(*Space) {
		return changeKey(key, func(s *Space, r *Record) {
			r.Version++
			change(s.EditItems(r, r.Kind))
		})
	}
	return map[string]func(*Space){
		"a short string": changeKey("key7", func(_ *Space, r *Record) { r.Short = text(10 + rng.IntN(4)) }),
		"an expiry":      changeKey("key7", func(_ *Space, r *Record) { r.ExpireAt = rng.Int64N(3) }),
		"a long string":  changeKey("long", func(_ *Space, r *Record) { r.Short, r.Long = text(990+rng.IntN(20)), nil }),
		"a long string of the same length": changeKey("long", func(_ *Space, r *Record) {
			*r = Record{Kind: String, Key: r.Key, Short: text(5000)}
		}),
		"a field that was read": ofItems("hash", func(it *Items) {
			key := name()
			it.Get(key, new(Record))
			it.Put(&Record{Kind: String, Key: key, Short: text(20)})
		}),
		"another field than the one that was read": ofItems("hash", func(it *Items) {
			it.Get(name(), new(Record))
			it.Put(&Record{Kind: String, Key: name(), Short: text(20)})
		}),
		"a score": ofItems("sorted", func(it *Items) {
			member := append(name(), "vvvvv"...)
			it.Score(member)
			it.SetScore(member, rng.Float64())
		}),
		"a long string of several blocks": changeKey("long", func(_ *Space, r *Record) {
			r.Short, r.Long = text(blockBytes+rng.IntN(2*blockBytes)), nil
		}),
		"a sorted set from a batch": changeKey("sorted", func(s *Space, r *Record) {
			r.ClearValue()
			batch := Batch{Into: s.EditItems(r, SortedSet)}
			for i := range minBatched + 100 {
				batch.Add(fmt.Append(nil, i), rng.Float64())
			}
			batch.Flush()
		}),
		"a push at each end": ofItems("list", func(it *Items) {
			it.Insert(0, &Record{Kind: String, Short: text(100)})
			it.Insert(it.Len(), &Record{Kind: String, Short: text(100)})
		}),
		"a pop at each end": ofItems("list", func(it *Items) {
			it.RemoveBetween(0, 1)
			it.RemoveBetween(it.Len()-1, it.Len())
		}),
	}
}

// Each of the three begins after some changes, so that it meets pages that are in use.
func TestChangesInPlaceReachNoSnapshotNoLongReadAndNoUndo(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	for name := range changesInPlace(nil) {
		t.Run(name, func(t *testing.T) {
			s, change := spaceForChangesInPlace(), changesInPlace(rand.New(rand.NewPCG(seed, 0)))[name]
			changeOften := func() (content string) {
				for range 60 {
					change(s)
				}
				return contentOfSpace(t, s)
			}

			ofSnapshot := changeOften()
			image := NewImage(s.Clone())
			written, _, _ := image.Next(nil, 1000)
			ofRead := changeOften()
			read := s.Clone()
			ofUndo := changeOften()
			var undo Undo
			s.BeginUndo(&undo)
			changeOften()
			s.EndChanges(&undo)

			for isLast := false; !isLast; {
				var err error
				if written, isLast, err = image.Next(written, 1<<20); err != nil {
					t.Fatal(err)
				}
			}
			loaded, err := Read(bufio.NewReader(bytes.NewReader(written)), s.Databases(), s.secret)
			if err != nil {
				t.Fatal(err)
			}
			s.RollBackTo(&undo)
			got := []string{contentOfSpace(t, loaded), contentOfSpace(t, read), contentOfSpace(t, s)}
			if want := []string{ofSnapshot, ofRead, ofUndo}; !slices.Equal(got, want) {
				t.Errorf("snapshot, read and undo have %q, want %q", got, want)
			}
		})
	}
}

func TestQueueAllocatesLittleMoreThanItsElements(t *testing.T) {
	const elementBytes, moves = 100, 5000
	for _, isFromHead := range []bool{true, false} {
		s := spaceForChangesInPlace()
		it, element := itemsOfKey(s, "list"), &Record{Kind: String, Short: make([]byte, elementBytes)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range moves {
			if isFromHead {
				it.RemoveBetween(0, 1)
				it.Insert(it.Len(), element)
			} else {
				it.RemoveBetween(it.Len()-1, it.Len())
				it.Insert(0, element)
			}
		}
		runtime.ReadMemStats(&after)
		if bytes := (after.TotalAlloc - before.TotalAlloc) / moves; bytes > 2*elementBytes {
			t.Errorf("a move of %d bytes allocates %d (from the head: %v)", elementBytes, bytes, isFromHead)
		}
	}
}

func TestALongStringIsOverwrittenWithoutANewBlock(t *testing.T) {
	s, value := spaceForChangesInPlace(), bytes.Repeat([]byte{'y'}, 5000)
	key, block := []byte("long"), func() *byte {
		var r Record
		s.Peek(0, []byte("long"), &r)
		return &r.Long.blocks[0].data[0]
	}
	before := block()
	s.Put(0, s.Place(key), &Record{Kind: String, Key: key, Short: value})
	if block() != before || *before != 'y' {
		t.Error("the string has another block, or its old bytes")
	}
}

func TestSearchInPageFindsUnevenAndRepeatedPlaces(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 1000 {
		uneven := func() uint32 { return rng.Uint32() >> rng.IntN(33) }
		places := make([]uint32, rng.IntN(200))
		for i := range places {
			places[i] = uneven()
		}
		slices.Sort(places)
		l := leaf{page: newPage(maxPage)}
		for i, place := range places {
			l.put(i, false, place, &Record{Kind: String})
		}
		for _, place := range append(slices.Clone(places), uneven(), uneven(), 0, 1<<32-1) {
			if want, _ := slices.BinarySearch(places, place); l.page.seek(place) != want {
				t.Fatalf("%d is found at %d, want %d, in %v", place, l.page.seek(place), want, places)
			}
		}
	}
}

func TestDenseCopiesOfOneCommandAreSeparateAndLaterOnesReuseTheMemory(t *testing.T) {
	s := New(1, Secret{1, 2})
	var first, second Record
	s.EditItems(&first, List).Insert(0, &Record{Kind: String, Short: []byte("first")})
	s.EditItems(&second, List).Insert(0, &Record{Kind: String, Short: []byte("second")})
	putKey(s, "first", first)
	putKey(s, "second", second)
	s.Sweep()
	putItems(s, "tree", List, 1000, 20) // it begins as a dense one
	before := contentOfSpace(t, s)

	key := []byte("second")
	allocations := testing.AllocsPerRun(10, func() {
		s.Sweep()
		var r Record
		place, _ := s.Find(0, key, &r)
		s.EditItems(&r, List).Replace(0, &Record{Kind: String, Short: key})
		s.Put(0, place, &r)
	})
	if after := contentOfSpace(t, s); after != before || allocations > 0 {
		t.Errorf("the content has gone from %s to %s, with %v allocations for a change", before, after, allocations)
	}
	if firstItems := itemsOf(s, "first"); string(firstItems.At(0).Short) != "first" {
		t.Errorf("the first list has %q", firstItems.At(0).Short)
	}
}
