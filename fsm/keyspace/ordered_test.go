package keyspace

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// naiveOrder is a hash or a set of integers in a slice.
type naiveOrder struct {
	encoding Encoding
	items    [][2]string
}

func (n *naiveOrder) sortIfNumeric() {
	if n.encoding == EncodingNumeric {
		slices.SortFunc(n.items, func(a, b [2]string) int {
			x, _ := strconv.ParseInt(a[0], 10, 64)
			y, _ := strconv.ParseInt(b[0], 10, 64)
			return cmp.Compare(x, y)
		})
	}
}

// change makes the same random change in both.
func (n *naiveOrder) change(t *testing.T, rng *rand.Rand, r *Record, names int) {
	key, value := fmt.Sprint((rng.Int64N(int64(names))-int64(names/2))*[]int64{1, 1, math.MaxInt64 / 1000}[rng.IntN(3)]), ""
	if r.Kind == Hash {
		key = strings.Repeat(key, []int{0, 1, 1, 1, 1, 1, 1, 1, 130, maxInline + 1}[rng.IntN(min(10, names))])
		value = strings.Repeat("v", []int{0, 5, 50, 50, 50, 200, maxInline + 1}[rng.IntN(min(7, names))])
	}
	at := slices.IndexFunc(n.items, func(item [2]string) bool { return item[0] == key })
	var found Record
	if r.Items.Get([]byte(key), &found) != (at >= 0) || at >= 0 && string(found.Bytes()) != n.items[at][1] {
		t.Fatalf("Get(%.50q) finds %.50q, the item is at %d", key, found.Bytes(), at)
	}
	switch what := rng.IntN(100); {
	case what == 0 && r.Kind == Set:
		n.encoding = EncodingListed + EncodingNumeric - n.encoding
		r.SetEncoding(n.encoding)
	case what < 30:
		if r.Items.Remove([]byte(key)) != (at >= 0) {
			t.Fatalf("Remove(%.50q) is wrong, the item is at %d", key, at)
		} else if at >= 0 {
			n.items = slices.Delete(n.items, at, at+1)
		}
	default:
		r.Items.Put(&Record{Kind: String, Key: []byte(key), Short: []byte(value), ExpireAt: int64(what / 99)})
		if at < 0 {
			at, n.items = len(n.items), append(n.items, [2]string{key})
		}
		n.items[at][1] = value
	}
	n.sortIfNumeric()
}

func (n *naiveOrder) compare(t *testing.T, s *Space, key []byte) {
	t.Helper()
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	var r Record
	var got [][2]string
	s.Find(0, key, &r)
	it := s.Items(&r)
	it.Walk(math.MaxUint32, func(_ uint32, item *Record) bool {
		got = append(got, [2]string{string(item.Key), string(item.Bytes())})
		return true
	})
	if !slices.Equal(got, n.items) {
		t.Fatalf("the items are %.30q, want %.30q", got, n.items)
	}
}

// The order survives changes, clones, images and RollBack, in a record and in a tree.
func TestOrder(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng, key := rand.New(rand.NewPCG(seed, 0)), []byte("k")
	for round := range 18 {
		f := []form{formOf(Hash, EncodingListed), formOf(Set, EncodingListed), formOf(Set, EncodingNumeric)}[round%3]
		s, want, names := New(1, Secret{1, 2}), naiveOrder{encoding: f.ordering}, []int{4, 30, 500}[round/3%3]
		for range 30 {
			before, clone := naiveOrder{want.encoding, slices.Clone(want.items)}, s.Clone()
			r, p := Record{Encoding: want.encoding}, savepointOf(s)
			place, _ := s.Find(0, key, &r)
			s.EditItems(&r, f.kind)
			for i := rng.IntN(names/5 + 2); i >= 0 || len(want.items) == 0; i-- {
				want.change(t, rng, &r, names)
			}
			r.Key = key
			s.Put(0, place, &r)
			if rng.IntN(4) == 0 {
				s.RollBack(&p)
				want = naiveOrder{before.encoding, slices.Clone(before.items)}
			} else {
				s.Keep(&p)
			}
			want.compare(t, s, key)
			before.compare(t, clone, key)
			clone.Release()
			if rng.IntN(4) == 0 {
				var err error
				if s, err = Read(bufio.NewReader(bytes.NewReader(imageOf(s.Clone(), 1000))), 1, s.secret); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

func TestDigestCoversTheOrder(t *testing.T) {
	for _, valueBytes := range []int{1, maxInline} {
		digests := map[uint64]bool{}
		for _, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
			s, r := New(1, Secret{1, 2}), Record{Key: []byte("k"), Encoding: EncodingListed}
			for _, name := range []byte(order) {
				s.EditItems(&r, Hash).Put(&Record{Kind: String, Key: []byte{name}, Short: make([]byte, valueBytes)})
			}
			s.Put(0, s.Place(r.Key), &r)
			digests[s.Digest()] = true
		}
		if len(digests) != 6 {
			t.Errorf("values of %d bytes: six orders have %d digests", valueBytes, len(digests))
		}
	}
}

func TestOrderedPagesAreSmaller(t *testing.T) {
	bytesOf := func(e Encoding, fields int) int64 {
		s, r := New(1, Secret{1, 2}), Record{Key: []byte("k"), Encoding: e}
		for i := range fields {
			s.EditItems(&r, Hash).Put(&Record{Kind: String, Key: fmt.Append(nil, i), Short: make([]byte, 50)})
		}
		s.Put(0, s.Place(r.Key), &r)
		return int64(len(imageOf(s.Clone(), 1000)))
	}
	for _, fields := range []int{50, 500} { // too many for the dense form
		if with, without := bytesOf(EncodingListed, fields), bytesOf(EncodingRaw, fields); with >= without {
			t.Errorf("the pages of %d fields have %d bytes with their order, and %d without", fields, with, without)
		}
	}
}
