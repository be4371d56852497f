package vector

// plainDot returns the inner product of a query and a code, whose bytes are int8s. The code is at least as long.
func plainDot(code []byte, query []int16) (sum int64) {
	code = code[:len(query)]
	for i, q := range query {
		sum += int64(int8(code[i])) * int64(q)
	}
	return sum
}
