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
	before, after := it.neighbours(position, position)
	g := it.generations()
	it.insert(g, position, new(canonical(g, r)))
	it.order += it.linksBetween(before, position, position+1, after) - link(before, after)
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
	before, after := it.neighbours(position, position+1)
	it.order -= it.linksBetween(before, position, position+1, after)
	g := it.generations()
	it.replace(g, position, new(canonical(g, r)))
	it.order += it.linksBetween(before, position, position+1, after)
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
	if _, value, isPlain := plainItem(l.page.record(i)); isPlain {
		w.position += w.step
		it.space.count(1, len(value))
		return bytes.Equal(value, element)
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
func (it *Items) links(from, to int) uint64 {
	before, after := it.neighbours(from, to)
	return it.linksBetween(before, from, to, after)
}

// neighbours returns the hashes of the elements around some positions. A change needs them before and after.
func (it *Items) neighbours(from, to int) (before, after uint64) {
	return it.hashAt(from - 1), it.hashAt(to)
}

// linksBetween is links for a caller that has the neighbours.
func (it *Items) linksBetween(before uint64, from, to int, after uint64) (order uint64) {
	add := func(hash uint64) { order, before = order+link(before, hash), hash }
	switch {
	case it.ordering == EncodingListed || to-from == 1:
		for i := from; i < to; i++ {
			add(it.hashAt(i))
		}
	case it.kind == List: // a walk reads ahead
		w := it.walker(it.space.disk, from, to, 1)
		w.keepsLargeStubs = true
		it.root.each(&w, from, func(r *Record) bool {
			add(elementHash(r))
			return true
		})
	}
	add(after)
	return order
}

// link returns what two neighbours with these hashes add to the sum.
func link(first, second uint64) uint64 { return bits.RotateLeft64(first, 31)*digestFactor ^ second }

// hashAt returns the hash of element i. It is 0 before the first and after the last element, and in a collection whose
// order follows from its items.
//
// With EncodingListed it is that of the key, so a new value does not change the sum. Only the beginning of a long key
// is read, because the meter does not count the neighbours of an item.
func (it *Items) hashAt(i int) uint64 {
	if i < 0 || i >= it.root.count || it.kind != List && it.ordering != EncodingListed {
		return 0
	}
	l, at := it.leafAt(it.space.disk, i)
	if it.kind != List {
		key := l.key(at)
		return xxhash.Sum64(key[:min(len(key), maxInline)]) | 1
	}
	var r Record
	l.decode(l.page.record(at), &r)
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
