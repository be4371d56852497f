package access

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"
)

var (
	lru = Rules{}
	lfu = Rules{IsLFU: true, LogFactor: 10, DecayMinutes: 1}
)

const (
	startMs  = 1_800_000_000_000
	minuteMs = 60_000
)

// keysOf returns keys that were written at startMs.
func keysOf(n int) []Key {
	rng, keys := rand.New(rand.NewPCG(1, 2)), make([]Key, n)
	for i := range keys {
		keys[i] = Key{Hash(rng.Uint32()), startMs}
	}
	return keys
}

// use touches keys at a time after startMs, in a table for all keys that exist.
func (t *Table) use(rules Rules, afterMs int64, all int, keys ...Key) {
	for _, k := range keys {
		t.Touch(k.Hash)
	}
	t.Update(rules, startMs+afterMs, all)
}

func TestIdleTime(t *testing.T) {
	k := keysOf(1)[0]
	rewritten := Key{k.Hash, startMs + 8000}
	for _, c := range []struct {
		name    string
		before  func(*Table)
		key     Key
		seconds int64
	}{
		{"never read", func(*Table) {}, k, 10},
		{"read", func(t *Table) { t.use(lru, 6900, 1, k) }, k, 3},
		{"written after the read", func(t *Table) { t.use(lru, 6900, 1, k) }, rewritten, 2},
		{"restored", func(t *Table) { t.SetIdleMs(k, 1000_000) }, k, 1010},
		{"restored and written", func(t *Table) { t.SetIdleMs(k, 1000_000) }, rewritten, 2},
		{"restored and read", func(t *Table) { t.SetIdleMs(k, 1000_000); t.use(lru, 6900, 1, k) }, k, 3},
		{"read under LFU", func(t *Table) { t.use(lfu, 6900, 1, k) }, k, 10},
		{"read when the clock was ahead", func(t *Table) { t.use(lru, 20_000, 1, k) }, k, 0},
	} {
		var table Table
		table.use(lru, 0, 1)
		c.before(&table)
		table.use(lru, 10_000, 1)
		if got := table.IdleMs(c.key) / 1000; got != c.seconds {
			t.Errorf("%s: idle for %d s, want %d", c.name, got, c.seconds)
		}
	}
}

// The bounds are those of the table in redis.conf.
func TestCounterGrowsAsInRedis(t *testing.T) {
	for _, c := range []struct {
		factor          int64
		reads           int
		lowest, highest uint8
	}{
		{10, 0, 5, 5}, {10, 1, 6, 6}, {10, 100, 8, 13}, {10, 1000, 15, 24}, {10, 100_000, 125, 165}, {0, 100, 105, 105},
		{0, 1000, 255, 255},
	} {
		var table Table
		k, rules := keysOf(1)[0], Rules{IsLFU: true, LogFactor: c.factor}
		for range c.reads {
			table.Touch(k.Hash)
		}
		table.use(rules, 0, 1)
		if got := table.Frequency(k); got < c.lowest || got > c.highest {
			t.Errorf("%+v: the counter is %d", c, got)
		}
	}
}

func TestCounterDecays(t *testing.T) {
	keys := keysOf(2)
	hot, unread := keys[0], keys[1]
	rewritten := Key{hot.Hash, startMs + 200*minuteMs}
	for _, c := range []struct {
		key                   Key
		decayMinutes, minutes int64
		want                  uint8
	}{
		{hot, 1, 0, 100}, {hot, 1, 30, 70}, {hot, 10, 30, 97}, {hot, 0, 30, 100}, {hot, 1, 201, 0},
		{unread, 1, 2, 3}, {rewritten, 1, 201, 4},
	} {
		var table Table
		rules := Rules{IsLFU: true, DecayMinutes: c.decayMinutes}
		table.use(rules, 0, 2)
		table.SetFrequency(hot, 100)
		table.use(rules, c.minutes*minuteMs+tickMs, 2)
		if got := table.Frequency(c.key); got != c.want {
			t.Errorf("%+v: the counter is %d", c, got)
		}
	}
}

// share returns the percentage of keys that the table knows as read.
func (t *Table) share(keys []Key) int {
	known := 0
	for _, k := range keys {
		if t.Rank(k).IdleMs() < t.nowMs-startMs {
			known++
		}
	}
	return 100 * known / len(keys)
}

func TestTableFollowsTheNumberOfKeys(t *testing.T) {
	const n = 100_000
	var table Table
	keys := keysOf(2 * n)
	read, unread := keys[:n], keys[n:]
	table.use(lru, 1000, n)
	if table.Bytes() > 0 {
		t.Errorf("without an access, the table takes %d bytes", table.Bytes())
	}
	table.use(lru, 1000, n, read...)
	if known, wrong := table.share(read), table.share(unread); known < 88 || wrong > 0 || table.Bytes() > 12*n {
		t.Errorf("it knows %d %% of the reads and invents %d %%, in %d bytes", known, wrong, table.Bytes())
	}
	table.use(lru, 2000, n, read[:1000]...)
	for range 10 {
		table.use(lru, 2000, 1000)
	}
	if known := table.share(read[:1000]); known < 98 || table.Bytes() > 32<<10 {
		t.Errorf("for 1000 keys, it knows %d %% of the reads in %d bytes", known, table.Bytes())
	}
}

// A scan reads twenty times as many keys as exist at a time.
func TestFullTableKeepsWhatIsHot(t *testing.T) {
	const n = 10_000
	keys := keysOf(21 * n)
	hot, scanned := keys[:n/10], keys[n:]
	for _, rules := range []Rules{lru, lfu} {
		var table Table
		for range 100 {
			table.use(rules, 1000, n, hot...)
		}
		for i := range 200 {
			if !rules.IsLFU {
				table.use(rules, int64(1000+100*i), n, hot...)
			}
			table.use(rules, int64(1000+100*i), n, scanned[i*n/10:][:n/10]...)
		}
		if known := table.share(hot); known < 95 {
			t.Errorf("%+v: it knows %d %% of the hot keys", rules, known)
		}
	}
}

func TestReports(t *testing.T) {
	var from, to Table
	keys := keysOf(3)
	from.use(lfu, 0, 3)
	to.use(lfu, 5000, 3)
	from.SetFrequency(keys[0], 50)
	to.SetFrequency(keys[1], 50)
	from.use(lfu, 1000, 3, keys[0], keys[1])
	report := from.TakeReport()
	for _, bytes := range [][]byte{report, report, report[:7], nil} {
		to.Merge(bytes)
	}
	for i, want := range []uint8{from.Frequency(keys[0]), 50, initialCounter} {
		if got := to.Frequency(keys[i]); got != want {
			t.Errorf("key %d has the counter %d, want %d", i, got, want)
		}
	}
	if again := to.TakeReport(); again != nil {
		t.Errorf("the receiver passes %q on", again)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var table Table
	keys := keysOf(2 * maxQueued)
	table.use(lru, 0, 100, keys...)
	if report := table.TakeReport(); len(report) != MaxReportBytes || cap(table.queued) >= len(keys) || len(table.pages) > 1 {
		t.Errorf("%d bytes to report, %d queued, %d pages", len(report), cap(table.queued), len(table.pages))
	}
	table.use(lru, 1000, 100, keys[0], keys[0], keys[0])
	if report := table.TakeReport(); len(report) != reportedBytes {
		t.Errorf("three reads at one time are reported in %d bytes", len(report))
	}
}

func TestAnImageNeedsNoCopyOfTheTable(t *testing.T) {
	const n = 100_000
	var table Table
	keys := keysOf(n)
	table.use(lru, 1000, n, keys...)
	var image pieces
	if err := table.WriteImage(&image); err != nil || image.longest > pageBytes {
		t.Fatalf("a piece has %d bytes: %v", image.longest, err)
	}
	if _, err := ReadImage(bytes.NewReader(image.Bytes()[:image.Len()-1])); err == nil {
		t.Error("a cut image is valid")
	}
	read, err := ReadImage(&image)
	if err != nil || !reflect.DeepEqual(read.pages, table.pages) {
		t.Errorf("the image gives other cells: %v", err)
	}
}

type pieces struct {
	bytes.Buffer
	longest int
}

func (p *pieces) Write(b []byte) (int, error) {
	p.longest = max(p.longest, len(b))
	return p.Buffer.Write(b)
}
