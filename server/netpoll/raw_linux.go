//go:build !race

package netpoll

const maxRawBytes = 64 << 10
