//go:build linux || darwin

package node

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot reads a clock that never jumps and also counts while the machine sleeps.
func sinceBoot() (time.Duration, error) {
	var now unix.Timespec
	err := unix.ClockGettime(bootClock, &now)
	return time.Duration(now.Nano()), err
}
