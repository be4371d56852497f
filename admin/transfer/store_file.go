package transfer

import (
	"cmp"
	"io"
	"iter"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
)

// FileOf returns the data of a store as an RDB file. The store must not change before Close.
func FileOf(store *fsm.Store) io.ReadCloser {
	f := &storeFile{}
	f.next, f.stop = iter.Pull(func(yield func([]byte) bool) {
		f.err = store.WriteRDB(fsm.RDBOptions{Dialect: rdb.Redis86}, func(piece []byte) error {
			if !yield(piece) {
				return io.ErrClosedPipe
			}
			return nil
		})
	})
	return f
}

// storeFile writes each piece of the file only when it is read.
type storeFile struct {
	next func() ([]byte, bool)
	stop func()
	rest []byte // of the current piece
	err  error  // of WriteRDB
}

func (f *storeFile) Read(b []byte) (int, error) {
	for ok := true; len(f.rest) == 0; {
		if f.rest, ok = f.next(); !ok {
			return 0, cmp.Or(f.err, io.EOF)
		}
	}
	n := copy(b, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

func (f *storeFile) Close() error {
	f.stop()
	return nil
}
