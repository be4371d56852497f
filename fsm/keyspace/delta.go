package keyspace

import (
	"maps"
	"slices"
)

// A delta is a thin image that has only the places whose keys have changed. Its records replace all records with their
// place in earlier images. A place that has no key any more gets a tombstone.
//
// Places take four bytes, however long their keys are. Changed pages would not do: keys are in the order of their
// hashes, so a few percent of them touch nearly all pages.

// DirtySet has the places that have changed, in each database. A spill counts as a change, so that a load need not
// write the value again.
type DirtySet struct {
	places    map[int]map[Place]struct{}
	count     int
	nextCheck int // of count against the limit
}

// A Space drops a DirtySet that has more than minDirtyPlaces and a share of its keys. So it takes less than two bytes
// for each key, and a delta is much smaller than an image.
const minDirtyPlaces, dirtyShare = 64, 8

// SwapDirtySet returns the changes since the last call, or since a thin image was loaded. It returns nil if it does not
// know them. With goesOn, it begins the next set.
func (s *Space) SwapDirtySet(goesOn bool) *DirtySet {
	old := s.dirty
	s.dirty = nil
	if goesOn {
		s.dirty = &DirtySet{places: map[int]map[Place]struct{}{}}
	}
	return old
}

// HasDirtySet reports whether SwapDirtySet would return one.
func (s *Space) HasDirtySet() bool { return s.dirty != nil }

// IsDirtySetFilling reports whether the set has three quarters of its limit. The rest is for the changes until a delta
// begins.
func (s *Space) IsDirtySetFilling() bool {
	d := s.dirty
	return d != nil && d.count > d.nextCheck/4*3 && d.count > s.maxDirtyPlaces()/4*3
}

func (s *Space) maxDirtyPlaces() int {
	places := minDirtyPlaces
	for db := range s.databases {
		places += s.Len(db) / dirtyShare
	}
	return places
}

func (s *Space) markDirty(db int, place Place) {
	d := s.dirty
	if d == nil {
		return
	}
	places := d.places[db]
	if places == nil {
		places = map[Place]struct{}{}
		d.places[db] = places
	}
	d.count -= len(places)
	places[place] = struct{}{}
	d.count += len(places)
	if d.count <= d.nextCheck {
		return
	}
	d.nextCheck = s.maxDirtyPlaces()
	if d.count > d.nextCheck {
		s.dirty = nil
	}
}

// tombstone is the encoding of a list without a key and without items. No key has such a record.
const tombstone = string(rune(List)) + "\x00\x00"

// MakeDelta must be called before Next. dirty must end at the moment of the clone.
func (m *Image) MakeDelta(dirty *DirtySet) { m.isThin, m.dirty = true, dirty }

// dirtyPlaces are the places of a database that a delta has not written yet.
type dirtyPlaces struct {
	places []Place // ascending
	// rest has the leaves and nodes that may have them, the first one last. So a node is free when it is passed.
	rest []child
	next int // the position in the last of rest, if that is a leaf
	page pageBuilder
}

func newDirtyPlaces(root child, places map[Place]struct{}) *dirtyPlaces {
	return &dirtyPlaces{places: slices.Sorted(maps.Keys(places)), rest: []child{root}}
}

// nextLeaves returns the records of some places. It returns none at the end.
func (d *dirtyPlaces) nextLeaves() (leaves []leaf) {
	add := func(place uint32, record []byte, big *large) {
		if !d.page.fits(record) {
			leaves = append(leaves, d.page.take())
		}
		d.page.add(place, record, big)
	}
	for ; len(leaves) == 0 && len(d.places) > 0; d.places = d.places[1:] {
		place, isEmpty := uint32(d.places[0]), true
		for l := d.seek(place); l != nil && l.page.place(d.next) == place; l = d.seek(place) {
			record, big := l.encodedAt(d.next)
			add(place, record, big)
			d.next++
			isEmpty = false
		}
		if isEmpty {
			add(place, []byte(tombstone), nil)
		}
	}
	if len(d.places) == 0 && !d.page.isEmpty() {
		leaves = append(leaves, d.page.take())
	}
	return leaves
}

// seek goes forward to the first record that is not before a place. It returns its leaf, or nil.
func (d *dirtyPlaces) seek(place uint32) *leaf {
	for len(d.rest) > 0 {
		last := len(d.rest) - 1
		c := d.rest[last]
		d.next = max(d.next, c.page.seek(place))
		if d.next < c.page.count() {
			return &d.rest[last].leaf
		}
		d.rest, d.next = slices.Delete(d.rest, last, last+1), 0
		if c.node != nil {
			d.open(c.node)
		}
	}
	return nil
}

// open adds those children of a node that may have one of the places.
func (d *dirtyPlaces) open(n *node) {
	for i := len(n.children) - 1; i >= 0; i-- {
		first := 0
		if i > 0 {
			first, _ = slices.BinarySearch(d.places, Place(n.from[i]))
		}
		if first < len(d.places) && (i+1 == len(n.from) || uint32(d.places[first]) <= n.from[i+1]) {
			d.rest = append(d.rest, n.children[i])
		}
	}
}

// encodedAt returns the bytes of record i, and its large value or nil.
func (l *leaf) encodedAt(i int) (record []byte, big *large) {
	b := l.page.record(i)
	at := layoutOf(b)
	if holdsLarge(b) {
		big = l.largeOf(b, at)
	}
	return b[:at.size], big
}
