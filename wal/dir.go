package wal

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
	"slices"
	"strings"
)

const (
	dirPerm  fs.FileMode = 0o700
	filePerm fs.FileMode = 0o600
)

// ValuesName is the directory of package valuefile.
const ValuesName = "values"

const valueHashesName = "HASHES"

// Dir is a data directory.
type Dir struct {
	Path string
	FS   FS
	// VolumeBytes is the size of the file system; 0: it is large. On a small one, files and reserves are smaller.
	VolumeBytes int64
}

const (
	// largeVolumeBytes is the size from which files and reserves have their usual sizes.
	largeVolumeBytes = 1280 << 20
	// maxShrinking keeps them from becoming tiny.
	maxShrinking = 64
)

// Scaled returns the size on this volume of something that takes usualBytes on a large one.
func (d Dir) Scaled(usualBytes int64) int64 {
	if d.VolumeBytes == 0 || d.VolumeBytes >= largeVolumeBytes {
		return usualBytes
	}
	return max(usualBytes*d.VolumeBytes/largeVolumeBytes, usualBytes/maxShrinking)
}

// SegmentBytes returns the usual size of a segment of the log.
func (d Dir) SegmentBytes() int64 { return d.Scaled(defaultSegmentBytes) }

// FreeBytes returns how many bytes can still be written to the file system of d.
func (d Dir) FreeBytes() (uint64, error) {
	free, err := d.FS.FreeBytes(d.Path)
	return free, wrap(err)
}

// path returns the path of a file in d.
func (d Dir) path(names ...string) string {
	return filepath.Join(append([]string{d.Path}, names...)...)
}

// WhileLocked calls change unless a node runs in the directory. Then the error is ErrLocked.
func (d Dir) WhileLocked(change func() error) error {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	return errors.Join(change(), held.Close())
}

func (d Dir) lock(path string) (io.Closer, error) {
	held, err := d.FS.Lock(path)
	if err != nil && !errors.Is(err, ErrLocked) {
		return nil, wrap(err)
	}
	return held, err
}

// MakeDir creates the directory and its missing parents and makes them durable.
func MakeDir(f FS, path string) error {
	path = filepath.Clean(path)
	parent := filepath.Dir(path)
	err := f.Mkdir(path, dirPerm)
	if errors.Is(err, fs.ErrNotExist) && parent != path {
		if err := MakeDir(f, parent); err != nil {
			return err
		}
		err = f.Mkdir(path, dirPerm)
	}
	if errors.Is(err, fs.ErrExist) {
		if _, isDir, statErr := f.Stat(path); statErr != nil || isDir {
			return statErr
		}
	}
	if err != nil {
		return err
	}
	return f.SyncDir(parent)
}

// syncParents makes all directories of the path durable, because an earlier attempt may have
// stopped between creating one and syncing its parent. Directories that cannot be synced are
// skipped: this program did not create them. If the data directory itself is one, its first file fails.
func syncParents(f FS, path string) error {
	for path = filepath.Clean(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		if err := f.SyncDir(filepath.Dir(path)); err != nil && !refusesSync(err) {
			return err
		}
	}
	return nil
}

// refusesSync reports whether a directory is not readable, or on a file system without fsync, such as squashfs.
func refusesSync(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EROFS)
}

// ListDir returns the names in a directory, and none if it does not exist.
func ListDir(f FS, path string) ([]string, error) {
	names, err := f.ReadDir(path)
	return names, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// readFile reads a whole file. Nobody may write to it at the same time.
func readFile(f FS, path string) ([]byte, error) {
	size, _, err := f.Stat(path)
	if err != nil {
		return nil, err
	}
	file, err := f.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	b := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	_, err = b.ReadFrom(file)
	return b.Bytes(), err
}

// writeFile replaces a file atomically: after a crash there is either the old file or the new
// one.
func writeFile(f FS, path string, data []byte) error { return writeFileWith(f, path, writing(data)) }

func writing(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

func writeFileWith(f FS, path string, write func(io.Writer) error) error {
	temp := path + tempSuffix
	err := writeSyncedWith(f, temp, write)
	if err == nil {
		err = f.Rename(temp, path)
	}
	if err != nil {
		f.Remove(temp) // report the first error
		return err
	}
	return f.SyncDir(filepath.Dir(path))
}

const tempSuffix = ".tmp"

func writeSynced(f FS, path string, data []byte) error {
	return writeSyncedWith(f, path, writing(data))
}

func writeSyncedWith(f FS, path string, write func(io.Writer) error) error {
	file, err := f.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, filePerm)
	if err != nil {
		return err
	}
	err = write(file)
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// isTemp reports whether this package makes temporary files of this name. The data directory may be the working
// directory of a user, with other files that end in the same way.
func isTemp(name string) bool {
	base, ok := strings.CutSuffix(name, tempSuffix)
	own := []string{
		identityName, highWaterName, runsName, ballastName, ResetUserName, lastStartName, redisRecordName, divergedName,
		accessesName, valueHashesName,
	}
	isSnapshot := IsSnapshotID(strings.TrimSuffix(strings.TrimSuffix(base, snapshotSuffix), deltaSuffix))
	return name == pendingName || ok && (slices.Contains(own, base) || isSnapshot)
}

// holdsState reports whether a name is that of a segment or a snapshot, which may be unfinished.
func holdsState(name string) bool {
	base := strings.TrimSuffix(strings.TrimSuffix(name, tempSuffix), receivedSuffix)
	isSnapshot := IsSnapshotID(strings.TrimSuffix(strings.TrimSuffix(base, snapshotSuffix), deltaSuffix))
	isSegment := len(base) == segmentNameBytes && strings.Trim(base, "0123456789") == ""
	return isSnapshot || isSegment || strings.HasSuffix(name, snapshotSuffix)
}

// removeTemps removes the temporary files of interrupted writes.
func removeTemps(f FS, dir string) error {
	names, err := f.ReadDir(dir)
	if err != nil {
		return err
	}
	removed := false
	for _, name := range names {
		if !isTemp(name) {
			continue
		}
		if err := f.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
		removed = true
	}
	if !removed {
		return nil
	}
	return f.SyncDir(dir)
}
