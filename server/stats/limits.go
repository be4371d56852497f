package stats

import (
	"slices"
	"time"
)

// A limit that clients hit once has stopped a mistake. If they hit it again and again, an application needs more.
const (
	repeatedHits = 3
	// LimitWindow is the time within which a limit must be hit again and again.
	LimitWindow = 10 * time.Minute
)

// noteLimit records that a client has hit the limit of a setting. The caller holds c.mu.
func (c *Counters) noteLimit(setting string, now time.Time) {
	hits := c.limitHits[setting]
	copy(hits[:], hits[1:])
	hits[repeatedHits-1] = now
	c.limitHits[setting] = hits
}

// RepeatedLimits returns the sorted settings whose limits clients hit again and again.
func (c *Counters) RepeatedLimits(now time.Time) (settings []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for setting, hits := range c.limitHits {
		if now.Sub(hits[0]) < LimitWindow {
			settings = append(settings, setting)
		}
	}
	slices.Sort(settings)
	return settings
}
