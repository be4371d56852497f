//lint:file-ignore ST1005 the texts of Redis

package shape

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"redoubt/fsm/script/number"
)

// Meter counts work and memory in advance. A step is about 100 ns.
type Meter interface {
	Count(steps int)
	Allocate(bytes int)
}

// Shape is a point or a polygon.
type Shape struct {
	corners []vector // a point has one
	edges   []edge   // the inside is on their left
	center  vector   // the mean of the corners of the border
	radius  float64  // no point is farther from center
	isFlat  bool
}

var errSyntax = errors.New("Expected POINT(x y) or POLYGON((x y, ...), ...)")

// ParseValid reads a shape. It refuses a polygon without a clear inside.
func ParseValid(m Meter, wkt []byte, isFlat bool) (*Shape, error) {
	s, err := parse(m, wkt, isFlat)
	if err != nil {
		return nil, err
	}
	m.Count(len(s.edges) * len(s.edges) / (2 * pairsPerStep))
	for i, e := range s.edges {
		if slices.ContainsFunc(s.edges[:i], func(other edge) bool { return e.crosses(other) || e.overlaps(other) }) {
			return nil, errors.New("invalid geometry: the polygon intersects itself")
		}
	}
	return s, nil
}

func parse(m Meter, wkt []byte, isFlat bool) (*Shape, error) {
	const bytesPerStep, cornerBytes, fewCorners = 8, 400, 40
	corners := bytes.Count(wkt, []byte(",")) + 1
	m.Count(2*corners + len(wkt)/bytesPerStep)
	if corners > fewCorners { // a search reads many small shapes, and keeps none
		m.Allocate(cornerBytes * corners)
	}
	s := &Shape{isFlat: isFlat}
	if rest, isPoint := bytes.CutPrefix(wkt, []byte("POINT")); isPoint {
		corner, err := s.parseCorner(m, enclosed(rest))
		s.corners, s.center = []vector{corner}, corner
		return s, err
	}
	rest, isPolygon := bytes.CutPrefix(wkt, []byte("POLYGON"))
	if !isPolygon {
		return nil, errors.New("unknown geometry type")
	}
	for rest, hasMore := enclosed(rest), true; hasMore; {
		end := bytes.IndexByte(rest, ')') + 1
		if err := s.addRing(m, enclosed(rest[:end])); err != nil {
			return nil, err
		}
		rest, hasMore = bytes.CutPrefix(bytes.TrimSpace(rest[end:]), []byte(","))
		if !hasMore && len(rest) > 0 {
			return nil, errSyntax
		}
	}
	return s, nil
}

// enclosed returns what stands between the outer parentheses, or nil.
func enclosed(text []byte) []byte {
	text = bytes.TrimSpace(text)
	if len(text) < 2 || text[0] != '(' || text[len(text)-1] != ')' {
		return nil
	}
	return text[1 : len(text)-1]
}

func (s *Shape) parseCorner(m Meter, text []byte) (vector, error) {
	const maxCoordinate, instructionsPerStep = 1e100, 8 // so no product overflows
	var numbers []float64
	for word := range bytes.FieldsSeq(text) {
		m.Count(number.ParseCost(word) / instructionsPerStep)
		f, ok := number.Parse(string(word))
		if !ok || len(numbers) == 2 || !(math.Abs(f) <= maxCoordinate) {
			return vector{}, errSyntax
		}
		numbers = append(numbers, f)
	}
	switch {
	case len(numbers) != 2:
		return vector{}, errSyntax
	case s.isFlat:
		return vector{numbers[0], numbers[1], 1}, nil
	case math.Abs(numbers[0]) > 180 || math.Abs(numbers[1]) > 90:
		return vector{}, errors.New("invalid geometry: no longitude and latitude; a plane needs FLAT")
	}
	sinLon, cosLon := math.Sincos(numbers[0] * math.Pi / 180)
	sinLat, cosLat := math.Sincos(numbers[1] * math.Pi / 180)
	return vector{cosLat * cosLon, cosLat * sinLon, sinLat}, nil
}

// addRing adds the border, and after it the holes. A ring may have either direction, and need not be closed.
func (s *Shape) addRing(m Meter, text []byte) error {
	var ring []vector
	for part := range bytes.SplitSeq(text, []byte(",")) {
		corner, err := s.parseCorner(m, part)
		if err != nil {
			return err
		}
		ring = append(ring, corner)
	}
	ring = slices.CompactFunc(append(ring, ring[0]), vector.isNear)
	isHole, area := len(s.edges) > 0, 0.0
	for i := 1; i < len(ring); i++ {
		area += ring[0].dot(ring[i-1].minus(ring[0]).cross(ring[i].minus(ring[0])))
	}
	if !isHole {
		s.center = s.mean(ring[1:]...)
		for _, corner := range ring {
			s.radius = max(s.radius, corner.minus(s.center).length())
		}
	}
	switch {
	case len(ring) <= 3 || area == 0:
		return errors.New("invalid geometry: a ring has no area")
	case slices.ContainsFunc(ring, s.isBehind):
		return errors.New("invalid geometry: the polygon is larger than a hemisphere")
	case isHole && slices.ContainsFunc(ring, func(corner vector) bool { return s.locate(m, corner) == outside }):
		return errors.New("invalid geometry: a hole is not inside of the polygon")
	case isHole == (area > 0):
		slices.Reverse(ring)
	}
	s.corners = append(s.corners, ring[1:]...)
	for i := 1; i < len(ring); i++ {
		s.edges = append(s.edges, edge{ring[i-1], ring[i]})
	}
	return nil
}

// mean returns a point of the plane or of the sphere.
func (s *Shape) mean(points ...vector) (sum vector) {
	for _, p := range points {
		sum = sum.plus(p)
	}
	divisor := sum.z
	if !s.isFlat {
		divisor = sum.length()
	}
	return vector{sum.x / divisor, sum.y / divisor, sum.z / divisor}
}

// isBehind reports whether a point lies outside of the hemisphere of a polygon.
func (s *Shape) isBehind(p vector) bool { return !s.isFlat && !(p.dot(s.center) > 0) }
