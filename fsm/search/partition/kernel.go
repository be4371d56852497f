package partition

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/search/vector"
)

// These loops take nearly all the time. kernel_amd64.s has the same ones, with the same order of their sums. Each
// product is converted, so that no compiler fuses it with a sum.

const lanes = 32

func differenceAt(v []float32, c centre, i int) float32 {
	return v[i] - float32(float32(int16(binary.LittleEndian.Uint16(c.integers[2*i:])))*c.scale)
}

// plainDistance returns the square of the distance between a rotated vector and a centre.
func plainDistance(v []float32, c centre) float32 {
	var sums [lanes]float32
	for i := range v {
		d := differenceAt(v, c, i)
		sums[i%lanes] += float32(d * d)
	}
	for width := lanes / 2; width > 0; width /= 2 {
		for i := range width {
			sums[i] += sums[i+width]
		}
	}
	return sums[0]
}

// plainDifference rounds a vector minus a centre, times a factor, into dst.
func plainDifference(dst []int8, v []float32, c centre, factor float32) {
	for i := range v {
		rounded := math.RoundToEven(float64(differenceAt(v, c, i) * factor))
		dst[i] = int8(min(max(rounded, math.MinInt8), math.MaxInt8))
	}
}

// plainSignSums takes the signs at each of some starts. It sums those elements of a query whose bit is set there.
func plainSignSums(sums []int32, signs []byte, starts []int32, query []int8) {
	for i, start := range starts {
		sum := int32(0)
		for first := 0; first < len(query); first += vector.GroupDimensions {
			group := (*[vector.GroupDimensions]int8)(query[first:])
			for j, bits := range (*[lanes]byte)(signs[int(start)+first/8:]) {
				for b := range 8 {
					sum += int32(group[b*lanes+j]) * int32(bits>>b&1)
				}
			}
		}
		sums[i] = sum
	}
}

// signSum is signSums for one start.
func signSum(signs []byte, query []int8) int32 {
	var sum, start [1]int32
	signSums(sum[:], signs, start[:], query)
	return sum[0]
}
