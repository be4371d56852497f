package keyspace

import (
	"bytes"
	"iter"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Text is a string that is too long for a page. It consists of blocks. A write copies at most
// the blocks that it changes, and no single copy is long enough to delay Go's garbage
// collector. A block without data contains zeros, so SETRANGE and SETBIT far after the end need
// little memory.
type Text struct {
	length int
	blocks []block
	sum    uint64 // sum of the hashes of the blocks
	// stale are blocks that have changed since sum was computed. A block may occur twice.
	stale []int
	made  uint64 // generation, as in leaf
	// shared: blocks of this generation or older may also belong to another Text.
	shared uint64
}

// block is a part of a Text. All blocks have blockBytes, except the last one.
type block struct {
	data []byte // nil: zeros
	made uint64
	hash uint64 // 0: not included in Text.sum
}

const blockBytes = 16 << 10

// newText returns a Text with a copy of b.
func newText(g *generations, b []byte) *Text {
	t := &Text{made: g.current}
	t.write(g, 0, b)
	return t
}

// Len returns the length in bytes.
func (t *Text) Len() int { return t.length }

// bytes estimates the memory that Redis would need for the string.
func (t *Text) bytes() int64 { return int64(t.length + t.length/64 + 64) }

// digest returns a hash of the content. It reads only the blocks that have changed.
func (t *Text) digest() uint64 {
	for _, i := range t.stale {
		b := &t.blocks[i]
		if b.hash != 0 || b.data == nil {
			continue
		}
		if bytes.Equal(b.data, zeros[:len(b.data)]) {
			b.data = nil // equal content must have an equal digest
			continue
		}
		b.hash = blockHash(b.data, i)
		t.sum += b.hash
	}
	if len(t.stale) > 0 { // no write if nothing changed: a clone may be reading t
		t.stale = nil
	}
	return t.sum + uint64(t.length)*digestFactor
}

const digestFactor = 0x9e3779b97f4a7c15 // odd, with random-looking bits

// blockHash is never 0. It is a separate function because Go can stop a goroutine only at such a call,
// and not in assembly. Otherwise the garbage collector, and so the heartbeats, would wait for all blocks.
//
//go:noinline
func blockHash(data []byte, i int) uint64 {
	return max(bits.RotateLeft64(xxhash.Sum64(data), 27)*(uint64(i)*digestFactor|1), 1)
}

// Chunks returns the bytes from ≤ i < to, in order, in several slices. The slices are read-only
// and valid until the next change of the Text.
func (t *Text) Chunks(from, to int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for from < to {
			i, at := from/blockBytes, from%blockBytes
			n := min(blockBytes-at, to-from)
			data := t.blocks[i].data
			if data == nil {
				data = zeros[:]
			}
			if !yield(data[at : at+n : at+n]) {
				return
			}
			from += n
		}
	}
}

var zeros [blockBytes]byte

// clone returns a Text with the same content. Both share their blocks; a write copies a block
// first.
func (t *Text) clone(g *generations) *Text {
	t.digest()
	t.shared = g.next()
	return t.copied(g)
}

// writable returns t, or a copy if a clone of the keyspace uses t.
func (t *Text) writable(g *generations) *Text {
	if !g.frozen(t.made) {
		return t
	}
	return t.copied(g)
}

func (t *Text) copied(g *generations) *Text {
	c := *t
	c.blocks, c.stale, c.made = slices.Clone(t.blocks), nil, g.current
	return &c
}

// write writes b at offset at. If necessary the Text grows, with zeros before at.
func (t *Text) write(g *generations, at int, b []byte) {
	t.grow(g, at+len(b))
	for len(b) > 0 {
		n := copy(t.writableBlock(g, at/blockBytes)[at%blockBytes:], b)
		at, b = at+n, b[n:]
	}
}

// grow extends the Text with zeros to at least n bytes.
func (t *Text) grow(g *generations, n int) {
	if n <= t.length {
		return
	}
	if last := len(t.blocks) - 1; last >= 0 && t.blocks[last].data != nil {
		size := min(n-last*blockBytes, blockBytes)
		if b := &t.blocks[last]; cap(b.data) < size || t.isShared(g, b) {
			spare := min(size/4, blockBytes-size) // room for the next APPEND
			b.data, b.made = append(make([]byte, 0, size+spare), b.data...), g.current
		}
		data := t.writableBlock(g, last)
		t.blocks[last].data = data[:size]
		clear(data[len(data):size])
	}
	t.length = n
	if need := (n + blockBytes - 1) / blockBytes; need > len(t.blocks) {
		t.blocks = slices.Grow(t.blocks, need-len(t.blocks))[:need]
	}
}

// isShared reports whether a clone of the keyspace or another Text uses the data of a block.
func (t *Text) isShared(g *generations, b *block) bool { return g.frozen(b.made) || b.made <= t.shared }

// writableBlock returns the data of block i for writing.
func (t *Text) writableBlock(g *generations, i int) []byte {
	b := &t.blocks[i]
	switch {
	case b.data == nil:
		b.data, b.made = make([]byte, min(blockBytes, t.length-i*blockBytes)), g.current
	case t.isShared(g, b):
		b.data, b.made = slices.Clone(b.data), g.current
	}
	t.sum -= b.hash
	b.hash = 0
	if n := len(t.stale); n == 0 || t.stale[n-1] != i {
		t.stale = append(t.stale, i)
	}
	return b.data
}
