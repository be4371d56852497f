package changes

import (
	"log/slog"
	"reflect"
	"sync/atomic"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/replica/memory"
)

func TestTheMemoryOfAFeedDoesNotGrowWithItsAge(t *testing.T) {
	const maxFiles, entries = 50, 12_000
	m := newMember(t)
	m.maxFiles = maxFiles
	m.restart()
	for m.applied < entries {
		m.apply(m.applied + 200)
		m.settle()
	}
	m.wantAll("11950")
	m.takeSnapshot()
	files := m.feed.files
	m.stop()
	known := reflect.ValueOf(files.log).Elem().FieldByName("segments").Len()
	if files.last < 3*manyFiles || len(files.segments) != maxFiles || known > manyFiles+maxFiles+2 {
		t.Errorf("after %d frames the feed has %d files, and the library %d", files.last, len(files.segments), known)
	}

	m.maxFiles = 10 // the node has less memory now
	m.start()
	if numbers, err := listSegments(m.dir); err != nil || len(numbers) > m.maxFiles+1 {
		t.Errorf("a start leaves %d files, %v", len(numbers), err)
	}
	m.wantAll("11995")
}

func TestALongFeedHasLargerFiles(t *testing.T) {
	m := newMember(t)
	for len(m.feed.files.segments) < 3*manyFiles {
		m.apply(m.applied + 200)
		m.settle()
	}
	m.wantAll("0")
	if segments := m.feed.files.segments; segments[len(segments)-2].bytes < 2*int64(m.feed.segmentBytes) {
		t.Errorf("a new file has %d bytes", segments[len(segments)-2].bytes)
	}
}

func TestOnlyTheNewestSectionsAreKept(t *testing.T) {
	var c sectionCache
	const frames = 10
	for i := range uint64(frames) {
		c.put(frameID{segment: i}, make([]section, maxCachedSections/3))
	}
	if len(c.byFrame) != 3 || c.get(frameID{segment: frames - 1}) == nil {
		t.Errorf("the sections of %d frames are kept", len(c.byFrame))
	}
}

type fullHeap struct{}

func (fullHeap) Usage() heap.Usage      { return heap.Usage{UsedBytes: 1 << 30} }
func (fullHeap) Collect()               {}
func (fullHeap) AfterCollection(func()) {}
func (fullHeap) SetLimit(int64)         {}

// A full heap waits for the disk, and the feed may have the room.
func TestAFeedGivesWayWhileItsChangeWaitsForMemory(t *testing.T) {
	h := memory.NewHeap(100<<20, fullHeap{})
	f := New(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Heap: h})
	if err := f.Open(0, 0); err != nil {
		t.Fatal(err)
	}
	go f.Run()
	defer f.Close()
	var hasGivenWay atomic.Bool
	awaitDisk := func() bool {
		go func() {
			f.MakeRoom(1)
			f.Sync()
			hasGivenWay.Store(true)
		}()
		await.Until(t, "the feed has given way", hasGivenWay.Load)
		return true
	}
	defer h.Watch(memory.Applier{Spill: func() {}, AwaitDisk: awaitDisk, Asked: func(int, bool) {}})()
	f.Changed(&fsm.Change{Index: 1, Event: "set", Key: make([]byte, 3<<20)})
	if !hasGivenWay.Load() {
		t.Error("the change has not waited")
	}
}

func TestADroppedEntryLeavesNoBufferInTheQueue(t *testing.T) {
	f := New(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Heap: memory.NewHeap(100<<20, nil)})
	if err := f.Open(0, 0); err != nil {
		t.Fatal(err)
	}
	f.Changed(&fsm.Change{Index: 1, Event: "set", Key: []byte("short")})
	f.Reached(1)
	for range 20 {
		f.Changed(&fsm.Change{Index: 2, Event: "set", Key: make([]byte, 1<<20)})
	}
	f.Reached(2)
	for _, waiting := range f.waiting {
		if cap(waiting.frame) > len(waiting.frame)+1<<20 {
			t.Errorf("a frame of %d bytes keeps %d", len(waiting.frame), cap(waiting.frame))
		}
	}
	go f.Run()
	f.Close()
}
