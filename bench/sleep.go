package bench

import (
	"context"
	"time"
)

// sleepUntil waits until t or the end of ctx. It returns false if t has already passed.
func sleepUntil(ctx context.Context, t time.Time) bool {
	d := time.Until(t)
	if d > longNap {
		select {
		case <-time.After(d - longNap):
		case <-ctx.Done():
			return true
		}
	}
	for rest := time.Until(t); rest > 0; rest = time.Until(t) {
		nap(rest)
	}
	return d > 0
}
