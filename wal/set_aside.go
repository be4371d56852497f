package wal

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// unfinishedSuffix ends the name of the directory that SetAside fills.
const unfinishedSuffix = ".setting-aside"

// ImportName is a file that the user creates, so that the next start takes the data of Redis in place of the node's.
const ImportName = "IMPORT"

// RunsPath returns a file that a node writes about once a second while its log grows.
func (d Dir) RunsPath() string { return d.path(runsName) }

// IsImportWanted reports whether that file exists, and is empty.
func (d Dir) IsImportWanted() bool {
	size, isDir, err := d.FS.Stat(d.path(ImportName))
	return err == nil && !isDir && size == 0
}

// EndWantedImport durably removes that file, if it exists.
func (d Dir) EndWantedImport() error {
	if !d.IsImportWanted() {
		return nil
	}
	return wrap(cmp.Or(d.FS.Remove(d.path(ImportName)), d.FS.SyncDir(d.Path)))
}

// SetAside moves the node's data into a new subdirectory, which is then a data directory itself. d is new afterwards.
// After a crash, FinishSetAside does the rest.
func (d Dir) SetAside(name string) error {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	defer held.Close()
	if err := MakeDir(d.FS, d.path(name+unfinishedSuffix)); err != nil {
		return wrap(err)
	}
	return wrap(d.moveDataTo(name))
}

// FinishSetAside continues a SetAside that a crash has interrupted, if there is one.
func (d Dir) FinishSetAside() error {
	names, err := ListDir(d.FS, d.Path)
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
	to := Dir{Path: d.path(name + unfinishedSuffix), FS: d.FS}
	files := []string{identityName, highWaterName, runsName, ResetUserName, accessesName, valueHashesName}
	notes, err := d.discardNotes()
	if err != nil {
		return err
	}
	for _, file := range slices.Concat(files, notes) {
		if err := move(d, to, file); err != nil {
			return err
		}
	}
	for _, directory := range []string{segmentsName, snapshotsName, ValuesName, tornName, divergedName, ChangesName} {
		from := Dir{Path: d.path(directory), FS: d.FS}
		if err := moveOwnFiles(from, Dir{Path: to.path(directory), FS: d.FS}); err != nil {
			return err
		}
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	if err := d.FS.Rename(to.Path, d.path(name)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.Path)
}

// numberedName matches the beginning of each name that a node uses in its subdirectories.
var numberedName = regexp.MustCompile(`^[0-9a-f]{16}`)

// moveOwnFiles leaves the files of a user alone, because the data directory may be a working directory.
func moveOwnFiles(from, to Dir) error {
	names, err := from.FS.ReadDir(from.Path)
	if err != nil {
		return ignoreMissing(err)
	}
	if err := MakeDir(to.FS, to.Path); err != nil {
		return err
	}
	own := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !numberedName.MatchString(name) })
	for _, name := range own {
		if err := move(from, to, name); err != nil {
			return err
		}
	}
	if len(own) < len(names) {
		return nil
	}
	return from.FS.Remove(from.Path)
}

// move durably moves a file, if it exists.
func move(from, to Dir, name string) error {
	if err := from.FS.Rename(from.path(name), to.path(name)); err != nil {
		return ignoreMissing(err)
	}
	return errors.Join(to.FS.SyncDir(to.Path), from.FS.SyncDir(from.Path))
}
