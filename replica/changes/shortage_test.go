package changes

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// limitFiles limits the descriptors of this process until the feed reports a shortage.
func (m *member) limitFiles(limit uint64) (shortages *atomic.Int64) {
	m.settle()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		m.t.Fatal(err)
	}
	restore := func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before) }
	m.t.Cleanup(restore)
	shortages = new(atomic.Int64)
	m.feed.retryPause = time.Hour
	m.feed.config.Short = func(error) {
		shortages.Add(1)
		restore()
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: before.Max}); err != nil {
		m.t.Fatal(err)
	}
	return shortages
}

func TestShortageOfFilesIsNoGap(t *testing.T) {
	for name, more := range map[string]uint64{"reader": 0, "writer": 100} {
		t.Run(name, func(t *testing.T) {
			m := newMember(t)
			m.apply(20)
			shortages := m.limitFiles(0)
			m.apply(20 + more)
			m.wantAll("0")
			if shortages.Load() == 0 {
				t.Error("the shortage was not reported")
			}
		})
	}
}

// Each client may be a reader, and a node has one descriptor for each client.
func TestWaitingReadersHaveNoFiles(t *testing.T) {
	m := newMember(t)
	m.apply(20)
	shortages := m.limitFiles(100)
	readers := make([]*Reader, 200)
	for i := range readers {
		readers[i] = m.feed.Read(EndOf(0), Filter{})
		if _, _, err := readers[i].Next(); err != nil || shortages.Load() > 0 {
			t.Fatalf("reader %d: %d shortages, %v", i, shortages.Load(), err)
		}
	}
}
