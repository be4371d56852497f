package sim

import (
	"errors"
	"iter"
	"os"
	"testing"
	"time"
)

// The clock of this computer has no influence on a run, so a process that was stopped for a moment
// gives the same run.
func TestReadDeadlinesUseTheSimulatedClock(t *testing.T) {
	for _, tt := range []struct {
		name   string
		at     func(now time.Time) time.Time
		endsUs int64
	}{
		{"in the past", func(time.Time) time.Time { return time.Unix(1, 0) }, 0},
		{"now", func(now time.Time) time.Time { return now }, 0},
		{"later", func(now time.Time) time.Time { return now.Add(1500 * time.Millisecond) }, 1_500_000},
	} {
		w := &World{trace: &trace{}, fronts: []*frontEnd{{}}}
		s := &session{node: &node{w: w, process: &process{}}}
		var err error
		s.resume, s.stop = iter.Pull(func(yield func(struct{}) bool) {
			s.yield = yield
			_, err = s.Read(make([]byte, 1), tt.at(w.now()))
		})
		s.run()
		w.runUntil(tt.endsUs - 1)
		if err != nil {
			t.Errorf("%s: the read ends before %d µs", tt.name, tt.endsUs)
		}
		w.runUntil(tt.endsUs)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: after %d µs the read returns %v", tt.name, tt.endsUs, err)
		}
		s.stop()
	}
}
