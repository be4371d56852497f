package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"redoubt/raft"
)

func createWithState(dir Dir, index uint64) error {
	meta := raft.SnapshotMeta{Index: index, Term: 1, Config: testConfig}
	return dir.CreateWithFiles(testIdentity, dir.stateWriter(testIdentity, meta, func(w io.Writer) error {
		_, err := io.WriteString(w, "state")
		return err
	}))
}

// dyingAt returns the directory of a process that ends before its nth operation.
func dyingAt(dir Dir, nth int) Dir {
	return Dir{Path: dir.Path, FS: watchedFS{OS(), func(op, _ string) error {
		nth--
		if nth > 0 {
			return nil
		}
		return unix.EIO
	}}}
}

// The next start finds the whole state, or a new directory. It can give that another state, or none.
func TestCreationWithAStateEndsAtEveryOperation(t *testing.T) {
	for want, again := range map[uint64]func(Dir) error{
		0: func(dir Dir) error { return dir.CreateIdentity(testIdentity) },
		5: func(dir Dir) error { return createWithState(dir, 5) },
	} {
		for nth, isDone := 1, false; !isDone; nth++ {
			dir, want := dataDir(fastDir(t)), want
			isDone = createWithState(dyingAt(dir, nth), 9) == nil
			_, exists, err := dir.LoadIdentity()
			if exists {
				want = 9
			} else if err == nil {
				err = again(dir)
			}
			if err != nil || isDone && !exists {
				t.Fatalf("after operation %d: %v; the identity exists: %t", nth, err, exists)
			}
			l, rec := mustOpen(t, dir, small)
			mustClose(t, l)
			if rec.Snapshot.Index != want {
				t.Errorf("after operation %d: the state has index %d, want %d", nth, rec.Snapshot.Index, want)
			}
		}
	}
}

// No node starts without the data, and the next restore finds no old files.
func TestARestoreEndsAtEveryOperation(t *testing.T) {
	restore := func(dir Dir, index uint64) error {
		meta := raft.SnapshotMeta{Index: index, Term: 1, Config: testConfig}
		return dir.CreateFrom(testIdentity, meta, func(io.Writer) error {
			folder := dir.path(ValuesName)
			return cmp.Or(MakeDir(dir.FS, folder), writeSynced(dir.FS, filepath.Join(folder, fmt.Sprint(index)), nil))
		})
	}
	for nth, isDone := 1, false; !isDone; nth++ {
		dir, want := dataDir(fastDir(t)), uint64(9)
		if err := dir.BeginRestore(); err != nil {
			t.Fatal(err)
		}
		isDone = restore(dyingAt(dir, nth), 9) == nil
		_, exists, startErr := dir.LoadIdentity()
		switch err := restore(dir, 5); {
		case exists && errors.Is(err, ErrNotEmpty):
		case errors.Is(startErr, ErrIdentity) && err == nil:
			want = 5
		default:
			t.Fatalf("after operation %d: the start gives %v, and the next restore %v", nth, startErr, err)
		}
		l, rec := mustOpen(t, dir, small)
		mustClose(t, l)
		if values, _ := ListDir(dir.FS, dir.path(ValuesName)); rec.Snapshot.Index != want || len(values) != 1 {
			t.Errorf("after operation %d: the state has index %d and the values %q", nth, rec.Snapshot.Index, values)
		}
	}
}

func TestCreatedStateIsNeverReplaced(t *testing.T) {
	dir := dataDir(fastDir(t))
	if err := createWithState(dir, 9); err != nil {
		t.Fatal(err)
	}
	if err := createWithState(dir, 5); err == nil {
		t.Error("a directory with an identity has got another state")
	}
	if err := os.Remove(dir.path(identityName)); err != nil {
		t.Fatal(err)
	}
	wantCorrupt(t, createWithState(dir, 5))
}

// The data directory may be the home directory of a user.
func TestFilesOfAUserAreLeftAlone(t *testing.T) {
	dir := dataDir(fastDir(t))
	others := []string{"snap/firefox/profile", "snap/notes", "snap/mail.recv", "wal/notes", "torn/notes"}
	for i := range maxTornFiles {
		others = append(others, fmt.Sprint("torn/notes", i))
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range others {
		must(os.MkdirAll(filepath.Dir(dir.path(name)), dirPerm))
		must(os.WriteFile(dir.path(name), nil, filePerm))
	}
	must(createWithState(dir, 5))
	must(os.Rename(dir.path(identityName), dir.path(pendingName))) // as after a crash
	must(createWithState(dir, 9))
	if names, err := dir.listSnapshots(); len(names) != 1 {
		t.Fatalf("the snapshots are %q: %v", names, err)
	}
	must(dir.removeOvertaken(9))
	must(dir.removeOldTorn())
	for _, name := range others {
		_, err := os.Stat(dir.path(name))
		must(err)
	}
}

func TestRestoreRemovesTheConversionOfAKilledOne(t *testing.T) {
	dir := dataDir(t.TempDir())
	temporary := dir.path(TemporaryPrefix + "1")
	err := errors.Join(dir.BeginRestore(), MakeDir(dir.FS, temporary+"/wal"), dir.BeginRestore())
	if _, _, statErr := dir.FS.Stat(temporary); err != nil || statErr == nil {
		t.Errorf("the second restore fails, or has left %s: %v", temporary, err)
	}
}
