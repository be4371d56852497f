package rdb

import "encoding/binary"

// Redis stores a small collection as one packed string. These functions call visit for each item.
// Numbers are passed in decimal.

const packedEnd = 0xff

// listpack: total length (4 bytes), number of items (2), items, end mark (1). An item is its
// encoding, its content, and the length of both, for reading backwards (backlen.go).
func (r *reader) listpack(b []byte, visit func(item []byte)) {
	in := reader{b: b}
	if head := in.take(6); head == nil || int(binary.LittleEndian.Uint32(head)) != len(b) {
		r.fail("a listpack of %d bytes has an invalid header", len(b))
		return
	}
	for in.err == nil && len(in.b) > 0 && in.b[0] != packedEnd {
		before := len(in.b)
		visit(in.listpackItem())
		in.skipBacklen(before - len(in.b))
	}
	r.backlen |= in.backlen
	r.endOf(&in, "listpack")
}

func (r *reader) endOf(in *reader, what string) {
	if in.err != nil || len(in.b) != 1 || in.b[0] != packedEnd {
		r.fail("a %s is damaged", what)
	}
}

func (r *reader) listpackItem() []byte {
	const thirteenBits = 13
	head := r.byte()
	switch {
	case head < 0x80:
		return r.decimal(int64(head))
	case head < 0xc0:
		return r.take(uint64(head & 0x3f))
	case head < 0xe0:
		n := int64(head&0x1f)<<8 | int64(r.byte())
		return r.decimal(n << (64 - thirteenBits) >> (64 - thirteenBits))
	case head < 0xf0:
		return r.take(uint64(head&0x0f)<<8 | uint64(r.byte()))
	case head == 0xf0:
		return r.take(uint64(uint32(littleEndian(r.take(4)))))
	case head <= 0xf4:
		size := [...]uint64{2, 3, 4, 8}[head-0xf1]
		return r.decimal(littleEndian(r.take(size)))
	}
	r.fail("an item begins with %#x", head)
	return nil
}

// ziplist: total length (4 bytes), offset of the last item (4), number of items (2), items, end
// mark (1). An item is the length of the previous item, its encoding and its content.
func (r *reader) ziplist(b []byte, visit func(item []byte)) {
	in := reader{b: b}
	if head := in.take(10); head == nil || int(binary.LittleEndian.Uint32(head)) != len(b) {
		r.fail("a ziplist of %d bytes has an invalid header", len(b))
		return
	}
	for in.err == nil && len(in.b) > 0 && in.b[0] != packedEnd {
		if in.byte() == 0xfe {
			in.take(4)
		}
		visit(in.ziplistItem())
	}
	r.endOf(&in, "ziplist")
}

func (r *reader) ziplistItem() []byte {
	head := r.byte()
	switch {
	case head < 0x40:
		return r.take(uint64(head))
	case head < 0x80:
		return r.take(uint64(head&0x3f)<<8 | uint64(r.byte()))
	case head == 0x80:
		if b := r.take(4); b != nil {
			return r.take(uint64(binary.BigEndian.Uint32(b)))
		}
		return nil
	case 0xf1 <= head && head <= 0xfd:
		return r.decimal(int64(head&0x0f) - 1)
	}
	size, ok := map[byte]uint64{0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1}[head]
	if !ok {
		r.fail("an item begins with %#x", head)
		return nil
	}
	return r.decimal(littleEndian(r.take(size)))
}

// intset: size of a number (4 bytes), how many numbers (4), the numbers.
func (r *reader) intset(b []byte, visit func(item []byte)) {
	in := reader{b: b}
	size, n := uint64(uint32(littleEndian(in.take(4)))), uint64(uint32(littleEndian(in.take(4))))
	if size != 2 && size != 4 && size != 8 || n*size != uint64(len(in.b)) {
		r.fail("an intset of %d bytes has an invalid header", len(b))
		return
	}
	for range n {
		visit(in.decimal(littleEndian(in.take(size))))
	}
}

// zipmap: number of fields (1 byte), fields, end mark (1). A field is its name and its value, each
// after its length. The length of the value is followed by the number of unused bytes after the
// value.
func (r *reader) zipmap(b []byte, visit func(item []byte)) {
	in := reader{b: b}
	length := func() uint64 {
		n := in.byte()
		if n == 0xfe {
			return uint64(uint32(littleEndian(in.take(4))))
		}
		return uint64(n)
	}
	in.byte()
	for in.err == nil && len(in.b) > 0 && in.b[0] != packedEnd {
		visit(in.take(length()))
		n := length()
		unused := in.byte()
		visit(in.take(n))
		in.take(uint64(unused))
	}
	r.endOf(&in, "zipmap")
}
