package wal

import (
	"fmt"
	"io"

	"redoubt/raft"
)

// CreateFrom makes d the data directory of id. Its log begins after a state, which write writes. If d
// contains anything besides lost+found, the error is ErrNotEmpty.
func (d Dir) CreateFrom(id Identity, meta raft.SnapshotMeta, write func(io.Writer) error) error {
	if err := d.checkEmpty(""); err != nil {
		return err
	}
	return d.create(id, func() error {
		if err := d.checkEmpty(lockName); err != nil {
			return err
		}
		_, err := d.WriteSnapshot(meta, id.Incarnation, write)
		return err
	})
}

// checkEmpty reports ErrNotEmpty if the directory contains anything besides lost+found and the
// allowed file.
func (d Dir) checkEmpty(allowed string) error {
	names, err := listDir(d.FS, d.Path)
	if err != nil {
		return wrap(err)
	}
	for _, name := range names {
		if name != "lost+found" && name != allowed {
			return fmt.Errorf("%w: %s has %s", ErrNotEmpty, d.Path, name)
		}
	}
	return nil
}
