package hll

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/murmur"
)

// Sketch is a HyperLogLog in the format of Redis:
//
//	offset  size
//	     0     4  "HYLL"
//	     4     1  0 dense, 1 sparse
//	     5     3  zeros
//	     8     8  an estimate, little endian; it is outdated when the highest bit is set
//	    16        registers
//
// Dense registers have 6 bits each, starting with the lowest bit of a byte. Sparse registers
// are runs of equal registers:
//
//	00nnnnnn           n+1 zeros
//	01nnnnnn nnnnnnnn  n+1 zeros
//	1vvvvvnn           n+1 registers that are v+1
type Sketch []byte

const (
	// HeadBytes is the length of the header.
	HeadBytes     = 16
	indexBits     = 14
	registerCount = 1 << indexBits
	maxValue      = 64 - indexBits + 1

	denseBytes = HeadBytes + registerCount/4*3
	// MaxBytes is the maximum size of sparse registers, with one run for each register.
	MaxBytes = HeadBytes + 2*registerCount

	// Redis changes to dense registers if the sparse format cannot store a value, or if it
	// takes more than hll-sparse-max-bytes.
	maxSparseValue = 32
	maxRun         = 4 // of registers that are not zero
)

// New returns an empty, sparse Sketch.
func New() Sketch {
	h := make(Sketch, HeadBytes)
	copy(h, "HYLL")
	h[4] = 1
	return appendRun(h, 0, registerCount)
}

// HasValidHead reports whether a string of this length has a valid HyperLogLog header.
func HasValidHead(head []byte, length int) bool {
	return bytes.HasPrefix(head, []byte("HYLL")) && HeadBytes <= length &&
		(head[4] == 0 && length == denseBytes || head[4] == 1)
}

// IsDense reports whether the registers are dense, and not sparse.
func (h Sketch) IsDense() bool { return h[4] == 0 }

// Cached returns the estimate in the header; ok is false if it is outdated.
func (h Sketch) Cached() (n uint64, ok bool) {
	n = binary.LittleEndian.Uint64(h[8:])
	return n, n>>63 == 0
}

// Outdate marks the estimate in the header as outdated.
func (h Sketch) Outdate() { h[15] |= 1 << 7 }

// Add adds an element to h and returns the result. The result stays sparse up to maxSparse
// bytes. If ok is false, h is damaged.
func (h Sketch) Add(element []byte, maxSparse int) (result Sketch, changed, ok bool) {
	index, value := registerOf(element)
	return h.Raise(index, value, maxSparse)
}

// registerOf returns the register of an element, and the value that this must at least have.
func registerOf(element []byte) (index int, value uint8) {
	const seed = 0xadc83b19
	hash := murmur.Sum64(element, seed)
	return int(hash % registerCount), uint8(bits.TrailingZeros64(hash>>indexBits|1<<(maxValue-1)) + 1)
}

// Raise sets a register to value, unless its value is already at least as high.
func (h Sketch) Raise(index int, value uint8, maxSparse int) (result Sketch, changed, ok bool) {
	if !h.IsDense() {
		return h.raiseSparse(index, value, maxSparse)
	}
	return h, raiseInGroup(h[groupAt(index):], index, value), true
}

// groupBytes hold four dense registers.
const groupBytes = 3

// groupAt returns the offset of the group that has a dense register.
func groupAt(index int) int { return HeadBytes + index/4*groupBytes }

func raiseInGroup(group []byte, index int, value uint8) (changed bool) {
	word, shift := uint32(group[0])|uint32(group[1])<<8|uint32(group[2])<<16, index%4*6
	if uint8(word>>shift&63) >= value {
		return false
	}
	word = word&^(63<<shift) | uint32(value)<<shift
	group[0], group[1], group[2] = byte(word), byte(word>>8), byte(word>>16)
	return true
}

func (h Sketch) raiseSparse(index int, value uint8, maxSparse int) (result Sketch, changed, ok bool) {
	// The previous run, the run of the register, and the first register of that run.
	before, at, first := HeadBytes, HeadBytes, 0
	old, n, size := h.run(at)
	for first+n <= index {
		before, at, first = at, at+size, first+n
		old, n, size = h.run(at)
		if n == 0 {
			return h, false, false
		}
	}
	if old >= value {
		return h, false, true
	}
	var room [5]byte
	runs := appendRun(room[:0], old, index-first)
	runs = appendRun(runs, value, 1)
	runs = appendRun(runs, old, first+n-1-index)
	if value > maxSparseValue || len(runs) > size && len(h)-size+len(runs) > maxSparse {
		var r Registers
		if !r.Merge(h) {
			return h, false, false
		}
		r[index] = value
		return r.Dense(h), true, true
	}
	h = slices.Replace(h, at, at+size, runs...)
	return h.joinRuns(before), true, true
}

// joinRuns joins equal adjacent runs among the few runs from an offset on, as Redis does.
func (h Sketch) joinRuns(at int) Sketch {
	for range 5 {
		value, n, size := h.run(at)
		next, more, _ := h.run(at + size)
		if value == 0 || value != next || n+more > maxRun {
			at += size
			continue
		}
		appendRun(h[:at], value, n+more)
		h = slices.Delete(h, at+1, at+2)
	}
	return h
}

// run reads the run of sparse registers at an offset: n registers with the same value, in size
// bytes. n is 0 at the end, and if the run is truncated.
func (h Sketch) run(at int) (value uint8, n, size int) {
	switch {
	case at >= len(h):
		return 0, 0, 0
	case h[at]>>7 == 1:
		return h[at]>>2&31 + 1, int(h[at]&3) + 1, 1
	case h[at]>>6 == 0:
		return 0, int(h[at]) + 1, 1
	case at+1 == len(h):
		return 0, 0, 0
	}
	return 0, int(h[at]&63)<<8 + int(h[at+1]) + 1, 2
}

func appendRun(dst []byte, value uint8, n int) []byte {
	switch {
	case n == 0:
		return dst
	case value > 0:
		return append(dst, 1<<7|(value-1)<<2|uint8(n-1))
	case n <= 64:
		return append(dst, uint8(n-1))
	}
	return append(dst, 1<<6|uint8((n-1)>>8), uint8(n-1))
}

// Registers are the registers of a HyperLogLog, one byte each.
type Registers [registerCount]uint8

// RegistersOf returns the registers of a HyperLogLog, one in each byte. It returns false if text is
// none, or is damaged.
func RegistersOf(text []byte) ([]byte, bool) {
	var r Registers
	ok := HasValidHead(text, len(text)) && r.Merge(text)
	return r[:], ok
}

// Merge raises all registers at least to the values of h. It returns false if h is damaged.
func (r *Registers) Merge(h Sketch) (ok bool) {
	if h.IsDense() {
		for i := range registerCount / 4 {
			four := h[HeadBytes+3*i:]
			word := uint32(four[0]) | uint32(four[1])<<8 | uint32(four[2])<<16
			for j := range 4 {
				r[4*i+j] = max(r[4*i+j], uint8(word>>(6*j)&63))
			}
		}
		return true
	}
	first := 0
	for at := HeadBytes; at < len(h); {
		value, n, size := h.run(at)
		if n == 0 || first+n > len(r) {
			return false
		}
		for i := first; value > 0 && i < first+n; i++ {
			r[i] = max(r[i], value)
		}
		first, at = first+n, at+size
	}
	return first == len(r)
}

// Dense returns a dense HyperLogLog with these registers and the header of another one.
func (r *Registers) Dense(head Sketch) Sketch {
	h := append(make(Sketch, 0, denseBytes), head[:HeadBytes]...)
	h[4] = 0
	for i := 0; i < len(r); i += 4 {
		word := uint32(r[i]) | uint32(r[i+1])<<6 | uint32(r[i+2])<<12 | uint32(r[i+3])<<18
		h = append(h, byte(word), byte(word>>8), byte(word>>16))
	}
	return h
}

// Estimate returns the probable number of different elements. It uses the improved raw
// estimator of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches",
// 2017. The conversions to float64 force the same rounding on all processors.
func (r *Registers) Estimate() int64 {
	var count [64]int // of registers by value
	for _, value := range r {
		count[value]++
	}
	const m = float64(registerCount)
	z := m * tau(1-float64(float64(count[maxValue])/m))
	for value := maxValue - 1; value > 0; value-- {
		z = (z + float64(count[value])) / 2
	}
	z += float64(m * sigma(float64(count[0])/m))
	return int64(math.Round(m * m / (2 * math.Ln2) / z))
}

func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	sum, factor := x, 1.0
	for last := -1.0; sum != last; factor *= 2 {
		x *= x
		last = sum
		sum += float64(x * factor)
	}
	return sum
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	sum, factor := 1-x, 0.5
	for last := -1.0; sum != last; factor /= 2 {
		x = math.Sqrt(x)
		last = sum
		sum -= float64((1 - x) * (1 - x) * factor)
	}
	return sum / 3
}
