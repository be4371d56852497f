package rdb

import (
	"errors"
	"fmt"
	"io"
)

// windowBytes is how much of a file is read at once.
const windowBytes = 256 << 10

// window is the part of a file that is in memory. Each read allocates a new slice, so slices that
// were returned earlier do not change.
type window struct {
	file   io.Reader
	b      []byte // has the same end as reader.b
	before uint64 // bytes of the file before b
	sum    uint64 // checksum of those bytes
	mark   int    // refill keeps b[mark:]; -1 = it keeps only unread bytes

	unpackedBytes uint64 // of the compressed strings after mark
}

func newFileReader(file io.Reader, maxTextBytes int) reader {
	return reader{spare: uint64(maxTextBytes), window: &window{file: file, mark: -1}}
}

// at returns the position of the reader in the window.
func (r *reader) at() int { return len(r.window.b) - len(r.b) }

// offset returns the position of the reader in the file.
func (r *reader) offset() uint64 { return r.window.before + uint64(r.at()) }

// refill reads until n bytes are available. It returns false if the file ends before that. Memory
// grows only as bytes arrive, even if n is huge.
func (r *reader) refill(n uint64) bool {
	w := r.window
	if w == nil || r.err != nil {
		return false
	}
	from := r.at()
	if w.mark >= 0 {
		from, w.mark = w.mark, 0
	}
	passed := r.at() - from // bytes that were read and are kept
	w.sum = addToChecksum(w.sum, w.b[:from])
	w.before += uint64(from)
	next := make([]byte, len(w.b)-from, len(w.b)-from+windowBytes)
	copy(next, w.b[from:])
	for uint64(len(next)-passed) < n {
		if len(next) == cap(next) {
			grown := make([]byte, len(next), min(2*uint64(len(next)), uint64(passed)+n+windowBytes))
			copy(grown, next)
			next = grown
		}
		got, err := w.file.Read(next[len(next):cap(next)])
		next = next[:len(next)+got]
		if err != nil && uint64(len(next)-passed) < n {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			w.b, r.b = next, nil
			r.err = fmt.Errorf("after %d bytes: %w", w.before+uint64(len(next)), err)
			return false
		}
	}
	w.b, r.b = next, next[passed:]
	return true
}

// keep makes the window keep all bytes from the current position on, until release.
func (r *reader) keep()    { r.window.mark, r.window.unpackedBytes = r.at(), 0 }
func (r *reader) release() { r.window.mark = -1 }

// kept returns the bytes that were read since keep.
func (r *reader) kept() []byte { return r.window.b[r.window.mark:r.at():r.at()] }

// hasTooMuch reports whether more bytes were read since keep than a payload may have.
func (r *reader) hasTooMuch() bool {
	w := r.window
	return w != nil && w.mark >= 0 && (r.at()-w.mark > MaxPayloadBytes || w.unpackedBytes > maxUnpackedBytes)
}

// canContinue reports whether to skip the next part of a value.
func (r *reader) canContinue() bool { return r.err == nil && !r.hasTooMuch() }

// skip skips n bytes.
func (r *reader) skip(n uint64) {
	for n > 0 && r.canContinue() {
		step := min(n, windowBytes)
		r.take(step)
		n -= step
	}
}
