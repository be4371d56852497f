//go:build !linux

package convert

import "syscall"

// endsWithThread can do nothing here. The converter of a killed node runs to its end.
func endsWithThread() *syscall.SysProcAttr { return nil }
