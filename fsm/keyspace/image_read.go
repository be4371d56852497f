package keyspace

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"redoubt/internal/bigbytes"
)

// Read returns the Space of an image. databases and secret must be those of the Space that the
// image was made from. The input is untrusted: memory use is limited to a small multiple of the
// bytes read.
func Read(r *bufio.Reader, databases int, secret Secret) (*Space, error) {
	s := New(databases, secret)
	if err := s.Load(r, false); err != nil {
		return nil, err
	}
	return s, nil
}

// ErrNoRoom means that Values has no room for an image.
var ErrNoRoom = errors.New("there is no room for the values")

var errNoValues = errors.New("keyspace: a thin image needs its values")

// Load is Read into an empty Space. It spills while it reads, so the image may be larger than the budget. If the Space
// has no Values and the image has cold bytes, it gets MemoryValues.
func (s *Space) Load(r *bufio.Reader, isThin bool) (err error) {
	defer CatchReadError(&err)
	if isThin && s.disk.values == nil {
		return errNoValues
	}
	s.beginLoad(isThin)
	in := &reader{r: r, space: s, db: -1, isThin: isThin}
	for pages := 0; ; pages++ {
		done, err := in.next()
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("keyspace: page %d: %w", pages, err)
		}
		if done {
			s.endLoad()
			return nil
		}
	}
}

func (s *Space) beginLoad(isThin bool) {
	s.SwapDirtySet(isThin)
	s.disk.pool.isLoading = true
}

func (s *Space) endLoad() {
	s.hand, s.disk.pool.isLoading, s.disk.pool.keyless = hand{}, false, nil
	s.openAccount()
}

// LoadedBytes is PinnedBytes, but during a load it includes the collections that have no key yet.
func (s *Space) LoadedBytes() int64 {
	bytes := s.PinnedBytes()
	for _, it := range s.disk.pool.keyless {
		bytes += it.pinnedBytes(it.totals.longKeys)
	}
	return bytes
}

// reader reads an image.
type reader struct {
	r interface {
		io.Reader
		io.ByteReader
	}
	space  *Space
	isThin bool
	// isStub: the image is that of one collection or leaf with a stub, whose digest the caller checks. Nothing in it is
	// cold.
	isStub bool

	db       int // -1 before the first database
	database builder
}

// builder appends leaves to a tree.
type builder struct {
	tree    *tree
	check   checker
	lastKey []byte       // the memory of check.key
	queue   []queuedLeaf // see image_parallel.go
}

func (in *reader) next() (done bool, err error) {
	kind, err := in.r.ReadByte()
	if err != nil {
		return false, err
	}
	if kind != imagePage {
		if err := in.flush(&in.database); err != nil {
			return false, err
		}
	}
	switch kind {
	case imageDatabase:
		db, err := in.databaseNumber()
		if err == nil {
			in.beginDatabase(db)
		}
		return false, err
	case imagePage:
		if in.db < 0 {
			return false, errors.New("a page before the first database")
		}
		return false, in.page(&in.database)
	case imageEnd:
		var digest [8]byte
		if _, err := io.ReadFull(in.r, digest[:]); err != nil {
			return false, err
		}
		return true, in.checkDigest(binary.LittleEndian.Uint64(digest[:]))
	}
	return false, fmt.Errorf("unknown part %d", kind)
}

func (in *reader) databaseNumber() (int, error) {
	db, err := binary.ReadUvarint(in.r)
	if err == nil && (db >= uint64(in.space.Databases()) || int(db) <= in.db) {
		err = fmt.Errorf("database %d is out of order, or --databases is lower than it was", db)
	}
	return int(db), err
}

func (in *reader) beginDatabase(db int) {
	in.space.use(db)
	in.db, in.database = db, builder{tree: &in.space.databases[db], check: checker{space: in.space}}
}

func (in *reader) checkDigest(want uint64) error {
	if want != in.space.Digest() {
		return fmt.Errorf("the content has digest %016x, not %016x", in.space.Digest(), want)
	}
	return nil
}

// page reads and checks a page and the large values of its records.
func (in *reader) page(b *builder) error {
	c, err := in.uncheckedLeaf(b.check.of.kind != Missing)
	if err != nil {
		return err
	}
	if in.isThin {
		return in.enqueue(b, queuedLeaf{child: c})
	}
	if err := c.checkAndSum(); err != nil {
		return err
	}
	if err := in.records(&c, &b.check); err != nil {
		return err
	}
	in.appendLeaf(b, &c)
	return nil
}

// uncheckedLeaf reads a page and its large values. checkAndSum must follow.
func (in *reader) uncheckedLeaf(hasItems bool) (c child, err error) {
	if c.leaf, err = in.pageBytes(); err != nil {
		return c, err
	}
	larges, err := binary.ReadUvarint(in.r)
	if err != nil {
		return c, err
	}
	if larges > uint64(c.page.count()) {
		return c, fmt.Errorf("%d large records of %d", larges, c.page.count())
	}
	for range larges {
		big, err := in.large(hasItems)
		if err != nil {
			return c, err
		}
		c.appendLarge(big)
	}
	if !hasItems {
		in.space.disk.pool.keyless = nil
	}
	return c, nil
}

func (c *child) checkAndSum() error {
	if err := c.check(); err != nil {
		return err
	}
	c.sumLoaded()
	return nil
}

func (c *child) sumLoaded() {
	if c.large != nil {
		c.noteLarge()
	}
	c.sum()
}

// records checks and counts the records of a leaf, and reads their cold bytes.
func (in *reader) records(c *child, check *checker) error {
	if err := in.stubs(&c.leaf, check); err != nil {
		return err
	}
	if in.isStub {
		check.totals = c.storedTotals()
		return nil
	}
	return check.leaf(c)
}

// pageBytes reads a page. Only its head is checked.
func (in *reader) pageBytes() (leaf, error) {
	var head [pageHead]byte
	if _, err := io.ReadFull(in.r, head[:]); err != nil {
		return leaf{}, err
	}
	h := page(head[:])
	index, records := h.index(h.count()), h.used()
	if h.count() == 0 || index+records > 2*maxPage {
		return leaf{}, fmt.Errorf("%d records of %d bytes are not a page", h.count(), records)
	}
	l := leaf{page: newPage(index + records), made: in.space.current}
	copy(l.page, head[:])
	if _, err := io.ReadFull(in.r, l.page[pageHead:index]); err != nil {
		return l, err
	}
	_, err := io.ReadFull(in.r, l.page[len(l.page)-records:])
	return l, err
}

// appendLeaf adds a leaf that b.check has counted. The values of a page count like the changes of an entry.
func (in *reader) appendLeaf(b *builder, c *child) {
	s := in.space
	b.tree.appendLeaf(&s.generations, c)
	b.tree.totals.add(&b.check.totals)
	if !in.isStub {
		in.makeRoom(b)
	}
	b.check.totals = totals{}
}

func (in *reader) makeRoom(b *builder) {
	s := in.space
	if len(b.check.key) <= maxInline { // its page may change
		b.check.key = append(b.lastKey[:0], b.check.key...)
		b.lastKey = b.check.key
	}
	if !b.tree.isDatabase {
		s.take(b.check.totals.bytes - b.check.totals.cold)
		if b.tree.mustSpill(s.disk) { // at once, because no leaf changes again
			spillerOfChange(s.disk).items(b.tree, &s.generations, 0)
			in.makeRoomForPinned(0) // its stubs
		}
		return
	}
	if in.db < 0 { // the journal brings back a database that was in memory
		return
	}
	s.take(maxPage)
	s.leaveGarbage(b.check.totals.memoryBytes()) // the node must measure: nothing else counts strings of one block
	if excess := s.openAccount(); excess > 0 {
		in.spillDatabases(excess)
		s.openAccount()
	}
}

// coldBytes reads the bytes of an address, and moves them to the Values of the Space. A thin image has none.
func (in *reader) coldBytes(a Address, check func(b []byte) error) (offset uint64, err error) {
	d := in.space.disk
	switch {
	case in.isStub || a.Length == 0 || a.Offset == 0:
		return 0, errors.New("a value cannot be cold here")
	case in.isThin:
		return a.Offset, nil
	case d.values == nil:
		d.values = &MemoryValues{}
	}
	b := make([]byte, a.Length)
	if _, err := io.ReadFull(in.r, b); err != nil {
		return 0, err
	}
	if err := check(b); err != nil {
		return 0, fmt.Errorf("a cold value: %w", err)
	}
	a, ok := d.values.Append(b)
	if !ok {
		return 0, ErrNoRoom
	}
	return a.Offset, nil
}

// stubs reads the cold bytes of the records of a leaf.
func (in *reader) stubs(l *leaf, c *checker) error {
	for i := range l.page.count() {
		if !isStub(l.page.record(i)) {
			continue
		}
		s := stubOf(l.page.record(i))
		offset, err := in.coldBytes(s.address(), func(b []byte) error { return c.stub(l.recordAt(i), b) })
		if err != nil {
			return err
		}
		s.setOffset(offset)
	}
	return nil
}

// coldPage reads a cold leaf of a collection.
func (in *reader) coldPage(b *builder) error {
	l, err := in.pageBytes()
	if err == nil {
		err = l.checkCold()
	}
	if err != nil {
		return err
	}
	l.made = 0
	c, s := child{leaf: l}, stubOf(l.page.record(0))
	c.sum()
	offset, err := in.coldBytes(s.address(), func(p []byte) error {
		items, err := in.space.decodeLeaf(s, p)
		if err == nil {
			err = items.check()
		}
		if err != nil || items.isPlain() == s.isLarge() {
			return cmp.Or(err, errColdLeaf)
		}
		return b.check.coldItems(&c, items)
	})
	if err == nil && in.isThin {
		err = b.check.leaf(&c)
	}
	if err != nil {
		return err
	}
	s.setOffset(offset)
	in.appendLeaf(b, &c)
	return nil
}

// large reads the large value of a record. Items of a collection cannot contain collections.
func (in *reader) large(isItem bool) (large, error) {
	keyLen, err := binary.ReadUvarint(in.r)
	if err != nil {
		return large{}, err
	}
	var big large
	if keyLen > 0 {
		if big.key, err = in.longKey(keyLen); err != nil {
			return large{}, err
		}
	}
	head, err := in.r.ReadByte()
	switch f := formOfImage(head); {
	case err != nil:
		return large{}, err
	case head == imageBlobWithCells:
		big.blob, err = in.blob(true)
		return big, err
	case !f.kind.isBuiltIn() || f.kind != String && isItem || f != formOf(f.kind, f.ordering) && !f.isPinned:
		return large{}, fmt.Errorf("unknown kind %d of a value", head)
	case f.kind != String:
		big.items, err = in.items(f)
		return big, err
	}
	big.blob, err = in.blob(false)
	return big, err
}

// longKey reads a key that must stay in memory.
func (in *reader) longKey(length uint64) ([]byte, error) {
	in.makeRoomForPinned(int64(min(length, math.MaxInt32)))
	key, err := bigbytes.Read(in.r, length)
	if in.isLoad() {
		in.space.take(int64(len(key)))
	}
	return key, err
}

// isLoad is false for the image of a cold value, and for that of a journal.
func (in *reader) isLoad() bool { return in.space.disk.pool.isLoading && !in.isStub }

// makeRoomForPinned spills earlier values before the load allocates pinned bytes. It cannot wait for the end of the
// leaf, because one leaf may have many long keys.
func (in *reader) makeRoomForPinned(bytes int64) {
	s := in.space
	if !in.isLoad() || s.disk.budget.PoolBytes == 0 {
		return
	}
	if lackingBytes := s.disk.usedBytes() + bytes - s.disk.budget.PoolBytes; lackingBytes > reportedBytes {
		in.spillDatabases(lackingBytes)
	}
	if s.meter != nil && bytes > 0 {
		s.meter.MakeRoom(int(bytes))
	}
}

// spillDatabases spills values of the leaves that are complete. Unlike in Spill, the hand never goes back.
func (in *reader) spillDatabases(bytes int64) {
	s := in.space
	p := spiller{space: s, leftBytes: bytes, within: s.hand.within}
	for p.database() && s.hand.db < in.db {
		s.hand = hand{db: s.hand.db + 1}
	}
	s.hand.within = p.within
}

// blob reads a long string.
func (in *reader) blob(hasCells bool) (*Blob, error) {
	length, err := binary.ReadUvarint(in.r)
	t := &Blob{made: in.space.current, hasCells: hasCells}
	for at := uint64(0); at < length && err == nil; at += blockBytes {
		t.length = int(min(at+blockBytes, length))
		t.stale = append(t.stale, len(t.blocks))
		t.blocks = append(t.blocks, block{made: in.space.current})
		err = in.block(t, len(t.blocks)-1)
		if err == nil && !in.isStub {
			t.makeRoom(&in.space.generations)
		}
	}
	t.blocks = fitted(t.blocks, 0)
	return t, err
}

func (in *reader) block(t *Blob, i int) error {
	b := &t.blocks[i]
	form, err := in.r.ReadByte()
	switch {
	case err != nil || form == imageZeros:
		return err
	case form != imageColdBlock:
		b.data = make([]byte, t.blockLength(i))
		t.grown(&in.space.generations, len(b.data))
		_, err = io.ReadFull(in.r, b.data)
		return err
	}
	var head [coldBlockHeadBytes]byte
	if _, err := io.ReadFull(in.r, head[:]); err != nil {
		return err
	}
	b.offset, b.hash = binary.LittleEndian.Uint64(head[:]), binary.LittleEndian.Uint64(head[8:])
	t.addToSum(b.hash)
	t.coldBytes += t.blockLength(i)
	b.offset, err = in.coldBytes(t.address(i), func(data []byte) error {
		if t.blockHash(data, i) != b.hash {
			return errDigest
		}
		return nil
	})
	return err
}

// items reads a collection.
func (in *reader) items(f form) (*Items, error) {
	it := &Items{tree: f.emptyTree(), form: f, space: in.space, made: in.space.current}
	if pool := &in.space.disk.pool; in.isLoad() {
		pool.keyless = append(pool.keyless, it)
	}
	end, err := in.pages(&it.tree, f)
	switch {
	case err != nil:
		return nil, err
	case it.root.count == 0:
		return nil, errors.New("a collection without items")
	case end == imageSums:
		return it, in.sums(it)
	}
	it.order = it.links(0, it.root.count)
	if it.needsIndex() {
		in.makeRoomForPinned(it.totals.resident)
		it.indexMembers()
	}
	return it, nil
}

// pages reads the pages of a collection or of its index into t. It returns the part that follows them.
func (in *reader) pages(t *tree, f form) (end byte, err error) {
	b := builder{tree: t, check: checker{space: in.space, of: f}}
	for err == nil {
		end, err = in.r.ReadByte()
		if err == nil && end != imagePage {
			err = in.flush(&b)
		}
		switch {
		case err != nil || end == imageItemsEnd || end == imageSums:
			return end, err
		case end == imagePage:
			err = in.page(&b)
		case end == imageColdPage:
			err = in.coldPage(&b)
		default:
			err = fmt.Errorf("unknown part %d of a collection", end)
		}
	}
	return 0, err
}

// sums reads what only a read of all cold items could compute.
func (in *reader) sums(it *Items) error {
	if err := binary.Read(in.r, binary.LittleEndian, &it.order); err != nil {
		return err
	}
	members := newTree()
	end, err := in.pages(&members, form{kind: Hash})
	want := 0
	if it.needsIndex() {
		it.members, want = &members, it.root.count
	}
	if err == nil && (end != imageItemsEnd || members.root.count != want) {
		err = fmt.Errorf("an index of %d members for %d items", members.root.count, it.root.count)
	}
	return err
}

// noteLarge computes the totals of the large records of a leaf that was read from an image.
func (c *child) noteLarge() {
	for i := range c.page.count() {
		b := c.page.record(i)
		if at := layoutOf(b); holdsLarge(b) {
			r := c.recordAt(i)
			c.largeOf(b, at).note(&r)
		}
	}
}
