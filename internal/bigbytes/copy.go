package bigbytes

import (
	"io"
	"math"
	"slices"
)

// maxBytes is copied at once. This usually takes well below a millisecond, and a few
// milliseconds if the kernel is slow to provide new memory.
const maxBytes = 256 << 10

// IsLong reports whether b is longer than one piece. Then it is worth some work to avoid a copy.
func IsLong(b []byte) bool { return len(b) > maxBytes }

// Copy is like the built-in copy. If the slices overlap, dst must begin before src.
func Copy[T []byte | string](dst []byte, src T) int {
	n := min(len(dst), len(src))
	for at := 0; at < n; at += maxBytes {
		end := min(at+maxBytes, n)
		copyPiece(dst[at:end], src[at:end])
	}
	return n
}

// copyPiece is a separate function because Go can always stop a goroutine at a function call,
// but rarely between two copies in a loop.
//
//go:noinline
func copyPiece[T []byte | string](dst []byte, src T) { copy(dst, src) }

// Append is like the built-in append(dst, src...).
func Append[T []byte | string](dst []byte, src T) []byte {
	if len(src) <= min(cap(dst)-len(dst), maxBytes) {
		return append(dst, src...)
	}
	return appendInPieces(dst, src)
}

func appendInPieces[T []byte | string](dst []byte, src T) []byte {
	at := len(dst)
	dst = Grow(dst, len(src))[:at+len(src)]
	Copy(dst[at:], src)
	return dst
}

// spareBytes is additional room in a long slice, so that short appends after it need no new
// copy.
const spareBytes = 64 << 10

// Grow returns dst with room for n more bytes. If it has to allocate, it reserves more than
// that, so that many small appends cause only a few copies.
func Grow(dst []byte, n int) []byte {
	need := len(dst) + n
	switch {
	case need <= cap(dst):
		return dst
	case need <= maxBytes:
		return slices.Grow(dst, n)
	}
	return WithCapacity(dst, Capacity(dst, need, math.MaxInt))
}

// Capacity returns the next capacity of a long buffer that must take need bytes. It doubles, but it adds at most half
// of leftBytes, which is how much may still follow. So the capacity stays near the limit of the content.
func Capacity(buffer []byte, need, leftBytes int) int {
	return need + max(spareBytes, min(2*cap(buffer)-need, leftBytes/2))
}

// WithCapacity returns a copy of b.
func WithCapacity(b []byte, capacity int) []byte {
	grown := make([]byte, len(b), capacity)
	Copy(grown, b)
	return grown
}

// Read reads so many bytes, into a slice without spare capacity. It reads an eighth before it allocates the whole. So a
// wrong length cannot waste much memory.
func Read(in io.Reader, length uint64) (b []byte, err error) {
	const trustedBytes = 64 << 10
	if length > trustedBytes {
		b, err = Read(in, length/8)
	}
	if err != nil {
		return nil, err
	}
	first := len(b)
	b = WithCapacity(b, int(length))[:length]
	_, err = io.ReadFull(in, b[first:])
	return b, err
}

const maxBlockBytes = 64 << 10

// NextBlock returns block if it has room for n more bytes, and otherwise a new, empty block. It is for a caller that
// keeps slices of what it appends. With append, these slices would keep all earlier copies of a growing buffer.
func NextBlock(block []byte, n int) []byte {
	if len(block)+n <= cap(block) {
		return block
	}
	return make([]byte, 0, max(n, min(2*cap(block), maxBlockBytes)))
}

// NextCapacity returns the next size of a buffer that must reach need bytes, but may have at most limit
// bytes now. If the limit grows by factor with each step, the last step uses all of that factor. So
// the earlier buffers are as small as possible: together about need/(factor-1).
func NextCapacity(need, limit, factor int) int {
	for need > limit {
		need = (need + factor - 1) / factor
	}
	return need
}
