package keyspace

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// A small list, hash, set or sorted set is dense. Like a packed one, it is stored inside the
// record of its key. But it stores numbers as numbers (dense_format.go), and each method works on its bytes. A change
// needs no journal and no totals: it goes to a copy of the bytes, and Space.Put handles that like a short string.
//
// A collection becomes a tree if it outgrows this form, or if an item gets an expiry. It comes back only when it is
// small enough to be packed, so no write must encode a whole tree to learn its size. The form thus depends on earlier
// commands. But these are the same on all nodes, and images, stubs and the journal keep the form.

// MaxDenseBytes bounds a dense collection together with its key. No other record is longer, see maxPage.
const MaxDenseBytes = 2 * maxInline

// The most items of a dense collection. A search reads all of them. Redis has the same limits by default.
const maxDenseItems, maxDenseScores = 512, 128

func (k Kind) maxDenseItems() int {
	if k == SortedSet {
		return maxDenseScores
	}
	return maxDenseItems
}

func (k Kind) mayBeDense() bool { return k == List || k == Set || k == SortedSet || k == Hash }

// IsDense reports whether the value is a dense collection.
func (r *Record) IsDense() bool {
	if r.Items != nil {
		return r.Items.isDense
	}
	return r.Kind.mayBeDense() && isDense(r.Short)
}

// editDense returns a dense copy of a collection that is dense, packed or missing.
func (s *Space) editDense(f form, stored []byte) *Items {
	const spareBytes = 64 // for items to be added
	it := s.denseMemory.take()
	small := slices.Grow(it.small[:0], len(stored)+spareBytes)[:denseHeadBytes]
	*it = Items{tree: newTree(), form: f, isDense: true, isNew: true, space: s, made: s.current, small: small}
	if isDense(stored) {
		it.small, it.root.count = append(it.small[:0], stored...), denseCount(stored)
		s.count(0, len(stored))
		return it
	}
	for ; len(stored) > 0; it.root.count++ {
		var r Record
		stored = readPacked(stored, &r)
		it.small = f.kind.appendItem(it.small, &r)
	}
	setDenseCount(it.small, it.Len())
	s.count(it.Len()/2, 0)
	return it
}

// denseMemory lets the first dense copy of each command use the memory of the one before. Put stores only its bytes, so
// nobody needs a copy after its command. Space.Sweep says when that has ended.
type denseMemory struct {
	items   *Items
	isInUse bool
}

func (m *denseMemory) take() *Items {
	if m.isInUse {
		return new(Items)
	}
	if m.items == nil {
		m.items = new(Items)
	}
	m.isInUse = true
	return m.items
}

func (m *denseMemory) release() {
	if m.isInUse && !m.items.isDense { // it has become a tree, which a key may have
		m.items = nil
	}
	m.isInUse = false
}

// storedDense returns the record to store for a dense collection. Under a long key, that has a tree.
func (s *Space) storedDense(r *Record) Record {
	stored := *r
	if r.Items != nil {
		stored.Short, stored.Items = r.Items.small, nil
	}
	if len(r.Key) > maxInline || len(r.Key)+len(stored.Short) > MaxDenseBytes {
		s.EditItems(&stored, r.Kind).becomeTree()
	}
	return stored
}

// becomeTree ends the dense form. Items that were read from it stay valid.
func (it *Items) becomeTree() {
	d, n := it.reader(denseHeadBytes, it.Len()), it.Len()
	it.space.countWrites(n, len(it.small))
	it.tree, it.small, it.isDense = newTree(), nil, false
	var r Record
	for i := range n {
		d.read(&r)
		if it.hasPlaces() {
			it.putIn(&it.tree, &r)
		} else {
			it.insertAt(i, &r)
		}
	}
	if it.needsIndex() {
		it.space.countWrites(n, len(d.b))
		it.indexMembers()
	}
}

// reader returns a reader for about n items from an offset on.
func (it *Items) reader(at, n int) denseReader {
	d := denseReader{kind: it.kind, b: it.small, at: at}
	if it.kind == SortedSet { // each key is a copy
		d.texts = make([]byte, 0, n*(2*scoreBytes+len(it.small)/max(1, it.Len())))
	}
	return d
}

// skip returns the offset that is n items after an offset.
func (it *Items) skip(at, n int) int {
	it.space.count(n/16, 0)
	return skipFields(it.small, at, n*it.kind.fieldsPerItem())
}

// offsetOf returns the offset of the item at a position, or of the end.
func (it *Items) offsetOf(position int) int {
	if position == it.Len() {
		return len(it.small)
	}
	return it.skip(denseHeadBytes, position)
}

// appendOffsets appends the offsets of the first n items, and the one after them.
func (it *Items) appendOffsets(offsets []uint16, n int) []uint16 {
	it.space.count(n/16, 0)
	at, fields := denseHeadBytes, it.kind.fieldsPerItem()
	for range n {
		offsets = append(offsets, uint16(at))
		at = skipFields(it.small, at, fields)
	}
	return append(offsets, uint16(at))
}

// findDense returns the offsets from ≤ i < to of the item with a name or a member. If there is none, they are equal.
// With EncodingListed or isAmongNumbers, the item then belongs there.
func (it *Items) findDense(name []byte) (from, to int) {
	b := it.small
	if n, ok := it.isAmongNumbers(name); ok {
		it.space.count(findSteps, 0)
		return searchNumbers(b, n)
	}
	it.space.count(1+it.Len()/16, 0)
	if len(name) > MaxDenseBytes {
		return len(b), len(b)
	}
	want := appendField(make([]byte, 0, 64), name)
	last, hasScore, hasValue := len(want)-1, it.kind == SortedSet, it.kind == Hash
	for from = denseHeadBytes; from < len(b); from = to {
		start := from
		if hasScore {
			start = fieldEnd(b, from)
		}
		to = fieldEnd(b, start)
		field := b[start:to]
		if hasValue {
			to = fieldEnd(b, to)
		}
		if len(field) == len(want) && field[last] == want[last] && bytes.Equal(field, want) { // as in leaf.scan
			return from, to
		}
	}
	return len(b), len(b)
}

// isAmongNumbers reports whether a member and all members of a set are stored as numbers, in ascending order.
func (it *Items) isAmongNumbers(member []byte) (n uint64, ok bool) {
	if it.ordering != EncodingNumeric || it.Len() > 0 && it.small[denseHeadBytes]&1 == 0 { // negative ones come first
		return 0, false
	}
	return parseNatural(member)
}

// getDense is Get. In a sorted set it takes a member.
func (it *Items) getDense(name []byte, r *Record) (found bool) {
	from, to := it.findDense(name)
	if from < to {
		d := it.reader(from, 1)
		d.read(r)
	}
	return from < to
}

// rankDense returns the position and the offset of the first item that is not before key. Not for EncodingListed.
func (it *Items) rankDense(key []byte) (position, offset int, found bool) {
	offsets := it.appendOffsets(make([]uint16, 0, maxDenseItems+1), it.Len())
	it.space.count(findSteps, 0)
	place, d := it.place(key), it.reader(0, 1)
	position, found = sort.Find(it.Len(), func(i int) int {
		var r Record
		d.at, d.texts = int(offsets[i]), d.texts[:0]
		d.read(&r)
		if it.ordering == EncodingNumeric {
			return CompareIntegers(key, r.Key)
		}
		return cmp.Or(cmp.Compare(place, it.place(r.Key)), bytes.Compare(key, r.Key))
	})
	return position, int(offsets[position]), found
}

// betweenDense is Between.
func (it *Items) betweenDense(from, to int, visit func(r *Record) bool) {
	if from >= to {
		return
	}
	var r Record
	d, count := it.reader(it.offsetOf(from), to-from), walkCount{space: it.space}
	for range to - from {
		d.read(&r)
		count.add(&r)
		if !visit(&r) {
			break
		}
	}
	count.flush()
}

// backwardsDense is Backwards.
func (it *Items) backwardsDense(from, to int, visit func(r *Record) bool) {
	if to-from <= 1 {
		it.betweenDense(from, to, visit)
		return
	}
	var r Record
	d, offsets := it.reader(0, to-from), it.appendOffsets(make([]uint16, 0, maxDenseItems+1), to)
	for i := to - 1; i >= from; i-- {
		d.at = int(offsets[i])
		d.read(&r)
		it.space.count(1, r.size())
		if !visit(&r) {
			return
		}
	}
}

// searchDense is Search.
func (it *Items) searchDense(element []byte, first, end, step int, visit func(position int) bool) {
	if first == end || len(element) > MaxDenseBytes {
		return
	}
	want := appendField(make([]byte, 0, 64), element)
	offsets := it.appendOffsets(make([]uint16, 0, maxDenseItems+1), max(first+1, end))
	for i := first; i != end; i += step {
		it.space.count(1, 0)
		if bytes.Equal(it.small[offsets[i]:offsets[i+1]], want) && !visit(i) {
			return
		}
	}
}

// walkDense is Walk.
func (it *Items) walkDense(from uint32, visit func(place uint32, r *Record) bool) {
	it.betweenDense(0, it.Len(), func(r *Record) bool {
		if it.kind == SortedSet || !it.hasPlaces() {
			return visit(0, r)
		}
		place := it.place(r.Key)
		return place < from || visit(place, r)
	})
}

// putDense is store. It returns false like writeDense.
func (it *Items) putDense(r *Record) (ok bool) {
	if _, isNumber := it.isAmongNumbers(r.Key); isNumber || it.ordering == EncodingListed {
		from, to := it.findDense(r.Key)
		return it.writeDense(from, to, r)
	}
	_, from, found := it.rankDense(r.Key)
	if found {
		return it.writeDense(from, it.skip(from, 1), r)
	}
	return it.writeDense(from, from, r)
}

// writeDense replaces the item at the offsets from ≤ i < to by r. If these are equal, it inserts r. If r does not
// fit, the collection becomes a tree without this change, and writeDense returns false.
func (it *Items) writeDense(from, to int, r *Record) (ok bool) {
	count := it.Len()
	if from == to {
		count++
	}
	if count <= it.kind.maxDenseItems() && r.ExpireAt == 0 && r.Long == nil && r.size() <= MaxDenseBytes {
		item := it.kind.appendItem(make([]byte, 0, 128), r) // r may point into the bytes that move
		if len(it.small)-(to-from)+len(item) <= MaxDenseBytes {
			it.splice(from, to, item, count)
			return true
		}
	}
	it.becomeTree()
	return false
}

// splice replaces the bytes from ≤ i < to. Afterwards there are count items.
func (it *Items) splice(from, to int, item []byte, count int) {
	it.small, it.root.count = slices.Replace(it.small, from, to, item...), count
	setDenseCount(it.small, count)
}

// removeDense is Remove and RemoveMember.
func (it *Items) removeDense(name []byte) (found bool) {
	from, to := it.findDense(name)
	if from < to {
		it.space.count(itemWriteSteps, len(name))
		it.splice(from, to, nil, it.Len()-1)
	}
	return from < to
}

// removeBetweenDense is RemoveBetween.
func (it *Items) removeBetweenDense(from, to int) {
	it.checkRange(from, to)
	if it.kind == SortedSet { // as in a tree, so that the steps of a command grow evenly
		it.space.count((to-from)*itemWriteSteps, 0)
	}
	if from < to {
		start := it.offsetOf(from)
		it.splice(start, it.skip(start, to-from), nil, it.Len()-(to-from))
	}
}

// removeEachDense is RemoveEach.
func (it *Items) removeEachDense(positions []int) {
	at, next := denseHeadBytes, 0
	for _, position := range positions {
		at, next = it.skip(at, position-next), position+1
		it.splice(at, it.skip(at, 1), nil, it.Len()-1)
	}
}

// reorderDense gives the collection another form.
func (it *Items) reorderDense(next form) {
	if next.ordering == EncodingListed {
		it.form = next
		return
	}
	old := *it
	*it = *it.space.editDense(next, nil)
	old.betweenDense(0, old.Len(), func(item *Record) bool {
		it.space.count(itemWriteSteps, item.size())
		return it.putDense(item) // the same items fit again
	})
}
