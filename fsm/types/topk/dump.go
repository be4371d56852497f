package topk

import (
	"encoding/binary"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
)

// The RDB form has the settings, a string with the buckets, a string with the heap, and the name of each entry with a
// zero byte at its end.
const (
	rdbVersion        = 0
	rdbEmptyNameBytes = 3
)

// An entry is a struct of C there. RedisBloom ignores its pointer, so that of the first entry carries the generator.
const (
	rdbLengthAt   = 4 // the fingerprint comes first
	rdbPointerAt  = 8
	rdbCountAt    = 16
	rdbEntryBytes = 24
)

func save(v datatype.Value, w *rdb.ModuleWriter) {
	s := readSketch(v)
	w.Unsigned(uint64(s.k))
	w.Unsigned(uint64(s.width))
	w.Unsigned(uint64(s.depth))
	w.Double(s.decay)
	w.Chunks(s.buckets().bytes(), s.buckets().parts(v))
	w.Chunks(s.k*rdbEntryBytes, s.rdbEntries)
	for _, e := range s.entries() {
		name := s.nameOf(e)
		w.Chunks(len(name)+1, slices.Values([][]byte{name, {0}}))
	}
}

func (s *sketch) rdbEntries(yield func([]byte) bool) {
	b, pointer := make([]byte, rdbEntryBytes), s.generator
	for _, e := range s.entries() {
		binary.LittleEndian.PutUint32(b, e.fingerprint)
		binary.LittleEndian.PutUint32(b[rdbLengthAt:], uint32(len(s.nameOf(e))))
		binary.LittleEndian.PutUint64(b[rdbPointerAt:], pointer)
		binary.LittleEndian.PutUint32(b[rdbCountAt:], e.count)
		if !yield(b) {
			return
		}
		pointer = 0
	}
}

// load does not check the order of the heap. RedisBloom does not keep it when a count falls, and no command needs it.
func load(r *rdb.ModuleReader, e datatype.Edit) {
	s := readSettings(r)
	number := s.buckets().firstPart
	length := r.Chunks(func(chunk []byte) {
		for part := range slices.Chunk(chunk, partBytes) {
			e.SetItem(partName(number), part)
			number++
		}
	})
	r.Require(length == s.buckets().bytes())

	heap := r.Text()
	r.Require(len(heap) == s.k*rdbEntryBytes)
	writeHead(e, s, binary.LittleEndian.Uint64(heap[rdbPointerAt:]))
	s.heap().fill(e, func(b []byte, i int) []byte {
		saved := heap[i*rdbEntryBytes:]
		counted := bucket{binary.LittleEndian.Uint32(saved), binary.LittleEndian.Uint32(saved[rdbCountAt:])}
		return entry{counted, i}.appendTo(b)
	})
	for slot := range s.k {
		name := r.Text()
		r.Require(len(name) > 0)
		if len(name) > 1 {
			e.SetItem(s.slotName(slot), name[:len(name)-1])
		}
	}
}

// content has only the settings, because RedisBloom draws other random numbers.
func content(r *rdb.ModuleReader, _ func([]byte)) (header []byte) {
	s := readSettings(r)
	r.Rest(func([]byte) {})
	return s.encode()
}

func readSettings(r *rdb.ModuleReader) settings {
	size := func() int {
		n := r.Unsigned()
		r.Require(n >= 1 && n <= math.MaxUint32)
		return int(n)
	}
	r.Require(r.Version == rdbVersion)
	s := settings{k: size(), width: size(), depth: size(), decay: r.Double()}
	r.Require(isDecay(s.decay) && s.fits())
	return s
}
