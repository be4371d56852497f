package server

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
	"redoubt/server/config"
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
	in := start(t, func(v *config.Settings) { v.SlowerThanMicros, v.LatencyThresholdMs = waitMs*1000, waitMs })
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
		v := values{Settings: config.Settings{SlowerThanMicros: c.micros, LatencyThresholdMs: c.ms}}
		if got := v.slowFrom(); got != c.want {
			t.Errorf("with limits of %d µs and %d ms: %v, want %v", c.micros, c.ms, got, c.want)
		}
	}
}

// The monitor records events at or above the threshold, with the names of Redis.
func TestLatencyEvents(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.LatencyThresholdMs = 10 })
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

// LATENCY HISTOGRAM shows the given commands, or all. The buckets of each command add up to its number
// of calls.
func TestLatencyHistogram(t *testing.T) {
	in := start(t, nil)
	c := connect(t, in.addr)
	do(t, c, "HELLO 3")
	do(t, c, "CONFIG RESETSTAT")
	for range 3 {
		do(t, c, "SET k v")
	}
	do(t, c, "CONFIG GET port")
	do(t, c, "CLIENT ID")
	for names, want := range map[string]string{
		"": "client|id:1 config|get:1 config|resetstat:1 set:3 ", "SET nosuch": "set:3 ",
		"config": "config|get:1 config|resetstat:1 ", "config|get": "config|get:1 ",
	} {
		got := ""
		reply := do(t, c, "LATENCY HISTOGRAM "+names).Array
		for i := 0; i < len(reply); i += 2 {
			if reply[i].Str == "latency|histogram" {
				continue
			}
			entry := reply[i+1].Array
			got += fmt.Sprintf("%s:%d ", reply[i].Str, entry[1].Int)
			if buckets := entry[3].Array; buckets[len(buckets)-1].Int != entry[1].Int {
				t.Errorf("%s: the buckets %v do not add up to %d", reply[i].Str, buckets, entry[1].Int)
			}
		}
		if got != want {
			t.Errorf("LATENCY HISTOGRAM %s has %q, want %q", names, got, want)
		}
	}
}

func TestSlowLogHasABlockingCommandWhenItHasEnded(t *testing.T) {
	in := start(t, nil)
	w, waits := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	w.want(t, "CONFIG SET slowlog-log-slower-than 0", "+OK\r\n")
	want := func(times int) {
		t.Helper()
		if log := w.do(t, "SLOWLOG GET -1"); strings.Count(log, "BLPOP") != times {
			t.Fatalf("want BLPOP %d times in %q", times, log)
		}
	}
	waits.send(t, "BLPOP a 0\r\n")
	awaitField(t, w, "INFO clients", "blocked_clients:1")
	want(0)
	w.want(t, "RPUSH a x", ":1\r\n")
	waits.reply(t)
	want(1)
}
