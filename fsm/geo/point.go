package geo

import "math"

// Point is a place, in degrees.
type Point struct{ Lon, Lat float64 }

// The limits of the map. Up to this latitude, a Mercator map is as high as it is wide.
const (
	maxLon = 180
	maxLat = 85.05112878
)

// steps is the number of times that the map is halved in each direction.
const steps = 26

// OnMap reports whether the place can be stored.
func (p Point) OnMap() bool {
	return -maxLon <= p.Lon && p.Lon <= maxLon && -maxLat <= p.Lat && p.Lat <= maxLat
}

// Score returns the score of a member at this place.
func (p Point) Score() float64 { return float64(p.bits(maxLat)) }

// bits returns the bits of a place on a map with latitudes from -top to top.
func (p Point) bits(top float64) uint64 {
	x := (p.Lon + maxLon) / (2 * maxLon) * (1 << steps)
	y := (p.Lat + top) / (2 * top) * (1 << steps)
	return interleave(uint32(x), uint32(y))
}

// At returns the place of a score, which is the middle of the smallest cell. As in Redis, any
// score gives a place, even if it was not made from one.
func At(score float64) Point {
	x, y := deinterleave(scoreBits(score))
	middle := func(i uint32, limit float64) float64 {
		low := float64(float64(i) / (1 << steps) * (2 * limit))
		high := float64((float64(i) + 1) / (1 << steps) * (2 * limit))
		return max(-limit, min(((low-limit)+(high-limit))/2, limit))
	}
	return Point{middle(x, maxLon), middle(y, maxLat)}
}

// scoreBits converts any score like an x86 processor.
func scoreBits(score float64) uint64 {
	switch {
	case score >= 1<<64:
		return 0
	case score >= 1<<63:
		return uint64(score)
	case score >= -1<<63:
		return uint64(int64(score))
	}
	return 1 << 63
}

// Hash returns the place as a geohash of 11 characters, as used by web sites. It uses a map
// that reaches to the poles.
func (p Point) Hash() string {
	const letters = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := p.bits(90)
	var hash [11]byte
	for i := range hash {
		hash[i] = letters[bits>>(2*steps-5)&31]
		bits <<= 5
	}
	hash[10] = '0' // the bits are enough for only ten characters
	return string(hash[:])
}

// interleave combines the bits of x and y alternately. The lowest bit is from y.
func interleave(x, y uint32) uint64 { return spread(x)<<1 | spread(y) }

func deinterleave(bits uint64) (x, y uint32) { return gather(bits >> 1), gather(bits) }

// spread inserts a zero before each bit.
func spread(n uint32) uint64 {
	b := uint64(n)
	b = (b | b<<16) & 0x0000ffff0000ffff
	b = (b | b<<8) & 0x00ff00ff00ff00ff
	b = (b | b<<4) & 0x0f0f0f0f0f0f0f0f
	b = (b | b<<2) & 0x3333333333333333
	return (b | b<<1) & 0x5555555555555555
}

// gather returns every second bit.
func gather(b uint64) uint32 {
	b &= 0x5555555555555555
	b = (b | b>>1) & 0x3333333333333333
	b = (b | b>>2) & 0x0f0f0f0f0f0f0f0f
	b = (b | b>>4) & 0x00ff00ff00ff00ff
	b = (b | b>>8) & 0x0000ffff0000ffff
	return uint32(b | b>>16)
}

// earthRadius is the radius that Redis uses, in metres.
const earthRadius = 6372797.560856

// Distance returns the distance from a to b along the surface, in metres.
func Distance(a, b Point) float64 {
	latA, latB := radians(a.Lat), radians(b.Lat)
	u := sin((latB - latA) / 2)
	v := sin((radians(b.Lon) - radians(a.Lon)) / 2)
	h := float64(u*u) + float64(cos(latA)*cos(latB)*v*v) // the haversine formula
	return 2 * earthRadius * asin(math.Sqrt(h))
}

// distanceWithin is Distance if that is at most limit. Most places that a search looks at are too far away. For them
// a lower bound is enough: the haversine formula with the first terms of each series, and without the arcsine.
func distanceWithin(a, b Point, limit float64) (distance float64, ok bool) {
	const margin = 1 - 1e-9 // for the rounding of both formulas
	latA, latB := radians(a.Lat), radians(b.Lat)
	u := sinAtLeast((latB - latA) / 2)
	v := sinAtLeast((radians(b.Lon) - radians(a.Lon)) / 2)
	h := float64(u*u) + float64(cosAtLeast(latA)*cosAtLeast(latB)*v*v)
	if 2*earthRadius*margin*math.Sqrt(h) > limit {
		return 0, false
	}
	distance = Distance(a, b)
	return distance, distance <= limit
}

func radians(degrees float64) float64 { return float64(degrees * (math.Pi / 180)) }

func degrees(radians float64) float64 { return float64(radians / (math.Pi / 180)) }
