package keyspace

import (
	"bytes"
	"slices"
)

// Go's allocator has a class of spans for each size, and moves no object. When most objects of one size go, the few
// others keep all these spans. So a Space defragments itself when its node asks for that: it copies each of its objects
// once. The copies fill a few spans, and the others become free. No content changes, and no generation.
//
// Usually the pass runs between entries. But one long entry can leave any amount of gaps, so it runs a pass of its own.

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
	// entry is the Space if one of its entries runs, and otherwise nil.
	entry *Space
	// hasOpenUndos: a journal may need any Items or Blob.
	hasOpenUndos bool
}

// spares reports whether a clone may have an object. Then a copy would free nothing, and a reader may be using it.
func (d *copier) spares(made uint64) bool {
	return d.entry != nil && d.entry.frozen(made)
}

// isInJournal reports whether an undo may need this very Items or Blob. Then only its parts can move.
func (d *copier) isInJournal(made uint64) bool {
	return d.hasOpenUndos || d.entry != nil && made <= d.entry.journal.epoch
}

// maxOwedBytes bounds the step after such a wait.
const maxOwedBytes = 16 << 20

// DefragWaits reports whether Spill needs a moment without clones.
func (s *Space) DefragWaits() bool { return s.defrag.owedBytes > 0 }

// defragment goes on with a pass, and reports whether it should be called again soon. It changes nodes in place, so
// it waits until there is no clone. No savepoint may be open.
func (s *Space) defragment(bytes int64) (hasMore bool) {
	d := &s.defrag
	if !d.isRunning && s.wantsDefrag() {
		*d = defrag{isRunning: true}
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

func (s *Space) wantsDefrag() bool {
	ask := s.disk.budget.WantsDefrag
	isWanted := ask != nil && ask()
	s.hasBegunDefrag = s.hasBegunDefrag || isWanted
	return isWanted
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

// entryDefragPace is how many bytes the pass of an entry copies for each byte that the entry allocates. So new gaps
// take at most that part of the content until the pass ends.
const entryDefragPace = 8

// DefragmentInEntry is called between the commands of an entry, with the bytes that they have allocated since the last
// call. It cannot wait for clones, so it passes what they have. The caller must not use a Record afterwards that it
// has got before.
func (s *Space) DefragmentInEntry(allocatedBytes int64) {
	if s.disk.isDry {
		return
	}
	d := &s.entryDefrag
	if !d.isRunning && s.wantsDefrag() {
		*d = defrag{isRunning: true, copier: copier{entry: s}}
		s.defrag = defrag{isRunning: true} // for the rest
	}
	if d.isRunning {
		d.step(s, entryDefragPace*allocatedBytes)
	}
}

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
	if d.entry != nil { // it may find nothing to copy
		d.leftBytes -= leafWorkBytes
	}
	if c.large == nil {
		d.position, d.within = d.position+c.count-i, 0
		return
	}
	it := c.recordAt(i).Items
	isCopied := it != nil && !d.spares(it.made)
	switch {
	case isCopied && d.within < it.Len():
		d.within += d.copyPath(&it.tree, d.within)
	case isCopied && it.members != nil && d.within < 2*it.Len():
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
		if d.spares(c.node.made) {
			return c.count - position
		}
		if position == 0 {
			c.node = new(*c.node)
			c.node.from, c.node.children = slices.Clone(c.node.from), slices.Clone(c.node.children)
			c.node.lacks = slices.Clone(c.node.lacks)
			d.leftBytes -= int64(childBytes * len(c.node.children))
		}
		i, within := c.at(position)
		c, position = &c.node.children[i], within
	}
	if position == 0 && !d.spares(c.made) {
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
		if big := &(*l.large)[i]; !big.isGap() && !d.spares(big.made()) {
			d.copyLarge(big)
		}
	}
}

func (d *copier) copyLarge(big *large) {
	big.key = d.copyOf(big.key)
	switch isInJournal := d.isInJournal(big.made()); {
	case big.blob != nil && isInJournal:
		*big.blob = *d.copyBlob(big.blob)
	case big.blob != nil:
		big.blob = d.copyBlob(big.blob)
	case !isInJournal:
		big.items = new(*big.items)
	}
}

func (d *copier) copyBlob(t *Blob) *Blob {
	c := *t
	c.blocks = slices.Clone(t.blocks)
	for i := range c.blocks {
		if b := &c.blocks[i]; b.data != nil && (d.takesAll || i == len(c.blocks)-1) && !d.spares(b.made) {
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
