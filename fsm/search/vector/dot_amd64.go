package vector

import "golang.org/x/sys/cpu"

const (
	// roundElements is the number of elements in one round of dotAVX2.
	roundElements = 32
	// maxBlockElements keeps the eight sums of dotAVX2 within 32 bits. Each gets 256 products of up to 2^22.
	maxBlockElements = 2048
)

// dot returns the same as plainDot.
func dot(code []byte, query []int16) (sum int64) {
	code = code[:len(query)]
	for cpu.X86.HasAVX2 && len(query) >= roundElements {
		n := min(len(query)/roundElements*roundElements, maxBlockElements)
		sum += dotAVX2(&code[0], &query[0], n)
		code, query = code[n:], query[n:]
	}
	return sum + plainDot(code, query)
}

// dotAVX2 multiplies n elements, which is a positive multiple of roundElements up to maxBlockElements.
//
//go:noescape
func dotAVX2(code *byte, query *int16, n int) int64
