package valuefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"redoubt/raft"
	"redoubt/wal"
)

// Incoming stores the Outgoing of another node, if its snapshot is thin. Stored bytes survive a broken connection and
// a restart, and stored value files also serve a newer snapshot. It is not safe for concurrent use.
type Incoming struct {
	owner      *Files
	snapshotID string
	snapshot   *wal.SnapshotReceiver
	values     Manifest
	stored     []int64 // the bytes that are here already: of each value file, then of the snapshot
	offset     int64   // their sum

	// The value file that is being written.
	file          wal.File
	hash          *xxhash.Digest
	unsyncedBytes int64
}

// Receive begins or continues a transfer. Only one may run at a time. Arguments and errors are as for
// wal.Dir.ReceiveSnapshot. The caller must call Close.
func (v *Files) Receive(snapshotID string, meta raft.SnapshotMeta, size int64, values Manifest) (*Incoming, error) {
	if upTo := v.DiscardedUpTo(); meta.Index <= upTo {
		return nil, fmt.Errorf("wal: this node needs a snapshot after entry %d", upTo)
	}
	v.staging.Lock()
	defer v.staging.Unlock()
	useful, err := v.keepUseful(values)
	if err != nil {
		return nil, err
	}
	in := &Incoming{owner: v, snapshotID: snapshotID, values: values, stored: make([]int64, len(values)+1)}
	if in.snapshot, in.stored[len(values)], err = v.dir.ReceiveThinSnapshot(snapshotID, meta, size); err != nil {
		return nil, err
	}
	if in.snapshot.IsCommitted() {
		for i, id := range values {
			in.stored[i] = id.Size
		}
	} else {
		err = in.takeOver(useful)
	}
	for _, bytes := range in.stored {
		in.offset += bytes
	}
	if missingBytes := values.Bytes() + size - in.offset; err == nil && missingBytes > 0 {
		err = v.dir.CheckRoom(snapshotID, missingBytes)
	}
	if err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

// keepUseful returns the files of earlier attempts that are among values, and deletes the others.
func (v *Files) keepUseful(values Manifest) (useful stagedFiles, err error) {
	staged, err := v.listStaged()
	if err != nil {
		return nil, err
	}
	var useless []string
	for _, s := range staged {
		isKept := func(other stagedFile) bool { return other.id == s.id }
		switch stage, err := v.dir.SnapshotStage(s.snapshotID); {
		case err != nil:
			return nil, err
		case stage == wal.SnapshotComplete:
		case slices.Contains(values, s.id) && !slices.ContainsFunc(useful, isKept):
			useful = append(useful, s)
		default:
			useless = append(useless, s.name())
		}
	}
	return useful, v.removeNames(useless)
}

// takeOver gives the files of earlier attempts to this snapshot.
func (in *Incoming) takeOver(earlier stagedFiles) error {
	v := in.owner
	if err := cmp.Or(wal.MakeDir(v.dir.FS, v.folder()), v.dir.SyncSnapshots()); err != nil {
		return wrapValues(err)
	}
	for _, s := range earlier {
		from := v.path(s.name())
		s.snapshotID = in.snapshotID
		size, _, err := v.dir.FS.Stat(from)
		if to := v.path(s.name()); err == nil && to != from {
			err = v.dir.FS.Rename(from, to)
		}
		if err != nil {
			return wrapValues(err)
		}
		switch i := slices.Index(in.values, s.id); {
		case s.isPartial:
			in.stored[i] = min(size, s.id.Size-1) // the last byte causes the check
		case size == s.id.Size:
			in.stored[i] = size
		}
	}
	return nil
}

// Stored returns the argument for Outgoing.Missing.
func (in *Incoming) Stored() []int64 { return slices.Clone(in.stored) }

// Append stores the next bytes of Outgoing.Missing. offset is the number of all stored bytes. If the error is
// wal.ErrSnapshotOffset, nothing has changed. A *wal.CorruptError is about a file that Append has deleted.
func (in *Incoming) Append(chunk []byte, offset int64) error {
	if offset != in.offset {
		return fmt.Errorf("%w: %d bytes at %d, stored are %d", wal.ErrSnapshotOffset, len(chunk), offset, in.offset)
	}
	in.offset += int64(len(chunk))
	for i, id := range in.values {
		n := min(int64(len(chunk)), id.Size-in.stored[i])
		if n == 0 {
			continue
		}
		if err := in.appendValues(i, chunk[:n]); err != nil {
			return err
		}
		chunk = chunk[n:]
	}
	ofSnapshot := &in.stored[len(in.values)]
	err := in.snapshot.Append(chunk, *ofSnapshot)
	*ofSnapshot += int64(len(chunk))
	return err
}

func (in *Incoming) path(i int, isPartial bool) string {
	return in.owner.path(stagedFile{in.snapshotID, in.values[i], isPartial}.name())
}

func (in *Incoming) appendValues(i int, b []byte) error {
	if in.file == nil {
		if err := in.openPartial(i); err != nil {
			return wrapValues(err)
		}
	}
	if _, err := in.file.WriteAt(b, in.stored[i]); err != nil {
		return wrapValues(err)
	}
	in.hash.Write(b)
	in.stored[i] += int64(len(b))
	in.unsyncedBytes += int64(len(b))
	isComplete := in.stored[i] == in.values[i].Size
	if !isComplete && in.unsyncedBytes < valueSyncBytes {
		return nil
	}
	in.unsyncedBytes = 0
	files, partial := in.owner.dir.FS, in.path(i, true)
	err := wrapValues(in.file.Datasync())
	if err == nil && isComplete && in.hash.Sum64() != in.values[i].Hash {
		err = wrongHash(partial) // a power cut may have left anything in the bytes of an earlier attempt
	}
	if err != nil { // the next sync would not write what a failed one has lost
		return errors.Join(err, wrapValues(files.Remove(partial)))
	}
	if !isComplete {
		return nil
	}
	if err := in.closeFile(); err != nil {
		return err
	}
	return wrapValues(files.Rename(partial, in.path(i, false)))
}

func (in *Incoming) openPartial(i int) error {
	file, err := in.owner.dir.FS.OpenFile(in.path(i, true), os.O_CREATE|os.O_RDWR, filePerm)
	if err != nil {
		return err
	}
	in.file, in.hash = file, xxhash.New()
	if _, err := io.Copy(in.hash, io.NewSectionReader(file, 0, in.stored[i])); err != nil {
		return err
	}
	return file.Truncate(in.stored[i])
}

func (in *Incoming) closeFile() (err error) {
	if in.file != nil {
		err, in.file = in.file.Close(), nil
	}
	return wrapValues(err)
}

// Commit makes the value files durable, and then the snapshot. Errors are as for wal.SnapshotReceiver.Commit.
func (in *Incoming) Commit() (wal.SnapshotFile, error) {
	if in.offset-in.stored[len(in.values)] < in.values.Bytes() {
		return wal.SnapshotFile{}, fmt.Errorf("%w: the value files are incomplete", wal.ErrSnapshotOffset)
	}
	if !in.snapshot.IsCommitted() {
		if err := in.owner.createMarker(in.snapshotID); err != nil {
			return wal.SnapshotFile{}, wrapValues(err)
		}
	}
	return in.snapshot.Commit()
}

// Close ends the attempt. The stored bytes stay for the next one.
func (in *Incoming) Close() error { return errors.Join(in.closeFile(), in.snapshot.Close()) }
