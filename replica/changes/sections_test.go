package changes

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"

	"redoubt/fsm"
)

// applyLong applies one entry with many changes.
func (m *member) applyLong(changes int) {
	m.applied++
	for i := range changes {
		key := fmt.Appendf(nil, "key%d", i)
		m.feed.Changed(&fsm.Change{Index: m.applied, Number: i, Event: "set", Key: key, Command: [][]byte{[]byte("SET"), key, key}})
	}
	m.feed.Reached(m.applied)
	m.settle()
}

// page returns up to count changes from a new reader, as one REDOUBT CHANGES does.
func (m *member) page(after Position, count int) (page []fsm.Change, err error) {
	r := m.feed.Read(after, Filter{})
	for isMore := true; isMore && len(page) < count && err == nil; {
		var found []fsm.Change
		found, isMore, err = r.Next()
		page = append(page, found...)
	}
	return page[:min(len(page), count)], err
}

// Reading and decoding allocate memory. So the allocated bytes count the work of a reader.
func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A consumer reads a long entry in pages. The work for a page does not depend on the length of the
// entry, also after a restart.
func TestLongEntryIsReadInLinearWork(t *testing.T) {
	bytesPerChange := func(changes int) uint64 {
		m := newMember(t)
		m.apply(3)
		m.applyLong(changes)
		m.takeSnapshot()
		m.restart()
		return allocatedBy(func() {
			for at, n := EndOf(3), 0; n < changes; {
				page, err := m.page(at, 1000)
				if err != nil || len(page) == 0 {
					t.Fatalf("after %s: %d changes, %v", at, len(page), err)
				}
				for _, c := range page {
					at = PositionOf(&c)
					if at != (Position{4, n}) || string(c.Key) != fmt.Sprint("key", n) {
						t.Fatalf("change %d is %s", n, text(c))
					}
					n++
				}
			}
		}) / uint64(changes)
	}
	if short, long := bytesPerChange(10_000), bytesPerChange(200_000); long > 2*short {
		t.Errorf("a change costs %d bytes in an entry with 10,000 changes, and %d with 200,000", short, long)
	}
}

// A reader can begin at every position of a long frame, and ends after the entry.
func TestEveryPositionOfALongEntry(t *testing.T) {
	const changes = 2000
	m := newMember(t)
	m.applyLong(changes)
	for n := range changes - 1 {
		if page, err := m.page(Position{1, n}, 1); err != nil || len(page) != 1 || page[0].Number != n+1 {
			t.Fatalf("after 1.%d: %v, %v", n, page, err)
		}
	}
	r := m.feed.Read(Position{1, changes - 1}, Filter{})
	if found, _, err := r.Next(); len(found) > 0 || err != nil || r.At() != EndOf(1) {
		t.Errorf("after the last change: %d changes, %v, and the position %s", len(found), err, r.At())
	}
}

// Damage is also found in a frame that an earlier reader has checked.
func TestLongFrameIsDamagedAfterItWasRead(t *testing.T) {
	const changes = 5000
	m := newMember(t)
	m.applyLong(changes)
	if page, err := m.page(EndOf(0), changes); len(page) != changes || err != nil {
		t.Fatal(len(page), err)
	}
	path := segmentPath(m.dir, m.feed.files.segments[0].number)
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file[len(file)-1]++
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	if page, err := m.page(EndOf(0), changes); len(page) == changes || !errors.As(err, new(*GapError)) {
		t.Errorf("%d changes, %v; want a gap", len(page), err)
	}
}
