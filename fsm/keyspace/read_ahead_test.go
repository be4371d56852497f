package keyspace

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"

	"redoubt/internal/slow"
)

// walks has each way through a collection. Each begins after some items.
var walks = map[string]func(it *Items, skipped int, visit func(r *Record) bool){
	"forwards":  func(it *Items, skipped int, visit func(r *Record) bool) { it.Between(skipped, it.Len(), visit) },
	"backwards": func(it *Items, skipped int, visit func(r *Record) bool) { it.Backwards(0, it.Len()-skipped, visit) },
	"by place": func(it *Items, skipped int, visit func(r *Record) bool) {
		it.Walk(uint32(skipped<<32/it.Len()), func(_ uint32, r *Record) bool { return visit(r) })
	},
}

func itemsOfKey(s *Space, key string) *Items {
	var r Record
	s.Find(0, []byte(key), &r)
	it := s.Items(&r)
	return &it
}

func TestAWalkReadsInLargePieces(t *testing.T) {
	slow.Test(t)
	eachShape(t, func(t *testing.T, s *Space, v *testValues) {
		v.isSlow = true
		expect := func(walk string) {
			if most := 6 + v.readBytes/100_000; v.reads > most || int64(v.readBytes) > s.Bytes() {
				t.Errorf("%s: %d reads of %d bytes, want at most %d", walk, v.reads, v.readBytes, most)
			}
			v.reads, v.readBytes = 0, 0
		}
		var r Record
		s.Find(0, []byte("k0"), &r)
		if r.Kind == String {
			r.Bytes()
			expect("the string")
			return
		}
		for name, walk := range walks {
			it := itemsOfKey(s, "k0")
			walk(it, it.Len()/3, func(item *Record) bool { return item.Bytes() != nil || len(item.Key) > 0 })
			expect(name)
		}
	})
}

func TestAWalkThatEndsEarlyReadsLittleMore(t *testing.T) {
	const valueBytes = 500
	s, v := spilling(Budget{PoolBytes: 1})
	putItems(s, "k", Hash, 5000, valueBytes)
	spillFully(s)
	v.isSlow = true
	for name, walk := range walks {
		for _, count := range []int{1, 20, 300} {
			v.readBytes = 0
			left := count
			walk(itemsOfKey(s, "k"), 1000, func(*Record) bool {
				left--
				return left > 0
			})
			if most := 5*count*valueBytes + maxPage; v.readBytes > most {
				t.Errorf("%s: %d items read %d bytes, want at most %d", name, count, v.readBytes, most)
			}
		}
	}
}

// The collection has leaves and values that are cold, cached or in memory.
func TestAWalkVisitsTheSameWhateverIsCold(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		plain := New(2, Secret{1, 2})
		cold, v := spilling(Budget{PoolBytes: 1})
		for i := range 1500 {
			item := Record{Kind: String, Key: fmt.Append(nil, i), Short: fmt.Appendf(nil, "%200d", i)}
			if rng.IntN(30) == 0 {
				item.Short = fmt.Appendf(nil, "%*d", 1000+rng.IntN(30_000), i)
			}
			for _, s := range []*Space{plain, cold} {
				var r Record
				s.Find(0, []byte("k"), &r)
				s.EditItems(&r, Hash).Put(&item)
				putKey(s, "k", r)
			}
			if i == 1450 {
				spillFully(cold)
			}
		}
		v.isSlow = true
		for i, b := range v.all {
			if rng.IntN(4) == 0 {
				v.fetched = append(v.fetched, Address{uint64(i + 1), len(b)})
			}
		}
		for name, walk := range walks {
			var seen [2][]uint64
			skipped := rng.IntN(1000)
			for i, s := range []*Space{plain, cold} {
				walk(itemsOfKey(s, "k"), skipped, func(r *Record) bool {
					seen[i] = append(seen[i], xxhash.Sum64(r.Bytes()))
					return true
				})
			}
			if !slices.Equal(seen[0], seen[1]) {
				t.Errorf("seed %d, %s: the walks differ", seed, name)
			}
		}
	}
}

func TestAWalkThatMayNotWaitNamesMoreEachTime(t *testing.T) {
	s, v := spilling(Budget{PoolBytes: 1})
	putItems(s, "k0", List, 1000, 300)
	spillFully(s)
	v.isSlow = true
	s.SetMayWait(false)
	misses := func() (missed bool) {
		defer func() { missed = recover() == Miss{} }()
		itemsOfKey(s, "k0").Between(0, 100, func(*Record) bool { return true })
		return false
	}
	fetches := 0
	for ; misses(); fetches++ {
		s.FetchMissing(false)()
	}
	if fetches == 0 || fetches > 3 || s.Waits() > 0 {
		t.Errorf("%d fetches and %d waits", fetches, s.Waits())
	}
}

func TestAWalkServesNoBadPartThatItHasReadAhead(t *testing.T) {
	for _, valueBytes := range []int{300, 2000, 100_000} {
		for _, isDamaged := range []bool{false, true} {
			s, v := spilling(Budget{PoolBytes: 1})
			putItems(s, "k0", List, 1_000_000/valueBytes, valueBytes)
			spillFully(s)
			v.isSlow, v.fetched = true, []Address{{1, len(v.all[0])}}
			if isDamaged {
				v.all[len(v.all)/2][100] ^= 1
			} else {
				v.err = errors.New("EIO")
			}
			if err := readAll(s); !errors.As(err, new(ReadError)) {
				t.Errorf("elements of %d bytes, damaged: %t: %v", valueBytes, isDamaged, err)
			}
		}
	}
}

func TestChangesOfAListReadNoLongElement(t *testing.T) {
	short := &Record{Kind: String, Short: []byte("new")}
	for name, change := range map[string]func(it *Items){
		"one is removed":   func(it *Items) { it.RemoveBetween(0, 1) },
		"few are removed":  func(it *Items) { it.RemoveBetween(10, 100) },
		"most are removed": func(it *Items) { it.RemoveBetween(0, 300) },
		"some are picked":  func(it *Items) { it.RemoveEach([]int{3, 200, 399}) },
		"one is inserted":  func(it *Items) { it.Insert(7, short) },
		"one is replaced":  func(it *Items) { it.Replace(7, short) },
	} {
		plain := New(2, Secret{1, 2})
		cold, v := spilling(Budget{PoolBytes: 1})
		var contents [2][2]string
		for i, s := range []*Space{plain, cold} {
			var r Record
			it := s.EditItems(&r, List)
			for n := range 400 {
				value := make([]byte, maxInline+1+n*37) // some have only zeros
				value[n] = byte(n % 5)
				it.Insert(n, &Record{Kind: String, Short: value})
			}
			putKey(s, "k", r)
			spillFully(s)
			v.reads = 0
			p := savepointOf(s)
			s.Find(0, []byte("k"), &r)
			change(s.EditItems(&r, List))
			putKey(s, "k", r)
			if v.reads > 0 {
				t.Errorf("%s: %d reads", name, v.reads)
			}
			contents[i][0] = contentOfSpace(t, s)
			s.RollBack(&p)
			contents[i][1] = contentOfSpace(t, s)
		}
		if contents[0] != contents[1] {
			t.Errorf("%s: the content and its undo are %s, want %s", name, contents[1], contents[0])
		}
	}
}

func TestMeasureReadsNoString(t *testing.T) {
	slow.Test(t)
	eachShape(t, func(t *testing.T, s *Space, v *testValues) {
		var r Record
		bytes := s.Measure(0, []byte("k0"), &r)
		if r.Kind == String && v.reads > 0 {
			t.Errorf("%d reads", v.reads)
		}
		s.Find(0, []byte("k0"), &r)
		if bytes != r.ValueBytes() {
			t.Errorf("%d bytes, want %d", bytes, r.ValueBytes())
		}
	})
}
