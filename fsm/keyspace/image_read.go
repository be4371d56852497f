package keyspace

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Read returns the Space of an image. databases and secret must be those of the Space that the
// image was made from. The input is untrusted: memory use is limited to a small multiple of the
// bytes read.
func Read(r *bufio.Reader, databases int, secret Secret) (*Space, error) {
	in := &reader{r: r, space: New(databases, secret), db: -1}
	for pages := 0; ; pages++ {
		done, err := in.next()
		if err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("keyspace: page %d: %w", pages, err)
		}
		if done {
			return in.space, nil
		}
	}
}

// reader reads an image.
type reader struct {
	r        *bufio.Reader
	space    *Space
	db       int // -1 before the first database
	database builder
}

// builder collects leaves and makes a tree of them.
type builder struct {
	leaves []child
	check  checker
}

func (in *reader) next() (done bool, err error) {
	kind, err := in.r.ReadByte()
	if err != nil {
		return false, err
	}
	switch kind {
	case imageDatabase:
		in.finish()
		db, err := binary.ReadUvarint(in.r)
		if err == nil && (db >= uint64(in.space.Databases()) || int(db) <= in.db) {
			err = fmt.Errorf("database %d is out of order, or --databases is lower than it was", db)
		}
		in.db, in.database = int(db), builder{check: checker{space: in.space}}
		return false, err
	case imagePage:
		if in.db < 0 {
			return false, errors.New("a page before the first database")
		}
		return false, in.page(&in.database)
	case imageEnd:
		in.finish()
		var digest [8]byte
		if _, err := io.ReadFull(in.r, digest[:]); err != nil {
			return false, err
		}
		if want := binary.LittleEndian.Uint64(digest[:]); want != in.space.Digest() {
			return false, fmt.Errorf("the content has digest %016x, not %016x", in.space.Digest(), want)
		}
		return true, nil
	}
	return false, fmt.Errorf("unknown part %d", kind)
}

// page reads and checks a page and the large values of its records.
func (in *reader) page(b *builder) error {
	var head [pageHead]byte
	if _, err := io.ReadFull(in.r, head[:]); err != nil {
		return err
	}
	h := page(head[:])
	index, records := h.index(h.count()), h.used()
	if h.count() == 0 || index+records > 2*maxPage {
		return fmt.Errorf("%d records of %d bytes are not a page", h.count(), records)
	}
	l := leaf{page: newPage(index + records), made: in.space.current}
	copy(l.page, head[:])
	if _, err := io.ReadFull(in.r, l.page[pageHead:index]); err != nil {
		return err
	}
	if _, err := io.ReadFull(in.r, l.page[len(l.page)-records:]); err != nil {
		return err
	}
	larges, err := binary.ReadUvarint(in.r)
	if err != nil {
		return err
	}
	if larges > uint64(h.count()) {
		return fmt.Errorf("%d large records of %d", larges, h.count())
	}
	for range larges {
		big, err := in.large(b.check.of.kind != Missing)
		if err != nil {
			return err
		}
		l.appendLarge(big)
	}
	if err := l.check(); err != nil {
		return err
	}
	c := child{leaf: l}
	c.noteLarge()
	c.sum()
	if err := b.check.leaf(&c); err != nil {
		return err
	}
	b.leaves = append(b.leaves, c)
	return nil
}

// large reads the large value of a record. Items of a collection cannot contain collections.
func (in *reader) large(isItem bool) (large, error) {
	keyLen, err := binary.ReadUvarint(in.r)
	if err != nil {
		return large{}, err
	}
	var big large
	if keyLen > 0 {
		if big.key, err = readBytes(in.r, keyLen); err != nil {
			return large{}, err
		}
	}
	head, err := in.r.ReadByte()
	switch f := (form{Kind(head & 7), Encoding(head >> 3)}); {
	case err != nil:
		return large{}, err
	case f.kind == Missing || f.kind >= kinds || f.kind != String && isItem || f != formOf(f.kind, f.ordering):
		return large{}, fmt.Errorf("unknown kind %d of a value", head)
	case f.kind != String:
		big.items, err = in.items(f)
		return big, err
	}
	length, err := binary.ReadUvarint(in.r)
	if err != nil {
		return large{}, err
	}
	big.text = &Text{made: in.space.current}
	for at := uint64(0); at < length; at += blockBytes {
		b := block{made: in.space.current}
		hasData, err := in.r.ReadByte()
		if err == nil && hasData != 0 {
			b.data = make([]byte, min(blockBytes, length-at))
			_, err = io.ReadFull(in.r, b.data)
		}
		if err != nil {
			return large{}, err
		}
		big.text.length = int(min(at+blockBytes, length))
		big.text.stale = append(big.text.stale, len(big.text.blocks))
		big.text.blocks = append(big.text.blocks, b)
	}
	return big, nil
}

// items reads the pages of a collection.
func (in *reader) items(f form) (*Items, error) {
	b := builder{check: checker{space: in.space, of: f}}
	for {
		part, err := in.r.ReadByte()
		switch {
		case err != nil:
			return nil, err
		case part == imageItemsEnd && len(b.leaves) > 0:
			it := &Items{tree: b.tree(in.space.current), form: f, space: in.space, made: in.space.current}
			it.order = it.links(0, it.root.count)
			if f.kind == SortedSet && it.root.count > maxSearched {
				it.indexMembers()
			}
			return it, nil
		case part != imagePage:
			return nil, fmt.Errorf("unknown part %d of a collection", part)
		}
		if err := in.page(&b); err != nil {
			return nil, err
		}
	}
}

// readBytes reads n bytes. It allocates at most about twice as many bytes as the input has.
func readBytes(r io.Reader, n uint64) ([]byte, error) {
	var b []byte
	for uint64(len(b)) < n {
		from := len(b)
		b = append(b, make([]byte, min(n-uint64(from), max(uint64(from), blockBytes)))...)
		if _, err := io.ReadFull(r, b[from:]); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// noteLarge computes the totals of the large records of a leaf that was read from an image.
func (c *child) noteLarge() {
	for i := range c.page.count() {
		b := c.page.record(i)
		if at := layoutOf(b); b[0]&headLarge != 0 {
			r := c.recordAt(i)
			c.largeOf(b, at).note(&r)
		}
	}
}

// finish completes the current database.
func (in *reader) finish() {
	if len(in.database.leaves) > 0 {
		in.space.databases[in.db] = in.database.tree(in.space.current)
	}
}

// tree builds the nodes above the leaves.
func (b *builder) tree(made uint64) tree {
	level := b.leaves
	for len(level) > 1 {
		level = above(level, made)
	}
	return tree{root: level[0], totals: b.check.totals}
}

// above returns the nodes above a level. The children are distributed evenly.
func above(level []child, made uint64) []child {
	const children = maxChildren * 3 / 4 // leaves room, so that the next changes do not split nodes
	nodes := (len(level) + children - 1) / children
	up := make([]child, 0, nodes)
	for i := range nodes {
		part := level[len(level)*i/nodes : len(level)*(i+1)/nodes]
		n := &node{made: made}
		for j := range part {
			n.from = append(n.from, part[j].begin())
			n.children = append(n.children, part[j])
		}
		c := child{node: n}
		c.sum()
		up = append(up, c)
	}
	return up
}
