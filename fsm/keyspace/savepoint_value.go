package keyspace

import (
	"fmt"
	"slices"

	"redoubt/internal/bigbytes"
)

// oldValue undoes one change of a collection or a long string. These change in place, so it is not
// enough to save the record of their key.
type oldValue struct {
	undo     undoKind
	hadIndex bool // the collection had Items.members
	place    uint32
	position int
	order    uint64 // Items.order
	length   int    // of the string
	items    *Items
	record   Record
}

type undoKind uint8

const (
	restoreItem    undoKind = iota // record at place
	restoreMember                  // the same in Items.members
	insertElement                  // record at position
	replaceElement                 // by record at position
	removeElement                  // at position
	restoreItems                   // all of them, from record.Items
	restoreBytes                   // record.Short at position of record.Long
)

func (old *oldValue) restore(s *Space) {
	it, r := old.items, &old.record
	switch old.undo {
	case restoreBytes:
		r.Long.write(&s.generations, old.position, r.Short)
		r.Long.truncate(&s.generations, old.length)
		return
	case restoreItems:
		it.tree, it.form, it.members = r.Items.tree, r.Items.form, r.Items.members
	case restoreItem:
		it.restore(it.generations(), old.place, r)
	case restoreMember:
		it.members.restore(it.generations(), old.place, r)
	case insertElement:
		it.insert(it.generations(), old.position, r)
	case replaceElement:
		it.replace(it.generations(), old.position, r)
	case removeElement:
		it.removeBetween(it.generations(), old.position, old.position+1)
	}
	it.order = old.order
	if !old.hadIndex {
		it.members = nil
	}
}

// maxSavedAtOnce is the number of items from which on a clone of their collection is cheaper.
const maxSavedAtOnce = 128

// mustSave reports whether the caller must save n items before it changes them.
func (it *Items) mustSave(n int) bool {
	j := &it.space.journal
	if !j.isOpen || it.savedIn == j.epoch {
		return false
	}
	if j.isCovered && !it.space.frozen(it.made) { // it is newer than the clone, so RollBack drops it
		return false
	}
	if n < maxSavedAtOnce && !it.space.isJournalFull() {
		return true
	}
	it.save(restoreItems).record.Items = it.clone(it.space)
	it.savedIn = j.epoch
	j.size += int(it.totals.bytes) + maxChildren*savedBytes // the changes copy pages and nodes
	return false
}

func (it *Items) save(undo undoKind) *oldValue {
	j := &it.space.journal
	if len(j.values) == 0 || j.values[len(j.values)-1].items != it {
		j.keeps(it.space.disk, int(it.totals.bytes))
	}
	j.values = append(j.values, oldValue{undo: undo, items: it, order: it.order, hadIndex: it.members != nil})
	return &j.values[len(j.values)-1]
}

// keeps counts a value that the journal refers to. If it gets a stub, only the journal keeps it in memory.
func (j *journal) keeps(d *disk, valueBytes int) {
	if (d.isSpilling || d.hasNoRoom()) && valueBytes <= MaxWholeBytes {
		j.size += valueBytes
	}
}

// saveItem saves the record of a key in t, which is it.tree or it.members. old is missing for a new key.
func (it *Items) saveItem(t *tree, place uint32, key []byte, old *Record) {
	if !it.mustSave(1) {
		return
	}
	saved := it.save(restoreItem)
	saved.place, saved.record = place, *old
	if t == it.members {
		saved.undo = restoreMember
	}
	it.space.journal.own(&saved.record, key)
}

// saveBetween saves the items at positions from ≤ i < to.
func (it *Items) saveBetween(undo undoKind, from, to int) {
	it.checkRange(from, to)
	if !it.mustSave(to - from) {
		return
	}
	if undo == removeElement {
		it.save(undo).position = from
		it.space.journal.size += savedBytes
	}
	for i := from; i < to; i++ {
		it.saveAt(undo, i, from)
	}
}

// saveEach saves the items at ascending positions before they are removed.
func (it *Items) saveEach(positions []int) {
	it.checkRange(positions[0], positions[len(positions)-1]+1)
	if it.mustSave(len(positions)) {
		for _, position := range slices.Backward(positions) {
			it.saveAt(it.undoOfRemoval(), position, position)
		}
	}
}

func (it *Items) undoOfRemoval() undoKind {
	if it.hasPlaces() {
		return restoreItem
	}
	return insertElement
}

// saveAt saves the item at a position. RollBack puts it at undoAt.
func (it *Items) saveAt(undo undoKind, position, undoAt int) {
	old := it.save(undo)
	old.position = undoAt
	old.place, old.record = it.storedAt(it.space.disk, position)
	it.space.journal.own(&old.record, old.record.Key)
}

// checkRange panics before a change begins. A panic in the middle of it could not be undone.
func (it *Items) checkRange(from, to int) {
	if from < 0 || to > it.Len() {
		panic(fmt.Sprintf("keyspace: a change of the items from %d to %d of %d", from, to, it.Len()))
	}
}

// saveBytes saves n bytes of a string from offset at on, and its length.
func (j *journal) saveBytes(d *disk, t *Text, at, n int) {
	if !j.isOpen || j.isCovered {
		return
	}
	at, end := min(at, t.length), min(at+n, t.length)
	j.bytes = bigbytes.NextBlock(j.bytes, end-at)
	start := len(j.bytes)
	for chunk := range t.chunks(d, at, end) {
		j.bytes = append(j.bytes, chunk...)
	}
	if len(j.values) == 0 || j.values[len(j.values)-1].record.Long != t {
		j.keeps(d, t.length)
	}
	old := Record{Long: t, Short: j.bytes[start:]}
	j.values = append(j.values, oldValue{undo: restoreBytes, position: at, length: t.length, record: old})
	j.size += savedBytes + len(j.bytes) - start
}

// truncate shortens the Text to n bytes.
func (t *Text) truncate(g *generations, n int) {
	t.digest()
	blocks := (n + blockBytes - 1) / blockBytes
	for i, b := range t.blocks[blocks:] {
		t.sum -= b.hash
		if b.offset != 0 {
			t.coldBytes -= t.blockLength(blocks + i)
		}
	}
	t.blocks = slices.Delete(t.blocks, blocks, len(t.blocks))
	if last := blocks - 1; n < t.length && last >= 0 && !t.blocks[last].isZeros() {
		t.blocks[last].data = t.writableBlock(g, last)[:n-last*blockBytes]
	}
	t.length = n
	t.digest()
}
