package wal

import (
	"errors"
	"os"
	"path/filepath"
)

// The program redoubt-convert replaces the data of the entries after the newest snapshot, and drops the others.
//
//  1. It writes the new log into wal/converting/. Its frames continue the numbers of the old ones. So the two logs have
//     no name in common, and no frame that RUNS names is ever missing.
//  2. It replaces HIGHWATER. This one rename decides. The file names the new frames, and a level that older versions
//     refuse.
//  3. It deletes the old segments, and moves the new ones to their place. After a crash, Open does that.

const convertingName = "converting"

var errSwitching = errors.New("wal: the conversion of the log was interrupted: run redoubt-convert again")

// converted is the part of HIGHWATER that describes a conversion. It stays for ever.
type converted struct {
	First, Last uint64 // the frames that it has written
	Run         uint64 // Runs.Current at that time
}

// writtenBy returns the frames of a run that has ended, without those of a conversion. With these, an old copy of the
// directory could seem to have the versions that the original has reached since.
func (c converted) writtenBy(run, frames uint64) uint64 {
	if c.First == 0 || c.Run != run {
		return frames
	}
	return frames - (c.Last + 1 - c.First)
}

// LogLevel is what a directory says about its log.
type LogLevel struct {
	Exists      bool
	Level       uint64 // see Log.NoteLevel
	IsConverted bool
	IsSwitching bool // a conversion has decided, and has not put its segments in their place
}

// LogLevel reads one small file, and changes none.
func (d Dir) LogLevel() (l LogLevel, err error) {
	var h highWater
	if l.Exists, err = d.load(highWaterName, &h); err != nil {
		return l, err
	}
	l.Level, l.IsConverted = h.Level, h.Converted.First > 0
	if l.IsConverted {
		l.IsSwitching, err = d.isConverting()
	}
	return l, wrap(err)
}

func (d Dir) converting() Dir {
	d.Path = d.path(segmentsName, convertingName)
	return d
}

func (d Dir) isConverting() (bool, error) {
	_, _, err := d.FS.Stat(d.converting().Path)
	return err == nil, ignoreMissing(err)
}

// finishConversion completes a conversion that has decided, and removes the files of any other. It may be interrupted
// and repeated.
func (d Dir) finishConversion() error {
	if is, err := d.isConverting(); !is {
		return err
	}
	var h highWater
	if _, err := d.load(highWaterName, &h); err != nil {
		return err
	}
	if first := h.Converted.First; first > 0 {
		if err := d.replaceSegments(segment{first: first}.name()); err != nil {
			return err
		}
	}
	if err := removeTree(d.FS, d.converting().Path); err != nil {
		return err
	}
	return d.FS.SyncDir(d.path(segmentsName))
}

func (d Dir) replaceSegments(firstNew string) error {
	from, to := Dir{Path: d.converting().path(segmentsName), FS: d.FS}, Dir{Path: d.path(segmentsName), FS: d.FS}
	if err := d.FS.SyncDir(d.Path); err != nil { // the new HIGHWATER must be durable first
		return err
	}
	names, err := d.FS.ReadDir(to.Path)
	for i := 0; i < len(names) && err == nil; i++ {
		if holdsState(names[i]) && names[i] < firstNew {
			err = d.FS.Remove(to.path(names[i]))
		}
	}
	if err == nil {
		names, err = ListDir(d.FS, from.Path)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		err = move(from, to, names[i])
	}
	if err != nil {
		return err
	}
	return d.FS.SyncDir(to.Path) // also if an earlier process has moved the last one
}

// removeTree removes a file, or a directory with all that it has. It follows no link.
func removeTree(f FS, path string) error {
	if err := f.Remove(path); !errors.Is(err, os.ErrExist) { // a directory that is not empty matches it
		return err
	}
	names, err := f.ReadDir(path)
	for i := 0; i < len(names) && err == nil; i++ {
		err = removeTree(f, filepath.Join(path, names[i]))
	}
	if err != nil {
		return err
	}
	return f.Remove(path)
}
