package pubsub

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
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

// Each client has another prefix of the same keys, so no two share a message.
func TestInvalidationsOfAllClientsShareOneLimit(t *testing.T) {
	const clients, keys, maxBytes = 200, 500, 1 << 20
	tracking := NewTracking(startHubs(t)[0], TrackingConfig{MaxBytes: func() int64 { return maxBytes }})
	name := strings.Repeat("k", clients)
	var trackers []*Tracker
	for i := range clients {
		trackers = append(trackers, NewTracker(int64(i), &client{proto: 3}))
		tracking.Join(trackers[i], TrackingOptions{Bcast: true, Prefixes: []string{name[:i]}})
	}
	runtime.GC()
	before, _ := heap.Live()
	for i := range keys {
		tracking.Changed(&fsm.Change{Key: fmt.Append(nil, name, i)})
	}
	tracking.ChangesEnd()
	tracking.CatchUp()
	runtime.GC()
	if after, _ := heap.Live(); after-before > 2*maxBytes {
		t.Errorf("the invalidations take %d MB", (after-before)>>20)
	}
	for _, c := range trackers {
		if len(c.news) == 0 {
			t.Errorf("client %d gets no invalidation", c.id)
		}
		tracking.Leave(c)
	}
	if tracking.newsBytes != 0 {
		t.Errorf("%d bytes count without a client", tracking.newsBytes)
	}
}

func TestOneCommandPassesTheLimitOfKeysOnlyALittle(t *testing.T) {
	tracking, tracker, _ := startTracking(t, TrackingOptions{})
	peak := 0
	tracking.config.MaxKeys = func() int { peak = max(peak, tracking.readers.Len()); return 1 }
	var keys [][]byte
	for i := range 10_000 {
		keys = append(keys, fmt.Append(nil, i))
	}
	tracking.Note(tracker, keys)
	if peak > len(keys)/4 {
		t.Errorf("the table has had %d keys", peak)
	}
}

func TestLongNamesPassTheLimitOfBytesOnlyALittle(t *testing.T) {
	for _, nameBytes := range []int{100_000, 2 << 20} {
		tracking, tracker, c := startTracking(t, TrackingOptions{})
		peakBytes := int64(0)
		tracking.config.MaxBytes = func() int64 { peakBytes = max(peakBytes, tracking.Bytes()); return 100_000 }
		var keys [][]byte
		for i := range 20 {
			keys = append(keys, fmt.Append([]byte(strings.Repeat("k", nameBytes)), i))
		}
		tracking.Note(tracker, keys)
		tracking.Answered(tracker)
		if got := c.received(); peakBytes > 1<<20 || !strings.Contains(got, "invalidate\r\n_\r\n") {
			t.Errorf("names of %d bytes: the table has had %d bytes, and the client gets %.80q", nameBytes, peakBytes, got)
		}
	}
}

func TestQueuesFollowTheMemoryOfTheNode(t *testing.T) {
	const maxBytes = 100_000
	tracking, _, _ := startTracking(t, TrackingOptions{Bcast: true})
	h := tracking.hub
	subscribe(h, Channel, "c")
	h.config.MaxQueueBytes = maxBytes
	h.running, tracking.backlog.running = true, true // no goroutine empties them
	for i := range 200 {
		text := fmt.Appendf(nil, "%01000d", i)
		h.Publish(&fsm.Message{Channel: []byte("c"), Text: text})
		tracking.Changed(&fsm.Change{Key: text})
		tracking.ChangesEnd()
	}
	if max(h.bytes, tracking.backlog.bytes) > maxBytes {
		t.Errorf("%d bytes of messages and %d bytes of changes wait", h.bytes, tracking.backlog.bytes)
	}
}
