package keyspace

import (
	"bytes"
	"iter"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Blob is a string that is too long for a page. It consists of blocks. A write copies at most
// the blocks that it changes, and no single copy is long enough to delay Go's garbage
// collector. A block without data contains zeros, so SETRANGE and SETBIT far after the end need
// little memory.
type Blob struct {
	length int
	blocks []block
	sum    uint64 // sum of the hashes of the blocks
	summed int    // the number of these blocks; those with only zeros have no hash
	// stale are blocks that have changed since sum was computed. A block may occur twice.
	stale []int
	made  uint64 // generation, as in leaf
	// shared: blocks of this generation or older may also belong to another Blob.
	shared    uint64
	coldBytes int  // length of the cold blocks
	hasCells  bool // the hash of a block is a sum over small cells, see cells.go
	isNew     bool // no key has had it yet

	steps *steps // for the effects; it may be nil
}

// block is a part of a Blob. All blocks have blockBytes, except the last one.
type block struct {
	data   []byte // nil: the block is cold, or has only zeros
	made   uint64
	hash   uint64 // 0: not included in Blob.sum; a cold block is
	offset uint64 // of its Address if it is cold, and otherwise 0
}

func (b *block) isZeros() bool { return b.data == nil && b.offset == 0 }

func (t *Blob) blockLength(i int) int { return min(blockBytes, t.length-i*blockBytes) }

func (t *Blob) address(i int) Address { return Address{t.blocks[i].offset, t.blockLength(i)} }

// blockData returns the bytes of block i. Zeros are longer than the last block.
func (t *Blob) blockData(d *disk, i int) []byte {
	b := &t.blocks[i]
	if b.data != nil {
		return b.data
	}
	if b.isZeros() {
		return zeros[:]
	}
	return t.checkedBlock(d, i, d.read(t.address(i)))
}

func (t *Blob) checkedBlock(d *disk, i int, data []byte) []byte {
	if t.blockHash(data, i) != t.blocks[i].hash {
		d.damaged(t.address(i))
	}
	return data
}

// grown counts new memory in the account. A Blob of one block counts with its record, see leaf.grownBy.
func (t *Blob) grown(g *generations, bytes int) {
	if t.length > blockBytes {
		g.take(int64(bytes))
	}
}

// thaw brings block i back into memory if it is cold.
func (t *Blob) thaw(g *generations, i int) {
	if b := &t.blocks[i]; b.offset != 0 {
		a := t.address(i)
		b.data, b.made, b.offset = slices.Clone(t.blockData(g.disk, i)), g.current, 0
		t.coldBytes -= a.Length
		t.grown(g, a.Length)
		g.disk.values.Forget(a)
	}
}

const blockBytes = 16 << 10

// newBlob returns a Blob with a copy of b, for a record of a kind.
func newBlob(g *generations, kind Kind, b []byte) *Blob {
	if 0 < len(b) && len(b) <= blockBytes { // the usual one needs two allocations, and no zeros
		t := borrowedBlob(g, kind, slices.Clone(b))
		t.blocks[0].made = g.current
		return t
	}
	t := &Blob{made: g.current, hasCells: kind.IsRegistered()}
	t.grow(g, len(b))
	for i := range t.blocks { // write would fill each block with zeros first
		t.blocks[i] = block{data: slices.Clone(b[i*blockBytes:][:t.blockLength(i)]), made: g.current}
		t.markStale(i)
		t.grown(g, t.blockLength(i))
		t.makeRoom(g)
	}
	return t
}

// borrowedBlob returns a Blob of one block that uses b. Its generation is 0, so a write copies it. It must not be
// stored, because b may be a small part of much memory: see canonical.
func borrowedBlob(g *generations, kind Kind, b []byte) *Blob {
	t := &struct {
		Blob
		block [1]block
		stale [1]int
	}{block: [1]block{{data: b}}}
	t.Blob = Blob{length: len(b), blocks: t.block[:], stale: t.stale[:], made: g.current, hasCells: kind.IsRegistered()}
	return &t.Blob
}

func (t *Blob) isBorrowed() bool {
	return t != nil && len(t.blocks) > 0 && t.blocks[0].made == 0 && t.blocks[0].data != nil
}

// Len returns the length in bytes.
func (t *Blob) Len() int { return t.length }

// bytes estimates the memory that Redis would need for the string.
func (t *Blob) bytes() int64 { return int64(t.length + t.length/64 + 64) }

// digest returns a hash of the content. It reads only the blocks that have changed.
func (t *Blob) digest() uint64 {
	for _, i := range t.stale {
		b := &t.blocks[i]
		if b.hash != 0 || b.data == nil {
			continue
		}
		if bytes.Equal(b.data, zeros[:len(b.data)]) {
			b.data = nil // equal content must have an equal digest
			continue
		}
		b.hash = t.blockHash(b.data, i)
		t.addToSum(b.hash)
	}
	if len(t.stale) > 0 { // no write if nothing changed: a clone may be reading t
		t.stale = nil
	}
	return t.sum + uint64(t.length)*digestFactor
}

func (t *Blob) addToSum(hash uint64) { t.sum, t.summed = t.sum+hash, t.summed+1 }

func (t *Blob) removeFromSum(hash uint64) {
	if hash != 0 {
		t.sum, t.summed = t.sum-hash, t.summed-1
	}
}

// unallocatedBytes returns the part of bytes that only Redis would need: the empty blocks, and the waste of its
// allocator. Call digest first.
func (t *Blob) unallocatedBytes() int64 {
	dataBytes := t.summed * blockBytes
	if last := len(t.blocks) - 1; last >= 0 && !t.blocks[last].isZeros() {
		dataBytes -= blockBytes - t.blockLength(last)
	}
	return max(0, t.bytes()-t.pinnedBytes()-int64(dataBytes))
}

const digestFactor = 0x9e3779b97f4a7c15 // odd, with random-looking bits

// blockHash is never 0. It is a separate function because Go can stop a goroutine only at such a call,
// and not in assembly. Otherwise the garbage collector, and so the heartbeats, would wait for all blocks.
//
//go:noinline
func (t *Blob) blockHash(data []byte, i int) uint64 {
	if t.hasCells {
		return max(sumOfCells(data, i*blockBytes), 1)
	}
	return max(hashAtPosition(data, i), 1)
}

func hashAtPosition(data []byte, i int) uint64 {
	return bits.RotateLeft64(xxhash.Sum64(data), 27) * (uint64(i)*digestFactor | 1)
}

// chunks implements Record.Chunks.
func (t *Blob) chunks(d *disk, from, to int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		ahead := readAhead{disk: d}
		for from < to {
			i, at := from/blockBytes, from%blockBytes
			n := min(blockBytes-at, to-from)
			if !yield(ahead.block(t, i, to)[at : at+n : at+n]) {
				return
			}
			from += n
		}
	}
}

var zeros [blockBytes]byte

// clone returns a Blob with the same content. Both share their blocks; a write copies a block
// first.
func (t *Blob) clone(g *generations) *Blob {
	t.digest()
	t.shared = g.next()
	return t.copied(g)
}

// writable returns t, or a copy if a clone of the keyspace uses t.
func (t *Blob) writable(g *generations) *Blob {
	if !g.frozen(t.made) {
		return t
	}
	return t.copied(g)
}

func (t *Blob) copied(g *generations) *Blob {
	if s := g.disk.space; s.sharesForGood() {
		t.shared = s.next()
	}
	t.grown(g, coldBlockBytes*len(t.blocks))
	c := *t
	c.blocks, c.stale, c.made = slices.Clone(t.blocks), nil, g.current
	return &c
}

// write writes b at offset at. If necessary the Blob grows, with zeros before at.
func (t *Blob) write(g *generations, at int, b []byte) {
	t.grow(g, at+len(b))
	if t.isPatch(at, len(b)) {
		t.patch(g, at, b)
		t.makeRoom(g)
		return
	}
	for len(b) > 0 {
		n := copy(t.writableBlock(g, at/blockBytes)[at%blockBytes:], b)
		at, b = at+n, b[n:]
		t.makeRoom(g)
	}
}

// grow extends the Blob with zeros to at least n bytes.
func (t *Blob) grow(g *generations, n int) {
	if n <= t.length {
		return
	}
	if last := len(t.blocks) - 1; last >= 0 && !t.blocks[last].isZeros() {
		t.thaw(g, last)
		size := min(n-last*blockBytes, blockBytes)
		if b := &t.blocks[last]; cap(b.data) < size || t.isShared(g, b) {
			spare := min(size/4, blockBytes-size) // room for the next APPEND
			b.data, b.made = append(make([]byte, 0, size+spare), b.data...), g.current
		}
		t.markStale(last)
		data := t.blocks[last].data
		t.blocks[last].data = data[:size]
		clear(data[len(data):size])
		t.grown(g, size-len(data))
	}
	t.length = n
	if need := (n + blockBytes - 1) / blockBytes; need > len(t.blocks) {
		old := t.blocks
		t.blocks = fitted(old, need-len(old))[:need]
		if cap(t.blocks) != cap(old) {
			clear(old) // a borrowedBlob contains this array, and would keep its block for ever
		}
	}
}

// isShared reports whether a clone of the keyspace or another Blob uses the data of a block.
func (t *Blob) isShared(g *generations, b *block) bool { return g.frozen(b.made) || b.made <= t.shared }

// writableBlock returns the data of block i for writing.
func (t *Blob) writableBlock(g *generations, i int) []byte {
	b := t.ownBlock(g, i)
	t.markStale(i)
	return b.data
}

// ownBlock returns block i with data that nobody else uses.
func (t *Blob) ownBlock(g *generations, i int) *block {
	t.thaw(g, i)
	b := &t.blocks[i]
	switch {
	case b.data == nil:
		b.data, b.made = make([]byte, t.blockLength(i)), g.current
		t.grown(g, len(b.data))
	case t.isShared(g, b):
		b.data, b.made = slices.Clone(b.data), g.current
		t.grown(g, len(b.data))
	}
	return b
}

func (t *Blob) markStale(i int) {
	t.removeFromSum(t.blocks[i].hash)
	t.blocks[i].hash = 0
	if n := len(t.stale); n == 0 || t.stale[n-1] != i {
		t.stale = append(t.stale, i)
	}
}
