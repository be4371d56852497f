package keyspace

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// LoadMerged is Load for a thin image and the deltas that follow it. All are in the order of their places. So it merges
// them in one pass, and a record that a later one replaces takes no memory.
func (s *Space) LoadMerged(images []*bufio.Reader) (err error) {
	defer CatchReadError(&err)
	if s.disk.values == nil {
		return errNoValues
	}
	s.beginLoad(true)
	m := merge{out: reader{space: s, db: -1, isThin: true}}
	for _, r := range slices.Backward(images) {
		m.cursors = append(m.cursors, &cursor{reader: reader{r: r, space: s, db: -1, isThin: true}, bytes: r})
	}
	err = m.run()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("keyspace: %w", err)
	}
	s.endLoad()
	return nil
}

// merge is one run of LoadMerged.
type merge struct {
	cursors []*cursor // the newest image first
	heap    []cursorKey
	out     reader // it only builds the trees
	page    pageBuilder
}

// cursorKey orders cursors by the database and the place of their next record, and then by their number.
type cursorKey struct {
	at     uint64
	number int
}

const afterAllPlaces = math.MaxUint64

func (k cursorKey) isBefore(o cursorKey) bool {
	return k.at < o.at || k.at == o.at && k.number < o.number
}

func (m *merge) run() error {
	for number, c := range m.cursors {
		at, err := c.seekRecord()
		if err != nil {
			return err
		}
		m.heap = append(m.heap, cursorKey{at, number})
	}
	for i := len(m.heap) / 2; i >= 0; i-- {
		m.siftDown(i)
	}
	for newest := (cursorKey{at: afterAllPlaces}); m.heap[0].at != afterAllPlaces; m.siftDown(0) {
		first := &m.heap[0]
		if first.at != newest.at {
			newest = *first
		}
		c := m.cursors[first.number]
		err := m.take(c, *first == newest)
		if err == nil {
			first.at, err = c.seekRecord()
		}
		if err != nil {
			return err
		}
		if first.at < newest.at {
			return errors.New("a record is out of order")
		}
	}
	m.endDatabase()
	return m.out.checkDigest(m.cursors[0].digest)
}

func (m *merge) siftDown(i int) {
	h := m.heap
	for least := 2*i + 1; least < len(h); i, least = least, 2*least+1 {
		if least+1 < len(h) && h[least+1].isBefore(h[least]) {
			least++
		}
		if h[i].isBefore(h[least]) {
			return
		}
		h[i], h[least] = h[least], h[i]
	}
}

// take consumes the next record of a cursor. It adds it to the Space, if no newer image has its place.
func (m *merge) take(c *cursor, isNewest bool) error {
	place, record := c.current.place(c.position), c.current.record(c.position)
	c.position++
	at := layoutOf(record)
	record = record[:at.size]
	switch {
	case !isNewest && holdsLarge(record):
		return c.skipLarge(false)
	case !isNewest || string(record) == tombstone:
		return nil
	case c.db != m.out.db:
		m.endDatabase()
		m.out.beginDatabase(c.db)
	case !m.page.fits(record):
		m.endPage()
	}
	if !holdsLarge(record) {
		m.page.add(place, record, nil)
		return nil
	}
	big, err := c.large(false)
	if err != nil {
		return err
	}
	m.page.add(place, record, &big)
	return big.check(at.value - at.key)
}

func (m *merge) endPage() {
	if m.page.isEmpty() {
		return
	}
	c := child{leaf: m.page.take()}
	c.made = m.out.space.current
	_ = m.out.enqueue(&m.out.database, queuedLeaf{child: c, isChecked: true}) // only a check can fail
}

func (m *merge) endDatabase() {
	m.endPage()
	_ = m.out.flush(&m.out.database) // as in endPage
}

// cursor reads the records of an image one by one. A large value is still in the stream when its record comes.
type cursor struct {
	reader
	bytes    *bufio.Reader
	current  page
	position int
	digest   uint64 // at the end of the image
}

// seekRecord returns cursorKey.at.
func (c *cursor) seekRecord() (at uint64, err error) {
	for c.position == c.current.count() {
		part, err := c.r.ReadByte()
		switch {
		case err != nil:
		case part == imageDatabase:
			c.db, err = c.databaseNumber()
		case part == imagePage && c.db >= 0:
			err = c.nextPage()
		case part == imageEnd:
			return afterAllPlaces, binary.Read(c.r, binary.LittleEndian, &c.digest)
		default:
			err = fmt.Errorf("unexpected part %d", part)
		}
		if err != nil {
			return 0, err
		}
	}
	return uint64(c.db)<<32 | uint64(c.current.place(c.position)), nil
}

func (c *cursor) nextPage() error {
	size, err := c.pageSize()
	if err != nil {
		return err
	}
	c.current, c.position = slices.Grow(c.current[:0], size)[:size], 0
	if _, err := io.ReadFull(c.r, c.current); err != nil {
		return err
	}
	larges, err := binary.ReadUvarint(c.r)
	if err != nil {
		return err
	}
	return c.current.check(int(larges))
}

// pageSize returns the size of the page that comes next.
func (c *cursor) pageSize() (int, error) {
	head, err := c.bytes.Peek(pageHead)
	if err != nil {
		return 0, err
	}
	return page(head).index(page(head).count()) + page(head).used(), nil
}

func (c *cursor) skip(bytes uint64, err error) error {
	if err == nil {
		_, err = c.bytes.Discard(int(bytes))
	}
	return err
}

// skipLarge passes what reader.large would read.
func (c *cursor) skipLarge(isItem bool) error {
	if err := c.skip(binary.ReadUvarint(c.r)); err != nil {
		return err
	}
	switch head, err := c.r.ReadByte(); {
	case err != nil:
		return err
	case Kind(head&7) == String || isItem:
		return c.skipBlob()
	}
	return c.skipItems()
}

func (c *cursor) skipBlob() error {
	length, err := binary.ReadUvarint(c.r)
	for at := uint64(0); at < length && err == nil; at += blockBytes {
		var form byte
		form, err = c.r.ReadByte()
		switch form {
		case imageBlock:
			err = c.skip(min(blockBytes, length-at), err)
		case imageColdBlock:
			err = c.skip(coldBlockHeadBytes, err)
		}
	}
	return err
}

func (c *cursor) skipItems() error {
	for {
		part, err := c.r.ReadByte()
		switch {
		case err != nil || part == imageItemsEnd:
			return err
		case part == imageSums:
			err = c.skip(8, nil)
		default:
			err = c.skipPage(part == imageColdPage)
		}
		if err != nil {
			return err
		}
	}
}

func (c *cursor) skipPage(isCold bool) error {
	size, err := c.pageSize()
	if err := c.skip(uint64(size), err); err != nil || isCold {
		return err
	}
	larges, err := binary.ReadUvarint(c.r)
	for ; larges > 0 && err == nil; larges-- {
		err = c.skipLarge(true)
	}
	return err
}

// pageBuilder makes leaves of a database from encoded records in their order. The zero value is empty.
type pageBuilder struct{ next leaf }

// builtPageBytes is a size of the allocator. It holds the largest record, and leaves room before the first split.
const builtPageBytes = 3072

func (b *pageBuilder) isEmpty() bool { return b.next.page.count() == 0 }

func (b *pageBuilder) fits(record []byte) bool {
	return b.isEmpty() || len(record)+entryOf(true) <= b.next.page.free()
}

func (b *pageBuilder) add(place uint32, record []byte, big *large) {
	if b.isEmpty() {
		b.next.page = newPage(builtPageBytes)
	}
	p := b.next.page
	n, used := p.count(), p.used()+len(record)
	stored := p[len(p)-used:]
	copy(stored, record)
	if big != nil {
		binary.LittleEndian.PutUint16(stored[layoutOf(record).value:], uint16(b.next.appendLarge(*big)))
	}
	p.setIndex(n, place, used)
	p.setCount(n + 1)
	p.setUsed(used)
}

// take returns the leaf, and begins the next one.
func (b *pageBuilder) take() leaf {
	l := b.next
	b.next = leaf{}
	if l.page.free() > builtPageBytes/16 || l.large != nil {
		fitted := leaf{page: newPage(l.live())}
		fitted.appendFrom(&l, 0, l.page.count())
		l = fitted
	}
	l.made = firstGeneration
	return l
}
