package wal

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"redoubt/raft"
)

// BeginRestore marks a directory, so that no node takes it for a new one until CreateFrom has ended. It must be empty
// besides lost+found, or be left from a restore that has not ended. Otherwise the error is ErrNotEmpty.
func (d Dir) BeginRestore() error {
	names, err := ListDir(d.FS, d.Path)
	if err != nil {
		return wrap(err)
	}
	if slices.Contains(names, restoringName) && !slices.Contains(names, identityName) {
		return d.clearRestore()
	}
	for _, name := range names {
		if name != "lost+found" {
			return fmt.Errorf("%w: %s has %s", ErrNotEmpty, d.Path, name)
		}
	}
	if err := MakeDir(d.FS, d.Path); err != nil {
		return wrap(err)
	}
	if err := writeSynced(d.FS, d.path(restoringName), nil); err != nil {
		return wrap(err)
	}
	return wrap(d.FS.SyncDir(d.Path))
}

// CancelRestore takes BeginRestore back, before anything else was written.
func (d Dir) CancelRestore() error { return wrap(d.FS.Remove(d.path(restoringName))) }

// checkNoRestore is for a directory without an identity.
func (d Dir) checkNoRestore() error {
	if _, _, err := d.FS.Stat(d.path(restoringName)); err != nil {
		return wrap(ignoreMissing(err))
	}
	return fmt.Errorf("%w: a restore into %s has not ended: run it again, or empty the directory", ErrIdentity, d.Path)
}

// CreateFrom is BeginRestore and CreateWithFiles for a snapshot with the state that write writes.
func (d Dir) CreateFrom(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) error {
	return d.CreateFromFiles(id, d.stateWriter(id, meta, write))
}

// CreateFromFiles is CreateFrom for a caller that writes the snapshot itself, and the files that this needs.
func (d Dir) CreateFromFiles(id Identity, writeFiles func() error) error {
	if err := d.BeginRestore(); err != nil {
		return err
	}
	if err := d.CreateWithFiles(id, writeFiles); err != nil {
		return err
	}
	return wrap(d.FS.Remove(d.path(restoringName))) // beside an identity it means nothing
}

// clearRestore deletes the files of a restore that has not ended. The next one needs their room.
func (d Dir) clearRestore() error {
	return d.inNewDir(func() error { return wrap(cmp.Or(d.removeValues(), d.removeTemporary())) })
}

// TemporaryPrefix begins the name of a directory that a restore needs only while it runs.
const TemporaryPrefix = ".redoubt-convert-"

func (d Dir) removeTemporary() error {
	names, err := d.FS.ReadDir(d.Path)
	for i := 0; i < len(names) && err == nil; i++ {
		if strings.HasPrefix(names[i], TemporaryPrefix) {
			err = removeTree(d.FS, d.path(names[i]))
		}
	}
	return err
}

func (d Dir) removeValues() error {
	names, err := ListDir(d.FS, d.path(ValuesName))
	for i := 0; i < len(names) && err == nil; i++ {
		err = d.FS.Remove(filepath.Join(d.path(ValuesName), names[i]))
	}
	if err != nil || len(names) == 0 {
		return err
	}
	return d.FS.SyncDir(d.path(ValuesName))
}

func (d Dir) stateWriter(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) func() error {
	return func() error {
		_, err := d.WriteSnapshot(meta, id.Incarnation, write)
		return err
	}
}

// UndoCreation frees the room that an unfinished CreateWithFiles has taken, if there was one. It removes the snapshot,
// and removeFiles must remove the other files.
func (d Dir) UndoCreation(removeFiles func() error) error {
	if _, _, err := d.FS.Stat(d.path(pendingName)); err != nil {
		return wrap(ignoreMissing(err))
	}
	return d.inNewDir(removeFiles)
}

// CreateWithFiles is CreateIdentity for a node whose log begins after a state. writeFiles writes its snapshot, and the
// files that this needs. After a crash the directory has both the identity and the state, or it is still new.
//
// The identity waits under another name while the snapshot is written. This name tells an unfinished
// directory from one that has lost its identity, and one rename ends that.
func (d Dir) CreateWithFiles(id Identity, writeFiles func() error) error {
	return d.create(id, func(id Identity) error {
		sealed, err := Seal(id)
		if err != nil {
			return err
		}
		if err := writeSynced(d.FS, d.path(pendingName), sealed); err != nil {
			return wrap(err)
		}
		if err := d.FS.SyncDir(d.Path); err != nil {
			return wrap(err)
		}
		if err := writeFiles(); err != nil {
			return err
		}
		if err := d.FS.Rename(d.path(pendingName), d.path(identityName)); err != nil {
			return wrap(err)
		}
		return wrap(d.FS.SyncDir(d.Path))
	})
}
