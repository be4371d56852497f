package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// OS returns the operating system's file system.
func OS() FS { return osFS{} }

type osFS struct{}

type osFile struct{ *os.File }

func (osFS) OpenFile(path string, flag int, perm fs.FileMode) (File, error) {
	f, err := OpenNoLink(path, flag, perm)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// OpenNoLink is os.OpenFile, but it never writes through a symbolic link. Another user may have put
// one into the data directory, to destroy a file elsewhere.
func OpenNoLink(path string, flag int, perm fs.FileMode) (*os.File, error) {
	if flag == os.O_RDONLY {
		return os.Open(path)
	}
	f, err := os.OpenFile(path, flag|unix.O_NOFOLLOW, perm)
	if errors.Is(err, unix.ELOOP) {
		err = fmt.Errorf("%s is a symbolic link, and redoubt does not write through links", path)
	}
	return f, err
}

func (osFS) ReadDir(path string) ([]string, error) {
	files, err := os.ReadDir(path)
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Name()
	}
	return names, err
}

func (osFS) Stat(path string) (size int64, isDir bool, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false, err
	}
	return info.Size(), info.IsDir(), nil
}

func (osFS) Mkdir(path string, perm fs.FileMode) error { return os.Mkdir(path, perm) }

func (osFS) Rename(old, new string) error { return os.Rename(old, new) }

func (osFS) Remove(path string) error { return os.Remove(path) }

func (osFS) SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (osFS) FreeBytes(path string) (uint64, error) {
	v, err := StatVolume(path)
	if err != nil || v.FreeInodes < minFreeInodes && (v.FreeInodes > 0 || refusesFiles(path)) {
		return 0, err
	}
	return v.FreeBytes, nil
}

func (osFS) freeSpace(path string) (bytes, inodes uint64, err error) {
	v, err := StatVolume(path)
	return v.FreeBytes, v.FreeInodes, err
}

// minFreeInodes is enough for the next segments and a snapshot. With fewer, no space counts as free.
const minFreeInodes = 8

// refusesFiles reports whether a directory has no room for a new file. Some network file systems
// always report 0 free inodes.
func refusesFiles(dir string) bool {
	path := filepath.Join(dir, "PROBE.tmp")
	defer os.Remove(path)
	f, err := OpenNoLink(path, os.O_CREATE|os.O_WRONLY, filePerm)
	if err == nil {
		err = f.Close()
	}
	return IsFull(err)
}

// Lock uses flock. The operating system releases the lock when the file is closed or the
// process ends.
func (osFS) Lock(path string) (io.Closer, error) {
	f, err := OpenNoLink(path, os.O_CREATE|os.O_RDWR, filePerm)
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	switch {
	case err == nil:
		return lockedFile{f}, nil
	case errors.Is(err, unix.EWOULDBLOCK):
		err = fmt.Errorf("%w: %s is locked", ErrLocked, path)
	default:
		err = fmt.Errorf("lock %s: %w", path, err)
	}
	return nil, errors.Join(err, f.Close())
}

type lockedFile struct{ file *os.File }

// Close releases the lock first. A process that another goroutine is starting has a copy of the
// descriptor, and would hold the lock until it runs its program.
func (l lockedFile) Close() error {
	err := unix.Flock(int(l.file.Fd()), unix.LOCK_UN)
	return errors.Join(err, l.file.Close())
}
