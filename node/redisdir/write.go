package redisdir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"redoubt/fsm/rdb"
	"redoubt/wal"
)

// Source is the node whose data are written.
type Source interface {
	History() string
	// WriteRDB writes one state that has all confirmed writes, and returns its index.
	WriteRDB(ctx context.Context, d rdb.Dialect, w io.Writer) (position uint64, err error)
	// MakeDiskRoom reports whether the node can spare so many bytes of its disk now. They are negative for a file that
	// frees more than it takes.
	MakeDiskRoom(bytes int64) bool
	// DataBytes is about the size of the file.
	DataBytes() int64
	// SnapshotReserveBytes is how much more of the disk the node needs until its next snapshot has cut the log.
	SnapshotReserveBytes() int64
}

// ErrNoRoom means that a file would take the room that the node needs for itself.
var ErrNoRoom = errors.New("the disk has no room for it: enlarge the volume, or use redoubt export with another disk")

const tempName = "temp-redoubt.rdb"

// WriteRDB replaces the RDB file. After an error the old file is unchanged.
func (d *Dir) WriteRDB(ctx context.Context, from Source) error {
	return d.write(ctx, from, d.config.Files.DBFilename, false)
}

// WriteAOF replaces the AOF by one file that has only a preamble. Every Redis loads this form. Newer ones move it
// into their directory for the AOF.
func (d *Dir) WriteAOF(ctx context.Context, from Source) error {
	return d.write(ctx, from, d.config.Files.AppendFilename, true)
}

// WrittenBytes returns the size of the files of WriteRDB and WriteAOF, and that of an unfinished one.
func (d *Dir) WrittenBytes() (finished, unfinished int64) {
	size := func(name string) int64 {
		bytes, _, _ := d.config.Own.FS.Stat(d.path(name)) // 0 if it is missing
		return bytes
	}
	return size(d.config.Files.DBFilename) + size(d.config.Files.AppendFilename), size(tempName)
}

// AOFBytes returns the size of the AOF that Redis would load, or 0.
func (d *Dir) AOFBytes() int64 {
	if sets := d.dataSets(); len(sets) > 0 && sets[0].IsChosen && sets[0].IsAOF {
		return sets[0].bytes
	}
	return 0
}

// RemoveUnfinished removes the file that a crash has left. The node must hold the lock of its directory.
func (d *Dir) RemoveUnfinished() {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.removeTemp()
}

func (d *Dir) removeTemp() {
	_ = d.config.Own.FS.Remove(d.path(tempName)) // it is usually missing; the next write reports other errors
}

func (d *Dir) write(ctx context.Context, from Source, name string, isAOF bool) (err error) {
	d.writing.Lock()
	defer d.writing.Unlock()
	defer func() {
		if err != nil {
			d.removeTemp()
			err = fmt.Errorf("%s was not written: %w", d.path(name), err)
		}
	}()
	dialect, releasedBytes, err := d.prepare(from.History(), isAOF)
	if err != nil {
		return err
	}
	file, err := d.config.Own.FS.OpenFile(d.path(tempName), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, d.modeOf(name))
	if err != nil {
		return err
	}
	w := &boundedWriter{
		file: file, source: from, releasedBytes: releasedBytes, reserveBytes: from.SnapshotReserveBytes(),
		freedBytes: max(0, releasedBytes-2*from.DataBytes()),
	}
	position, err := from.WriteRDB(ctx, dialect, w)
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return d.install(name, isAOF, from.History(), position)
}

// prepare fails early if the file cannot be installed. releasedBytes are those of the files that it will replace.
func (d *Dir) prepare(history string, isAOF bool) (dialect rdb.Dialect, releasedBytes int64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	sets := d.dataSets()
	if d.record == nil { // the disk was full at the start
		d.record = new(firstRecord(sets, 0))
	}
	for _, s := range sets {
		if s.IsAOF == isAOF && !d.record.keeps(s) {
			releasedBytes += s.bytes
		}
	}
	return d.record.dialect(d.config.Dialect), releasedBytes, d.check(sets, history)
}

// modeOf returns the mode of the old file, or else Redis's. A job for backups may run as another user.
func (d *Dir) modeOf(name string) fs.FileMode {
	if old, err := os.Stat(d.path(name)); err == nil {
		return old.Mode().Perm() | 0o600
	}
	return 0o644
}

// install gives the temporary file its name.
func (d *Dir) install(name string, isAOF bool, history string, position uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	sets := d.dataSets()
	if err := d.check(sets, history); err != nil {
		return err
	}
	var written dataSet
	written.fingerprint, _ = d.fingerprint(tempName)
	both := d.record.of(append(slices.Clone(sets), written))
	both.Position = position
	if err := d.save(both); err != nil {
		return err
	}
	var old []dataSet
	remaining := []dataSet{written}
	for _, s := range sets {
		if s.IsAOF == isAOF {
			old = append(old, s)
		} else {
			remaining = append(remaining, s)
		}
	}
	if err := d.replace(name, old); err != nil {
		return err
	}
	d.warnOfNewerFormat(name)
	return d.save(d.record.of(remaining))
}

// warnOfNewerFormat is for data that the format of the replaced server cannot hold.
func (d *Dir) warnOfNewerFormat(name string) {
	for _, s := range d.Volume().DataSets() {
		if s.Name == name && d.record.Version > 0 && s.Version > d.record.Version {
			d.config.Log.Warn("the server that the node has replaced cannot load this file. To change back, "+
				"remove the expiries of hash fields (HPERSIST), and for Redis 6 also the functions (FUNCTION FLUSH)",
				"event", "save", "file", d.path(name))
		}
	}
}

// replace puts the temporary file in the place of the old data sets. Redis prefers the parts of an AOF to a single
// file. So they go last.
func (d *Dir) replace(name string, old []dataSet) error {
	for _, s := range old {
		if s.Name == name && d.record.keeps(s) {
			if err := d.retire(s); err != nil {
				return err
			}
		}
	}
	if err := d.rename(tempName, name); err != nil {
		return err
	}
	for _, s := range old {
		if s.Name != name {
			if err := d.retire(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// retire takes a data set out of Redis's sight. That takes one step, because its manifest goes first. The directory
// of the parts stays: another Redis may use it too.
func (d *Dir) retire(s dataSet) error {
	files := slices.Compact(append([]string{s.Name}, s.Paths...))
	if !d.record.keeps(s) {
		return d.removeAll(files)
	}
	kept, err := d.freeName(s.Name)
	if err != nil {
		return err
	}
	for _, name := range files {
		if err := d.rename(name, name+strings.TrimPrefix(kept, s.Name)); err != nil {
			return err
		}
	}
	d.config.Log.Warn("files of Redis that the node has not imported are kept under another name: "+
		"delete them when you no longer need them", "event", "save", "kept", d.path(kept))
	return nil
}

func (d *Dir) removeAll(names []string) error {
	for _, name := range names {
		if err := d.config.Own.FS.Remove(d.path(name)); err != nil {
			return err
		}
		if err := d.syncName(name); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) rename(from, to string) error {
	if err := d.config.Own.FS.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return d.syncName(to)
}

func (d *Dir) syncName(name string) error { return d.config.Own.FS.SyncDir(filepath.Dir(d.path(name))) }

// syncBytes keeps each sync short. A long one would delay the syncs of the log.
const syncBytes = 8 << 20

// boundedWriter writes a file as long as the node can spare the room.
type boundedWriter struct {
	file   wal.File
	source Source
	// The file may grow beyond releasedBytes only if the node keeps reserveBytes in the end.
	releasedBytes, reserveBytes int64
	writtenBytes, syncedBytes   int64
	// The file will surely free freedBytes. So a long AOF can be replaced on a volume that it has filled.
	freedBytes int64
}

func (w *boundedWriter) Write(piece []byte) (int, error) {
	neededBytes := int64(len(piece))
	w.writtenBytes += neededBytes
	if w.writtenBytes > w.releasedBytes {
		neededBytes += max(0, w.reserveBytes-w.releasedBytes)
	} else {
		neededBytes -= w.freedBytes
	}
	if !w.source.MakeDiskRoom(neededBytes) {
		return 0, ErrNoRoom
	}
	n, err := w.file.Write(piece)
	if err == nil && w.writtenBytes-w.syncedBytes >= syncBytes {
		w.syncedBytes = w.writtenBytes
		err = w.file.Datasync()
	}
	return n, err
}
