package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/wire"
)

// mirrored makes the same changes in a warm and in a cold Space, and plays their effects in two more.
type mirrored struct {
	t                  *testing.T
	leaders, followers [2]*Space
}

func newMirrored(t *testing.T, cold Budget) *mirrored {
	m := &mirrored{t: t}
	for _, both := range []*[2]*Space{&m.leaders, &m.followers} {
		both[0] = New(2, Secret{1, 2})
		both[1], _ = spilling(cold)
	}
	for _, s := range m.leaders {
		s.Record(&Recorder{})
	}
	return m
}

// change returns the effects.
func (m *mirrored) change(of func(*Space)) []byte {
	m.t.Helper()
	var effects [2][]byte
	for i, s := range m.leaders {
		of(s)
		effects[i] = slices.Clone(s.recorder.Take())
	}
	if !bytes.Equal(effects[0], effects[1]) {
		m.t.Fatalf("a warm Space has the effects %.300q, and a cold one %.300q", effects[0], effects[1])
	}
	for _, s := range m.followers {
		input := slices.Clone(effects[0])
		s.BeginEntry()
		skipper := player{space: s, Decoder: wire.Decoder{Rest: input}}
		skip := func(rest []byte) {
			if len(skipper.Rest) != len(rest) {
				m.t.Fatalf("skipOperation has left %d bytes, and Play %d: %.300q", len(skipper.Rest), len(rest), effects[0])
			}
			skipper.skipOperation()
		}
		if err := s.Play(input, skip); err != nil || skipper.Failed {
			m.t.Fatalf("%v: %.300q", err, effects[0])
		}
		clear(input)
		if s.Digest() != m.leaders[0].Digest() || s.Bytes() != m.leaders[0].Bytes() {
			m.t.Fatalf("the content differs after %.300q", effects[0])
		}
	}
	return effects[0]
}

// changeAtRandom gives both leaders the same random numbers.
func (m *mirrored) changeAtRandom(rng *rand.Rand, of func(*Space, *rand.Rand)) []byte {
	seed := rng.Uint64()
	for _, s := range []*Space{m.leaders[0], m.leaders[1], m.followers[0], m.followers[1]} {
		s.Spill()
		if rng.IntN(4) == 0 {
			defer s.Clone().Release()
		}
	}
	return m.change(func(s *Space) { of(s, rand.New(rand.NewPCG(seed, 0))) })
}

// moveKey renames or copies a key, also to a long name and to the other database.
func moveKey(s *Space, rng *rand.Rand) {
	name := func() []byte { return fmt.Appendf(nil, "%*d", oneOf(rng, 1, 1, 1, maxInline+1), rng.IntN(4)) }
	db, key, toDB, to := rng.IntN(2), name(), rng.IntN(2), name()
	var r Record
	place, found := s.Find(db, key, &r)
	switch {
	case !found || db == toDB && bytes.Equal(key, to):
		return
	case rng.IntN(2) == 0:
		r = s.DeepCopy(&r)
		s.NoteCopy(db, key, &r)
	default:
		r.Short = slices.Clone(r.Short)
		s.NoteMove(db, key, &r)
		s.Remove(db, place, key)
	}
	r.Key = to
	s.Put(toDB, s.Place(to), &r)
}

// randomChanges has changes of all kinds, also ones that are incomplete and undone.
func randomChanges(t *testing.T) func(*Space, *rand.Rand) {
	return func(s *Space, rng *rand.Rand) {
		p := savepointOf(s)
		for range 1 + rng.IntN(4) {
			switch n := rng.IntN(20); {
			case n == 0:
				changer{s, rng}.nest(t, 0)
			case n < 3:
				moveKey(s, rng)
			case n < 10:
				denseChanger{s, rng, true}.change(oneOf(rng, denseKinds...))
			default:
				changer{s, rng}.edit()()
			}
		}
		if rng.IntN(8) == 0 {
			s.RollBack(&p)
		} else {
			s.Keep(&p)
		}
	}
}

// Effects do not depend on what is cold or cloned. The followers never hear of the dense form, and store it anyway.
func TestEffectsGiveTheSameContent(t *testing.T) {
	rounds := 1000
	if testing.Short() {
		rounds = 60
	}
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, budget := range []Budget{spillsAll, {PoolBytes: 50_000, BufferBytes: 10_000}} {
		m := newMirrored(t, budget)
		for range rounds {
			m.changeAtRandom(rng, randomChanges(t))
		}
		for _, s := range m.followers {
			contentOfSpace(t, s)
		}
	}
}

func TestCondensedEffectsGiveTheSameContent(t *testing.T) {
	rounds := 200
	if testing.Short() {
		rounds = 15
	}
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	m, savedBytes := newMirrored(t, spillsAll), 0
	for range rounds {
		m.changeAtRandom(rng, func(s *Space, rng *rand.Rand) {
			p := savepointOf(s)
			for range 30 {
				switch n := rng.IntN(20); {
				case n == 0:
					randomChanges(t)(s, rng)
				case n < 4:
					savedBytes += s.recorder.Len()
					s.condense()
					savedBytes -= s.recorder.Len()
				case n < 12:
					denseChanger{s, rng, true}.change(oneOf(rng, denseKinds...))
				default:
					changer{s, rng}.edit()()
				}
			}
			if rng.IntN(8) == 0 {
				s.RollBack(&p)
			} else {
				s.Keep(&p)
			}
		})
	}
	if savedBytes <= 0 {
		t.Errorf("condense has saved %d bytes", savedBytes)
	}
}

// changeKey calls change with the record of a key in database 0, and stores it.
func changeKey(key string, change func(s *Space, r *Record)) func(*Space) {
	return func(s *Space) {
		var r Record
		place, _ := s.Find(0, []byte(key), &r)
		r.Key = []byte(key)
		change(s, &r)
		s.Put(0, place, &r)
	}
}

func TestEffectsAreAboutAsLongAsTheChange(t *testing.T) {
	const maxBytes = 60
	field := &Record{Kind: String, Key: []byte("f"), Short: []byte("v")}
	m := newMirrored(t, spillsAll)
	m.change(func(s *Space) {
		putItems(s, "list", List, 5000, 20)
		putItems(s, "dense", Hash, 40, 20)
		putItems(s, "medium", Hash, 8, 500)
		putKey(s, "short", Record{Kind: String, Short: bytes.Repeat([]byte("s"), 900)})
		putKey(s, "block", Record{Kind: String, Short: bytes.Repeat([]byte("b"), 12_000)})
		putKey(s, "long", Record{Kind: String, Short: bytes.Repeat([]byte("l"), 100_000)})
	})
	expire := func(_ *Space, r *Record) { r.ExpireAt++ }
	for _, test := range []struct {
		name   string
		change func(*Space)
	}{
		{"the expiry of a short string", changeKey("short", expire)},
		{"the expiry of a long string", changeKey("long", expire)},
		{"the expiry of a list", changeKey("list", expire)},
		{"a field of a dense hash", changeKey("dense", func(s *Space, r *Record) { s.EditItems(r, Hash).Put(field) })},
		{"a field of a hash with a stub", changeKey("medium", func(s *Space, r *Record) { s.EditItems(r, Hash).Put(field) })},
		{"a trim", changeKey("list", func(s *Space, r *Record) { s.EditItems(r, List).RemoveBetween(10, 4000) })},
		{"a byte of a short string", changeKey("short", func(s *Space, r *Record) { s.Write(r, 400, []byte("x")) })},
		{"a byte of a long string", changeKey("long", func(s *Space, r *Record) { s.Write(r, 400, []byte("x")) })},
		{"a string that is replaced by a similar one", changeKey("block", func(_ *Space, r *Record) {
			r.Short, r.Long = slices.Clone(r.Bytes()), nil
			r.Short[3], r.Short[6000] = 'x', 'y'
		})},
		{"a new string that has mostly zeros", changeKey("sparse", func(s *Space, r *Record) {
			r.Kind = String
			s.Write(r, 100<<20, []byte("x"))
		})},
		{"a copy", changeKey("list", func(s *Space, r *Record) {
			c := s.DeepCopy(r)
			s.NoteCopy(0, r.Key, &c)
			s.Put(1, s.Place(c.Key), &c)
		})},
		{"a move", func(s *Space) {
			var r Record
			key := []byte("long")
			place, _ := s.Find(0, key, &r)
			s.NoteMove(0, key, &r)
			s.Remove(0, place, key)
			r.Key = key
			s.Put(1, place, &r)
		}},
		{"a collection that no key gets", func(s *Space) {
			for it := s.EditItems(&Record{}, List); it.Len() < 1000; {
				it.Insert(0, &Record{Kind: String, Short: []byte("e")})
			}
		}},
		{"a change after an undone one", func(s *Space) {
			var r Record
			p := savepointOf(s)
			s.Find(0, []byte("list"), &r)
			s.EditItems(&r, List).Insert(0, &Record{Kind: String, Short: make([]byte, 500)})
			s.RollBack(&p)
			changeKey("list", func(s *Space, r *Record) { s.EditItems(r, List).RemoveBetween(0, 1) })(s)
		}},
		{"a swap and a flush", func(s *Space) { s.Swap(0, 1); s.Flush(0) }},
	} {
		if effects := m.change(test.change); len(effects) > maxBytes {
			t.Errorf("%s: %d bytes", test.name, len(effects))
		}
	}
}

func TestEffectsOfABlindWriteReadNoValue(t *testing.T) {
	m := newMirrored(t, spillsAll)
	for _, last := range "ab" {
		value := []byte(strings.Repeat("v", 500) + string(last))
		m.change(func(s *Space) { putKey(s, "k", Record{Kind: String, Short: value}) })
	}
	for _, s := range []*Space{m.leaders[1], m.followers[1]} {
		if reads := s.disk.values.(*testValues).reads; reads > 0 || s.ColdBytes() == 0 {
			t.Errorf("%d reads, with %d cold bytes", reads, s.ColdBytes())
		}
	}
}

func TestADryRunLeavesNoEffects(t *testing.T) {
	s, _ := spilling(Budget{})
	s.Record(&Recorder{})
	s.DryRun(1<<20, func() { putItems(s, "k", List, 1, 1) })
	if effects := s.recorder.Take(); len(effects) > 0 {
		t.Errorf("got %q", effects)
	}
}

// spaceForEffects has a key of each form, with one letter as its name.
func spaceForEffects() *Space {
	s := New(2, Secret{1, 2})
	changeKey("p", func(s *Space, r *Record) { // packed
		s.EditItems(r, Hash).becomeTree()
		r.Items.Put(&Record{Kind: String, Key: []byte("f"), Short: []byte("v")})
	})(s)
	putItems(s, "d", Hash, 3, 5)
	for name, kind := range map[string]Kind{"l": List, "h": Hash, "z": SortedSet, "x": Stream} {
		putItems(s, name, kind, 140, 20)
	}
	putKey(s, "s", Record{Kind: String, Short: bytes.Repeat([]byte("s"), 100)})
	putKey(s, "b", Record{Kind: String, Short: bytes.Repeat([]byte("b"), 20_000)})
	return s
}

// putOf returns the beginning of an operation that stores a key in database 0.
func putOf(op operation, key string, kind Kind, rest ...byte) []byte {
	var c Recorder
	c.beginPut(op, 0, &Record{Key: []byte(key), Kind: kind, Version: 1})
	return append(c.effects, rest...)
}

var wrongEffects = []struct {
	name    string
	effects []byte
	want    error
}{
	{"an unknown operation", putOf(99, "s", String), errUnknownStep},
	{"an unknown database", []byte{opFlush, 2}, errOutOfRange},
	{"the removal of a missing key", []byte{opRemove, 0, 1, '?'}, errMissing},
	{"a kind that no key has", putOf(opBytes, "s", coldLeaf, 0), errValueForm},
	{"an empty small collection", putOf(opBytes, "s", Set, 0), errValueForm},
	{"a dense collection that lacks an item", putOf(opBytes, "s", Set, 3, 0x82, 0x80, 1), errValueForm},
	{"a small collection under a long key", putOf(opBytes, strings.Repeat("k", 1001), Set, 3, 0x81, 0x80, 1), errValueForm},
	{"a piece beyond the old value", putOf(opPatch, "s", String, 2, 0, 99, 2), errOutOfRange},
	{"a patch of a missing key", putOf(opPatch, "?", String, 0), errMissing},
	{"steps on a small collection", putOf(opChanged, "d", Hash, endOfSteps), errValueForm},
	{"a list that becomes a hash", putOf(opChanged, "l", Hash, endOfSteps), errValueForm},
	{"a new collection without items", putOf(opNew, "n", List, endOfSteps), errValueForm},
	{"a step for a list on a hash", putOf(opChanged, "h", Hash, stepInsert, 0, 0, endOfSteps), errUnknownStep},
	{"a position after the end", putOf(opChanged, "l", List, stepReplace, 0x8c, 1, 0, endOfSteps), errOutOfRange},
	{"an item of a stream without a tag", putOf(opChanged, "x", Stream, stepPutItem, 0, 0, 0, endOfSteps), errValueForm},
	{"the removal of a missing member", putOf(opChanged, "z", SortedSet, stepRemoveMember, 0, endOfSteps), errMissing},
	{"a score that is no number", putOf(opChanged, "z", SortedSet, stepSetScore, 0, 1, 0, 0, 0, 0, 0, 0xf8, 0x7f), errOutOfRange},
	{"a string of 32 GB", putOf(opChanged, "b", String, stepResize, 0x80, 0x80, 0x80, 0x80, 0x80, 1), errOutOfRange},
	{"a copy of a small value", putOf(opCopied, "n", String, 0, 1, 's'), errValueForm},
	{"steps without an end", putOf(opChanged, "b", String, stepWrite, 0, 1, 'x'), errShortEffects},
}

func TestWrongEffectsAreRefused(t *testing.T) {
	for _, test := range wrongEffects {
		if err := spaceForEffects().Play(test.effects, nil); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, err, test.want)
		}
	}
}

// Whatever Play accepts leaves a Space that commands can read and change.
func FuzzPlay(f *testing.F) {
	for _, test := range wrongEffects {
		f.Add(test.effects)
	}
	f.Add(putOf(opChanged, "h", Hash, stepReorder, 1, stepPutItem, 5, 1, 'f', 1, 'v', stepRemoveEach, 2, 0, 7, endOfSteps))
	f.Add(putOf(opChanged, "z", SortedSet, stepRemoveBetween, 3, 100, stepSetScore, 0, 0, 0, 0, 0, 0, 0, 0, 0, endOfSteps))
	f.Add(putOf(opNew, "n", List, stepInsert, 0, 1, 'e', stepReplace, 0, 0, endOfSteps))
	f.Add(putOf(opBytes, "n", SortedSet, 6, 0x82, 0x80, 3, 5, 7, 9))
	f.Add(append(putOf(opMoved, "n", String, 0, 1, 'b'), opSwap, 0, 1))
	f.Add(putOf(opPatch, "d", Hash, 20, 0, 0, 20))
	f.Fuzz(func(t *testing.T, effects []byte) {
		s := spaceForEffects()
		if s.Play(effects, nil) != nil || s.Bytes() > 1<<20 {
			return
		}
		for db := range s.Databases() {
			for position := range s.Len(db) {
				if r := s.At(db, position); !r.HasBytes() && r.Items == nil {
					replaceSmallCollection(s, db, r)
				}
			}
		}
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
	})
}

// replaceSmallCollection reads all items, and stores a string in their place. Play does not check their order.
func replaceSmallCollection(s *Space, db int, r Record) {
	items, read := s.Items(&r), Record{Kind: String, Key: slices.Clone(r.Key), Version: 1}
	items.Between(0, items.Len(), func(item *Record) bool {
		read.Short = item.AppendTo(append(read.Short, item.Key...))
		return true
	})
	if it := s.EditItems(&r, r.Kind); it.isDense {
		it.becomeTree()
	}
	s.Put(db, s.Place(read.Key), &read)
}

// A long string is changed in place. The effects must not refer to those bytes as if they were the old ones.
func TestEffectsOfALongStringThatChangesAndBecomesShort(t *testing.T) {
	for _, shorten := range []func(*Space, *Record){
		func(s *Space, r *Record) { s.Truncate(r, 100) },
		func(_ *Space, r *Record) { r.Short, r.Long = slices.Clone(r.Bytes()[:100]), nil },
	} {
		newMirrored(t, spillsAll).change(func(s *Space) {
			putKey(s, "k", Record{Kind: String, Short: bytes.Repeat([]byte("a"), 2*maxInline)})
			changeKey("k", func(s *Space, r *Record) {
				s.Write(r, 50, []byte("b"))
				shorten(s, r)
			})(s)
		})
	}
}
