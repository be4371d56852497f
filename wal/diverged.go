package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"redoubt/raft"
)

const (
	divergedName = "diverged"
	// divergedFile has the index and the hash of a state, the cluster's id and its number of databases.
	divergedFile = "%020d-%016x-%32s-%d.snap"
	// maxDiverged limits the files of a node that is started again and again.
	maxDiverged = 3
)

// DivergedState describes a copy of a state that differed from that of another node.
type DivergedState struct {
	Index, Hash uint64
	ClusterID   string
	Databases   int
}

func (s DivergedState) name() string {
	return fmt.Sprintf(divergedFile, s.Index, s.Hash, s.ClusterID, s.Databases)
}

// ParseDiverged reads the name of a file that SaveDiverged has written.
func ParseDiverged(name string) (s DivergedState, ok bool) {
	_, err := fmt.Sscanf(name, divergedFile, &s.Index, &s.Hash, &s.ClusterID, &s.Databases)
	return s, err == nil && name == s.name()
}

// Diverged lists the saved states, the oldest first.
func (d Dir) Diverged() (states []DivergedState, err error) {
	names, err := ListDir(d.FS, d.path(divergedName))
	for _, name := range names {
		if s, ok := ParseDiverged(name); ok {
			states = append(states, s)
		}
	}
	return states, err
}

// SaveDiverged creates a file for an operator, and returns its path. The node never loads it. If there
// are too many, it replaces the newest: the oldest is the nearest to the cause. It is not safe for
// concurrent use.
func (d Dir) SaveDiverged(s DivergedState, write func(io.Writer) error) (string, error) {
	path, temp := d.path(divergedName, s.name()), d.path(divergedName+tempSuffix)
	saved, err := d.Diverged()
	if err != nil || slices.Contains(saved, s) {
		return path, err
	}
	if err := MakeDir(d.FS, d.path(divergedName)); err != nil {
		return "", err
	}
	f, err := d.FS.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, filePerm)
	if err != nil {
		return "", err
	}
	if err = write(&SyncedFile{File: f}); err == nil {
		err = f.Sync()
	}
	if err != nil {
		return "", errors.Join(err, f.Close(), d.FS.Remove(temp))
	}
	err = SnapshotFile{Path: path, fs: d.FS}.publish(f, temp)
	if err == nil && len(saved) >= maxDiverged {
		err = d.FS.Remove(d.path(divergedName, saved[len(saved)-1].name()))
	}
	return path, err
}

// ReplaceState gives a node that is not running a committed state of its cluster, which write writes.
// The node keeps its vote and the entries after the state, as with a snapshot of a leader (rule 4 in
// "Meaning of the records"). After a crash it has the old state or the new one.
func (d Dir) ReplaceState(meta raft.SnapshotMeta, random uint64, write func(io.Writer) error) error {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	defer held.Close()
	old, err := d.listSnapshots()
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(old) {
		if name.index > meta.Index {
			return fmt.Errorf("wal: the state at index %d is too old: %s has a snapshot at index %d",
				meta.Index, d.Path, name.index)
		}
	}
	if err := d.freeReserve(); err != nil {
		return err
	}
	file, err := d.WriteSnapshot(meta, random, write)
	if err != nil {
		return err
	}
	for _, name := range old { // one of them may have the same index
		if err := d.FS.Remove(d.path(snapshotsName, name.String())); err != nil {
			return wrap(err)
		}
	}
	return file.syncName()
}
