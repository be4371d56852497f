package keyspace

import "encoding/binary"

// An image is a Space as a stream of bytes. It contains the pages, in order, as they are in
// memory. Integers of fixed size are little endian; n is an unsigned varint.
//
//	1  database  its number n; the following pages belong to it
//	2  page      the page without free space, records in order; the number of large records n;
//	             for each large record: the length of the key n (0: the key is in the page),
//	             the key, and the Kind. Then for a string: the length n, and for each block
//	             0 for zeros, or 1 and its bytes. For a collection: its pages, then 0.
//	             The byte of the Kind has EncodingListed or EncodingNumeric in bits 3-4
//	3  end       digest 8
const (
	imageItemsEnd = 0
	imageDatabase = 1
	imagePage     = 2
	imageEnd      = 3
)

// Image writes a clone as a stream of bytes, in pieces.
type Image struct {
	space *Space
	// todo is a stack of what remains to be written. A tree on top is replaced by its content.
	todo  []task
	db    int    // the next database to begin
	found totals // of the pages written of the database before it
	ended bool
}

// task is something to write: bytes or a tree.
type task struct {
	bytes []byte
	tree  *child
	items bool // the tree is a collection
}

// NewImage returns the image of clone, which must not change any more.
func NewImage(clone *Space) *Image { return &Image{space: clone} }

// Next appends the next piece of about maxBytes to dst and reports whether it was the last one.
// It compares the content with the stored totals and returns ErrDamaged if they differ, for
// example after a bit flip in memory.
func (m *Image) Next(dst []byte, maxBytes int) (piece []byte, last bool, err error) {
	limit := len(dst) + max(maxBytes, 1)
	for len(dst) < limit {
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
		if p.tree != nil {
			m.open()
			continue
		}
		n := min(len(p.bytes), limit-len(dst))
		dst = append(dst, p.bytes[:n]...)
		p.bytes = p.bytes[n:]
		if len(p.bytes) == 0 {
			m.todo = m.todo[:len(m.todo)-1]
		}
	}
	return dst, false, nil
}

// nextDatabase compares the pages written of a database with its totals. Then it begins the
// next database, or the end of the image.
func (m *Image) nextDatabase() error {
	if m.db > 0 {
		if m.found != m.space.databases[m.db-1].totals {
			return damaged(m.db-1, wrongDigest)
		}
		m.found = totals{}
	}
	if m.db == len(m.space.databases) {
		m.ended = true
		m.todo = append(m.todo, task{bytes: binary.LittleEndian.AppendUint64([]byte{imageEnd}, m.space.Digest())})
		return nil
	}
	if root := &m.space.databases[m.db].root; root.count > 0 {
		head := binary.AppendUvarint([]byte{imageDatabase}, uint64(m.db))
		m.todo = append(m.todo, task{tree: root}, task{bytes: head})
	}
	m.db++
	return nil
}

// open replaces the tree on top of todo by its content.
func (m *Image) open() {
	p := m.todo[len(m.todo)-1]
	m.todo = m.todo[:len(m.todo)-1]
	if p.tree.node == nil {
		m.page(&p.tree.leaf, p.items)
		return
	}
	for i := len(p.tree.node.children) - 1; i >= 0; i-- {
		m.todo = append(m.todo, task{tree: &p.tree.node.children[i], items: p.items})
	}
}

// page is open for a leaf.
func (m *Image) page(l *leaf, items bool) {
	for i := 0; i < l.page.count() && !items; i++ {
		m.found.add(l.freshTotals(i))
	}
	packed := l.excerpt(&m.space.generations, 0, l.page.count(), 0) // without gaps and dead bytes
	p := packed.page
	tasks := []task{
		{bytes: append([]byte{imagePage}, p[:p.index(p.count())]...)},
		{bytes: p[len(p)-p.used():]},
		{bytes: binary.AppendUvarint(nil, uint64(len(packed.larges())))},
	}
	for i := range packed.larges() {
		big := &packed.larges()[i]
		head := append(binary.AppendUvarint(nil, uint64(len(big.key))), big.key...)
		if big.items != nil {
			tasks = append(tasks, task{bytes: append(head, byte(big.items.kind)|byte(big.items.ordering)<<3)},
				task{tree: &big.items.root, items: true}, task{bytes: []byte{imageItemsEnd}})
			continue
		}
		tasks = append(tasks, task{bytes: binary.AppendUvarint(append(head, byte(String)), uint64(big.text.length))})
		for _, b := range big.text.blocks {
			if b.data == nil {
				tasks = append(tasks, task{bytes: []byte{0}})
			} else {
				tasks = append(tasks, task{bytes: []byte{1}}, task{bytes: b.data})
			}
		}
	}
	for i := len(tasks) - 1; i >= 0; i-- {
		m.todo = append(m.todo, tasks[i])
	}
}
