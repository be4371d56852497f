package wal

import (
	"errors"
	"io/fs"
	"slices"
)

// A node goes on with files that are open, also if somebody has deleted them. But its next start needs their names.
// The methods here may also report a file that the node has just deleted itself. So ask twice.

// LostFile returns the path of the identity or of a segment, if it no longer exists; otherwise "". It is safe for
// concurrent use.
func (l *Log) LostFile() string {
	paths := []string{l.dir.path(identityName)}
	l.statsMu.Lock()
	for _, first := range l.firstSeqs {
		paths = append(paths, l.dir.path(segmentsName, segment{first: first}.name()))
	}
	l.statsMu.Unlock()
	return l.dir.firstMissing(paths)
}

// LostFile returns the path of a value file that no longer exists, or "".
func (v *ValueFiles) LostFile() string {
	var paths []string
	v.mu.Lock()
	for _, f := range v.set.files {
		isUnwritten := slices.ContainsFunc(v.pending, func(b *valueBuffer) bool { return b.offset == f.first })
		if !isUnwritten {
			paths = append(paths, v.path(f.name))
		}
	}
	v.mu.Unlock()
	return v.dir.firstMissing(paths)
}

// LostFile returns path if that file no longer exists; otherwise "".
func (d Dir) LostFile(path string) string { return d.firstMissing([]string{path}) }

func (d Dir) firstMissing(paths []string) string {
	for _, path := range paths {
		if _, _, err := d.FS.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}
