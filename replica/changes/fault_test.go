package changes

import (
	"os"
	"testing"
	"time"

	"redoubt/internal/await"
)

// breakDisk makes all access to the feed's files fail until repair is called.
func (m *member) breakDisk() (repair func()) {
	m.t.Helper()
	m.settle()
	check := func(err error) {
		m.t.Helper()
		if err != nil {
			m.t.Fatal(err)
		}
	}
	check(os.Rename(m.dir, m.dir+".away"))
	check(os.WriteFile(m.dir, nil, 0o600))
	check(m.feed.files.log.Close())
	return func() { // in one step, or the feed might create a new directory in between
		check(os.Symlink(m.dir+".away", m.dir+".link"))
		check(os.Rename(m.dir+".link", m.dir))
	}
}

// awaitFailing waits until a write has failed.
func (m *member) awaitFailing() {
	m.t.Helper()
	await.Until(m.t, "a write fails", func() bool {
		m.feed.mu.Lock()
		defer m.feed.mu.Unlock()
		return m.feed.failing
	})
}

func TestDiskFailsForAShortTime(t *testing.T) {
	m := newMember(t)
	m.feed.retryPause = time.Millisecond
	m.apply(20)
	repair := m.breakDisk()
	m.apply(40)
	m.awaitFailing()
	m.feed.Sync() // must not wait for the disk
	m.apply(60)
	repair()
	m.wantAll("0")
	m.restart()
	m.wantAll("0")
}

func TestDiskFailsForALongTime(t *testing.T) {
	m := newMember(t)
	m.feed.retryPause = time.Millisecond
	m.feed.maxWaiting = 1000
	m.apply(20)
	repair := m.breakDisk()
	m.apply(22)
	m.awaitFailing()
	m.apply(200)
	if n := m.feed.waitingBytes; n > 1500 {
		t.Errorf("%d bytes are in memory", n)
	}
	repair()
	m.settle()
	m.apply(210)
	if gaps := m.follow(EndOf(0)); gaps != 1 {
		t.Errorf("%d gaps, want 1", gaps)
	}
	m.wantAll("200")
}

// If the disk is slow but works, the log waits for it, and no change is lost.
func TestSlowDiskLosesNothing(t *testing.T) {
	m := newMember(t)
	m.feed.maxWaiting = 100
	m.apply(3000)
	m.wantAll("0")
}

func TestCloseWhileTheDiskFails(t *testing.T) {
	m := newMember(t)
	m.apply(20)
	repair := m.breakDisk()
	m.apply(40)
	m.awaitFailing()
	m.stop()
	repair()
	m.start()
	m.wantAll("0")
}
