package timeseries

import (
	"encoding/binary"
	"iter"
	"math"

	"redoubt/internal/wire"
)

// sample is a value at a time. The time is not negative.
type sample struct {
	ms    int64
	value float64
}

const sampleBytes = 16

// A chunk has its samples one after the other. Each begins with an unsigned varint, the tag:
//
//	bit 0   the interval differs from the one before; the difference follows as a signed varint
//	bit 1   0: the other bits are the change of the mantissa, in zigzag form
//	        1: they are a new number of decimals, and the mantissa follows; or they are rawValue or sameValue
//
// Most measured values have few decimals. Their mantissas differ little, while the bits of their doubles, which
// Gorilla's compression compares, differ nearly everywhere.
const (
	hasNewInterval = 1
	isSpecial      = 2

	rawValue  = 30 // 8 bytes follow
	sameValue = 31

	maxDecimals     = 9
	maxEncodedBytes = 2*binary.MaxVarintLen64 + 1

	// chunkBytes is the length at which the head closes its chunk. Each TS.ADD writes the head to the log, so it is
	// short. An older chunk can grow to twice this length before it is split.
	chunkBytes = 200
)

// coder is the state after a sample. A chunk begins with the zero value.
type coder struct {
	last       sample
	count      int
	intervalMs int64
	decimals   uint64
	mantissa   int64
}

func powerOfTen(decimals uint64) float64 {
	return [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}[decimals]
}

// mantissaOf reports whether so many decimals give exactly the bits of a value.
func mantissaOf(value float64, decimals uint64) (_ int64, isExact bool) {
	scaled := value * powerOfTen(decimals)
	if !(math.Abs(scaled) < 1<<53) {
		return 0, false
	}
	mantissa := int64(math.RoundToEven(scaled))
	return mantissa, isSame(float64(mantissa)/powerOfTen(decimals), value)
}

func isSame(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }

// nan is the only NaN that is stored. It has the bits that the module uses.
func nan() float64 { return math.Float64frombits(0x7ff8 << 48) }

// append adds a sample, which must be later than the last one, to a chunk.
func (c *coder) append(chunk []byte, s sample) []byte {
	if math.IsNaN(s.value) {
		s.value = nan()
	}
	change := s.ms - c.last.ms - c.intervalMs
	tag := c.tagOf(s.value)
	if change == 0 {
		chunk = binary.AppendUvarint(chunk, tag)
	} else {
		chunk = binary.AppendVarint(binary.AppendUvarint(chunk, tag|hasNewInterval), change)
	}
	switch {
	case tag&isSpecial == 0 || tag>>2 == sameValue:
	case tag>>2 == rawValue:
		chunk = appendFloat(chunk, s.value)
	default:
		chunk = binary.AppendVarint(chunk, c.mantissa)
	}
	c.pass(s)
	return chunk
}

// tagOf also updates the mantissa and the decimals.
func (c *coder) tagOf(value float64) uint64 {
	if mantissa, isExact := mantissaOf(value, c.decimals); isExact {
		change := mantissa - c.mantissa
		c.mantissa = mantissa
		return uint64(change<<1^change>>63) << 2
	}
	if isSame(value, c.last.value) {
		return sameValue<<2 | isSpecial
	}
	for decimals := range uint64(maxDecimals + 1) {
		if mantissa, isExact := mantissaOf(value, decimals); isExact {
			c.decimals, c.mantissa = decimals, mantissa
			return decimals<<2 | isSpecial
		}
	}
	return rawValue<<2 | isSpecial
}

func (c *coder) pass(s sample) {
	if c.count > 0 {
		c.intervalMs = s.ms - c.last.ms
	}
	c.last = s
	c.count++
}

// decode returns the samples of a chunk.
func decode(chunk []byte) iter.Seq[sample] {
	return func(yield func(sample) bool) {
		var c coder
		for in := (wire.Decoder{Rest: chunk}); len(in.Rest) > 0; {
			tag, s := in.Uvarint(), sample{c.last.ms + c.intervalMs, c.last.value}
			if tag&hasNewInterval != 0 {
				s.ms += in.Varint()
			}
			switch rest := tag >> 2; {
			case tag&isSpecial == 0:
				c.mantissa += int64(rest>>1) ^ -int64(rest&1)
				s.value = float64(c.mantissa) / powerOfTen(c.decimals)
			case rest == rawValue:
				s.value = readFloat(&in)
			case rest != sameValue:
				c.decimals, c.mantissa = rest, in.Varint()
				s.value = float64(c.mantissa) / powerOfTen(c.decimals)
			}
			c.pass(s)
			if !yield(s) {
				return
			}
		}
	}
}

func encode(samples []sample) (chunk []byte) {
	var c coder
	for _, s := range samples {
		chunk = c.append(chunk, s)
	}
	return chunk
}

func appendFloat(dst []byte, f float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f))
}

func readFloat(in *wire.Decoder) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(in.Bytes(8)))
}
