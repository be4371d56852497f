package keyspace

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"redoubt/internal/slow"
)

// naiveItems is a collection made of Go's slices and maps.
type naiveItems struct {
	kind   Kind
	list   []string
	values map[string]string  // of a hash; a set has empty ones
	scores map[string]float64 // of a sorted set
}

func (n *naiveItems) len() int { return len(n.list) + len(n.values) + len(n.scores) }

func (n *naiveItems) clone() *naiveItems {
	return &naiveItems{n.kind, slices.Clone(n.list), maps.Clone(n.values), maps.Clone(n.scores)}
}

// change makes the same random change in both.
func (n *naiveItems) change(t *rapid.T, it *Items) {
	name := func(what string) []byte {
		blob := fmt.Sprint(rapid.IntRange(0, 120).Draw(t, what))
		if rapid.IntRange(0, 40).Draw(t, "long") == 0 {
			blob = string(bytes.Repeat([]byte(blob), 2*maxInline/len(blob)))
		}
		return []byte(blob)
	}
	add := rapid.IntRange(0, 3).Draw(t, "add") > 0
	switch n.kind {
	case Hash, Set, Stream:
		key, value := name("key"), []byte(nil)
		if n.kind == Stream {
			key = append([]byte{byte(len(key) % 8)}, key...)
		}
		if n.kind != Set {
			value = name("value")
		}
		if add {
			it.Put(&Record{Kind: String, Key: key, Short: value})
			n.values[string(key)] = string(value)
			return
		}
		if _, there := n.values[string(key)]; it.Remove(key) != there {
			t.Fatalf("Remove(%.50q) does not return %v", key, there)
		}
		delete(n.values, string(key))
	case SortedSet:
		member := name("member")
		if add {
			score := -float64(rapid.IntRange(-3, 3).Draw(t, "score")) / 2 // includes -0
			it.SetScore(member, score)
			n.scores[string(member)] = score
			return
		}
		if _, there := n.scores[string(member)]; it.RemoveMember(member) != there {
			t.Fatalf("RemoveMember(%.50q) does not return %v", member, there)
		}
		delete(n.scores, string(member))
	case List:
		at := rapid.IntRange(0, len(n.list)).Draw(t, "at")
		switch value := name("value"); {
		case add || at == len(n.list):
			it.Insert(at, &Record{Kind: String, Short: value})
			n.list = slices.Insert(n.list, at, string(value))
		case rapid.Bool().Draw(t, "replace"):
			it.Replace(at, &Record{Kind: String, Short: value})
			n.list[at] = string(value)
		default:
			it.RemoveBetween(at, at+1)
			n.list = slices.Delete(n.list, at, at+1)
		}
	}
}

// remake builds a collection with the same content in another way.
func (n *naiveItems) remake(s *Space, r *Record) {
	it := s.EditItems(r, n.kind)
	for i, value := range n.list {
		it.Insert(i, &Record{Kind: String, Short: []byte(value)})
	}
	for key, value := range n.values {
		it.Put(&Record{Kind: String, Key: []byte(key), Short: []byte(value)})
	}
	for member, score := range n.scores {
		it.SetScore([]byte(member), score)
	}
}

// removeBetween removes the same random range of positions in both.
func (n *naiveItems) removeBetween(t *rapid.T, it *Items) {
	from := rapid.IntRange(0, it.Len()).Draw(t, "from")
	to := rapid.IntRange(from, it.Len()).Draw(t, "to")
	it.Between(from, to, func(r *Record) bool {
		if n.kind == SortedSet {
			_, member := ScoreOf(r)
			delete(n.scores, string(member))
		}
		delete(n.values, string(r.Key))
		return true
	})
	if n.kind == List {
		n.list = slices.Delete(n.list, from, to)
	}
	it.RemoveBetween(from, to)
}

// removeEach removes the same random items in both: runs of them, and single ones.
func (n *naiveItems) removeEach(t *rapid.T, it *Items) {
	period := rapid.IntRange(1, it.Len()+1).Draw(t, "period")
	run := rapid.IntRange(0, period).Draw(t, "run")
	var positions []int
	var keys [][]byte
	for i := range it.Len() {
		if r := it.At(i); i%period < run {
			positions, keys = append(positions, i), append(keys, bytes.Clone(r.Key))
			delete(n.values, string(r.Key))
		} else if n.kind == Stream {
			keys = append(keys, append(bytes.Clone(r.Key), 0)) // no item has it
		}
	}
	switch n.kind {
	case Stream:
		it.RemoveSorted(slices.Values(keys), func(*Record) {})
	case List:
		for _, i := range slices.Backward(positions) {
			n.list = slices.Delete(n.list, i, i+1)
		}
		fallthrough
	case Hash, Set:
		it.RemoveEach(positions)
	}
}

// compare reads all items with every available method.
func (n *naiveItems) compare(t *rapid.T, it *Items) {
	if it.Len() != n.len() {
		t.Fatalf("%d items, want %d", it.Len(), n.len())
	}
	var got, want []string
	it.Between(0, it.Len(), func(r *Record) bool {
		if n.kind == SortedSet {
			score, member := ScoreOf(r)
			got = append(got, fmt.Sprint(score, string(member)))
			if rank := it.Rank(r.Key); rank != len(got)-1 {
				t.Fatalf("%.50q has rank %d, want %d", member, rank, len(got)-1)
			}
			if found, ok := it.Score(member); !ok || found != score {
				t.Fatalf("%.50q has score %v, %v, want %v", member, found, ok, score)
			}
			return true
		}
		got = append(got, string(r.Key)+"="+string(r.Bytes()))
		return true
	})
	switch n.kind {
	case List:
		for _, value := range n.list {
			want = append(want, "="+value)
		}
	case SortedSet:
		members := slices.SortedFunc(maps.Keys(n.scores), func(a, b string) int {
			return cmp.Or(cmp.Compare(n.scores[a], n.scores[b]), cmp.Compare(a, b))
		})
		for _, member := range members {
			want = append(want, fmt.Sprint(n.scores[member], member))
		}
	default:
		if n.kind == Stream && !slices.IsSorted(got) {
			t.Fatalf("%.300q is out of order", got)
		}
		for key, value := range n.values {
			var r Record
			if !it.Get([]byte(key), &r) || string(r.Bytes()) != value {
				t.Fatalf("%.50q is %.50q, want %.50q", key, r.Bytes(), value)
			}
			want = append(want, key+"="+value)
		}
		slices.Sort(want)
		slices.Sort(got)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("items %.300q, want %.300q", got, want)
	}
	n.compareRange(t, it)
}

// compareRange checks that a range has the same items in both directions.
func (n *naiveItems) compareRange(t *rapid.T, it *Items) {
	from := rapid.IntRange(0, it.Len()).Draw(t, "from")
	to := rapid.IntRange(from, it.Len()).Draw(t, "to")
	var want, got []string
	for i := from; i < to; i++ {
		r := it.At(i)
		want = append(want, string(r.Key)+"="+string(r.Bytes()))
	}
	collect := func(r *Record) bool {
		got = append(got, string(r.Key)+"="+string(r.Bytes()))
		return true
	}
	it.Between(from, to, collect)
	if !slices.Equal(got, want) {
		t.Fatalf("items from %d to %d are %.300q, want %.300q", from, to, got, want)
	}
	got = nil
	it.Backwards(from, to, collect)
	slices.Reverse(got)
	if !slices.Equal(got, want) {
		t.Fatalf("items from %d back to %d are %.300q, want %.300q reversed", to, from, got, want)
	}
}

// TestItems: collections of all kinds have the right content after random changes. So do their
// copies, the clones of the Space and images. The digest depends only on the content.
func TestItems(t *testing.T) {
	type collection struct {
		space *Space
		key   string
		want  *naiveItems
	}
	rapid.Check(t, func(t *rapid.T) {
		s := New(1, Secret{1, 2})
		kind := rapid.SampledFrom([]Kind{List, Hash, Set, SortedSet, Stream}).Draw(t, "kind")
		now := map[string]*naiveItems{"a": {kind: kind, values: map[string]string{}, scores: map[string]float64{}}}
		var frozen []collection
		version := uint64(0)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			name := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key")
			var r Record
			exists := s.Get(0, s.Place([]byte(name)), []byte(name), &r)
			r.Key = []byte(name)
			switch what := rapid.IntRange(0, 9).Draw(t, "what"); {
			case what < 7:
				want := now[name]
				if want == nil {
					want = &naiveItems{kind: kind, values: map[string]string{}, scores: map[string]float64{}}
					now[name] = want
				}
				it := s.EditItems(&r, kind)
				for range rapid.IntRange(1, 60).Draw(t, "changes") {
					want.change(t, it)
				}
				if what == 0 {
					want.removeBetween(t, it)
				} else if what == 1 {
					want.removeEach(t, it)
				}
				version++
				r.Version = version
				if it.Len() > 0 {
					s.Put(0, s.Place(r.Key), &r)
				} else if exists {
					s.Remove(0, s.Place(r.Key), r.Key)
				}
			case what == 7 && exists:
				other := map[string]string{"a": "b", "b": "a"}[name]
				c := s.Copy(&r)
				c.Key = []byte(other)
				s.Put(0, s.Place(c.Key), &c)
				now[other] = now[name].clone()
			case what == 8 && exists:
				frozen = append(frozen, collection{s.Clone(), name, now[name].clone()})
			}
		}
		check := func(s *Space, name string, want *naiveItems) {
			if err := s.Check(); err != nil {
				t.Fatal(err)
			}
			var r Record
			if s.Get(0, s.Place([]byte(name)), []byte(name), &r) != (want.len() > 0) {
				t.Fatalf("%s exists: %v", name, r.Exists())
			}
			it := s.Items(&r)
			want.compare(t, &it)
		}
		restored, err := Read(bufio.NewReader(bytes.NewReader(imageOf(s.Clone(), 1000))), 1, s.secret)
		if err != nil {
			t.Fatal(err)
		}
		if restored.Digest() != s.Digest() || restored.Bytes() != s.Bytes() {
			t.Fatal("the images differ")
		}
		remade := New(1, s.secret)
		for name, want := range now {
			var r Record
			if !s.Get(0, s.Place([]byte(name)), []byte(name), &r) {
				continue
			}
			same := Record{Key: r.Key, Version: r.Version}
			want.remake(remade, &same)
			remade.Put(0, remade.Place(same.Key), &same)
			endDenseForm(remade, same.Key)
			endDenseForm(restored, same.Key)
		}
		if remade.Digest() != restored.Digest() || remade.Bytes() != restored.Bytes() {
			t.Fatal("the digest depends on the history")
		}
		for name, want := range now {
			check(s, name, want)
			check(restored, name, want)
		}
		for _, f := range frozen {
			check(f.space, f.key, f.want)
		}
	})
}

// endDenseForm removes the only thing that may depend on the history: whether a collection is dense.
func endDenseForm(s *Space, key []byte) {
	var r Record
	if place, _ := s.Find(0, key, &r); r.IsDense() {
		s.EditItems(&r, r.Kind).becomeTree()
		r.Key = key
		s.Put(0, place, &r)
	}
}

// TestRemoveBetweenInDeepTree removes ranges and scattered elements of a list whose tree has several levels of nodes.
// A clone must keep its content.
func TestRemoveBetweenInDeepTree(t *testing.T) {
	slow.Test(t)
	const length = maxChildren * 5 // four elements fill a page
	rapid.Check(t, func(t *rapid.T) {
		s, r, want := New(1, Secret{1, 2}), Record{Key: []byte("list")}, naiveItems{kind: List}
		it := s.EditItems(&r, List)
		for i := range length {
			value := fmt.Sprintf("%0*d", maxInline, i)
			it.Insert(i, &Record{Kind: String, Short: []byte(value)})
			want.list = append(want.list, value)
		}
		s.Put(0, s.Place(r.Key), &r)
		before, all := s.Clone(), want.clone()
		for it.Len() > 0 {
			it = s.EditItems(&r, List)
			if rapid.Bool().Draw(t, "range") {
				want.removeBetween(t, it)
			} else {
				want.removeEach(t, it)
			}
			if it.Len() == 0 {
				break
			}
			s.Put(0, s.Place(r.Key), &r)
			if err := s.Check(); err != nil {
				t.Fatal(err)
			}
			want.compare(t, it)
		}
		s.Get(0, s.Place(r.Key), r.Key, &r)
		before.Get(0, before.Place(r.Key), r.Key, &r)
		kept := before.Items(&r)
		all.compare(t, &kept)
	})
}

// The count of a stream's changes rests on these positions, and all nodes must agree on it.
func TestARouteTellsItsPosition(t *testing.T) {
	const items = maxChildren * 20 // they need several levels of nodes
	s, r := New(1, Secret{1, 2}), Record{Key: []byte("stream")}
	it := s.EditItems(&r, Stream)
	keyOf := func(i int) []byte { return binary.BigEndian.AppendUint64([]byte{1}, uint64(i)) }
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(items) {
		it.Put(&Record{Key: keyOf(2*i + 1), Kind: String, Short: make([]byte, maxInline/2)})
	}
	for i := range 2*items + 1 { // the even ones are missing
		to, _ := it.tree.locate(s.disk, streamPlace(keyOf(i)), keyOf(i), &Record{})
		if got := it.positionOf(to); got != i/2 {
			t.Fatalf("key %d has the position %d, want %d", i, got, i/2)
		}
	}
}
