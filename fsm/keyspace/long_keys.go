package keyspace

import (
	"bytes"
	"math"
	"slices"
)

// The long key of an item is outside its page, so one leaf may have hundreds of them. After PinLess, the spiller splits
// such a leaf into small ones, and makes these cold. Their cold bytes are not a page, but its image with the large
// records. Their stubs have stubIsLarge.

// maxColdLeafBytes bounds totals.bytes of such a leaf, unless it has only one item.
const maxColdLeafBytes = 2 * maxPage

// fitsColdLeaf reports whether the large part of an item can be in a cold leaf. This depends only on the content.
func (l large) fitsColdLeaf() bool {
	return l.key != nil && l.text != nil && len(l.key)+l.text.length <= MaxWholeBytes
}

// wantsLongKeys reports whether a leaf of a collection has long keys to spill.
func (p *spiller) wantsLongKeys(l *leaf) bool {
	return p.space.disk.pinsLess && slices.ContainsFunc(l.larges(), large.fitsColdLeaf)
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
		if big.text.coldBytes > 0 { // it was spilled before PinLess, and cold bytes contain no address
			whole.larges()[i].text = borrowedText(&s.generations, big.text.blockData(s.disk, 0))
		}
	}
	m := Image{space: s, todo: []task{{tree: &whole, items: true}}, ended: true}
	b, _, _ = m.Next(make([]byte, 0, c.storedTotals().bytes), math.MaxInt32) // as in Items.image
	return b[1:], stubIsLarge                                                // without imagePage
}

// leafWithLongKeys decodes the cold bytes of such a leaf. They may be untrusted input.
func (s *Space) leafWithLongKeys(b []byte) (*leaf, error) {
	in := &reader{r: bytes.NewReader(b), space: s, isStub: true}
	c, err := in.leaf(true)
	if err == nil && !c.canBeCold() {
		err = errColdLeaf
	}
	return &c.leaf, err
}
