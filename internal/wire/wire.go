package wire

import (
	"encoding/binary"

	"redoubt/internal/bigbytes"
)

// AppendSized appends s after its length, a uvarint.
func AppendSized[T []byte | string](dst []byte, s T) []byte {
	return bigbytes.Append(binary.AppendUvarint(dst, uint64(len(s))), s)
}

// Decoder reads untrusted fields one after the other. After the first error it returns only zero
// values, so the caller checks Failed once.
type Decoder struct {
	Rest   []byte // not read yet; empty after an error
	Failed bool
}

// Bytes returns the next n bytes without a copy. Their capacity ends there, so an append to them
// cannot change the next field.
func (d *Decoder) Bytes(n uint64) []byte {
	if n > uint64(len(d.Rest)) {
		*d = Decoder{Failed: true}
		return nil
	}
	b := d.Rest[:n:n]
	d.Rest = d.Rest[n:]
	return b
}

// Sized reads what AppendSized has written.
func (d *Decoder) Sized() []byte {
	if b := d.Rest; len(b) > 0 && b[0] < 0x80 && int(b[0]) < len(b) { // most fields are short
		end := 1 + int(b[0])
		d.Rest = b[end:]
		return b[1:end:end]
	}
	return d.Bytes(d.Uvarint())
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if b := d.Bytes(1); b != nil {
		return b[0]
	}
	return 0
}

// Uvarint reads what binary.AppendUvarint has written.
func (d *Decoder) Uvarint() uint64 {
	if b := d.Rest; len(b) > 0 && b[0] < 0x80 { // most numbers are small
		d.Rest = b[1:]
		return uint64(b[0])
	}
	v, n := binary.Uvarint(d.Rest)
	d.skip(n)
	return v
}

// Varint reads what binary.AppendVarint has written.
func (d *Decoder) Varint() int64 {
	v, n := binary.Varint(d.Rest)
	d.skip(n)
	return v
}

func (d *Decoder) skip(n int) {
	if n <= 0 {
		*d = Decoder{Failed: true}
		return
	}
	d.Rest = d.Rest[n:]
}
