package topk

import (
	"encoding/binary"
	"iter"
	"math"

	"redoubt/fsm/datatype"
)

const (
	partBytes   = 256
	bucketBytes = 8
	entryBytes  = 16
)

type settings struct {
	k, width, depth int
	decay           float64
}

// fits reports whether an empty sketch fits into one RESTORE. Each setting must be below 2^32.
func (s settings) fits() bool {
	buckets := uint64(s.width) * uint64(s.depth)
	return buckets <= datatype.MaxWholeBytes &&
		buckets*bucketBytes+uint64(s.k)*(rdbEntryBytes+rdbEmptyNameBytes) <= datatype.MaxWholeBytes
}

func (s settings) encode() []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(s.k))
	b = binary.LittleEndian.AppendUint32(b, uint32(s.width))
	b = binary.LittleEndian.AppendUint32(b, uint32(s.depth))
	return binary.LittleEndian.AppendUint64(b, math.Float64bits(s.decay))
}

func (s settings) buckets() table { return table{1, s.width * s.depth, bucketBytes} }
func (s settings) heap() table    { return table{s.buckets().endPart(), s.k, entryBytes} }

func partName(number int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(number)) }

func (s settings) slotName(slot int) []byte { return partName(s.heap().endPart() + slot) }

// sketch is a value with its decoded head.
type sketch struct {
	settings
	generator uint64
	value     datatype.Value
}

func readSketch(v datatype.Value) sketch {
	b, _ := v.Item(partName(0))
	s := settings{
		k:     int(binary.LittleEndian.Uint32(b)),
		width: int(binary.LittleEndian.Uint32(b[4:])),
		depth: int(binary.LittleEndian.Uint32(b[8:])),
		decay: math.Float64frombits(binary.LittleEndian.Uint64(b[12:])),
	}
	return sketch{s, binary.LittleEndian.Uint64(b[20:]), v}
}

func writeHead(e datatype.Edit, s settings, generator uint64) {
	e.SetItem(partName(0), binary.LittleEndian.AppendUint64(s.encode(), generator))
}

// table is an array of records in consecutive parts. So a change copies only a few hundred bytes.
type table struct{ firstPart, records, recordBytes int }

func (t table) bytes() int   { return t.records * t.recordBytes }
func (t table) endPart() int { return t.firstPart + (t.bytes()+partBytes-1)/partBytes }

// fill creates the parts. appendRecord gives the records, in order.
func (t table) fill(e datatype.Edit, appendRecord func(b []byte, i int) []byte) {
	part := make([]byte, 0, partBytes)
	for i := range t.records {
		part = appendRecord(part, i)
		if len(part) == partBytes || i == t.records-1 {
			name, _ := t.locate(i)
			e.SetItem(name, part)
			part = part[:0]
		}
	}
}

func (t table) locate(i int) (name []byte, offset int) {
	at := i * t.recordBytes
	return partName(t.firstPart + at/partBytes), at % partBytes
}

func (t table) get(v datatype.Value, i int) []byte {
	name, offset := t.locate(i)
	part, _ := v.Item(name)
	return part[offset:]
}

func (t table) parts(v datatype.Value) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for number := t.firstPart; number < t.endPart(); number++ {
			part, _ := v.Item(partName(number))
			if !yield(part) {
				return
			}
		}
	}
}

// cursor changes one record after the other. It has a copy of the current part, and reuses that memory.
type cursor struct {
	edit       datatype.Edit
	name, part []byte
	offset     int
}

func (c *cursor) seek(t table, i int) (record []byte) {
	c.name, c.offset = t.locate(i)
	part, _ := c.edit.Item(c.name)
	c.part = append(c.part[:0], part...)
	return c.part[c.offset:]
}

func (c *cursor) replace(record []byte) {
	copy(c.part[c.offset:], record)
	c.edit.SetItem(c.name, c.part)
}

type bucket struct{ fingerprint, count uint32 }

func decodeBucket(b []byte) bucket {
	return bucket{binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])}
}

func (b bucket) appendTo(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(dst, uint64(b.fingerprint)|uint64(b.count)<<32)
}

// entry is an element of the heap.
type entry struct {
	bucket
	slot int
}

func decodeEntry(b []byte) entry {
	return entry{decodeBucket(b), int(binary.LittleEndian.Uint64(b[bucketBytes:]))}
}

func (e entry) appendTo(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(e.bucket.appendTo(dst), uint64(e.slot))
}

func (s *sketch) bucketAt(i int) bucket { return decodeBucket(s.buckets().get(s.value, i)) }
func (s *sketch) entryAt(i int) entry   { return decodeEntry(s.heap().get(s.value, i)) }

// entries returns the heap with the positions.
func (s *sketch) entries() iter.Seq2[int, entry] {
	return func(yield func(int, entry) bool) {
		i := 0
		for part := range s.heap().parts(s.value) {
			for ; len(part) > 0; part = part[entryBytes:] {
				if !yield(i, decodeEntry(part)) {
					return
				}
				i++
			}
		}
	}
}

func (s *sketch) nameOf(e entry) []byte {
	name, _ := s.value.Item(s.slotName(e.slot))
	return name
}
