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
		dense := h.newDense()
		if !dense.Merge(h) {
			return h, false, false
		}
		return dense.Raise(index, value, maxSparse)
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

// newDense returns a dense Sketch with empty registers, and otherwise the header of h.
func (h Sketch) newDense() Sketch {
	dense := make(Sketch, denseBytes)
	copy(dense, h[:HeadBytes])
	dense[4] = 0
	return dense
}

// eachRun calls visit for the runs of a sparse Sketch that are not zero. It returns false if h is damaged.
func (h Sketch) eachRun(visit func(first, n int, value uint8)) (ok bool) {
	first := 0
	for at := HeadBytes; at < len(h); {
		value, n, size := h.run(at)
		if n == 0 || first+n > registerCount {
			return false
		}
		if value > 0 {
			visit(first, n, value)
		}
		first, at = first+n, at+size
	}
	return first == registerCount
}

// eightAt returns the eight dense registers of two groups. It loads the word that ends with them, because the last
// group has nothing after it.
func (h Sketch) eightAt(at int) uint64 { return binary.LittleEndian.Uint64(h[at-2:at+6]) >> 16 }

// registers returns the dense registers that are not zero, with their indexes.
func (h Sketch) registers(yield func(index int, value uint8) bool) {
	for first := 0; first < registerCount; first += 8 {
		for i, eight := first, h.eightAt(groupAt(first)); eight != 0; i, eight = i+1, eight>>6 {
			if eight&63 != 0 && !yield(i, uint8(eight&63)) {
				return
			}
		}
	}
}

// RegistersOf returns the registers of a HyperLogLog, one in each byte. It returns false if text is
// none, or is damaged.
func RegistersOf(text []byte) ([]byte, bool) {
	dense, all := New().newDense(), make([]byte, registerCount)
	ok := HasValidHead(text, len(text)) && dense.Merge(text)
	for i, value := range dense.registers {
		all[i] = value
	}
	return all, ok
}

// Merge raises the registers of a dense Sketch at least to those of another one. It returns false if that is damaged.
func (h Sketch) Merge(other Sketch) (ok bool) {
	if !other.IsDense() {
		return other.eachRun(func(first, n int, value uint8) {
			for i := first; i < first+n; i++ {
				raiseInGroup(h[groupAt(i):], i, value)
			}
		})
	}
	for at := denseBytes - 2*groupBytes; at >= HeadBytes; at -= 2 * groupBytes { // no load waits for the last store
		a, b := h.eightAt(at), other.eightAt(at)
		eight := maxOfEven(a, b) | maxOfEven(a>>6, b>>6)<<6
		binary.LittleEndian.PutUint32(h[at:], uint32(eight))
		binary.LittleEndian.PutUint16(h[at+4:], uint16(eight>>32))
	}
	return true
}

// maxOfEven returns the maximum of every second register. The gaps between them take the borrow of the comparison.
func maxOfEven(a, b uint64) uint64 {
	const even, gaps = 0x03f_03f_03f_03f, 0x040_040_040_040
	a, b = a&even, b&even
	isA := ((a | gaps) - b) & gaps
	return b ^ (a^b)&(isA-isA>>6)
}

// countByValue returns how many registers have each value. It returns false if h is damaged.
func (h Sketch) countByValue() (count [64]int, ok bool) {
	// Most registers have one of a few values. With one table, each increment would wait for the one before it.
	var tables [4][64]int32
	if h.IsDense() {
		for at := HeadBytes; at < denseBytes; at += 2 * groupBytes {
			for rest := h.eightAt(at); rest != 0; rest >>= 24 {
				tables[0][rest&63]++
				tables[1][rest>>6&63]++
				tables[2][rest>>12&63]++
				tables[3][rest>>18&63]++
			}
		}
	} else if !h.eachRun(func(_, n int, value uint8) { tables[0][value] += int32(n) }) {
		return count, false
	}
	count[0] = registerCount // both loops skip zeros
	for value := 1; value < len(count); value++ {
		count[value] = int(tables[0][value] + tables[1][value] + tables[2][value] + tables[3][value])
		count[0] -= count[value]
	}
	return count, true
}

// Estimate returns the probable number of different elements, or false if h is damaged. It uses the improved raw
// estimator of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches",
// 2017. The conversions to float64 force the same rounding on all processors.
func (h Sketch) Estimate() (n int64, ok bool) {
	count, ok := h.countByValue()
	const m = float64(registerCount)
	z := m * tau(1-float64(float64(count[maxValue])/m))
	for value := maxValue - 1; value > 0; value-- {
		z = (z + float64(count[value])) / 2
	}
	z += float64(m * sigma(float64(count[0])/m))
	return int64(math.Round(m * m / (2 * math.Ln2) / z)), ok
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
