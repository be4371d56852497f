package admin

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"redoubt/raft"
	"redoubt/wal"
)

// openDir returns the data directory at path, if it is one.
func openDir(path string) (wal.Dir, error) {
	files, err := filesOf(path)
	if err != nil {
		return wal.Dir{}, err
	}
	dir := wal.Dir{Path: path, FS: files}
	_, exists, err := dir.LoadIdentity()
	if err == nil && !exists {
		err = fmt.Errorf("%s is not a data directory: it has no file IDENTITY", path)
	}
	return dir, err
}

// survivor is the data directory of a stopped node, with the facts that it contains.
type survivor struct {
	dir         wal.Dir
	id          wal.Identity
	found       wal.Recovered
	config      raft.Configuration
	index, term uint64    // last entry
	commit      uint64    // highest index that is known to be committed
	written     time.Time // time of the last write to the log
}

// inspect accepts a log that has lost its end, see wal.Recovered.LostEnd.
func inspect(path string) (*survivor, error) {
	dir, err := openDir(path)
	if err != nil {
		return nil, err
	}
	s := &survivor{dir: dir}
	if s.id, s.found, err = s.dir.Inspect(); err != nil && s.found.LostEnd == nil {
		if errors.Is(err, wal.ErrLocked) {
			err = fmt.Errorf("%w: stop the node first", err)
		}
		return nil, err
	}
	if s.config, err = s.found.Config(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s.index, s.term = s.found.Last()
	if s.index == 0 {
		return nil, fmt.Errorf("%s: the log of %s is empty, so there is nothing to recover", path, s.id.NodeID)
	}
	s.commit = max(s.found.HardState.Commit, s.found.Snapshot.Index)
	segments, err := os.ReadDir(filepath.Join(path, "wal"))
	if err != nil {
		return nil, err
	}
	for _, file := range segments {
		info, err := file.Info()
		if err != nil {
			return nil, err
		}
		if info.ModTime().After(s.written) {
			s.written = info.ModTime()
		}
	}
	return s, nil
}

// member returns a member of the newest configuration. One that is not there has only its id.
func (s *survivor) member(id raft.NodeID) raft.Member {
	if i := slices.IndexFunc(s.config.Members, func(m raft.Member) bool { return m.ID == id }); i >= 0 {
		return s.config.Members[i]
	}
	return raft.Member{ID: id}
}

// ownedFiles gives all new files the owner of the data directory. Usually root recovers a node that
// later runs as another user.
type ownedFiles struct {
	wal.FS
	uid, gid int
}

// filesOf returns the file system for writing the data directory.
func filesOf(dataDir string) (wal.FS, error) {
	info, err := os.Stat(dataDir)
	if err != nil {
		return nil, err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if os.Geteuid() != 0 || owner.Uid == 0 {
		return wal.OS(), nil
	}
	return ownedFiles{wal.OS(), int(owner.Uid), int(owner.Gid)}, nil
}

// give does not follow links. Otherwise a user could get the ownership of a file of root by a link
// to it.
func (f ownedFiles) give(path string) error { return os.Lchown(path, f.uid, f.gid) }

func (f ownedFiles) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	file, err := f.FS.OpenFile(path, flag, perm)
	if err != nil || flag&os.O_CREATE == 0 {
		return file, err
	}
	if err := f.give(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (f ownedFiles) Mkdir(path string, perm fs.FileMode) error {
	if err := f.FS.Mkdir(path, perm); err != nil {
		return err
	}
	return f.give(path)
}

func (f ownedFiles) Lock(path string) (io.Closer, error) {
	held, err := f.FS.Lock(path)
	if err != nil {
		return nil, err
	}
	if err := f.give(path); err != nil {
		return nil, errors.Join(err, held.Close())
	}
	return held, nil
}
