//go:build !race

package carrier

const maxRawBytes = 64 << 10
