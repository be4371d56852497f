package wal

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// WithRetry returns a file system that waits when it cannot open a file because descriptors or memory
// are short. Such an error says nothing about the disk, and nothing was written yet. Any other error
// is returned, and a write or an fsync is never repeated.
//
// short is called before each wait. It may free descriptors.
func WithRetry(files FS, short func(err error)) FS { return retryFS{files, short} }

type retryFS struct {
	FS
	short func(error)
}

// IsOutOfFiles reports whether the process or the system has no file descriptors left.
func IsOutOfFiles(err error) bool { return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) }

// IsShortage reports whether a file could not be opened because descriptors or memory are short.
func IsShortage(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && failed.Op == "open" && (IsOutOfFiles(failed) || errors.Is(failed, unix.ENOMEM))
}

func (p retryFS) retry(try func() error) error {
	for delay := time.Millisecond; ; delay = min(2*delay, time.Second) {
		err := try()
		if !IsShortage(err) {
			return err
		}
		p.short(err)
		time.Sleep(delay)
	}
}

func (p retryFS) OpenFile(path string, flag int, perm fs.FileMode) (f File, err error) {
	err = p.retry(func() error {
		f, err = p.FS.OpenFile(path, flag, perm)
		if flag&os.O_EXCL != 0 && errors.Is(err, unix.ENOMEM) {
			if size, _, missing := p.Stat(path); missing == nil && size == 0 {
				flag &^= os.O_EXCL // the attempt has created the file
			}
		}
		return err
	})
	return f, err
}

func (p retryFS) ReadDir(path string) (names []string, err error) {
	err = p.retry(func() error {
		names, err = p.FS.ReadDir(path)
		return err
	})
	return names, err
}

func (p retryFS) SyncDir(path string) error {
	return p.retry(func() error { return p.FS.SyncDir(path) })
}

func (p retryFS) Lock(path string) (lock io.Closer, err error) {
	err = p.retry(func() error {
		lock, err = p.FS.Lock(path)
		return err
	})
	return lock, err
}
