package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// reader reads untrusted bytes from the beginning. After an error all results are empty.
type reader struct {
	b      []byte
	spare  uint64 // how many more bytes decompressed strings may take; in a file, each string
	err    error
	window *window // the file that b is a part of; nil = b has all bytes

	meter     Meter  // may be nil
	mostItems int    // of a block of a stream
	digits    []byte // empty; decimal uses its capacity

	limits         Limits // a field of 0 is no limit
	heldGroupBytes int64  // of the current stream

	backlen Backlen // of the current value so far
}

// Meter is called before a Value takes more memory than its payload has. It may panic.
type Meter interface {
	Keep(bytes int)   // for memory that stays until the value is read
	Borrow(bytes int) // for a decompressed string, or a list of its items
}

// SetMeter makes m count.
func (v *Value) SetMeter(m Meter) { v.in.meter = m }

// About the memory of the parts of a stream, in lists that grow.
const itemBytes, consumerBytes, groupBytes = 64, 96, 256

// pendingBytes is that of a Pending, and of its ID in a list of the caller.
const pendingBytes = 56

func (r *reader) count(bytes int) {
	if r.meter != nil {
		r.meter.Keep(bytes)
	}
}

// holdForGroups reports whether n more things fit into the limit for the groups of a stream. If not, the reader fails.
func (r *reader) holdForGroups(n uint64, bytesEach int) bool {
	r.heldGroupBytes += int64(min(n, math.MaxInt32)) * int64(bytesEach)
	if r.limits.GroupBytes > 0 && r.heldGroupBytes > r.limits.GroupBytes {
		r.fail("the groups of a stream, with their pending entries: %w", ErrNoMemory)
	}
	return r.err == nil
}

// name returns a string that stays in memory with the groups of a stream. It does not hold the window of a file.
func (r *reader) name(overheadBytes int) []byte {
	text := r.text()
	if !r.holdForGroups(1, overheadBytes+len(text)) || r.window == nil {
		return text
	}
	return bytes.Clone(text)
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
	r.b = nil
}

var errShort = errors.New("the payload ends too early")

// take returns the next n bytes.
func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.b)) && !r.refill(n) {
		r.b, r.err = nil, cmp.Or(r.err, errShort)
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// length returns a length. If isText is true, an encoded string follows instead, and n is its
// encoding.
func (r *reader) length() (n uint64, isText bool) {
	head := r.byte()
	switch {
	case head < length14Bits:
		return uint64(head), false
	case head < length32Bits:
		return uint64(head&0x3f)<<8 | uint64(r.byte()), false
	case head == length32Bits:
		if b := r.take(4); b != nil {
			return uint64(binary.BigEndian.Uint32(b)), false
		}
	case head == length64Bits:
		if b := r.take(8); b != nil {
			return binary.BigEndian.Uint64(b), false
		}
	case head >= encodedText:
		return uint64(head &^ encodedText), true
	default:
		r.fail("a length begins with %#x", head)
	}
	return 0, false
}

// number returns a length that must not be an encoded string.
func (r *reader) number() uint64 {
	n, isText := r.length()
	if isText {
		r.fail("a string in the place of a number")
	}
	return n
}

// text returns a string. It may share memory with the payload.
func (r *reader) text() []byte {
	n, isEncoded := r.length()
	if isEncoded {
		return r.encodedText(n)
	}
	if !r.mayHold(n) {
		return nil
	}
	return r.take(n)
}

func (r *reader) encodedText(encoding uint64) []byte {
	switch encoding {
	case textInt8:
		return r.decimal(int64(int8(r.byte())))
	case textInt16:
		return r.decimal(littleEndian(r.take(2)))
	case textInt32:
		return r.decimal(littleEndian(r.take(4)))
	case textLZF:
		packed, length := r.number(), r.number()
		return r.unpack(packed, length)
	}
	r.fail("a string has the unknown encoding %d", encoding)
	return nil
}

// chunks calls visit for the parts of a string, see Value.Chunks.
func (r *reader) chunks(chunkBytes int, visit func([]byte)) {
	n, isEncoded := r.length()
	switch {
	case isEncoded && n == textLZF:
		packed, length := r.number(), r.number()
		r.unpackChunks(packed, length, chunkBytes, visit)
	case isEncoded:
		visit(r.encodedText(n))
	default:
		for isFirst := true; (isFirst || n > 0) && r.err == nil; isFirst = false {
			chunk := r.take(min(n, uint64(chunkBytes)))
			n -= uint64(len(chunk))
			visit(chunk)
		}
	}
}

// maxDigits is the length of the longest int64.
const maxDigits = 20

// decimal returns the text of a number. Several share one allocation, and none is overwritten.
func (r *reader) decimal(n int64) []byte {
	const maxSharedBytes = 1 << 10
	if cap(r.digits) < maxDigits {
		r.digits = make([]byte, 0, min(maxDigits+2*len(r.b), maxSharedBytes))
	}
	text := strconv.AppendInt(r.digits, n, 10)
	r.digits = text[len(text):]
	return slices.Clip(text)
}

// parseInt is strconv.ParseInt, which would copy a long item twice. Logs may have numbers with many leading zeros.
func parseInt(text []byte) (n int64, ok bool) {
	if tail := len(text) - maxDigits; tail > 2 {
		if len(bytes.TrimLeft(text[1:tail], "0")) > 0 {
			return 0, false
		}
		text = slices.Concat(text[:2], text[tail:])
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil
}

// littleEndian decodes a signed integer of at most 8 bytes.
func littleEndian(b []byte) int64 {
	n := int64(0)
	for i, digit := range b {
		n |= int64(digit) << (8 * i)
	}
	unused := 64 - 8*len(b)
	return n << unused >> unused
}

// mayHold reports whether a string of a file may be in memory as a whole. If not, the reader fails.
func (r *reader) mayHold(bytes uint64) bool {
	if r.window != nil && bytes > r.spare {
		r.fail("byte %d: a string of %d bytes: %w", r.offset(), bytes, ErrNoMemory)
	}
	return r.err == nil
}
