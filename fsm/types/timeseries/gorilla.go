package timeseries

import (
	"math"
	"math/bits"

	"redoubt/fsm/rdb"
)

// The compressed chunks of the module, which only the RDB form has. They follow "Gorilla: A Fast, Scalable, In-Memory
// Time Series Database", section 4.1. The first sample is in the fields of the chunk. Bits begin at the low end of each
// byte. Each other sample has:
//
//	0 to 6 ones, and a zero unless they are six; then the change of the interval, with the bits of intervalBits
//	0                  the same value
//	1 0 bits           the XOR with the value before, in the window of the last one
//	1 1 5 + 6 bits     a new window: its leading zeros, and its width less 1; then the XOR
var intervalBits = [...]int{0, 5, 8, 11, 15, 32, 64}

// gorilla is a chunk while it is written or read.
type gorilla struct {
	data              []byte
	at                int // in bits
	last              sample
	intervalMs        int64
	leading, trailing int // the zeros around the window
}

func newGorilla(data []byte, first sample) *gorilla {
	return &gorilla{data: data, last: first, leading: 32, trailing: 32}
}

func (g *gorilla) write(n uint64, width int) {
	for width > 0 {
		if g.at%8 == 0 {
			g.data = append(g.data, 0)
		}
		taken := min(width, 8-g.at%8)
		g.data[g.at/8] |= byte(n&(1<<taken-1)) << (g.at % 8)
		n, width, g.at = n>>taken, width-taken, g.at+taken
	}
}

func (g *gorilla) read(r *rdb.ModuleReader, width int) (n uint64) {
	r.Require(g.at+width <= 8*len(g.data))
	for done := 0; done < width; {
		taken := min(width-done, 8-g.at%8)
		n |= uint64(g.data[g.at/8]>>(g.at%8)) & (1<<taken - 1) << done
		done, g.at = done+taken, g.at+taken
	}
	return n
}

// signed extends the sign of a number with so many bits.
func signed(n int64, width int) int64 { return n << (64 - width) >> (64 - width) }

func (g *gorilla) append(x sample) {
	change, ones := x.ms-g.last.ms-g.intervalMs, 0
	for signed(change, intervalBits[ones]) != change {
		ones++
	}
	g.write(1<<ones-1, min(ones+1, len(intervalBits)-1))
	g.write(uint64(change), intervalBits[ones])
	xor := math.Float64bits(x.value) ^ math.Float64bits(g.last.value)
	g.intervalMs, g.last = x.ms-g.last.ms, x
	if xor == 0 {
		g.write(0, 1)
		return
	}
	leading, trailing := min(bits.LeadingZeros64(xor), 31), bits.TrailingZeros64(xor)
	if leading >= g.leading && trailing >= g.trailing && leading+trailing < g.leading+g.trailing+5+6 {
		g.write(0b01, 2)
	} else {
		g.leading, g.trailing = leading, trailing
		g.write(0b11|uint64(leading)<<2|uint64(63-leading-trailing)<<7, 2+5+6)
	}
	g.write(xor>>g.trailing, 64-g.leading-g.trailing)
}

func (g *gorilla) next(r *rdb.ModuleReader) sample {
	ones := 0
	for ones < len(intervalBits)-1 && g.read(r, 1) == 1 {
		ones++
	}
	g.intervalMs += signed(int64(g.read(r, intervalBits[ones])), intervalBits[ones])
	g.last.ms += g.intervalMs
	if g.read(r, 1) == 1 {
		if g.read(r, 1) == 1 {
			g.leading = int(g.read(r, 5))
			g.trailing = 63 - g.leading - int(g.read(r, 6))
			r.Require(g.trailing >= 0)
		}
		xor := g.read(r, 64-g.leading-g.trailing) << g.trailing
		g.last.value = math.Float64frombits(math.Float64bits(g.last.value) ^ xor)
	}
	return g.last
}

// saveCompressed writes a chunk. The module reads its data in words of 8 bytes, and refuses empty data.
func saveCompressed(w *rdb.ModuleWriter, samples []sample) {
	var first sample
	if len(samples) > 0 {
		first = samples[0]
	}
	g := newGorilla(nil, first)
	for _, x := range samples[min(1, len(samples)):] {
		g.append(x)
	}
	data := append(g.data, make([]byte, 8-len(g.data)%8)...)
	for _, n := range [...]uint64{
		uint64(len(data)), uint64(len(samples)), uint64(g.at), math.Float64bits(first.value), uint64(first.ms),
		uint64(g.last.ms), uint64(g.intervalMs), math.Float64bits(g.last.value), uint64(g.leading), uint64(g.trailing),
	} {
		w.Unsigned(n)
	}
	w.Text(data)
}

func loadCompressed(r *rdb.ModuleReader, visit func(sample)) {
	var fields [10]uint64
	for i := range fields {
		fields[i] = r.Unsigned()
	}
	count, first := fields[1], sample{int64(fields[4]), math.Float64frombits(fields[3])}
	g := newGorilla(r.Text(), first)
	for i := range count {
		if i > 0 {
			g.next(r)
		}
		visit(g.last)
	}
}
