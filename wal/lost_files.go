package wal

import (
	"errors"
	"io/fs"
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
	return l.dir.LostFile(paths...)
}

// LostFile returns the first of the paths whose file no longer exists, or "".
func (d Dir) LostFile(paths ...string) string {
	for _, path := range paths {
		if _, _, err := d.FS.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return path
		}
	}
	return ""
}
