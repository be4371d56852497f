package wal

import (
	"errors"
	"math"
	"os"
	"slices"
	"strconv"
)

// Another program can take all inodes of a volume and leave its space. So a Reserve also holds some, as empty files.

// spareInodes covers the segments between two snapshots on a full volume, and the files of a snapshot and a cleaning.
const spareInodes = 32

// inodeCounter is an FS that can run out of inodes.
type inodeCounter interface {
	freeSpace(path string) (bytes, inodes uint64, err error)
}

// freeSpace leaves out what the Reserve holds.
func (r *Reserve) freeSpace() (bytes, inodes uint64, err error) {
	if counter, ok := r.FS.(inodeCounter); ok {
		return counter.freeSpace(r.dir.Path)
	}
	bytes, err = r.FS.FreeBytes(r.dir.Path)
	return bytes, math.MaxUint64, err
}

func (r *Reserve) spareFiles() []string {
	names, _ := r.FS.ReadDir(r.dir.path(inodesName)) // none after an error
	return names
}

// holdInodes creates the spare files that are missing, as far as the volume has inodes.
func (r *Reserve) holdInodes() error {
	names := r.spareFiles()
	if len(names) >= spareInodes || r.creatingFiles > 0 {
		return nil
	}
	if err := r.FS.Mkdir(r.dir.path(inodesName), dirPerm); err != nil && !errors.Is(err, os.ErrExist) {
		return ignoreTransient(wrapReserve(err))
	}
	for i := range spareInodes {
		name := strconv.Itoa(i)
		if slices.Contains(names, name) {
			continue
		}
		f, err := r.FS.OpenFile(r.dir.path(inodesName, name), os.O_CREATE|os.O_WRONLY, filePerm)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return ignoreTransient(wrapReserve(err))
		}
	}
	return nil
}

// withInode calls create once, after it has made an inode free.
func (r *Reserve) withInode(create func() error) error {
	r.mu.Lock()
	r.creatingFiles++
	if _, inodes, err := r.freeSpace(); err == nil && inodes < r.creatingFiles {
		if names := r.spareFiles(); len(names) > 0 {
			_ = r.FS.Remove(r.dir.path(inodesName, names[0])) // create reports the lack
		}
	}
	r.mu.Unlock()
	err := create()
	r.mu.Lock()
	r.creatingFiles--
	r.mu.Unlock()
	return err
}
