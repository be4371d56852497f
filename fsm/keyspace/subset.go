package keyspace

import "slices"

// An eviction policy allows only a subset of the keys. These may be rare, and may all be neighbours, for example with
// one hash tag. So a walk notes the children in which it has found none, and later walks skip them until they change.
// Counts in each child would do the same, but all cold leaves of collections would pay memory for them.

// Subset names some keys of a database. Each value is one bit.
type Subset uint8

const (
	// AllButLocks has the keys that are no locks.
	AllButLocks Subset = 1 << iota
	// ExpiringButLocks has the keys with an expiry that are no locks.
	ExpiringButLocks
)

// Has reports whether a key belongs to the subset.
func (u Subset) Has(r *Record) bool { return !r.IsLock() && (r.ExpireAt != 0 || u == AllButLocks) }

// LenOf returns the number of keys of a database that belong to a subset.
func (s *Space) LenOf(db int, u Subset) int {
	keys := s.Len(db)
	if u == ExpiringButLocks {
		keys, _ = s.Expires(db)
	}
	return keys - s.Locks(db)
}

// WalkSubset is Walk for the keys of a subset. It reads the other keys only once, until their page changes. It
// writes to nodes that clones share, so a clone must not call it.
func (s *Space) WalkSubset(db int, u Subset, from Place, visit func(Place, *Record) bool) {
	w := subsetWalk{subset: u, from: uint32(from), visit: visit}
	w.child(&s.databases[db].root)
}

type subsetWalk struct {
	subset   Subset
	from     uint32
	visit    func(Place, *Record) bool
	hasEnded bool
}

// child walks through c. It reports whether c is known to have no key of the subset.
func (w *subsetWalk) child(c *child) (lacks bool) {
	n := c.node
	if n == nil {
		return w.leaf(c)
	}
	lacks = true
	for i := 0; i < len(n.children) && !w.hasEnded; i++ {
		switch {
		case n.lacks != nil && n.lacks[i]&w.subset != 0:
		case i+1 < len(n.from) && n.from[i+1] < w.from:
			lacks = false
		case w.child(&n.children[i]):
			n.noteLack(i, w.subset)
		default:
			lacks = false
		}
	}
	return lacks
}

func (w *subsetWalk) leaf(c *child) (lacks bool) {
	first := c.page.seek(w.from)
	lacks = first == 0
	var r Record
	var noDisk *disk
	for i := first; i < c.count && !w.hasEnded; i++ {
		noDisk.decode(&c.leaf, i, &r)
		if w.subset.Has(&r) {
			lacks = false
			w.hasEnded = !w.visit(Place(c.page.place(i)), &r)
		}
	}
	return lacks
}

func (n *node) noteLack(i int, u Subset) {
	if n.lacks == nil {
		n.lacks = make([]Subset, len(n.children))
	}
	n.lacks[i] |= u
}

// replaceLacks is called when the children from ≤ i < to are replaced by count others.
func (n *node) replaceLacks(from, to, count int) {
	if n.lacks != nil {
		n.lacks = slices.Replace(n.lacks, from, to, make([]Subset, count)...)
	}
}
