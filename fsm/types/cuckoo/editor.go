package cuckoo

import (
	"cmp"

	"redoubt/fsm/datatype"
)

// editor changes a filter. A command calls finish after its last change.
type editor struct {
	filter
	call   datatype.Call
	edit   datatype.Edit
	stored head
	plan   plan
}

func newEditor(c datatype.Call, key []byte) *editor {
	e := c.Edit(key)
	h := readHead(e)
	return &editor{filter: filter{head: h, value: e}, call: c, edit: e, stored: h}
}

func (f *editor) finish() {
	if f.head != f.stored {
		f.store(f.head)
	}
}

func (f *editor) store(h head) {
	h.write(f.edit)
	f.head, f.stored = h, h
}

func (f *editor) setSlot(at int, content byte) { f.edit.SetUint(at, 1, uint64(content)) }

// addResult says what has happened to an item.
type addResult uint8

const (
	wasPresent addResult = iota
	wasAdded
	isFull
	cannotGrow
)

func (f *editor) add(e entry) addResult {
	at, found := f.find(e, free)
	switch {
	case found:
		f.setSlot(at, e.fingerprint)
	case f.kickInto(f.tables-1, e): // it has stored the entry
	case f.expansion == 0:
		return isFull
	case f.grow():
		f.setSlot(f.bucketAt(f.tables-1, e.hash), e.fingerprint)
	default:
		return cannotGrow
	}
	f.items++
	return wasAdded
}

func (f *editor) grow() (ok bool) {
	grown := f.head
	grown.tables++
	if !grown.isValid() {
		return false
	}
	f.edit.Resize(f.slotsEnd()) // the old head is where the new slots will be
	f.store(grown)
	return true
}

// kickInto stores an entry whose buckets are full. The entry takes a slot, and kicks the fingerprint from there to its
// other bucket. That goes on until a bucket has a free slot. The kicks are only planned until then, so a failure
// writes nothing.
func (f *editor) kickInto(table int, e entry) (ok bool) {
	defer f.plan.clear()
	for kick := range f.maxKicks {
		at := f.bucketAt(table, e.hash) + kick%f.bucketSize
		kicked := cmp.Or(f.plan.fingerprints[at], byte(f.value.Uint(at, 1)))
		f.plan.set(f.call, at, e.fingerprint)
		e.fingerprint = kicked
		e.hash = e.otherHash()
		if freeAt, found := f.findInBucket(table, e.hash, free); found {
			f.setSlot(freeAt, e.fingerprint)
			for _, at := range f.plan.slots {
				f.setSlot(at, f.plan.fingerprints[at])
			}
			return true
		}
	}
	return false
}

// plan has the new fingerprints of slots. All items of a command use its memory in turn.
type plan struct {
	fingerprints map[int]byte
	slots        []int // the keys of the map, in an order that all nodes share
	countedSlots int
}

func (p *plan) set(c datatype.Call, at int, fingerprint byte) {
	const slotBytes = 128 // with the garbage from the growth of the map and the list
	c.Count(1)
	if len(p.slots) == p.countedSlots {
		c.Allocate(slotBytes)
		p.countedSlots++
	}
	if p.fingerprints == nil {
		p.fingerprints = map[int]byte{}
	}
	if p.fingerprints[at] == free {
		p.slots = append(p.slots, at)
	}
	p.fingerprints[at] = fingerprint
}

// clear takes time only for the current slots. The built-in clear would take it for the longest plan so far.
func (p *plan) clear() {
	for _, at := range p.slots {
		delete(p.fingerprints, at)
	}
	p.slots = p.slots[:0]
}

// maxCompactedByDeletion bounds the slots times the tables of a filter that a deletion compacts. A compaction may write
// the whole filter again, and a deletion must pass the limits of a command even on a full node.
const maxCompactedByDeletion = 1 << 20

func (f *editor) remove(e entry) (found bool) {
	at, found := f.find(e, e.fingerprint)
	if !found {
		return false
	}
	f.setSlot(at, free)
	f.items -= min(f.items, 1) // a head from outside may count too few
	f.deletes++
	if f.tables > 1 && f.deletes > f.items/10 && f.slotsEnd()*f.tables <= maxCompactedByDeletion {
		f.compact(false)
	}
	return true
}

// compact moves fingerprints to older tables, and drops the empty tables at the end of the chain. Unless it is
// thorough, it ends with the first table that stays.
func (f *editor) compact(isThorough bool) {
	const pieceBytes = 4 << 10
	f.call.Allocate(pieceBytes)
	buffer := make([]byte, pieceBytes)
	for table := f.tables - 1; table > 0; table-- {
		isEmpty := true
		for at, end := f.tableAt(table), f.tableAt(table+1); at < end; at += pieceBytes {
			isEmpty = f.drain(table, at, buffer[:min(pieceBytes, end-at)]) && isEmpty
		}
		if isEmpty && table == f.tables-1 {
			f.tables--
		} else if !isThorough {
			break
		}
	}
	f.deletes = 0
}

// drain moves the fingerprints in a piece of a table to older tables. It reads and writes the piece only once.
func (f *editor) drain(table, at int, piece []byte) (isEmpty bool) {
	f.call.Count(1 + len(piece)/64)
	f.value.ReadAt(piece, at)
	firstSlot := at - f.tableAt(table)
	isEmpty, hasChanged := true, false
	for i, fingerprint := range piece {
		switch {
		case fingerprint == free:
		case f.addBefore(table, entry{uint64((firstSlot + i) / f.bucketSize), fingerprint}):
			piece[i], hasChanged = free, true
		default:
			isEmpty = false
		}
	}
	if hasChanged {
		f.edit.Write(at, piece)
	}
	return isEmpty
}

// addBefore stores an entry in the oldest table that has a free slot for it.
func (f *editor) addBefore(table int, e entry) (ok bool) {
	for older := range table {
		if at, found := f.findInTable(older, e, free); found {
			f.setSlot(at, e.fingerprint)
			return true
		}
	}
	return false
}
