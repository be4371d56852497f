package keyspace

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"redoubt/internal/wire"
)

// The long key of an item is outside its page, so one leaf may have hundreds of them. The spiller splits
// such a leaf into small ones, and makes these cold. Their cold bytes are not a page, but its image with the large
// records. Their stubs have stubIsLarge.

// maxColdLeafBytes bounds totals.bytes of such a leaf, unless it has only one item.
const maxColdLeafBytes = 2 * maxPage

// fitsColdLeaf reports whether the large part of an item can be in a cold leaf. This depends only on the content.
func (l large) fitsColdLeaf() bool {
	return l.key != nil && l.blob != nil && len(l.key)+l.blob.length <= MaxWholeBytes
}

// wantsLongKeys reports whether a leaf of a collection has long keys to spill.
func (p *spiller) wantsLongKeys(l *leaf) bool {
	return slices.ContainsFunc(l.larges(), large.fitsColdLeaf)
}

// canBeCold reports whether a leaf with long keys needs no split.
func (c *child) canBeCold() bool {
	for i := range c.count {
		if b := c.page.record(i); isStub(b) || holdsLarge(b) && !c.largeOf(b, layoutOf(b)).fitsColdLeaf() {
			return false
		}
	}
	return c.count == 1 || c.storedTotals().bytes <= maxColdLeafBytes
}

// middle returns the position that divides the bytes of a leaf in halves, of which none is empty.
func (c *child) middle() (i int) {
	for half := c.storedTotals().bytes / 2; half > 0 && i < c.count-1; i++ {
		half -= c.totalsOf(c.page.record(i)).bytes
	}
	return i
}

// coldBytesOf returns what Values gets for a leaf, and the flags for its stub.
func (s *Space) coldBytesOf(c *child) (b []byte, flags uint16) {
	if !c.hasLarge() {
		return c.compactPage(), 0
	}
	whole := child{leaf: c.excerpt(&s.generations, 0, c.count, 0)}
	for i, big := range whole.larges() {
		if big.blob.coldBytes > 0 { // redoubt 0.2.0 has spilled it, and cold bytes contain no address
			whole.larges()[i].blob = borrowedBlob(&s.generations, String, big.blob.blockData(s.disk, 0))
		}
	}
	m := Image{space: s, todo: []task{{tree: &whole, items: true}}, ended: true}
	b, _, _ = m.Next(make([]byte, 0, c.storedTotals().bytes), math.MaxInt32) // as in Items.image
	return b[1:], stubIsLarge                                                // without imagePage
}

// leafWithLongKeys decodes the cold bytes of such a leaf. They may be untrusted input.
func (s *Space) leafWithLongKeys(b []byte) (*leaf, error) {
	in := &reader{r: bytes.NewReader(b), space: s, isStub: true}
	c, err := in.uncheckedLeaf(true)
	if err == nil {
		err = c.checkAndSum()
	}
	if err == nil && !c.canBeCold() {
		err = errColdLeaf
	}
	return &c.leaf, err
}

// memberFilter is a Bloom filter of the members in a cold leaf with long keys. A small sorted set has no index. Without
// the filter, each search would read and decode all its leaves.
type memberFilter uint64

const filterBytes = 8

func (s *Space) filterOfMember(member []byte) memberFilter {
	place := s.itemPlace(member)
	return 1<<(place%64) | 1<<(place/64%64)
}

// filterOf treats all items as those of a sorted set, because a leaf does not know its kind.
func (s *Space) filterOf(l *leaf) (f memberFilter) {
	for i := range l.page.count() {
		if key := l.key(i); len(key) >= scoreBytes {
			f |= s.filterOfMember(key[scoreBytes:])
		}
	}
	return f
}

// mayHave reports whether a leaf may have all members of a filter. It reads nothing.
func (l *leaf) mayHave(members memberFilter) bool {
	if !l.isCold() {
		return true
	}
	s := stubOf(l.page.record(0))
	d := wire.Decoder{Rest: s[stubHeadBytes:]}
	s.readSums(&d)
	return len(d.Rest) != filterBytes || members&^memberFilter(binary.LittleEndian.Uint64(d.Rest)) == 0
}

// eachCandidate visits the items of a sorted set that may be this member, until visit returns false.
func (it *Items) eachCandidate(member []byte, visit func(r *Record) bool) {
	d := it.space.disk
	if it.totals.longKeys == 0 || it.totals.cold == 0 {
		it.between(d, 0, it.Len(), visit)
		return
	}
	wanted := it.space.filterOfMember(member)
	for from := 0; from < it.Len(); {
		c, _ := it.childAt(from)
		if c.mayHave(wanted) && !it.between(d, from, from+c.count, visit) {
			return
		}
		from += c.count
	}
}
