package node

import (
	"fmt"
	"time"

	"redoubt/server/config"
)

// leaseClock returns replica.Config.LeaseClock. Go's monotonic clock would not do: it stops while the
// machine sleeps, and so it would extend a lease.
func leaseClock(c *config.Settings) (func() time.Duration, error) {
	if c.Reads != "lease" {
		return nil, nil
	}
	if _, err := sinceBoot(); err != nil {
		return nil, fmt.Errorf("--reads lease needs a clock that counts while the machine sleeps: %w", err)
	}
	return func() time.Duration {
		now, err := sinceBoot()
		if err != nil {
			panic(err) // it worked before
		}
		return now
	}, nil
}
