package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"redoubt/fsm"
	"redoubt/internal/await"
)

// The tests write and sync thousands of small files. In memory this is much faster.
func TestMain(m *testing.M) {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		os.Setenv("TMPDIR", "/dev/shm")
	}
	goleak.VerifyTestMain(m)
}

const patience = await.Patience

// member replaces the node that applies the log. Entry i has i%4 changes.
type member struct {
	t        testing.TB
	dir      string
	keep     Retention
	maxFiles int // 0: no limit
	feed     *Feed
	applied  uint64
	snapshot uint64
}

func newMember(t testing.TB) *member {
	m := &member{t: t, dir: t.TempDir() + "/changes"}
	m.start()
	t.Cleanup(func() { m.stop() })
	return m
}

// start opens the feed as a node does: the node loads its snapshot and applies the log after it.
func (m *member) start() {
	m.t.Helper()
	end := m.applied
	m.feed = New(Config{Dir: m.dir, Retention: m.keep, Log: slog.New(slog.DiscardHandler)})
	m.feed.frameBytes, m.feed.segmentBytes = 60, 200
	m.feed.maxFiles = cmp.Or(m.maxFiles, m.feed.maxFiles)
	if err := m.feed.Open(m.snapshot, end); err != nil {
		m.t.Fatal(err)
	}
	go m.feed.Run()
	m.applied = m.snapshot
	m.apply(end)
}

func (m *member) stop() {
	if m.feed != nil {
		m.feed.Close()
		m.feed = nil
	}
}

func (m *member) restart() {
	m.t.Helper()
	m.stop()
	m.start()
}

// kill ends the feed without the last sync of Close.
func (m *member) kill() {
	close(m.feed.closing)
	m.feed.mu.Lock()
	m.feed.moved.Broadcast()
	m.feed.mu.Unlock()
	<-m.feed.done
	m.feed = nil
}

// apply applies the log up to an entry, two entries at a time.
func (m *member) apply(to uint64) {
	for m.applied < to {
		m.applied++
		for _, c := range changesOf(m.applied) {
			m.feed.Changed(&c)
		}
		if m.applied%2 == 0 || m.applied == to {
			m.feed.Reached(m.applied)
		}
	}
}

// takeSnapshot does what a node does before it cuts its log.
func (m *member) takeSnapshot() {
	m.feed.Reached(m.applied)
	m.feed.Sync()
	m.snapshot = m.applied
}

// install replaces the state by a snapshot of the leader.
func (m *member) install(index uint64) {
	m.applied, m.snapshot = index, index
	m.feed.Replaced(index)
}

func changesOf(index uint64) (out []fsm.Change) {
	for i := range int(index % 4) {
		c := fsm.Change{Index: index, Number: i, TimeMs: int64(index) * 1000, DB: i, Event: "set", Key: fmt.Appendf(nil, "key%d", i)}
		if index%8 == 5 {
			c.Event, c.Key = "flushdb", nil
		}
		if i != 1 {
			c.Command = [][]byte{[]byte("SET"), c.Key, fmt.Append(nil, index), {}, {0xff}}
		}
		out = append(out, c)
	}
	return out
}

// text returns all fields of a change as text.
func text(c fsm.Change) string {
	return fmt.Sprintf("%v %d db%d %s %t %q %t %q", PositionOf(&c), c.TimeMs, c.DB, c.Event, c.Key == nil, c.Key, c.Command == nil, c.Command)
}

// expected returns the changes after a position, up to log index to.
func expected(after Position, to uint64) (out []string) {
	for i := after.Index; i <= to; i++ {
		for _, c := range changesOf(i) {
			if PositionOf(&c).Compare(after) > 0 {
				out = append(out, text(c))
			}
		}
	}
	return out
}

// read returns the changes after a position, up to the newest change or up to a gap.
func (m *member) read(after Position) (got []string, gap *GapError) {
	m.t.Helper()
	m.settle()
	r := m.feed.Read(after, Filter{})
	for {
		found, isMore, err := r.Next()
		if errors.As(err, &gap) {
			return got, gap
		}
		if err != nil {
			m.t.Fatal(err)
		}
		for _, c := range found {
			got = append(got, text(c))
		}
		if !isMore {
			return got, nil
		}
	}
}

// settle waits until all frames are written.
func (m *member) settle() {
	m.t.Helper()
	f := m.feed
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	stop := context.AfterFunc(ctx, f.moved.Broadcast)
	defer stop()
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.waiting) > 0 || f.growing.changes > 0 {
		if ctx.Err() != nil {
			m.t.Fatal("the feed did not write all frames in time")
		}
		f.moved.Wait()
	}
}

// wantAll checks that all changes after a position can be read.
func (m *member) wantAll(after string) {
	m.t.Helper()
	p := position(m.t, after)
	got, gap := m.read(p)
	if want := expected(p, m.applied); gap != nil || !slices.Equal(got, want) {
		m.t.Fatalf("after %s: %v\ngot\n%s\nwant\n%s", after, gap, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// wantGap checks that there is a gap after some changes, and that it ends at first.
func (m *member) wantGap(after string, changes int, first string) {
	m.t.Helper()
	p := position(m.t, after)
	got, gap := m.read(p)
	if gap == nil || len(got) != changes || gap.First.String() != first || !slices.Equal(got, expected(p, m.applied)[:len(got)]) {
		m.t.Fatalf("after %s: %v, want a gap up to %s after %d changes; got\n%s", after, gap, first, changes, strings.Join(got, "\n"))
	}
}

func position(t testing.TB, s string) Position {
	t.Helper()
	p, err := ParsePosition(s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
