package keyspace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"

	"redoubt/internal/wire"
)

// Items is the content of a collection: the fields of a hash, the members of a set or sorted
// set, the elements of a list or the entries of a stream. Each item is a record. A small
// collection is stored inside the record of its key (packed.go, dense.go), a larger one in a tree like
// that of a database. The order of items is:
//
//	hash, set   by a secret hash of the key, or as the encoding says (ordered.go)
//	list        by position; elements have no keys
//	sorted set  by score and member, see sorted.go
//	stream      by key, which begins with a number, see streamPlace
type Items struct {
	tree
	form
	isDense bool // the items are in small, and the tree has only their number (dense.go)
	isNew   bool // no key has had it yet
	space   *Space
	// small is a small collection as stored in its record. open converts a packed one to the tree when
	// more than one item is read.
	small []byte
	made  uint64 // generation, as in leaf
	// shared: pages of this generation or older may also belong to another collection.
	shared uint64
	// members is an index from member to score. Only large sorted sets need it. When a set has become small, Space.Put
	// drops the index. The reason: an image has no index for a small set, so no image would refer to the cold leaves of
	// the index.
	members *tree
	// order is a hash of the order of a list or of EncodingListed, see list.go.
	order uint64
	// savedIn is the generation in which the journal has last saved the collection as a whole.
	savedIn uint64
	steps   *steps // for the effects; it may be nil
}

// Items returns the content of a collection for reading; it is empty for a missing key. The
// result is valid until the next Put.
func (s *Space) Items(r *Record) Items {
	if it := r.Items; it != nil { // not a full copy: shared may be written while a clone is read
		return Items{
			tree: it.tree, form: it.form, isDense: it.isDense, space: s,
			small: it.small, members: it.members, order: it.order,
		}
	}
	it := Items{tree: newTree(), form: formOf(r.Kind, r.Encoding), space: s, small: r.Short}
	if r.IsDense() {
		it.isDense, it.root.count = true, denseCount(r.Short)
		return it
	}
	it.root.count = countPacked(r.Short)
	s.count(it.root.count/16, 0)
	return it
}

// EditItems returns the content of a collection for writing. If r is a missing key, it becomes
// a collection of the given kind. The change takes effect when r is passed to Put. An empty
// collection must be removed instead.
func (s *Space) EditItems(r *Record, kind Kind) *Items {
	switch it := r.Items; {
	case it == nil && kind.mayBeDense():
		r.Kind, r.Short, r.Items = kind, nil, s.editDense(formOf(kind, r.Encoding), r.Short)
	case it == nil:
		r.Kind = kind
		f := formOf(kind, r.Encoding)
		it = &Items{tree: f.emptyTree(), form: f, isNew: true, space: s, made: s.current}
		if len(r.Short) > 0 {
			const spare = 64 // room for items to be added
			it.root.leaf = leaf{page: s.unpack(it.form, r.Short, spare), made: s.current}
			it.root.sum()
			for i := range it.root.count {
				it.totals.add(new(it.root.totalsOf(it.root.page.record(i))))
			}
			it.order = it.links(0, it.root.count)
			s.count(it.root.count/2, 0)
		}
		r.Short, r.Items = nil, it
	case s.frozen(it.made):
		r.Items, r.isCopy = it.copied(s), true
	case s.editsCopy(r):
		r.Items = it.clone(s)
	}
	return r.Items
}

// itemPlace returns the place of an item in a hash or a set.
func (s *Space) itemPlace(key []byte) uint32 { return uint32(s.secret.hash(key) >> 32) }

func (it *Items) place(key []byte) uint32 {
	switch {
	case !it.hasPlaces():
		return 0
	case it.kind == SortedSet:
		return binary.BigEndian.Uint32(key)
	case it.kind == Stream:
		return streamPlace(key)
	}
	return it.space.itemPlace(key)
}

// checkItem returns an error if key cannot be the key of an item in a collection of this kind.
func (k Kind) checkItem(key []byte) error {
	switch {
	case k == List && len(key) > 0:
		return errors.New("is an element of a list")
	case k == SortedSet && len(key) < scoreBytes:
		return errors.New("has no score")
	case k == Stream && (len(key) == 0 || key[0] >= streamTags):
		return errors.New("has no tag")
	}
	return nil
}

// streamTags is the number of parts that a stream may have. The first byte of a key says which part has the item.
const streamTags = 8

// streamPlace returns the place of an item in a stream, in the order of the keys. A key is a
// tag below 8, followed by other bytes, such as the milliseconds of an entry id. The place
// contains the tag, the number of significant bits and the highest bits after the first, so
// that ids of about the same time have different places.
func streamPlace(key []byte) uint32 {
	var number [8]byte
	copy(number[:], key[1:])
	n := binary.BigEndian.Uint64(number[:])
	magnitude := bits.Len64(n)
	highest := n << (64 - magnitude) << 1 >> 42
	return uint32(key[0])<<29 | uint32(magnitude)<<22 | uint32(highest)
}

// generations returns the generations of the Space. Shared pages count as frozen.
func (it *Items) generations() *generations {
	if it.shared <= it.space.newest {
		return &it.space.generations
	}
	g := it.space.generations
	g.newest = it.shared
	return &g
}

// needsIndex reports whether the collection must have the index Items.members when it is stored.
func (it *Items) needsIndex() bool { return it.kind == SortedSet && it.root.count > maxSearched }

func (it *Items) coldBytes() int64 {
	if it.members != nil {
		return it.totals.cold + it.members.totals.cold
	}
	return it.totals.cold
}

// Len returns the number of items.
func (it *Items) Len() int { return it.root.count }

// Get reads the item with the given key into r and reports whether it exists, like Space.Get.
// Not for lists.
func (it *Items) Get(key []byte, r *Record) (found bool) {
	if it.isDense {
		return it.getDense(key, r)
	}
	if len(it.small) > 0 {
		it.space.count(1+it.Len()/16, 0)
		return findPacked(it.small, key, r)
	}
	it.countFind(len(key))
	if !it.isOrdered() {
		found = it.space.findItem(&it.tree, it.place(key), key, r)
	} else if position, isThere := it.position(key); isThere {
		l, i := it.leafAt(it.space.disk, position)
		it.space.disk.decode(l, i, r)
		found = true
	}
	if found && r.Long != nil {
		it.space.count(0, r.Len())
	}
	return found
}

// Put adds an item or replaces the one with the same key, like Space.Put. For hashes, sets and
// streams only.
func (it *Items) Put(r *Record) {
	it.space.countWrite(r.size())
	if c := it.recording(); c != nil {
		c.bytes = appendPutItem(c.bytes, r)
	}
	if it.isDense && it.putDense(r) {
		return
	}
	it.store(r)
}

// findItem reads the record of a key in the tree of a collection into r, and reports whether it exists.
func (s *Space) findItem(t *tree, place uint32, key []byte, r *Record) bool {
	to, l, found := t.search(s.disk, place, key)
	s.itemRoute.record = noRecord
	if found {
		s.itemRoute = to
		s.disk.decode(l, to.record, r)
	}
	return found
}

// locate searches a key in t, which is it.tree or it.members, before a change. It reads the old record into r, which
// may have a stub then.
func (it *Items) locate(t *tree, key []byte, r *Record) (to route, place uint32, found bool) {
	s := it.space
	if l := t.follow(s.itemRoute, key); l != nil {
		l.decode(l.page.record(s.itemRoute.record), r)
		return s.itemRoute, l.page.place(s.itemRoute.record), true
	}
	if t == it.members {
		place = s.itemPlace(key)
	} else {
		place = it.place(key)
	}
	to, found = t.locate(s.disk, place, key, r)
	return to, place, found
}

func (it *Items) store(r *Record) {
	if it.isOrdered() {
		it.putOrdered(r)
	} else {
		it.putIn(&it.tree, r)
	}
}

// putIn puts a record into t, which is it.tree or it.members.
func (it *Items) putIn(t *tree, r *Record) {
	var old Record
	to, place, found := it.locate(t, r.Key, &old)
	it.saveItem(t, place, r.Key, &old)
	g := it.generations()
	t.putAt(g, to, found, place, new(canonical(g, r)))
	it.space.itemRoute.record = noRecord
}

// removeFrom is the opposite of putIn. The record must exist.
func (it *Items) removeFrom(t *tree, key []byte) {
	var old Record
	to, place, found := it.locate(t, key, &old)
	if !found {
		panic(errNoRecord)
	}
	it.saveItem(t, place, key, &old)
	t.removeAt(it.generations(), to)
}

// SoonestMs returns the earliest expiry of all items; math.MaxInt64: no item expires.
func (it *Items) SoonestMs() int64 { return it.root.soonest }

// Soonest returns the item that expires first. At least one item must have an expiry. Its key stays valid after its
// removal, and must not be changed.
func (it *Items) Soonest() Record {
	_, r := it.soonest(it.space.disk)
	r.Key = outsidePage(r.Key)
	return r
}

// Expired calls visit with the position of each item that has expired, in order.
func (it *Items) Expired(nowMs int64, visit func(position int)) {
	if it.root.soonest >= nowMs {
		return
	}
	it.root.expired(it.space.disk, nowMs, 0, func(position int) {
		it.space.count(findSteps, 0)
		visit(position)
	})
}

// HasLive reports whether any item has not expired. If all items have an expiry, it looks at the times of those
// before the first live one.
func (it *Items) HasLive(nowMs int64) bool {
	if it.root.soonest >= nowMs || it.totals.expires < int64(it.Len()) {
		return it.Len() > 0
	}
	const timesPerStep = 16
	expired := it.root.leadingExpired(it.space.disk, nowMs)
	it.space.count(expired/timesPerStep, 0)
	return expired < it.Len()
}

// Rank returns the number of items before key in a sorted set or a stream.
func (it *Items) Rank(key []byte) int {
	it.countFind(len(key))
	if it.isDense {
		position, _, _ := it.rankDense(key)
		return position
	}
	it.open()
	position := it.rank(it.space.disk, it.place(key), key)
	return position
}

// Remove removes an item and reports whether it existed. For hashes, sets and streams only.
func (it *Items) Remove(key []byte) bool {
	it.countFind(len(key))
	if it.isDense {
		return it.removeDense(key)
	}
	if it.isOrdered() {
		position, found := it.position(key)
		if found {
			it.RemoveBetween(position, position+1)
		}
		return found
	}
	var old Record
	to, place, found := it.locate(&it.tree, key, &old)
	if !found {
		return false
	}
	it.space.count(itemWriteSteps, len(key))
	if c := it.recording(); c != nil {
		c.bytes = wire.AppendSized(append(c.bytes, stepRemoveItem), key)
	}
	it.saveItem(&it.tree, place, key, &old)
	it.removeAt(it.generations(), to)
	return true
}

// At returns the item at a position.
func (it *Items) At(position int) (r Record) {
	if it.isDense {
		d := it.reader(it.offsetOf(position), 1)
		d.read(&r)
		it.countFind(r.size())
		return r
	}
	it.open()
	if d := it.space.disk; d.isDry { // only a walk can forecast a queue
		it.between(d, position, position+1, func(*Record) bool { return false })
	}
	_, r = it.at(it.space.disk, position)
	it.countFind(r.size())
	return r
}

// Between calls visit for the items at positions from ≤ i < to, until visit returns false.
func (it *Items) Between(from, to int, visit func(r *Record) bool) {
	if it.isDense {
		it.betweenDense(from, to, visit)
		return
	}
	it.each(from, to, 1, visit)
}

// each visits the items of a tree from the position first in steps of 1 or −1, and stops before end.
func (it *Items) each(first, end, step int, visit func(r *Record) bool) {
	it.open()
	w, count := it.walker(it.space.disk, first, end, step), walkCount{space: it.space}
	it.root.each(&w, first, func(r *Record) bool {
		count.add(r)
		return visit(r)
	})
	count.flush()
}

// Backwards is like Between, but begins with the last item.
func (it *Items) Backwards(from, to int, visit func(r *Record) bool) {
	if it.isDense {
		it.backwardsDense(from, to, visit)
		return
	}
	it.each(to-1, from-1, -1, visit)
}

// RemoveBetween removes the items at positions from ≤ i < to.
func (it *Items) RemoveBetween(from, to int) {
	it.space.count(itemWriteSteps+to-from, 0)
	if it.isDense {
		it.removeBetweenDense(from, to)
		return
	}
	if c := it.recording(); c != nil {
		c.bytes = appendNumbers(append(c.bytes, stepRemoveBetween), from, to-from)
	}
	if it.kind == SortedSet { // each member is also removed from the index
		it.space.count((to-from)*itemWriteSteps, 0)
		it.Between(from, to, func(*Record) bool { return true })
	}
	it.saveBetween(it.undoOfRemoval(), from, to)
	if it.members != nil {
		it.unindex(from, to)
	}
	if to-from > it.Len()/2 { // it is less work to read the rest
		it.removeBetween(it.generations(), from, to)
		it.order = it.links(0, it.Len())
		if it.needsIndex() && it.members == nil {
			it.indexMembers()
		}
		return
	}
	before, after := it.neighbours(from, to)
	it.order += link(before, after) - it.linksBetween(before, from, to, after)
	it.removeBetween(it.generations(), from, to)
}

// RemoveEach removes the items at ascending positions. In a list it reads the elements between them. Not
// for sorted sets.
func (it *Items) RemoveEach(positions []int) {
	if len(positions) == 0 {
		return
	}
	it.space.count(len(positions)*(itemWriteSteps+1), 0)
	if it.isDense {
		it.removeEachDense(positions)
		return
	}
	if c := it.recording(); c != nil {
		c.bytes = appendRemoveEach(c.bytes, positions)
	}
	it.saveEach(positions)
	from, to := positions[0], positions[len(positions)-1]+1
	it.order -= it.links(from, to)
	it.removeEach(it.generations(), positions)
	it.order += it.links(from, to-len(positions))
}

// RemoveSorted removes those items of a stream that have one of the keys, which must ascend. It first
// calls visit for each of them.
func (it *Items) RemoveSorted(keys iter.Seq[[]byte], visit func(r *Record)) {
	var positions []int
	var r Record
	f := finger{tree: &it.tree, disk: it.space.disk}
	for key := range keys {
		it.countFind(len(key))
		if position, found := f.find(it.place(key), key, &r); found {
			it.space.count(0, r.Len())
			visit(&r)
			positions = append(positions, position)
		}
	}
	it.RemoveEach(positions)
}

// Walk calls visit for the items whose place is at least from, until visit returns false. The
// place of an item never changes, so a scan can stop and continue later. A collection
// without places is visited completely.
func (it *Items) Walk(from uint32, visit func(place uint32, r *Record) bool) {
	if it.isDense {
		it.walkDense(from, visit)
		return
	}
	it.open()
	counted := func(place uint32, r *Record) bool {
		it.space.count(1, r.size())
		return visit(place, r)
	}
	switch {
	case it.kind == SortedSet:
		it.walkMembers(from, counted)
	case it.hasPlaces():
		it.walk(it.space.disk, from, counted)
	default:
		it.walk(it.space.disk, 0, counted)
	}
}

// clone returns a copy of the collection for another key. Both share their pages; a write
// copies a page first.
func (it *Items) clone(s *Space) *Items {
	it.shared = s.next()
	return it.copied(s)
}

func (it *Items) copied(s *Space) *Items {
	if s.sharesForGood() {
		it.shared = s.next()
	}
	c := *it
	c.space, c.made, c.small = s, s.current, bytes.Clone(it.small)
	if it.members != nil {
		members := *it.members
		c.members = &members
	}
	return &c
}
