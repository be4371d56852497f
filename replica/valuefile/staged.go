package valuefile

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"redoubt/wal"
)

// The value files of another node have their own space of offsets. So they are staged until their snapshot is loaded.
// The node may never load it, and needs its own files until then.
//
//	values/<snapshot>.<FileID>.part  is being received
//	values/<snapshot>.<FileID>       is checked and durable
//	values/<snapshot>.replace        an empty marker: the files with plain names are not those of this snapshot
//
// All of them are durable before the snapshot gets its name. Its load deletes the old files, then the marker, and then
// renames the staged files. Each step is durable before the next, so the next start can go on from any moment.

const (
	partialSuffix = ".part"
	markerName    = "replace"
)

// stagedFile is one of these files. A marker has no id.
type stagedFile struct {
	snapshotID string
	id         FileID
	isPartial  bool
}

func (s stagedFile) isMarker() bool { return s.id == FileID{} }

func (s stagedFile) name() string {
	switch {
	case s.isMarker():
		return s.snapshotID + "." + markerName
	case s.isPartial:
		return s.snapshotID + "." + s.id.String() + partialSuffix
	}
	return s.snapshotID + "." + s.id.String()
}

func parseStaged(name string) (s stagedFile, ok bool) {
	s.snapshotID, name, _ = strings.Cut(name, ".")
	if !wal.IsSnapshotID(s.snapshotID) {
		return s, false
	}
	if name == markerName {
		return s, true
	}
	name, s.isPartial = strings.CutSuffix(name, partialSuffix)
	s.id, ok = ParseFileID(name)
	return s, ok
}

type stagedFiles []stagedFile

// of returns the marker and the complete files of a snapshot.
func (all stagedFiles) of(snapshotID string) stagedFiles {
	isOther := func(s stagedFile) bool { return s.snapshotID != snapshotID || s.isPartial }
	return slices.DeleteFunc(slices.Clone(all), isOther)
}

func (all stagedFiles) names() (names []string) {
	for _, s := range all {
		names = append(names, s.name())
	}
	return names
}

func (v *Files) listStaged() (staged stagedFiles, err error) {
	names, err := wal.ListDir(v.dir.FS, v.folder())
	for _, name := range names {
		if s, ok := parseStaged(name); ok {
			staged = append(staged, s)
		}
	}
	return staged, wrapValues(err)
}

// StagedBytes returns the size of the value files of other nodes. Files that it cannot read count as 0.
func (v *Files) StagedBytes() (bytes int64) {
	staged, _ := v.listStaged()
	for _, s := range staged {
		size, _, _ := v.dir.FS.Stat(v.path(s.name()))
		bytes += size
	}
	return bytes
}

func (v *Files) createMarker(snapshotID string) error {
	f, err := v.dir.FS.OpenFile(v.path(stagedFile{snapshotID: snapshotID}.name()), os.O_CREATE|os.O_WRONLY, filePerm)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close(), v.dir.FS.SyncDir(v.folder()))
}

// RemoveAbandoned deletes the staged files whose snapshot is gone.
func (v *Files) RemoveAbandoned() error {
	v.staging.Lock()
	defer v.staging.Unlock()
	staged, err := v.listStaged()
	if err != nil {
		return err
	}
	var names []string
	for _, s := range staged {
		stage, err := v.dir.SnapshotStage(s.snapshotID)
		if err != nil {
			return err
		}
		if stage == wal.SnapshotMissing {
			names = append(names, s.name())
		}
	}
	return v.removeNames(names)
}

// Use must be called before a snapshot is loaded. If that is not thin, it deletes all files. If it comes from another
// node, its files replace all others. A Set that is held stays readable. The error may be wal.ErrDiscarded.
func (v *Files) Use(snapshot wal.SnapshotFile) error {
	if err := v.checkDiscarded(snapshot); err != nil {
		return err
	}
	v.staging.Lock()
	defer v.staging.Unlock()
	staged, err := v.listStaged()
	if err != nil {
		return err
	}
	staged = staged.of(snapshot.ID)
	if !snapshot.IsThin { // a transfer of its thin form may have been broken off
		return cmp.Or(v.removeNames(staged.names()), v.RemoveAll())
	}
	if len(staged) == 0 {
		v.noteSnapshot(snapshot, v.Next())
		return v.loadHashes(snapshot.ID)
	}
	if err := v.adopt(staged); err != nil {
		return v.poison(err)
	}
	v.closeRetired()
	v.checkReserve()
	v.noteSnapshot(snapshot, v.Next())
	return v.saveHashes()
}

func (v *Files) adopt(staged stagedFiles) error {
	v.writing.Lock()
	defer v.writing.Unlock()
	if i := slices.IndexFunc(staged, stagedFile.isMarker); i >= 0 {
		if err := v.removePlainNames(); err != nil {
			return err
		}
		if err := v.removeNames([]string{staged[i].name()}); err != nil {
			return err
		}
		staged = slices.Delete(staged, i, i+1)
	}
	if err := v.dir.FS.SyncDir(v.folder()); err != nil { // an earlier process may have ended before its sync
		return err
	}
	var m Manifest
	for _, s := range staged {
		if err := v.dir.FS.Rename(v.path(s.name()), v.path(s.id.Name)); err != nil {
			return err
		}
		m = append(m, s.id)
	}
	if err := cmp.Or(v.dir.FS.SyncDir(v.folder()), v.openFiles()); err != nil {
		return err
	}
	v.useHashes(m)
	return nil
}

func (v *Files) removePlainNames() error {
	names, err := v.dir.FS.ReadDir(v.folder())
	if err != nil {
		return err
	}
	return v.removeNames(slices.DeleteFunc(names, func(name string) bool { return newValueFile(name, 0) == nil }))
}
