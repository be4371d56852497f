package keyspace

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func neverStop() bool { return false }

// scrubOnce makes a pass, and calls between after each part.
func scrubOnce(s *Space, maxBytes int64, between func()) (parts int, err error) {
	for ; err == nil; parts++ {
		clone := s.Clone()
		part, ok := s.NextScrub(clone, maxBytes)
		between()
		if ok {
			err = part.Run(neverStop)
		}
		clone.Release()
		if !ok {
			break
		}
	}
	return parts, err
}

func putString(s *Space, db int, key, value string) {
	s.Put(db, s.Place([]byte(key)), &Record{Kind: String, Version: 1, Key: []byte(key), Short: []byte(value)})
}

func writeAtRandom(s *Space, rng *rand.Rand) {
	db, key := rng.IntN(2), fmt.Appendf(nil, "{%d}%d", rng.IntN(2), rng.IntN(2000))
	if place, found := s.Find(db, key, &Record{}); found && rng.IntN(3) == 0 {
		s.Remove(db, place, key)
	} else {
		putString(s, db, string(key), strings.Repeat("v", rng.IntN(2*maxInline)))
	}
}

// The sums must agree. Otherwise each pass would read a whole database from one clone.
func TestScrubFollowsWrites(t *testing.T) {
	s, rng := New(3, Secret{1, 2}), rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		writeAtRandom(s, rng)
	}
	parts := 0
	for passes := 0; passes < 3; {
		clone := s.Clone()
		part, ok := s.NextScrub(clone, 50_000)
		var p Savepoint
		s.Savepoint(&p)
		for range 50 {
			writeAtRandom(s, rng)
		}
		if rng.IntN(2) == 0 {
			s.Keep(&p)
		} else {
			s.RollBack(&p)
		}
		if !ok {
			passes++
		} else if agrees, err := part.read(); !agrees || err != nil {
			t.Fatalf("part %d: the sums agree: %t, %v", parts, agrees, err)
		}
		clone.Release()
		parts++
	}
	if want := int(3 * s.Bytes() / 50_000); parts < want/2 || parts > 2*want {
		t.Errorf("%d parts, want about %d", parts, want)
	}
}

func TestScrubRaisesNoFalseAlarm(t *testing.T) {
	s, rng := New(2, Secret{1, 2}), rand.New(rand.NewPCG(3, 4))
	for pass := range 30 {
		_, err := scrubOnce(s, 20_000, func() {
			for range 10 {
				writeAtRandom(s, rng)
			}
			switch rng.IntN(20) {
			case 0:
				s.Flush(rng.IntN(2))
			case 1, 2:
				s.Swap(0, 1)
			}
		})
		if err != nil {
			t.Fatalf("pass %d: %v", pass, err)
		}
	}
}

func TestScrubAndVerifyFindEachFlippedBit(t *testing.T) {
	s := New(2, Secret{1, 2})
	for i := range 300 {
		putString(s, 1, fmt.Sprint("key", i), "value")
	}
	putString(s, 1, "long", strings.Repeat("x", 2*blockBytes))
	long, set := Record{}, Record{Key: []byte("set"), Version: 1}
	s.Find(1, []byte("long"), &long)
	for i := range 200 {
		s.EditItems(&set, SortedSet).SetScore(fmt.Append(nil, "member", i), float64(i))
	}
	s.Put(1, s.Place(set.Key), &set)
	firstRecord := func(t *tree) []byte {
		b := t.root.first().page.record(0)
		return b[:layoutOf(b).size]
	}
	first := s.databases[1].root.first().page
	for name, bytes := range map[string][]byte{
		"a record":             firstRecord(&s.databases[1]),
		"the index of a page":  first[first.index(0):first.index(1)],
		"a long value":         long.Long.blocks[1].data[:8],
		"an item":              firstRecord(&set.Items.tree),
		"the index of members": firstRecord(set.Items.members),
	} {
		for bit := range 8 * len(bytes) {
			bytes[bit/8] ^= 1 << (bit % 8)
			s.scrub = scrub{}
			_, err := scrubOnce(s, 2000, func() {})
			if verified := s.Verify(1, nil); !errors.Is(err, ErrDamaged) || !errors.Is(verified, ErrDamaged) {
				t.Errorf("bit %d of %s: the scrub says %v, Verify says %v", bit, name, err, verified)
			}
			bytes[bit/8] ^= 1 << (bit % 8)
		}
	}
	if err := s.Verify(1, nil); err != nil {
		t.Error(err)
	}
}

func TestWriteHidesNoDamage(t *testing.T) {
	s := New(1, Secret{1, 2})
	putString(s, 0, "key", "AMOUNT-100")
	r := s.At(0, 0)
	r.Short[7] = '9'
	putString(s, 0, "key", string(r.Short)+"0")
	if _, err := scrubOnce(s, 1, func() {}); !errors.Is(err, ErrDamaged) {
		t.Errorf("the scrub says %v", err)
	}
}

func TestAScrubStopsWithinAKey(t *testing.T) {
	s, values := spilling(spillsAll)
	for i := range 4 {
		putItems(s, fmt.Sprint(i), List, 200, 900)
	}
	spillFully(s)
	values.reads = 0
	part, _ := s.NextScrub(s.Clone(), 1)
	err := part.Run(func() bool { return values.reads == 5 })
	if !errors.Is(err, ErrScrubStopped) || values.reads != 5 {
		t.Errorf("%v after %d reads", err, values.reads)
	}
	if parts, err := scrubOnce(s, 1, func() {}); err != nil || parts != 3 {
		t.Errorf("the rest has %d parts: %v", parts, err)
	}
}
