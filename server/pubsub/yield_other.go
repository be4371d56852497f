//go:build !linux

package pubsub

import "runtime"

// yield lets other goroutines run.
func yield() { runtime.Gosched() }
