//go:build !linux

package wal

// Datasync uses Sync, because not every system has fdatasync. On systems where fsync does less
// than on Linux, the standard library takes care of it.
func (f osFile) Datasync() error { return f.Sync() }
