package valuefile

import (
	"cmp"
	"errors"

	"redoubt/wal"
)

// Discard deletes the files of the own state, and ends their readers. No thin snapshot up to an index can be loaded or
// received afterwards, also not after a restart.
func (v *Files) Discard(upTo uint64) error {
	if err := v.dir.MarkDiscarded(upTo); err != nil {
		return err
	}
	v.discardedUpTo.Store(upTo)
	defer v.EndReaders()
	return v.RemoveAll()
}

// DiscardedUpTo returns the argument of Discard until a snapshot is loaded, and otherwise 0.
func (v *Files) DiscardedUpTo() uint64 { return v.discardedUpTo.Load() }

// UseNone is for a start without a snapshot. The log has the whole state, so an earlier Discard means nothing.
func (v *Files) UseNone() error {
	if err := v.checkDiscarded(wal.SnapshotFile{}); err != nil {
		return err
	}
	return v.RemoveUnused()
}

// checkDiscarded returns wal.ErrDiscarded if a snapshot cannot be loaded.
func (v *Files) checkDiscarded(snapshot wal.SnapshotFile) error {
	upTo, err := v.dir.CheckDiscarded(snapshot)
	if errors.Is(err, wal.ErrDiscarded) { // an earlier process may have ended before its sync
		v.discardedUpTo.Store(upTo)
		return cmp.Or(wrapValues(v.dir.FS.SyncDir(v.dir.Path)), err)
	}
	if err != nil || upTo == 0 {
		return err
	}
	v.discardedUpTo.Store(0)
	return v.dir.ForgetDiscarded()
}
