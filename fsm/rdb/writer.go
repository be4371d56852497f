package rdb

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/internal/bigbytes"
)

// Writer writes a payload. Begin with the method for the type, add exactly the announced number of
// items, and end with Payload.
type Writer struct {
	b        []byte
	version  uint16 // minimum version of the format
	earliest int64  // earliest expiry of the fields of a hash
	key      []byte // in a file: key of the next value
	file     *output
	dialect  Dialect
	backlen  Backlen // 0: the short form

	streamForm  byte // of the current stream
	dropsActive bool // Consumer.ActiveMs is not written, so that Redis 7.0 can read streams

	omitsLinks bool
}

// UseBacklen chooses the form of what is written from now on.
func (w *Writer) UseBacklen(form Backlen) { w.backlen = form }

// Grow reserves memory for n more bytes.
func (w *Writer) Grow(n int) { w.b = bigbytes.Grow(w.b, n) }

// String writes a string value of n bytes, which come in pieces.
func (w *Writer) String(n int, pieces iter.Seq[[]byte]) {
	w.form(formString)
	w.number(uint64(n))
	for piece := range pieces {
		w.append(piece)
	}
}

// Collection begins a list, set, sorted set or hash with n items. An item is one Text; for a hash,
// two Texts; for a sorted set, a Text and a Score.
func (w *Writer) Collection(kind keyspace.Kind, n int) {
	forms := map[keyspace.Kind]byte{
		keyspace.List: formList, keyspace.Set: formSet,
		keyspace.SortedSet: formSortedSet2, keyspace.Hash: formHash,
	}
	w.form(forms[kind])
	w.number(uint64(n))
}

// ExpiringHash begins a hash with n fields, some of which expire. earliestMs is the first expiry.
// The caller writes each field with ExpiringField.
func (w *Writer) ExpiringHash(n int, earliestMs int64) {
	w.version, w.earliest = newestVersion, earliestMs
	if w.dialect.IsValkey() {
		w.form(formHashValkey)
	} else {
		w.form(formHashExpiring)
		w.uint64(uint64(earliestMs))
	}
	w.number(uint64(n))
}

// ExpiringField writes a field that expires at a Unix time in ms; 0 means never.
func (w *Writer) ExpiringField(name, value []byte, atMs int64) {
	w.ExpiringRecord(&keyspace.Record{Key: name, Short: value}, atMs)
}

// ExpiringRecord is ExpiringField for the key and the string of a record.
func (w *Writer) ExpiringRecord(field *keyspace.Record, atMs int64) {
	if w.dialect.IsValkey() {
		w.Text(field.Key)
		w.Value(field)
		w.uint64(uint64(cmp.Or(atMs, -1)))
		return
	}
	if atMs > 0 {
		atMs += 1 - w.earliest
	}
	w.number(uint64(atMs))
	w.Text(field.Key)
	w.Value(field)
}

// Value is Text for the string of a record. It makes no copy of a long one.
func (w *Writer) Value(r *keyspace.Record) {
	if r.Long == nil {
		w.Text(r.Short)
		return
	}
	w.number(uint64(r.Len()))
	for piece := range r.Chunks(0, r.Len()) {
		w.append(piece)
	}
}

// Text writes a string.
func (w *Writer) Text(text []byte) {
	w.number(uint64(len(text)))
	w.append(text)
}

// Score writes the score of a member.
func (w *Writer) Score(score float64) { w.uint64(math.Float64bits(score)) }

// Len returns the current length of the payload; for a file, the number of bytes not yet passed to
// send.
func (w *Writer) Len() int { return len(w.b) }

// Payload ends the payload and returns it.
func (w *Writer) Payload() []byte {
	w.append(binary.LittleEndian.AppendUint16(nil, max(w.version, writtenVersion)))
	w.uint64(checksum(w.b))
	return w.b
}

// form writes the type of a value. In a file the key follows it.
func (w *Writer) form(form byte) {
	w.byte(form)
	if w.file != nil {
		w.Text(w.key)
	}
}

func (w *Writer) append(b []byte) {
	if w.file != nil {
		b = w.fill(b)
	}
	w.b = bigbytes.Append(w.b, b)
}
func (w *Writer) byte(b byte)     { w.append([]byte{b}) }
func (w *Writer) uint64(n uint64) { w.append(binary.LittleEndian.AppendUint64(nil, n)) }

func (w *Writer) number(n uint64) {
	switch {
	case n < length14Bits:
		w.byte(byte(n))
	case n < 1<<14:
		w.append([]byte{length14Bits | byte(n>>8), byte(n)})
	case n <= math.MaxUint32:
		w.append(binary.BigEndian.AppendUint32([]byte{length32Bits}, uint32(n)))
	default:
		w.append(binary.BigEndian.AppendUint64([]byte{length64Bits}, n))
	}
}
