package keyspace

import (
	"math"
	"math/bits"
)

// Meter counts the work on collections and long strings. A step is about 100 ns. bytes is an
// estimate of new memory.
//
// Invariant: the counts depend only on the content and on the calls. They do not depend on pages,
// clones or indexes, which differ between nodes.
//
// Count may panic to end the work. It is never called in the middle of a change of a tree.
type Meter interface {
	Count(steps, bytes int)
	// CountIfCold gets the steps that a node takes only if the value is cold there.
	CountIfCold(steps int)
	// CountSearch gets the size of a value in which a search goes to another leaf than the last one.
	CountSearch(valueBytes int64)
	CountRewrite(Rewrite)
	// CountClone gets the size of a collection that an undo may save as a whole.
	CountClone(valueBytes int64)
	// MakeRoom is called before a copy that is garbage after the call. It counts for no limit, so it may differ
	// between nodes.
	MakeRoom(bytes int)
	// Borrow is MakeRoom for a copy that all nodes make. It may end the work if the limits have no room for it.
	Borrow(bytes int)
}

// Rewrite describes a change of parts of a large value that may be anywhere in it. If they are cold, the change writes
// them to Values again as a whole.
type Rewrite struct {
	ValueBytes int64
	// MostBytes is what the change writes at most.
	MostBytes int64
	// ItemsBytes is about the size of the changed items. The journal gets them, and long ones make their parts larger.
	ItemsBytes int64
	UndoBytes  int64 // an undo does not sort its items
}

// lastCounted says where the newest counted work was. Work on a neighbour needs no other leaf, so it counts less.
type lastCounted struct {
	searchedPlace uint32
	puts          streamPuts
}

// SetMeter makes m count from now on; nil: nothing is counted. A clone has no meter.
func (s *Space) SetMeter(m Meter) { s.meter, s.counted = m, lastCounted{} }

const (
	findSteps          = 3   // to find an item by its key or position
	itemWriteSteps     = 6   // to write or remove an item
	hashedBytesPerStep = 128 // hashed or copied to new memory in one step
	// tableShare is the length of a Blob divided by the size of its table of blocks.
	tableShare = blockBytes / 40
)

// count counts steps, and bytes that are read.
func (s *Space) count(steps, bytes int) {
	if s.meter != nil {
		s.meter.Count(steps+bytes/hashedBytesPerStep, 0)
	}
}

// makeRoom asks for the memory of a temporary copy of key.
func (s *Space) makeRoom(key []byte) {
	if s.meter != nil && len(key) > maxPage {
		s.meter.MakeRoom(len(key))
	}
}

// borrow is makeRoom for a stored key, which no limit of an entry covers.
func (s *Space) borrow(key []byte) {
	if s.meter != nil && len(key) > maxPage {
		s.meter.Borrow(len(key))
	}
}

// countFind counts the search for an item, and bytes that are read.
func (it *Items) countFind(bytes int) {
	it.space.count(findSteps, bytes)
	if m := it.space.meter; m != nil && it.totals.bytes > maxStubItemsBytes && !it.isPinned {
		m.CountIfCold(it.decodingSteps())
	}
}

// countSearch counts the search for a name at its place. Names have random places, unless they come from a walk through
// another hash or set.
func (it *Items) countSearch(place uint32) {
	s := it.space
	if s.meter == nil || it.totals.bytes <= MaxWholeBytes || it.kind == Stream {
		return
	}
	leaves := it.totals.bytes / maxPage
	if distance := place - s.counted.searchedPlace; int64(distance) > math.MaxUint32/leaves {
		s.meter.CountSearch(it.totals.bytes)
	}
	s.counted.searchedPlace = place
}

// countColdItems counts the bytes of so many items, for a caller that needs only their times.
// A cold leaf is read as a whole.
func (it *Items) countColdItems(n int) {
	if m := it.space.meter; m != nil && n > 0 {
		m.CountIfCold(int(int64(n) * min(it.totals.bytes/int64(it.Len()), MaxWholeBytes) / hashedBytesPerStep))
	}
}

// decodingSteps estimates what one search takes in cold leaves, if that is much more than in others.
func (it *Items) decodingSteps() int {
	const longKeysSteps = 32 // for one leaf
	switch {
	case it.kind == SortedSet && !it.needsIndex():
		return int(min(it.totals.bytes, maxSearched*maxInline) / maxInline)
	case it.totals.longKeys == 0:
		return 0
	case it.kind == Stream: // the names of groups may begin with the same bytes, see compareFirst
		return longKeysSteps * bits.Len(uint(it.Len())) / 2
	}
	return longKeysSteps
}

// countWrite counts a change that writes bytes.
func (s *Space) countWrite(bytes int) { s.countWrites(1, bytes) }

// countWrites counts n changes that write bytes together.
func (s *Space) countWrites(n, bytes int) {
	if s.meter != nil {
		s.meter.Count(n*itemWriteSteps+bytes/hashedBytesPerStep, n*recordBytes+bytes)
	}
}

// countRewrite counts changes of items at any places.
func (it *Items) countRewrite(changes int) { it.countPasses(changes, changes, int64(changes)) }

// countPasses is countRewrite for changes that are made in some passes through one tree. An undo restores
// so many items.
func (it *Items) countPasses(changes, restored int, passes int64) {
	m := it.space.meter
	if m == nil || it.isPinned {
		return
	}
	r := Rewrite{ValueBytes: it.totals.bytes, UndoBytes: int64(restored) * maxPage}
	r.MostBytes = min(int64(changes)*it.leafBytes(), passes*it.totals.bytes)
	r.ItemsBytes = int64(changes) * min(it.totals.bytes/int64(max(1, it.Len())), MaxWholeBytes)
	if it.kind == SortedSet { // it has an index
		r.ValueBytes *= 2
	}
	m.CountRewrite(r)
}

// leafBytes returns the size of the largest cold leaf. That includes its long keys.
func (it *Items) leafBytes() int64 { return min(maxPage+it.totals.longKeys, MaxWholeBytes) }

// streamPuts remembers where the newest Put of each tag was: the position of its item plus one. 0 means that there was
// none since EditItems. Most commands add neighbours, which share their leaves.
type streamPuts [streamTags]int

// note returns how many items lie between this Put and the last one of its tag. Removals are not noted, so the result
// may be wrong by their number. They count their own leaves.
func (p *streamPuts) note(tag byte, position int, isNew bool) (distance int) {
	distance = max(0, position-p[tag], p[tag]-position-2)
	if p[tag] == 0 {
		distance = math.MaxInt
	}
	p[tag] = position + 1
	for later := tag + 1; isNew && later < streamTags; later++ {
		if p[later] > 0 {
			p[later]++
		}
	}
	return distance
}

// countDistance counts a change of a stream that is so many items away from another one.
func (it *Items) countDistance(items int) {
	const leastLeafItems = maxPage / maxInline
	it.countLeafBytes(int64(min(items, leastLeafItems)) * min(it.leafBytes(), it.totals.bytes) / leastLeafItems)
}

// CountLeaves counts changes of a stream in so many places.
func (it *Items) CountLeaves(n int) {
	it.countLeafBytes(int64(n) * min(it.leafBytes(), it.totals.bytes))
}

// countLeafBytes is for streams and for a new encoding.
func (it *Items) countLeafBytes(bytes int64) {
	if m := it.space.meter; m != nil && bytes > 0 && !it.isPinned {
		m.CountRewrite(Rewrite{ValueBytes: it.totals.bytes, MostBytes: bytes})
	}
}

func (it *Items) countClone() {
	bytes := it.totals.bytes
	if it.kind == SortedSet { // it has an index
		bytes *= 2
	}
	if m := it.space.meter; m != nil {
		m.CountClone(bytes)
	}
}

// countEdge counts the leaf of a sorted set in which a removed range ends.
func (it *Items) countEdge(removed int) {
	if m := it.space.meter; m != nil && removed > 0 {
		m.CountRewrite(Rewrite{ValueBytes: 2 * it.totals.bytes, MostBytes: maxPage})
	}
}

// countThinning counts the items that stay between removed ones.
func (it *Items) countThinning(positions []int) {
	m := it.space.meter
	if m == nil {
		return
	}
	kept := positions[len(positions)-1] + 1 - positions[0] - len(positions)
	if kept == 0 {
		return
	}
	itemBytes := max(2*it.totals.bytes/int64(it.Len()), maxInline) // they may be far longer than the average
	keptBytes := min(int64(kept)*itemBytes, it.totals.bytes)
	m.CountRewrite(Rewrite{ValueBytes: it.totals.bytes, MostBytes: min(keptBytes, int64(len(positions))*maxPage)})
}

// counting returns visit with a count for each item.
func (s *Space) counting(visit func(r *Record) bool) func(r *Record) bool {
	return func(r *Record) bool {
		s.count(1, r.size())
		return visit(r)
	}
}

// size returns the length of the key and the value of an item.
func (r *Record) size() int { return len(r.Key) + r.Len() }

// ValueBytes returns the length of a string, or the estimated memory of the items of a collection.
func (r *Record) ValueBytes() int64 {
	if r.Items != nil {
		return r.Items.totals.bytes + int64(len(r.Items.small))
	}
	return int64(r.Len())
}

// CopyBytes returns about how much memory Space.Copy takes for a long string.
func (r *Record) CopyBytes() int { return r.Len() / tableShare }

// Unmetered returns s for reads that do not count. They still ask for room. The result is valid until s changes.
func (s *Space) Unmetered() *Space {
	u := &Space{databases: s.databases, secret: s.secret, generations: generations{disk: s.disk}}
	if s.meter != nil {
		u.meter = withoutCounts{s.meter}
	}
	return u
}

type withoutCounts struct{ Meter }

func (withoutCounts) Count(_, _ int)       {}
func (withoutCounts) CountIfCold(int)      {}
func (withoutCounts) CountSearch(int64)    {}
func (withoutCounts) CountRewrite(Rewrite) {}
