package replica

import (
	"fmt"
	"syscall"

	"redoubt/fsm"
	"redoubt/wal"
)

// errDoesNotFit: a snapshot was not begun.
var errDoesNotFit = fmt.Errorf("replica: the snapshot would take the space that the log needs: %w", syscall.ENOSPC)

// RoomForSnapshot returns an error if a snapshot of view does not fit on the disk. If space is
// short, it first deletes the snapshots before the one with the index newest.
func RoomForSnapshot(dir wal.Dir, view *fsm.Store, newest, minFree uint64) error {
	free, err := dir.FreeBytes()
	if err != nil || free >= minFree+2*uint64(view.MemoryBytes()+view.LongEntryBytes()) {
		return err
	}
	if err := dir.RemoveOldSnapshots(newest, 1); err != nil {
		return err
	}
	if free, err = dir.FreeBytes(); err != nil {
		return err
	}
	free += dir.BallastBytes()
	// A small snapshot must be possible on a very full disk, because it frees the log.
	room := int64(free - min(2*closedBytes(minFree), free/2))
	// An estimate that is too high would keep the log forever. So count the bytes.
	return eachPiece(view, func(piece []byte) error {
		room -= int64(len(piece))
		if room < 0 {
			return errDoesNotFit
		}
		return nil
	})
}

// newestSnapshot returns the index of the newest durable snapshot, or 0.
func (n *Node) newestSnapshot() uint64 {
	if f := n.newest.Load(); f != nil {
		return f.index
	}
	return 0
}
