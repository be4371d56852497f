package bench

import (
	"cmp"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies are recorded in nanoseconds with three significant digits. Longer ones count as longest.
const (
	shortest = int64(time.Microsecond)
	longest  = int64(time.Hour)
)

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(shortest, longest, 3) }

func recordIn(h *hdrhistogram.Histogram, d time.Duration) {
	if err := h.RecordValue(min(max(int64(d), 0), longest)); err != nil {
		panic("bench: a valid latency was refused: " + err.Error())
	}
}

// noReply begins the kind of error of a request that got no reply.
const noReply = "no reply: "

// tally counts the outcomes of requests. Several connections may share it.
type tally struct {
	mu                          sync.Mutex
	sent, ok, misses, uncertain int64
	last                        time.Time // time of the last outcome
	errors                      map[string]int64
	dialErrors                  map[string]int64
	latency                     []*hdrhistogram.Histogram // of successful requests, by command
	lag                         *hdrhistogram.Histogram   // how late the generator woke up to send
}

func newTally(commands int) *tally {
	t := &tally{errors: map[string]int64{}, dialErrors: map[string]int64{}, lag: newHistogram()}
	for range commands {
		t.latency = append(t.latency, newHistogram())
	}
	return t
}

// moveTo adds everything to u, which no other goroutine may use, and empties t.
func (t *tally) moveTo(u *tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	u.last = later(u.last, t.last)
	u.sent += t.sent
	u.ok += t.ok
	u.misses += t.misses
	u.uncertain += t.uncertain
	t.sent, t.ok, t.misses, t.uncertain = 0, 0, 0, 0
	moveCounts(t.errors, u.errors)
	moveCounts(t.dialErrors, u.dialErrors)
	for i, h := range t.latency {
		u.latency[i].Merge(h)
		h.Reset()
	}
	u.lag.Merge(t.lag)
	t.lag.Reset()
}

func (t *tally) all() *hdrhistogram.Histogram {
	h := newHistogram()
	for _, l := range t.latency {
		h.Merge(l)
	}
	return h
}

func moveCounts(from, to map[string]int64) {
	for kind, n := range from {
		to[kind] += n
	}
	clear(from)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func total(counts map[string]int64) (n int64) {
	for _, c := range counts {
		n += c
	}
	return n
}

// addBatch records a batch, except for requests that were due before from. err is the reason why some
// requests have no reply. For those, the time of the outcome is now.
func (t *tally) addBatch(g *generator, batch []request, from time.Time, err error) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range batch {
		q := &batch[i]
		if q.due.Before(from) {
			continue
		}
		t.sent++
		t.last = later(t.last, cmp.Or(q.arrived, now))
		switch {
		case q.arrived.IsZero():
			t.errors[noReply+failure(err)]++
		case q.reply.code == "UNCERTAIN":
			t.uncertain++
		case q.reply.kind == '-':
			t.errors[q.reply.code]++
		case !g.commands[q.command].accepts(q.reply):
			t.errors["unexpected reply"]++
		default:
			t.ok++
			if q.reply.null {
				t.misses++
			}
			recordIn(t.latency[q.command], q.arrived.Sub(q.due))
		}
	}
}

func (t *tally) addDialError(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dialErrors[failure(err)]++
}

func (t *tally) addLag(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	recordIn(t.lag, d)
}
