package tdigest

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/script/number"
)

const (
	headBytes     = 56
	centroidBytes = 16

	// maxCompression bounds the sort in save, which cannot count its steps.
	maxCompression = 100_000
	// maxWeight keeps all sums of weights exact.
	maxWeight = 1<<53 - 1
)

// head describes a digest, without its centroids.
type head struct {
	compression          int
	compressions         int64
	merged               int // the centroids that the newest compression has left
	min, max             float64
	mergedWeight, weight float64
}

type centroid struct{ mean, weight float64 }

type digest struct {
	head
	centroids []centroid
}

func emptyDigest(compression int) digest {
	return digest{head: head{compression: compression, min: math.MaxFloat64, max: -math.MaxFloat64}}
}

func capacity(compression int) int { return 6*compression + 10 }

func appendFloats(b []byte, floats ...float64) []byte {
	for _, f := range floats {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(f))
	}
	return b
}

func decodeFloat(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

func readHead(v datatype.Value) head {
	b := v.Bytes(0, headBytes)
	return head{
		compression:  int(binary.LittleEndian.Uint64(b)),
		compressions: int64(binary.LittleEndian.Uint64(b[8:])),
		merged:       int(binary.LittleEndian.Uint64(b[16:])),
		min:          decodeFloat(b[24:]),
		max:          decodeFloat(b[32:]),
		mergedWeight: decodeFloat(b[40:]),
		weight:       decodeFloat(b[48:]),
	}
}

func centroidCount(v datatype.Value) int { return (v.Len() - headBytes) / centroidBytes }

func readDigest(v datatype.Value) digest {
	d := digest{readHead(v), make([]centroid, 0, centroidCount(v))}
	for b := range slices.Chunk(v.Bytes(headBytes, v.Len()), centroidBytes) {
		d.centroids = append(d.centroids, centroid{decodeFloat(b), decodeFloat(b[8:])})
	}
	return d
}

// write stores the head. It keeps some centroids of the value, and puts those of d after them.
func (d *digest) write(e datatype.Edit, kept int) {
	b := make([]byte, 0, headBytes+len(d.centroids)*centroidBytes)
	b = binary.LittleEndian.AppendUint64(b, uint64(d.compression))
	b = binary.LittleEndian.AppendUint64(b, uint64(d.compressions))
	b = binary.LittleEndian.AppendUint64(b, uint64(d.merged))
	b = appendFloats(b, d.min, d.max, d.mergedWeight, d.weight)
	for _, c := range d.centroids {
		b = appendFloats(b, c.mean, c.weight)
	}
	if kept == 0 {
		e.Clear()
	}
	e.Write(0, b[:headBytes])
	e.Write(e.Len(), b[headBytes:])
}

// include widens the range. Unlike min and max, it keeps the first of 0 and -0, as RedisBloom does.
func (h *head) include(x float64) {
	if x < h.min {
		h.min = x
	}
	if x > h.max {
		h.max = x
	}
}

// add appends centroids, and compresses the list whenever it is full.
func (d *digest) add(c datatype.Call, more []centroid) {
	full := capacity(d.compression) - 1
	room := min(len(d.centroids)+len(more), full)
	c.Allocate(2 * room * centroidBytes) // write needs the second half
	d.centroids = append(make([]centroid, 0, room), d.centroids...)
	for _, next := range more {
		if len(d.centroids) >= full {
			d.countAndCompress(c)
		}
		d.centroids = append(d.centroids, next)
		d.weight += next.weight
		d.include(next.mean)
	}
}

func (d *digest) countAndCompress(c datatype.Counter) {
	const logSteps, comparisonsPerStep = 20, 4
	if n := len(d.centroids); n > d.merged {
		c.Count(logSteps + n*bits.Len(uint(n))/comparisonsPerStep)
	}
	d.compress()
}

// compress joins neighbors as long as their weight is within the limit at both of their ends. The limit at the
// quantile q is proportional to q(1-q). So the first and the last centroid stay alone, and keep min and max.
func (d *digest) compress() {
	if len(d.centroids) == d.merged {
		return
	}
	// An order by weight among equal means would move heavy centroids towards an end, where they blur the estimates.
	slices.SortStableFunc(d.centroids, func(a, b centroid) int { return cmp.Compare(a.mean, b.mean) })
	scale := float64(d.compression) / (2 * math.Pi * d.weight * number.Log(d.weight))
	limitAt := func(rank float64) float64 {
		q := rank / d.weight
		return q * (1 - q)
	}
	merged, before := d.centroids[:1], 0.0
	for _, next := range d.centroids[1:] {
		last := &merged[len(merged)-1]
		weight := last.weight + next.weight
		if weight*scale <= min(limitAt(before), limitAt(before+weight)) {
			*last = join(*last, next)
		} else {
			before += last.weight
			merged = append(merged, next)
		}
	}
	d.centroids, d.merged, d.mergedWeight = merged, len(merged), d.weight
	d.compressions++
}

func join(left, right centroid) centroid {
	weight := left.weight + right.weight
	low, high, unit := shrink(left.mean, right.mean)
	mean := (low + (high-low)*right.weight/weight) * unit
	return centroid{min(mean, right.mean), weight}
}

// shrink divides two huge numbers by a power of two. Then their difference times a weight cannot overflow.
func shrink(a, b float64) (_, _, unit float64) {
	unit = 1
	if max(math.Abs(a), math.Abs(b)) > 0x1p960 {
		unit = 0x1p64
	}
	return float64(a / unit), float64(b / unit), unit
}
