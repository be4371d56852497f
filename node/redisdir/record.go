package redisdir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"redoubt/fsm/rdb"
)

// record is what the node knows about the files of Redis. It is stored as JSON.
type record struct {
	// Replaceable has the fingerprints of the data sets that the node has imported or written.
	Replaceable []string `json:",omitempty"`
	// Kept has those of the data sets that it has only seen.
	Kept []string `json:",omitempty"`
	// Dialect is that of the server that the node has replaced.
	Dialect rdb.Dialect `json:",omitempty"`
	// Version is that of the RDB format which that server has written, or 0.
	Version int `json:",omitempty"`
	// Position is the index of the newest state that the node has imported or written.
	Position uint64
	Stop     *Stop `json:",omitempty"`
}

// Stop describes a clean stop. It is valid until the log is written again.
type Stop struct {
	// HasRDB and HasAOF say which files had all data of the node.
	HasRDB, HasAOF bool
	// Users are those of the node, which no file of Redis has.
	Users []byte
	Frame uint64 // see wal.Dir.ClosedAt; NoteStop sets it
}

// hasHandedOver reports whether a Redis that loads this kind of file gets all data. s may be nil.
func (s *Stop) hasHandedOver(isAOF bool) bool {
	return s != nil && (isAOF && s.HasAOF || !isAOF && s.HasRDB)
}

func firstRecord(sets []dataSet, position uint64) record {
	r := record{Position: position}
	for _, s := range sets {
		if s.IsImported {
			r.Replaceable = append(r.Replaceable, s.fingerprint)
		} else {
			r.Kept = append(r.Kept, s.fingerprint)
		}
		if s.IsChosen {
			r.Dialect, r.Version = s.Dialect, s.Version
		}
	}
	return r
}

// dialect returns what the imported files have shown, or else the one of the image. r may be nil.
func (r *record) dialect(ofImage rdb.Dialect) rdb.Dialect {
	switch {
	case r == nil || r.Dialect == rdb.Redis7 && r.Version == 0:
		return ofImage
	case r.Dialect == rdb.Redis7: // a record of release 0.3.0 tells Redis 8.8 only by its version
		return rdb.DialectOfVersion(r.Version)
	}
	return r.Dialect
}

func (r *record) knows(s dataSet) bool {
	return s.fingerprint == "" || slices.Contains(r.Replaceable, s.fingerprint) || r.keeps(s)
}

func (r *record) keeps(s dataSet) bool {
	return s.fingerprint != "" && slices.Contains(r.Kept, s.fingerprint)
}

// isExport reports whether a client has fetched the file from this node, as redis-cli --rdb does. An older file may
// be a backup that somebody wants to restore.
func (r *record) isExport(s dataSet, history string) bool {
	return !s.IsAOF && s.History != "" && s.History == history && s.Position >= r.Position
}

// of returns the record of a directory that has only these data sets. None of them may be changed.
func (r *record) of(sets []dataSet) record {
	next := record{Dialect: r.Dialect, Version: r.Version, Position: r.Position}
	for _, s := range sets {
		if r.keeps(s) {
			next.Kept = append(next.Kept, s.fingerprint)
		} else {
			next.Replaceable = append(next.Replaceable, s.fingerprint)
		}
	}
	return next
}

// edgeBytes is how much of each end of a file is in its fingerprint. An RDB file begins with its time and ends with
// its checksum, and an AOF only grows. So a start need not read whole files.
const edgeBytes = 64 << 10

// fingerprint returns "" for files without data. Names, times and empty files do not count, because a copy changes
// times, and a Redis that writes nothing still moves its AOF and adds an empty part.
func (d *Dir) fingerprint(names ...string) (fingerprint string, bytes int64) {
	hash := sha256.New()
	for _, name := range names {
		size, err := d.addEdges(hash, d.path(name))
		if err != nil { // a file that the node cannot read must not stop it while it stays the same
			fmt.Fprintln(hash, "unreadable")
		}
		bytes += size
	}
	if bytes == 0 {
		return "", 0
	}
	return fmt.Sprintf("%d:%x", bytes, hash.Sum(nil)[:16]), bytes
}

func (d *Dir) addEdges(hash io.Writer, path string) (size int64, err error) {
	size, _, err = d.config.Own.FS.Stat(path)
	if err != nil {
		return 0, err
	}
	file, err := d.config.Own.FS.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return size, err
	}
	defer file.Close()
	length := min(size, edgeBytes)
	_, headErr := io.Copy(hash, io.NewSectionReader(file, 0, length))
	_, tailErr := io.Copy(hash, io.NewSectionReader(file, size-length, length))
	return size, errors.Join(headErr, tailErr)
}
