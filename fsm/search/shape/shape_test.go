package shape

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

type unlimited struct{}

func (unlimited) Count(int)    {}
func (unlimited) Allocate(int) {}

// relationsOf returns those that the shape of a document has to that of a query.
func relationsOf(t interface{ Fatalf(string, ...any) }, document, query string, isFlat bool) string {
	s, err := ParseValid(unlimited{}, []byte(query), isFlat)
	if _, other := ParseValid(unlimited{}, []byte(document), isFlat); err != nil || other != nil {
		t.Fatalf("%s, %s: %v, %v", query, document, err, other)
	}
	var names []string
	for _, name := range []string{"within", "contains", "intersects", "disjoint"} {
		if (&Query{RelationNamed([]byte(name)), s}).Finds(unlimited{}, []byte(document)) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

func TestRelations(t *testing.T) {
	const (
		square = "POLYGON((0 0, 0 9, 9 9, 9 0, 0 0))"
		hole   = "POLYGON((3 3, 6 3, 6 6, 3 6))"
		frame  = "POLYGON ((0 0, 9 0, 9 9, 0 9, 0 0), (3 3, 6 3, 6 6, 3 6, 3 3))"
		cup    = "POLYGON((0 0, 9 0, 9 9, 6 9, 6 3, 3 3, 3 9, 0 9, 0 0))"
	)
	for _, test := range []struct{ document, query, want string }{
		{"POINT(1 1)", square, "within intersects"},
		{"POINT(0 4)", square, "intersects"},
		{"POINT(9 9)", square, "intersects"},
		{"POINT(-1 0)", square, "disjoint"},
		{"POINT(-176 -4)", square, "disjoint"},
		{"POINT(4 4)", frame, "disjoint"},
		{"POINT(1 3)", cup, "within intersects"},
		{"POINT(1 2)", "POINT (1.0 2)", "within contains intersects"},
		{"POINT(1 2)", "POINT(2 1)", "disjoint"},
		{square, "POINT(1 1)", "contains intersects"},
		{square, square, "within contains intersects"},
		{hole, square, "within intersects"},
		{hole, frame, "intersects"},
		{square, frame, "contains intersects"},
		{cup, "POLYGON((1 5, 8 5, 8 6, 1 6))", "intersects"},
		{"POLYGON((3 9, 1 1, 8 1, 6 9))", cup, "intersects"},
		{"POLYGON((3 3, 6 3, 6 9, 3 9))", cup, "intersects"},
		{"POLYGON((4 4, 5 4, 5 5))", frame, "disjoint"},
		{"POLYGON((-1 4, 10 4, 10 5, -1 5))", square, "intersects"},
	} {
		for _, isFlat := range []bool{true, false} {
			if got := relationsOf(t, test.document, test.query, isFlat); got != test.want {
				t.Errorf("%s to %s, flat %v: got %q, want %q", test.document, test.query, isFlat, got, test.want)
			}
		}
	}
}

func TestTheSphereIsNoPlane(t *testing.T) {
	for _, test := range []struct{ point, polygon string }{
		{"POINT(180 0)", "POLYGON((170 -5, -170 -5, -170 5, 170 5))"},
		{"POINT(0 90)", "POLYGON((0 80, 120 81, -120 80))"},
		{"POINT(0 62)", "POLYGON((-40 60, 40 60, 0 10))"},
	} {
		flat, round := relationsOf(t, test.point, test.polygon, true), relationsOf(t, test.point, test.polygon, false)
		if flat != "disjoint" || round != "within intersects" {
			t.Errorf("%v: %q in the plane, %q on the sphere", test, flat, round)
		}
	}
}

func TestRectanglesAreLikeIntervals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		scale := rapid.SampledFrom([]float64{1, 0.1, 1e-4, 1e5}).Draw(t, "scale")
		offset := rapid.SampledFrom([]float64{0, 34.9, 5e6 * scale}).Draw(t, "offset")
		draw := func() (r [4]int, wkt string) {
			for i := range 2 {
				r[i] = rapid.IntRange(0, 3).Draw(t, "low")
				r[i+2] = rapid.IntRange(r[i]+1, 4).Draw(t, "high")
			}
			at := func(i int) float64 { return offset + scale*float64(r[i]) }
			return r, fmt.Sprintf("POLYGON((%v %v, %[3]v %[2]v, %[3]v %[4]v, %[1]v %[4]v))", at(0), at(1), at(2), at(3))
		}
		a, document := draw()
		b, query := draw()
		isWithin := func(a, b [4]int) bool { return a[0] >= b[0] && a[1] >= b[1] && a[2] <= b[2] && a[3] <= b[3] }
		want := "disjoint"
		if a[0] <= b[2] && b[0] <= a[2] && a[1] <= b[3] && b[1] <= a[3] {
			want = "intersects"
		}
		if isWithin(b, a) {
			want = "contains " + want
		}
		if isWithin(a, b) {
			want = "within " + want
		}
		if got := relationsOf(t, document, query, true); got != want {
			t.Fatalf("%s to %s: got %q, want %q", document, query, got, want)
		}
	})
}

var invalid = []string{
	"", "LINESTRING(0 0, 1 1)", "POINT()", "POINT(1)", "POINT(1 2 3)", "POINT(1 nan)", "POINT(1 2) x", "POINT(0 91)",
	"POLYGON", "POLYGON(()())", "POLYGON(0 0, 1 0, 1 1))", "POLYGON((0 0, 1 0, 0 0))", "POLYGON((0 0, 1 0, 1 1),)",
	"POLYGON((0 0, 1 0, 1 1) x)", "POLYGON((0 0, 4 4, 4 0, 0 1))", "POLYGON((0 0, 5 0, 3 0, 3 3))",
	"POLYGON((0 0, 1 0, 1 1), (5 5, 6 5, 6 6))", "POLYGON((0 1, 10 0, 20 1, 170 0, -90 0))",
}

func TestInvalidShapes(t *testing.T) {
	for _, wkt := range invalid {
		if _, err := ParseValid(unlimited{}, []byte(wkt), false); err == nil {
			t.Errorf("%q is accepted", wkt)
		}
	}
}

func FuzzShape(f *testing.F) {
	for _, wkt := range append(invalid, "POLYGON((0 0, 9 0, 9 9), (5 1, 8 1, 8 3))") {
		f.Add(wkt, true)
	}
	f.Fuzz(func(t *testing.T, wkt string, isFlat bool) {
		s, err := ParseValid(unlimited{}, []byte(wkt), isFlat)
		if err != nil {
			return
		}
		s.isWithin(unlimited{}, s)
		if !s.intersects(unlimited{}, s) {
			t.Error("it is disjoint from itself")
		}
	})
}
