package pubsub

import "syscall"

// yield lets other threads run for a moment. Long background work calls it from time to time.
// It uses the kernel's sleep, which takes a tenth of a millisecond. Go's own sleep takes at least a
// whole one.
func yield() {
	moment := syscall.Timespec{Nsec: 20_000}
	_ = syscall.Nanosleep(&moment, nil)
}
