package stats

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The monitor keeps the longest duration of each second.
func TestLatencyMonitor(t *testing.T) {
	var m LatencyMonitor
	for _, s := range []latencySample{{100, 20}, {100, 50}, {100, 30}, {160, 200}, {4000, 80}} {
		m.Add("command", time.Unix(s.at, 0), time.Duration(s.ms)*time.Millisecond)
	}
	m.Add("aof-fsync-always", time.Unix(4001, 0), 25*time.Millisecond)
	const now = 4010
	if got, want := fmt.Sprint(m.Graph("command", now)), `command - high 200 ms, low 50 ms (all time high 200 ms)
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
	got := string(m.Doctor(20, now))
	for _, want := range []string{
		"1. aof-fsync-always: 1 samples (average 25 ms, mean deviation 0 ms, every 9.00 s), at worst 25 ms.",
		"2. command: 3 samples (average 110 ms, mean deviation 60 ms, every 1303.33 s), at worst 200 ms.",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the report does not contain %q:\n%s", want, got)
		}
	}
	for i := range int64(2 * maxLatencySamples) {
		m.Add("command", time.Unix(5000+i, 0), 10*time.Millisecond)
	}
	if s := m.events["command"]; len(s.samples) != maxLatencySamples || s.maxMs != 200 || s.samples[0].at != 5000+maxLatencySamples {
		t.Errorf("%d samples, the first at %d, maximum %d ms", len(s.samples), s.samples[0].at, s.maxMs)
	}
	if n := m.Reset([][]byte{[]byte("nosuch"), []byte("COMMAND")}); n != 1 || len(m.Latest()) != 1 {
		t.Errorf("%d series were deleted, and %d are left", n, len(m.Latest()))
	}
}
