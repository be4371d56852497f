package cuckoo

import (
	"encoding/binary"
	"math"
	"math/bits"

	"redoubt/fsm/datatype"
)

const (
	headBytes = 38

	maxTables     = math.MaxUint16
	maxBucketSize = math.MaxUint8
	maxMaxKicks   = math.MaxUint16
	maxExpansion  = 1 << 15
)

// head describes a filter, without its slots.
type head struct {
	items      uint64
	deletes    uint64 // since the last compaction
	tables     int
	buckets    int // of the oldest table
	bucketSize int // in slots
	maxKicks   int // for one item; the commands call them iterations
	expansion  int // how many times larger the next table is; 0: the filter does not grow
}

// roundUp returns the next power of two, or 0 for 0.
func roundUp(n int) int { return 1 << bits.Len(uint(n-1)) }

// doublings returns the exponent of expansion^table.
func (h *head) doublings(table int) int { return table * bits.TrailingZeros(uint(max(h.expansion, 1))) }

func (h *head) bucketsOf(table int) int { return h.buckets << h.doublings(table) }

// tableAt returns the offset of a table. That is also where the table before it ends.
func (h *head) tableAt(table int) int {
	oldestBytes := h.buckets * h.bucketSize
	if h.expansion <= 1 {
		return oldestBytes * table
	}
	return oldestBytes * ((1<<h.doublings(table) - 1) / (h.expansion - 1))
}

// bucketAt returns the offset of the bucket that a hash has in a table.
func (h *head) bucketAt(table int, hash uint64) int {
	bucket := hash & uint64(h.bucketsOf(table)-1)
	return h.tableAt(table) + int(bucket)*h.bucketSize
}

func (h *head) slotsEnd() int { return h.tableAt(h.tables) }

func (h *head) valueBytes() int { return h.slotsEnd() + headBytes }

// isValid reports whether the commands can work with a head. Each check keeps the later ones from an overflow.
func (h *head) isValid() bool {
	return isWithin(h.tables, 1, maxTables) &&
		isWithin(h.bucketSize, 1, maxBucketSize) &&
		isWithin(h.maxKicks, 1, maxMaxKicks) &&
		isWithin(h.expansion, 0, maxExpansion) &&
		isWithin(h.buckets, 1, datatype.MaxBytes>>h.doublings(h.tables-1)) &&
		h.buckets == roundUp(h.buckets) &&
		h.expansion == roundUp(h.expansion) &&
		(h.expansion > 0 || h.tables == 1) &&
		h.valueBytes() <= datatype.MaxBytes
}

func isWithin(n, least, most int) bool { return n >= least && n <= most }

func (h *head) encode() []byte {
	b := make([]byte, 0, headBytes)
	b = binary.LittleEndian.AppendUint64(b, h.items)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.buckets))
	b = binary.LittleEndian.AppendUint64(b, h.deletes)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.tables))
	b = binary.LittleEndian.AppendUint16(b, uint16(h.bucketSize))
	b = binary.LittleEndian.AppendUint16(b, uint16(h.maxKicks))
	return binary.LittleEndian.AppendUint16(b, uint16(h.expansion))
}

func decodeHead(b []byte) head {
	return head{
		items:      binary.LittleEndian.Uint64(b),
		buckets:    int(binary.LittleEndian.Uint64(b[8:])),
		deletes:    binary.LittleEndian.Uint64(b[16:]),
		tables:     int(binary.LittleEndian.Uint64(b[24:])),
		bucketSize: int(binary.LittleEndian.Uint16(b[32:])),
		maxKicks:   int(binary.LittleEndian.Uint16(b[34:])),
		expansion:  int(binary.LittleEndian.Uint16(b[36:])),
	}
}

// readHead returns the head of a value. That of a missing key has no tables.
func readHead(v datatype.Value) head {
	if !v.Exists() {
		return head{}
	}
	return decodeHead(v.Bytes(v.Len()-headBytes, v.Len()))
}

// write gives a value its length and its head. New slots are free.
func (h *head) write(e datatype.Edit) {
	if e.Len() != h.valueBytes() {
		e.Resize(h.valueBytes())
	}
	e.Write(e.Len()-headBytes, h.encode())
}
