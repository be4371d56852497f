package keyspace

import "slices"

// tree is a B+tree of records in pages. Records are ordered by (place, key); the caller
// computes the place from the key. A clone copies only the root. Everything below the root is
// copied before it changes.
type tree struct {
	root   child
	totals totals
}

// child is a leaf, or a node with everything below it. Its size is 64 bytes, one cache line of
// the processor.
type child struct {
	leaf
	node    *node
	count   int   // number of records
	soonest int64 // earliest expiry of the records; never: none expires
}

// node has minChildren to maxChildren children. The root may have fewer, but at least two.
type node struct {
	made uint64 // generation, as in leaf
	// Invariant: from[i] is at most the lowest place in children[i] and at least the highest
	// place in children[i-1]. from[0] is not used.
	from     []uint32
	children []child
}

const (
	maxChildren = 256
	minChildren = maxChildren / 4
	minPage     = maxPage / 4 // smaller pages are joined with a neighbour
)

func newTree() tree { return tree{root: child{soonest: never}} }

// seek returns the position of the child that contains the key, or to which it must be added.
func (n *node) seek(place uint32, key []byte) int {
	i := 0
	if last := len(n.from) - 1; last > 0 && place >= n.from[1] {
		i = guessPosition(place, n.from[1], n.from[last], 1, last)
		for n.from[i] > place {
			i--
		}
		for i < last && n.from[i+1] <= place {
			i++
		}
	}
	if i == 0 || n.from[i] != place {
		return i
	}
	// Several children may begin with this place. Compare their first records.
	low, _ := slices.BinarySearch(n.from[1:i], place)
	low, high := low+1, i+1
	for low < high {
		middle := int(uint(low+high) >> 1)
		if first := n.children[middle].first(); first.compare(0, place, key) <= 0 {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low - 1
}

// guessPosition estimates the position of a place in an ascending sequence that has low at
// position i and high at position j. Most places are hashes, so the estimate is almost exact
// and needs fewer memory accesses than a binary search.
func guessPosition(place, low, high uint32, i, j int) int {
	if place >= high {
		return j
	}
	return i + int(uint64(place-low)*uint64(j-i)/uint64(high-low))
}

// first returns the leaf with the first record.
func (c *child) first() *leaf {
	for c.node != nil {
		c = &c.node.children[0]
	}
	return &c.leaf
}

// find reads the record of a key into r and reports whether it exists.
func (t *tree) find(place uint32, key []byte, r *Record) bool {
	_, found := t.locate(place, key, r)
	return found
}

// locate is find, and also returns the route to the key.
func (t *tree) locate(place uint32, key []byte, r *Record) (_ route, found bool) {
	to, l, found := t.search(place, key)
	if found {
		l.decode(l.page.record(to.record), r)
	}
	return to, found
}

// at returns the place and the record at a position.
func (t *tree) at(position int) (uint32, Record) {
	l, i := t.leafAt(position)
	return l.page.place(i), l.recordAt(i)
}

// keyAt returns the key of the record at a position.
func (t *tree) keyAt(position int) []byte {
	l, i := t.leafAt(position)
	return l.key(i)
}

// leafAt returns the leaf with the record at a position, and the position within that leaf.
func (t *tree) leafAt(position int) (*leaf, int) {
	c := &t.root
	for c.node != nil {
		i, within := c.at(position)
		c, position = &c.node.children[i], within
	}
	return &c.leaf, position
}

// at returns the child that contains the record at a position, and the position within that
// child. It counts from the nearer end, because lists are mostly used at their ends.
func (c *child) at(position int) (i, within int) {
	if position < c.count/2 {
		for position >= c.node.children[i].count {
			position -= c.node.children[i].count
			i++
		}
		return i, position
	}
	begin := c.count
	for i = len(c.node.children); begin > position; begin -= c.node.children[i].count {
		i--
	}
	return i, position - begin
}

// rank returns the number of records before (place, key) and whether that key exists.
func (t *tree) rank(place uint32, key []byte) (position int, found bool) {
	c := &t.root
	for c.node != nil {
		i := c.node.seek(place, key)
		for j := range i {
			position += c.node.children[j].count
		}
		c = &c.node.children[i]
	}
	i, found := c.seek(place, key)
	return position + i, found
}

// finger finds ascending keys in a tree that does not change. It searches from the root only once for
// each page.
type finger struct {
	tree  *tree
	leaf  *leaf // of the last key
	first int   // the position of its first record
	next  int   // the record in it after the last key; it often has the next key
}

// find is tree.find, and also returns the position of the record.
func (f *finger) find(place uint32, key []byte, r *Record) (position int, found bool) {
	i := f.next
	found = f.leaf != nil && i < f.leaf.page.count() && f.leaf.compare(i, place, key) == 0
	if !found {
		if !f.reach(place, key) {
			return f.tree.root.count, false
		}
		i, found = f.leaf.seek(place, key)
	}
	if found {
		f.leaf.decode(f.leaf.page.record(i), r)
	}
	f.next = i + 1
	return f.first + i, found
}

// reach moves to the leaf that would have a key. It returns false if the key is after all records.
func (f *finger) reach(place uint32, key []byte) bool {
	if f.leaf != nil && f.leaf.compare(f.leaf.page.count()-1, place, key) >= 0 {
		return true
	}
	next, _ := f.tree.rank(place, key)
	if next == f.tree.root.count {
		return false
	}
	l, i := f.tree.leafAt(next)
	f.leaf, f.first = l, next-i
	return true
}

// between calls visit for the records at positions from ≤ i < to, until visit returns false.
func (t *tree) between(from, to int, visit func(r *Record) bool) { t.root.between(from, to, visit) }

func (c *child) between(from, to int, visit func(r *Record) bool) bool {
	if from >= to {
		return true
	}
	if c.node != nil {
		for i, at := c.at(from); from < to; i, at = i+1, 0 {
			k := &c.node.children[i]
			n := min(to-from, k.count-at)
			if !k.between(at, at+n, visit) {
				return false
			}
			from += n
		}
		return true
	}
	var r Record
	for i := from; i < to; i++ {
		c.decode(c.page.record(i), &r)
		if !visit(&r) {
			return false
		}
	}
	return true
}

// backwards is like between, but begins with the last record.
func (c *child) backwards(from, to int, visit func(r *Record) bool) bool {
	if from >= to {
		return true
	}
	if c.node != nil {
		i, last := c.at(to - 1)
		for end := last + 1; ; end = c.node.children[i].count {
			n := min(to-from, end)
			if !c.node.children[i].backwards(end-n, end, visit) {
				return false
			}
			to -= n
			if from == to {
				return true
			}
			i--
		}
	}
	var r Record
	for i := to - 1; i >= from; i-- {
		c.decode(c.page.record(i), &r)
		if !visit(&r) {
			return false
		}
	}
	return true
}

// walk calls visit for the records whose place is at least from, until visit returns false.
func (t *tree) walk(from uint32, visit func(place uint32, r *Record) bool) {
	t.root.walk(from, false, visit)
}

func (c *child) walk(from uint32, needsExpiry bool, visit func(uint32, *Record) bool) bool {
	if needsExpiry && c.soonest == never {
		return true
	}
	if c.node != nil {
		for i := range c.node.children {
			if i+1 < len(c.node.from) && c.node.from[i+1] < from {
				continue
			}
			if !c.node.children[i].walk(from, needsExpiry, visit) {
				return false
			}
		}
		return true
	}
	var r Record
	for i := c.page.seek(from); i < c.count; i++ {
		c.decode(c.page.record(i), &r)
		if !visit(c.page.place(i), &r) {
			return false
		}
	}
	return true
}

// leaves calls visit for all leaves below c that are not empty, in order, until visit returns
// false. It returns the result of the last call.
func (c *child) leaves(visit func(l *leaf) bool) bool {
	if c.node == nil {
		return c.count == 0 || visit(&c.leaf)
	}
	for i := range c.node.children {
		if !c.node.children[i].leaves(visit) {
			return false
		}
	}
	return true
}

// soonest returns the first record with the earliest expiry.
func (t *tree) soonest() (uint32, Record) {
	c := &t.root
	for c.node != nil {
		i := slices.IndexFunc(c.node.children, func(k child) bool { return k.soonest == c.soonest })
		c = &c.node.children[i]
	}
	_, i := c.leaf.soonest(c.soonest)
	return c.page.place(i), c.recordAt(i)
}

// expired calls visit with the position of each record below c that has expired. first is the position
// of the first record.
func (c *child) expired(nowMs int64, first int, visit func(position int)) {
	if c.node == nil {
		for i := range c.count {
			if c.expiryOf(c.page.record(i)) < nowMs {
				visit(first + i)
			}
		}
		return
	}
	for i := range c.node.children {
		k := &c.node.children[i]
		if k.soonest < nowMs {
			k.expired(nowMs, first, visit)
		}
		first += k.count
	}
}
