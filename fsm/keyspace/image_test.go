package keyspace

import (
	"bufio"
	"bytes"
	"runtime"
	"testing"
	"weak"

	"pgregory.net/rapid"
)

func imageOf(s *Space, maxBytes int) []byte {
	m := NewImage(s)
	var image []byte
	for last := false; !last; {
		var err error
		if image, last, err = m.Next(image, maxBytes); err != nil {
			panic(err)
		}
	}
	return image
}

// TestImage: a Space that was written and read again has the same content, also after further
// changes.
func TestImage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New(3, Secret{3, 4})
		fill := func(s *Space, seed int) {
			for i := range rapid.IntRange(0, 500).Draw(t, "keys") {
				key := numbered(nil, i*seed%1000)
				if i%50 == 7 {
					key = bytes.Repeat(key, 100)
				}
				value := bytes.Repeat([]byte{byte(i % 3)}, i*i%3000)
				if i%70 == 9 {
					value = bytes.Repeat(value, 40)
				}
				s.Put(i%2*2, s.Place(key), &Record{Kind: String, Version: uint64(i), ExpireAt: int64(i % 4), Key: key, Short: value})
				if i%5 == 0 {
					s.Remove(i%2*2, s.Place(key), key)
				}
			}
		}
		fill(s, 7)
		image := imageOf(s.Clone(), rapid.IntRange(1, 10_000).Draw(t, "maxBytes"))
		got, err := Read(bufio.NewReader(bytes.NewReader(image)), 3, s.secret)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*Space{got, s} {
			if err := s.Check(); err != nil {
				t.Fatal(err)
			}
		}
		if got.Digest() != s.Digest() || got.Len(2) != s.Len(2) {
			t.Fatal("the images differ")
		}
		fill(got, 11)
		if err := got.Check(); err != nil {
			t.Fatal(err)
		}
	})
}

// FuzzRead: Read either returns an error or a consistent Space.
func FuzzRead(f *testing.F) {
	s := filled(200, []byte("value"))
	long := bytes.Repeat([]byte("x"), 20_000)
	s.Put(0, s.Place(long), &Record{Kind: String, Version: 1, ExpireAt: 5, Key: long, Short: long})
	f.Add(imageOf(s.Clone(), 1<<20))
	f.Add(imageOf(New(1, Secret{}), 1<<20))
	f.Fuzz(func(t *testing.T, image []byte) {
		got, err := Read(bufio.NewReader(bytes.NewReader(image)), 1, Secret{1, 2})
		if err != nil {
			return
		}
		if err := got.Check(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestImageLetsGoOfWrittenPages(t *testing.T) {
	s := filled(20_000, []byte("value"))
	clone := s.Clone()
	first, last := weak.Make(&clone.databases[0].root.first().page[0]), weak.Pointer[byte]{}
	clone.databases[0].root.leaves(func(c *child) bool {
		last = weak.Make(&c.page[0])
		return true
	})
	s.Flush(0)
	m := NewImage(clone)
	m.LetGo()
	if _, _, err := m.Next(nil, 100_000); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if first.Value() != nil || last.Value() == nil {
		t.Errorf("the first page is kept: %t; the last one: %t", first.Value() != nil, last.Value() != nil)
	}
	runtime.KeepAlive(m)
}

// A node that is nearly full needs a collection for each few MB of garbage.
func TestImageLeavesLittleGarbage(t *testing.T) {
	s := filled(20_000, make([]byte, 500))
	m, piece := NewImage(s.Clone()), make([]byte, 0, 64<<10)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for last := false; !last; {
		_, last, _ = m.Next(piece, cap(piece))
	}
	runtime.ReadMemStats(&after)
	if garbageBytes := int64(after.TotalAlloc - before.TotalAlloc); garbageBytes > s.Bytes()/10 {
		t.Errorf("%d bytes of garbage for %d of data", garbageBytes, s.Bytes())
	}
}
