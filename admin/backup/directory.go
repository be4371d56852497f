package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"redoubt/wal"
)

const (
	tempSuffix = ".tmp"
	lockName   = "LOCK"
)

// directory is a Place in a file system.
type directory string

func (d directory) String() string { return string(d) }

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

func (d directory) List(context.Context) (map[string]int64, error) {
	files, err := os.ReadDir(string(d))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sizes := map[string]int64{}
	for _, f := range files {
		switch info, err := os.Stat(d.path(f.Name())); {
		case err == nil:
			sizes[f.Name()] = info.Size()
		case !errors.Is(err, fs.ErrNotExist): // a running backup renames and deletes files
			return nil, err
		}
	}
	return sizes, nil
}

// Put writes to a temporary file first.
func (d directory) Put(ctx context.Context, name string, r io.Reader) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil { // somebody may have removed it since Claim
		return err
	}
	temp := d.path(name + tempSuffix)
	f, err := wal.OpenNoLink(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close(), ctx.Err()); err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	if err := os.Rename(temp, d.path(name)); err != nil {
		return err
	}
	return wal.OS().SyncDir(string(d))
}

func (d directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.path(name))
}

func (d directory) ReadAt(_ context.Context, name string, p []byte, offset int64) error {
	f, err := os.Open(d.path(name))
	if err != nil {
		return err
	}
	_, err = f.ReadAt(p, offset)
	return errors.Join(err, f.Close())
}

func (d directory) Remove(_ context.Context, name string) error { return os.Remove(d.path(name)) }

// RemoveUnfinished does nothing, because Put and Claim have done it.
func (d directory) RemoveUnfinished(context.Context) error { return nil }

// Claim creates and locks the directory, and deletes what an interrupted backup has left.
func (d directory) Claim() (io.Closer, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	held, err := wal.OS().Lock(d.path(lockName))
	if errors.Is(err, wal.ErrLocked) {
		return nil, fmt.Errorf("another backup writes to %s", d)
	}
	if err != nil {
		return nil, err
	}
	files, err := os.ReadDir(string(d))
	for _, f := range files {
		if name, isTemp := strings.CutSuffix(f.Name(), tempSuffix); isTemp && isOwn(name) {
			err = errors.Join(err, os.Remove(d.path(f.Name())))
		}
	}
	if err != nil {
		return nil, errors.Join(err, held.Close())
	}
	return held, nil
}
