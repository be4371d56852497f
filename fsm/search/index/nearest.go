package index

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/partition"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/vector"
)

// A search for vectors gets a lower and an upper bound for each distance. Then it reads only the documents that these
// bounds cannot decide, so each distance in a reply is exact. A document with several vectors has the least distance.
//
// The bounds of codes are certain, and all codes are scanned. Those of partitions are only probable, and far partitions
// are left out.

// vectorSearch has the distances from one vector.
type vectorSearch struct {
	*Search
	node      *query.Node
	field     *schema.Field
	target    *vector.Query
	document  Document       // memory for measure
	distances map[ID]float64 // that are known, as measure returns them
}

func (s *Search) vectorSearchOf(q *query.Node) *vectorSearch {
	if s.vectors[q] == nil {
		const bytesPerDimension, usualMeasured = 32, 100
		f := q.Fields[0]
		s.Count(f.Vector.Dimensions / 4)
		s.Allocate(f.Vector.RotatedDimensions() * bytesPerDimension)
		s.vectors[q] = &vectorSearch{
			Search: s, node: q, field: f, target: f.Vector.NewQuery(q.Text),
			distances: make(map[ID]float64, usualMeasured),
		}
	}
	return s.vectors[q]
}

// Distance returns the distance of a hit from the vector of a node, or NaN if it is undefined. ok is false if the
// document has no vector.
func (s *Search) Distance(q *query.Node, id ID) (distance float64, ok bool) {
	return s.vectorSearchOf(q).measure(id, nil)
}

// distance is never NaN, so it can be compared.
func (v *vectorSearch) distance(id ID, key []byte) (least float64, hasVector bool) {
	least, hasVector = v.measure(id, key)
	return vector.Ordered(least), hasVector
}

// measure reads the document. Its key may be nil.
func (v *vectorSearch) measure(id ID, key []byte) (least float64, hasVector bool) {
	const dimensionsPerStep, knownBytes = 32, 48
	if known, isKnown := v.distances[id]; isKnown {
		return known, true
	}
	least = math.NaN()
	if key == nil {
		key = v.Key(id)
	}
	d := &v.document
	if !v.openDocument(d, key, v.CutoffMs) { // it has expired, and the search drops it later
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

// among names the documents in which a search looks. A long list would take longer than the search in partitions, so
// there are two other forms.
type among struct {
	ids    []ID     // ascending
	bitmap []uint64 // as from findBits
	isAll  bool     // all that are not stale
}

// findAmong is find without the stale documents.
func (s *Search) findAmong(n *node) among {
	if n.Op == query.All {
		return among{isAll: true}
	}
	bitmap := s.findBits(n)
	if bitmap == nil {
		return among{ids: s.withoutStale(s.find(n))}
	}
	for _, id := range s.stale {
		bitmap[id/64] &^= 1 << (id % 64)
	}
	return among{bitmap: bitmap}
}

func (s *Search) idsOf(a among) []ID {
	switch {
	case a.isAll:
		return s.withoutStale(s.list([]byte{allItem}))
	case a.bitmap != nil:
		return s.listOfBits(a.bitmap)
	}
	return a.ids
}

// scanCodes calls visit for each code of some documents.
func (v *vectorSearch) scanCodes(a among, visit func(vector.Candidate)) {
	const passedPerSeek = 16 // so many items take as long as one search in the tree
	first, end := v.pinned.span(fieldItem(codeItem, v.field))
	if first == end {
		return
	}
	for ids, isAtEnd := v.idsOf(a), false; len(ids) > 0 && !isAtEnd; {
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
			visit(vector.Candidate{ID: uint64(id), Low: low, High: high})
			passed = 0
			return true
		})
	}
}

// request returns that for the partitions.
func (v *vectorSearch) request(a among) partition.Request {
	r := partition.Request{Blob: v.node.Text, Effort: cmp.Or(v.node.EFRuntime, v.field.Vector.EFRuntime)}
	switch {
	case a.bitmap != nil:
		r.Accepts, r.OnlyLen = (&idSet{bitmap: a.bitmap}).has, countBits(a.bitmap)
	case !a.isAll:
		r.Accepts, r.OnlyLen = new(v.setOf(a.ids)).has, len(a.ids)
	case len(v.stale) > 0:
		stale := v.setOf(v.stale)
		r.Accepts = func(id uint64) bool { return !stale.has(id) }
	}
	if !a.isAll {
		r.Only = func(yield func(uint64) bool) {
			for _, id := range v.idsOf(a) {
				if !yield(uint64(id)) {
					return
				}
			}
		}
	}
	return r
}

// within returns the documents whose distance is at most a radius, in ascending order.
func (v *vectorSearch) within(a among, radius float64) (kept []ID) {
	var unsure []ID
	add := func(ids *[]ID, id uint64) { *ids = append(grown(v.Allocate, *ids, 1, idSize), ID(id)) }
	v.scanCodes(a, func(c vector.Candidate) {
		switch {
		case c.High <= radius:
			add(&kept, c.ID)
		case c.Low <= radius:
			add(&unsure, c.ID)
		}
	})
	if v.field.Vector.IsHNSW && v.hasKeys && !a.isAll { // the page of a cursor must lose none of its keys
		kept, unsure = nil, slices.Clone(a.ids)
	} else if v.field.Vector.IsHNSW {
		p, _ := v.partitionsOf(v.field)
		reach := radius + math.Abs(radius)*cmp.Or(v.node.Epsilon, v.field.Vector.Epsilon)
		p.Within(v.request(a), radius, reach, func(id uint64) { add(&unsure, id) })
	}
	unsure = v.sorted(unsure)
	v.Each(unsure, true, func(position int, key []byte) bool {
		if distance, ok := v.distance(unsure[position], key); ok && distance <= radius {
			add(&kept, uint64(unsure[position]))
		}
		return true
	})
	return v.sorted(kept)
}

// nearest returns the k nearest of the stored and the fresh hits, in ascending order. Of equal ones, the oldest wins.
func (v *vectorSearch) nearest(stored among, fresh []ID, k int) []ID {
	if k == 0 {
		return nil
	}
	c := vector.NewCandidates(v, k)
	for _, id := range fresh {
		if distance, ok := v.distance(id, nil); ok {
			c.Add(vector.Candidate{ID: uint64(id), Low: distance, High: distance})
		}
	}
	v.scanCodes(stored, c.Add)
	if v.field.Vector.IsHNSW {
		p, _ := v.partitionsOf(v.field)
		r := v.request(stored)
		r.Effort = max(r.Effort, k)
		p.Nearest(r, c)
	}
	return v.sorted(v.rerank(c.ByLow(), k))
}

// rerank measures candidates until the rest cannot be among the k nearest. It reads a few cold documents at a time.
func (v *vectorSearch) rerank(rest []vector.Candidate, k int) (ids []ID) {
	const leastBatch = 8
	exact := vector.NewCandidates(v, k)
	for measured := 0; len(rest) > 0 && rest[0].Low <= exact.Limit; measured += len(ids) {
		if measured >= k && math.IsInf(rest[0].Low, 1) { // all that are left have an undefined distance
			break
		}
		ids = ids[:0]
		for most := max(k, leastBatch, measured/4); len(rest) > 0 && rest[0].Low <= exact.Limit && len(ids) < most; {
			ids, rest = append(grown(v.Allocate, ids, 1, idSize), ID(rest[0].ID)), rest[1:]
		}
		v.Each(ids, true, func(position int, key []byte) bool {
			distance, _ := v.distance(ids[position], key)
			exact.Add(vector.Candidate{ID: uint64(ids[position]), Low: distance, High: distance})
			return true
		})
	}
	best := exact.ByLow()
	ids = ids[:0]
	for _, c := range best[:min(k, len(best))] {
		ids = append(grown(v.Allocate, ids, 1, idSize), ID(c.ID))
	}
	return ids
}
