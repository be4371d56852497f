//go:build race

package carrier

// The race detector learns only from ordinary calls that a write to a socket comes before its read.
const maxRawBytes = 0
