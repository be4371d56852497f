package index

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/vector"
)

// A search for vectors is exact. It scans the codes, which give a lower and an upper bound for each distance. Then it
// reads only the documents that these bounds cannot decide. A document with several vectors has the least distance.

// vectorSearch has the distances from one vector.
type vectorSearch struct {
	*Search
	field     *schema.Field
	target    *vector.Query
	distances map[ID]float64 // that are known, as measure returns them
}

func (s *Search) vectorSearchOf(q *query.Node) *vectorSearch {
	if s.vectors[q] == nil {
		const bytesPerDimension = 16
		f := q.Fields[0]
		s.Count(f.Vector.Dimensions / 4)
		s.Allocate(f.Vector.Dimensions * bytesPerDimension)
		s.vectors[q] = &vectorSearch{s, f, f.Vector.NewQuery(q.Text), map[ID]float64{}}
	}
	return s.vectors[q]
}

// Distance returns the distance of a hit from the vector of a node, or NaN if it is undefined. ok is false if the
// document has no vector.
func (s *Search) Distance(q *query.Node, id ID) (distance float64, ok bool) {
	return s.vectorSearchOf(q).measure(id, nil)
}

// distance is never NaN, so it can be compared.
func (v *vectorSearch) distance(id ID, r Row) (least float64, hasVector bool) {
	least, hasVector = v.measure(id, r)
	return vector.Ordered(least), hasVector
}

// measure reads the document. Its row may be nil.
func (v *vectorSearch) measure(id ID, r Row) (least float64, hasVector bool) {
	const dimensionsPerStep, knownBytes = 32, 48
	if known, isKnown := v.distances[id]; isKnown {
		return known, true
	}
	least = math.NaN()
	key := r.Key()
	if r == nil {
		key = v.Key(id)
	}
	d := v.Document(key)
	if d == nil { // it has expired, and the search drops it later
		return least, false
	}
	_ = v.eachValue(d, v.field, func(blob []byte) { // a document with a wrong value is no hit
		v.Count(v.field.Vector.Dimensions / dimensionsPerStep)
		if measured := v.target.Measure(blob); measured < least || math.IsNaN(least) {
			least = measured
		}
		hasVector = true
	})
	if hasVector {
		v.Allocate(knownBytes)
		v.distances[id] = least
	}
	return least, hasVector
}

// bounds are those of the distance of a document.
type bounds struct {
	id        ID
	low, high float64
}

// scan calls visit for those of the ascending ids that have a vector.
func (v *vectorSearch) scan(ids []ID, visit func(b bounds)) {
	const passedPerSeek = 16 // so many items take as long as one search in the tree
	var b bounds
	_, end := v.pinned.span(fieldItem(codeItem, v.field))
	for isAtEnd := false; len(ids) > 0 && !isAtEnd; {
		isAtEnd = true
		passed := 0
		v.pinned.Between(v.pinned.Rank(codeName(v.field, ids[0], 0)), end, func(code *keyspace.Record) bool {
			id := idAt(code.Key[fieldItemBytes:])
			for len(ids) > 0 && ids[0] < id {
				ids = ids[1:]
			}
			if len(ids) == 0 || ids[0] != id {
				passed++
				isAtEnd = len(ids) > 0 && passed < passedPerSeek && ids[0]-id < passedPerSeek
				return isAtEnd
			}
			low, high := v.target.Bounds(code.Bytes())
			if b.id == id {
				low, high = min(low, b.low), min(high, b.high)
			} else if b.id != 0 {
				visit(b)
			}
			b, passed = bounds{id, low, high}, 0
			return true
		})
	}
	if b.id != 0 {
		visit(b)
	}
}

// within keeps those of ids whose distance is at most a radius.
func (v *vectorSearch) within(ids []ID, radius float64) []ID {
	v.Allocate(2 * idSize * len(ids))
	var kept, unsure []ID
	v.scan(ids, func(b bounds) {
		switch {
		case b.high <= radius:
			kept = append(kept, b.id)
		case b.low <= radius:
			unsure = append(unsure, b.id)
		}
	})
	v.Each(unsure, true, func(position int, _ []byte) bool {
		if distance, ok := v.distance(unsure[position], nil); ok && distance <= radius {
			kept = append(kept, unsure[position])
		}
		return true
	})
	return v.sorted(kept)
}

// nearest returns the k nearest of the stored and the fresh hits, in ascending order. Of equal ones, the oldest wins.
func (v *vectorSearch) nearest(stored, fresh []ID, k int) (ids []ID) {
	if k == 0 {
		return nil
	}
	c := candidates{Search: v.Search, k: k, limit: math.Inf(1)}
	v.scan(stored, c.add)
	for _, id := range fresh {
		if distance, ok := v.distance(id, nil); ok {
			c.add(bounds{id, distance, distance})
		}
	}
	c.prune()
	slices.SortFunc(c.list, func(a, b bounds) int { return cmp.Or(cmp.Compare(a.low, b.low), cmp.Compare(a.id, b.id)) })
	v.Allocate(idSize * len(c.list))
	for _, b := range c.list {
		ids = append(ids, b.id)
	}
	exact := candidates{Search: v.Search, k: k, limit: math.Inf(1)}
	v.Each(ids, true, func(position int, _ []byte) bool {
		if c.list[position].low > exact.limit {
			return false
		}
		distance, _ := v.distance(ids[position], nil)
		exact.add(bounds{ids[position], distance, distance})
		if len(exact.list) == k {
			exact.prune()
		}
		return true
	})
	exact.prune()
	ids = ids[:0]
	for _, b := range exact.list[:min(k, len(exact.list))] {
		ids = append(ids, b.id)
	}
	return v.sorted(ids)
}

// candidates are the documents that may be among the k nearest.
type candidates struct {
	*Search
	k     int
	limit float64 // k documents are at least so near
	list  []bounds
}

func (c *candidates) add(b bounds) {
	const boundsSize = 24
	if b.low > c.limit {
		return
	}
	if len(c.list) == cap(c.list) {
		c.prune()
		c.list = grown(c.Allocate, c.list, len(c.list)+1, boundsSize)
	}
	c.list = append(c.list, b)
}

// prune lowers the limit, and sorts the list by the upper bounds.
func (c *candidates) prune() {
	c.countSort(len(c.list))
	byHigh := func(a, b bounds) int { return cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.id, b.id)) }
	slices.SortFunc(c.list, byHigh)
	if len(c.list) >= c.k {
		c.limit = c.list[c.k-1].high
		c.list = slices.DeleteFunc(c.list, func(b bounds) bool { return b.low > c.limit })
	}
}
