package index

import (
	"cmp"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// The planner has two operations. find lists the documents of a node. filter keeps those of a list that a node finds.
// An And uses find for its cheapest child, and filter for the others. All lists ascend.
//
// Invariant: for the documents of the index, both give what Search.matches gives. Only the range of an HNSW field may
// give less.

// eachRange calls visit with the positions of the blocks that may belong to a set. Only the filter is not applied yet.
func (s *Search) eachRange(set *termSet, visit func(f *schema.Field, from, to int)) {
	for _, f := range set.fields {
		for _, sp := range set.spans {
			from, to := s.positionsOf(f, sp)
			visit(f, from, to)
		}
		if set.stem == nil {
			continue
		}
		prefix := formsName(f, set.stem)
		first, end := s.pinned.span(prefix)
		s.pinned.Between(first, end, func(form *keyspace.Record) bool {
			from, to := s.pinned.span(append(fieldItem(termItem, f), form.Key[len(prefix):]...))
			visit(f, from, to)
			return true
		})
	}
}

func (x *Index) positionsOf(f *schema.Field, sp span) (from, to int) {
	end := successor(fieldItem(termItem, f))
	if sp.to != nil {
		end = appendEscaped(fieldItem(termItem, f), sp.to)
	}
	return x.pinned.Rank(appendEscaped(fieldItem(termItem, f), sp.from)), x.pinned.Rank(end)
}

// eachBlock calls visit with all postings of a set.
func (s *Search) eachBlock(set *termSet, visit func(f *schema.Field, postings []posting)) {
	var term []byte
	s.eachRange(set, func(f *schema.Field, from, to int) {
		s.pinned.Between(from, to, func(block *keyspace.Record) bool {
			if set.filter != nil {
				term = s.termOf(term[:0], block.Key)
			}
			if set.filter == nil || set.filter(term) {
				visit(f, s.decode(block.Bytes()))
			}
			return true
		})
	})
}

// cost estimates the work of find, in blocks.
func (s *Search) cost(n *node) int {
	if !n.hasCost {
		n.blocks, n.hasCost = s.estimate(n), true
	}
	return n.blocks
}

func (s *Search) estimate(n *node) (blocks int) {
	switch n.Op {
	case query.All, query.Optional, query.Not, query.VectorRange:
		return s.Documents // the result may be long, so any other child of an And should come first
	case query.Keys:
		return rowBlocks * len(n.Keys)
	case query.Missing:
		return s.countItems(fieldItem(missingItem, n.Fields[0]))
	case query.And:
		return s.cost(s.byCost(n.children)[0])
	default:
		for _, child := range n.children {
			blocks += s.cost(child)
		}
		for _, set := range n.sets {
			s.eachRange(set, func(_ *schema.Field, from, to int) { blocks += to - from })
		}
		return blocks
	}
}

// rowBlocks is the work for one row, in blocks.
const rowBlocks = 8

func (s *Search) byCost(nodes []*node) []*node {
	s.countSort(len(nodes))
	for _, n := range nodes { // Go's sort may compare other pairs in another version, but the steps must be the same
		s.cost(n)
	}
	byBlocks := func(a, b *node) int { return cmp.Compare(a.blocks, b.blocks) }
	return slices.SortedStableFunc(slices.Values(nodes), byBlocks)
}

// find returns a list that the caller owns.
func (s *Search) find(n *node) (ids []ID) {
	if bitmap := s.findBits(n); bitmap != nil {
		return s.listOfBits(bitmap)
	}
	ids = s.findAny(n)
	s.Allocate(idSize * len(ids))
	return ids
}

// findBits is find for a union of many postings: it returns a bit for each ID. That needs no sort, and no list that
// grows. For any other node it returns nil.
func (s *Search) findBits(n *node) (bitmap []uint64) {
	const minBlocks, wordsPerBlock, wordsPerStep = 8, 64, 32
	words := int(s.LastID/64) + 1
	if n.Op != query.Or && n.sets == nil || s.cost(n) < max(minBlocks, words/wordsPerBlock) {
		return nil
	}
	s.Count(words / wordsPerStep)
	s.Allocate(idSize * words)
	bitmap = make([]uint64, words)
	s.setBits(bitmap, n)
	return bitmap
}

func (s *Search) setBits(bitmap []uint64, n *node) {
	if n.Op != query.Or && n.sets == nil {
		for _, id := range s.find(n) {
			bitmap[id/64] |= 1 << (id % 64)
		}
		return
	}
	for _, child := range n.children {
		s.setBits(bitmap, child)
	}
	for _, set := range n.sets {
		s.eachBlock(set, func(_ *schema.Field, postings []posting) {
			for _, p := range postings {
				bitmap[p.id/64] |= 1 << (p.id % 64)
			}
		})
	}
}

func (s *Search) findAny(n *node) (ids []ID) {
	switch n.Op {
	case query.All, query.Optional, query.Not:
		return s.filter(s.list([]byte{allItem}), n)
	case query.VectorRange:
		return n.vectors.within(among{isAll: true}, n.Max)
	case query.Missing:
		return s.list(fieldItem(missingItem, n.Fields[0]))
	case query.And:
		children := s.byCost(n.children)
		return s.filterAll(s.find(children[0]), n, children[1:])
	case query.Keys:
		for _, key := range n.Keys {
			if id, row := s.Index.find(key); row != nil {
				ids = append(ids, id)
			}
		}
	default:
		for _, child := range n.children {
			more := s.find(child)
			ids = append(s.withRoom(ids, len(more)), more...)
		}
		for _, set := range n.sets {
			ids = s.appendSet(ids, set)
		}
	}
	return s.sorted(ids)
}

func (s *Search) appendSet(ids []ID, set *termSet) []ID {
	s.eachBlock(set, func(_ *schema.Field, postings []posting) { ids = s.appendIDs(ids, postings) })
	return ids
}

// list returns the IDs of one list of postings.
func (s *Search) list(name []byte) (ids []ID) {
	from, to := s.pinned.span(name)
	s.pinned.Between(from, to, func(block *keyspace.Record) bool {
		ids = s.appendIDs(ids, s.decode(block.Bytes()))
		return true
	})
	return ids
}

func (s *Search) appendIDs(ids []ID, postings []posting) []ID {
	ids = s.withRoom(ids, len(postings))
	for _, p := range postings {
		ids = append(ids, p.id)
	}
	return ids
}

// withRoom drops repeats before the list grows far beyond the number of documents.
func (s *Search) withRoom(ids []ID, more int) []ID {
	if len(ids)+more > cap(ids) && len(ids) > 2*s.Documents {
		ids = s.sorted(ids)
	}
	return grown(s.Allocate, ids, more, idSize)
}

// filter may change ids.
func (s *Search) filter(ids []ID, n *node) []ID {
	switch {
	case len(ids) == 0 || n.Op == query.All || n.Op == query.Optional:
		return ids
	case n.Op == query.And:
		return s.filterAll(ids, n, s.byCost(n.children))
	case n.Op == query.Not:
		s.Allocate(idSize * len(ids))
		return s.keepIf(ids, s.filter(slices.Clone(ids), n.children[0]), false)
	case n.Op == query.VectorRange:
		return n.vectors.within(among{ids: ids}, n.Max)
	case n.Op == query.Term && (len(ids) < idsPerBlock || len(ids)/idsPerBlock < s.cost(n)):
		return s.filterByLists(ids, n)
	case rowBlocks*len(ids) < s.cost(n):
		return s.filterRows(ids, func(id ID, r Row) bool { return s.matches(n, id, r) })
	}
	return s.filterByFinding(ids, n)
}

// idsPerBlock is the number of IDs whose search in a list takes as long as a walk through one block.
const idsPerBlock = 16

func (s *Search) filterByFinding(ids []ID, n *node) []ID {
	bitmap := s.findBits(n)
	if bitmap == nil {
		return s.keepIf(ids, s.find(n), true)
	}
	s.Count(len(ids) / idsPerBlock)
	kept := 0
	for _, id := range ids { // without a branch, which the processor could not predict
		ids[kept] = id
		kept += int(bitmap[id/64] >> (id % 64) & 1)
	}
	return ids[:kept]
}

// filterByLists is filter for a node with a few lists. It skips their blocks between the ids.
func (s *Search) filterByLists(ids []ID, n *node) []ID {
	s.Allocate(len(ids))
	isFound := make([]bool, len(ids))
	for _, set := range n.sets {
		s.eachRange(set, func(_ *schema.Field, from, to int) {
			for from < to {
				list := listOf(s.pinned.At(from).Key)
				s.probe(list, ids, func(position, _ int) { isFound[position] = true })
				_, from = s.pinned.span(list)
			}
		})
	}
	kept := ids[:0]
	for i, id := range ids {
		if isFound[i] {
			kept = append(kept, id)
		}
	}
	return kept
}

// filterAll applies some children of an And, and then its rules for positions.
func (s *Search) filterAll(ids []ID, and *node, children []*node) []ID {
	for _, child := range children {
		ids = s.filter(ids, child)
	}
	if !and.needsPositions() {
		return ids
	}
	return s.filterRows(ids, func(_ ID, r Row) bool { return s.areNear(and, r) })
}

func (s *Search) filterRows(ids []ID, isWanted func(ID, Row) bool) []ID {
	kept := ids[:0]
	for _, id := range ids {
		if isWanted(id, s.storedRow(id)) {
			kept = append(kept, id)
		}
	}
	return kept
}

// keepIf keeps those of ids that others has, or those that it does not have.
func (s *Search) keepIf(ids, others []ID, isWanted bool) []ID {
	const idsPerStep = 16
	s.Count((len(ids) + len(others)) / idsPerStep)
	kept := ids[:0]
	for _, id := range ids {
		for len(others) > 0 && others[0] < id {
			others = others[1:]
		}
		if (len(others) > 0 && others[0] == id) == isWanted {
			kept = append(kept, id)
		}
	}
	return kept
}
