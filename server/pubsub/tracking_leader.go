package pubsub

import "time"

// A node without a connection to the leader does not receive changes. After maxLeaderless, its clients
// must delete all kept values. Their reads are then refused as well.

const (
	// maxLeaderless is longer than an election takes, so that clients do not lose their caches for
	// a normal failover.
	maxLeaderless = 2 * time.Second
	leaderPoll    = 250 * time.Millisecond
)

// watchLeader runs while there are clients that keep values.
func (t *Tracking) watchLeader() {
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	lastLeader, notified := time.Now(), false
	for t.keepsWatching() {
		select {
		case <-t.hub.config.Closing:
			return
		case <-poll.C:
		}
		switch {
		case t.hub.config.Node.Recent().Leader != "":
			lastLeader, notified = time.Now(), false
		case !notified && time.Since(lastLeader) > maxLeaderless:
			t.Missed()
			notified = true
		}
	}
}

func (t *Tracking) keepsWatching() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watched = len(t.clients) > 0
	return t.watched
}
