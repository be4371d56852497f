package wal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestErrorsOfTheOperatingSystem(t *testing.T) {
	dir := Dir{Path: t.TempDir(), FS: OS()}
	missing := dir.path("none", "file")
	f, err := dir.FS.OpenFile(dir.path("file"), os.O_CREATE|os.O_EXCL|os.O_RDWR, filePerm)
	if err != nil {
		t.Fatal(err)
	}
	held, err := dir.FS.Lock(dir.path("lock"))
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(f.Sync(), f.Datasync(), f.Close())
	if err != nil {
		t.Fatal(err)
	}
	second := func(_ any, err error) error { return err }
	_, _, statErr := dir.FS.Stat(missing)
	for _, tt := range []struct {
		name      string
		err, want error
	}{
		{"open", second(dir.FS.OpenFile(missing, os.O_RDONLY, 0)), fs.ErrNotExist},
		{"create again", second(dir.FS.OpenFile(dir.path("file"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, filePerm)), fs.ErrExist},
		{"readdir", second(dir.FS.ReadDir(missing)), fs.ErrNotExist},
		{"stat", statErr, fs.ErrNotExist},
		{"mkdir", dir.FS.Mkdir(missing, dirPerm), fs.ErrNotExist},
		{"mkdir again", dir.FS.Mkdir(dir.Path, dirPerm), fs.ErrExist},
		{"rename", dir.FS.Rename(missing, dir.path("file")), fs.ErrNotExist},
		{"remove", dir.FS.Remove(missing), fs.ErrNotExist},
		{"syncdir", dir.FS.SyncDir(missing), fs.ErrNotExist},
		{"free", second(dir.FS.FreeBytes(missing)), fs.ErrNotExist},
		{"lock", second(dir.FS.Lock(missing)), fs.ErrNotExist},
		{"lock again", second(dir.FS.Lock(dir.path("lock"))), ErrLocked},
		{"fdatasync", f.Datasync(), unix.EBADF},
	} {
		if !errors.Is(tt.err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, tt.err, tt.want)
		}
	}
	if err := held.Close(); err != nil {
		t.Fatal(err)
	}
	if held, err = dir.FS.Lock(dir.path("lock")); err != nil {
		t.Fatalf("after its release: %v", err)
	}
	held.Close()
}

// A data directory works below a directory that is not readable, or whose file system knows no sync, such as
// squashfs. It does not work on such a file system, nor below a disk that fails.
func TestDirectoryThatCannotBeSynced(t *testing.T) {
	for _, refusal := range []error{fs.ErrPermission, unix.EINVAL, unix.EROFS, unix.ENOTSUP, unix.EIO} {
		for _, isParent := range []bool{true, false} {
			dir := dataDir(t.TempDir())
			dir.FS = watchedFS{OS(), func(op, path string) error {
				if op == "syncdir" && (isParent && path == "/" || !isParent && path == dir.Path) {
					return &fs.PathError{Op: "sync", Path: path, Err: refusal}
				}
				return nil
			}}
			err := dir.CreateIdentity(testIdentity)
			if works := isParent && refusal != unix.EIO; works != (err == nil) {
				t.Errorf("%v (in a parent: %t): the new directory gives %v", refusal, isParent, err)
			} else if works {
				mustOpen(t, dir, small)
			}
		}
	}
}

// A process that is being started has copies of all descriptors of its parent.
func TestLockIsFreeInSpiteOfACopyOfItsDescriptor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 {
		held, err := OS().Lock(path)
		if err != nil {
			t.Fatal(err)
		}
		copied, err := unix.Dup(int(held.(lockedFile).file.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(copied)
		if err := held.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
