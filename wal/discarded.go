package wal

import (
	"cmp"
	"errors"
)

const discardedName = "DISCARDED"

// ErrDiscarded means that the value files of the newest snapshot are gone. Only a leader can give the node a state.
var ErrDiscarded = errors.New("wal: this node has deleted its data to make room for newer ones: use another node")

type discarded struct{ UpTo uint64 }

// MarkDiscarded durably notes that the thin snapshots up to an index lose their value files.
func (d Dir) MarkDiscarded(upTo uint64) error {
	return wrap(d.withBallast(func() error { return d.store(discardedName, discarded{upTo}) }))
}

// CheckDiscarded returns the index of the note, or 0. The error is ErrDiscarded if that covers a snapshot.
func (d Dir) CheckDiscarded(snapshot SnapshotFile) (upTo uint64, err error) {
	var note discarded
	if _, err = d.load(discardedName, &note); err == nil && snapshot.IsThin && snapshot.Meta.Index <= note.UpTo {
		err = ErrDiscarded
	}
	return note.UpTo, err
}

// ForgetDiscarded durably removes the note, because it does not cover the newest snapshot.
func (d Dir) ForgetDiscarded() error {
	if err := d.SyncSnapshots(); err != nil {
		return wrap(err)
	}
	return wrap(cmp.Or(d.FS.Remove(d.path(discardedName)), d.FS.SyncDir(d.Path)))
}
