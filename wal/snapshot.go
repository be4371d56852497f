package wal

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"redoubt/raft"
)

const (
	snapshotMagic        = "RDBTSNAP"
	snapshotVersion      = 1
	thinSnapshotVersion  = 2
	deltaVersion         = 3
	snapshotFixedBytes   = 40 // header before the configuration
	snapshotTrailerBytes = 32
	chunkHeaderBytes     = 8

	snapshotChunkBytes = 256 << 10 // size of written chunks
	deltaChunkBytes    = 32 << 10  // a load reads all deltas at once
	maxChunkBytes      = 1 << 20   // maximum size that a reader accepts
	maxConfigBytes     = 1 << 20

	// The file is synced in steps, so that the log's next fsync does not wait for a sync of the
	// whole snapshot.
	snapshotSyncBytes = 16 << 20

	snapshotSuffix = ".snap"
	deltaSuffix    = ".delta"
	receivedSuffix = ".recv"
)

// SnapshotFile is a complete snapshot on disk.
type SnapshotFile struct {
	Path string
	ID   string // unique in the cluster; the file name without suffix
	Meta raft.SnapshotMeta
	Size int64 // of the file
	// IsThin: the payload needs the value files, see package valuefile.
	IsThin   bool
	previous uint64 // the index of the snapshot that a delta follows; otherwise 0
	fs       FS
	// Filter, if not nil, gets each opened file, and returns what is read in its place.
	Filter func(RawSnapshot) (RawSnapshot, error)
}

// IsDelta reports whether the file has only the changes since another snapshot, see Chain. A delta is thin.
func (f SnapshotFile) IsDelta() bool { return f.previous > 0 }

func (f SnapshotFile) name() snapshotName {
	name, _ := parseSnapshotName(filepath.Base(f.Path))
	return name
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
	return d.createSnapshot(snapshotHeader{meta: meta, random: random})
}

// CreateThinSnapshot is CreateSnapshot for a payload that needs the value files.
func (d Dir) CreateThinSnapshot(meta raft.SnapshotMeta, random uint64) (*SnapshotWriter, error) {
	return d.createSnapshot(snapshotHeader{meta: meta, random: random, isThin: true})
}

// CreateDelta is CreateThinSnapshot for the changes since the thin snapshot with an id, which may be a delta too.
func (d Dir) CreateDelta(meta raft.SnapshotMeta, previousID string) (*SnapshotWriter, error) {
	previous, _, random, ok := parseSnapshotID(previousID)
	if !ok || previous >= meta.Index {
		panic(fmt.Sprintf("wal: a delta of entry %d after the snapshot %q", meta.Index, previousID))
	}
	return d.createSnapshot(snapshotHeader{meta: meta, random: random, isThin: true, previous: previous})
}

// SyncSnapshots makes the names of the snapshots durable.
func (d Dir) SyncSnapshots() error { return ignoreMissing(d.FS.SyncDir(d.path(snapshotsName))) }

func (d Dir) createSnapshot(h snapshotHeader) (*SnapshotWriter, error) {
	snaps := d.path(snapshotsName)
	if err := MakeDir(d.FS, snaps); err != nil {
		return nil, wrapSnapshot(err)
	}
	path := filepath.Join(snaps, h.name().String())
	f, err := d.FS.OpenFile(path+tempSuffix, os.O_CREATE|os.O_EXCL|os.O_WRONLY, filePerm)
	if err != nil {
		return nil, wrapSnapshot(err)
	}
	w := &SnapshotWriter{f: SyncedFile{File: f}, file: h.file(d.FS, path, 0)}
	if w.SnapshotEncoder, err = encodeSnapshot(&w.f, h); err != nil {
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
		w.file.fs.Remove(w.file.Path + tempSuffix) // after a full disk the node goes on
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

// Abort deletes the unfinished snapshot. It must not be called after Commit. After an error, the file keeps its room
// until the next Open.
func (w *SnapshotWriter) Abort() error {
	w.f.Close()
	if w.SnapshotEncoder != nil && w.err == nil {
		w.err = wrapSnapshot(fs.ErrClosed)
	}
	return wrapSnapshot(ignoreMissing(w.file.fs.Remove(w.file.Path + tempSuffix)))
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
	if own := h.name(); filepath.Base(path) != own.String() {
		return SnapshotFile{}, corrupt(path, 0, "the file holds snapshot %s", own.id())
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
	return h.file(d.FS, path, size), nil
}
