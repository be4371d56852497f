package shape

import "math"

type vector struct{ x, y, z float64 }

func (a vector) plus(b vector) vector  { return vector{a.x + b.x, a.y + b.y, a.z + b.z} }
func (a vector) minus(b vector) vector { return vector{a.x - b.x, a.y - b.y, a.z - b.z} }
func (a vector) length() float64       { return math.Sqrt(a.dot(a)) }
func (a vector) dot(b vector) float64  { return a.x*b.x + a.y*b.y + a.z*b.z }
func (a vector) size() float64         { return math.Abs(a.x) + math.Abs(a.y) + math.Abs(a.z) }

func (a vector) cross(b vector) vector {
	return vector{a.y*b.z - a.z*b.y, a.z*b.x - a.x*b.z, a.x*b.y - a.y*b.x}
}

// tolerance is the share of a coordinate that rounding may have changed. On the earth it is about 10 nm.
const tolerance = 1e-15

func (a vector) isNear(b vector) bool { return a.minus(b).size() <= tolerance*a.size() }

type edge struct{ from, to vector }

// side returns 1 for a point on the left of the line of an edge, -1 on its right, and 0 on it.
func (e edge) side(p vector) int {
	along, across := e.to.minus(e.from), p.minus(e.from)
	switch determinant := e.from.dot(along.cross(across)); {
	case math.Abs(determinant) <= tolerance*max(e.from.size(), p.size())*(along.size()+across.size()):
		return 0
	case determinant > 0:
		return 1
	}
	return -1
}

// has reports whether a point lies on an edge, its ends included.
func (e edge) has(p vector) bool {
	return p.minus(e.from).dot(p.minus(e.to)) <= 0 && e.side(p) == 0 || p.isNear(e.from) || p.isNear(e.to)
}

// crosses reports whether each edge passes from one side of the other to its other side. The direction tells that from
// two arcs on opposite sides of the sphere.
func (e edge) crosses(other edge) bool {
	side := e.side(other.to)
	return side != 0 && e.side(other.from) == -side && other.side(e.from) == side && other.side(e.to) == -side
}

// overlaps reports whether two edges share more than a point.
func (e edge) overlaps(other edge) bool {
	if e.side(other.from) != 0 || e.side(other.to) != 0 {
		return false
	}
	var shared []vector
	for _, p := range [...]vector{e.from, e.to, other.from, other.to} {
		if e.has(p) && other.has(p) && (shared == nil || !shared[0].isNear(p)) {
			shared = append(shared, p)
		}
	}
	return len(shared) > 1
}
