package wal

import (
	"fmt"
	"math"

	"golang.org/x/sys/unix"
)

// Volume describes a file system of the operating system.
type Volume struct {
	Type       int64 // as in statfs(2)
	TotalBytes uint64
	FreeBytes  uint64 // for an unprivileged process
	FreeInodes uint64
}

// StatVolume describes the file system that has path.
func StatVolume(path string) (Volume, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return Volume{}, fmt.Errorf("statfs %s: %w", path, err)
	}
	return volumeOf(&st), nil
}

func volumeOf(st *unix.Statfs_t) Volume {
	v := Volume{
		Type:       int64(st.Type),
		TotalBytes: uint64(st.Blocks) * blockBytes(st),
		FreeBytes:  uint64(st.Bavail) * blockBytes(st),
		FreeInodes: uint64(st.Ffree),
	}
	if st.Files == 0 { // it has no fixed number
		v.FreeInodes = math.MaxUint64
	}
	return v
}
