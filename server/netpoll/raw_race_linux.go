//go:build race

package netpoll

// The race detector learns only from Read and Write of package syscall that a write to a socket comes
// before its read.
const maxRawBytes = 0
