package bench

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"slices"
)

// dataset has vectors of the length 1, and queries that are not among them.
type dataset struct {
	vectors, queries [][]float32
	isDrifting       bool
}

const queryCount, neighbours = 200, 10

func datasetOf(all [][]float32) *dataset {
	return &dataset{vectors: all[:len(all)-queryCount], queries: all[len(all)-queryCount:]}
}

func dot(a, b []float32) float32 {
	var p, q, r, s float32 // four sums do not wait for each other
	for ; len(a) >= 4 && len(b) >= 4; a, b = a[4:], b[4:] {
		p, q, r, s = p+a[0]*b[0], q+a[1]*b[1], r+a[2]*b[2], s+a[3]*b[3]
	}
	for i := range a {
		p += a[i] * b[i]
	}
	return p + q + r + s
}

func normalize(v []float32) {
	length := float32(math.Sqrt(float64(dot(v, v))))
	for i := range v {
		v[i] /= length
	}
}

// hardVectors invents 1,000 overlapping clusters of unequal size in 64 dimensions. It maps them to 768, and adds noise
// and one dimension that is as long as all others together. With drift the clusters come one after another, and another
// dimension slowly becomes the large one. The queries then belong to the newer half.
func hardVectors(count int, isDrifting bool) *dataset {
	const dimensions, hidden, clusters = 768, 64, 1000
	rng := rand.New(rand.NewPCG(7, 7))
	normal := func(length int, deviation func(i int) float64) []float32 {
		v := make([]float32, length)
		for i := range v {
			v[i] = float32(rng.NormFloat64() * deviation(i))
		}
		return v
	}
	spectrum := func(i int) float64 { return 1 / math.Sqrt(1+float64(i)/8) }
	var rows, centres, all [][]float32
	for range clusters {
		rows = append(rows, normal(hidden, func(int) float64 { return 1 }))
		centres = append(centres, normal(hidden, spectrum))
	}
	for i := range count + queryCount {
		moment, turn := rng.Float64(), 0.0
		if isDrifting {
			moment = (1 + moment) / 2
			if i < count {
				moment = float64(i) / float64(count)
			}
			turn = moment * math.Pi / 2
		}
		point := normal(hidden, func(i int) float64 { return 1.25 * spectrum(i) })
		for j, x := range centres[int(moment*moment*clusters)] {
			point[j] += x
		}
		v := normal(dimensions, func(int) float64 { return 2 })
		for j := range v {
			v[j] += dot(rows[j], point)
		}
		normalize(v)
		large := 1 + 0.1*rng.NormFloat64()
		v[7], v[300] = v[7]+float32(large*math.Cos(turn)), v[300]+float32(large*math.Sin(turn))
		normalize(v)
		all = append(all, v)
	}
	d := datasetOf(all)
	d.isDrifting = isDrifting
	return d
}

// readVectors reads the format fvecs: each vector is its length as an int32, and so many float32s.
func readVectors(path string) (*dataset, error) {
	rest, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var all [][]float32
	for len(rest) > 4 && int(binary.LittleEndian.Uint32(rest)) < len(rest)/4 {
		v := make([]float32, binary.LittleEndian.Uint32(rest))
		bytes, _ := binary.Decode(rest[4:], binary.LittleEndian, v) // the loop has checked the length
		normalize(v)
		all, rest = append(all, v), rest[4+bytes:]
	}
	if len(rest) > 0 || len(all) <= queryCount {
		return nil, errors.New(path + " is not in the format fvecs, or has too few vectors")
	}
	rand.New(rand.NewPCG(7, 7)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return datasetOf(all), nil
}

// neighbour is the number of a vector, with its cosine distance from a query.
type neighbour struct {
	number   int
	distance float32
}

// nearest returns the true neighbours for each filter and each query.
func (d *dataset) nearest(filters ...func(number int) bool) (all [][][]neighbour) {
	for range filters {
		all = append(all, make([][]neighbour, len(d.queries)))
	}
	for number, v := range d.vectors {
		for q, query := range d.queries {
			n := neighbour{number, 1 - dot(v, query)}
			for f, keeps := range filters {
				best := all[f][q]
				if (len(best) < neighbours || n.distance < best[neighbours-1].distance) && keeps(number) {
					best = append(best, n)
					slices.SortFunc(best, func(a, b neighbour) int { return cmp.Compare(a.distance, b.distance) })
					all[f][q] = best[:min(len(best), neighbours)]
				}
			}
		}
	}
	return all
}

// isDeleted names the half of the vectors that a scenario deletes. With drift it is the older one.
func (d *dataset) isDeleted(number int) bool {
	if d.isDrifting {
		return number < len(d.vectors)/2
	}
	return number/100%2 == 0
}

func blobOf(v []float32) string {
	blob, _ := binary.Append(nil, binary.LittleEndian, v) // the type has a fixed size
	return string(blob)
}
