package node

import "golang.org/x/sys/unix"

const bootClock = unix.CLOCK_MONOTONIC_RAW // unlike on Linux, it counts while the machine sleeps
