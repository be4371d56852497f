package keyspace

import (
	"math"
	"slices"
)

// putAt adds a record, or replaces the one that a search for its key has found.
func (t *tree) putAt(g *generations, to route, found bool, place uint32, r *Record) {
	t.change(&writer{g: g, totals: &t.totals, position: byKey, route: to, existing: found}, place, r)
}

// insert adds a record before the one at a position. The records of this tree have no places.
func (t *tree) insert(g *generations, position int, r *Record) {
	t.change(&writer{g: g, totals: &t.totals, position: position, slackBytes: t.slackBytes(position, position)}, 0, r)
}

// slackBytes returns how much memory a change of the positions from ≤ i < to may leave unused. That is only allowed at
// the ends of a large tree. Otherwise a queue would copy each page a dozen times while it fills and drains.
func (t *tree) slackBytes(from, to int) int {
	const slackShare = 16
	if from > 0 && to < t.root.count {
		return 0
	}
	return int(min(maxPage, (t.totals.bytes-t.totals.cold)/slackShare))
}

// replace replaces the record at a position. The records of this tree have no places.
func (t *tree) replace(g *generations, position int, r *Record) {
	t.change(&writer{g: g, totals: &t.totals, position: position, existing: true}, 0, r)
}

func (t *tree) change(w *writer, place uint32, r *Record) {
	t.putRecord(w, place, r)
	t.makeRoom(w.g)
}

// putRecord is writer.put for the root.
func (t *tree) putRecord(w *writer, place uint32, r *Record) {
	*w.g.changes++
	if right := w.put(&t.root, place, r); right != nil {
		t.growRoot(w.g, right)
	}
	t.shrinkRoot()
}

// splitLeaf makes the record at a position the first one of a new leaf. Its leaf must be in memory.
func (t *tree) splitLeaf(g *generations, position int) {
	t.putRecord(&writer{g: g, position: position, existing: true}, 0, nil)
}

// growRoot adds a level above the root and its new neighbour.
func (t *tree) growRoot(g *generations, right *child) {
	n := &node{made: g.current, from: []uint32{0, right.begin()}, children: []child{t.root, *right}}
	t.root = child{node: n}
	t.root.sum()
}

// appendLeaf adds a leaf after all others. No node may be frozen. The caller updates the totals.
func (t *tree) appendLeaf(g *generations, l *child) {
	if t.root.count == 0 {
		t.root = *l
	} else if right := t.root.appendLeaf(g, l); right != nil {
		t.growRoot(g, right)
	}
}

// appendLeaf returns a new neighbour with the leaf if c has no room for it.
func (c *child) appendLeaf(g *generations, l *child) (right *child) {
	if c.node == nil {
		return l
	}
	n := c.node
	n.isSpilled, n.lacks = false, nil
	right = n.children[len(n.children)-1].appendLeaf(g, l)
	if right != nil {
		const fullChildren = maxChildren * 3 / 4 // leaves room, so that the next changes do not split nodes
		if len(n.children) >= fullChildren {
			n = &node{made: g.current, from: []uint32{0}, children: []child{*right}}
			return &child{node: n, count: l.count, soonest: l.soonest}
		}
		n.insert(len(n.children), right)
	}
	c.count, c.soonest = c.count+l.count, min(c.soonest, l.soonest)
	return nil
}

// editLeaf lets edit replace the leaf with the record at a position by one with the same content.
func (t *tree) editLeaf(g *generations, position int, edit func(c *child)) {
	(&writer{g: g, position: position, existing: true}).editLeaf(&t.root, edit)
	t.shrinkRoot()
}

func (w *writer) editLeaf(c *child, edit func(c *child)) {
	if c.node == nil {
		edit(c)
		return
	}
	n := w.writableNode(c)
	i := w.child(c)
	w.editLeaf(&n.children[i], edit)
	if k := &n.children[i]; k.node != nil {
		w.join(n, i)
	} else if i > 0 && k.live() < maxPage/2 && k.fitsWith(&n.children[i-1]) { // the next leaf may yet get cold
		w.merge(n, i-1)
	}
}

const errNoRecord = "keyspace: the record to remove does not exist"

// removeAt removes the record at the end of a route.
func (t *tree) removeAt(g *generations, to route) {
	t.removeUpTo(&writer{g: g, totals: &t.totals, position: byKey, route: to, existing: true}, 1)
	t.makeRoom(g)
}

// removeBetween removes the records at positions from ≤ i < to. It drops whole pages and nodes at once.
// For the totals it reads the removed records, or the others if they are fewer.
func (t *tree) removeBetween(g *generations, from, to int) {
	sumsRest := to-from > t.root.count/2
	for from < to {
		w := writer{g: g, totals: &t.totals, position: from, existing: true, sumsRest: sumsRest}
		if to-from == 1 {
			w.slackBytes = t.slackBytes(from, to)
		}
		to -= t.removeUpTo(&w, to-from)
	}
	if sumsRest {
		t.totals = t.root.storedTotals()
	}
	t.makeRoom(g)
}

// removeEach removes the records at ascending positions, page by page.
func (t *tree) removeEach(g *generations, positions []int) {
	for n := len(positions); n > 0; {
		w := writer{g: g, totals: &t.totals, position: positions[n-1], existing: true, each: positions[:n]}
		n -= t.removeUpTo(&w, 1)
		t.makeRoom(g)
		g.disk.space.fitJournal() // it may have a clone of this tree
	}
}

// removeUpTo is writer.remove for the root.
func (t *tree) removeUpTo(w *writer, most int) int {
	*w.g.changes++
	taken := w.remove(&t.root, most)
	t.shrinkRoot()
	return taken
}

func (t *tree) shrinkRoot() {
	for t.root.node != nil && len(t.root.node.children) == 1 {
		t.root = t.root.node.children[0]
	}
	if t.root.node != nil && t.root.count == 0 {
		t.root = newTree().root
	}
}

// writer makes one change in a tree and updates the totals. It finds the record by the route to
// its key, or by position.
type writer struct {
	g        *generations
	totals   *totals
	position int   // relative to the current child, or byKey
	route    route // from the current child on, if position is byKey
	existing bool  // the change concerns the record there; otherwise a record is inserted before it
	each     []int // see removeEach; position began as the last of them
	sumsRest bool  // the caller computes the totals afterwards
	isSpill  bool  // the caller compacts the leaf afterwards
	// slackBytes is how much of its page the leaf may leave unused, see tree.slackBytes.
	slackBytes int
	// hasCompacted: put has given the leaf a smaller page.
	hasCompacted bool
}

const byKey = -1

// hasPlaces reports whether the records have places. Records that are found by position
// do not.
func (w *writer) hasPlaces() bool { return w.position == byKey }

// child returns the position of the child of c that contains the record, or to which it must be
// added. The node of c must be writable.
func (w *writer) child(c *child) (i int) {
	switch {
	case w.position == byKey:
		i, w.route.children = int(w.route.children&0xff), w.route.children>>8
	case w.existing:
		i, w.position = c.at(w.position)
	case w.position > 0: // after the record before it
		i, w.position = c.at(w.position - 1)
		w.position++
	}
	if c.node.lacks != nil {
		c.node.lacks[i] = 0
	}
	return i
}

// record returns the position of the record in its leaf.
func (w *writer) record() int {
	if w.position == byKey {
		return w.route.record
	}
	return w.position
}

// put adds a record below c. If c must be split, put returns the second half.
func (w *writer) put(c *child, place uint32, r *Record) (right *child) {
	if c.node == nil {
		return w.putLeaf(c, place, r)
	}
	n := w.writableNode(c)
	i := w.child(c)
	k := &n.children[i]
	count, soonest := k.count, k.soonest
	right = w.put(k, place, r)
	if right == nil {
		c.count += k.count - count
		c.correct(soonest, k.soonest)
		if w.hasCompacted {
			w.join(n, i)
		}
		return nil
	}
	n.insert(i+1, right)
	if r != nil && !w.isSpill { // otherwise each record added at one end of a full leaf gets a new leaf
		w.join(n, i+1)
		w.join(n, min(i, len(n.children)-1))
	}
	if len(n.children) <= maxChildren {
		c.sum()
		return nil
	}
	half := len(n.children) / 2
	right = &child{node: newNode(w.g, n.from[half:], n.children[half:])}
	n.drop(half, len(n.children))
	right.sum()
	c.sum()
	return right
}

// putLeaf is put for a leaf. r is nil for splitLeaf.
func (w *writer) putLeaf(c *child, place uint32, r *Record) (right *child) {
	w.beginLeaf(c)
	i := w.record()
	if r == nil {
		return w.splitAt(c, i)
	}
	size, oldExpiry := encodedSize(r), int64(never)
	if w.existing {
		old := c.page.record(i)
		at := layoutOf(old)
		if r.isStub && isStub(old) {
			w.g.disk.values.Inherit(stub(r.Short).address(), stubOf(old).address())
		}
		dropsLarge := holdsLarge(old) && !r.isLarge()
		oldExpiry = w.subtract(c, old, at)
		if w.overwrite(c, i, old, at, r, size) {
			w.add(c, i, oldExpiry)
			w.hasCompacted = (size < at.size || dropsLarge) && !w.isSpill && c.compact(w.g, 0)
			return nil
		}
	}
	need := size + entryOf(w.hasPlaces())
	if n := c.page.count(); n > 1 && c.live()+need > maxPage && c.page.free() < need {
		right = w.split(c, i, w.existing)
		if n := c.page.count(); n > 0 && i >= n {
			c, i = right, i-n
		}
	}
	if w.existing {
		need = size
	} else {
		c.count++
	}
	if w.g.frozen(c.made) || c.page.free() < need {
		c.resize(w.g, max(need, min(w.slackBytes, maxPage-pageHead-c.live())))
	}
	if c.page.count() == 0 {
		c.page.begin(w.hasPlaces())
	}
	c.leaf.put(i, w.existing, place, r)
	w.add(c, i, oldExpiry)
	w.hasCompacted = w.existing && !w.isSpill && c.compact(w.g, 0)
	return right
}

// overwrite replaces record i, which is old, where it is, if r fits there. size is that of r.
func (w *writer) overwrite(c *child, i int, old []byte, at layout, r *Record, size int) (fits bool) {
	switch isFrozen := w.g.frozen(c.made); {
	case r.fitsOver(old, at, size):
		if isFrozen {
			c.resize(w.g, 0)
			old = c.page.record(i)
		}
		c.leaf.overwrite(old, at, r, size)
	case !isFrozen && c.page.mayWiden(i, r):
		c.page.widen(i, r)
	default:
		return false
	}
	return true
}

// beginLeaf is called before a change of a leaf.
func (w *writer) beginLeaf(c *child) {
	if c.isCold() {
		w.thaw(c)
	} else if w.g.frozen(c.made) { // the change copies it
		w.g.take(int64(len(c.page) + largeBytes*len(c.larges())))
	}
}

// grownBytes returns what a large value counts in the account. A long one counts its parts itself.
func (l *large) grownBytes() int64 {
	if l.totals.bytes > MaxWholeBytes && (l.blob == nil || l.blob.length > blockBytes) {
		return 0
	}
	return l.totals.bytes - l.totals.cold
}

// subtract is called for an encoded record before it is replaced or removed. It returns the earliest expiry in it.
func (w *writer) subtract(c *child, b []byte, at layout) (expiry int64) {
	switch {
	case b[0]&headLarge == 0: // the change copies a frozen page, so the bytes are free in any case
		w.g.free(w.g.current, w.totals.countSmall(b, at, -1))
	case isStub(b):
		t := stubTotals(b, at)
		w.totals.subtract(&t)
		w.g.free(w.g.current, t.bytes-t.cold)
		w.g.disk.values.Forget(stubOf(b).address())
	default:
		big := c.largeOf(b, at)
		w.totals.subtract(&big.totals)
		w.g.free(big.made(), big.grownBytes())
		return big.soonest
	}
	return at.keyExpiry(b)
}

// add is the opposite of subtract, for record i after it was written. oldExpiry is from subtract, or never.
func (w *writer) add(c *child, i int, oldExpiry int64) {
	b := c.page.record(i)
	at := layoutOf(b)
	expiry := at.keyExpiry(b)
	switch {
	case b[0]&headLarge == 0:
		w.g.take(w.totals.countSmall(b, at, 1))
	case isStub(b):
		t := stubTotals(b, at)
		w.totals.add(&t)
		w.g.take(t.bytes - t.cold)
	default:
		big := c.largeOf(b, at)
		w.totals.add(&big.totals)
		w.g.take(big.grownBytes())
		expiry = big.soonest
	}
	c.correct(oldExpiry, expiry)
}

// split moves the second half of a leaf to a new one. If the new record is at an end of the
// leaf, all present records stay together. So pages stay full when records are added in order.
func (w *writer) split(c *child, at int, replace bool) *child {
	n := c.page.count()
	cut := 0
	switch {
	case !replace && at == n:
		cut = n
	case !replace && at == 0:
	default:
		for half := c.live() / 2; half > 0; cut++ {
			half -= c.page.entry() + layoutOf(c.page.record(cut)).size
		}
		cut = min(cut, n-1)
	}
	return w.splitAt(c, cut)
}

func (w *writer) splitAt(c *child, cut int) *child {
	n := c.page.count()
	isKept := (cut == 0 || cut == n) && !w.g.frozen(c.made) && c.live() >= len(c.page)*7/8
	if isKept { // a copy would be no smaller
		empty := &child{soonest: never, leaf: leaf{made: w.g.current}}
		if cut == 0 {
			*c, *empty = *empty, *c
		}
		return empty
	}
	right := &child{leaf: c.excerpt(w.g, cut, n, 0)}
	c.leaf = c.excerpt(w.g, 0, cut, 0)
	right.sum()
	c.sum()
	return right
}

// remove removes a record below c and some of those after it, at most most records in total. With
// w.each, it removes those of them that are in the same page. It returns their number.
func (w *writer) remove(c *child, most int) (removed int) {
	switch {
	case c.node == nil && w.each != nil:
		return w.removeEachInLeaf(c)
	case c.node == nil:
		return w.removeLeaf(c, most)
	}
	n := w.writableNode(c)
	i := w.child(c)
	k := &n.children[i]
	if w.position == 0 && k.count <= most {
		return w.removeChildren(c, i, most)
	}
	soonest := k.soonest
	removed = w.remove(k, most)
	c.count -= removed
	c.correct(soonest, k.soonest)
	w.join(n, i)
	return removed
}

// removeChildren removes whole children of c, from the one at position from on.
func (w *writer) removeChildren(c *child, from, most int) (removed int) {
	n, to := c.node, from
	for ; to < len(n.children) && removed+n.children[to].count <= most; to++ {
		removed += n.children[to].count
		if !w.sumsRest {
			w.totals.subtract(new(n.children[to].storedTotals()))
		}
	}
	n.drop(from, to)
	w.mergeIfFit(n, from-1)
	c.sum()
	return removed
}

func (w *writer) removeEachInLeaf(c *child) (removed int) {
	first := w.each[len(w.each)-1] - w.position // the position of the leaf's first record
	for i := len(w.each) - 1; i >= 0 && w.each[i] >= first; i-- {
		w.position = w.each[i] - first
		removed += w.removeLeaf(c, 1)
	}
	return removed
}

// removeLeaf is remove for a leaf.
func (w *writer) removeLeaf(c *child, most int) (removed int) {
	w.beginLeaf(c)
	from := w.record()
	to, soonest := min(from+most, c.count), int64(never)
	for i := from; i < to; i++ {
		b := c.page.record(i)
		soonest = min(soonest, w.subtract(c, b, layoutOf(b)))
	}
	if w.g.frozen(c.made) {
		c.resize(w.g, 0)
	}
	c.leaf.remove(from, to)
	c.count -= to - from
	c.correct(soonest, never)
	c.compact(w.g, w.slackBytes)
	return to - from
}

// writableNode returns the node of c for writing.
func (w *writer) writableNode(c *child) *node {
	if old := c.node; w.g.frozen(old.made) {
		c.node = newNode(w.g, old.from, old.children)
		if w.g.disk.space.origin == nil { // a clone would race with WalkSubset
			c.node.lacks = slices.Clone(old.lacks)
		}
		w.g.take(int64(childBytes * len(c.node.children)))
	}
	c.node.isSpilled = false
	return c.node
}

func newNode(g *generations, from []uint32, children []child) *node {
	return &node{made: g.current, from: slices.Clone(from), children: slices.Clone(children)}
}

func (c *child) isSmall() bool {
	if c.node != nil {
		return len(c.node.children) < minChildren
	}
	return c.live() < minPage
}

// join removes child i of n if it is empty. Otherwise it joins a small child with its neighbours, as far as they fit.
func (w *writer) join(n *node, i int) {
	switch k := &n.children[i]; {
	case k.count == 0:
		n.drop(i, i+1)
		w.mergeIfFit(n, i-1)
	case k.isSmall():
		w.mergeIfFit(n, i)
		w.mergeIfFit(n, i-1)
	}
}

// mergeIfFit merges child i of n and the next one, if both exist and fit into one.
func (w *writer) mergeIfFit(n *node, i int) {
	if i < 0 || i+1 >= len(n.children) {
		return
	}
	a, b := &n.children[i], &n.children[i+1]
	if a.fitsWith(b) || (a.isCold() || b.isCold()) && n.leavesFit(i) {
		w.merge(n, i)
	}
}

func (c *child) fitsWith(o *child) bool {
	if c.node != nil {
		return len(c.node.children)+len(o.node.children) <= maxChildren
	}
	return !c.isCold() && !o.isCold() && c.live()+o.live() <= maxPage*3/4
}

// merge moves the content of the next child into child i of n.
func (w *writer) merge(n *node, i int) {
	a, b := &n.children[i], &n.children[i+1]
	if a.node != nil {
		own := w.writableNode(a)
		own.from = slices.Concat(own.from, n.from[i+1:i+2], b.node.from[1:])
		own.children = slices.Concat(own.children, b.node.children)
		own.lacks = nil
	} else {
		w.beginLeaf(a)
		w.beginLeaf(b)
		if w.g.frozen(a.made) || a.page.free() < b.live() {
			a.leaf = a.excerpt(w.g, 0, a.page.count(), b.live())
		}
		a.appendFrom(&b.leaf, 0, b.page.count())
	}
	a.sum()
	n.replaceLacks(i, i+1, 1)
	n.drop(i+1, i+2)
}

func (n *node) insert(i int, c *child) {
	n.from = slices.Insert(fitted(n.from, 1), i, c.begin())
	n.children = slices.Insert(fitted(n.children, 1), i, *c)
	n.replaceLacks(i, i, 1)
}

func (n *node) drop(from, to int) {
	n.from = fitted(slices.Delete(n.from, from, to), 0)
	n.children = fitted(slices.Delete(n.children, from, to), 0)
	n.replaceLacks(from, to, 0)
}

// fitted returns s or a copy, with room for more elements and few others. append would double the capacity, and
// nothing would shrink it.
func fitted[T any](s []T, more int) []T {
	n := len(s) + more
	if n <= cap(s) && cap(s) <= n+n/4+1 {
		return s
	}
	return append(make([]T, 0, n+n/8), s...)
}

// begin returns the place of the first record below c.
func (c *child) begin() uint32 { return c.first().page.place(0) }

// sum computes count and earliest expiry of c from its children or records.
func (c *child) sum() {
	if c.isCold() {
		c.count, c.soonest, _ = c.coldSums()
		return
	}
	if c.node == nil {
		c.count = c.page.count()
		c.soonest, _ = c.leaf.soonest(math.MinInt64)
		return
	}
	c.count, c.soonest = 0, never
	for i := range c.node.children {
		c.count += c.node.children[i].count
		c.soonest = min(c.soonest, c.node.children[i].soonest)
	}
}

// storedTotals returns the totals of all records below c. It reads no large or cold values.
func (c *child) storedTotals() (t totals) {
	c.leaves(func(l *child) bool {
		if l.isCold() {
			_, _, sums := l.coldSums()
			t.add(&sums)
			return true
		}
		for i := range l.page.count() {
			t.add(new(l.totalsOf(l.page.record(i))))
		}
		return true
	})
	return t
}

// correct updates the earliest expiry of c after the expiry of one part has changed from old to
// now. The search ends at another part with the old expiry, because many keys may share one.
func (c *child) correct(old, now int64) {
	switch {
	case now <= c.soonest:
		c.soonest = now
	case old != c.soonest:
	case c.node == nil:
		c.soonest, _ = c.leaf.soonest(old)
	default:
		c.soonest = never
		for i := 0; i < len(c.node.children) && c.soonest > old; i++ {
			c.soonest = min(c.soonest, c.node.children[i].soonest)
		}
	}
}
