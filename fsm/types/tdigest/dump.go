package tdigest

import (
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
)

const rdbVersion = 0

// save compresses a copy, because the RDB form has no place for centroids that wait.
func save(v datatype.Value, w *rdb.ModuleWriter) {
	d := compressed(v, v)
	w.Double(float64(d.compression))
	w.Double(d.min)
	w.Double(d.max)
	w.Unsigned(uint64(capacity(d.compression)))
	w.Unsigned(uint64(d.merged))
	w.Unsigned(0) // the centroids that wait
	w.Unsigned(uint64(d.compressions))
	w.Double(d.weight)
	w.Double(0) // their weight
	for _, c := range d.centroids {
		w.Double(c.mean)
	}
	for _, c := range d.centroids {
		w.Double(c.weight)
	}
}

// load accepts what follows from a fault of RedisBloom, which saves a digest of one observation without its centroid.
// After RedisBloom has loaded that, the digest has a centroid without weight, and the sum of the weights is too low.
func load(r *rdb.ModuleReader, e datatype.Edit) {
	d := digest{head: readRDBHead(r)}
	var means []float64 // it grows with the payload, because the head may lie
	for range d.merged {
		means = append(means, r.Double())
	}
	sum := 0.0
	for _, mean := range means {
		weight := readWhole(r, d.weight-sum)
		if weight > 0 {
			r.Require(mean >= d.min && mean <= d.max)
			d.centroids = append(d.centroids, centroid{mean, weight})
			sum += weight
		}
	}
	if sum == 0 && d.weight > 0 {
		d.centroids = []centroid{{d.min, d.weight}}
	}
	d.merged = len(d.centroids)
	d.write(e, 0)
}

// content leaves out all that depends on the moments of the compressions.
func content(r *rdb.ModuleReader, _ func([]byte)) (header []byte) {
	h := readRDBHead(r)
	r.Rest(func([]byte) {})
	return appendFloats(nil, float64(h.compression), h.min, h.max, h.weight)
}

func readRDBHead(r *rdb.ModuleReader) head {
	r.Require(r.Version == rdbVersion)
	h := head{compression: int(readWhole(r, maxCompression)), min: r.Double(), max: r.Double()}
	r.Require(h.compression > 0 && r.Unsigned() == uint64(capacity(h.compression)))
	merged := r.Unsigned()
	r.Require(merged <= uint64(capacity(maxCompression)))
	r.Unsigned() // the centroids that wait
	h.merged, h.compressions = int(merged), int64(r.Unsigned())
	h.weight = readWhole(r, maxWeight)
	h.weight += readWhole(r, maxWeight-h.weight)
	h.mergedWeight = h.weight
	r.Require(math.Abs(h.min) <= math.MaxFloat64 && math.Abs(h.max) <= math.MaxFloat64)
	r.Require(h.min <= h.max || h.weight == 0)
	return h
}

func readWhole(r *rdb.ModuleReader, most float64) float64 {
	f := r.Double()
	r.Require(f >= 0 && f <= most && f == math.Trunc(f))
	return f
}
