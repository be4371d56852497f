package wal

import (
	"errors"
	"io/fs"
	"strings"
)

// unfinishedSuffix ends the name of the directory that SetAside fills.
const unfinishedSuffix = ".setting-aside"

// SetAside moves the node's data into a new subdirectory, which is then a data directory itself. d is new afterwards.
// After a crash, FinishSetAside does the rest.
func (d Dir) SetAside(name string) error {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	defer held.Close()
	if err := makeDir(d.FS, d.path(name+unfinishedSuffix)); err != nil {
		return wrap(err)
	}
	return wrap(d.moveDataTo(name))
}

// FinishSetAside continues a SetAside that a crash has interrupted, if there is one.
func (d Dir) FinishSetAside() error {
	names, err := listDir(d.FS, d.Path)
	if err != nil {
		return wrap(err)
	}
	for _, name := range names {
		if name, ok := strings.CutSuffix(name, unfinishedSuffix); ok {
			return d.SetAside(name)
		}
	}
	return nil
}

// moveDataTo begins with the identity. So no version opens a directory that has lost a part of its files.
func (d Dir) moveDataTo(name string) error {
	unfinished := name + unfinishedSuffix
	for _, file := range []string{
		identityName, highWaterName, runsName, ResetUserName,
		segmentsName, snapshotsName, valuesName, tornName, divergedName, ChangesName,
	} {
		err := d.FS.Rename(d.path(file), d.path(unfinished, file))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(d.FS.SyncDir(d.path(unfinished)), d.FS.SyncDir(d.Path)); err != nil {
			return err
		}
	}
	if err := d.FS.Rename(d.path(unfinished), d.path(name)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.Path)
}
