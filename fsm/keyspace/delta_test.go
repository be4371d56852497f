package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/slow"
)

// chain has a thin image and its deltas.
type chain [][]byte

// with adds a delta, or begins again if the changes are not known.
func (c chain) with(t testing.TB, s *Space) chain {
	clone := s.Clone()
	defer clone.Release()
	m := NewImage(clone)
	m.LetGo()
	if dirty := s.SwapDirtySet(true); dirty != nil {
		m.MakeDelta(dirty)
	} else {
		m.MakeThin()
		c = nil
	}
	var image []byte
	for last := false; !last; {
		var err error
		if image, last, err = m.Next(image, 3000); err != nil {
			t.Fatal(err)
		}
	}
	return append(c, image)
}

func (c chain) load(like *Space) (*Space, error) {
	var images []*bufio.Reader
	for _, image := range c {
		images = append(images, bufio.NewReader(bytes.NewReader(image)))
	}
	s := like.Empty(like.secret)
	s.UseParallel(inGoroutines)
	return s, s.LoadMerged(images)
}

func inGoroutines(n int, work func(int)) {
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { work(i) })
	}
	running.Wait()
}

func TestAParallelLoadGivesTheContentAndFindsDamage(t *testing.T) {
	slow.Test(t)
	s, _ := spilling(Budget{})
	var hash Record
	for i := range 100_000 {
		putString(s, i%8/7, fmt.Sprint(i), "value")
		s.EditItems(&hash, Hash).Put(&Record{Kind: String, Key: fmt.Append(nil, i), Short: []byte("item")})
	}
	putKey(s, "hash", hash)
	image, parallelPages := chain(nil).with(t, s)[0], 0
	load := func(image []byte) (*Space, error) {
		next := s.Empty(s.secret)
		next.UseParallel(func(n int, work func(int)) {
			parallelPages += n
			inGoroutines(n, work)
		})
		return next, next.Load(bufio.NewReader(bytes.NewReader(image)), true)
	}
	if next, err := load(image); err != nil || contentOfSpace(t, next) != contentOfSpace(t, s) {
		t.Errorf("the content differs: %v", err)
	}
	if parallelPages < len(image)/maxPage {
		t.Errorf("only %d pages of %d bytes were loaded in parallel", parallelPages, len(image))
	}
	for _, word := range []string{"value", "item"} {
		damaged := bytes.Clone(image)
		copy(damaged[bytes.Index(image, []byte(word)):], bytes.Repeat([]byte{0xff}, 50))
		if _, err := load(damaged); err == nil {
			t.Errorf("a damaged %s was loaded", word)
		}
	}
}

// The changes include all types, undo and spills. The next ones go to the loaded Space now and then.
func TestDeltasGiveTheContent(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	for _, budget := range []Budget{{}, spillsAll, {PoolBytes: 1}} {
		s, _ := spilling(budget)
		c, images, deltas := changer{s, rand.New(rand.NewPCG(seed, 0))}, chain(nil), 0
		for range 100 {
			c.nest(t, 0)
			c.Spill()
			images = images.with(t, c.Space)
			if len(images) == 1 {
				clean(t, c.Space)
			}
			deltas += min(1, len(images)-1)
			next, err := images.load(c.Space)
			if err != nil || contentOfSpace(t, next) != contentOfSpace(t, c.Space) {
				t.Fatalf("%d images give another content: %v", len(images), err)
			}
			if c.rng.IntN(5) == 0 {
				c.Space = next
			}
		}
		if deltas < 50 {
			t.Errorf("only %d images were deltas", deltas)
		}
	}
}

// The keys have one slot, so many share their place, also across pages and nodes.
func TestADeltaHasOnlyTheChangedPlaces(t *testing.T) {
	slow.Test(t)
	const keys = 150_000
	s, _ := spilling(Budget{})
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range keys {
		putString(s, i%8/7, fmt.Sprint("{tag}", i), "value")
	}
	images := chain(nil).with(t, s)
	for range 10 {
		for range keys / 100 {
			db, key := rng.IntN(2), fmt.Append(nil, "{tag}", rng.IntN(keys*5/4))
			putString(s, db, string(key), strings.Repeat("v", rng.IntN(10)))
			if rng.IntN(3) == 0 {
				s.Remove(db, s.Place(key), key)
			}
		}
		images = images.with(t, s)
		if delta := images[len(images)-1]; len(delta) > len(images[0])/50 {
			t.Fatalf("1 %% of the keys take %d of %d bytes", len(delta), len(images[0]))
		}
	}
	if next, err := images.load(s); err != nil || contentOfSpace(t, next) != contentOfSpace(t, s) {
		t.Errorf("the content differs: %v", err)
	}
	if _, err := slices.Delete(images, 4, 5).load(s); err == nil {
		t.Error("nobody misses a delta")
	}
	for i := range keys / 4 {
		putString(s, 0, fmt.Sprint(i), "value")
	}
	if s.HasDirtySet() {
		t.Error("the set of changes grows without a bound")
	}
}

func TestADamagedDeltaCausesNoPanic(t *testing.T) {
	slow.Test(t)
	s, _ := spilling(Budget{})
	putItems(s, "list", List, 8, 200)
	putString(s, 0, "long", strings.Repeat("v", 1100))
	images := chain(nil).with(t, s)
	s.Remove(0, s.Place([]byte("long")), []byte("long"))
	putString(s, 0, "list", "short")
	putItems(s, "hash", Hash, 8, 200)
	images = images.with(t, s)
	for n, image := range images {
		for i := range image {
			for _, flip := range []byte{1, 0x80} {
				image[i] ^= flip
				if next, err := images.load(s); err == nil && next.Digest() != s.Digest() {
					t.Errorf("byte %d of image %d changes the content", i, n)
				}
				image[i] ^= flip
			}
			images[n] = image[:i]
			if _, err := images.load(s); err == nil {
				t.Errorf("image %d may end after %d bytes", n, i)
			}
			images[n] = image
		}
	}
}

// orderedValues notes how a scan reads.
type orderedValues struct {
	*testValues
	offsets []uint64
	calls   int
}

func (v *orderedValues) ReadMany(addresses []Address, passedBytes int) ([][]byte, error) {
	v.calls++
	for _, a := range addresses {
		v.offsets = append(v.offsets, a.Offset)
	}
	return v.testValues.ReadMany(addresses, passedBytes)
}

func TestAScanReadsInTheOrderOfTheDisk(t *testing.T) {
	slow.Test(t)
	const keys = 3 * minPassStubs
	s, values := spilling(spillsAll)
	for i := range keys {
		putString(s, 0, fmt.Sprint(i), fmt.Sprint(i))
	}
	v, seen := &orderedValues{testValues: values}, map[string]bool{}
	s.UseValues(v, spillsAll)
	err := s.Verify(0, func(r *Record) bool {
		seen[string(r.Key)] = true
		return bytes.Equal(r.Key, r.Short)
	})
	if err != nil || len(seen) != keys || len(v.offsets) != keys || !slices.IsSorted(v.offsets) || v.calls > keys/100 {
		t.Errorf("%d keys and %d values in %d reads: %v", len(seen), len(v.offsets), v.calls, err)
	}
}

// These bytes are frozen, see docs/dev/FORMATS.md.
func TestGoldenDelta(t *testing.T) {
	s, _ := spilling(Budget{})
	putString(s, 1, "removed", "1")
	putString(s, 1, "kept", "2")
	images := chain(nil).with(t, s)
	s.Remove(1, s.Place([]byte("removed")), []byte("removed"))
	putString(s, 1, "new", "3")
	const want = "0101020200120000000f00bd7414eb120092ac52fd02000021030101000000000000006e6577330003d50d170380bc8e82"
	if got := fmt.Sprintf("%x", images.with(t, s)[1]); got != want {
		t.Error(got)
	}
}
