package valuefile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"testing"

	"redoubt/wal"
)

// readCounter counts the calls of ReadAt.
type readCounter struct {
	wal.FS
	reads int
}

type countedFile struct {
	wal.File
	counter *readCounter
}

func (c *readCounter) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := c.FS.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	return countedFile{f, c}, nil
}

func (f countedFile) ReadAt(b []byte, at int64) (int, error) {
	f.counter.reads++
	return f.File.ReadAt(b, at)
}

// Some of the values are in files that were cleaned, and some are not written yet.
func TestReadManyReadsNeighboursAtOnce(t *testing.T) {
	counter := &readCounter{FS: wal.OS()}
	s := newValuesScene(t, counter)
	s.add(300)
	s.live = s.live[:100]
	s.clean()
	s.add(100)
	s.check(s.Flush())
	s.add(5)
	set := s.Hold()
	defer set.Release()
	counter.reads = 0
	values, err := set.ReadMany(s.live)
	s.check(err)
	for i, e := range s.live {
		if !bytes.Equal(values[i], contentOf(e)) {
			t.Errorf("the value at %+v is %q", e, values[i])
		}
	}
	if counter.reads == 0 || counter.reads > 2*len(set.files) {
		t.Errorf("%d reads of %d files", counter.reads, len(set.files))
	}
}

func TestReadManyRefusesDamage(t *testing.T) {
	for name, damage := range map[string]func(b []byte) []byte{
		"a changed bit": func(b []byte) []byte {
			b[len(b)/2] ^= 1
			return b
		},
		"a short file": func(b []byte) []byte { return b[:len(b)/2] },
	} {
		s := newValuesScene(t, wal.OS())
		s.add(100)
		s.clean()
		set := s.Hold()
		path := s.path(set.files[0].name)
		b, err := os.ReadFile(path)
		s.check(err)
		s.check(os.WriteFile(path, damage(b), 0o600))
		if _, err := set.ReadMany(s.live); !errors.As(err, new(*wal.CorruptError)) {
			t.Errorf("%s: %v", name, err)
		}
		set.Release()
	}
}
