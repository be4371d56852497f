package keyspace

import "bytes"

// Intersect calls visit for the members of a set that another one has too, in the order of Between, until visit
// returns false. It is quickest if the other set is the larger one.
func (it *Items) Intersect(other *Items, visit func(member []byte) bool) {
	if it.isTreeByPlace() && other.isTreeByPlace() {
		it.merge(other, visit)
		return
	}
	var found Record
	it.Between(0, it.Len(), func(r *Record) bool { return !other.Get(r.Key, &found) || visit(r.Key) })
}

func (it *Items) isTreeByPlace() bool { return it.hasPlaces() && !it.isDense && len(it.small) == 0 }

// merge is Intersect for two trees. A member has the same place in both, and the pages have the places. So it needs no
// hash, and no look at a member whose place the other set lacks.
func (it *Items) merge(other *Items, visit func(member []byte) bool) {
	const placesPerStep = 2
	d := it.space.disk
	w := it.walker(d, 0, it.Len(), 1)
	// Invariant: the records of theirs before next come before the current member.
	var theirs leaf
	next, end := 0, 0
	it.root.leaves(func(c *child) bool {
		it.space.count(c.count/placesPerStep, 0)
		ours := *w.leaf(c)
		w.position += c.count
		for i := range ours.page.count() {
			place := ours.page.place(i)
			for next < end && theirs.page.place(next) < place {
				next++
			}
			if next < end && theirs.page.place(next) > place {
				continue
			}
			member := ours.key(i)
			it.space.count(1, len(member))
			if next == end || !bytes.Equal(member, theirs.key(next)) { // a search skips the leaves in between
				it.countFind(len(member))
				to, l, found := other.search(d, place, member)
				theirs, next, end = *l, to.record, l.page.count()
				if !found {
					continue
				}
			}
			if !visit(member) {
				return false
			}
		}
		return true
	})
}
