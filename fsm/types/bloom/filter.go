package bloom

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
	"redoubt/fsm/script/number"
)

// The options of a filter. RDB files have these numbers. New filters always have exactSize and wideHashes.
const (
	exactSize  = 1 // otherwise the bits of a layer are a power of two
	sizeInBits = 2 // no command of RedisBloom sets it, and no filter here has it
	wideHashes = 4 // otherwise hashes have 32 bits
	nonScaling = 8
)

const (
	headBytes  = 20
	layerBytes = 53
	// layerItemsAt is the offset of layer.items in its encoding.
	layerItemsAt = 16

	// The error rate halves with each layer, and the least one is 2^-1074. So no filter has more layers or hashes.
	maxLayers, maxHashes = 1100, 1100
)

// head describes a filter, without its bits.
type head struct {
	items              uint64
	options, expansion uint32
	layers             []layer
}

// layer is a Bloom filter of fixed size.
type layer struct {
	at, bytes              int // of its bits in the value
	items, capacity        uint64
	errorRate, bitsPerItem float64
	hashes                 uint32
	exponent               uint8 // if it is not 0, only the first 2^exponent bits are used
}

// newLayer returns a layer with the size that RedisBloom chooses. ok is false if that is above datatype.MaxBytes.
func newLayer(capacity uint64, errorRate float64, options uint32) (l layer, ok bool) {
	const ln2, ln2Squared = 0.693147180559945, 0.480453013918201 // rounded as in RedisBloom
	l = layer{capacity: capacity, errorRate: errorRate, bitsPerItem: -number.Log(errorRate) / ln2Squared}
	neededBits := float64(float64(capacity) * l.bitsPerItem)
	if capacity == 0 || !(neededBits < 8*datatype.MaxBytes) {
		return l, false
	}
	bits := max(uint64(neededBits), 1)
	if options&exactSize == 0 {
		_, exponent := math.Frexp(max(neededBits, 1))
		l.exponent, bits = uint8(exponent), 1<<exponent
		l.capacity += uint64(math.Trunc(float64(bits)-neededBits) / l.bitsPerItem)
	}
	l.bytes = int((bits + 63) / 64 * 8)
	l.hashes = uint32(math.Ceil(ln2 * l.bitsPerItem))
	return l, true
}

// withLayer returns the head with one more layer. ok is false if the filter would be too large.
func (h head) withLayer(capacity uint64, errorRate float64) (_ head, ok bool) {
	l, ok := newLayer(capacity, errorRate, h.options)
	l.at = h.bitsEnd()
	h.layers = append(h.layers, l)
	return h, ok && h.isValid()
}

// bitsEnd returns the offset at which the bits end.
func (h *head) bitsEnd() int {
	if len(h.layers) == 0 {
		return 0
	}
	return h.newest().at + h.newest().bytes
}

func (h *head) newest() *layer { return &h.layers[len(h.layers)-1] }

func (h *head) valueBytes() int { return h.bitsEnd() + len(h.layers)*layerBytes + headBytes }

// isValid reports whether the commands can work with a head from outside.
func (h *head) isValid() bool {
	for _, l := range h.layers {
		isSized := l.bytes > 0 && l.bytes <= datatype.MaxBytes && l.exponent < 64 && 1<<l.exponent <= uint64(8*l.bytes)
		hasRate := l.errorRate > 0 && l.errorRate < 1 && l.bitsPerItem >= 0
		if !isSized || !hasRate || l.hashes == 0 || l.hashes > maxHashes {
			return false
		}
	}
	return len(h.layers) > 0 && len(h.layers) <= maxLayers && h.valueBytes() <= datatype.MaxBytes &&
		h.options&^(exactSize|wideHashes|nonScaling) == 0
}

func (h *head) appendHead(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, h.items)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(h.layers)))
	b = binary.LittleEndian.AppendUint32(b, h.options)
	return binary.LittleEndian.AppendUint32(b, h.expansion)
}

func (h *head) appendLayers(b []byte) []byte {
	for _, l := range h.layers {
		b = binary.LittleEndian.AppendUint64(b, uint64(l.bytes))
		b = binary.LittleEndian.AppendUint64(b, 8*uint64(l.bytes))
		b = binary.LittleEndian.AppendUint64(b, l.items)
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(l.errorRate))
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(l.bitsPerItem))
		b = binary.LittleEndian.AppendUint32(b, l.hashes)
		b = binary.LittleEndian.AppendUint64(b, l.capacity)
		b = append(b, l.exponent)
	}
	return b
}

func decodeHead(encodedHead, encodedLayers []byte) head {
	h := head{
		items:     binary.LittleEndian.Uint64(encodedHead),
		options:   binary.LittleEndian.Uint32(encodedHead[12:]),
		expansion: binary.LittleEndian.Uint32(encodedHead[16:]),
		layers:    make([]layer, 0, len(encodedLayers)/layerBytes),
	}
	for b := encodedLayers; len(b) > 0; b = b[layerBytes:] {
		h.layers = append(h.layers, layer{
			at:          h.bitsEnd(),
			bytes:       int(binary.LittleEndian.Uint64(b)),
			items:       binary.LittleEndian.Uint64(b[layerItemsAt:]),
			errorRate:   math.Float64frombits(binary.LittleEndian.Uint64(b[24:])),
			bitsPerItem: math.Float64frombits(binary.LittleEndian.Uint64(b[32:])),
			hashes:      binary.LittleEndian.Uint32(b[40:]),
			capacity:    binary.LittleEndian.Uint64(b[44:]),
			exponent:    b[52],
		})
	}
	return h
}

// readHead returns the head of a value. That of a missing key has no layers.
func readHead(v datatype.Value) head {
	if !v.Exists() {
		return head{}
	}
	bytes := int(v.Uint(v.Len()-headBytes+8, 4)) * layerBytes
	b := v.Bytes(v.Len()-headBytes-bytes, v.Len())
	return decodeHead(b[bytes:], b[:bytes])
}

// write stores the head after the bits. New bits are zero.
func (h *head) write(e datatype.Edit) {
	e.Resize(h.valueBytes())
	e.Write(h.bitsEnd(), h.appendHead(h.appendLayers(nil)))
}

// writeCounts is write after only the counts of the items have changed.
func (h *head) writeCounts(e datatype.Edit) {
	headAt := e.Len() - headBytes
	e.SetUint(headAt-layerBytes+layerItemsAt, 8, h.newest().items)
	e.SetUint(headAt, 8, h.items)
}

// hash gives the bits of an item: first, first + step, and so on (Kirsch and Mitzenmacher, 2006).
type hash struct{ first, step uint64 }

func (h *head) hashOf(item []byte) hash {
	if h.options&wideHashes == 0 {
		first := murmur.Sum32(item, 0x9747b28c)
		return hash{uint64(first), uint64(murmur.Sum32(item, first))}
	}
	first := murmur.Sum64(item, 0xc6a4a7935bd1e995)
	return hash{first, murmur.Sum64(item, first)}
}

// bit returns where bit i of an item is.
func (l *layer) bit(h hash, i uint32) (at int, mask uint64) {
	bits := 8 * uint64(l.bytes)
	if l.exponent > 0 {
		bits = 1 << l.exponent
	}
	position := (h.first + uint64(i)*h.step) % bits
	return l.at + int(position/8), 1 << (position % 8)
}

func (l *layer) has(v datatype.Value, h hash) bool {
	for i := range l.hashes {
		if at, mask := l.bit(h, i); v.Uint(at, 1)&mask == 0 {
			return false
		}
	}
	return true
}

// has begins with the newest layer, because that is the largest.
func (h *head) has(v datatype.Value, item hash) bool {
	for i := len(h.layers) - 1; i >= 0; i-- {
		if h.layers[i].has(v, item) {
			return true
		}
	}
	return false
}

// addResult says what has happened to an item.
type addResult uint8

const (
	wasPresent addResult = iota
	wasAdded
	isFull
	cannotGrow
)

// add sets the bits of an item. The caller must call writeCounts after wasAdded.
func (h *head) add(e datatype.Edit, item []byte) addResult {
	hash := h.hashOf(item)
	if h.has(e, hash) {
		return wasPresent
	}
	if l := h.newest(); l.items >= l.capacity {
		if h.options&nonScaling != 0 {
			return isFull
		}
		if !h.grow(e) {
			return cannotGrow
		}
	}
	l := h.newest()
	for i := range l.hashes {
		at, mask := l.bit(hash, i)
		if b := e.Uint(at, 1); b&mask == 0 {
			e.SetUint(at, 1, b|mask)
		}
	}
	l.items++
	h.items++
	return wasAdded
}

func (h *head) grow(e datatype.Edit) (ok bool) {
	capacity := min(h.newest().capacity, math.MaxUint32) * uint64(h.expansion)
	grown, ok := h.withLayer(capacity, h.newest().errorRate/2)
	if ok {
		e.Resize(h.bitsEnd()) // the old head is where the new bits will be
		*h = grown
		h.write(e)
	}
	return ok
}
