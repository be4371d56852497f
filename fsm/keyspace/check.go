package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// Check reads the whole content. It returns an error if pages, counts or digests are
// inconsistent.
func (s *Space) Check() (err error) {
	defer CatchReadError(&err)
	defer s.disk.scanning()()
	for db := range s.databases {
		if s.Len(db) > 0 && !slices.Contains(s.used, db) {
			return fmt.Errorf("database %d is missing from the sums", db)
		}
		c := checker{space: s, deep: true}
		if err := c.tree(&s.databases[db]); err != nil {
			return fmt.Errorf("database %d: %w", db, err)
		}
	}
	return nil
}

// checker checks a tree. For a tree that was read from an image, the records are untrusted
// input.
type checker struct {
	space  *Space
	of     form // of the collection; its kind is Missing for a database
	deep   bool // also check the values that records refer to
	totals totals
	place  uint32 // place of the last record
	key    []byte
	begun  bool
}

func (c *checker) tree(t *tree) error {
	if err := c.child(&t.root); err != nil {
		return err
	}
	if c.totals != t.totals && (c.of.kind != Missing || c.totals.withoutCold() != t.totals.withoutCold()) {
		return fmt.Errorf("totals are %+v, the content has %+v", t.totals, c.totals)
	}
	return nil
}

func (c *checker) child(k *child) error {
	if k.node == nil {
		return c.leaf(k)
	}
	n := k.node
	if len(n.children) != len(n.from) || len(n.children) == 0 || len(n.children) > maxChildren {
		return fmt.Errorf("node with %d children and %d places", len(n.children), len(n.from))
	}
	for i := range n.children {
		if i > 0 && (n.from[i] < c.place || n.from[i] > n.children[i].begin()) {
			return fmt.Errorf("a child begins at %x, its node says %x", n.children[i].begin(), n.from[i])
		}
		if err := c.child(&n.children[i]); err != nil {
			return err
		}
	}
	return k.checkSum()
}

func (c *checker) leaf(k *child) error {
	if k.page.count() > 0 && k.page.hasPlaces() != c.of.hasPlaces() {
		return fmt.Errorf("a page of the kind %v has places: %v", c.of.kind, k.page.hasPlaces())
	}
	if k.isCold() {
		return c.coldLeaf(k)
	}
	for i := range k.page.count() {
		if err := checkRecord(k.page.record(i)); err != nil {
			return err
		}
		place, r := k.page.place(i), k.recordAt(i)
		if c.deep {
			c.space.disk.load(&r)
		}
		if err := c.record(place, &r); err != nil {
			return fmt.Errorf("key %.100q %w", r.Key, err)
		}
		c.begun, c.place, c.key = true, place, r.Key
		if c.deep {
			c.totals.add(new(k.freshTotals(c.space.disk, i)))
		} else {
			c.totals.add(new(k.totalsOf(k.page.record(i))))
		}
	}
	return k.checkSum()
}

// coldLeaf checks a cold leaf. It reads the items only for a deep check.
func (c *checker) coldLeaf(k *child) error {
	if c.of.kind == Missing {
		return errors.New("a page of a database is cold")
	}
	if c.deep {
		return c.coldItems(k, c.space.disk.leaf(k))
	}
	_, _, sums := k.coldSums()
	c.totals.add(&sums)
	c.begun, c.place, c.key = true, k.page.place(0), k.key(0)
	return nil
}

// coldItems checks that l has the items of the cold leaf k.
func (c *checker) coldItems(k *child, l *leaf) error {
	_, _, sums := k.coldSums()
	want := c.totals
	want.add(&sums)
	if err := c.leaf(&child{leaf: *l, count: k.count, soonest: k.soonest}); err != nil {
		return err
	}
	c.totals.cold += sums.cold
	hasKey := bytes.Equal(k.key(0), l.key(0)) || mayBePrefix(k.key(0)) && bytes.HasPrefix(l.key(0), k.key(0))
	if c.totals != want || k.page.place(0) != l.page.place(0) || !hasKey || !k.mayHave(c.space.filterOf(l)) {
		return errors.New("a cold page has other items than its stub says")
	}
	return nil
}

func (c *checker) record(place uint32, r *Record) error {
	if err := c.of.kind.checkItem(r.Key); err != nil {
		return err
	}
	var want uint32
	if c.of.kind == Missing {
		want = uint32(c.space.Place(r.Key))
	} else {
		want = (&Items{form: c.of, space: c.space}).place(r.Key)
	}
	switch {
	case place != want:
		return fmt.Errorf("has place %x instead of %x", place, want)
	case c.begun && !c.follows(place, r.Key):
		return errors.New("is out of order")
	}
	return c.value(r)
}

func (c *checker) value(r *Record) error {
	switch {
	case r.Long != nil && r.Long.hasCells != r.Kind.IsRegistered():
		return fmt.Errorf("holds a %v with a wrong kind of hash", r.Kind)
	case r.HasBytes() && r.Items == nil, r.isStub && c.of.kind == Missing:
		return nil
	case r.HasBytes() || r.Long != nil || c.of.kind != Missing,
		r.Items != nil && r.Items.form != formOf(r.Kind, r.Encoding):
		return fmt.Errorf("holds a %v in a wrong form", r.Kind)
	}
	inner := checker{space: c.space, of: formOf(r.Kind, r.Encoding), deep: c.deep}
	if r.Items != nil {
		if !c.deep {
			return nil
		}
		return inner.tree(&r.Items.tree)
	}
	if r.IsDense() {
		return inner.dense(r.Short)
	}
	if err := checkPacked(inner.of.kind, r.Short); err != nil {
		return err
	}
	small := child{leaf: leaf{page: c.space.unpack(inner.of, r.Short, 0), made: firstGeneration}}
	small.sum()
	return inner.leaf(&small)
}

// stub checks the cold bytes of a record. They are untrusted input.
func (c *checker) stub(r Record, b []byte) error {
	isLarge := stub(r.Short).isLarge()
	if r.HasBytes() && (len(b) > maxInline) != isLarge || !isLarge && len(b) > r.Kind.maxShortBytes() ||
		len(b) > maxStubLength || r.HasBytes() && len(b) > blockBytes {
		return fmt.Errorf("%d bytes are not in their usual form", len(b))
	}
	if err := c.space.fill(&r, b); err != nil {
		return err
	}
	return (&checker{space: c.space, of: c.of, deep: true}).value(&r)
}

// follows reports whether a record may come after the last one.
func (c *checker) follows(place uint32, key []byte) bool {
	if c.of.ordering == EncodingNumeric {
		return CompareIntegers(key, c.key) > 0
	}
	return !c.of.hasPlaces() || place > c.place || place == c.place && bytes.Compare(key, c.key) > 0
}

// checkSum checks count and earliest expiry of c.
func (c *child) checkSum() error {
	is := *c
	is.sum()
	if is.count != c.count || is.soonest != c.soonest {
		return fmt.Errorf("%d keys with earliest expiry %d, but %d and %d are stored",
			is.count, is.soonest, c.count, c.soonest)
	}
	return nil
}

// freshTotals computes the totals of record i from its content. If d is nil, it trusts the stubs of cold content.
func (l *leaf) freshTotals(d *disk, i int) totals {
	b := l.page.record(i)
	if !holdsLarge(b) {
		if d != nil && isStub(b) {
			d.decode(l, i, new(Record)) // it compares the value with the stub
		}
		return l.totalsOf(b)
	}
	r := l.recordAt(i)
	big := large{}
	if len(r.Key) > maxInline {
		big.key = r.Key
	}
	if r.Items != nil {
		big.items = r.Items.fresh(d)
	} else {
		big.blob = r.Long.fresh(d)
	}
	return largeTotals(appendRecord(nil, &r, 0), &big)
}

// fresh returns a collection whose sums are computed from the content.
func (it *Items) fresh(d *disk) *Items {
	f := &Items{tree: tree{root: it.root}, form: it.form, members: it.members, order: it.order}
	f.totals = it.root.contentTotals(d)
	if d != nil || it.totals.cold == 0 {
		f.space = &Space{generations: generations{disk: d}}
		f.order = f.links(0, it.root.count)
	}
	return f
}

// fresh returns a Blob with the same blocks whose sums are computed from the content.
func (t *Blob) fresh(d *disk) *Blob {
	f := &Blob{length: t.length, blocks: t.blocks, hasCells: t.hasCells}
	for i := range t.blocks {
		switch b := &t.blocks[i]; {
		case b.data != nil:
			d.poll()
			f.addToSum(t.blockHash(b.data, i))
		case b.offset != 0:
			if d != nil {
				t.blockData(d, i) // it compares the block with its hash
			}
			f.addToSum(b.hash)
			f.coldBytes += t.blockLength(i)
		}
	}
	return f
}

// contentTotals computes the totals of all records below c from their content, like freshTotals.
func (c *child) contentTotals(d *disk) (t totals) {
	c.leaves(func(l *child) bool {
		if l.isCold() {
			if d != nil {
				d.leaf(l) // it compares the page with its hash
			}
			t.add(new(l.storedTotals()))
			return true
		}
		d.poll()
		for i := range l.page.count() {
			t.add(new(l.freshTotals(d, i)))
		}
		return true
	})
	return t
}
