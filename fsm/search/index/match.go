package index

import (
	"bytes"
	"math"
	"slices"

	"redoubt/fsm/geo"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// node is a part of a query, prepared for one search.
type node struct {
	*query.Node
	children []*node
	sets     []*termSet    // of a leaf: it finds the documents with a term of any of them
	vectors  *vectorSearch // of VectorRange
	keys     map[string]bool
	blocks   int // see Search.cost
	hasCost  bool
}

// termSet describes some terms of some fields. These are the terms in the spans that pass the filter, and the forms of
// the stem.
type termSet struct {
	fields []*schema.Field
	spans  []span
	filter func(term []byte) bool // nil: all pass
	stem   []byte

	text   []byte // as the query has it
	weight float64
	fresh  []frequency // of the stale documents
}

// span has the terms from ≤ term < to. With a nil to, it has no end.
type span struct{ from, to []byte }

func only(term []byte) span { return span{term, append(slices.Clip(term), 0)} }

func between(low, high float64) span { return span{numberTerm(low), append(numberTerm(high), 0)} }

func (s span) has(term []byte) bool {
	return bytes.Compare(term, s.from) >= 0 && (s.to == nil || bytes.Compare(term, s.to) < 0)
}

// prepare takes the product of the weights above the node. It is 0 for words that add nothing to the score.
func (s *Search) prepare(q *query.Node, weight float64) *node {
	const nodeSteps, nodeBytes = 4, 400
	s.Count(nodeSteps + len(q.Fields))
	s.Allocate(nodeBytes + 2*len(q.Text))
	n := &node{Node: q, sets: s.setsOf(q)}
	for _, f := range q.Fields {
		s.lastField = max(s.lastField, f.Number)
	}
	weight = min(weight*q.Weight, math.MaxFloat32)
	if q.Op == query.Not {
		weight = 0
	}
	for _, child := range q.Children {
		n.children = append(n.children, s.prepare(child, weight))
	}
	for _, set := range n.sets {
		set.text, set.weight = q.Text, weight
		if weight > 0 && isText(set.fields) {
			s.scored = append(s.scored, set)
		}
	}
	if q.Op == query.VectorRange {
		n.vectors = s.vectorSearchOf(q)
	}
	if q.Op == query.Keys {
		n.keys, s.hasKeys = map[string]bool{}, true
		for _, key := range q.Keys {
			s.Allocate(64 + len(key))
			n.keys[string(key)] = true
		}
	}
	return n
}

func isText(fields []*schema.Field) bool { return len(fields) > 0 && fields[0].Type == schema.Text }

func (s *Search) setsOf(q *query.Node) []*termSet {
	set := &termSet{fields: q.Fields, spans: []span{{}}}
	switch q.Op {
	case query.Term:
		set.spans[0] = only(q.Text)
		if q.Stem != nil {
			return []*termSet{set, formsOf(q)}
		}
	case query.Prefix:
		set.spans[0] = span{q.Text, successor(q.Text)}
	case query.Wildcard:
		if end := bytes.IndexAny(q.Text, `*?\`); end > 0 {
			set.spans[0] = span{q.Text[:end], successor(q.Text[:end])}
		}
		set.filter = func(term []byte) bool { return text.MatchesWildcard(q.Text, term, s.Count) }
	case query.Fuzzy:
		set.filter = func(term []byte) bool {
			s.Count(1 + min(len(term), 2*len(q.Text))/4)
			return text.IsWithinDistance(q.Text, term, q.Edits)
		}
	case query.Range:
		set.spans[0] = between(q.Min, q.Max)
	case query.Radius:
		s.limitToArea(set, &q.Area)
	case query.Shape:
		set.filter = func(term []byte) bool { return q.Shape.Finds(s, term) }
	default:
		return nil
	}
	return []*termSet{set}
}

// formsOf returns the stem of a word, and the words that have it. As in Redis, the word itself scores in both its sets.
func formsOf(q *query.Node) *termSet {
	hasNoStems := func(f *schema.Field) bool { return f.Has(schema.NoStem) }
	set := &termSet{fields: slices.DeleteFunc(slices.Clone(q.Fields), hasNoStems), stem: q.Stem}
	if !bytes.Equal(q.Stem, q.Text) {
		set.spans = []span{only(q.Stem)}
	}
	return set
}

func (s *Search) limitToArea(set *termSet, area *geo.Area) {
	const areaSteps, distanceSteps = 50, 4
	s.Count(areaSteps)
	set.spans = nil
	for _, scores := range area.Scores() {
		set.spans = append(set.spans, span{numberTerm(scores.Min), numberTerm(scores.Max)})
	}
	set.filter = func(term []byte) bool {
		s.Count(distanceSteps)
		_, isInside := area.Contains(geo.At(numberOf(term)))
		return isInside
	}
}

func (s *Search) has(set *termSet, f *schema.Field, term []byte, language text.Language) bool {
	s.Count(len(set.spans) / 2)
	if slices.ContainsFunc(set.spans, func(sp span) bool { return sp.has(term) }) {
		return set.filter == nil || set.filter(term)
	}
	return set.stem != nil && bytes.Equal(s.stemOf(f, term, language), set.stem)
}

// matches decides with the row alone whether a node finds a document. Only a vector needs the document itself.
func (s *Search) matches(n *node, id ID, r Row) bool {
	s.Count(1)
	switch n.Op {
	case query.All, query.Optional:
		return true
	case query.And:
		lacksOne := slices.ContainsFunc(n.children, func(child *node) bool { return !s.matches(child, id, r) })
		return !lacksOne && (!n.needsPositions() || s.areNear(n, r))
	case query.Or:
		return slices.ContainsFunc(n.children, func(child *node) bool { return s.matches(child, id, r) })
	case query.Not:
		return !s.matches(n.children[0], id, r)
	case query.VectorRange:
		distance, hasVector := n.vectors.distance(id, r.Key())
		return hasVector && distance <= n.Max
	case query.Missing:
		return sideOf(r, r.columns(), n.Fields[0].Number).isMissing()
	case query.Keys:
		return n.keys[string(r.Key())]
	default:
		return slices.ContainsFunc(n.sets, func(set *termSet) bool { return s.frequencyIn(set, r) >= 0 })
	}
}

// frequencyIn returns how often a row has the terms of a set, times the weights of the fields. -1 means never.
func (s *Search) frequencyIn(set *termSet, r Row) float64 {
	sum := -1.0
	for _, f := range set.fields {
		count := 0
		for _, term := range s.terms(f, s.column(r, f)) {
			if s.has(set, f, term, r.language()) {
				count++
			}
		}
		if count > 0 {
			sum = max(sum, 0) + float64(float64(count)*f.Weight)
		}
	}
	return sum
}

func (n *node) needsPositions() bool { return n.Slop != query.AnySlop || n.IsInOrder }

// areNear reports whether the words of the children stand as near and in the order as an And wants it.
func (s *Search) areNear(n *node, r Row) bool {
	var lists [][]int
	starts := s.fieldStarts(r)
	for _, child := range n.children {
		positions := s.appendPositions(nil, child, r, starts)
		if len(positions) > 0 { // a tag or a negation has none
			s.countSort(len(positions))
			slices.Sort(positions)
			lists = append(lists, positions)
		}
	}
	return len(lists) < 2 || s.hasWindow(n, lists)
}

// fieldStarts returns the position at which each field begins. As in Redis, a slop reaches from one field to the next.
// A gap of one word keeps a phrase from doing so.
func (s *Search) fieldStarts(r Row) []int {
	s.Count(len(s.Fields) / 8)
	s.Allocate(idSize * len(s.Fields))
	starts, start := make([]int, len(s.Fields)), 0
	var before *schema.Field
	for _, f := range s.Fields {
		if f.Type != schema.Text {
			continue
		}
		if before != nil {
			for position := range s.terms(before, s.column(r, before)) {
				start = starts[before.Number] + position + 1
			}
		}
		starts[f.Number], before = start, f
	}
	return starts
}

func (s *Search) appendPositions(positions []int, n *node, r Row, starts []int) []int {
	if n.Op == query.And || n.Op == query.Or {
		for _, child := range n.children {
			positions = s.appendPositions(positions, child, r, starts)
		}
	}
	for _, set := range n.sets {
		if !isText(set.fields) {
			continue
		}
		for _, f := range set.fields {
			for position, term := range s.terms(f, s.column(r, f)) {
				if s.has(set, f, term, r.language()) {
					positions = append(grown(s.Allocate, positions, 1, idSize), starts[f.Number]+position)
				}
			}
		}
	}
	return positions
}

// hasWindow moves a window over the text, which has the first position of each list.
func (s *Search) hasWindow(n *node, lists [][]int) bool {
	for {
		s.Count(1 + len(lists)/8)
		first, last := 0, 0
		for i := 1; i < len(lists); i++ {
			for n.IsInOrder && len(lists[i]) > 0 && lists[i][0] <= lists[i-1][0] {
				lists[i] = lists[i][1:]
			}
			switch {
			case len(lists[i]) == 0:
				return false
			case lists[i][0] < lists[first][0]:
				first = i
			case lists[i][0] > lists[last][0]:
				last = i
			}
		}
		if otherWords := lists[last][0] - lists[first][0] - (len(lists) - 1); n.Slop < 0 || otherWords <= n.Slop {
			return true
		}
		lists[first] = lists[first][1:]
		if len(lists[first]) == 0 {
			return false
		}
	}
}
