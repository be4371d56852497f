// Package bitmap implements the commands that treat a string as an array of bits.
//
// Invariant: bit 0 is the highest bit of the first byte, and all bits after the end of the string are 0.
package bitmap
