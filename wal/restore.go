package wal

import (
	"fmt"
	"io"

	"redoubt/raft"
)

// CreateFrom is CreateWithState for an empty directory. If d contains anything besides lost+found, the
// error is ErrNotEmpty.
func (d Dir) CreateFrom(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) error {
	return d.CreateFromFiles(id, d.stateWriter(id, meta, write))
}

// CreateFromFiles is CreateFrom for a caller that writes the snapshot itself, and the files that this needs.
func (d Dir) CreateFromFiles(id Identity, writeFiles func() error) error {
	names, err := ListDir(d.FS, d.Path)
	if err != nil {
		return wrap(err)
	}
	for _, name := range names {
		if name != "lost+found" {
			return fmt.Errorf("%w: %s has %s", ErrNotEmpty, d.Path, name)
		}
	}
	return d.createWithFiles(id, writeFiles)
}

// CreateWithState is CreateIdentity for a node whose log begins after a state, which write writes. After a
// crash the directory has both the identity and the state, or it is still new.
//
// The identity waits under another name while the snapshot is written. This name tells an unfinished
// directory from one that has lost its identity, and one rename ends that.
func (d Dir) CreateWithState(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) error {
	return d.createWithFiles(id, d.stateWriter(id, meta, write))
}

func (d Dir) stateWriter(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) func() error {
	return func() error {
		_, err := d.WriteSnapshot(meta, id.Incarnation, write)
		return err
	}
}

func (d Dir) createWithFiles(id Identity, writeFiles func() error) error {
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
