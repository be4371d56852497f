package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// denseChanger makes random changes with short items, so that collections enter and leave the dense form.
type denseChanger struct {
	*Space
	rng     *rand.Rand
	isDense bool // otherwise it stores trees and packed collections, as 0.2.0 did
}

func newDenseChanger(seed uint64, isDense bool) denseChanger {
	return denseChanger{New(2, Secret{1, 2}), rand.New(rand.NewPCG(seed, 0)), isDense}
}

func (c denseChanger) number() []byte {
	n := c.rng.IntN(700) - 3
	return fmt.Append(nil, n*n*n)
}

func (c denseChanger) text() []byte {
	switch n := c.rng.IntN(400); {
	case n == 0:
		return bytes.Repeat([]byte("x"), c.rng.IntN(2*MaxDenseBytes))
	case n < 10:
		return bytes.Repeat([]byte("y"), 60+n)
	case n < 80:
		return []byte([]string{
			"", "0", "00", "07", "-0", "+1", "1 ", "1.5", "a", "12345678",
			"9223372036854775807", "9223372036854775808", "18446744073709551617",
		}[n%13])
	}
	return c.number()
}

func (c denseChanger) score() float64 {
	looksLikeDigits, _ := ScoreOf(&Record{Key: []byte("12345678")})
	scores := []float64{0, math.Copysign(0, -1), -1, 0.5, 1 << 62, 1 << 63, math.Inf(1), looksLikeDigits}
	if n := c.rng.IntN(40); n < len(scores) {
		return scores[n]
	}
	return float64(c.rng.IntN(100))
}

func (c denseChanger) name(r *Record) []byte {
	if r.Encoding == EncodingNumeric {
		return c.number()
	}
	return c.text()
}

func (c denseChanger) changeItem(r *Record) {
	it, name, adds := r.Items, c.name(r), c.rng.IntN(6) > 0
	switch {
	case r.Kind == List && (adds || it.Len() == 0):
		it.Insert(c.rng.IntN(it.Len()+1), &Record{Kind: String, Short: name})
	case r.Kind == List:
		it.Replace(c.rng.IntN(it.Len()), &Record{Kind: String, Short: name})
	case r.Kind == SortedSet && adds:
		it.SetScore(name, c.score())
	case r.Kind == SortedSet:
		it.RemoveMember(name)
	case !adds:
		it.Remove(name)
	case r.Kind == Set:
		it.Put(&Record{Kind: String, Key: name})
	default:
		it.Put(&Record{Kind: String, Key: name, Short: c.text(), ExpireAt: c.rng.Int64N(500) / 499})
	}
}

// change changes or renames the key of a kind, and returns its name.
func (c denseChanger) change(kind Kind) (key []byte) {
	key = []byte(kind.String())
	var r Record
	existed := c.Get(0, c.Place(key), key, &r)
	if existed && c.rng.IntN(10) == 0 {
		key = append(key, strings.Repeat("k", c.rng.IntN(maxInline+200))...)
		r = c.Copy(&r)
		r.Key = key
		c.Put(0, c.Place(key), &r)
		return key
	}
	it := c.EditItems(&r, kind)
	if it.isDense && !c.isDense {
		it.becomeTree()
	}
	switch n := c.rng.IntN(12); {
	case kind == Set && !existed && n < 6:
		r.SetEncoding(EncodingNumeric)
	case (kind == Set || kind == Hash) && n < 2:
		r.SetEncoding([]Encoding{EncodingListed, EncodingRaw}[n])
	}
	for range []int{1, 1, 5, 150}[c.rng.IntN(4)] {
		c.changeItem(&r)
	}
	switch n, from := c.rng.IntN(12), c.rng.IntN(it.Len()+1); {
	case n == 0:
		it.RemoveBetween(0, it.Len())
	case n == 1:
		it.RemoveBetween(from/4, from)
	case n == 2 && kind != SortedSet:
		it.RemoveEach(slices.Sorted(slices.Values(c.rng.Perm(it.Len())[:from])))
	}
	r.Key, r.Version = key, 1
	if it.Len() > 0 {
		c.Put(0, c.Place(key), &r)
	} else if existed {
		c.Remove(0, c.Place(key), key)
	}
	return key
}

// read returns the results of all methods that read a collection. It keeps the items until the end, like SORT.
func (c denseChanger) read(key []byte) (results []string) {
	var r Record
	if !c.Get(0, c.Place(key), key, &r) {
		return nil
	}
	it, items := c.Items(&r), []Record{}
	collect := func(item *Record) bool {
		items = append(items, *item)
		return true
	}
	at := c.rng.IntN(it.Len())
	it.Between(0, it.Len(), collect)
	it.Between(at/2, at, collect)
	it.Backwards(at/2, at+1, collect)
	items = append(items, it.At(at))
	switch from := c.rng.Uint32(); r.Kind {
	case List:
		element := it.At(at)
		for _, walk := range [][3]int{{at / 2, it.Len(), 1}, {at, at/2 - 1, -1}} {
			it.Search(element.Bytes(), walk[0], walk[1], walk[2], func(position int) bool {
				results = append(results, fmt.Sprint(position))
				return true
			})
		}
	case SortedSet:
		score, found := it.Score(c.text())
		results = append(results, fmt.Sprint(score, found, it.Rank(scoredItem(c.score(), c.text()).Key)))
	case Hash, Set:
		it.Walk(from, func(place uint32, item *Record) bool {
			results = append(results, fmt.Sprint(place))
			return collect(item)
		})
		items = append(items, Record{})
		it.Get(c.name(&r), &items[len(items)-1])
	}
	for _, item := range items {
		results = append(results, fmt.Sprintf("%d %q %q %d", item.Kind, item.Key, item.Bytes(), item.ExpireAt))
	}
	return results
}

var denseKinds = []Kind{List, Set, SortedSet, Hash}

// The same changes give the same items with and without the dense form. An image keeps the form.
func TestDenseCollectionsEqualTheOthers(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	dense, plain := newDenseChanger(seed, false), newDenseChanger(seed, false)
	for i := range 1500 {
		dense.isDense = i >= 20 // it finds packed collections
		kind := denseKinds[i%len(denseKinds)]
		key := dense.change(kind)
		plain.change(kind)
		if got, want := dense.read(key), plain.read(key); !slices.Equal(got, want) {
			t.Fatalf("change %d of a %v gives\n%.40s, want\n%.40s", i, kind, got, want)
		}
		if i%100 != 99 {
			continue
		}
		loaded, err := Read(bufio.NewReader(bytes.NewReader(imageOf(dense.Space, maxPage))), 2, dense.secret)
		if err != nil || contentOfSpace(t, loaded) != contentOfSpace(t, dense.Space) {
			t.Fatalf("the image after change %d has another content: %v", i, err)
		}
	}
	if dense.Bytes() >= plain.Bytes() {
		t.Errorf("the dense form takes %d bytes, and the others %d", dense.Bytes(), plain.Bytes())
	}
}

func (c denseChanger) nest(t *testing.T, depth int) {
	before, p := contentOfSpace(t, c.Space), savepointOf(c.Space)
	for range c.rng.IntN(8) {
		switch n := c.rng.IntN(12); {
		case n < 3 && depth < 2:
			c.nest(t, depth+1)
		case n == 3:
			c.Swap(0, 1)
		default:
			c.change(denseKinds[c.rng.IntN(len(denseKinds))])
			c.setLongDense(c.rng.Int())
		}
	}
	if c.rng.IntN(3) == 0 {
		c.Keep(&p)
		return
	}
	c.RollBack(&p)
	if contentOfSpace(t, c.Space) != before {
		t.Fatal("RollBack has not restored the content")
	}
}

// setLongDense stores a dense list of more than maxInline bytes, always under the same key.
func (c denseChanger) setLongDense(n int) {
	r := Record{Key: []byte("long"), Version: 1}
	c.EditItems(&r, List).Insert(0, &Record{Kind: String, Short: fmt.Appendf(nil, "%*d", maxInline, n)})
	c.Put(0, c.Place(r.Key), &r)
}

func TestRollBackOfDenseCollections(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	for _, budget := range []Budget{{}, {SpillsAll: true}} {
		c := newDenseChanger(seed, true)
		c.UseValues(&MemoryValues{}, budget)
		for range 60 {
			c.nest(t, 0)
		}
	}
}

func TestTheJournalSavesALongDenseCollectionOnce(t *testing.T) {
	c := newDenseChanger(1, true)
	savepointOf(c.Space)
	for i := range 10 {
		c.setLongDense(i)
	}
	if n := len(c.journal.keys); n != 1 {
		t.Errorf("the journal has %d versions, want 1", n)
	}
}

func TestTheJournalSavesALongDenseCollectionAgainAfterASwap(t *testing.T) {
	c := newDenseChanger(1, true)
	c.setLongDense(1)
	c.Swap(0, 1)
	c.setLongDense(2)
	before, p := contentOfSpace(t, c.Space), savepointOf(c.Space)
	c.setLongDense(3)
	c.Swap(0, 1)
	c.setLongDense(4)
	c.RollBack(&p)
	if contentOfSpace(t, c.Space) != before {
		t.Error("RollBack has not restored both databases")
	}
}

func TestADenseCollectionGrowsInItsPage(t *testing.T) {
	c, newPages := newDenseChanger(1, true), 0
	for range maxDenseItems {
		r, before := Record{Key: []byte("list")}, c.databases[0].root.page
		c.Get(0, c.Place(r.Key), r.Key, &r)
		c.EditItems(&r, List).Insert(0, &Record{Kind: String, Short: []byte("a")})
		c.Put(0, c.Place(r.Key), &r)
		if before == nil || &before[0] != &c.databases[0].root.page[0] {
			newPages++
		}
	}
	if newPages > maxDenseItems/10 {
		t.Errorf("%d new pages for %d items", newPages, maxDenseItems)
	}
}

func TestMalformedDenseCollectionsAreRefused(t *testing.T) {
	numeric := form{kind: Set, ordering: EncodingNumeric}
	for _, test := range []struct {
		name string
		of   form
		b    string
	}{
		{"no items", numeric, "\x80\x80"},
		{"too few items", numeric, "\x82\x80\x03"},
		{"too many items", numeric, "\x81\x80\x03\x05"},
		{"a wrong order", numeric, "\x82\x80\x05\x03"},
		{"a number as a text", numeric, "\x81\x80\x021"},
		{"a number that is too long", numeric, "\x81\x80\x83\x00"},
		{"a cut number", numeric, "\x81\x80\x83"},
		{"a cut text", form{kind: List}, "\x81\x80\x04a"},
		{"a name without a value", form{kind: Hash}, "\x81\x80\x02a"},
		{"a short score", form{kind: SortedSet}, "\x81\x80\x02a\x02a"},
	} {
		if err := (&checker{space: New(1, Secret{}), of: test.of}).dense([]byte(test.b)); err == nil {
			t.Errorf("%s: no error", test.name)
		}
	}
}
