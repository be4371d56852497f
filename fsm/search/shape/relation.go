package shape

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/command"
)

// Relation says how the shape of a document lies to that of a query.
type Relation uint8

// FT.EXPLAIN shows these numbers.
const (
	Contains   Relation = 1
	Within     Relation = 2
	Disjoint   Relation = 3
	Intersects Relation = 4
)

// RelationNamed returns 0 for an unknown name.
func RelationNamed(name []byte) Relation {
	names := []string{"CONTAINS", "WITHIN", "DISJOINT", "INTERSECTS"}
	return Relation(1 + slices.IndexFunc(names, func(n string) bool { return command.OptionIs(name, n) }))
}

// Query finds the shapes that have a relation to its own.
type Query struct {
	Relation Relation
	Shape    *Shape
}

// Finds takes a text that ParseValid has accepted.
func (q *Query) Finds(m Meter, wkt []byte) bool {
	s, err := parse(m, wkt, q.Shape.isFlat)
	switch {
	case err != nil:
		return false
	case s.isFarFrom(q.Shape):
		return q.Relation == Disjoint
	case q.Relation == Contains:
		return q.Shape.isWithin(m, s)
	case q.Relation == Within:
		return s.isWithin(m, q.Shape)
	}
	return s.intersects(m, q.Shape) == (q.Relation == Intersects)
}

// isFarFrom decides most pairs of shapes without their edges.
func (s *Shape) isFarFrom(other *Shape) bool {
	const roundings = 1000
	reach := s.radius + other.radius
	return s.center.minus(other.center).length() > reach+roundings*tolerance*(reach+s.center.size())
}

// pairsPerStep is the number of edges that are compared with a point or an edge in one step.
const pairsPerStep = 4

type place uint8

const (
	outside place = iota
	onBorder
	inside
)

// locate counts the edges that a ray from the point crosses. On the sphere the ray ends at the opposite point.
func (s *Shape) locate(m Meter, p vector) place {
	m.Count(1 + len(s.edges)/pairsPerStep)
	switch {
	case len(s.edges) == 0 && s.corners[0].isNear(p):
		return inside
	case s.isBehind(p):
		return outside
	}
	normal := p.cross(vector{x: 1})
	if !s.isFlat && math.Abs(p.x) > 0.5 {
		normal = p.cross(vector{y: 1})
	}
	isInside := false
	for _, e := range s.edges {
		if e.has(p) {
			return onBorder
		}
		isFromAbove, isToAbove := normal.dot(e.from.minus(p)) > 0, normal.dot(e.to.minus(p)) > 0
		if isFromAbove != isToAbove && isToAbove == (e.side(p) > 0) {
			isInside = !isInside
		}
	}
	if isInside {
		return inside
	}
	return outside
}

func (s *Shape) crosses(m Meter, other *Shape) bool {
	m.Count(len(s.edges) * len(other.edges) / pairsPerStep)
	return slices.ContainsFunc(s.edges, func(e edge) bool { return slices.ContainsFunc(other.edges, e.crosses) })
}

// intersects reports whether two shapes share a point, which may lie on their borders.
func (s *Shape) intersects(m Meter, other *Shape) bool {
	return slices.ContainsFunc(s.corners, func(p vector) bool { return other.locate(m, p) != outside }) ||
		slices.ContainsFunc(other.corners, func(p vector) bool { return s.locate(m, p) != outside }) ||
		s.crosses(m, other)
}

// isWithin lets a polygon touch the border of the other shape, but not a point.
func (s *Shape) isWithin(m Meter, other *Shape) bool {
	first := other.locate(m, s.corners[0])
	if len(s.edges) == 0 {
		return first == inside
	}
	if first == outside || len(other.edges) == 0 || s.crosses(m, other) {
		return false
	}
	for _, e := range s.edges {
		for _, p := range other.middles(m, e) {
			hasOtherSide := func(border edge) bool {
				return border.has(p) && border.to.minus(border.from).dot(e.to.minus(e.from)) < 0
			}
			at := other.locate(m, p)
			if at == outside || at == onBorder && slices.ContainsFunc(other.edges, hasOtherSide) {
				return false
			}
		}
	}
	isInside := func(p vector) bool { return s.locate(m, p) == inside }
	entersInside := func(e edge) bool { return slices.ContainsFunc(s.middles(m, e), isInside) }
	return !slices.ContainsFunc(other.edges, entersInside)
}

// middles cuts an edge at the corners of a shape, and returns the middle of each piece. If the edge does not cross the
// border, a whole piece lies where its middle does.
func (s *Shape) middles(m Meter, e edge) (middles []vector) {
	m.Count(2 + len(s.corners)/pairsPerStep)
	cuts := []vector{e.from, e.to}
	for _, corner := range s.corners {
		if e.has(corner) {
			cuts = append(cuts, corner)
		}
	}
	slices.SortFunc(cuts, func(a, b vector) int {
		a, b = a.minus(e.from), b.minus(e.from)
		return cmp.Compare(a.dot(a), b.dot(b))
	})
	cuts = slices.CompactFunc(cuts, vector.isNear)
	for i := 1; i < len(cuts); i++ {
		middles = append(middles, s.mean(cuts[i-1], cuts[i]))
	}
	return middles
}
