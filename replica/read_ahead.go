package replica

import (
	"io"
	"sync"
)

// readAheadBuffers is the number of pieces that may wait for their reader.
const readAheadBuffers = 4

// readAhead reads a stream in a goroutine of its own. So other cores wait for the disk, compute checksums and find the
// values in their files, while the keyspace builds its pages.
type readAhead struct {
	full, empty chan []byte
	err         error // valid when full is closed
	piece, rest []byte
}

// newReadAhead reads until r fails or done is closed. Then it tells running.
func newReadAhead(r io.Reader, pieceBytes int, done <-chan struct{}, running *sync.WaitGroup) *readAhead {
	a := &readAhead{full: make(chan []byte, readAheadBuffers), empty: make(chan []byte, readAheadBuffers)}
	for range readAheadBuffers {
		a.empty <- make([]byte, pieceBytes)
	}
	running.Go(func() {
		defer close(a.full)
		for a.err == nil {
			select {
			case <-done:
				a.err = io.ErrClosedPipe
			case piece := <-a.empty:
				a.full <- a.fill(piece, r)
			}
		}
	})
	return a
}

// fill is no io.ReadFull, because that hides whether r has ended too early.
func (a *readAhead) fill(piece []byte, r io.Reader) []byte {
	filled := 0
	for filled < len(piece) && a.err == nil {
		var n int
		n, a.err = r.Read(piece[filled:])
		filled += n
	}
	return piece[:filled]
}

func (a *readAhead) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		if a.piece != nil {
			a.empty <- a.piece
		}
		var isOpen bool
		a.piece, isOpen = <-a.full
		if !isOpen {
			return 0, a.err
		}
		a.rest = a.piece
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}
