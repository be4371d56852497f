package geo

import (
	"math"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The places of Redis's documentation, with the results of a real Redis.
func TestPlaces(t *testing.T) {
	palermo, catania := Point{13.361389, 38.115556}, Point{15.087269, 37.502669}
	for _, test := range []struct {
		place Point
		score float64
		hash  string
	}{
		{palermo, 3479099956230698, "sqc8b49rny0"},
		{catania, 3479447370796909, "sqdtr74hyu0"},
		{Point{0, 0}, 3377699720527872, "s0000000000"},
		{Point{-180, -maxLat}, 0, "00bh0hbj200"},
	} {
		if got := test.place.Score(); got != test.score {
			t.Errorf("the score of %v is %v, want %v", test.place, got, test.score)
		}
		if got := At(test.score).Hash(); got != test.hash {
			t.Errorf("the hash of %v is %s, want %s", test.place, got, test.hash)
		}
	}
	if d := Distance(At(palermo.Score()), At(catania.Score())); math.Round(d*1e4) != 1662741516 {
		t.Errorf("from Palermo to Catania it is %v m", d)
	}
}

func point(t *rapid.T, name string) Point {
	return Point{rapid.Float64Range(-maxLon, maxLon).Draw(t, name+" lon"), rapid.Float64Range(-maxLat, maxLat).Draw(t, name+" lat")}
}

// A float64 does not store the last bit of a place at the edge of the map.
func TestScoreGivesThePlaceBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := point(t, "place")
		if got := At(p.Score()); math.Abs(got.Lon-p.Lon) > 3e-6 || math.Abs(got.Lat-p.Lat) > 4e-6 {
			t.Errorf("%v became %v", p, got)
		}
	})
}

// TestScoresOfAnArea: the ranges contain all places of an area, also near a pole and at the
// edges of the map.
func TestScoresOfAnArea(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := func(name string) float64 { return math.Pow(10, rapid.Float64Range(0, 7.5).Draw(t, name)) }
		a := Area{Center: point(t, "center")}
		if rapid.Bool().Draw(t, "box") {
			a.Width, a.Height = size("width"), size("height")
		} else {
			a.Radius = size("radius")
		}
		lon, lat := a.reach()
		p := Point{ // a place that is probably near
			a.Center.Lon + rapid.Float64Range(-1, 1).Draw(t, "east")*lon,
			max(-maxLat, min(a.Center.Lat+rapid.Float64Range(-1, 1).Draw(t, "north")*lat, maxLat)),
		}
		p.Lon = math.Remainder(p.Lon, 360)
		if rapid.IntRange(0, 9).Draw(t, "edge") == 0 {
			p.Lon = maxLon
		}
		score := p.Score()
		if _, ok := a.Contains(At(score)); !ok {
			return
		}
		found := 0
		for _, s := range a.Scores() {
			if s.Min <= score && score < s.Max {
				found++
			}
		}
		if found != 1 {
			t.Errorf("%+v contains %v, %d of its ranges %v contain its score %v", a, p, found, a.Scores(), score)
		}
	})
}

// The limits are at the distance itself, where a bound that is too high would show.
func TestTheLowerBoundExcludesNoPlace(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := point(t, "a"), point(t, "b")
		share := math.Pow(10, -rapid.Float64Range(0, 9).Draw(t, "nearness"))
		for _, b := range []Point{b, {a.Lon + share*(b.Lon-a.Lon), a.Lat + share*(b.Lat-a.Lat)}, {-a.Lon, a.Lat}} {
			want := Distance(a, b)
			if got, ok := distanceWithin(a, b, want); !ok || got != want {
				t.Errorf("from %v to %v: got %v and %v, want %v", a, b, got, ok, want)
			}
			if _, ok := distanceWithin(a, b, math.Nextafter(want, -1)); ok {
				t.Errorf("from %v to %v it is less than %v", a, b, want)
			}
		}
	})
}

// TestTrigonometry compares with package math, which is correct except for the last bit.
func TestTrigonometry(t *testing.T) {
	near := func(got, want, at float64) {
		if math.Abs(got-want) > 1e-15 {
			t.Errorf("at %v: got %v, want %v", at, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		x := rapid.Float64Range(-math.Pi, math.Pi).Draw(t, "angle")
		near(sin(x), math.Sin(x), x)
		near(cos(x/2), math.Cos(x/2), x/2)
		y := rapid.Float64Range(0, 1).Draw(t, "sine")
		near(asin(y), math.Asin(y), y)
	})
}

// TestNoFusedArithmetic checks the compiler's output for a processor that can round x*y + z
// only once. It covers all packages of fsm, and both float64 and float32.
func TestNoFusedArithmetic(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles for another processor")
	}
	build := exec.Command("go", "build", "-gcflags=-S", "../...")
	build.Env = append(os.Environ(), "GOARCH=arm64", "GOOS=linux", "CGO_ENABLED=0")
	code, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v\n%.2000s", err, code)
	}
	if !regexp.MustCompile(`\bFMULD\b`).Match(code) {
		t.Fatal("the compiler's output has no multiplication")
	}
	fused := regexp.MustCompile(`(?m)^.*?(?:\((.+):(\d+)\))?\s+FN?M(?:ADD|SUB)[DS]\b.*$`)
	for line := range strings.Lines(string(code)) {
		if !strings.Contains(line, "MADD") && !strings.Contains(line, "MSUB") {
			continue // much quicker than the regular expression
		}
		if match := fused.FindStringSubmatch(line); match != nil && !callsFMA(match[1], match[2]) {
			t.Errorf("rounds once: %s", match[0])
		}
	}
}

// callsFMA reports whether a line of source code asks to round once. This gives the same bits on every processor.
func callsFMA(file, line string) bool {
	source, _ := os.ReadFile(file) // without a source, the answer is no
	number, _ := strconv.Atoi(line)
	lines := strings.Split(string(source), "\n")
	return 1 <= number && number <= len(lines) && strings.Contains(lines[number-1], "math.FMA(")
}
