package keyspace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
)

// The dense form of a small collection (dense.go) begins with the number of items: 7 bits in each of two bytes, the
// low ones first. Bit 7 is set in both bytes, so no packed collection begins like this. The items follow, in their
// order. Each has one or two fields:
//
//	list        element
//	set         member
//	hash        name, value
//	sorted set  score, member
//
// A field begins with an unsigned varint. An odd one, 2n+1, is the number n. After an even one, 2n, come n bytes.
// A score that is no such number has the 8 bytes of AppendScore, and then the value of its item.
//
// Invariant: each text has only one encoding. So a search compares encoded fields.
const denseHeadBytes = 2

func isDense(b []byte) bool { return len(b) >= denseHeadBytes && b[0]&b[1] >= 0x80 }

func denseCount(b []byte) int { return int(b[0]&0x7f) | int(b[1]&0x7f)<<7 }

func setDenseCount(b []byte, n int) { b[0], b[1] = byte(n)|0x80, byte(n>>7)|0x80 }

func (k Kind) fieldsPerItem() int {
	if k == Hash || k == SortedSet {
		return 2
	}
	return 1
}

// appendItem appends the fields of an item. Its value must be in r.Short.
func (k Kind) appendItem(dst []byte, r *Record) []byte {
	switch k {
	case List:
		return appendField(dst, r.Short)
	case Set:
		return appendField(dst, r.Key)
	case Hash:
		return appendField(appendField(dst, r.Key), r.Short)
	default:
		return appendField(appendScoreField(dst, r), r.Key[scoreBytes:])
	}
}

func appendField(dst, text []byte) []byte {
	if n, ok := parseNatural(text); ok {
		return binary.AppendUvarint(dst, 2*n+1)
	}
	return append(binary.AppendUvarint(dst, 2*uint64(len(text))), text...)
}

func appendScoreField(dst []byte, r *Record) []byte {
	score, _ := ScoreOf(r)
	if !math.Signbit(score) && score < 1<<63 && score == math.Trunc(score) {
		return binary.AppendUvarint(dst, 2*uint64(score)+1)
	}
	dst = append(dst, byte(2*(scoreBytes+len(r.Short))))
	return append(append(dst, r.Key[:scoreBytes]...), r.Short...)
}

// parseNatural accepts the numbers from 0 to math.MaxInt64, without a sign and without leading zeros.
func parseNatural(text []byte) (n uint64, ok bool) {
	const maxDigits = 19
	if len(text) == 0 || len(text) > maxDigits || text[0] == '0' && len(text) > 1 {
		return 0, false
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + uint64(c-'0')
	}
	return n, n <= math.MaxInt64
}

// fieldEnd returns the offset after the field at an offset.
func fieldEnd(b []byte, at int) int {
	if b[at]&1 == 0 {
		head, text := uvarint(b, at)
		return text + head/2
	}
	for b[at] >= 0x80 {
		at++
	}
	return at + 1
}

// skipFields returns the offset that is n fields after an offset.
func skipFields(b []byte, at, n int) int {
	for range n {
		at = fieldEnd(b, at)
	}
	return at
}

// searchNumbers returns the offsets from ≤ i < to of n among fields that are ascending numbers. If n is missing, both
// are the offset at which it belongs.
func searchNumbers(b []byte, n uint64) (from, to int) {
	low, high := denseHeadBytes, len(b)
	for low < high {
		at := (low + high) / 2
		for at > low && b[at-1] >= 0x80 { // only the last byte of a number is lower
			at--
		}
		switch _, number, next := readField(b, at); {
		case number < n:
			low = next
		case number > n:
			high = at
		default:
			return at, next
		}
	}
	return low, low
}

// readField returns the text of the field at an offset, or else its number.
func readField(b []byte, at int) (text []byte, number uint64, next int) {
	if b[at]&1 == 0 {
		head, start := uvarint(b, at)
		next = start + head/2
		return b[start:next:next], 0, next
	}
	head, size := binary.Uvarint(b[at:])
	return nil, head / 2, at + size
}

// denseReader decodes items.
type denseReader struct {
	kind Kind
	b    []byte
	at   int // the offset of the next field
	// texts has the digits of numbers and the keys of a sorted set. It only grows, so earlier items stay valid.
	texts []byte
}

// read reads the next item into r.
func (d *denseReader) read(r *Record) {
	*r = Record{Kind: String}
	switch d.kind {
	case List:
		r.Short = d.text()
	case Set:
		r.Key = d.text()
	case Hash:
		r.Key = d.text()
		r.Short = d.text()
	default:
		r.Key, r.Short = d.scoredItem()
	}
}

func (d *denseReader) text() []byte {
	text, number, next := readField(d.b, d.at)
	d.at = next
	if text != nil {
		return text
	}
	start := len(d.texts)
	d.texts = strconv.AppendUint(d.texts, number, 10)
	return d.texts[start:len(d.texts):len(d.texts)]
}

func (d *denseReader) scoredItem() (key, value []byte) {
	start := len(d.texts)
	score, number, next := readField(d.b, d.at)
	if score == nil {
		d.texts = AppendScore(d.texts, float64(number))
	} else {
		d.texts, value = append(d.texts, score[:scoreBytes]...), score[scoreBytes:]
	}
	member, number, next := readField(d.b, next)
	if member == nil {
		d.texts = strconv.AppendUint(d.texts, number, 10)
	}
	d.texts, d.at = append(d.texts, member...), next
	return d.texts[start:len(d.texts):len(d.texts)], value
}

var errDense = errors.New("is not the dense form of a collection")

// dense checks a dense collection. b is untrusted input.
func (c *checker) dense(b []byte) error {
	kind, count := c.of.kind, denseCount(b)
	if !kind.hasDenseFields(b) {
		return errDense
	}
	it := Items{form: c.of, space: c.space}
	d := denseReader{kind: kind, b: b, at: denseHeadBytes}
	var r Record
	var encoded []byte
	for range count {
		start := d.at
		d.read(&r)
		encoded = kind.appendItem(encoded[:0], &r)
		place := it.place(r.Key)
		if !bytes.Equal(encoded, b[start:d.at]) || c.begun && !c.follows(place, r.Key) {
			return errDense
		}
		c.begun, c.place, c.key = true, place, r.Key
	}
	return nil
}

// hasDenseFields reports whether b, which begins like a dense collection, has the fields for its number of items.
func (k Kind) hasDenseFields(b []byte) bool {
	count := denseCount(b)
	return count > 0 && count <= k.maxDenseItems() && k.hasFields(b[denseHeadBytes:], count*k.fieldsPerItem())
}

// hasFields reports whether b is exactly n fields that a denseReader can read.
func (k Kind) hasFields(b []byte, n int) bool {
	for i := range n {
		head, size := binary.Uvarint(b)
		if size <= 0 {
			return false
		}
		b = b[size:]
		if head&1 == 1 {
			continue
		}
		length, isScore := head/2, k == SortedSet && i%2 == 0
		if size > 2 || length > uint64(len(b)) || isScore && length != scoreBytes && length != scoreBytes+1 {
			return false
		}
		b = b[length:]
	}
	return len(b) == 0
}
