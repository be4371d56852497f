package wal

import (
	"errors"
	"io"
	"io/fs"
)

// FS contains the file system operations that this package needs. Implementations are the
// operating system's file system and the simulator's. Paths are absolute or relative, like
// Dir.Path. Errors must match fs.ErrNotExist, fs.ErrExist and, for a full disk, unix.ENOSPC. FS
// must be safe for concurrent use.
type FS interface {
	// OpenFile takes the flags of package os: O_RDONLY, O_WRONLY, O_RDWR,
	// O_CREATE, O_TRUNC, O_EXCL.
	OpenFile(path string, flag int, perm fs.FileMode) (File, error)
	ReadDir(path string) ([]string, error) // names, sorted
	Stat(path string) (size int64, isDir bool, err error)
	Mkdir(path string, perm fs.FileMode) error
	// Rename replaces the file new atomically.
	Rename(old, new string) error
	Remove(path string) error
	// SyncDir makes creations, renames and removals in the directory durable.
	SyncDir(path string) error
	// FreeBytes returns how many bytes an unprivileged process can still write.
	FreeBytes(path string) (uint64, error)
	// Lock locks a file exclusively and creates it if necessary. Closing the lock or the end of
	// the process releases it. If the file is already locked, Lock returns ErrLocked.
	Lock(path string) (io.Closer, error)
}

// File is an open file of an FS. Only ReadAt must be safe beside other calls.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error     // fsync
	Datasync() error // fdatasync: content and size
}

// extender is a File that can grow by zeros without writing them.
type extender interface {
	extend(from, to int64) error
}

// extend allocates the blocks of a range. The error may be errors.ErrUnsupported.
func extend(f File, from, to int64) error {
	if e, ok := f.(extender); ok {
		return e.extend(from, to)
	}
	return errors.ErrUnsupported
}

// ReadAheader is a File that can begin to read bytes which will be needed soon.
type ReadAheader interface {
	ReadAhead(offset, length int64)
}
