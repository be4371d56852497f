//go:build !linux

package pubsub

import "runtime"

// giveWay lets other goroutines run.
func giveWay() { runtime.Gosched() }
