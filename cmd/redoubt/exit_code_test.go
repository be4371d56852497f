package main

import (
	"fmt"
	"syscall"
	"testing"

	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/node"
	"redoubt/replica/applier"
	"redoubt/replica/machine"
	"redoubt/wal"
)

func TestExitCodeOfAnError(t *testing.T) {
	for cause, want := range map[error]int{
		&wal.CorruptError{}: exitDisk, wal.ErrPoisoned: exitDisk, syscall.EIO: exitDisk, syscall.EROFS: exitDisk,
		syscall.ENOSPC: exitFull,
		fsm.ErrLevel:   exitLevel, wal.ErrNewer: exitLevel, fsm.ErrOldLevel: exitLevel,
		wal.ErrIdentity: exitRefused, machine.ErrRefused: exitRefused, applier.ErrDiverged: exitRefused,
		convert.ErrMissing: exitLevel, node.ErrOldMembers: exitLevel, &convert.Error{ExitCode: exitFull}: exitFull,
		syscall.ECONNREFUSED: exitError,
	} {
		if got := exitCode(fmt.Errorf("stopped: %w", cause)); got != want {
			t.Errorf("%v: exit code %d, want %d", cause, got, want)
		}
	}
}
