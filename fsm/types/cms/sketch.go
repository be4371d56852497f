package cms

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
	"redoubt/fsm/rdb"
)

const (
	headBytes    = 24
	totalAt      = 16
	counterBytes = 4
	maxCounter   = math.MaxUint32
	// maxCounters leaves room for the rest of a payload, because a sketch must fit into one RESTORE.
	maxCounters = (datatype.MaxWholeBytes - 200) / counterBytes
)

// head describes a sketch, without its counters.
type head struct {
	width, depth int
	total        int64 // never negative
}

func readHead(v datatype.Value) head {
	return head{width: int(v.Uint(0, 8)), depth: int(v.Uint(8, 8)), total: int64(v.Uint(totalAt, 8))}
}

func (h head) write(e datatype.Edit) {
	b := make([]byte, 0, headBytes)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.width))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.depth))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.total))
	e.Write(0, b)
}

// writeTotal changes the total of a value that has this head.
func (h head) writeTotal(e datatype.Edit, total int64) {
	if total != h.total {
		e.SetUint(totalAt, 8, uint64(total))
	}
}

// hasAtMost reports whether the sketch has at least one counter, and at most so many.
func (h head) hasAtMost(counters int) bool {
	return h.width > 0 && h.depth > 0 && h.width <= counters/h.depth
}

func (h head) tableBytes() int { return h.width * h.depth * counterBytes }

// counterAt returns the offset of the counter that an item has in a row.
func (h head) counterAt(c datatype.Call, row int, item []byte) int {
	c.Count(len(item) / 64)
	column := int(murmur.Sum32(item, uint32(row))) % h.width
	return headBytes + (row*h.width+column)*counterBytes
}

func (h head) estimate(c datatype.Call, v datatype.Value, item []byte) uint64 {
	least := uint64(maxCounter)
	for row := range h.depth {
		least = min(least, v.Uint(h.counterAt(c, row, item), counterBytes))
	}
	return least
}

// increment returns the new estimate.
func (h head) increment(c datatype.Call, e datatype.Edit, item []byte, by int64) uint64 {
	least := uint64(maxCounter)
	for row := range h.depth {
		at := h.counterAt(c, row, item)
		before := e.Uint(at, counterBytes)
		after := min(before+uint64(by), maxCounter)
		if after != before {
			e.SetUint(at, counterBytes, after)
		}
		least = min(least, after)
	}
	return least
}

const rdbVersion = 0

func save(v datatype.Value, w *rdb.ModuleWriter) {
	h := readHead(v)
	w.Unsigned(uint64(h.width))
	w.Unsigned(uint64(h.depth))
	w.Unsigned(uint64(h.total))
	w.Chunks(h.tableBytes(), v.Chunks(headBytes, v.Len()))
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	r.Require(r.Version == rdbVersion)
	var h head
	h.width = int(r.Unsigned())
	h.depth = int(r.Unsigned())
	h.total = int64(min(r.Unsigned(), math.MaxInt64))
	r.Require(h.hasAtMost(maxCounters))
	h.write(e)
	length := r.Chunks(func(chunk []byte) { e.Write(e.Len(), chunk) })
	r.Require(length == h.tableBytes())
}
