package main

import (
	"errors"
	"syscall"

	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/node"
	"redoubt/replica/applier"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// exitCode returns separate codes for a failed disk, a full disk, a refused node and a version that
// does not fit the data.
func exitCode(err error) int {
	if refusal, ok := errors.AsType[*convert.Error](err); ok {
		return refusal.ExitCode
	}
	switch {
	case errors.As(err, new(*wal.CorruptError)):
		return exitDisk
	case errors.Is(err, fsm.ErrLevel), errors.Is(err, fsm.ErrOldLevel), errors.Is(err, wal.ErrNewer),
		errors.Is(err, applier.ErrCommandsInLog), errors.Is(err, node.ErrOldMembers):
		return exitLevel
	case wal.IsFull(err):
		return exitFull
	case errors.Is(err, wal.ErrPoisoned), errors.Is(err, syscall.EIO), errors.Is(err, syscall.EROFS):
		return exitDisk
	case errors.Is(err, wal.ErrIdentity), errors.Is(err, machine.ErrRefused), errors.Is(err, applier.ErrDiverged):
		return exitRefused
	}
	return exitError
}
