package cold

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/wal"
)

func valueAt(offset uint64) []byte { return bytes.Repeat([]byte{byte(offset)}, 900) }

// 95 % of the reads go to a tenth of the values, and the cache has room for an eighth.
func TestCacheKeepsWhatIsInUse(t *testing.T) {
	const values, reads = 50_000, 100_000
	c := cache{segmentBytes: 16 << 10, maxBytes: values / 8 * (900 + headBytes + positionBytes)}
	c.clear()
	rng, misses := rand.New(rand.NewPCG(1, 2)), 0
	for i := range 2 * reads {
		offset := rng.Uint64N(values / 10)
		if rng.IntN(20) == 0 {
			offset = values/10 + rng.Uint64N(values/10*9)
		}
		if c.get(offset, false) == nil {
			c.put(offset, valueAt(offset), 0)
			misses += i / reads
		}
		if b := c.get(offset, true); len(b) != 900 || b[0] != byte(offset) || b[899] != byte(offset) {
			t.Fatalf("value %d is %q", offset, b)
		}
		if c.bytes() > c.maxBytes*101/100 {
			t.Fatalf("the cache takes %d of %d bytes", c.bytes(), c.maxBytes)
		}
	}
	if misses > reads*6/100 {
		t.Errorf("%d of %d reads miss", misses, reads)
	}
	c.setLimit(c.maxBytes / 10)
	if c.bytes() > c.maxBytes {
		t.Errorf("the cache takes %d of %d bytes", c.bytes(), c.maxBytes)
	}
}

// As above, but a fifth of the requests replace their value.
func TestCacheKeepsWhatIsWrittenOften(t *testing.T) {
	const keys, requests = 50_000, 100_000
	c := cache{segmentBytes: 16 << 10, maxBytes: keys / 10 * 115 / 100 * (900 + headBytes + positionBytes)}
	c.clear()
	rng, misses, versions := rand.New(rand.NewPCG(1, 2)), 0, make([]uint64, keys)
	for i := range 3 * requests {
		key := rng.Uint64N(keys / 10)
		if rng.IntN(20) == 0 {
			key = keys/10 + rng.Uint64N(keys/10*9)
		}
		offset := versions[key]*keys + key
		switch {
		case rng.IntN(5) == 0:
			versions[key]++
			c.put(offset+keys, valueAt(offset), keptUses-1)
			c.inherit(offset+keys, offset)
			c.forget(offset)
		case c.get(offset, true) == nil:
			c.put(offset, valueAt(offset), 1)
			misses += i / (2 * requests)
		}
		if c.bytes() > c.maxBytes*102/100 {
			t.Fatalf("the cache takes %d of %d bytes", c.bytes(), c.maxBytes)
		}
	}
	if misses > requests*6/100 {
		t.Errorf("%d of %d requests miss", misses, requests)
	}
}

func TestAViewOutlastsItsFiles(t *testing.T) {
	s, err := Open(wal.Dir{Path: t.TempDir(), FS: wal.OS()}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Files.Close()
	var failure error
	s.Failed = func(err error) { failure = err }
	a, _ := s.Values().Append(valueAt(7))
	view := s.Values().Hold()
	defer view.Release()
	if err := s.Use(wal.SnapshotFile{}); err != nil {
		t.Fatal(err)
	}
	if b, err := view.Read(a, false); err != nil || !bytes.Equal(b, valueAt(7)) || view.IsCached(a) {
		t.Errorf("a scan of the view reads %q, %v; cached: %t", b, err, view.IsCached(a))
	}
	s.Values().Prefetch([]fsm.Address{a}, false)()
	if !errors.As(failure, new(*wal.CorruptError)) {
		t.Errorf("a prefetch of a value that is gone reports %v", failure)
	}
	view.Prefetch([]fsm.Address{a}, false)()
	if !view.IsCached(a) {
		t.Error("the value is not in the cache after a prefetch")
	}
}

func TestALongWalkLeavesTheHotValuesInTheCache(t *testing.T) {
	const cacheBytes, partsPerRead = 1 << 20, 100
	s, err := Open(wal.Dir{Path: t.TempDir(), FS: wal.OS()}, Options{CacheBytes: cacheBytes, SegmentBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Files.Close()
	v := s.Values()
	var all []fsm.Address
	for i := range uint64(6000) {
		e, _ := s.Files.Append(valueAt(i))
		all = append(all, fsm.Address(e))
	}
	hot, walked := all[:500], all[500:]
	v.Prefetch(hot, false)()
	for i := 0; i < len(walked); i += partsPerRead {
		if _, err := v.ReadMany(walked[i:i+partsPerRead], i*walked[0].Length); err != nil {
			t.Fatal(err)
		}
	}
	if !v.IsCached(hot[0]) || !v.IsCached(walked[0]) {
		t.Errorf("cached: a hot value %t, the beginning of the walk %t", v.IsCached(hot[0]), v.IsCached(walked[0]))
	}
}

func TestScratchLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	s := Scratch(dir, Options{})
	defer s.Files.Close()
	c := fsm.Config{Values: s.Values()}
	first, _ := c.Values.Append(valueAt(1))
	for range 20_000 { // more than waits in memory
		c.Values.Append(valueAt(2))
	}
	files, _ := os.ReadDir(dir)
	if b, err := c.Values.Read(first, true); err != nil || !bytes.Equal(b, valueAt(1)) || len(files) > 0 {
		t.Errorf("%q, %v; files: %v", b, err, files)
	}
}

func TestAHotCacheMakesNoGarbageThatNobodyKnows(t *testing.T) {
	const values = 10_000
	reports := 0
	c := cache{segmentBytes: 16 << 10, maxBytes: 1 << 30, allocated: func() { reports++ }}
	for offset := range uint64(values) {
		c.put(offset, valueAt(offset), maxUses)
	}
	allocated := func() int { return int(c.first) + len(c.segments) }
	before := allocated()
	c.setLimit(c.bytes() / 2)
	if copies := allocated() - before; copies > before/16 || c.isOverLimit() {
		t.Errorf("a lower limit copies %d of %d segments, and leaves %d", copies, before, len(c.segments))
	}
	before = allocated()
	for offset := range uint64(values) {
		c.put(values+offset, valueAt(offset), maxUses)
	}
	if segments := allocated() - before; segments > 3*reports {
		t.Errorf("%d new segments, and %d reports", segments, reports)
	}
}

// A walk or a scan puts little into the cache, but each of its reads allocates.
func TestEachKindOfReadReportsItsGarbage(t *testing.T) {
	const values, partsPerRead = 10_000, 100
	for name, read := range map[string]func(v fsm.Values, parts []fsm.Address){
		"a walk": func(v fsm.Values, parts []fsm.Address) { v.ReadMany(parts, 1<<30) },
		"a scan": func(v fsm.Values, parts []fsm.Address) {
			for _, a := range parts {
				v.Read(a, false)
			}
		},
	} {
		reports := 0
		s, err := Open(wal.Dir{Path: t.TempDir(), FS: wal.OS()}, Options{Allocated: func() { reports++ }})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Files.Close()
		var all []fsm.Address
		for i := range uint64(values) {
			e, _ := s.Files.Append(valueAt(i))
			all = append(all, fsm.Address(e))
		}
		for parts := range slices.Chunk(all, partsPerRead) {
			read(s.Values(), parts)
		}
		if bytes := values * len(valueAt(0)); reports < bytes/(2*defaultSegmentBytes) {
			t.Errorf("%s reads %d bytes, and reports %d times", name, bytes, reports)
		}
	}
}
