package keyspace

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// hand is the position from which Spill goes on, like the hand of the clock algorithm. Writes move keys past it,
// which does no harm.
type hand struct {
	db, position int
	// within is the position in a collection at which the last step ended. A search from 0 would look at the same
	// leaves in each step, if the collection changes there: each XADD changes the head of its stream.
	within int
	// restBytes is the excess that a whole round has left, because nothing more could be spilled.
	restBytes   int64
	hasSpilled  bool // in this round; what writes spill by themselves does not count
	cannotSpill bool
	// lackingRounds have ended since the content was last within the measured pool.
	lackingRounds int
}

// Short values are spilled when their estimated size does not fit into the pool. An estimate that is too high for other
// values can hide that. So they are also spilled when a whole round of the hand has not freed enough. That takes two
// ends of a round, because the first round may have begun before memory was short.
const vainRounds = 2

func (h *hand) hasPassedInVain() bool { return h.lackingRounds >= vainRounds }

const (
	// spillStepBytes is the work of Spill besides keeping up with the writes: less than a millisecond.
	spillStepBytes = 128 << 10
	// entryStepBytes is that work of SpillAfterEntry. Each of a thousand clients waits for the entries of all others.
	entryStepBytes = 16 << 10
	// leafWorkBytes is the cost of looking at a leaf of a database, in bytes that could be spilled in that time.
	leafWorkBytes = 128
)

// Spill moves some values to Values if the Space is above its budget. It spills up to three times as much as the
// changes since the last call have brought into memory, so it keeps up with any rate of writes. It reports whether it
// should be called again soon. No savepoint may be open.
func (s *Space) Spill() (hasMore bool) { return s.spillStep(spillStepBytes) }

// SpillAfterEntry is a Spill that does little more than keep up with the writes.
func (s *Space) SpillAfterEntry() (hasMore bool) { return s.spillStep(entryStepBytes) }

func (s *Space) spillStep(hashedBytesPerStep int64) (hasMore bool) {
	s.beginFreeing()
	defer s.endFreeing()
	grownBytes := max(0, s.disk.grownBytes)
	isDefragmenting := s.defragment(hashedBytesPerStep + 3*grownBytes)
	return s.spillExcess(hashedBytesPerStep, grownBytes) || isDefragmenting
}

func (s *Space) spillExcess(hashedBytesPerStep, grownBytes int64) (hasMore bool) {
	d, h := s.disk, &s.hand
	excess := s.openAccount()
	h.restBytes = max(0, min(h.restBytes, excess+d.budget.BufferBytes/8))
	mayRest := !d.budget.SpillsAll || d.budget.BufferBytes > 0
	needsRound := d.lackedBytes > 0 && !h.hasPassedInVain()
	if excess <= 0 || excess <= h.restBytes && mayRest && !needsRound {
		h.cannotSpill = false
		return false
	}
	p := spiller{space: s, leftBytes: hashedBytesPerStep + min(excess, 3*grownBytes), within: h.within}
	p.sparesShort, p.isBetweenEntries = !d.spillsShort, true
	isAtEnd := p.toEnd()
	h.within, h.hasSpilled = p.within, h.hasSpilled || p.hasSpilled
	excess = s.openAccount()
	if isAtEnd {
		if !h.hasSpilled {
			h.restBytes = excess + d.budget.BufferBytes/8
		}
		h.db, h.position, h.within, h.hasSpilled = 0, 0, 0, false
		h.lackingRounds++
	}
	isRefused := p.isFull || h.cannotSpill && !p.hasSpilled // a step may find nothing to spill
	h.cannotSpill = isRefused && excess > h.restBytes+d.budget.commandBytes()
	return !p.isFull && (excess > h.restBytes || needsRound)
}

// CannotSpill reports whether Values has refused the newest Spill, and the excess is more than one entry may cause.
func (s *Space) CannotSpill() bool { return s.hand.cannotSpill }

// GiveWay spills about so many bytes although they fit into the budget, because the node needs their memory. The rest
// of the entry does not take that memory back. GiveWay reports whether there were so many. No savepoint may be open.
func (s *Space) GiveWay(bytes int64) bool {
	all := s.allTotals()
	spillableBytes := all.bytes - all.unallocated - all.cold - s.PinnedBytes()
	if s.disk.budget.PoolBytes == 0 {
		return false
	}
	s.beginFreeing()
	defer s.endFreeing()
	s.openAccount()
	bytes += 2 * s.disk.lackedBytes
	h := &s.hand
	p := spiller{space: s, leftBytes: min(bytes, 2*spillableBytes), within: h.within}
	p.sparesShort = spillableBytes-all.shortValues >= bytes && !h.hasPassedInVain()
	if p.toEnd() {
		h.db, h.position, p.within = 0, 0, 0
		p.toEnd()
	}
	h.within = p.within
	s.openAccount()
	s.disk.freeBytes = 0
	return p.hasSpilled && bytes < spillableBytes
}

// spiller spills until it has done some work.
type spiller struct {
	space       *Space
	leftBytes   int64
	within      int  // as in hand; the next collection takes it
	sparesShort bool // short values stay in memory, see minShortBytes
	isFull      bool // Values has no room
	hasSpilled  bool
	// sparesFrozen: it passes the leaves of collections that a clone has. Their spill would take memory and free none.
	sparesFrozen bool
	hasSpared    bool
	// isBetweenEntries: no command points into a page. So a stub needs no copy of its page, which would be garbage.
	isBetweenEntries bool
}

// spares reports whether the spiller passes a leaf or a node of this generation.
func (p *spiller) spares(made uint64) bool {
	spares := p.sparesFrozen && p.space.frozen(made)
	p.hasSpared = p.hasSpared || spares
	return spares
}

func (p *spiller) isDone() bool { return p.leftBytes <= 0 || p.isFull }

// toEnd moves the hand, and reports whether it has passed the last key.
func (p *spiller) toEnd() bool {
	s, h := p.space, &p.space.hand
	for ; h.db < len(s.databases); h.db, h.position = h.db+1, 0 {
		if !p.database() {
			return false
		}
	}
	return true
}

// database moves the hand, and reports whether it has passed the last key of its database.
func (p *spiller) database() bool {
	s, h := p.space, &p.space.hand
	for t := &s.databases[h.db]; h.position < t.root.count; p.leftBytes -= leafWorkBytes {
		if p.isDone() {
			return false
		}
		h.position = p.records(t, &s.generations, h.position, t.root.count)
	}
	return true
}

// append stores bytes in Values.
func (p *spiller) append(b []byte) (Address, bool) {
	a, ok := p.space.append(b)
	p.leftBytes -= int64(len(b))
	if ok { // the cache and a file get a copy each
		p.space.leaveGarbage(int64(2 * len(b)))
	}
	p.isFull = !ok
	p.hasSpilled = p.hasSpilled || ok
	return a, ok
}

// records spills the values at positions from ≤ i < to of a tree, as far as they are in one leaf. It returns the
// position of the first record that it has not finished.
func (p *spiller) records(t *tree, g *generations, from, to int) int {
	c, i := t.childAt(from)
	position, end, hasChanged := from, min(to, from-i+c.count), false
	for ; position < end && !p.isDone(); position, i = position+1, i+1 {
		if i == c.count { // the leaf was split
			c, i = t.childAt(position)
		}
		if !p.wantsRecord(&c.leaf, i) {
			continue
		}
		place, r, hasMore := c.page.place(i), p.record(&c.leaf, i), false
		if !r.isStub && !p.isFull {
			hasMore = !p.parts(&r, g)
		}
		if r.isStub || r.isLarge() {
			t.putRecord(spillWriter(t, g, position), place, &r)
			c, i = t.childAt(position)
			hasChanged = true
			p.markDirty(t, place)
		}
		if hasMore || p.isFull {
			break
		}
	}
	for at := from; hasChanged && at < max(position, from+1); { // the leaf may have become two
		c, i = t.childAt(at)
		next := at - i + c.count
		t.editLeaf(g, at, func(c *child) { c.leaf = c.excerpt(g, 0, c.count, 0) })
		at = next
	}
	return position
}

// markDirty covers the spills of the hand. Any other one is part of a change, which marks its key.
func (p *spiller) markDirty(t *tree, place uint32) {
	if s, db := p.space, p.space.hand.db; db < len(s.databases) && t == &s.databases[db] {
		s.markDirty(db, Place(place))
	}
}

func spillWriter(t *tree, g *generations, position int) *writer {
	return &writer{g: g, totals: &t.totals, position: position, existing: true, isSpill: true}
}

// wantsRecord reports whether a record has something to spill.
func (p *spiller) wantsRecord(l *leaf, i int) bool {
	b := l.page.record(i)
	at := layoutOf(b)
	if b[0]&headLarge == 0 {
		d, valueBytes := p.space.disk, at.size-at.value
		wantsShort := !p.sparesShort && isShortValue(b, valueBytes)
		return valueBytes >= minColdBytes || wantsShort || valueBytes > 0 && d.budget.SpillsAll
	}
	if isStub(b) {
		return false
	}
	big := l.largeOf(b, at)
	if p.wantsWhole(big) {
		return true
	}
	if it := big.items; it != nil {
		wantsShort := !p.sparesShort && big.totals.shortValues > 0
		if it.isPinned || it.totals.bytes < minColdItemsBytes && !wantsShort && !p.space.disk.budget.SpillsAll {
			return false
		}
		return p.within > 0 || p.wantsTree(&it.tree) || it.members != nil && p.wantsTree(it.members)
	}
	return slices.ContainsFunc(big.blob.blocks, p.wantsBlock)
}

// wantsWhole reports whether a large value gets a stub. With SpillsAll, small values keep their cold parts.
func (p *spiller) wantsWhole(l *large) bool {
	return l.fitsStub() && (l.coldBytes() == 0 || !p.space.disk.budget.SpillsAll)
}

func (p *spiller) wantsBlock(b block) bool {
	return len(b.data) >= minColdBytes || b.data != nil && p.space.disk.budget.SpillsAll
}

// record returns record i with a stub. It returns it unchanged if only its parts can be cold, or if there is no room.
func (p *spiller) record(l *leaf, i int) Record {
	b, r := l.page.record(i), l.recordAt(i)
	if !r.isLarge() || p.wantsWhole(l.largeOf(b, layoutOf(b))) {
		p.giveStub(&r, l.totalsOf(b))
	}
	return r
}

// giveStub replaces the value of r, which has the totals t, unless there is no room.
func (p *spiller) giveStub(r *Record, t totals) {
	r.disk, r.mayOverwrite = p.space.disk, p.isBetweenEntries
	value, flags := r.Bytes(), uint16(0)
	if r.isLarge() {
		flags = stubIsLarge
	}
	if it := r.Items; it != nil {
		if it.totals.cold > 0 {
			it = it.inMemory(p.space)
		}
		value = it.image(p.space)
	}
	if a, ok := p.append(value); ok {
		s := appendStubHead(make([]byte, 0, stubBytes), a, flags, t.digest)
		r.Short, r.Long, r.Items, r.isStub = binary.LittleEndian.AppendUint16(s, uint16(t.bytes)), nil, nil, true
	}
}

// maxStubbedBytes bounds the new strings of one entry that get a stub at once. A script may set a key again and again.
const maxStubbedBytes = 2 << 20

// toStore returns the form in which Put stores r. While the pages are full, a new string gets a stub at once. In its
// page it would make that grow and shrink again, which takes three times as long as the rest of a SET.
func (s *Space) toStore(r *Record) Record {
	d, minBytes := s.disk, minColdBytes
	if d.spillsShort {
		minBytes = minShortBytes
	}
	isNewString := r.HasBytes() && len(r.Short) >= minBytes && len(r.Short) <= blockBytes
	if d.isFull && isNewString && len(r.Key) <= maxInline && d.stubbedBytes < maxStubbedBytes {
		d.stubbedBytes += len(r.Short)
		stubbed := *r
		if len(r.Short) > maxInline {
			stubbed.Short, stubbed.Long = nil, borrowedBlob(&s.generations, r.Kind, r.Short)
		}
		(&spiller{space: s}).giveStub(&stubbed, stubbed.totals())
		if stubbed.isStub {
			return stubbed
		}
	}
	return canonical(&s.generations, r)
}

// parts spills blocks or leaves of a large record, and reports whether it has finished. r must be written afterwards.
func (p *spiller) parts(r *Record, g *generations) (isFinished bool) {
	r.Key = outsidePage(r.Key)
	if r.Items != nil {
		if p.space.frozen(r.Items.made) {
			r.Items = r.Items.copied(p.space)
		}
		return p.collection(r.Items)
	}
	r.Long = r.Long.writable(g)
	return p.blocks(r.Long, g)
}

func (p *spiller) collection(it *Items) (isFinished bool) {
	from := p.within
	p.within = 0
	end, isFinished := p.items(&it.tree, it.generations(), from)
	if !isFinished {
		p.within = end
	} else if it.members != nil {
		_, isFinished = p.items(it.members, it.generations(), 0)
	}
	return isFinished
}

func (p *spiller) blocks(t *Blob, g *generations) (isFinished bool) {
	t.digest()
	for i := range t.blocks {
		b := &t.blocks[i]
		if !p.wantsBlock(*b) {
			continue
		}
		if p.isDone() {
			return false
		}
		a, ok := p.append(b.data)
		if !ok {
			return false
		}
		if !t.isShared(g, b) {
			t.grown(g, -a.Length)
		}
		b.data, b.offset = nil, a.Offset
		t.coldBytes += a.Length
	}
	return true
}

// items spills the tree of a collection from a position on. If it has not finished, it returns where to go on.
func (p *spiller) items(t *tree, g *generations, from int) (end int, isFinished bool) {
	for position, ok := t.root.nextToSpill(p, from); ok; position, ok = t.root.nextToSpill(p, position) {
		if p.isDone() {
			return position, false
		}
		c, i := t.childAt(position)
		parent, number := t.parentAt(position)
		switch hasLongKeys := p.wantsLongKeys(&c.leaf); {
		case parent.leavesFit(number):
			p.join(t, g, position)
		case parent.leavesFit(number - 1):
			position -= i + parent.children[number-1].count
			p.join(t, g, position)
		case p.wantsUnstub(&c.leaf):
			position -= i
			p.unstub(t, g, c, position)
		case hasLongKeys && !c.canBeCold():
			t.splitLeaf(g, position-i+c.middle())
		case hasLongKeys || c.isPlain():
			position += c.count - i
			p.leaf(t, g, c, position-1)
		default:
			position = p.records(t, g, position, t.root.count)
		}
	}
	return 0, !p.isFull
}

// leaf makes c cold, which has the record at a position of t.
func (p *spiller) leaf(t *tree, g *generations, c *child, position int) {
	b, flags := p.space.coldBytesOf(c)
	a, ok := p.append(b)
	if !ok {
		return
	}
	before := c.storedTotals()
	cold := g.disk.newColdLeaf(c, before, appendStubHead(nil, a, flags, xxhash.Sum64(b)))
	_, _, sums := cold.coldSums()
	g.free(c.made, sums.cold-before.cold)
	t.editLeaf(g, position, func(c *child) { c.leaf = cold })
	t.totals.cold += sums.cold - before.cold
}

func (p *spiller) wantsTree(t *tree) bool {
	_, ok := t.root.nextToSpill(p, 0)
	return ok
}

// nextToSpill returns the first position from a position on whose leaf has something to spill. It marks the nodes
// that have nothing. So the next search passes the cold middle of a long list at once.
func (c *child) nextToSpill(p *spiller, from int) (position int, ok bool) {
	if from >= c.count {
		return 0, false
	}
	if c.node == nil {
		return from, !c.isCold() && !p.spares(c.made) && p.wantsLeaf(c, from)
	}
	isSpilled := c.node.isSpilled && (c.node.isJoined || !p.searchesPairs())
	if isSpilled || p.spares(c.node.made) {
		return 0, false
	}
	for i := range c.node.children {
		k := &c.node.children[i]
		if within, ok := k.nextToSpill(p, max(0, from-position)); ok {
			return position + within, true
		}
		if from < position+k.count && p.searchesPairs() && c.node.leavesFit(i) {
			return max(from, position), true
		}
		position += k.count
	}
	c.node.isSpilled = from == 0 && !p.hasSpared
	c.node.isJoined = p.searchesPairs()
	return 0, false
}

func (p *spiller) wantsLeaf(c *child, from int) bool {
	if c.isPlain() {
		return c.live() > minColdLeafBytes || p.space.disk.budget.SpillsAll
	}
	if p.wantsLongKeys(&c.leaf) || p.wantsUnstub(&c.leaf) {
		return true
	}
	for i := from; i < c.count; i++ {
		if p.wantsRecord(&c.leaf, i) {
			return true
		}
	}
	return false
}

// isPlain reports whether the page has the whole content of a leaf.
func (l *leaf) isPlain() bool {
	for i := range l.page.count() {
		if l.page.record(i)[0]&headLarge != 0 {
			return false
		}
	}
	return true
}
