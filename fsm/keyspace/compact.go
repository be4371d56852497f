package keyspace

// PinnedBytes depends only on the content. It assumes that the leaves of a collection are well filled, and that only a
// large item keeps its leaf in memory. The count of the pool assumes that too, so a bad shape begins no spill.
// Therefore leaves are joined at once: by the change that makes them small or makes them neighbours (writer.join), and
// before they get cold. That reads cold bytes, but only where items have shrunk or gone.

// leafShape describes a leaf of a collection by its content, whatever is cold.
type leafShape struct {
	bytes         int  // of its page with the values that fit there, and of its long keys
	hasLongKeys   bool // it has items with long keys
	hasSmallStubs bool
	isResident    bool // it has an item that cannot be in a cold leaf
}

func (l *leaf) shape() leafShape {
	if l.isCold() {
		if s := stubOf(l.page.record(0)); !s.isLarge() {
			return leafShape{bytes: s.address().Length}
		}
		_, _, sums := l.coldSums()
		return leafShape{bytes: int(sums.bytes), hasLongKeys: true}
	}
	shape := leafShape{bytes: l.live()}
	for i := range l.page.count() {
		switch b := l.page.record(i); {
		case b[0]&headLarge == 0:
		case isStub(b) && !stubOf(b).isLarge():
			shape.bytes += max(0, stubOf(b).address().Length-stubBytes)
			shape.hasSmallStubs = true
		case holdsLarge(b) && l.largeOf(b, layoutOf(b)).fitsColdLeaf():
			shape.bytes += int(l.totalsOf(b).bytes)
			shape.hasLongKeys = true
		default:
			shape.isResident = true
		}
	}
	return shape
}

// wantsUnstub reports whether only the stubs of small items keep a leaf in memory.
func (p *spiller) wantsUnstub(l *leaf) bool {
	shape := l.shape()
	return shape.hasSmallStubs && !shape.isResident
}

// searchesPairs reports whether the spiller also joins leaves of which none has anything to spill. An image of an
// earlier version may have such pairs. A change leaves them to the hand, because the search is costly.
func (p *spiller) searchesPairs() bool { return !p.sparesFrozen }

// leastShapeBytes is a lower bound of leafShape.bytes that looks at no item.
func (l *leaf) leastShapeBytes() int {
	if l.isCold() {
		return l.shape().bytes
	}
	return l.live()
}

// leavesFit reports whether child i of n and the next one are leaves that fit into one. n may be nil.
// Invariant: the spiller never splits the result. Otherwise it would not come to an end.
func (n *node) leavesFit(i int) bool {
	if n == nil || i < 0 || i+1 >= len(n.children) || n.children[i].node != nil {
		return false
	}
	left, right := &n.children[i], &n.children[i+1]
	if left.leastShapeBytes()+right.leastShapeBytes() > maxPage {
		return false
	}
	a, b := left.shape(), right.shape()
	fits := a.bytes+b.bytes <= maxPage
	if a.isResident || b.isResident { // its records need room to get stubs
		stubbedBytes := a.bytes + b.bytes + stubBytes*(left.count+right.count)
		fits = stubbedBytes <= maxPage*2/3 && !a.hasLongKeys && !b.hasLongKeys
	}
	return fits
}

// parentAt returns the node above the leaf with the record at a position, or nil, and the number of that child.
func (t *tree) parentAt(position int) (n *node, i int) {
	for c := &t.root; c.node != nil; c = &n.children[i] {
		n = c.node
		i, position = c.at(position)
	}
	return n, i
}

// join joins the leaf with the record at a position and the next one.
func (p *spiller) join(t *tree, g *generations, position int) {
	spillWriter(t, g, position).joinLeaves(&t.root)
	t.shrinkRoot()
	p.leftBytes -= maxPage
	p.hasSpilled = true
}

func (w *writer) joinLeaves(c *child) {
	n := w.writableNode(c)
	i := w.child(c)
	if k := &n.children[i]; k.node != nil {
		w.joinLeaves(k)
		w.join(n, i)
		return
	}
	w.merge(n, i)
}

// unstub brings the first cold value of c back into its page, because a cold leaf cannot contain an address. first is
// the position of c.
func (p *spiller) unstub(t *tree, g *generations, c *child, first int) {
	i := 0
	for !isStub(c.page.record(i)) {
		i++
	}
	var r Record
	g.disk.decode(&c.leaf, i, &r)
	t.putRecord(spillWriter(t, g, first+i), c.page.place(i), &r)
	p.leftBytes -= maxPage
	p.hasSpilled = true
}
