//go:build !linux

package bench

import "time"

// longNap is 0, because this system has no better clock than the runtime's timers.
const longNap = 0

func nap(d time.Duration) { time.Sleep(d) }
