package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The note of a discard is an empty file. Its name has the index, so that it needs no block of a full volume.
const discardedPrefix = "DISCARDED-"

// ErrDiscarded means that the value files of the newest snapshot are gone. Only a leader can give the node a state.
var ErrDiscarded = errors.New("wal: this node has deleted its data to make room for newer ones: use another node")

// MarkDiscarded durably notes that the thin snapshots up to an index lose their value files.
func (d Dir) MarkDiscarded(upTo uint64) error {
	path := d.path(fmt.Sprint(discardedPrefix, upTo))
	if err := d.withBallast(func() error { return writeSynced(d.FS, path, nil) }); err != nil {
		return wrap(err)
	}
	return wrap(d.FS.SyncDir(d.Path))
}

// CheckDiscarded returns the highest index of the notes, or 0. The error is ErrDiscarded if that covers a snapshot.
func (d Dir) CheckDiscarded(snapshot SnapshotFile) (upTo uint64, err error) {
	notes, err := d.discardNotes()
	for _, name := range notes {
		upTo = max(upTo, discardedIndex(name))
	}
	if err == nil && upTo > 0 && snapshot.IsThin && snapshot.Meta.Index <= upTo {
		return upTo, ErrDiscarded
	}
	return upTo, wrap(err)
}

// ForgetDiscarded durably removes the notes, because they do not cover the newest snapshot.
func (d Dir) ForgetDiscarded() error {
	notes, err := d.discardNotes()
	if err := cmp.Or(err, d.SyncSnapshots()); err != nil {
		return wrap(err)
	}
	for _, name := range notes {
		if err := d.FS.Remove(d.path(name)); err != nil {
			return wrap(err)
		}
	}
	return wrap(d.FS.SyncDir(d.Path))
}

func (d Dir) discardNotes() (names []string, err error) {
	names, err = ListDir(d.FS, d.Path)
	return slices.DeleteFunc(names, func(name string) bool { return discardedIndex(name) == 0 }), err
}

// discardedIndex returns 0 if a name is not that of a note.
func discardedIndex(name string) uint64 {
	digits, isNote := strings.CutPrefix(name, discardedPrefix)
	index, err := strconv.ParseUint(digits, 10, 64)
	if !isNote || err != nil {
		return 0
	}
	return index
}
