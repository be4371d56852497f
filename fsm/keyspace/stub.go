package keyspace

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"redoubt/internal/wire"
)

// Three things can be cold, that is in Values and not in the Space: the value of a record, a leaf of a collection,
// and a block of a Blob (blob.go). A stub takes the place of the first two. It has all that the totals need, so a
// cold thing is replaced or removed without a read. It also has a digest, which each read checks.
//
// Invariant: cold bytes contain no address. So the Space alone says which bytes are still needed.

// stub is the value of a record that is cold. The record has headLarge, and stubBytes as the length of its value.
//
//	offset  size
//	     0     8  Address.Offset
//	     8     2  Address.Length; bit 15 is set if the record is large
//	    10     8  totals.digest of the record
//	    18     2  totals.bytes
//
// The cold bytes are Record.Short, the bytes of a Blob, or the image of a collection.
type stub []byte

const (
	stubBytes   = 20
	stubIsLarge = 1 << 15
	// maxStubLength is more than a block, and more than the image of the largest collection with a stub.
	maxStubLength = stubIsLarge - 1

	// MaxWholeBytes is the largest value that may be cold as a whole.
	MaxWholeBytes = blockBytes
	// MaxInlineBytes is the longest value that the journal copies for each change. Of the longer ones, only a dense
	// collection is in its page.
	MaxInlineBytes = maxInline
	// minColdBytes is the shortest value for which a stub pays.
	minColdBytes = 128
	// minColdLeafBytes is about the page of a cold leaf.
	minColdLeafBytes = 64
	// From minShortBytes on, a stub frees some memory, but the cache would need more for the value. So such a value
	// leaves only if the pool has no other way. With a higher minimum, deletions of fields would fill the memory:
	// a value that falls below it loses its stub.
	minShortBytes = 24
	// maxStubItemsBytes is the largest collection that is cold as a whole. Each use must decode all of it.
	maxStubItemsBytes = 8 << 10
)

// isStub reports whether an encoded record has a stub.
func isStub(b []byte) bool {
	if b[0]&headLarge == 0 {
		return false
	}
	_, n := uvarint(b, 1)
	return b[n] == stubBytes
}

// holdsLarge reports whether an encoded record refers to leaf.large.
func holdsLarge(b []byte) bool { return b[0]&headLarge != 0 && !isStub(b) }

func stubOf(b []byte) stub {
	at := layoutOf(b)
	return b[at.value:at.size]
}

// appendStubHead appends the fields that both kinds of stubs begin with.
func appendStubHead(dst []byte, a Address, flags uint16, digest uint64) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, a.Offset)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(a.Length)|flags)
	return binary.LittleEndian.AppendUint64(dst, digest)
}

const stubHeadBytes = 18

func (s stub) address() Address {
	return Address{binary.LittleEndian.Uint64(s), int(binary.LittleEndian.Uint16(s[8:]) &^ stubIsLarge)}
}
func (s stub) setOffset(offset uint64) { binary.LittleEndian.PutUint64(s, offset) }
func (s stub) isLarge() bool           { return binary.LittleEndian.Uint16(s[8:])&stubIsLarge != 0 }
func (s stub) digest() uint64          { return binary.LittleEndian.Uint64(s[10:]) }
func (s stub) bytes() int64            { return int64(binary.LittleEndian.Uint16(s[stubHeadBytes:])) }

// stubTotals returns the totals of an encoded record with a stub.
func stubTotals(b []byte, at layout) (t totals) {
	s := stub(b[at.value:at.size])
	t.countExpiry(b, at, 1)
	t.bytes, t.digest = s.bytes(), s.digest()
	t.pinned = at.pinnedBytes(s.address().Length)
	if s.isLarge() {
		t.pinned, t.resident = at.pinnedBytes(minColdBytes), maxPage
	} else if isShortValue(b, s.address().Length) {
		t.shortValues = t.pinned - at.pinnedBytes(stubBytes)
	}
	t.cold = max(1, t.bytes-t.pinned+t.shortValues)
	return t
}

// isShortValue reports whether an encoded record with a value of this length counts in totals.shortValues.
func isShortValue(b []byte, valueBytes int) bool {
	return minShortBytes <= valueBytes && valueBytes < minColdBytes && isKey(b)
}

// pinnedBytes returns totals.pinned for an encoded record whose value has this length and can get a stub.
func (at layout) pinnedBytes(valueBytes int) int64 {
	if valueBytes >= minColdBytes {
		valueBytes = stubBytes
	}
	return memoryOf(3 + at.value - at.fixed + valueBytes)
}

// fitsStub reports whether a large value can be cold as a whole. This depends only on the content. A sorted set with
// an index cannot: each use would have to build that.
func (l *large) fitsStub() bool {
	if it := l.items; it != nil {
		isSmall := l.key == nil && it.totals.bytes <= maxStubItemsBytes
		return isSmall && it.root.soonest == never && !it.needsIndex() && !it.isPinned
	}
	return l.key == nil && l.blob.length <= blockBytes
}

// isStubSized reports whether a collection is so small that its parts must not be cold. It could not get a stub then,
// and would take much more memory than PinnedBytes says.
func (d *disk) isStubSized(t *tree) bool {
	return t.totals.bytes <= maxStubItemsBytes && !d.budget.SpillsAll
}

// hasOversizedPage reports whether a hash that seldom leaves the memory has a page that is mostly unused.
func (it *Items) hasOversizedPage() bool {
	staysInMemory := it.root.soonest != never && it.totals.bytes < minColdItemsBytes
	return staysInMemory && len(it.root.page) > 2*it.root.live()+minColdBytes
}

// inMemory returns a copy of a collection without an index, of which nothing is cold.
func (it *Items) inMemory(s *Space) *Items {
	c := &Items{tree: it.emptyTree(), form: it.form, space: s, made: s.current, order: it.order}
	for i := range it.root.count {
		l, at := it.leafAt(s.disk, i)
		var r Record
		s.disk.decode(l, at, &r)
		if r.Long != nil {
			r.Short, r.Long = r.Bytes(), nil
		}
		g, place := &s.generations, l.page.place(at)
		if it.hasPlaces() {
			to, _, _ := c.search(s.disk, place, r.Key)
			c.putAt(g, to, false, place, new(canonical(g, &r)))
		} else {
			c.insert(g, i, new(canonical(g, &r)))
		}
	}
	return c
}

// decode is leaf.decode for record i. It reads a cold value. If d is nil, the record has no value instead.
func (d *disk) decode(l *leaf, i int, r *Record) {
	l.decode(l.page.record(i), r)
	if r.isStub || r.Long != nil {
		d.load(r)
	}
}

// load completes a record that leaf.decode has returned.
func (d *disk) load(r *Record) {
	switch {
	case r.Long != nil: // its blocks may get cold while the command runs
		r.disk = d
	case !r.isStub:
	case d == nil:
		r.Short, r.isStub = nil, false
	default:
		d.fillChecked(r, d.read(stub(r.Short).address()))
	}
}

func (d *disk) fillChecked(r *Record, b []byte) {
	if a := stub(r.Short).address(); d.space.fill(r, b) != nil {
		d.damaged(a)
	}
	r.disk = d
}

// fill replaces the stub of r by its cold bytes, and checks them.
func (s *Space) fill(r *Record, b []byte) (err error) {
	was := stub(r.Short)
	r.Short, r.isStub = nil, false
	switch {
	case !was.isLarge():
		r.Short = b
	case r.HasBytes():
		r.Long = borrowedBlob(&s.generations, r.Kind, b)
	default:
		in := &reader{r: bytes.NewReader(b), space: s, isStub: true}
		if r.Items, err = in.items(formOf(r.Kind, r.Encoding)); err != nil {
			return err
		}
	}
	if t := r.totals(); t.digest != was.digest() || t.bytes != was.bytes() {
		return errDigest
	}
	return nil
}

// blobOfStub returns the length and the sum of a long string with a stub, but no block. The digest of a record is the
// sum of its Blob plus a number that does not depend on the bytes, see largeTotals.
func (r *Record) blobOfStub() *Blob {
	s, blank := stub(r.Short), *r
	t := &Blob{length: s.address().Length}
	blank.Short, blank.Long, blank.isStub = nil, t, false
	t.sum = s.digest() - blank.totals().digest
	return t
}

// totals returns the totals of a canonical record with a short key.
func (r *Record) totals() totals {
	if r.isLarge() {
		big := large{blob: r.Long, items: r.Items}
		big.note(r)
		return big.totals
	}
	var room [2*maxInline + 32]byte
	b := appendRecord(room[:0], r, 0)
	return smallTotals(b, layoutOf(b))
}

// A cold leaf has a page with one record of the kind coldLeaf. This record has the place and the coldKey of the first
// item, so a search passes the leaf without a read. Its value begins like a stub:
//
//	8  Address.Offset
//	2  Address.Length; bit 15 is set if the leaf has long keys (long_keys.go)
//	8  hash of the cold bytes, which otherwise are a page without free space and without large records
//	n  count, soonest and the totals, as unsigned varints; totals.longKeys only with bit 15
//	8  memberFilter, only with bit 15
//
// Its generation is 0, which no other leaf with a page has.
func (l *leaf) isCold() bool { return l.made == 0 && l.page != nil }

// A cold leaf keeps only a prefix of a long key. Otherwise a third of a set with long members would stay in memory.
// A key that has the length of a prefix may be one.
const (
	coldPrefixBytes  = 32
	shortPrefixBytes = 8
)

func (c *child) coldKey() []byte {
	key, maxBytes := c.key(0), c.affordedKeyBytes()
	switch {
	case len(key) <= max(maxBytes, shortPrefixBytes):
		return key
	case maxBytes >= coldPrefixBytes:
		return key[:coldPrefixBytes]
	}
	return key[:shortPrefixBytes]
}

// affordedKeyBytes returns how long a key the leaf may keep in memory while it is cold. A leaf with fewer bytes keeps a
// shorter key, so that it stays near its coldLeafShare. worst_shape_test.go checks the result.
func (c *child) affordedKeyBytes() int {
	leafBytes := c.shape().bytes
	switch {
	case c.page.place(0) != c.page.place(c.count-1): // a search seldom needs the key
		return leafBytes / 160
	case leafBytes < maxPage*3/8:
		return leafBytes / 64
	}
	return max(coldPrefixBytes, min(leafBytes, maxPage)/64)
}

func mayBePrefix(key []byte) bool { return len(key) == coldPrefixBytes || len(key) == shortPrefixBytes }

// compareFirst is leaf.compare for the first record below c. It reads a cold leaf only if its prefix cannot decide.
func (c *child) compareFirst(d *disk, place uint32, key []byte) int {
	first := c.first()
	if first.isCold() && first.page.place(0) == place {
		if prefix := first.key(0); mayBePrefix(prefix) && bytes.HasPrefix(key, prefix) {
			return d.leaf(first).compare(0, place, key)
		}
	}
	return first.compare(0, place, key)
}

// newColdLeaf returns the leaf that replaces c, which has the totals t. value is from appendStubHead.
func (d *disk) newColdLeaf(c *child, t totals, value []byte) leaf {
	for _, n := range [...]int64{
		int64(c.count), never - c.soonest, t.bytes, int64(t.digest), t.expires, int64(t.expirySum), t.pinned,
	} {
		value = binary.AppendUvarint(value, uint64(n))
	}
	if stub(value).isLarge() {
		value = binary.AppendUvarint(value, uint64(t.longKeys))
		value = binary.LittleEndian.AppendUint64(value, uint64(d.space.filterOf(&c.leaf)))
	}
	p := c.page
	r := Record{Kind: coldLeaf, Key: c.coldKey(), Short: value}
	l := leaf{page: newPage(pageHead + p.entry() + encodedSize(&r))}
	l.page.begin(p.hasPlaces())
	l.put(0, false, p.place(0), &r)
	return l
}

// coldSums returns what a cold leaf says about its items.
func (l *leaf) coldSums() (count int, soonest int64, t totals) {
	s := stubOf(l.page.record(0))
	return s.readSums(&wire.Decoder{Rest: s[stubHeadBytes:]})
}

func (s stub) readSums(d *wire.Decoder) (count int, soonest int64, t totals) {
	count, soonest = int(d.Uvarint()), never-int64(d.Uvarint())
	t = totals{bytes: int64(d.Uvarint()), digest: d.Uvarint(), expires: int64(d.Uvarint()), expirySum: d.Uvarint()}
	t.pinned, t.cold = int64(d.Uvarint()), max(1, t.bytes-t.bytes/coldLeafShare)
	if s.isLarge() {
		t.longKeys = int64(d.Uvarint())
		t.resident = t.longKeys
	}
	return count, soonest, t
}

// coldLeafShare is about the memory of a leaf divided by that of a cold one.
const coldLeafShare = 20

// leaf returns the leaf of c with its items. It must not be changed.
func (d *disk) leaf(c *child) *leaf {
	if !c.isCold() {
		return &c.leaf
	}
	s := stubOf(c.page.record(0))
	return d.checkedLeaf(s, d.read(s.address()))
}

func (d *disk) checkedLeaf(s stub, b []byte) *leaf {
	if d.decodedAt == s.address() && !d.isScan {
		return d.decoded
	}
	l, err := d.space.decodeLeaf(s, b)
	if err != nil {
		d.damaged(s.address())
	}
	if s.isLarge() {
		d.decoded, d.decodedAt = l, s.address()
	}
	return l
}

// decodeLeaf is the opposite of coldBytesOf.
func (s *Space) decodeLeaf(of stub, b []byte) (*leaf, error) {
	switch {
	case xxhash.Sum64(b) != of.digest():
		return nil, errDigest
	case of.isLarge():
		return s.leafWithLongKeys(b)
	}
	return &leaf{page: b, made: firstGeneration}, nil
}

// thaw brings the leaf of c back into the tree, because it will change.
func (w *writer) thaw(c *child) {
	d, a := w.g.disk, stubOf(c.page.record(0)).address()
	_, _, t := c.coldSums()
	c.leaf = d.leaf(c).excerpt(w.g, 0, c.count, 0)
	d.decoded, d.decodedAt = nil, Address{} // the tree owns its large records now
	w.totals.cold -= t.cold
	w.g.take(t.cold)
	d.values.Forget(a)
	w.g.noteThawed(a)
}

var errColdLeaf = errors.New("not a cold page")

// checkCold returns an error if the page of a cold leaf is malformed. It is untrusted input.
func (l *leaf) checkCold() error {
	p := l.page
	if p.count() != 1 || p.used() == 0 || p.distance(0) != p.used() || p.dead() > 0 {
		return errColdLeaf
	}
	b := p.record(0)
	key, value, n, err := checkLengths(b[1:], maxInline)
	if err != nil || b[0] != byte(coldLeaf) || 1+n+key+value != len(b) || value <= stubHeadBytes {
		return errColdLeaf
	}
	if count, _, _ := l.coldSums(); count <= 0 || count > maxPage {
		return errColdLeaf
	}
	return nil
}
