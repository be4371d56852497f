package keyspace

import (
	"bytes"
	"fmt"
)

// A small collection is stored inside the record of its key. Its items follow each other:
//
//	n  length of the key, an unsigned varint
//	n  length of the value, an unsigned varint
//	   key
//	   value
//
// This takes a third less memory than a page. Single items are searched in this form. For
// everything else it is converted to a page. A change converts it to the dense form, if its kind has one.

// packed returns the items in this form. ok is false if they do not fit into a record, or if
// items have an expiry: only a page stores the earliest expiry.
//
// Invariant: the result depends only on the items. It must be the same on all nodes, although
// the distribution of items over leaves is not: that also depends on earlier clones.
func (it *Items) packed(d *disk) (b []byte, ok bool) {
	const maxTotalBytes = 6 * maxInline // the shortest item takes 2 bytes here, and 9 in the totals
	if it.isPinned || it.SoonestMs() != never || it.totals.bytes > maxTotalBytes {
		return nil, false
	}
	size := 0
	if it.totals.cold == 0 && !it.root.leaves(func(l *child) bool {
		n := l.page.count()
		size += l.live() - l.page.index(n) - n // without the index and the head bytes of the records
		return size <= maxInline && !l.hasLarge()
	}) {
		return nil, false
	}
	b = make([]byte, 0, size)
	ok = it.between(d, 0, it.root.count, func(r *Record) bool {
		if r.isLarge() {
			return false
		}
		b = append(append(appendNumbers(b, len(r.Key), len(r.Short)), r.Key...), r.Short...)
		return len(b) <= maxInline
	})
	return b, ok
}

// open converts a small collection to a tree.
func (it *Items) open() {
	if len(it.small) > 0 {
		if m := it.space.meter; m != nil {
			m.Count(it.Len()/4, len(it.small)+it.Len()*(entryOf(true)+1))
		}
		it.root.leaf = leaf{page: it.space.unpack(it.form, it.small, 0), made: firstGeneration}
		it.small = nil
	}
}

// unpack returns a page with the items of a small collection and with spare bytes of free
// space.
func (s *Space) unpack(f form, b []byte, spare int) page {
	count := countPacked(b)
	p := newPage(pageHead + len(b) + count*(entryOf(f.hasPlaces())+1) + spare)
	p.begin(f.hasPlaces())
	it, used := Items{form: f, space: s}, 0
	for i := range count {
		size := packedSize(b)
		used += 1 + size
		item := p[len(p)-used:]
		item[0] = byte(String)
		copy(item[1:], b[:size])
		at := layoutOf(item)
		p.setIndex(i, it.place(item[at.key:at.value]), used)
		b = b[size:]
	}
	p.setCount(count)
	p.setUsed(used)
	return p
}

func countPacked(b []byte) (count int) {
	for ; len(b) > 0; count++ {
		b = b[packedSize(b):]
	}
	return count
}

// findPacked reads the item with the given key into r and reports whether it exists.
func findPacked(b, key []byte, r *Record) bool {
	for item := new(Record); len(b) > 0; {
		b = readPacked(b, item)
		if bytes.Equal(item.Key, key) {
			*r = *item
			return true
		}
	}
	return false
}

// readPacked reads the first item of b into r, and returns the other items.
func readPacked(b []byte, r *Record) (rest []byte) {
	keyLen, n := uvarint(b, 0)
	valueLen, n := uvarint(b, n)
	value, end := n+keyLen, n+keyLen+valueLen
	*r = Record{Kind: String, Key: b[n:value:value], Short: b[value:end:end]}
	return b[end:]
}

// packedSize returns the size of the first item of b.
func packedSize(b []byte) int {
	key, n := uvarint(b, 0)
	value, n := uvarint(b, n)
	return n + key + value
}

// checkPacked returns an error if b is not a valid small collection of the given kind. b is
// untrusted input.
func checkPacked(kind Kind, b []byte) error {
	if len(b) == 0 || len(b) > maxInline {
		return fmt.Errorf("a packed collection of %d bytes", len(b))
	}
	for len(b) > 0 {
		key, value, n, err := checkLengths(b, maxInline)
		if err == nil && n+key+value > len(b) {
			err = errRecord
		}
		if err == nil {
			err = kind.checkItem(b[n : n+key])
		}
		if err != nil {
			return err
		}
		b = b[n+key+value:]
	}
	return nil
}
