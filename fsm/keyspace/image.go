package keyspace

import (
	"encoding/binary"
	"math"
	"slices"
)

// An image is a Space as a stream of bytes. It contains the pages, in order, as they are in
// memory. Integers of fixed size are little endian; n is an unsigned varint.
//
//	1  database  its number n; the following pages belong to it
//	2  page      the page without free space, records in order; the number of large records n;
//	             for each large record: the length of the key n (0: the key is in the page),
//	             the key, and the Kind. Then for a string: the length n, and for each block
//	             0 for zeros, or 1 and its bytes. For a collection: its pages, then 0.
//	             The byte of the Kind has EncodingListed or EncodingNumeric in bits 3-4.
//	             A registered type has Stream there, imageBlobWithCells or imagePinnedItems
//	3  end       digest 8
//
// An image keeps what is cold in that form:
//
//   - A page may have stubs. Their cold bytes follow its large records, in order.
//   - A block may be 2, its offset 8, its hash 8 and its bytes.
//   - A page of a collection may be 4, the page of a cold leaf, and its cold bytes.
//   - A collection with cold parts has 5 after its pages, then Items.order 8, the pages of its index, and 0.
//     So has a large sorted set.
//
// A thin image leaves the cold bytes out. It can only be read with the same Values. The offsets in any other image
// mean nothing.
const (
	imageItemsEnd = 0
	imageDatabase = 1
	imagePage     = 2
	imageEnd      = 3
	imageColdPage = 4
	imageSums     = 5
)

// The forms of a block.
const (
	imageZeros     = 0
	imageBlock     = 1
	imageColdBlock = 2
)

// imageBlobWithCells is the Kind String with bit 3.
const imageBlobWithCells = 9

// imagePinnedItems is the Kind Stream with bit 3.
const imagePinnedItems = 14

// coldBlockHeadBytes is the size of the offset and the hash.
const coldBlockHeadBytes = 16

// maxReindexedBytes is the largest sorted set whose index a load builds anew. That changes leaves in random order. If
// they do not fit into the memory, each member leaves a page of garbage on the disk.
const maxReindexedBytes = 256 << 10

// Image writes a clone as a stream of bytes, in pieces.
type Image struct {
	space *Space
	// todo is a stack of what remains to be written. A tree on top is replaced by its content.
	todo  []task
	db    int    // the next database to begin
	found totals // of the pages written of the database before it
	ended bool

	isThin  bool
	dirty   *DirtySet // not nil: it is a delta
	letsGo  bool
	omitted []Address
	buffer  []byte // one for all pages, so that they leave no garbage
}

// task is something to write: bytes, cold bytes, a large value, a tree or the changes of one.
type task struct {
	bytes []byte
	cold  Address
	large *large // openLarge replaces it by its parts
	tree  *child
	items bool // the tree is a collection
	dirty *dirtyPlaces
}

// NewImage returns the image of clone, which must not change any more.
func NewImage(clone *Space) *Image { return &Image{space: clone} }

// MakeThin must be called before Next.
func (m *Image) MakeThin() { m.isThin = true }

// LetGo makes the image of a clone free the pages that it has written, if the original no longer has them. Afterwards
// the clone can only be released. LetGo does nothing for a Space that is no clone.
func (m *Image) LetGo() { m.letsGo = m.space.origin != nil }

// Omitted returns the cold bytes that a thin image has left out after the newest piece. It is valid until Next.
func (m *Image) Omitted() []Address { return m.omitted }

// image returns the pages of a collection of which nothing is cold.
func (it *Items) image(s *Space) (b []byte) {
	m := Image{space: s, todo: []task{{bytes: []byte{imageItemsEnd}}, {tree: &it.root, items: true}}, ended: true}
	b, _, _ = m.Next(make([]byte, 0, it.totals.bytes), math.MaxInt32) // only databases and cold bytes can fail
	return b
}

// Next appends the next piece of about maxBytes to dst and reports whether it was the last one.
// It compares the content with the stored totals and returns ErrDamaged if they differ, for
// example after a bit flip in memory. Any other error is a ReadError.
func (m *Image) Next(dst []byte, maxBytes int) (piece []byte, last bool, err error) {
	limit := len(dst) + max(maxBytes, 1)
	m.omitted = m.omitted[:0]
	for len(dst) < limit {
		if len(m.omitted) > 0 && (len(m.todo) == 0 || m.todo[len(m.todo)-1].cold.Offset == 0) {
			break
		}
		if len(m.todo) == 0 {
			if m.ended {
				return dst, true, nil
			}
			if err := m.nextDatabase(); err != nil {
				return dst, false, err
			}
			continue
		}
		p := &m.todo[len(m.todo)-1]
		if p.large != nil {
			m.openLarge()
			continue
		}
		if p.dirty != nil {
			m.openDirty(p.dirty)
			continue
		}
		if p.tree != nil {
			if err := m.open(); err != nil {
				return dst, false, err
			}
			continue
		}
		if p.cold.Offset != 0 {
			if err := m.readCold(p); err != nil {
				return dst, false, err
			}
		}
		n := min(len(p.bytes), limit-len(dst))
		dst = append(dst, p.bytes[:n]...)
		p.bytes = p.bytes[n:]
		if len(p.bytes) == 0 {
			m.pop()
		}
	}
	return dst, false, nil
}

func (m *Image) pop() task {
	last := len(m.todo) - 1
	top := m.todo[last]
	m.todo[last], m.todo = task{}, m.todo[:last]
	return top
}

// readCold gives a task the cold bytes that the image needs. Values has checked them.
func (m *Image) readCold(p *task) (err error) {
	if m.isThin {
		m.omitted = append(m.omitted, p.cold)
	} else if p.bytes, err = m.space.disk.values.Read(p.cold, false); err != nil {
		return ReadError{err}
	}
	p.cold = Address{}
	return nil
}

// nextDatabase compares the pages written of a database with its totals. Then it begins the
// next database, or the end of the image.
func (m *Image) nextDatabase() error {
	if m.db > 0 && m.dirty == nil {
		if m.found.withoutCold() != m.space.databases[m.db-1].totals.withoutCold() {
			return damaged(m.db-1, wrongDigest)
		}
		m.found = totals{}
	}
	if m.db == len(m.space.databases) {
		m.ended = true
		m.todo = append(m.todo, task{bytes: binary.LittleEndian.AppendUint64([]byte{imageEnd}, m.space.Digest())})
		return nil
	}
	root := &m.space.databases[m.db].root
	head := task{bytes: binary.AppendUvarint([]byte{imageDatabase}, uint64(m.db))}
	switch {
	case m.dirty == nil && root.count > 0:
		m.todo = append(m.todo, task{tree: new(*root)}, head)
	case m.dirty != nil && m.dirty.places[m.db] != nil:
		m.todo = append(m.todo, task{dirty: newDirtyPlaces(*root, m.dirty.places[m.db])}, head)
	}
	if m.letsGo {
		*root = child{}
	}
	m.db++
	return nil
}

// open replaces the tree on top of todo by its content.
func (m *Image) open() error {
	p := m.pop()
	if p.tree.node == nil {
		m.page(&p.tree.leaf)
		return m.count(&p.tree.leaf, p.items)
	}
	for i := len(p.tree.node.children) - 1; i >= 0; i-- {
		m.todo = append(m.todo, task{tree: new(p.tree.node.children[i]), items: p.items}) // a copy keeps no sibling
	}
	return nil
}

// openDirty adds the next leaves of a delta. d is on top of todo.
func (m *Image) openDirty(d *dirtyPlaces) {
	leaves := d.nextLeaves()
	if leaves == nil {
		m.pop()
	}
	for _, l := range slices.Backward(leaves) {
		m.todo = append(m.todo, task{tree: &child{leaf: l}})
	}
}

// openLarge replaces the large value on top of todo by its parts. Only one value is open at a time, because the
// values of one leaf may have millions of blocks.
func (m *Image) openLarge() {
	big := m.pop().large
	first := len(m.todo)
	m.large(big)
	slices.Reverse(m.todo[first:])
}

// count adds the records of a leaf to m.found. The digest of a stub cannot be checked without its value, so the place
// checks its key.
func (m *Image) count(l *leaf, items bool) error {
	for i := 0; i < l.page.count() && !items; i++ {
		if isStub(l.page.record(i)) && m.space.Place(l.key(i)) != Place(l.page.place(i)) {
			return damaged(m.db-1, wrongPlace)
		}
		m.found.add(new(l.freshTotals(nil, i)))
	}
	return nil
}

// page is open for a leaf.
func (m *Image) page(l *leaf) {
	if !m.isThin {
		m.space.disk.readAhead(l)
	}
	packed, encoded := m.pack(l)
	p, first := packed.page, len(m.todo)
	m.add(encoded...)
	if l.isCold() {
		encoded[0] = imageColdPage
	} else {
		m.add(binary.AppendUvarint(nil, uint64(len(packed.larges())))...)
	}
	for i := range packed.larges() {
		m.todo = append(m.todo, task{large: &packed.larges()[i]})
	}
	for i := range p.count() {
		if b := p.record(i); isStub(b) || l.isCold() {
			m.todo = append(m.todo, task{cold: stubOf(b).address()})
		}
	}
	slices.Reverse(m.todo[first:])
}

// pack returns a leaf without gaps and dead bytes, and its part of the image. All pages use one buffer, because each is
// written before the next is opened. Otherwise an image would leave as much garbage as the Space has pages.
func (m *Image) pack(l *leaf) (packed leaf, encoded []byte) {
	size := 1 + max(l.live(), pageHead)
	if len(m.buffer) < size {
		m.buffer = make([]byte, size)
	}
	encoded = m.buffer[:size]
	encoded[0], packed.page = imagePage, encoded[1:]
	clear(packed.page[:pageHead])
	packed.appendFrom(l, 0, l.page.count())
	m.space.leaveGarbage(int64(2 * largeBytes * len(packed.larges())))
	return packed, encoded
}

func (m *Image) add(b ...byte) { m.todo = append(m.todo, task{bytes: b}) }

func (f form) imageByte() byte {
	if f.isPinned {
		return imagePinnedItems
	}
	return byte(f.kind) | byte(f.ordering)<<3
}

// formOfImage is the inverse of imageByte. The result may be no valid form.
func formOfImage(b byte) form {
	if b == imagePinnedItems {
		return formOf(Pinned, EncodingItems)
	}
	return form{kind: Kind(b & headKind), ordering: Encoding(b >> 3)}
}

// large adds the tasks for a large value, the first one first.
func (m *Image) large(big *large) {
	head := binary.AppendUvarint(nil, uint64(len(big.key)))
	if big.key != nil { // it may have megabytes
		m.add(head...)
		m.add(big.key...)
		head = nil
	}
	if it := big.items; it != nil {
		m.add(append(head, it.imageByte())...)
		m.todo = append(m.todo, task{tree: &it.root, items: true})
		if it.coldBytes() > 0 || it.needsIndex() && it.totals.bytes > maxReindexedBytes {
			m.add(binary.LittleEndian.AppendUint64([]byte{imageSums}, it.order)...)
			if it.needsIndex() {
				m.todo = append(m.todo, task{tree: &it.members.root, items: true})
			}
		}
		m.add(imageItemsEnd)
		return
	}
	kind := byte(String)
	if big.blob.hasCells {
		kind = imageBlobWithCells
	}
	m.add(binary.AppendUvarint(append(head, kind), uint64(big.blob.length))...)
	for i, b := range big.blob.blocks {
		switch {
		case b.data != nil:
			m.add(imageBlock)
			m.add(b.data...)
		case b.isZeros():
			m.add(imageZeros)
		default:
			head := binary.LittleEndian.AppendUint64([]byte{imageColdBlock}, b.offset)
			m.add(binary.LittleEndian.AppendUint64(head, b.hash)...)
			m.todo = append(m.todo, task{cold: big.blob.address(i)})
		}
	}
}
