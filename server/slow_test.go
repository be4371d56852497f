package server

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

// slowCommands returns SLOWLOG GET without the fields that differ in each run.
func slowCommands(t *testing.T, w *wire) string {
	t.Helper()
	log, err := resp.NewClient(w, testTimeout).Do("SLOWLOG", "GET", "-1")
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, e := range log.Array {
		args, name := e.Array[3].Array, e.Array[5].Str
		line := fmt.Sprint(e.Array[0].Int, name, ":")
		for _, arg := range args {
			line += fmt.Sprintf(" %q", arg.Str)
		}
		lines = append(lines, line)
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// The time of a command does not include the wait for the end of a pause or for other nodes.
func TestWaitingIsNotSlow(t *testing.T) {
	const waitMs = 1000
	in := start(t, func(v *Values) { v.SlowerThanMicros, v.LatencyThresholdMs = waitMs*1000, waitMs })
	w := dial(t, "tcp", in.addr)
	w.want(t, "SET k v", "+OK\r\n")
	w.want(t, fmt.Sprint("WAIT 1 ", waitMs+50), ":0\r\n")
	w.want(t, fmt.Sprint("CLIENT PAUSE ", waitMs+50, " WRITE"), "+OK\r\n")
	w.want(t, "SET k w", "+OK\r\n")
	w.want(t, "SLOWLOG GET", "*0\r\n")
	w.want(t, "LATENCY LATEST", "*0\r\n")
}

// A command is recorded if it is slow for the slow log or for the latency monitor.
func TestSlowFrom(t *testing.T) {
	for _, c := range []struct {
		micros, ms int
		want       time.Duration
	}{
		{-1, 0, -time.Microsecond},
		{0, 0, 0},
		{0, 5, 0},
		{-1, 5, 5 * time.Millisecond},
		{7000, 5, 5 * time.Millisecond},
		{3000, 5, 3 * time.Millisecond},
		{3000, math.MaxInt, 3 * time.Millisecond},
		{math.MaxInt, 5, 5 * time.Millisecond},
	} {
		v := values{Values: Values{SlowerThanMicros: c.micros, LatencyThresholdMs: c.ms}}
		if got := v.slowFrom(); got != c.want {
			t.Errorf("with limits of %d µs and %d ms: %v, want %v", c.micros, c.ms, got, c.want)
		}
	}
}

// The monitor keeps the longest duration of each second.
func TestLatencyMonitor(t *testing.T) {
	var m latencyMonitor
	for _, s := range []latencySample{{100, 20}, {100, 50}, {100, 30}, {160, 200}, {4000, 80}} {
		m.add("command", s)
	}
	m.add("aof-fsync-always", latencySample{4001, 25})
	const now = 4010
	s := m.series("command")
	if got, want := s.graph(now), `command - high 200 ms, low 50 ms (all time high 200 ms)
--------------------------------------------------------------------------------
 # 
 | 
 | 
_|#

111
hh0
  s
`; got != want {
		t.Errorf("the graph is\n%swant\n%s", got, want)
	}
	got := diagnosis(m.all(), 20, now)
	for _, want := range []string{
		"1. aof-fsync-always: 1 samples (average 25 ms, mean deviation 0 ms, every 9.00 s), at worst 25 ms.",
		"2. command: 3 samples (average 110 ms, mean deviation 60 ms, every 1303.33 s), at worst 200 ms.",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the report does not contain %q:\n%s", want, got)
		}
	}
	for i := range int64(2 * maxLatencySamples) {
		m.add("command", latencySample{5000 + i, 10})
	}
	if s := m.series("command"); len(s.samples) != maxLatencySamples || s.maxMs != 200 || s.samples[0].at != 5000+maxLatencySamples {
		t.Errorf("%d samples, the first at %d, maximum %d ms", len(s.samples), s.samples[0].at, s.maxMs)
	}
	if n := m.reset([][]byte{[]byte("nosuch"), []byte("COMMAND")}); n != 1 || len(m.all()) != 1 {
		t.Errorf("%d series were deleted, and %d are left", n, len(m.all()))
	}
}

// The monitor records events at or above the threshold, with the names of Redis.
func TestLatencyEvents(t *testing.T) {
	in := start(t, func(v *Values) { v.LatencyThresholdMs = 10 })
	for event, took := range map[string]time.Duration{"command": 10 * time.Millisecond, "fast-command": 9 * time.Millisecond} {
		in.NoteLatency(event, took)
	}
	w := dial(t, "tcp", in.addr)
	if got := w.do(t, "LATENCY HISTORY command", "LATENCY HISTORY fast-command", "LATENCY RESET"); !strings.HasPrefix(got, "*1\r\n*2\r\n:") || !strings.HasSuffix(got, ":10\r\n*0\r\n:1\r\n") {
		t.Errorf("the histories are %q", got)
	}
}

// Each long script of a pipeline forms its own batch. So commands of other clients can run between them,
// and no script is refused because of the steps of earlier ones.
func TestPipelineOfLongScripts(t *testing.T) {
	c := connect(t, start(t, nil).addr)
	do(t, c, "CONFIG SET script-max-steps 100000")
	for range 10 {
		c.Send("EVAL", "for i = 1, 1200000 do end return redis.call('INCR', 'n')", "0")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := range int64(10) {
		if v, err := c.Receive(); err != nil || v.Int != i+1 {
			t.Errorf("script %d replied %v, %v", i, v, err)
		}
	}
}
