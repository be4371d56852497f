package valuefile

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"

	"redoubt/wal"
)

// A restore and an import keep their values in scratch files while they build a state, see Options.ScratchName.

// Import adds a file with the content of r, which must be checked. The files of a Manifest must come in their order,
// and before any Append.
func (v *Files) Import(id FileID, r io.Reader) error {
	v.writing.Lock()
	defer v.writing.Unlock()
	f := id.file()
	if err := v.create(f); err != nil {
		return wrapValues(err)
	}
	_, err := io.CopyBuffer(&wal.SyncedFile{File: f.file}, r, make([]byte, valueBufferBytes))
	if err == nil {
		err = v.readIndex(f)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	f.hash, f.hasHash, v.next = id.Hash, true, f.end+1
	v.useFiles(append(slices.Clone(v.set.files), f)) // also after an error, so that Close closes it
	return err
}

// MoveTo copies the scratch files into a data directory without value files, and opens them there. It frees each one
// when its copy is durable, so v cannot be read afterwards. progress gets the copied bytes, too.
func (v *Files) MoveTo(d wal.Dir, progress io.Writer) (*Files, error) {
	v.endFile()
	folder := filepath.Join(d.Path, wal.ValuesName)
	if err := cmp.Or(v.Sync(), wal.MakeDir(d.FS, folder)); err != nil {
		return nil, err
	}
	set := v.Hold()
	defer set.Release()
	var moved Manifest
	for _, f := range set.files {
		r := f.id().Checked(io.NewSectionReader(f.file, 0, f.size), v.path(f.name))
		if err := writeNew(d.FS, filepath.Join(folder, f.name), io.TeeReader(r, progress)); err != nil {
			return nil, wrapValues(err)
		}
		if err := f.file.Truncate(0); err != nil {
			return nil, wrapValues(err)
		}
		moved = append(moved, f.id())
	}
	if err := d.FS.SyncDir(folder); err != nil {
		return nil, wrapValues(err)
	}
	files, err := Open(d, Options{})
	if err == nil {
		files.useHashes(moved)
	}
	return files, err
}

// Clear deletes the value files of a directory that the caller has locked, and that has no snapshot.
func Clear(d wal.Dir) error {
	v := &Files{dir: d}
	names, err := wal.ListDir(d.FS, v.folder())
	for i := 0; i < len(names) && err == nil; i++ {
		if newValueFile(names[i], 0) != nil {
			err = d.FS.Remove(v.path(names[i]))
		}
	}
	return wrapValues(err)
}

func writeNew(files wal.FS, path string, r io.Reader) error {
	f, err := files.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, filePerm)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(&wal.SyncedFile{File: f}, r, make([]byte, valueBufferBytes))
	return cmp.Or(err, f.Sync(), f.Close())
}
