package bench

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// longNap is the longest time that is slept without the runtime's timers. These can be up to a
// millisecond late, because epoll has a resolution of one millisecond.
const longNap = 3 * time.Millisecond

// nap sleeps by the kernel's clock. Half a millisecond of delay would be larger than most latencies to
// be measured. A signal can end it early.
func nap(d time.Duration) {
	// By default the kernel may add 50 µs. The setting belongs to the thread, which can be another one
	// each time.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // if it fails, the delay is up to 50 µs
	rest := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&rest, nil) // the caller checks the time
}
