package keyspace

import (
	"fmt"
	"slices"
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
	run      *run // as in oldKey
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
	s.beginRestore(it)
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

// beginRestore spills the previous collection if the undo goes on to another value and has no room. next is nil for a
// string. A command spills when it writes the key, but an undo writes its keys only after all values.
func (s *Space) beginRestore(next *Items) {
	last := s.journal.restoring
	s.journal.restoring = next
	if last == nil || last == next || last.isPinned || (&large{items: last}).fitsStub() {
		return
	}
	if s.disk.hasNoRoom() {
		spillerOfChange(s.disk).collection(last)
	}
}

// maxSavedAtOnce is the number of items from which on a clone of their collection is cheaper.
const maxSavedAtOnce = 128

// mustSave reports whether the caller must save n items before it changes them.
func (it *Items) mustSave(n int) bool {
	j := &it.space.journal
	if !j.isOpen {
		return false
	}
	needsClone := it.space.fitJournal() // it may have to spill an earlier clone of this collection
	if max(it.made, it.savedIn) > j.epoch {
		return false
	}
	if j.isCovered && !it.space.frozen(it.made) { // it is newer than the clone, so RollBack drops it
		return false
	}
	if n < maxSavedAtOnce && !needsClone {
		return true
	}
	saved := &it.save(restoreItems).record
	saved.Items = it.clone(it.space)
	it.savedIn = it.space.current
	j.size += savedBytes + emptyItemsBytes
	j.hold(saved)
	return false
}

func (it *Items) save(undo undoKind) *oldValue {
	j := &it.space.journal
	hadIndex := it.members != nil
	j.values = append(j.values, oldValue{undo: undo, items: it, order: it.order, hadIndex: hadIndex})
	return &j.values[len(j.values)-1]
}

// editsCopy reports whether a change should leave the large value of r as it is, so that the journal can spill it.
// After a change in place, the journal would keep it in memory although its key gets a stub.
func (s *Space) editsCopy(r *Record) bool {
	j := &s.journal
	isTight := j.hasSpilled || s.disk.hasNoRoom()
	return isTight && j.isOpen && !j.isCovered && r.made() <= j.epoch && r.takesLittleMemory()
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
	it.space.journal.hold(old)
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
	it.space.journal.hold(&old.record)
}

// checkRange panics before a change begins. A panic in the middle of it could not be undone.
func (it *Items) checkRange(from, to int) {
	if from < 0 || to > it.Len() {
		panic(fmt.Sprintf("keyspace: a change of the items from %d to %d of %d", from, to, it.Len()))
	}
}

// mustSave reports whether an undo needs the bytes that a change of t replaces.
func (j *journal) mustSave(t *Blob) bool { return j.isOpen && !j.isCovered && t.made <= j.epoch }

// needsCloneOf reports whether the next changes must go to a clone of t. One command may change a string millions of
// times. After the clone, the journal saves no more of these changes. It keeps t as the old value of the key.
//
// A clone of one string is cheaper than a clone of the Space. So if there is room, a quarter of a full journal is
// enough to cause it.
func (s *Space) needsCloneOf(t *Blob) bool {
	j := &s.journal
	if !j.mustSave(t) {
		return false
	}
	return s.fitJournal() || j.size > maxJournalBytes/4 && s.disk.hasRoomForClone()
}

// saveBytes saves n bytes of a string from offset at on, and its length.
func (s *Space) saveBytes(t *Blob, at, n int) {
	j := &s.journal
	if !j.mustSave(t) {
		return
	}
	save := func(position int, b []byte) {
		s.fitJournal()
		old := oldValue{undo: restoreBytes, position: position, length: t.length}
		old.record = Record{Long: t, Short: b}
		j.own(&old.record, nil)
		j.values = append(j.values, old)
	}
	at, end := min(at, t.length), min(at+n, t.length)
	if at == end {
		save(at, nil)
	}
	for chunk := range t.chunks(s.disk, at, end) {
		save(at, chunk)
		at += len(chunk)
	}
}

// truncate shortens the Blob to n bytes.
func (t *Blob) truncate(g *generations, n int) {
	t.digest()
	blocks := (n + blockBytes - 1) / blockBytes
	for i, b := range t.blocks[blocks:] {
		t.removeFromSum(b.hash)
		if b.offset != 0 {
			t.coldBytes -= t.blockLength(blocks + i)
		}
	}
	t.blocks = fitted(slices.Delete(t.blocks, blocks, len(t.blocks)), 0)
	if last := blocks - 1; n < t.length && last >= 0 && !t.blocks[last].isZeros() {
		t.blocks[last].data = fitted(t.writableBlock(g, last)[:n-last*blockBytes], 0)
	}
	t.length = n
	t.digest()
}
