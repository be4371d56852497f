// Package hll implements HyperLogLogs and their commands. They are strings, with the same bytes as in Redis.
//
// A HyperLogLog estimates the number of different elements that were added. It has 16384 registers. The
// hash of an element selects a register and a value. The register keeps the highest value.
//
// Invariant: the results are the same on every processor.
package hll
