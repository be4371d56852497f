package wal

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"redoubt/raft"
)

// scarceFS fails every second call that opens something.
type scarceFS struct {
	FS
	op    string
	errno unix.Errno
	calls *int
}

func (s scarceFS) fail(path string) error {
	*s.calls++
	if *s.calls%2 == 0 {
		return nil
	}
	return &fs.PathError{Op: s.op, Path: path, Err: s.errno}
}

func (s scarceFS) OpenFile(path string, flag int, perm fs.FileMode) (File, error) {
	err := s.fail(path)
	if err == nil {
		return s.FS.OpenFile(path, flag, perm)
	}
	if s.errno == unix.ENOMEM && flag&os.O_EXCL != 0 { // memory may end after the creation
		_ = os.WriteFile(path, nil, perm)
	}
	return nil, err
}

func (s scarceFS) ReadDir(path string) ([]string, error) {
	if err := s.fail(path); err != nil {
		return nil, err
	}
	return s.FS.ReadDir(path)
}

func (s scarceFS) SyncDir(path string) error {
	if err := s.fail(path); err != nil {
		return err
	}
	return s.FS.SyncDir(path)
}

func TestShortageIsNoDiskError(t *testing.T) {
	for _, errno := range []unix.Errno{unix.EMFILE, unix.ENFILE, unix.ENOMEM} {
		dir, told := newDir(t), 0
		dir.FS = WithRetry(scarceFS{dir.FS, "open", errno, new(int)}, func(error) { told++ })
		l, _ := mustOpen(t, dir, small)
		atStart := told
		for i := uint64(1); i <= 50; i++ {
			mustAppend(t, l, write(raft.HardState{Term: 1}, entries(i, i, 1)...))
		}
		mustClose(t, l)
		if told == atStart {
			t.Errorf("%v: no file was opened for the entries", errno)
		}
		l, rec := mustOpen(t, dir, small)
		wantState(t, rec, raft.HardState{Term: 1}, entries(1, 50, 1))
		mustClose(t, l)
	}
}

// After a failed fsync, a successful one proves nothing.
func TestOnlyAShortageAtOpenIsRepeated(t *testing.T) {
	for _, s := range []scarceFS{{OS(), "sync", unix.ENOMEM, new(int)}, {OS(), "open", unix.EIO, new(int)}} {
		if err := WithRetry(s, func(error) {}).SyncDir(t.TempDir()); !errors.Is(err, s.errno) {
			t.Errorf("%s with %v: %v", s.op, s.errno, err)
		}
	}
}
