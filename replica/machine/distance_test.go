package machine

import (
	"testing"

	"redoubt/raft"
)

func TestOnlyTheFastestRecentRoundTripCounts(t *testing.T) {
	const near, far = farMicros / 2, 2 * farMicros
	m := &Machine{Core: new(raft.Core)}
	if m.IsFar() {
		t.Error("far without a round trip")
	}
	for i, step := range []struct {
		periods, micros int64
		want            bool
	}{{0, far, true}, {0, near, false}, {0, far, false}, {1, far, false}, {1, far, true}, {0, near, false}} {
		m.UpMicros += step.periods * distancePeriodMs * 1000
		m.noteRoundTrip(step.micros)
		if m.IsFar() != step.want {
			t.Errorf("step %d: far is %v", i, m.IsFar())
		}
	}
}
