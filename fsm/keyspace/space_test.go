package keyspace

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// naive is a Space as a Go map. Tests compare a Space with it.
type naive map[string]Record

func (n naive) clone() naive { return maps.Clone(n) }

// keyName returns keys of all lengths. Keys with a hash tag are all in one slot.
func keyName(t *rapid.T) []byte {
	name := fmt.Sprintf(rapid.SampledFrom([]string{"%d", "{tag}%d", "a longer name of a key %d"}).Draw(t, "form"),
		rapid.IntRange(0, 150).Draw(t, "number"))
	if rapid.IntRange(0, 30).Draw(t, "long key") == 0 {
		name = string(bytes.Repeat([]byte(name), 2*maxInline/len(name)))
	}
	return []byte(name)
}

func stringValue(t *rapid.T) []byte {
	size := rapid.SampledFrom([]int{0, 5, 20, 100, 130, 700, maxInline, maxInline + 1, 5000, blockBytes, 3*blockBytes + 7}).Draw(t, "size")
	return bytes.Repeat([]byte{byte(rapid.IntRange(0, 3).Draw(t, "byte"))}, size)
}

// TestSpaceIsAMap: a Space and all its clones behave like Go maps, no matter what changes after a
// clone was made.
func TestSpaceIsAMap(t *testing.T) {
	type frozen struct {
		space *Space
		want  naive
	}
	rapid.Check(t, func(t *rapid.T) {
		s, want := New(1, Secret{1, 2}), naive{}
		var clones []frozen
		version := uint64(0)
		put := func(r *Record, content []byte) {
			version++
			r.Kind, r.Version = String, version
			s.Put(0, s.Place(r.Key), r)
			want[string(r.Key)] = Record{Kind: String, Encoding: r.Encoding, Version: r.Version, ExpireAt: r.ExpireAt, Short: content}
		}
		steps := rapid.IntRange(1, 300).Draw(t, "steps")
		for range steps {
			key := keyName(t)
			var r Record
			s.Get(0, s.Place(key), key, &r)
			if r.Exists() != want[string(key)].Exists() {
				t.Fatalf("Get(%.50q) = %v", key, r.Exists())
			}
			r.Key = key // r.Key pointed into the page
			switch what := rapid.IntRange(0, 20).Draw(t, "what"); {
			case what < 10:
				value := stringValue(t)
				r := Record{Key: key, Short: value, Encoding: Encoding(rapid.IntRange(0, 2).Draw(t, "encoding"))}
				if rapid.Bool().Draw(t, "expires") {
					r.ExpireAt = int64(rapid.IntRange(1, 50).Draw(t, "expiry"))
				}
				put(&r, value)
			case what < 13:
				if r.Exists() {
					s.Remove(0, s.Place(key), key)
					delete(want, string(key))
				}
			case what < 16: // change a part of the value
				part := stringValue(t)
				at := rapid.SampledFrom([]int{0, 3, 200, maxInline, blockBytes - 1}).Draw(t, "at")
				content := slices.Clone(want[string(key)].Short)
				content = append(content, make([]byte, max(0, at+len(part)-len(content)))...)
				copy(content[at:], part)
				r.Key = key
				s.Write(&r, at, part)
				put(&r, content)
			case what == 16 && r.Exists(): // copy to another key
				to := s.Copy(&r)
				to.Key = keyName(t)
				put(&to, want[string(key)].Short)
			case what == 17 && r.Exists(): // change only the expiry
				r.ExpireAt = int64(rapid.IntRange(0, 50).Draw(t, "expiry"))
				put(&r, want[string(key)].Short)
			case what == 18:
				clones = append(clones, frozen{s.Clone(), want.clone()})
			case what == 19 && len(clones) > 0:
				i := rapid.IntRange(0, len(clones)-1).Draw(t, "clone")
				compare(t, clones[i].space, clones[i].want)
				clones[i].space.Release()
				clones = slices.Delete(clones, i, i+1)
			}
		}
		compare(t, s, want)
		for _, c := range clones {
			compare(t, c.space, c.want)
		}
	})
}

func compare(t *rapid.T, s *Space, want naive) {
	t.Helper()
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	if s.Len(0) != len(want) {
		t.Fatalf("%d keys, want %d", s.Len(0), len(want))
	}
	seen, soonest, bytes := 0, int64(never), int64(0)
	last := Place(0)
	s.Walk(0, 0, func(place Place, r *Record) bool {
		w := want[string(r.Key)]
		if string(r.Bytes()) != string(w.Short) || r.Len() != len(w.Short) || r.Version != w.Version || r.ExpireAt != w.ExpireAt || r.Encoding != w.Encoding {
			t.Fatalf("%.50q has %d bytes, version %d, expiry %d; want %d, %d, %d", r.Key, r.Len(), r.Version, r.ExpireAt, len(w.Short), w.Version, w.ExpireAt)
		}
		if at := s.At(0, seen); string(at.Key) != string(r.Key) {
			t.Fatalf("At(%d) is %.50q, want %.50q", seen, at.Key, r.Key)
		}
		if place < last {
			t.Fatal("out of order")
		}
		if r.ExpireAt != 0 {
			soonest = min(soonest, r.ExpireAt)
		}
		bytes += s.RecordBytes(0, place, r.Key)
		seen, last = seen+1, place
		return true
	})
	if seen != len(want) || bytes != s.Bytes() || soonest != s.SoonestMs() {
		t.Fatalf("%d keys, %d bytes, earliest expiry %d; want %d, %d, %d", seen, bytes, soonest, len(want), s.Bytes(), s.SoonestMs())
	}
	// The same content, added in another order, must have the same digest.
	other := New(1, s.secret)
	for _, key := range slices.Sorted(maps.Keys(want)) {
		r := want[key]
		r.Key = []byte(key)
		other.Put(0, other.Place(r.Key), &r)
	}
	if other.Digest() != s.Digest() || other.Bytes() != s.Bytes() {
		t.Fatal("the digest depends on the history")
	}
}

// TestTreeOrder: many keys may have the same place, for example the members of a sorted set
// with the same score.
func TestTreeOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		places := uint32(rapid.IntRange(1, 5).Draw(t, "places"))
		tr, g := newTree(), &New(1, Secret{}).generations
		want := map[string]bool{}
		add := rapid.IntRange(0, 3).Draw(t, "order")
		for i := range rapid.IntRange(0, 3000).Draw(t, "keys") {
			n := i
			switch add {
			case 1:
				n = 1_000_000 - i
			case 2, 3:
				n = i * 7919 % 10007
			}
			key := fmt.Sprintf("%08d", n)
			tr.restore(g, uint32(key[0]+key[4])%places, &Record{Kind: String, Key: []byte(key), Short: []byte(key)})
			want[key] = true
			if add == 3 && i%3 == 0 {
				for gone := range want { // any
					to, _, _ := tr.search(nil, uint32(gone[0]+gone[4])%places, []byte(gone))
					tr.removeAt(g, to)
					delete(want, gone)
					break
				}
			}
		}
		for key := range want {
			var r Record
			tr.locate(nil, uint32(key[0]+key[4])%places, []byte(key), &r)
			if string(r.Short) != key {
				t.Fatalf("%q is not found", key)
			}
		}
		seen, last := 0, ""
		tr.walk(nil, 0, func(place uint32, r *Record) bool {
			at := fmt.Sprint(place, string(r.Key))
			if at <= last {
				t.Fatalf("%q comes after %q", at, last)
			}
			seen, last = seen+1, at
			return true
		})
		if seen != len(want) || tr.root.count != seen {
			t.Fatalf("%d records, %d seen, want %d", tr.root.count, seen, len(want))
		}
	})
}

// Release must wait for the applier, and that may wait for the room of these files.
func TestACloneLetsGoOfItsValuesOnce(t *testing.T) {
	s, v := spilling(Budget{})
	clone := s.Clone()
	for _, end := range []func(){clone.LetGo, clone.Release, s.LetGo} {
		end()
		if v.holds != 0 {
			t.Fatalf("%d holds are left", v.holds)
		}
	}
}
