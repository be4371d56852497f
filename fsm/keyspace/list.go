package keyspace

import (
	"bytes"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// List elements are records without keys. They are found by position.

// Insert adds a list element before the one at position; the length of the list is allowed,
// too. It handles r like Space.Put.
func (it *Items) Insert(position int, r *Record) {
	it.space.countWrite(r.size())
	if it.isDense {
		if at := it.offsetOf(position); it.writeDense(at, at, r) {
			return
		}
	}
	if c := it.recording(); c != nil {
		c.bytes = appendElement(c.bytes, stepInsert, position, r)
	}
	it.insertAt(position, r)
}

func (it *Items) insertAt(position int, r *Record) {
	it.saveBetween(removeElement, position, position)
	it.order -= it.links(position, position)
	g := it.generations()
	it.insert(g, position, canonical(g, r))
	it.order += it.links(position, position+1)
}

// Replace replaces the list element at position.
func (it *Items) Replace(position int, r *Record) {
	it.space.countWrite(r.size())
	if it.isDense {
		if at := it.offsetOf(position); it.writeDense(at, it.skip(at, 1), r) {
			return
		}
	}
	if c := it.recording(); c != nil {
		c.bytes = appendElement(c.bytes, stepReplace, position, r)
	}
	it.saveBetween(replaceElement, position, position+1)
	it.order -= it.links(position, position+1)
	g := it.generations()
	it.replace(g, position, canonical(g, r))
	it.order += it.links(position, position+1)
}

// Search calls visit with the position of each list element that equals element, until visit returns false. It goes
// from the position first in steps of 1 or −1, and stops before end.
func (it *Items) Search(element []byte, first, end, step int, visit func(position int) bool) {
	if it.isDense {
		it.searchDense(element, first, end, step, visit)
		return
	}
	it.open()
	w := it.walker(it.space.disk, first, end, step)
	for w.position != end {
		c, i := it.childAt(w.position)
		for l := w.leaf(c); 0 <= i && i < c.count && w.position != end; i += step {
			if position := w.position; it.nextEquals(&w, l, i, element) && !visit(position) {
				return
			}
		}
	}
}

// nextEquals compares the next element of a walk, which is record i of l. A short one needs no decoding.
func (it *Items) nextEquals(w *walker, l *leaf, i int, element []byte) bool {
	if b := l.page.record(i); b[0] == byte(String) && b[2] < 0x80 { // it has no key, and begins at offset 3
		w.position += w.step
		it.space.count(1, int(b[2]))
		return bytes.Equal(b[3:3+int(b[2])], element)
	}
	var r Record
	w.decode(l, i, &r)
	it.space.count(1, r.size())
	return r.Equals(element)
}

// The digest of a list must depend on the order of its elements, but LPUSH must not read the
// whole list. Therefore Items.order is a sum over all pairs of neighbours. The beginning and
// the end of the list count as neighbours, too.

// links returns the part of the sum that belongs to the elements at positions from ≤ i < to:
// all pairs that contain one of them.
func (it *Items) links(from, to int) (order uint64) {
	if it.ordering == EncodingListed {
		return it.keyLinks(from, to)
	}
	if it.kind != List {
		return 0
	}
	last := it.hashAt(from - 1)
	w := it.walker(it.space.disk, from, to, 1)
	w.keepsLargeStubs = true
	it.root.between(&w, from, to, func(r *Record) bool {
		hash := elementHash(r)
		order, last = order+link(last, hash), hash
		return true
	})
	return order + link(last, it.hashAt(to))
}

// link returns what two neighbours with these hashes add to the sum.
func link(first, second uint64) uint64 { return bits.RotateLeft64(first, 31)*digestFactor ^ second }

// hashAt returns the hash of element i, or 0 before the first and after the last element.
func (it *Items) hashAt(i int) uint64 {
	if i < 0 || i >= it.root.count {
		return 0
	}
	_, r := it.storedAt(it.space.disk, i)
	if r.isStub && !stub(r.Short).isLarge() {
		it.space.disk.load(&r)
	}
	return elementHash(&r)
}

// elementHash also takes a long element with a stub. So removing that, or changing its neighbour, does not read it.
func elementHash(r *Record) uint64 {
	if r.isStub {
		t := r.blobOfStub()
		return t.sum + uint64(t.length)
	}
	if r.Long != nil {
		return r.Long.sum + uint64(r.Long.length)
	}
	return xxhash.Sum64(r.Short) | 1
}
