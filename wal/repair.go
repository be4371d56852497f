package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	maxTornFiles = 8
	maxTornBytes = 4 << 20 // less on a small volume: nothing deletes these files when it is full
)

// repair removes what a crash left in the data directory. The scan has found no other damage
// before.
func (l *Log) repair(s *scan, rec *Recovered) error {
	rec.Clean = s.clean
	snaps := l.dir.path(snapshotsName)
	for _, dir := range []string{s.dir, snaps} {
		if err := l.dir.withBallast(func() error { return MakeDir(l.dir.FS, dir) }); err != nil {
			return err
		}
	}
	for _, dir := range []string{l.dir.Path, s.dir, snaps} {
		if err := removeTemps(l.dir.FS, dir); err != nil {
			return err
		}
	}
	if err := l.dir.removeOvertaken(rec.Snapshot.Index); err != nil {
		return err
	}
	if s.torn != nil {
		rec.TornBytes = int64(len(s.torn.bytes))
		var err error
		if rec.TornFile, err = l.keepTorn(s); err != nil {
			return err
		}
	}
	if s.clean || len(s.segments) == 0 {
		return nil
	}
	return l.repairTail(s)
}

// repairTail cuts off an unfinished frame, and makes sure that the others are on the disk. After a failed fsync, the
// page cache may show frames that the disk does not have. If that is possible, a copy replaces the last segment.
func (l *Log) repairTail(s *scan) error {
	path := filepath.Join(s.dir, s.segments.tail().name())
	s.filled = int64(len(s.tail))
	if s.isSynced { // so a node that has stopped writing because of a full disk needs no room to start
		return truncateSynced(l.dir.FS, path, s.filled)
	}
	return l.dir.withBallast(func() error { return writeFile(l.dir.FS, path, s.tail) })
}

func truncateSynced(f FS, path string, size int64) error {
	file, err := f.OpenFile(path, os.O_WRONLY, filePerm)
	if err != nil {
		return err
	}
	err = file.Truncate(size)
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// keepTorn saves a copy of the torn bytes for inspection. Nothing depends on it, so a
// full disk is not an error.
func (l *Log) keepTorn(s *scan) (string, error) {
	f, dir := l.dir.FS, l.dir.path(tornName)
	path := filepath.Join(dir, fmt.Sprintf("%s-%012d.torn", s.segments.tail().name(), s.torn.offset))
	err := MakeDir(f, dir)
	if err == nil {
		err = writeFile(f, path, s.torn.bytes[:min(int64(len(s.torn.bytes)), l.dir.Scaled(maxTornBytes))])
	}
	if err != nil {
		return "", ignoreFull(err)
	}
	return path, l.dir.removeOldTorn()
}

func (d Dir) removeOldTorn() error {
	names, err := d.FS.ReadDir(d.path(tornName)) // in the order of their frames
	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasSuffix(strings.TrimSuffix(name, tempSuffix), ".torn")
	})
	for i := 0; i+maxTornFiles < len(names); i++ {
		err = errors.Join(err, d.FS.Remove(d.path(tornName, names[i])))
	}
	return err
}
