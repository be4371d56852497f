package keyspace

import (
	"bytes"
	"math"
)

// route leads from the root of a tree to a record, or to the position at which it must be added. It
// has positions and no pointers. So it stays right when nodes and pages are copied, and an old
// route can be checked.
type route struct {
	// children has one byte for each node, the lowest for the root. No tree reaches nine levels: that
	// would take 128^8 splits.
	children uint64
	record   int
}

// search returns the route to a key, its leaf, and whether the key exists.
func (t *tree) search(d *disk, place uint32, key []byte) (to route, l *leaf, found bool) {
	c := &t.root
	for shift := uint(0); c.node != nil; shift += 8 {
		i := c.node.seek(d, place, key)
		to.children |= uint64(i) << shift
		c = &c.node.children[i]
	}
	l = d.leaf(c)
	to.record, found = l.seek(place, key)
	return to, l, found
}

// positionOf returns the number of records before the end of a route.
func (t *tree) positionOf(to route) int {
	position := to.record
	for c := &t.root; c.node != nil; to.children >>= 8 {
		i := int(to.children & 0xff)
		if children := c.node.children; i <= len(children)/2 { // it counts from the nearer end
			position += countOf(children[:i])
		} else {
			position += c.count - countOf(children[i:])
		}
		c = &c.node.children[i]
	}
	return position
}

func countOf(children []child) (records int) {
	for i := range children {
		records += children[i].count
	}
	return records
}

// A change mostly follows the search for the same key. So a search leaves its route in the Space, and a change tries
// that first. A route with this record saves the attempt, which may wait for the memory.
const noRecord = math.MaxInt

// follow returns the leaf at the end of a route if that is in memory and has the key there, and otherwise nil.
func (t *tree) follow(to route, key []byte) *leaf {
	c := &t.root
	if to.record >= c.count {
		return nil
	}
	for ; c.node != nil; to.children >>= 8 {
		i := int(to.children & 0xff)
		if i >= len(c.node.children) {
			return nil
		}
		c = &c.node.children[i]
	}
	if to.record >= c.count || c.isCold() || !bytes.Equal(c.key(to.record), key) {
		return nil
	}
	return &c.leaf
}
