package lua

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// Invariant: hashes are the same on all nodes. They do not change the results of a script, but
// long chains cost instructions, and those must be the same.

const (
	seedNumber = 0x9E3779B97F4A7C15
	seedString = 0xA0761D6478BD642F
	seedBlock  = 0xE7037ED1A0B428DB
)

func mix(a, b uint64) uint32 {
	hi, lo := bits.Mul64(a^seedBlock, b)
	return uint32((hi ^ lo) >> 16)
}

func hashString(s string) uint32 {
	n := len(s)
	b := unsafe.Slice(unsafe.StringData(s), n)
	h := uint64(n) ^ seedString
	for len(b) > 16 {
		hi, lo := bits.Mul64(binary.LittleEndian.Uint64(b)^seedBlock, binary.LittleEndian.Uint64(b[8:])^h)
		h = hi ^ lo
		b = b[16:]
	}
	var x, y uint64
	switch n := len(b); {
	case n >= 8:
		x, y = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[n-8:])
	case n >= 4:
		x, y = uint64(binary.LittleEndian.Uint32(b)), uint64(binary.LittleEndian.Uint32(b[n-4:]))
	case n > 0:
		x = uint64(b[0]) | uint64(b[n/2])<<8 | uint64(b[n-1])<<16
	}
	hi, lo := bits.Mul64(x^seedBlock, y^h)
	return mix(hi^lo, seedNumber)
}

// hashString hashes a string. It charges for long strings.
func (t *Table) hashString(key Value) uint32 {
	s := key.str()
	if len(s) > freeKeyBytes {
		t.m.Charge(len(s) / bytesPerInstruction)
	}
	return hashString(s)
}
