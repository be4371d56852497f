//go:build !amd64

package partition

func distance(v []float32, c centre) float32 { return plainDistance(v, c) }

func difference(dst []int8, v []float32, c centre, factor float32) {
	plainDifference(dst, v, c, factor)
}

func signSums(sums []int32, signs []byte, starts []int32, query []int8) {
	plainSignSums(sums, signs, starts, query)
}
