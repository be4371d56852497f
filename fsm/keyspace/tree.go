package keyspace

import "slices"

// tree is a B+tree of records in pages. Records are ordered by (place, key); the caller
// computes the place from the key. A clone copies only the root. Everything below the root is
// copied before it changes.
type tree struct {
	root        child
	totals      totals
	isDatabase  bool // otherwise it belongs to a collection
	neverSpills bool // its collection is Pinned
}

// The methods that take a *disk read cold leaves and values with it. For a database it may be nil, see disk.decode.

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
	// lacks is nil, or has for each child the subsets of which it is known to have no key. Only WalkSubset adds to
	// it, also in a frozen node.
	lacks []Subset
	// isSpilled: nothing below the node can be spilled. Only the goroutine that spills uses it, so it may be set in
	// a frozen node.
	isSpilled bool
	isJoined  bool // spiller.searchesPairs at that time
}

const (
	maxChildren = 256
	minChildren = maxChildren / 4
	minPage     = maxPage / 4 // smaller pages are joined with a neighbour
)

func newTree() tree { return tree{root: child{soonest: never}} }

func newDatabase() tree { return tree{root: child{soonest: never}, isDatabase: true} }

// seek returns the position of the child that contains the key, or to which it must be added.
func (n *node) seek(d *disk, place uint32, key []byte) int {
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
		if n.children[middle].compareFirst(d, place, key) <= 0 {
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
func (c *child) first() *child {
	for c.node != nil {
		c = &c.node.children[0]
	}
	return c
}

// locate reads the record of a key into r if it exists, and returns the route to the key. The record may have a stub.
func (t *tree) locate(d *disk, place uint32, key []byte, r *Record) (_ route, found bool) {
	to, l, found := t.search(d, place, key)
	if found {
		l.decode(l.page.record(to.record), r)
	}
	return to, found
}

// at returns the place and the record at a position.
func (t *tree) at(d *disk, position int) (place uint32, r Record) {
	l, i := t.leafAt(d, position)
	d.decode(l, i, &r)
	return l.page.place(i), r
}

// storedAt is at, but the record may have a stub.
func (t *tree) storedAt(d *disk, position int) (place uint32, r Record) {
	l, i := t.leafAt(d, position)
	return l.page.place(i), l.recordAt(i)
}

// keyAt returns the key of the record at a position.
func (t *tree) keyAt(d *disk, position int) []byte {
	l, i := t.leafAt(d, position)
	return l.key(i)
}

// leafAt returns the leaf with the record at a position, and the position within that leaf.
func (t *tree) leafAt(d *disk, position int) (*leaf, int) {
	c, i := t.childAt(position)
	return d.leaf(c), i
}

// childAt is leafAt without a read of a cold leaf.
func (t *tree) childAt(position int) (*child, int) {
	c := &t.root
	for c.node != nil {
		i, within := c.at(position)
		c, position = &c.node.children[i], within
	}
	return c, position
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

// rank returns the number of records before (place, key).
func (t *tree) rank(d *disk, place uint32, key []byte) int {
	to, _, _ := t.search(d, place, key)
	return t.positionOf(to)
}

// finger finds ascending keys in a tree that does not change. It searches from the root only once for
// each page.
type finger struct {
	tree  *tree
	disk  *disk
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
		f.disk.decode(f.leaf, i, r)
	}
	f.next = i + 1
	return f.first + i, found
}

// reach moves to the leaf that would have a key. It returns false if the key is after all records.
func (f *finger) reach(place uint32, key []byte) bool {
	if f.leaf != nil && f.leaf.compare(f.leaf.page.count()-1, place, key) >= 0 {
		return true
	}
	next := f.tree.rank(f.disk, place, key)
	if next == f.tree.root.count {
		return false
	}
	l, i := f.tree.leafAt(f.disk, next)
	f.leaf, f.first = l, next-i
	return true
}

// between calls visit for the records at positions from ≤ i < to, until visit returns false. It returns the
// result of the last call.
func (t *tree) between(d *disk, from, to int, visit func(r *Record) bool) bool {
	w := t.walker(d, from, to, 1)
	return t.root.each(&w, from, visit)
}

// each is between for the records of a walk that are below c. at is the position of the next one within c.
func (c *child) each(w *walker, at int, visit func(r *Record) bool) bool {
	if (w.end-w.position)*w.step <= 0 {
		return true
	}
	if c.node != nil {
		children := c.node.children
		for i, at := c.at(at); children[i].each(w, at, visit); {
			i, at = i+w.step, 0
			if w.position == w.end || i < 0 || i == len(children) {
				return true
			}
			if w.step < 0 {
				at = children[i].count - 1
			}
		}
		return false
	}
	if w.visited == nil {
		w.visited = new(Record)
	}
	l, r := w.leaf(c), w.visited
	if at == 0 && w.end-w.position >= c.count {
		prefetch(l.page)
	}
	for end, step := max(-1, min(at+w.end-w.position, c.count)), w.step; at != end; at += step {
		w.decode(l, at, r)
		if !visit(r) {
			return false
		}
	}
	return true
}

// prefetch loads a page into the cache of the processor. These loads overlap, and those of a walk would wait for each
// other. It is not inlined, so that the compiler keeps them.
//
//go:noinline
func prefetch(p page) (sum byte) {
	const cacheLineBytes = 64
	for i := 0; i < min(len(p), maxPage); i += cacheLineBytes {
		sum += p[i]
	}
	return sum
}

// walk calls visit for the records whose place is at least from, until visit returns false.
func (t *tree) walk(d *disk, from uint32, visit func(place uint32, r *Record) bool) {
	w := t.walker(d, 0, t.root.count, 1)
	t.root.walk(&w, from, visit)
}

func (c *child) walk(w *walker, from uint32, visit func(uint32, *Record) bool) bool {
	if c.node != nil {
		for i := range c.node.children {
			if i+1 < len(c.node.from) && c.node.from[i+1] < from {
				w.position += c.node.children[i].count
				continue
			}
			if !c.node.children[i].walk(w, from, visit) {
				return false
			}
		}
		return true
	}
	var r Record
	l := w.leaf(c)
	first := l.page.seek(from)
	w.position += first
	for i := first; i < c.count; i++ {
		w.decode(l, i, &r)
		if !visit(l.page.place(i), &r) {
			return false
		}
	}
	return true
}

// leaves calls visit for all leaves below c that are not empty, in order, until visit returns
// false. It returns the result of the last call. The leaves may be cold.
func (c *child) leaves(visit func(c *child) bool) bool {
	if c.node == nil {
		return c.count == 0 || visit(c)
	}
	for i := range c.node.children {
		if !c.node.children[i].leaves(visit) {
			return false
		}
	}
	return true
}

// soonest returns the first record with the earliest expiry.
func (t *tree) soonest(d *disk) (place uint32, r Record) {
	c := &t.root
	for c.node != nil {
		i := slices.IndexFunc(c.node.children, func(k child) bool { return k.soonest == c.soonest })
		c = &c.node.children[i]
	}
	l := d.leaf(c)
	_, i := l.soonest(c.soonest)
	d.decode(l, i, &r)
	return l.page.place(i), r
}

// expired calls visit with the position of each record below c that has expired. first is the position
// of the first record.
func (c *child) expired(d *disk, nowMs int64, first int, visit func(position int)) {
	if c.node == nil {
		l := d.leaf(c)
		for i := range c.count {
			if l.expiryOf(l.page.record(i)) < nowMs {
				visit(first + i)
			}
		}
		return
	}
	for i := range c.node.children {
		k := &c.node.children[i]
		if k.soonest < nowMs {
			k.expired(d, nowMs, first, visit)
		}
		first += k.count
	}
}

// leadingExpired returns the number of records below c before the first one that has not expired.
func (c *child) leadingExpired(d *disk, nowMs int64) (n int) {
	c.leaves(func(k *child) bool {
		if k.soonest >= nowMs {
			return false
		}
		l := d.leaf(k)
		for i := range k.count {
			if l.expiryOf(l.page.record(i)) >= nowMs {
				return false
			}
			n++
		}
		return true
	})
	return n
}
