package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// TestSoonestItem: a Space always knows which key or item expires first.
func TestSoonestItem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New(1, Secret{1, 2})
		keys, fields := map[string]int64{}, map[string]map[string]int64{}
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			name := fmt.Sprint(rapid.IntRange(0, 5).Draw(t, "key"))
			expiry := func() int64 { return rapid.Int64Range(0, 50).Draw(t, "expiry") }
			var r Record
			exists := s.Get(0, s.Place([]byte(name)), []byte(name), &r)
			r.Key = []byte(name)
			it := s.EditItems(&r, Hash)
			if !exists {
				keys[name], fields[name] = 0, map[string]int64{}
			}
			field := fmt.Sprint(rapid.IntRange(0, 200).Draw(t, "field"))
			switch _, there := fields[name][field]; {
			case there && rapid.Bool().Draw(t, "remove"):
				it.Remove([]byte(field))
				delete(fields[name], field)
			default:
				at := expiry()
				it.Put(&Record{Kind: String, Key: []byte(field), Short: bytes.Repeat([]byte("x"), 50), ExpireAt: at})
				fields[name][field] = at
			}
			if rapid.IntRange(0, 9).Draw(t, "expire key") == 0 {
				r.ExpireAt = expiry()
				keys[name] = r.ExpireAt
			}
			if rapid.IntRange(0, 9).Draw(t, "clone") == 0 {
				s.Clone()
			}
			if it.Len() > 0 {
				s.Put(0, s.Place(r.Key), &r)
			} else {
				delete(keys, name)
				if exists {
					s.Remove(0, s.Place(r.Key), r.Key)
				}
			}

			want := int64(never)
			note := func(at int64) {
				if at != 0 {
					want = min(want, at)
				}
			}
			for name, at := range keys {
				note(at)
				for _, at := range fields[name] {
					note(at)
				}
			}
			if got := s.SoonestMs(); got != want {
				t.Fatalf("earliest expiry %d, want %d", got, want)
			}
		}
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
		restored, err := Read(bufio.NewReader(bytes.NewReader(imageOf(s.Clone(), 1000))), 1, s.secret)
		if err != nil || restored.SoonestMs() != s.SoonestMs() {
			t.Fatalf("%v, earliest expiry of the image %d, want %d", err, restored.SoonestMs(), s.SoonestMs())
		}
	})
}
