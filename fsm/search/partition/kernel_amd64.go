package partition

import "golang.org/x/sys/cpu"

func distance(v []float32, c centre) float32 {
	if !cpu.X86.HasAVX2 {
		return plainDistance(v, c)
	}
	return distanceAVX2(&v[0], &c.integers[:2*len(v)][0], len(v), c.scale)
}

func difference(dst []int8, v []float32, c centre, factor float32) {
	if !cpu.X86.HasAVX2 {
		plainDifference(dst, v, c, factor)
		return
	}
	differenceAVX2(&dst[:len(v)][0], &v[0], &c.integers[:2*len(v)][0], len(v), c.scale, factor)
}

// signSums takes at least one start, and these ascend.
func signSums(sums []int32, signs []byte, starts []int32, query []int8) {
	if !cpu.X86.HasAVX2 {
		plainSignSums(sums, signs, starts, query)
		return
	}
	signs = signs[:int(starts[len(starts)-1])+len(query)/8]
	signSumsAVX2(&sums[:len(starts)][0], &signs[0], &starts[0], len(starts), &query[0], len(query))
}

// Each n is a positive multiple of vector.GroupDimensions.

//go:noescape
func distanceAVX2(v *float32, integers *byte, n int, scale float32) float32

//go:noescape
func differenceAVX2(dst *int8, v *float32, integers *byte, n int, scale, factor float32)

//go:noescape
func signSumsAVX2(sums *int32, signs *byte, starts *int32, count int, query *int8, n int)
