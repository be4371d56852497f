package keyspace

import (
	"bytes"
	"errors"
	"fmt"
)

// Check reads the whole content. It returns an error if pages, counts or digests are
// inconsistent.
func (s *Space) Check() error {
	for db := range s.databases {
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
	if c.totals != t.totals {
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
	for i := range k.page.count() {
		if err := checkRecord(k.page.record(i)); err != nil {
			return err
		}
		place, r := k.page.place(i), k.recordAt(i)
		if err := c.record(place, &r); err != nil {
			return fmt.Errorf("key %.100q %w", r.Key, err)
		}
		c.begun, c.place, c.key = true, place, r.Key
		if c.deep {
			c.totals.add(k.freshTotals(i))
		} else {
			c.totals.add(k.totalsOf(k.page.record(i)))
		}
	}
	return k.checkSum()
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
	case r.Kind == String && r.Items == nil:
		return nil
	case r.Kind == String || r.Long != nil || c.of.kind != Missing,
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
	if err := checkPacked(r.Kind, r.Short); err != nil {
		return err
	}
	small := child{leaf: leaf{page: c.space.unpack(inner.of, r.Short, 0)}}
	small.sum()
	return inner.leaf(&small)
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

// freshTotals computes the totals of record i from its content.
func (l *leaf) freshTotals(i int) totals {
	b := l.page.record(i)
	if b[0]&headLarge == 0 {
		return l.totalsOf(b)
	}
	r := l.recordAt(i)
	big := large{}
	if len(r.Key) > maxInline {
		big.key = r.Key
	}
	if r.Items != nil {
		big.items = &Items{tree: tree{root: r.Items.root, totals: r.Items.root.contentTotals()}, form: r.Items.form}
		big.items.order = big.items.links(0, r.Items.root.count)
		return largeTotals(appendRecord(nil, &r, 0), &big)
	}
	big.text = &Text{length: r.Long.length}
	for i := range r.Long.blocks {
		if data := r.Long.blocks[i].data; data != nil {
			big.text.sum += blockHash(data, i)
		}
	}
	return largeTotals(appendRecord(nil, &r, 0), &big)
}

// contentTotals computes the totals of all records below c from their content.
func (c *child) contentTotals() (t totals) {
	if c.node == nil {
		for i := range c.page.count() {
			t.add(c.freshTotals(i))
		}
		return t
	}
	for i := range c.node.children {
		t.add(c.node.children[i].contentTotals())
	}
	return t
}
