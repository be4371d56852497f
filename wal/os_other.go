//go:build !linux

package wal

import "golang.org/x/sys/unix"

// Datasync uses Sync, because not every system has fdatasync. On systems where fsync does less
// than on Linux, the standard library takes care of it.
func (f osFile) Datasync() error { return f.Sync() }

// blockBytes is the unit of the counts.
func blockBytes(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }
