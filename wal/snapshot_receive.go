package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"redoubt/raft"
)

// ErrSnapshotOffset: the bytes passed to a SnapshotReceiver do not follow the stored ones, or
// exceed the announced size.
var ErrSnapshotOffset = errors.New("wal: snapshot bytes at the wrong offset")

// SnapshotReceiver stores the file of another node's snapshot. Stored bytes survive a broken
// connection and a restart. It is not safe for concurrent use.
type SnapshotReceiver struct {
	f      File      // nil: the complete snapshot already exists
	lock   io.Closer // of f
	path   string    // of f
	file   SnapshotFile
	offset int64 // of the next byte to receive
	dirty  int64
}

// ReceiveSnapshot begins or continues to receive the snapshot file snapshotID, which has size
// bytes. The sender must continue at offset: the end of the last intact chunk stored here, or
// size if the file is complete.
//
// snapshotID and meta are untrusted input. Only one unfinished snapshot is kept; those with
// other ids are removed. ErrLocked: the same snapshot is being received already. ErrNoSpace:
// the disk has not enough space.
func (d Dir) ReceiveSnapshot(
	snapshotID string, meta raft.SnapshotMeta, size int64,
) (r *SnapshotReceiver, offset int64, err error) {
	return d.receiveSnapshot(snapshotID, meta, size, false)
}

// ReceiveThinSnapshot is ReceiveSnapshot for a thin one. Its value files must be durable before Commit.
func (d Dir) ReceiveThinSnapshot(
	snapshotID string, meta raft.SnapshotMeta, size int64,
) (r *SnapshotReceiver, offset int64, err error) {
	return d.receiveSnapshot(snapshotID, meta, size, true)
}

func (d Dir) receiveSnapshot(
	snapshotID string, meta raft.SnapshotMeta, size int64, isThin bool,
) (r *SnapshotReceiver, offset int64, err error) {
	index, term, _, ok := parseSnapshotID(snapshotID)
	if !ok || index != meta.Index || term != meta.Term || index == 0 {
		return nil, 0, fmt.Errorf("wal: snapshot id %.80q does not match index %d, term %d",
			snapshotID, meta.Index, meta.Term)
	}
	if size < snapshotFixedBytes+4+snapshotTrailerBytes {
		return nil, 0, fmt.Errorf("wal: snapshot of %d bytes", size)
	}
	snaps := d.path(snapshotsName)
	if err := MakeDir(d.FS, snaps); err != nil {
		return nil, 0, wrapSnapshot(err)
	}
	r = &SnapshotReceiver{
		path: filepath.Join(snaps, snapshotID+receivedSuffix),
		file: SnapshotFile{
			Path:   filepath.Join(snaps, snapshotID+snapshotSuffix),
			ID:     snapshotID,
			Meta:   meta,
			Size:   size,
			IsThin: isThin,
			fs:     d.FS,
		},
	}
	if file, err := d.statSnapshot(r.file.Path); err == nil && (file.Size == size || file.IsThin != isThin) {
		r.offset, r.file.IsThin = size, file.IsThin // the other form of this snapshot is as good
		return r, size, nil
	}
	if err := r.openPartial(d); err != nil {
		return nil, 0, err
	}
	return r, r.offset, nil
}

// openPartial opens the file and keeps what an earlier attempt has stored.
func (r *SnapshotReceiver) openPartial(d Dir) (err error) {
	if r.lock, err = d.lock(r.path); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	if r.f, err = d.FS.OpenFile(r.path, os.O_CREATE|os.O_RDWR, filePerm); err != nil {
		return wrapSnapshot(err)
	}
	if err := d.removeReceived(func(id string) bool { return id != r.file.ID }); err != nil {
		return err
	}
	have, _, err := d.FS.Stat(r.path)
	if err != nil {
		return wrapSnapshot(err)
	}
	if err := d.CheckRoom(r.file.ID, max(0, r.file.Size-have)); err != nil { // first, because it reads nothing
		return err
	}
	if r.offset, err = intactPrefix(r.f, r.file, r.path); err != nil {
		return err
	}
	if err := d.CheckRoom(r.file.ID, r.file.Size-r.offset); err != nil {
		return err
	}
	return wrapSnapshot(r.f.Truncate(r.offset))
}

// CheckRoom returns ErrNoSpace if the disk cannot take the missing bytes of a snapshot.
func (d Dir) CheckRoom(snapshotID string, missingBytes int64) error {
	free, err := d.FreeBytes()
	if err == nil && free < uint64(d.RoomForSnapshot(missingBytes)) {
		return fmt.Errorf("%w: snapshot %s needs %d bytes more, %d are free",
			ErrNoSpace, snapshotID, missingBytes, free)
	}
	return err
}

// RoomForSnapshot returns the free space that the missing bytes of a snapshot need. A snapshot replaces the log. So
// for a small snapshot, the size of the log counts as a part of the reserve.
func (d Dir) RoomForSnapshot(missingBytes int64) int64 {
	const leastReserveBytes = 64 << 10
	reserveBytes := int64(d.reserveBytes())
	leastBytes := min(reserveBytes, missingBytes+leastReserveBytes)
	return missingBytes + max(leastBytes, reserveBytes-d.bytesIn(segmentsName))
}

// IsCommitted reports whether the complete snapshot was there before this attempt.
func (r *SnapshotReceiver) IsCommitted() bool { return r.f == nil }

// Stored returns the number of stored bytes, for the only file.
func (r *SnapshotReceiver) Stored() []int64 { return []int64{r.offset} }

// intactPrefix returns how many bytes of the unfinished snapshot are intact.
func intactPrefix(f File, announced SnapshotFile, path string) (int64, error) {
	var damage *CorruptError
	sr, err := ReadSnapshot(f, path)
	if errors.As(err, &damage) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, sr)
	if err != nil && !errors.As(err, &damage) {
		return 0, err
	}
	size := announced.Size
	if sr.offset > size || err == nil && sr.offset != size || sr.header.isThin != announced.IsThin {
		return 0, nil // not the announced file
	}
	return sr.offset, nil
}

// Append stores chunk at offset. The caller has checked the transport's checksum. If the error
// is ErrSnapshotOffset, nothing has changed.
func (r *SnapshotReceiver) Append(chunk []byte, offset int64) error {
	if offset != r.offset || int64(len(chunk)) > r.file.Size-r.offset {
		return fmt.Errorf("%w: %d bytes at %d, stored are %d of %d",
			ErrSnapshotOffset, len(chunk), offset, r.offset, r.file.Size)
	}
	if len(chunk) == 0 {
		return nil
	}
	if _, err := r.f.WriteAt(chunk, offset); err != nil {
		return wrapSnapshot(err)
	}
	r.offset += int64(len(chunk))
	r.dirty += int64(len(chunk))
	if r.dirty >= snapshotSyncBytes {
		r.dirty = 0
		if err := r.f.Sync(); err != nil {
			r.Abort() // for the reason given in Commit
			return wrapSnapshot(err)
		}
	}
	return nil
}

// Commit checks the whole file against its checksums, its id and its meta, and makes it a
// durable snapshot. Errors:
//
//   - *CorruptError: the check failed; the file is removed.
//   - ErrSnapshotOffset: the file is incomplete; it stays.
//   - fs.ErrNotExist: the snapshot existed at the start, but was removed since because of newer
//     ones.
func (r *SnapshotReceiver) Commit() (SnapshotFile, error) {
	if r.offset != r.file.Size {
		return SnapshotFile{}, fmt.Errorf("%w: incomplete, %d of %d bytes are stored",
			ErrSnapshotOffset, r.offset, r.file.Size)
	}
	if r.f == nil {
		return r.file, errors.Join(r.verify(r.file.Path), r.file.syncName())
	}
	var damage *CorruptError
	if err := r.verify(r.path); errors.As(err, &damage) {
		r.Abort()
		return SnapshotFile{}, err
	} else if err != nil {
		return SnapshotFile{}, err
	}
	if err := r.f.Sync(); err != nil {
		// Bytes lost by a failed fsync are not written by the next one.
		r.Abort()
		return SnapshotFile{}, wrapSnapshot(err)
	}
	if err := errors.Join(r.file.publish(r.f, r.path), r.lock.Close()); err != nil {
		return SnapshotFile{}, err
	}
	return r.file, nil
}

func (r *SnapshotReceiver) verify(path string) error {
	sr, err := SnapshotFile{Path: path, fs: r.file.fs}.Open()
	if err != nil {
		return err
	}
	defer sr.Close()
	h := sr.header
	if h.isThin != r.file.IsThin || h.name() != r.file.name() ||
		!bytes.Equal(h.meta.Config.Append(nil), r.file.Meta.Config.Append(nil)) {
		return corrupt(path, 0, "the file contains snapshot %s or another configuration",
			snapshotID(h.meta.Index, h.meta.Term, h.random))
	}
	_, err = io.Copy(io.Discard, sr)
	return err
}

// Close ends the attempt. The stored bytes stay for the next one.
func (r *SnapshotReceiver) Close() error {
	if r.lock == nil {
		return nil
	}
	var err error
	if r.f != nil {
		err = r.f.Close()
	}
	return errors.Join(err, r.lock.Close())
}

// Abort ends the attempt and removes the stored bytes.
func (r *SnapshotReceiver) Abort() {
	if r.f == nil {
		return
	}
	r.file.fs.Remove(r.path) // if this fails, the next attempt truncates the file
	r.Close()
}

// Withdraw makes a received snapshot an unfinished one again, because the node has not installed it. Nothing would
// delete a complete one that is newer than the state. An unfinished one gives way, and still serves a later attempt.
func (f SnapshotFile) Withdraw() error {
	unfinished := strings.TrimSuffix(f.Path, snapshotSuffix) + receivedSuffix
	if err := f.fs.Rename(f.Path, unfinished); err != nil {
		return wrapSnapshot(ignoreMissing(err))
	}
	return f.syncName()
}

// RemoveUnfinishedSnapshots removes what broken transfers have left. It is safe for concurrent use.
func (d Dir) RemoveUnfinishedSnapshots() error {
	return ignoreMissing(d.removeOvertaken(math.MaxUint64))
}

// RemoveUnfinishedAtStart also removes the own snapshots that a crash has ended. No snapshot may be running.
func (d Dir) RemoveUnfinishedAtStart() error {
	return cmp.Or(wrapSnapshot(removeTemps(d.FS, d.path(snapshotsName))), d.RemoveUnfinishedSnapshots())
}

// removeOvertaken removes unfinished snapshots that are not newer than the complete snapshot of
// index newest.
func (d Dir) removeOvertaken(newest uint64) error {
	return d.removeReceived(func(id string) bool {
		index, _, _, _ := parseSnapshotID(id)
		return index <= newest
	})
}

// removeReceived removes unfinished snapshots for which stale is true, except those that are
// being received.
func (d Dir) removeReceived(stale func(id string) bool) error {
	names, err := d.FS.ReadDir(d.path(snapshotsName))
	if err != nil {
		return wrapSnapshot(err)
	}
	for _, name := range names {
		id, received := strings.CutSuffix(name, receivedSuffix)
		if !received || !holdsState(name) || !stale(id) {
			continue
		}
		held, err := d.lock(d.path(snapshotsName, name))
		if errors.Is(err, ErrLocked) {
			continue
		}
		if err == nil {
			err = errors.Join(d.FS.Remove(d.path(snapshotsName, name)), held.Close())
		}
		if ignoreMissing(err) != nil {
			return wrapSnapshot(err)
		}
	}
	return nil
}
