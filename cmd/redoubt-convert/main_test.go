package main

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// Later releases rely on these lines. Never change one.
func TestCommandLineIsFrozen(t *testing.T) {
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	if err := dir.CreateIdentity(wal.NewIdentity("n1", 16)); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args   []string
		code   int
		output string // its beginning
	}{
		{[]string{dir.Path}, 0, ""},
		{[]string{"--ignore-hashes", dir.Path}, 0, ""},
		{[]string{"--allow-long-entries", "--ignore-hashes", dir.Path}, 0, ""},
		{[]string{t.TempDir()}, 1, "redoubt-convert: "},
		{[]string{dir.Path + "/missing"}, 1, "redoubt-convert: "},
		{nil, 2, "Usage: "},
		{[]string{""}, 2, "Usage: "},
		{[]string{"--help"}, 2, "Usage: "},
		{[]string{dir.Path, dir.Path}, 2, "Usage: "},
	} {
		var out strings.Builder
		code := run(tt.args, &out)
		if code != tt.code || !strings.HasPrefix(out.String(), tt.output) || code == 0 && out.Len() > 0 {
			t.Errorf("%q: code %d and %q, want %d and %q", tt.args, code, &out, tt.code, tt.output)
		}
	}
}

func TestExitCodesAreFrozen(t *testing.T) {
	for err, want := range map[error]int{
		wal.ErrLocked:       1,
		machine.ErrDiverged: 3,
		wal.ErrNewer:        4,
		fsm.ErrOldLevel:     4,
		&wal.CorruptError{}: 74,
		syscall.EIO:         74,
		errors.Join(wal.ErrPoisoned, syscall.ENOSPC): 75,
	} {
		if got := exitCodeOf(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("%v: code %d, want %d", err, got, want)
		}
	}
}
