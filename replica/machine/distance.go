package machine

import "math"

// A majority is far away if even the fastest recent round trip took long. Requests then overlap: the read rounds of a
// leader, and the batches of a connection. Near nodes gain little from that, and would pay with more messages.

const (
	// farMicros is more than a round trip within one machine or rack takes, and less than one between zones.
	farMicros = 600
	// distancePeriodMs: a round trip counts for one or two such periods.
	distancePeriodMs = SampleEveryMs
)

// roundTrips has the fastest round trips of two periods.
type roundTrips struct {
	fastestMicros, beforeMicros int64 // 0: none
	endsMs                      int64
}

// noteRoundTrip records how long a majority has taken to answer.
func (m *Machine) noteRoundTrip(micros int64) {
	d := &m.roundTrips
	if m.upMs() >= d.endsMs {
		*d = roundTrips{math.MaxInt64, d.fastestMicros, m.upMs() + distancePeriodMs}
	}
	d.fastestMicros = min(d.fastestMicros, max(micros, 1))
	m.Core.SetFar(m.IsFar())
}

// IsFar reports whether a round trip to a majority takes long.
func (m *Machine) IsFar() bool {
	d := &m.roundTrips
	return d.fastestMicros > farMicros && (d.beforeMicros == 0 || d.beforeMicros > farMicros)
}
