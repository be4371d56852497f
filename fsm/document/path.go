package document

import (
	"iter"
	"math"
)

// Path selects nodes of a document. It never changes, so goroutines can share it.
type Path struct {
	segments []segment
	isLegacy bool
	// IsExtended: it has a ~ in a name, or a regular expression. Members below command level 7 may refuse it, or
	// take it for another path.
	IsExtended bool
}

// segment leads from a node to some of its children. The terms are those of RFC 9535.
type segment struct {
	selectors    []selector
	isDescendant bool // the selectors apply also to each node below
}

func (s *segment) isSingle() bool { return !s.isDescendant && len(s.selectors) == 1 }
func (s *segment) isName() bool   { return s.isSingle() && s.selectors[0].kind == byName }

type selectorKind uint8

const (
	byName selectorKind = iota
	byIndex
	bySlice
	byFilter
	wildcard
)

type selector struct {
	kind           selectorKind
	label          []byte // for byName: "name":
	from, to, step int    // for bySlice; byIndex has only from. Negative indexes count from the end
	filter         *condition
}

// IsLegacy reports whether the path has the syntax of RedisJSON 1, which does not begin with $.
func (p *Path) IsLegacy() bool { return p.isLegacy }

// IsRoot reports whether the path selects the whole document.
func (p *Path) IsRoot() bool { return len(p.segments) == 0 }

// IsSingular reports whether the path has only names and single indexes. Then it selects at most one node.
func (p *Path) IsSingular() bool {
	for _, s := range p.segments {
		if !s.isSingle() || s.selectors[0].kind > byIndex {
			return false
		}
	}
	return true
}

// Split returns the path of the parent, and the last name as the text "name":. If the path ends with an index, label is
// nil. The path must be singular, and not the root.
func (p *Path) Split() (parent *Path, label []byte) {
	last := len(p.segments) - 1
	return &Path{segments: p.segments[:last], isLegacy: p.isLegacy}, p.segments[last].selectors[0].label
}

// Select returns the nodes that the path selects. It counts its steps with the Counter of root.
func (p *Path) Select(root Node) iter.Seq[Node] {
	return func(yield func(Node) bool) { walk(p.segments, &root, root, yield) }
}

// First returns the first node of Select.
func (p *Path) First(root Node) (n Node, found bool) {
	for n := range p.Select(root) {
		return n, true
	}
	return Node{}, false
}

// walk yields the nodes that segments lead to from n. It returns false as soon as yield does. Each level of its
// recursion goes one container deeper.
func walk(segments []segment, root *Node, n Node, yield func(Node) bool) bool {
	for ; len(segments) > 0 && segments[0].isName(); segments = segments[1:] { // a shortcut for the usual case
		if !n.enter(segments[0].selectors[0].label) {
			return true
		}
	}
	if len(segments) == 0 {
		return yield(n)
	}
	if !n.IsContainer() {
		return true
	}
	for i := range segments[0].selectors {
		if !segments[0].selectors[i].walk(segments[1:], root, n, yield) {
			return false
		}
	}
	if !segments[0].isDescendant {
		return true
	}
	for c := n.cursor(0, math.MaxInt); c.next(); {
		if !walk(segments, root, c.child, yield) {
			return false
		}
	}
	return true
}

// walk continues with the remaining segments at each child of n that s selects.
func (s *selector) walk(rest []segment, root *Node, n Node, yield func(Node) bool) bool {
	if s.kind == byName && n.isObject() {
		child, found := n.member(s.label)
		return !found || walk(rest, root, child, yield)
	}
	n.counter.Count(1)
	from, to, step := s.indexesIn(n)
	for c, i := n.cursor(from, to), 0; c.next(); i++ {
		isSelected := i%step == 0 && (s.filter == nil || s.filter.holds(*root, c.child))
		if isSelected && !walk(rest, root, c.child, yield) {
			return false
		}
	}
	return true
}

// indexesIn returns the children that s may select by their index. As in RedisJSON, an index before the first element
// means the first element.
func (s *selector) indexesIn(n Node) (from, to, step int) {
	switch {
	case s.kind == byFilter || s.kind == wildcard:
		return 0, math.MaxInt, 1
	case s.kind == byName || !n.isArray():
		return 0, 0, 1
	}
	from, to = s.from, s.to
	if from < 0 || to < 0 {
		length := n.Len()
		from, to = fromStart(from, length), fromStart(to, length)
	}
	if s.kind == byIndex {
		return from, from + 1, 1
	}
	return from, to, s.step
}

func fromStart(index, length int) int {
	if index < 0 {
		return max(0, length+index)
	}
	return index
}
