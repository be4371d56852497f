package keyspace

import (
	"bytes"
	"slices"
)

// Go's allocator has a class of spans for each size, and moves no object. When most objects of one size go, the few
// others keep all these spans. So a Space defragments itself when its node asks for that: it copies each of its objects
// once. The copies fill a few spans, and the others become free. No content changes, and no generation.
//
// The pass runs between entries. A long write that leaves too many gaps ends like any other that fills the heap.

// maxMovedBytes is the largest object that shares its span with others.
const maxMovedBytes = 32 << 10

// defrag is the position of a pass, like hand.
type defrag struct {
	isRunning    bool
	db, position int
	within       int   // in the collection of that key: its items, and then its index
	owedBytes    int64 // of the steps that clones have prevented
	copier
}

// copier replaces objects by copies.
type copier struct {
	leftBytes int64 // of its work
	// takesAll: it also copies full blocks. A defragmentation does not, because each of them fills a span.
	takesAll bool
	// hasOpenUndos: a journal may need any Items or Blob. Then only their parts can move.
	hasOpenUndos bool
}

// maxOwedBytes bounds the step after such a wait.
const maxOwedBytes = 16 << 20

// DefragWaits reports whether Spill needs a moment without clones.
func (s *Space) DefragWaits() bool { return s.defrag.owedBytes > 0 }

// defragment goes on with a pass, and reports whether it should be called again soon. It changes nodes in place, so
// it waits until there is no clone. No savepoint may be open.
func (s *Space) defragment(bytes int64) (hasMore bool) {
	d := &s.defrag
	if isWanted := s.disk.budget.WantsDefrag; !d.isRunning && isWanted != nil && isWanted() {
		*d, s.hasBegunDefrag = defrag{isRunning: true}, true
	}
	if !d.isRunning {
		return false
	}
	if len(s.clones) > 0 {
		d.owedBytes = min(d.owedBytes+bytes, maxOwedBytes)
		return false
	}
	bytes, d.owedBytes = bytes+d.owedBytes, 0
	d.step(s, bytes)
	return d.isRunning
}

// HasBegunDefrag reports whether the node has asked for a pass since the last call.
func (s *Space) HasBegunDefrag() (hasBegun bool) {
	hasBegun, s.hasBegunDefrag = s.hasBegunDefrag, false
	return hasBegun
}

// BeginDefrag begins a pass in a Space that has no Budget.WantsDefrag.
func (s *Space) BeginDefrag() { s.defrag = defrag{isRunning: true} }

// ContinueDefrag is the part of Spill that such a Space needs.
func (s *Space) ContinueDefrag() (hasMore bool) { return s.defragment(spillStepBytes) }

func (d *defrag) step(s *Space, bytes int64) {
	d.leftBytes, d.hasOpenUndos = bytes, s.openUndos > 0
	for d.leftBytes > 0 && d.db < len(s.databases) {
		before := d.leftBytes
		d.nextKey(&s.databases[d.db])
		s.leaveGarbage(before - d.leftBytes)
	}
	d.isRunning = d.db < len(s.databases)
}

// nextKey copies the leaf of the next key, or one leaf of its collection.
func (d *defrag) nextKey(t *tree) {
	if d.position >= t.root.count {
		d.db, d.position, d.within = d.db+1, 0, 0
		return
	}
	if d.within == 0 {
		d.copyPath(t, d.position)
	}
	c, i := t.childAt(d.position)
	if c.large == nil {
		d.position, d.within = d.position+c.count-i, 0
		return
	}
	switch it := c.recordAt(i).Items; {
	case it != nil && d.within < it.Len():
		d.within += d.copyPath(&it.tree, d.within)
	case it != nil && it.members != nil && d.within < 2*it.Len():
		d.within += d.copyPath(it.members, d.within-it.Len())
	default:
		d.position, d.within = d.position+1, 0
	}
}

func (d *copier) copyTree(t *tree) {
	for position := 0; t != nil && position < t.root.count; {
		position += d.copyPath(t, position)
	}
}

// copyPath copies the nodes and the leaf that begin at a position. It returns the distance to the next leaf.
func (d *copier) copyPath(t *tree, position int) int {
	c := &t.root
	for c.node != nil {
		if position == 0 {
			c.node = new(*c.node)
			c.node.from, c.node.children = slices.Clone(c.node.from), slices.Clone(c.node.children)
			c.node.lacks = slices.Clone(c.node.lacks)
			d.leftBytes -= int64(childBytes * len(c.node.children))
		}
		i, within := c.at(position)
		c, position = &c.node.children[i], within
	}
	if position == 0 {
		d.copyLeaf(&c.leaf)
	}
	return c.count - position
}

func (d *copier) copyLeaf(l *leaf) {
	l.page = d.copyOf(l.page)
	if l.large == nil {
		return
	}
	l.large = new(slices.Clone(*l.large))
	for i := range *l.large {
		if big := &(*l.large)[i]; !big.isGap() {
			d.copyLarge(big)
		}
	}
}

func (d *copier) copyLarge(big *large) {
	big.key = d.copyOf(big.key)
	switch {
	case big.blob != nil && d.hasOpenUndos:
		*big.blob = *d.copyBlob(big.blob)
	case big.blob != nil:
		big.blob = d.copyBlob(big.blob)
	case !d.hasOpenUndos:
		big.items = new(*big.items)
	}
}

func (d *copier) copyBlob(t *Blob) *Blob {
	c := *t
	c.blocks = slices.Clone(t.blocks)
	for i := range c.blocks {
		if b := &c.blocks[i]; b.data != nil && (d.takesAll || i == len(c.blocks)-1) {
			b.data = d.copyOf(b.data)
		}
	}
	d.leftBytes -= int64(coldBlockBytes * len(c.blocks))
	return &c
}

func (d *copier) copyOf(b []byte) []byte {
	d.leftBytes -= int64(len(b) + leafWorkBytes)
	if len(b) > maxMovedBytes && !d.takesAll {
		return b
	}
	return bytes.Clone(b)
}
