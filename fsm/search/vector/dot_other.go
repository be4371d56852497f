//go:build !amd64

package vector

func dot(code []byte, query []int16) int64 { return plainDot(code, query) }
