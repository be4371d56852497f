package changes

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
)

func TestPositions(t *testing.T) {
	for text, want := range map[string]Position{
		"0": EndOf(0), "12": EndOf(12), "12.0": {12, 0}, "12.34": {12, 34}, "18446744073709551615": EndOf(1<<64 - 1),
	} {
		if p, err := ParsePosition(text); err != nil || p != want || p.String() != text {
			t.Errorf("%s: %v, %v", text, p, err)
		}
		const id = "0123456789abcdef"
		if p, history, err := ParsePositionIn(text + "@" + id); err != nil || p != want || p.In(history) != text+"@"+id {
			t.Errorf("%s with a history: %v, %s, %v", text, p, history, err)
		}
	}
	for _, text := range []string{"", ".", "1.", ".1", "-1", "1.-1", "1-1", "a", "1.2.3", "18446744073709551616", "1.99999999999",
		"1@", "1@0123", "@0123456789abcdef", "1@01234567 9abcdef"} {
		if p, err := ParsePosition(text); err == nil {
			t.Errorf("%q is %v", text, p)
		}
	}
	order := []Position{EndOf(0), {1, 0}, {1, 1}, EndOf(1), {2, 0}}
	if !slices.IsSortedFunc(order, Position.Compare) {
		t.Errorf("%v is not in order", order)
	}
}

func TestReadAllChanges(t *testing.T) {
	m := newMember(t)
	m.wantAll("0")
	m.apply(100)
	for _, after := range []string{"0", "1", "3.0", "3.1", "3.2", "3", "50", "99.1", "99", "100", "1000"} {
		m.wantAll(after)
	}
	if n := len(m.feed.files.segments); n < 5 {
		t.Errorf("%d files: the test needs more", n)
	}
}

func TestNoDuplicatesAfterARestart(t *testing.T) {
	m := newMember(t)
	for i := range uint64(8) {
		m.apply(10 * (i + 1))
		if i == 3 {
			m.takeSnapshot()
		}
		m.restart()
		m.wantAll("0")
	}
}

// If a snapshot replaced the state, or the feed was off, some changes are missing.
func TestGapsAreReported(t *testing.T) {
	m := newMember(t)
	m.apply(10)
	m.install(50)
	m.apply(60)
	m.wantGap("0", len(expected(EndOf(0), 10)), "50")
	m.wantGap("10", 0, "50")
	m.wantGap("30.1", 0, "50")
	m.wantAll("50")
	m.wantAll("51.0")
	m.takeSnapshot()
	m.stop()
	m.applied, m.snapshot = 90, 80
	m.start()
	m.wantGap("50", len(expected(EndOf(50), 60)), "80")
	m.wantAll("80")
	m.restart()
	m.wantGap("0", len(expected(EndOf(0), 10)), "50")
}

func TestFeedThatWasEnabledLaterBeginsWithAGap(t *testing.T) {
	m := newMember(t)
	m.stop()
	if err := os.RemoveAll(m.dir); err != nil {
		t.Fatal(err)
	}
	m.applied, m.snapshot = 30, 20
	m.start()
	m.wantGap("0", 0, "20")
	m.wantGap("19", 0, "20")
	m.wantAll("20")
}

// The feed has entries that the log has lost.
func TestFeedStartsAgainIfTheLogLostItsEnd(t *testing.T) {
	m := newMember(t)
	m.apply(40)
	m.takeSnapshot()
	m.apply(60)
	m.stop()
	m.applied = 50
	m.start()
	m.wantGap("0", 0, "40")
	m.wantAll("40")
}

func TestRetention(t *testing.T) {
	t.Run("bytes", func(t *testing.T) {
		m := newMember(t)
		m.stop()
		m.keep = Retention{Bytes: 3000}
		m.start()
		m.apply(1000)
		m.settle()
		st := m.feed.Stats()
		if st.Bytes > 3000 || st.Bytes < 1500 || diskBytes(t, m.dir) > 3000 {
			t.Errorf("%d bytes, %d on the disk, want 1500 to 3000", st.Bytes, diskBytes(t, m.dir))
		}
		m.wantGap("0", 0, st.First.String())
		m.restart()
		m.wantGap("900", 0, st.First.String())
	})
	t.Run("age", func(t *testing.T) {
		m := newMember(t)
		m.stop()
		m.keep = Retention{Age: time.Hour}
		m.start()
		m.apply(200)
		m.settle()
		m.wantAll("0")
		m.feed.mu.Lock()
		third := m.feed.files.segments[2]
		for i := range 3 {
			m.feed.files.segments[i].writtenMs -= 2 * time.Hour.Milliseconds()
		}
		m.feed.mu.Unlock()
		m.apply(300)
		m.wantGap("0", 0, EndOf(third.after).String())
	})
}

// MakeRoom deletes the oldest changes, and not many more than necessary.
func TestMakeRoom(t *testing.T) {
	m := newMember(t)
	m.apply(100)
	m.settle()
	before := m.feed.Stats()
	m.feed.MakeRoom(300)
	after := m.feed.Stats()
	if freed := before.Bytes - after.Bytes; freed < 300 || freed > 800 || diskBytes(t, m.dir) != after.Bytes {
		t.Errorf("%d bytes were freed of %d, and %d are on the disk", freed, before.Bytes, diskBytes(t, m.dir))
	}
	m.wantGap("0", 0, after.First.String())
	m.feed.MakeRoom(1 << 40)
	m.wantAll("100")
	m.apply(110)
	m.wantAll("100")
}

func TestBeyondItsRoomNewChangesReplaceTheOldest(t *testing.T) {
	m := newMember(t)
	m.apply(100)
	m.settle()
	before := diskBytes(t, m.dir)
	m.feed.SetRoom(1000)
	m.apply(1000)
	m.settle()
	if grown := diskBytes(t, m.dir) - before; grown < 500 || grown > 2000 {
		t.Errorf("the files have grown by %d bytes", grown)
	}
	m.wantAll("990")
}

func TestMakeRoomBeforeOpen(t *testing.T) {
	m := newMember(t)
	m.apply(100)
	m.stop()
	before := diskBytes(t, m.dir)
	if err := New(Config{Dir: m.dir}).MakeRoomBeforeOpen(300); err != nil {
		t.Fatal(err)
	}
	if freed := before - diskBytes(t, m.dir); freed < 300 || freed > 800 {
		t.Errorf("%d bytes were freed", freed)
	}
	m.start()
	m.wantAll("90")
}

func diskBytes(t *testing.T, dir string) (sum int64) {
	t.Helper()
	names, err := filepath.Glob(dir + "/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		sum += info.Size()
	}
	return sum
}

// If the changes that a reader needs next were deleted, it gets a gap, even in the middle of a file.
func TestReaderThatIsTooSlow(t *testing.T) {
	m := newMember(t)
	m.stop()
	m.keep = Retention{Bytes: 3000}
	m.start()
	m.apply(20)
	m.settle()
	r := m.feed.Read(EndOf(0), Filter{})
	if _, isMore, err := r.Next(); !isMore || err != nil {
		t.Fatal(isMore, err)
	}
	m.apply(1000)
	m.settle()
	var gap *GapError
	if _, _, err := r.Next(); !errors.As(err, &gap) {
		t.Fatalf("%v, want a gap", err)
	}
	m.wantAll(gap.First.String())
}

func TestReaderWaits(t *testing.T) {
	m := newMember(t)
	m.apply(10)
	r := m.feed.Read(m.feed.Now(), Filter{})
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for i := uint64(11); i < 200; i += 2 { // odd: these have changes
		applied := make(chan struct{})
		go func() {
			defer close(applied)
			m.apply(i)
		}()
		if err := r.Await(ctx); err != nil {
			t.Fatal(err)
		}
		<-applied
		found, isMore, err := r.Next()
		if err != nil || !isMore || len(found) == 0 || found[0].Index > i {
			t.Fatalf("entry %d: %v %v %v", i, found, isMore, err)
		}
		for r.At() != EndOf(i) {
			if _, _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
		}
	}
	cancel()
	if err := r.Await(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// The position also advances over entries without changes. Otherwise a reader of a quiet feed would
// later get a gap.
func TestPositionAdvancesWithoutChanges(t *testing.T) {
	m := newMember(t)
	m.apply(10)
	m.settle()
	r := m.feed.Read(EndOf(10), Filter{})
	m.feed.Reached(5000)
	if _, isMore, err := r.Next(); isMore || err != nil || r.At() != EndOf(5000) {
		t.Errorf("%v %v %v", r.At(), isMore, err)
	}
}

func TestAStoppedFilterSkipsNoChange(t *testing.T) {
	m := newMember(t)
	m.apply(11)
	m.settle()
	r := m.feed.Read(EndOf(0), Filter{Key: make([]byte, 2<<20), MustStop: func() bool { return true }})
	if _, _, err := r.Next(); !errors.Is(err, ErrStopped) || r.At() != EndOf(0) {
		t.Errorf("%v at %v", err, r.At())
	}
}

func TestFilter(t *testing.T) {
	m := newMember(t)
	m.apply(11)
	m.settle()
	count := func(f Filter) (n int) {
		r := m.feed.Read(EndOf(0), f)
		for {
			found, isMore, err := r.Next()
			if err != nil {
				t.Fatal(err)
			}
			n += len(found)
			if !isMore {
				return n
			}
		}
	}
	for _, c := range []struct {
		filter Filter
		want   int
	}{ // one of the changes has no key
		{Filter{}, 18}, {Filter{Key: []byte("key*")}, 18}, {Filter{Key: []byte("*2")}, 4}, {Filter{Databases: []int{1}}, 6},
		{Filter{Databases: []int{0, 2}}, 12}, {Filter{Key: []byte("*1"), Databases: []int{0}}, 1}, {Filter{Key: []byte{}}, 1},
	} {
		if got := count(c.filter); got != c.want {
			t.Errorf("%q %v: %d changes, want %d", c.filter.Key, c.filter.Databases, got, c.want)
		}
	}
}

// A node cuts its log only after Sync has returned. So Sync must return while writes never pause.
func TestSyncIsNotDelayedByNewChanges(t *testing.T) {
	f := New(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err := f.Open(0, 0); err != nil {
		t.Fatal(err)
	}
	defer f.files.log.Close()
	for index := uint64(1); index < 10; index++ {
		f.Changed(&fsm.Change{Index: index, Event: "set", Key: []byte("k")})
		f.Reached(index)
		f.wanted = max(f.wanted, 1) // as Sync does
		next, _ := f.next()
		if next.frame == nil {
			return
		}
		if err := f.write(next); err != nil {
			t.Fatal(err)
		}
	}
	t.Error("the feed wrote every new change before it synced the first one")
}

// The entry may wait for the room that the snapshot frees, or the node may have interrupted it.
func TestSyncDoesNotWaitForTheRunningEntry(t *testing.T) {
	for name, earlier := range map[string][]uint64{"with earlier changes in its frame": {1, 2}, "without": nil} {
		m := &member{t: t, dir: t.TempDir()}
		m.feed = New(Config{Dir: m.dir, Log: slog.New(slog.DiscardHandler)})
		if err := m.feed.Open(0, 0); err != nil {
			t.Fatal(err)
		}
		var want []string
		add := func(changes ...fsm.Change) {
			for _, c := range changes {
				m.feed.Changed(&c)
				want = append(want, text(c))
			}
		}
		for _, index := range earlier {
			add(changesOf(index)...)
		}
		m.feed.Reached(2)
		add(changesOf(3)[:2]...)
		go m.feed.Run()
		var isSynced atomic.Bool
		go func() {
			m.feed.Sync()
			isSynced.Store(true)
		}()
		await.Until(t, "Sync has returned", isSynced.Load)
		add(changesOf(3)[2:]...)
		m.feed.Reached(3)
		m.applied = 3
		m.settle()
		if got, gap := m.read(Position{}); gap != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, gap %v, want %q", name, got, gap, want)
		}
		m.stop()
	}
}

// A follower with a full disk may leave an entry for a snapshot of the leader.
func TestAnAbandonedEntryIsAPartOfTheGap(t *testing.T) {
	m := newMember(t)
	m.apply(6)
	m.feed.Changed(&changesOf(7)[0])
	m.install(20)
	if got, gap := m.read(EndOf(6)); len(got) > 0 || gap == nil || gap.After != EndOf(6) {
		t.Errorf("got %q and the gap %v", got, gap)
	}
}

// If a part of an entry is lost, readers get none of its changes.
func TestEntryWithMissedChangesIsAGap(t *testing.T) {
	for lost := range changesOf(11) {
		m := newMember(t)
		m.apply(10)
		for i, c := range changesOf(11) {
			if i == lost {
				m.feed.Missed(11)
			} else {
				m.feed.Changed(&c)
			}
		}
		m.applied++
		m.apply(20)
		m.wantGap("0", len(expected(EndOf(0), 10)), "11")
		m.wantGap("11.0", 0, "11")
		m.wantAll("11")
	}
}

func TestEntryWithTooManyChangesForTheHeapIsAGap(t *testing.T) {
	m := newMember(t)
	m.feed.maxEntryBytes = 10_000
	m.apply(10)
	for number := range 20 {
		m.feed.Changed(&fsm.Change{Index: 11, Number: number, Event: "set", Key: make([]byte, 1000)})
	}
	m.applied++
	m.apply(20)
	m.wantGap("0", len(expected(EndOf(0), 10)), "11")
	m.wantAll("11")
}

func TestEntryWithTooManyChangesForTheDiskIsAGap(t *testing.T) {
	m := newMember(t)
	m.feed.SetRoom(5 << 20)
	m.apply(10)
	m.settle()
	m.feed.Changed(&fsm.Change{Index: 11, Event: "set", Key: make([]byte, 3<<20)})
	m.feed.Reached(11)
	m.applied++
	m.apply(20)
	m.wantGap("0", len(expected(EndOf(0), 10)), "11")
	m.wantAll("11")
}

func TestTheLongestChangeOfAnEntryMakesNoGap(t *testing.T) {
	m := newMember(t)
	m.feed.maxEntryBytes = 10_000
	for number, length := range []int{1, 20_000, 1} {
		m.feed.Changed(&fsm.Change{Index: 1, Number: number, Event: "set", Key: make([]byte, length)})
	}
	m.feed.Reached(1)
	m.feed.Sync()
	if found, _, err := m.feed.Read(EndOf(0), Filter{}).Next(); len(found) != 3 {
		t.Errorf("%d changes: %v", len(found), err)
	}
}

func TestAStartChecksALongFrameWithoutLoadingIt(t *testing.T) {
	const frameBytes = 20 << 20
	for name, test := range map[string]struct {
		damage func(*os.File) error
		wantTo uint64
	}{
		"whole":   {func(*os.File) error { return nil }, 11},
		"torn":    {func(f *os.File) error { return f.Truncate(frameBytes - 1) }, 10},
		"changed": {func(f *os.File) error { _, err := f.WriteAt([]byte("x"), frameBytes); return err }, 10},
	} {
		m := newMember(t)
		m.apply(10)
		m.settle()
		m.feed.Changed(&fsm.Change{Index: 11, Event: "set", Key: make([]byte, frameBytes)})
		m.feed.Reached(11)
		m.stop()
		names, _ := filepath.Glob(m.dir + "/*")
		file, err := os.OpenFile(names[len(names)-2], os.O_WRONLY, 0)
		if err != nil || errors.Join(test.damage(file), file.Close()) != nil {
			t.Fatal(name, err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		opened, err := openFiles(m.dir, fileLimits{segmentBytes, manyFiles})
		runtime.ReadMemStats(&after)
		if err != nil || opened.log.Close() != nil {
			t.Fatal(name, err)
		}
		if bytes := after.TotalAlloc - before.TotalAlloc; opened.to != test.wantTo || bytes > frameBytes/4 {
			t.Errorf("%s: the files end at %d, and took %d bytes of memory", name, opened.to, bytes)
		}
	}
}

// Long frames do not go through the library. It must continue behind them, also after a restart.
func TestLongFramesBetweenShortOnes(t *testing.T) {
	m := newMember(t)
	var want []string
	for _, length := range []int{longFrameBytes, 1, 1, longFrameBytes, longFrameBytes, 0, longFrameBytes, 0, 1, 0, longFrameBytes, 1} {
		if length == 0 {
			m.takeSnapshot()
			m.restart()
			continue
		}
		m.applied++
		c := fsm.Change{Index: m.applied, Event: "set", Key: bytes.Repeat([]byte("k"), length)}
		m.feed.Changed(&c)
		m.feed.Reached(m.applied)
		m.feed.Sync()
		want = append(want, text(c))
	}
	if got, gap := m.read(Position{}); gap != nil || !slices.Equal(got, want) {
		t.Errorf("%d of %d changes, gap %v", len(got), len(want), gap)
	}
}

func TestFeedKeepsNoCopyOfALongChange(t *testing.T) {
	const length = 32 << 20
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	m, before := newMember(t), liveBytes()
	m.feed.Changed(&fsm.Change{Index: 1, Event: "set", Key: make([]byte, length)})
	m.feed.Reached(1)
	m.feed.Sync()
	if kept := liveBytes() - before; kept > length/2 {
		t.Errorf("the feed keeps %d bytes", kept)
	}
}

func TestAReaderWithoutMemoryLosesNothing(t *testing.T) {
	m := newMember(t)
	m.apply(11)
	m.settle()
	for refusedCall := range 2 {
		r, calls, found, refusals := m.feed.Read(EndOf(0), Filter{}), 0, 0, 0
		r.Reserve = func(int) bool {
			calls++
			return calls-1 != refusedCall
		}
		for isMore := true; isMore; {
			changes, more, err := r.Next()
			found, isMore = found+len(changes), more
			if errors.Is(err, ErrNoMemory) {
				refusals, isMore = refusals+1, true
			}
		}
		if found != 18 || refusals != 1 && calls > refusedCall {
			t.Errorf("call %d is refused: %d changes, %d errors", refusedCall, found, refusals)
		}
	}
}
