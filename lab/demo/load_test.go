package demo

import (
	"slices"
	"testing"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

var (
	confirmed = probe.Write{Result: probe.Acknowledged}
	refused   = probe.Write{Result: probe.Refused}
	unknown   = probe.Write{Result: probe.UnknownOutcome}
)

// loadAtNoon returns a load with the client of n1.
func loadAtNoon() (*Load, *writer) {
	l := &Load{began: noon, counts: Counts{LastAck: noon}}
	return l, l.writer("n1", &cluster.Node{ID: "n1"}, true)
}

// TestGapAndCurve acknowledges writes at fixed times.
func TestGapAndCurve(t *testing.T) {
	l, w := loadAtNoon()
	for _, ms := range []int{10, 20, 30, 120, 480, 490, 1500} {
		l.note(w, confirmed, noon.Add(time.Duration(ms)*time.Millisecond))
	}
	l.note(w, refused, noon.Add(1600*time.Millisecond))
	l.write(w) // without a connection there is no write
	l.note(l.writer("bulk", w.node, false), confirmed, noon.Add(1800*time.Millisecond))
	if want := 1010 * time.Millisecond; l.Counts().LongestGap != want {
		t.Errorf("longest gap %v, want %v", l.Counts().LongestGap, want)
	}
	want := []float64{3, 1, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0}
	got, perSecond := l.Rates(noon.Add(1850 * time.Millisecond))
	if !slices.Equal(got, want) {
		t.Errorf("curve %v, want %v", got, want)
	}
	if got := []int{l.counts.Confirmed, l.counts.Refused, len(w.ledger), perSecond["n1"]}; !slices.Equal(got, []int{8, 1, 8, 1}) {
		t.Errorf("confirmed, refused, in the ledger, in the last second: %v", got)
	}
	l.note(w, confirmed, noon.Add(time.Hour))
	if got, _ := l.Rates(noon.Add(time.Hour + time.Second)); len(got) > maxPoints {
		t.Errorf("a curve of %d points", len(got))
	}
}

// Two clients can be recorded in another order than their writes were confirmed. A write can also be
// recorded while the curve waits for the lock.
func TestWritesInAnyOrder(t *testing.T) {
	l, w := loadAtNoon()
	l.note(w, confirmed, noon.Add(100*time.Millisecond))
	l.note(l.writer("n2", &cluster.Node{ID: "n2"}, true), confirmed, noon.Add(99*time.Millisecond))
	l.note(w, confirmed, noon.Add(300*time.Millisecond))
	if got, _ := l.Rates(noon.Add(250 * time.Millisecond)); !slices.Equal(got, []float64{1, 1}) {
		t.Errorf("curve %v, want one write in each point", got)
	}
}
