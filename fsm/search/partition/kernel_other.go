//go:build !amd64

package partition

func distance(v []float32, c centre) float32 { return plainDistance(v, c) }

func difference(dst []int8, v []float32, c centre, factor float32) {
	plainDifference(dst, v, c, factor)
}

func signSum(signs []byte, query []int8) int32 { return plainSignSum(signs, query) }
