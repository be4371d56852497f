package chaos

import (
	"io/fs"
	"path/filepath"
	"time"

	"redoubt/wal"
)

const slowRead = 10 * time.Millisecond

// slowDisk is the system's file system, but values are read slowly during DiskSlow.
type slowDisk struct {
	wal.FS
	dataDir string
}

// NewSlowDisk returns a disk with only one fault: the slow reads of DiskSlow. Unlike Disk, it keeps no written bytes
// in the process. A node does not count those bytes, so they could pass the limit of its cgroup.
func NewSlowDisk(dataDir string) wal.FS { return slowDisk{wal.OS(), dataDir} }

// OpenFile implements wal.FS.
func (d slowDisk) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := d.FS.OpenFile(path, flag, perm)
	if err != nil || filepath.Base(filepath.Dir(path)) != "values" {
		return f, err
	}
	return slowFile{f, d.dataDir}, nil
}

type slowFile struct {
	wal.File
	dataDir string
}

func (f slowFile) ReadAt(p []byte, offset int64) (int, error) {
	if DiskSlow.isActive(f.dataDir) {
		time.Sleep(slowRead)
	}
	return f.File.ReadAt(p, offset)
}
