package keyspace

import (
	"bytes"
	"cmp"
	"sort"
)

// A hash or a set with one of the following encodings has an order that clients can rely on. Its
// items are stored by position, like the elements of a list, so they have no places. This takes
// less memory. But a search may read all keys, so these encodings are for small collections.
const (
	// EncodingListed keeps the items of a hash or a set in the order of insertion.
	EncodingListed Encoding = 1
	// EncodingNumeric keeps the members of a set in ascending order. They are decimal integers.
	EncodingNumeric Encoding = 3
)

// form says how the items of a collection are stored.
type form struct {
	kind     Kind
	ordering Encoding // EncodingListed, EncodingNumeric, or 0 for the usual order of the kind
	isPinned bool     // see Pinned
}

func formOf(kind Kind, e Encoding) form {
	if kind == Set && e == EncodingNumeric || (kind == Set || kind == Hash) && e == EncodingListed {
		return form{kind: kind, ordering: e}
	}
	if kind.IsRegistered() {
		return form{kind: Stream, isPinned: kind == Pinned}
	}
	return form{kind: kind}
}

func (f form) emptyTree() tree {
	t := newTree()
	t.neverSpills = f.isPinned
	return t
}

func (f form) isOrdered() bool { return f.ordering != 0 }

func (f form) hasPlaces() bool { return f.kind != List && !f.isOrdered() }

// SetEncoding changes the encoding of a hash or a set after EditItems, and moves the items to the
// order of this encoding. For EncodingListed they keep their present order.
func (r *Record) SetEncoding(e Encoding) {
	r.Encoding = e
	it, next := r.Items, formOf(r.Kind, e)
	if it.form == next {
		return
	}
	if it.isDense {
		it.reorderDense(next)
		return
	}
	if c := it.recording(); c != nil {
		c.bytes = append(c.bytes, stepReorder, byte(e))
	}
	it.mustSave(maxSavedAtOnce) // saves the whole collection
	old := it.tree
	it.tree, it.form, it.order = newTree(), next, 0
	old.between(it.space.disk, 0, old.root.count, func(item *Record) bool {
		it.space.count(itemWriteSteps, len(item.Key)+len(item.Short)) // a long value is not copied
		it.store(item)
		return true
	})
}

// putOrdered replaces the item with the same key, or adds r where it belongs.
func (it *Items) putOrdered(r *Record) {
	position, found := it.position(r.Key)
	if !found {
		it.insertAt(position, r)
		return
	}
	it.saveBetween(replaceElement, position, position+1)
	g := it.generations()
	it.replace(g, position, new(canonical(g, r)))
}

// position returns where the item with a key is, or where it must be added.
func (it *Items) position(key []byte) (position int, found bool) {
	if it.ordering == EncodingNumeric {
		it.space.count(findSteps, 0)
		return sort.Find(it.Len(), func(i int) int { return CompareIntegers(key, it.keyAt(it.space.disk, i)) })
	}
	it.root.leaves(func(c *child) bool {
		i := it.space.disk.leaf(c).scan(key)
		position, found = position+i, i < c.count
		return !found
	})
	it.space.count(position/16, position*len(key)/16) // comparing is faster than copying
	return position, found
}

// scan returns the position of the record with a key, or the number of records. Most other keys
// differ in their length or in their last byte, and these are cheap to compare.
func (l *leaf) scan(key []byte) int {
	n, last := l.page.count(), len(key)-1
	for i := range n {
		if other, _, isPlain := plainItem(l.page.record(i)); isPlain {
			if len(other) != len(key) || last >= 0 && other[last] != key[last] {
				continue
			}
		}
		if bytes.Equal(l.key(i), key) {
			return i
		}
	}
	return n
}

// CompareIntegers compares two decimal integers without leading zeros.
func CompareIntegers(a, b []byte) int {
	isNegative := func(n []byte) bool { return len(n) > 0 && n[0] == '-' }
	switch {
	case isNegative(a) && isNegative(b):
		a, b = b, a
	case isNegative(a):
		return -1
	case isNegative(b):
		return 1
	}
	if len(a) != len(b) {
		return cmp.Compare(len(a), len(b))
	}
	return bytes.Compare(a, b)
}
