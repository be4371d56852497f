package wal

import (
	"cmp"
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Datasync does not sync the file's timestamps, which are not needed after a crash.
func (f osFile) Datasync() error {
	err := unix.Fdatasync(int(f.Fd()))
	for err == unix.EINTR {
		err = unix.Fdatasync(int(f.Fd()))
	}
	if err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
	}
	return nil
}

func (f osFile) extend(from, to int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, from, to-from)
	for tries := 0; errors.Is(err, unix.EINTR) && tries < 100; tries++ { // tmpfs returns EINTR for any signal
		err = unix.Fallocate(int(f.Fd()), 0, from, to-from)
	}
	return err
}

// ReadAhead implements ReadAheader.
func (f osFile) ReadAhead(offset, length int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, length, unix.FADV_WILLNEED) // the read reports errors
}

// blockBytes is the unit of the counts. On Linux, Bsize is only the best size of a transfer, unless Frsize is 0.
func blockBytes(st *unix.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }
