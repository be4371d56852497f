package pubsub

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
)

// startTracking returns a Tracking with one client, which has all its replies.
func startTracking(t *testing.T, o TrackingOptions) (*Tracking, *Tracker, *client) {
	tracking := NewTracking(startHubs(t)[0], TrackingConfig{MaxKeys: func() int { return 0 }, MaxBytes: func() int64 { return 0 }})
	c := &client{proto: 3}
	tracker := NewTracker(1, c)
	tracking.Join(tracker, o)
	tracking.Answered(tracker)
	return tracking, tracker, c
}

// The memory for keys that clients have read is limited. If a key is removed from it, its readers get an
// invalidation.
func TestTrackingIsBounded(t *testing.T) {
	tracking, tracker, c := startTracking(t, TrackingOptions{})
	tracking.config.MaxBytes = func() int64 { return 100_000 }
	for i := range 300 {
		tracking.Note(tracker, [][]byte{fmt.Appendf(nil, "%01000d", i)})
		tracking.Answered(tracker)
	}
	if invalidations := strings.Count(c.received(), "invalidate"); invalidations < 200 || tracking.Bytes() > 100_000 {
		t.Errorf("%d keys were invalidated; the others take %d bytes", invalidations, tracking.Bytes())
	}
}

// Writes do not wait for invalidations. If too many invalidations wait, they become one for all keys.
func TestTrackingOfManyChanges(t *testing.T) {
	for _, changes := range []int{10, 200} { // above the limit for one client, and for all clients
		tracking, _, c := startTracking(t, TrackingOptions{Bcast: true})
		tracking.mu.Lock()
		for i := range changes {
			tracking.Changed(&fsm.Change{Key: fmt.Appendf(nil, "%050000d", i)})
			tracking.ChangesEnd()
		}
		tracking.mu.Unlock()
		await.Until(t, "an invalidation", func() bool { return c.received() != "" })
		if got := c.received(); !strings.HasPrefix(got, ">2\r\n$10\r\ninvalidate\r\n_\r\n") {
			t.Errorf("%d changes: got %.100q", changes, got)
		}
	}
}
