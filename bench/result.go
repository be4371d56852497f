package bench

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// resultSchema is the version of Result's JSON format. It changes if a field is removed or changes
// its meaning.
const resultSchema = 2

// Result is the result of a Run, without the warm-up.
type Result struct {
	Schema      int       `json:"schema"`
	Options     Options   `json:"options"`
	Began       time.Time `json:"began"`
	Seconds     float64   `json:"seconds"` // planned duration, or time until the last outcome if that is longer
	Interrupted bool      `json:"interrupted"`

	Sent        int64            `json:"sent"` // = OK + Uncertain + the sum of Errors
	OK          int64            `json:"ok"`
	Misses      int64            `json:"misses"`      // requests in OK whose reply was null
	Uncertain   int64            `json:"uncertain"`   // replies -UNCERTAIN: the command may have been executed
	Errors      map[string]int64 `json:"errors"`      // by error code, or by the reason why there was no reply
	DialErrors  map[string]int64 `json:"dial_errors"` // failed attempts to reconnect; these are not requests
	Unsent      int64            `json:"unsent"`      // due, but not sent within Timeout after the end
	OKPerSecond float64          `json:"ok_per_second"`
	Latency     Latency          `json:"latency"` // of the requests in OK
	Commands    []CommandResult  `json:"commands"`
	// GeneratorLag: how late the generator woke up to send; included in the latencies of an open loop.
	GeneratorLag Latency   `json:"generator_lag"`
	Distribution []Bracket `json:"distribution"`
	Series       []Point   `json:"series"`
}

// Latency summarises a distribution, in microseconds.
type Latency struct {
	Count int64   `json:"count"`
	Mean  float64 `json:"mean_us"`
	Min   float64 `json:"min_us"`
	P50   float64 `json:"p50_us"`
	P90   float64 `json:"p90_us"`
	P99   float64 `json:"p99_us"`
	P999  float64 `json:"p999_us"`
	Max   float64 `json:"max_us"`
}

// CommandResult is the result for one command.
type CommandResult struct {
	Command string  `json:"command"`
	Latency Latency `json:"latency"`
}

// Bracket says that Percent of the requests, which are Count requests, took at most Us
// microseconds.
type Bracket struct {
	Percent float64 `json:"percent"`
	Us      float64 `json:"us"`
	Count   int64   `json:"count"`
}

// Point is one interval of a run. If no request succeeded, it has no latencies.
type Point struct {
	// Seconds: end of the interval, counted from the end of the warm-up; negative during the warm-up.
	Seconds     float64 `json:"seconds"`
	OKPerSecond float64 `json:"ok_per_second"`
	Errors      int64   `json:"errors"`
	Uncertain   int64   `json:"uncertain"`
	P50         float64 `json:"p50_us"`
	P99         float64 `json:"p99_us"`
	Max         float64 `json:"max_us"`
}

// HasLatency reports whether a request succeeded.
func (p Point) HasLatency() bool { return p.OKPerSecond > 0 }

const nsPerUs = float64(time.Microsecond)

func latencyOf(h *hdrhistogram.Histogram) Latency {
	if h.TotalCount() == 0 {
		return Latency{}
	}
	at := func(q float64) float64 { return float64(h.ValueAtQuantile(q)) / nsPerUs }
	return Latency{
		Count: h.TotalCount(), Mean: h.Mean() / nsPerUs, Min: float64(h.Min()) / nsPerUs,
		P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: float64(h.Max()) / nsPerUs,
	}
}

func distributionOf(h *hdrhistogram.Histogram) []Bracket {
	out := []Bracket{}
	if h.TotalCount() == 0 {
		return out
	}
	for _, b := range h.CumulativeDistributionWithTicks(2) {
		out = append(out, Bracket{Percent: b.Quantile, Us: float64(b.ValueAt) / nsPerUs, Count: b.Count})
	}
	return out
}

// collect empties the tallies of the connections once per interval, and a last time when over is
// closed. It returns their sum, and a point for each interval.
func (r *run) collect(tallies []*tally, over <-chan struct{}, progress func(Point)) (*tally, []Point) {
	sum, interval, series := newTally(len(r.o.Commands)), newTally(len(r.o.Commands)), []Point{}
	step, since := r.o.interval(), r.from
	ticks := time.Tick(step)
	for ended := false; ; {
		now := time.Now()
		for _, t := range tallies {
			t.moveTo(interval)
		}
		p := Point{Seconds: now.Sub(r.from).Seconds()}
		if length := now.Sub(since); length >= step/2 { // a shorter interval continues
			l := latencyOf(interval.all())
			p.OKPerSecond, p.Errors, p.Uncertain = float64(interval.ok)/length.Seconds(), total(interval.errors), interval.uncertain
			p.P50, p.P99, p.Max = l.P50, l.P99, l.Max
			interval.moveTo(sum)
			since, series = now, append(series, p)
			progress(p)
		} else if p.Seconds < 0 {
			progress(p)
		}
		if ended {
			interval.moveTo(sum)
			return sum, series
		}
		select {
		case <-over:
			ended = true
		case <-ticks:
		}
	}
}

// seconds returns the duration of a run that has just ended. It includes all time without replies,
// also at the end.
func (r *run) seconds(lastOutcome time.Time, interrupted bool) float64 {
	end := lastOutcome
	switch now := time.Now(); {
	case r.o.Requests > 0:
	case interrupted && now.Before(r.until):
		end = now
	default:
		end = later(end, r.until)
	}
	return max(0, end.Sub(r.from).Seconds())
}

func (r *run) result(t *tally, series []Point, interrupted bool) *Result {
	seconds, all := r.seconds(t.last, interrupted), t.all()
	res := &Result{
		Schema: resultSchema, Options: r.o, Began: r.from.UTC().Truncate(time.Millisecond),
		Seconds: seconds, Interrupted: interrupted,
		Sent: t.sent, OK: t.ok, Misses: t.misses, Uncertain: t.uncertain, Errors: t.errors, DialErrors: t.dialErrors,
		Unsent: r.unsent.Load() + max(0, r.left.Load()), Latency: latencyOf(all), GeneratorLag: latencyOf(t.lag),
		Distribution: distributionOf(all), Series: series,
	}
	for i, s := range r.o.Commands {
		res.Commands = append(res.Commands, CommandResult{s.Command, latencyOf(t.latency[i])})
	}
	if seconds > 0 {
		res.OKPerSecond = float64(t.ok) / seconds
	}
	return res
}
