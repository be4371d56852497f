package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"redoubt/raft"
)

const (
	snapshotMagic        = "RDBTSNAP"
	snapshotVersion      = 1
	thinSnapshotVersion  = 2
	snapshotFixedBytes   = 40 // header before the configuration
	snapshotTrailerBytes = 32
	chunkHeaderBytes     = 8

	snapshotChunkBytes = 256 << 10 // size of written chunks
	maxChunkBytes      = 1 << 20   // maximum size that a reader accepts
	maxConfigBytes     = 1 << 20

	// The file is synced in steps, so that the log's next fsync does not wait for a sync of the
	// whole snapshot.
	snapshotSyncBytes = 16 << 20

	snapshotSuffix = ".snap"
	receivedSuffix = ".recv"
)

// SnapshotFile is a complete snapshot on disk.
type SnapshotFile struct {
	Path string
	ID   string // unique in the cluster; the file name without suffix
	Meta raft.SnapshotMeta
	Size int64 // of the file
	// IsThin: the payload needs the value files, see package valuefile.
	IsThin bool
	fs     FS
	// Filter, if not nil, gets each opened file, and returns what is read in its place.
	Filter func(RawSnapshot) (RawSnapshot, error)
}

// snapshotID returns the id of a snapshot. Ids sort by index and term, and the random part
// distinguishes snapshots of different nodes.
func snapshotID(index, term, random uint64) string {
	return fmt.Sprintf("%020d-%020d-%016x", index, term, random)
}

func parseSnapshotID(id string) (index, term, random uint64, ok bool) {
	first, rest, _ := strings.Cut(id, "-")
	second, third, _ := strings.Cut(rest, "-")
	index, _ = strconv.ParseUint(first, 10, 64) // after an error, the ids below differ
	term, _ = strconv.ParseUint(second, 10, 64)
	random, _ = strconv.ParseUint(third, 16, 64)
	return index, term, random, id == snapshotID(index, term, random)
}

// SnapshotWriter writes one snapshot under a temporary name. Call Commit or Abort at the end.
// It is not safe for concurrent use.
type SnapshotWriter struct {
	*SnapshotEncoder
	f    SyncedFile
	file SnapshotFile
}

// CreateSnapshot begins a snapshot of meta in the data directory. random distinguishes it from
// other nodes' snapshots of the same index.
func (d Dir) CreateSnapshot(meta raft.SnapshotMeta, random uint64) (*SnapshotWriter, error) {
	return d.createSnapshot(meta, random, snapshotVersion)
}

// CreateThinSnapshot is CreateSnapshot for a payload that needs the value files.
func (d Dir) CreateThinSnapshot(meta raft.SnapshotMeta, random uint64) (*SnapshotWriter, error) {
	return d.createSnapshot(meta, random, thinSnapshotVersion)
}

// SyncSnapshots makes the names of the snapshots durable.
func (d Dir) SyncSnapshots() error { return ignoreMissing(d.FS.SyncDir(d.path(snapshotsName))) }

func (d Dir) createSnapshot(meta raft.SnapshotMeta, random uint64, version uint32) (*SnapshotWriter, error) {
	snaps := d.path(snapshotsName)
	if err := MakeDir(d.FS, snaps); err != nil {
		return nil, wrapSnapshot(err)
	}
	id := snapshotID(meta.Index, meta.Term, random)
	path := filepath.Join(snaps, id+snapshotSuffix)
	f, err := d.FS.OpenFile(path+tempSuffix, os.O_CREATE|os.O_EXCL|os.O_WRONLY, filePerm)
	if err != nil {
		return nil, wrapSnapshot(err)
	}
	w := &SnapshotWriter{f: SyncedFile{File: f}, file: SnapshotFile{Path: path, ID: id, Meta: meta, fs: d.FS}}
	w.file.IsThin = version == thinSnapshotVersion
	if w.SnapshotEncoder, err = encodeSnapshot(&w.f, version, meta, random); err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}

// WriteSnapshot is CreateSnapshot, write and Commit. If write fails, it deletes the unfinished file.
func (d Dir) WriteSnapshot(meta raft.SnapshotMeta, random uint64, write func(io.Writer) error) (SnapshotFile, error) {
	w, err := d.CreateSnapshot(meta, random)
	if err != nil {
		return SnapshotFile{}, err
	}
	if err := write(w); err != nil {
		w.Abort()
		return SnapshotFile{}, err
	}
	return w.Commit()
}

// SyncedFile is a file that is synced from time to time while it is written.
type SyncedFile struct {
	File
	size, dirty int64 // bytes written, and those since the last fsync
}

// Size returns the number of written bytes.
func (f *SyncedFile) Size() int64 { return f.size }

func (f *SyncedFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	f.size += int64(n)
	f.dirty += int64(n)
	if err == nil && f.dirty >= snapshotSyncBytes {
		err = f.Sync()
		f.dirty = 0
	}
	return n, err
}

// Commit makes the snapshot durable and renames it to its final name.
func (w *SnapshotWriter) Commit() (SnapshotFile, error) {
	err := w.End()
	if err == nil {
		err = wrapSnapshot(w.f.Sync())
	}
	if err != nil {
		w.Abort()
		return SnapshotFile{}, err
	}
	w.file.Size = w.f.size
	if err := w.file.publish(w.f.File, w.file.Path+tempSuffix); err != nil {
		return SnapshotFile{}, err
	}
	return w.file, nil
}

// publish closes the file of a snapshot, whose content is durable, and renames it from name to
// its final name.
func (f SnapshotFile) publish(file File, name string) error {
	err := file.Close()
	if err == nil {
		err = f.fs.Rename(name, f.Path)
	}
	if err != nil {
		return wrapSnapshot(err)
	}
	return f.syncName()
}

func (f SnapshotFile) syncName() error { return wrapSnapshot(f.fs.SyncDir(filepath.Dir(f.Path))) }

// Abort deletes the unfinished snapshot. It must not be called after Commit.
func (w *SnapshotWriter) Abort() {
	w.f.Close()
	w.file.fs.Remove(w.file.Path + tempSuffix) // if this fails, the next Open removes the file
	if w.SnapshotEncoder != nil && w.err == nil {
		w.err = wrapSnapshot(fs.ErrClosed)
	}
}

// LatestSnapshot returns the newest snapshot of the data directory. It returns false if there
// is none. It checks header, trailer and size; the chunks are checked when they are read. If
// the newest snapshot is damaged, the result is a *CorruptError, even if an older one is
// intact: the log may no longer have the entries after the older one.
func (d Dir) LatestSnapshot() (SnapshotFile, bool, error) {
	for attempt := 0; ; attempt++ {
		names, err := d.listSnapshots()
		if err != nil || len(names) == 0 {
			return SnapshotFile{}, false, err
		}
		file, err := d.statSnapshot(d.path(snapshotsName, names[len(names)-1]))
		if errors.Is(err, fs.ErrNotExist) && attempt < 10 {
			continue // RemoveOldSnapshots removed it, so there is a newer one
		}
		return file, err == nil, err
	}
}

// Snapshot returns the snapshot with the given last entry. It returns false if there is none.
// It checks the same as LatestSnapshot.
func (d Dir) Snapshot(index, term uint64) (SnapshotFile, bool, error) {
	names, err := d.listSnapshots()
	if err != nil {
		return SnapshotFile{}, false, err
	}
	for _, name := range slices.Backward(names) {
		i, t, _, _ := parseSnapshotID(strings.TrimSuffix(name, snapshotSuffix))
		if i == index && t == term {
			file, err := d.statSnapshot(d.path(snapshotsName, name))
			return file, err == nil, err
		}
	}
	return SnapshotFile{}, false, nil
}

// listSnapshots returns the names of all complete snapshots in ascending order.
func (d Dir) listSnapshots() ([]string, error) {
	files, err := ListDir(d.FS, d.path(snapshotsName))
	if err != nil {
		return nil, wrap(err)
	}
	var names []string
	for _, name := range files {
		id, isSnapshot := strings.CutSuffix(name, snapshotSuffix)
		if !isSnapshot {
			continue
		}
		if _, _, _, ok := parseSnapshotID(id); !ok {
			return nil, corrupt(d.path(snapshotsName, name), 0, "this is not the name of a snapshot")
		}
		names = append(names, name)
	}
	return names, nil
}

// statSnapshot reads header and trailer of a snapshot file.
func (d Dir) statSnapshot(path string) (SnapshotFile, error) {
	f, err := d.FS.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return SnapshotFile{}, wrap(err)
	}
	defer f.Close()
	size, _, err := d.FS.Stat(path)
	if err != nil {
		return SnapshotFile{}, wrap(err)
	}
	h, err := readSnapshotHeader(f, path)
	if err != nil {
		return SnapshotFile{}, err
	}
	id := strings.TrimSuffix(filepath.Base(path), snapshotSuffix)
	if own := snapshotID(h.meta.Index, h.meta.Term, h.random); id != own {
		return SnapshotFile{}, corrupt(path, 0, "the file holds snapshot %s", own)
	}
	at := size - snapshotTrailerBytes
	if at < h.size {
		return SnapshotFile{}, corrupt(path, size, "the file ends before its trailer")
	}
	b := make([]byte, snapshotTrailerBytes)
	if _, err := f.ReadAt(b, at); err != nil {
		return SnapshotFile{}, wrap(err)
	}
	t, reason := decodeSnapshotTrailer(b)
	if reason == "" && t.headerSum != h.sum {
		reason = "the trailer is that of another snapshot"
	}
	if reason == "" && uint64(at-h.size) != t.chunks*chunkHeaderBytes+t.payload {
		reason = fmt.Sprintf("%d bytes of chunks, the trailer counts %d",
			at-h.size, t.chunks*chunkHeaderBytes+t.payload)
	}
	if reason != "" {
		return SnapshotFile{}, corrupt(path, at, "%s", reason)
	}
	return SnapshotFile{Path: path, ID: id, Meta: h.meta, Size: size, IsThin: h.isThin, fs: d.FS}, nil
}

// SnapshotsBytes returns the size of all snapshot files, also of unfinished ones. Files that it cannot read count as 0.
func (d Dir) SnapshotsBytes() (bytes int64) {
	names, _ := d.FS.ReadDir(d.path(snapshotsName))
	for _, name := range names {
		size, _, _ := d.FS.Stat(d.path(snapshotsName, name))
		bytes += size
	}
	return bytes
}

// RemoveOldSnapshots removes the snapshots up to index upTo, except the newest keep of them (at
// least one), and unfinished snapshots that are not being received. Newer ones stay, because
// they may be about to be loaded. A snapshot that is being read stays readable.
// RemoveOldSnapshots is safe for concurrent use.
func (d Dir) RemoveOldSnapshots(upTo uint64, keep int) error {
	names, err := d.listSnapshots()
	if err != nil {
		return err
	}
	if err := d.removeOvertaken(upTo); ignoreMissing(err) != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		index, _, _, _ := parseSnapshotID(strings.TrimSuffix(name, snapshotSuffix))
		return index > upTo
	})
	excess := len(names) - max(keep, 1)
	if excess <= 0 {
		return nil
	}
	for _, name := range names[:excess] {
		if err := d.FS.Remove(d.path(snapshotsName, name)); ignoreMissing(err) != nil {
			return wrap(err)
		}
	}
	return wrap(d.FS.SyncDir(d.path(snapshotsName)))
}
