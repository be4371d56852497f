package wal

import (
	"errors"
	"io"
	"path/filepath"

	"redoubt/raft"
)

var errUnfinished = errors.New("wal: the directory is already recovered: start the node, which completes the recovery")

// RecoverFrom is Recover for a log whose terms must not survive. The new cluster begins in term 1 with
// a snapshot, which write writes: the state after the last entry.
//
// Here, too, the rename of IDENTITY decides. Until then the snapshot waits in a directory with the name
// of the new cluster. Afterwards Open deletes the old log and moves the snapshot to its place.
func (d Dir) RecoverFrom(
	seen Recovered, clusterID string, config raft.Configuration, write func(io.Writer) error,
) (Identity, error) {
	last, _ := seen.Last()
	meta := raft.SnapshotMeta{Index: last + 1, Term: 1, Config: config}
	if _, err := d.staging(clusterID).WriteSnapshot(meta, 0, write); err != nil {
		return Identity{}, err
	}
	return d.recover(seen, clusterID, Recovery{Config: config})
}

func (d Dir) staging(clusterID string) Dir {
	return Dir{Path: d.path("recover-" + clusterID), FS: d.FS}
}

// stagedSnapshot returns the snapshot of RecoverFrom, if it still waits.
func (d Dir) stagedSnapshot(id Identity) (SnapshotFile, bool, error) {
	if id.Recovery == nil || id.Recovery.Term != 0 {
		return SnapshotFile{}, false, nil
	}
	return d.staging(id.ClusterID).LatestSnapshot()
}

// finishRecovery may be interrupted and repeated, because it moves the snapshot last.
func (d Dir) finishRecovery(id Identity) error {
	file, waits, err := d.stagedSnapshot(id)
	if err != nil || !waits {
		return err
	}
	if err := file.Check(); err != nil {
		return err
	}
	if err := d.FS.SyncDir(d.Path); err != nil { // the new IDENTITY must be durable first
		return err
	}
	if err := d.FS.Remove(d.path(highWaterName)); ignoreMissing(err) != nil {
		return err
	}
	for _, name := range []string{segmentsName, snapshotsName} {
		if err := removeState(d.FS, d.path(name)); err != nil {
			return err
		}
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	if err := d.FS.Rename(file.Path, d.path(snapshotsName, filepath.Base(file.Path))); err != nil {
		return err
	}
	staged := filepath.Dir(file.Path)
	if err := d.FS.SyncDir(d.path(snapshotsName)); err != nil {
		return err
	}
	return errors.Join(d.FS.SyncDir(staged), d.FS.Remove(staged), d.FS.Remove(filepath.Dir(staged)))
}

// removeState durably removes the segments and snapshots of a directory.
func removeState(f FS, dir string) error {
	names, err := f.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !holdsState(name) {
			continue
		}
		if err := f.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return f.SyncDir(dir)
}
