package keyspace

import "slices"

// A walk over a cold collection or string reads many parts at once. Parts that were spilled together are neighbours in
// Values, so that is often one read of the disk. The addresses of all parts are in memory, see stub.go.

const (
	// maxAheadBytes bounds one read, and so the memory of a walk.
	maxAheadBytes = 1 << 20
	// aheadFactor: a walk reads ahead so many times what it has passed. So one that ends early wastes little.
	aheadFactor = 3
)

// readAhead has the cold parts that one walk has read, but not reached yet.
type readAhead struct {
	disk        *disk
	passedBytes int
	addresses   []Address // in the order of the walk
	parts       [][]byte  // the bytes at these addresses
}

// lacks reports whether the caller should call fetch before it takes a part.
func (r *readAhead) lacks(a Address) bool {
	return len(r.addresses) == 0 && !r.disk.isScan && !r.disk.values.IsCached(a)
}

// fetch reads the next parts of the walk, unless they are cached. It may change next.
func (r *readAhead) fetch(next []Address) {
	d := r.disk
	if d.mayNotWait {
		for _, a := range next {
			d.note(a)
		}
		return
	}
	if len(next) == 1 && r.passedBytes == 0 { // it may be no walk at all
		return
	}
	next = slices.DeleteFunc(next, d.values.IsCached)
	d.beginWait()
	parts, err := d.values.ReadMany(next, r.passedBytes)
	if err != nil {
		d.fail(err)
	}
	r.addresses, r.parts = next, parts
}

// take is disk.read for the next part of the walk.
func (r *readAhead) take(a Address) []byte {
	r.passedBytes += a.Length
	if len(r.addresses) == 0 || r.addresses[0] != a {
		return r.disk.read(a)
	}
	b := r.parts[0]
	r.addresses, r.parts = r.addresses[1:], r.parts[1:]
	return b
}

// block returns block i of a Blob, for a walk that ends before byte to.
func (r *readAhead) block(t *Blob, i, to int) []byte {
	if t.blocks[i].offset == 0 {
		return t.blockData(nil, i)
	}
	a := t.address(i)
	if r.lacks(a) {
		r.fetch(t.coldBlocks(i, min(to, i*blockBytes+maxAheadBytes)))
	}
	return t.checkedBlock(r.disk, i, r.take(a))
}

// coldBlocks returns the addresses from block i on that have bytes before to.
func (t *Blob) coldBlocks(i, to int) (addresses []Address) {
	for ; i*blockBytes < to; i++ {
		if t.blocks[i].offset != 0 {
			addresses = append(addresses, t.address(i))
		}
	}
	return addresses
}

// walker reads the leaves and the records of a tree for one walk.
type walker struct {
	readAhead
	tree     tree // only its root; a pointer would move each Items to the heap
	position int  // of the next record
	end      int  // the first position that the walk does not reach
	step     int  // 1, or −1 for a walk backwards
	// keepsLargeStubs: the visitor gets a large record with its stub, and its value is not read.
	keepsLargeStubs bool
	visited         *Record // the memory for all records that the visitor gets
}

func (t *tree) walker(d *disk, first, end, step int) walker {
	return walker{readAhead: readAhead{disk: d}, tree: tree{root: t.root}, position: first, end: end, step: step}
}

// leaf is disk.leaf for the leaf with the next record.
func (w *walker) leaf(c *child) *leaf {
	if !c.isCold() {
		return &c.leaf
	}
	s := stubOf(c.page.record(0))
	return w.disk.checkedLeaf(s, w.read(s.address()))
}

// decode is disk.decode for the next record.
func (w *walker) decode(l *leaf, i int, r *Record) {
	b := l.page.record(i)
	if key, value, isPlain := plainItem(b); isPlain {
		r.Kind, r.Encoding, r.isStub, r.Version, r.ExpireAt = String, 0, false, 0, 0
		r.Key, r.Short, r.Long, r.Items = key, value, nil, nil
		w.position += w.step
		return
	}
	l.decode(b, r)
	switch {
	case r.Long != nil, r.isStub && w.disk == nil:
		w.disk.load(r)
	case r.isStub && w.needs(r.Short):
		w.disk.fillChecked(r, w.read(stub(r.Short).address()))
	}
	w.position += w.step
}

func (w *walker) needs(s stub) bool { return !w.keepsLargeStubs || !s.isLarge() }

func (w *walker) read(a Address) []byte {
	if w.lacks(a) {
		if w.disk.isDry && w.disk.forecast.isFirstRepeat(a) {
			w.forecastQueue()
		}
		w.fetch(w.coldParts(min(aheadFactor*w.passedBytes, maxAheadBytes)))
	}
	return w.take(a)
}

// forecastQueue is for a dry run in which a second command fails at the same part. Probably each would have taken an
// item of a queue. So the real commands will need the parts behind it.
func (w walker) forecastQueue() {
	w.end, w.step = w.tree.root.count, 1
	if w.position == w.end-1 {
		w.end, w.step = -1, -1
	}
	w.fetch(w.coldParts(maxAheadBytes / 2))
}

// coldParts returns the addresses of the cold leaves and values in about the next maxBytes of the walk. The first one
// belongs to the next record.
func (w *walker) coldParts(maxBytes int) (addresses []Address) {
	position, bytes := w.position, 0
	goesOn := func() bool { return (w.end-position)*w.step > 0 && (bytes < maxBytes || addresses == nil) }
	add := func(s stub) {
		addresses = append(addresses, s.address())
		bytes += s.address().Length
	}
	for goesOn() {
		c, i := w.tree.childAt(position)
		if c.isCold() {
			add(stubOf(c.page.record(0)))
		}
		for ; 0 <= i && i < c.count && goesOn(); i, position = i+w.step, position+w.step {
			if c.isCold() {
				continue
			}
			b := c.page.record(i)
			if isStub(b) && w.needs(stubOf(b)) {
				add(stubOf(b))
			} else {
				bytes += layoutOf(b).size
			}
		}
	}
	return addresses
}
