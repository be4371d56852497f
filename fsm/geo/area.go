package geo

import (
	"math"
	"slices"
)

// Area is a circle or a box around a place. The sides of a box are parallel to the meridians
// and to the parallels.
type Area struct {
	Center        Point
	Radius        float64 // of a circle, in metres
	Width, Height float64 // of a box, in metres
}

func (a *Area) isBox() bool { return a.Width != 0 || a.Height != 0 }

// Contains reports whether a place is in the area, and if so returns its distance from the center.
func (a *Area) Contains(p Point) (distance float64, ok bool) {
	if !a.isBox() {
		return distanceWithin(a.Center, p, a.Radius)
	}
	if _, ok := distanceWithin(p, Point{p.Lon, a.Center.Lat}, a.Height/2); !ok {
		return 0, false
	}
	if _, ok := distanceWithin(p, Point{a.Center.Lon, p.Lat}, a.Width/2); !ok {
		return 0, false
	}
	return Distance(a.Center, p), true
}

// Scores is a range of scores: Min is included, Max is not.
type Scores struct{ Min, Max float64 }

// Scores returns ranges of scores that contain all places in the area, and some others. They
// are the cell of the map that contains the center and those neighbouring cells that the area
// reaches. The cells are as small as possible.
func (a *Area) Scores() []Scores {
	lon, lat := a.reach()
	west, east := a.Center.Lon-lon, a.Center.Lon+lon
	south, north := max(a.Center.Lat-lat, -maxLat), min(a.Center.Lat+lat, maxLat)
	level := steps
	c := cellOf(a.Center, level)
	for level > 1 && (west < c.west-c.width || c.west+2*c.width < east ||
		south < c.south-c.height || c.south+2*c.height < north) {
		level--
		c = cellOf(a.Center, level)
	}
	var all []Scores
	neighbors := [...]struct{ x, y int }{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}
	for _, way := range neighbors {
		if way.x < 0 && c.west <= west || way.x > 0 && east <= c.west+c.width ||
			way.y < 0 && c.south <= south || way.y > 0 && north <= c.south+c.height {
			continue
		}
		x, y := uint32(int(c.x)+way.x)&(1<<level-1), uint32(int(c.y)+way.y) // x wraps around the earth
		if y>>level != 0 {
			continue // beyond the edge of the map
		}
		first := interleave(x, y)
		shift := 2 * (steps - level)
		if s := (Scores{float64(first << shift), float64((first + 1) << shift)}); !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return append(all, Scores{1 << (2 * steps), 1 << (2*steps + 2)}) // places at the edge of the map
}

// reach returns the largest distance in degrees from the center to the sides of the area.
func (a *Area) reach() (lon, lat float64) {
	width, height := a.Radius, a.Radius
	if a.isBox() {
		width, height = a.Width/2, a.Height/2
	}
	lat = min(degrees(height/earthRadius), 180)
	// Degrees of longitude are shortest at the side that is nearer to a pole.
	nearest := cos(radians(min(math.Abs(a.Center.Lat)+lat, 90)))
	half := sin(min(width/(2*earthRadius), math.Pi/2))
	if half >= nearest { // the area contains the pole
		return 180, lat
	}
	return degrees(2 * asin(half/nearest)), lat
}

// cell is a part of the map after it was halved several times.
type cell struct {
	x, y                       uint32
	west, south, width, height float64 // in degrees
}

func cellOf(p Point, level int) cell {
	x, y := deinterleave(p.bits(maxLat))
	last := uint32(1<<steps - 1) // places at the edge belong to the last cell
	c := cell{
		x: min(x, last) >> (steps - level), y: min(y, last) >> (steps - level),
		width: 2 * maxLon / float64(uint64(1)<<level), height: 2 * maxLat / float64(uint64(1)<<level),
	}
	c.west = float64(float64(c.x)*c.width) - maxLon
	c.south = float64(float64(c.y)*c.height) - maxLat
	return c
}
