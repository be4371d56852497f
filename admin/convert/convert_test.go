package convert

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
)

// These tests use scripts in place of the program. lab/upgrade runs the real one.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func script(t *testing.T, dir, text string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(dir, Name), []byte("#!/bin/sh\n"+text), 0o700))
}

func inPath(t *testing.T, text string) *Converter {
	t.Helper()
	dir := t.TempDir()
	script(t, dir, text)
	t.Setenv("PATH", dir+":/usr/bin:/bin")
	c, err := Find()
	must(t, err)
	return c
}

func TestProgramIsSoughtBesideThisOneAndThenInPath(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := Find(); !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "make converter") {
		t.Errorf("without the program: %v", err)
	}
	must(t, inPath(t, "exit 0").Run(t.Context(), "."))

	self, err := os.Executable()
	must(t, err)
	script(t, filepath.Dir(self), "echo beside; exit 1")
	defer os.Remove(filepath.Join(filepath.Dir(self), Name))
	if err := inPath(t, "exit 0").Run(t.Context(), "."); err == nil || err.Error() != "beside" {
		t.Errorf("with both: %v", err)
	}
}

func TestFailureHasTheMessageAndTheExitCode(t *testing.T) {
	t.Chdir("/")
	t.Setenv("GOMEMLIMIT", "1GiB")
	const echo = `echo "$GOMEMLIMIT $*" >&2; exit 75`
	for _, tt := range []struct {
		script string
		with   Converter
		want   Error
	}{
		{echo, Converter{}, Error{75, "1GiB /-data"}},
		{echo, Converter{IgnoresHashes: true, AllowsLongEntries: true, HeapBytes: 800}, Error{75, "700 --ignore-hashes --allow-long-entries /-data"}},
		{"kill -KILL $$", Converter{}, Error{1, Name + ": signal: killed"}},
	} {
		tt.with.path = inPath(t, tt.script).path
		got, ok := errors.AsType[*Error](tt.with.Run(t.Context(), "-data"))
		if !ok || got.ExitCode != tt.want.ExitCode || !strings.HasSuffix(got.Text, tt.want.Text) {
			t.Errorf("%s: got %#v, want %#v", tt.script, got, tt.want)
		}
	}
}

func TestProgramEndsWithTheContext(t *testing.T) {
	c, dir := inPath(t, `: >"$1/runs"; exec sleep 600`), t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- c.Run(ctx, dir) }()
	await.Until(t, "the program runs", func() bool { return len(filesOf(t, dir)) > 0 })
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = string(content)
		return err
	}))
	return files
}

// directoryWith returns a directory whose log has an entry for each letter: commands, effects, or the rise to level 6.
func directoryWith(t *testing.T, level uint64, letters string) wal.Dir {
	t.Helper()
	store := fsm.New(fsm.Config{})
	store.BeginRound(1, fsm.RoundOptions{})
	kinds := map[rune][]byte{'c': fsm.MaxMemoryEntry(1), 'e': store.EndRound(), '6': fsm.LevelEntry(fsm.LevelEffects)}
	dir, id := wal.Dir{Path: t.TempDir(), FS: wal.OS()}, wal.NewIdentity("n1", fsm.DefaultDatabases)
	must(t, dir.CreateIdentity(id))
	log, _, err := wal.Open(dir, id, wal.Options{NoSync: true, BallastBytes: -1, SegmentBytes: 4096})
	must(t, err)
	for i, letter := range letters {
		e := raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand, Data: kinds[letter]}
		_, err := log.Append([]raft.Write{{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{e}}})
		must(t, err)
	}
	must(t, errors.Join(log.NoteLevel(level), log.Close()))
	return dir
}

func TestIsNeeded(t *testing.T) {
	withSnapshot := directoryWith(t, 6, "cc6ee")
	_, err := withSnapshot.WriteSnapshot(raft.SnapshotMeta{Index: 4, Term: 1}, 1,
		func(w io.Writer) error { return replica.Encode(w, fsm.New(fsm.Config{})) })
	must(t, err)
	for name, tt := range map[string]struct {
		dir  wal.Dir
		want bool
	}{
		"an empty directory":                 {wal.Dir{Path: t.TempDir(), FS: wal.OS()}, false},
		"a log that was never written":       {directoryWith(t, 0, ""), false},
		"a kill at the first write":          {directoryWith(t, 0, "6e"), false},
		"the same with an old release":       {directoryWith(t, 0, "c"), true},
		"a log of this version":              {directoryWith(t, 6, "6ee"), false},
		"a log of 0.3.0":                     {directoryWith(t, 5, "cc"), true},
		"the rise without its snapshot":      {directoryWith(t, 6, "cc6ee"), true},
		"the rise with its snapshot":         {withSnapshot, false},
		"commands behind the first segments": {directoryWith(t, 6, strings.Repeat("6", 300)+"c"), true},
	} {
		before := filesOf(t, tt.dir.Path)
		if got, err := IsNeeded(tt.dir, 0); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
		if !maps.Equal(filesOf(t, tt.dir.Path), before) {
			t.Errorf("%s: the question has changed files", name)
		}
	}
	if _, err := IsNeeded(directoryWith(t, fsm.HighestLevel+1, "e"), 0); !errors.Is(err, wal.ErrNewer) {
		t.Errorf("a log of a later release: %v", err)
	}
}
