package bloom

import (
	"bytes"
	"encoding/binary"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
)

// The versions of the RDB form. Each of the later ones adds a field.
const (
	versionWithExponent = 1
	versionWithOptions  = 2
	rdbVersion          = 4 // it has the expansion
)

func save(v datatype.Value, w *rdb.ModuleWriter) {
	h := readHead(v)
	w.Unsigned(h.items)
	w.Unsigned(uint64(len(h.layers)))
	w.Unsigned(uint64(h.options))
	w.Unsigned(uint64(h.expansion))
	for _, l := range h.layers {
		w.Unsigned(l.capacity)
		w.Double(l.errorRate)
		w.Unsigned(uint64(l.hashes))
		w.Double(l.bitsPerItem)
		w.Unsigned(8 * uint64(l.bytes))
		w.Unsigned(uint64(l.exponent))
		w.Chunks(l.bytes, v.Chunks(l.at, l.at+l.bytes))
		w.Unsigned(l.items)
	}
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	h := readRDB(r, func(chunk []byte) { e.Write(e.Len(), chunk) })
	h.write(e)
}

func content(r *rdb.ModuleReader, data func([]byte)) (header []byte) {
	h := readRDB(r, data)
	return h.firstChunk()
}

// readRDB passes the bits of all layers to data.
func readRDB(r *rdb.ModuleReader, data func([]byte)) head {
	atMost := func(most uint64) uint64 {
		n := r.Unsigned()
		r.Require(n <= most)
		return n
	}
	r.Require(r.Version >= versionWithExponent && r.Version <= rdbVersion)
	h := head{items: r.Unsigned(), expansion: 2}
	layers := atMost(maxLayers)
	if r.Version >= versionWithOptions {
		h.options = uint32(atMost(math.MaxUint32))
	}
	if r.Version >= rdbVersion {
		h.expansion = uint32(atMost(math.MaxUint32))
	}
	for range layers {
		l := layer{at: h.bitsEnd()}
		l.capacity, l.errorRate = r.Unsigned(), r.Double()
		l.hashes, l.bitsPerItem = uint32(atMost(maxHashes)), r.Double()
		bits := r.Unsigned()
		l.exponent = uint8(atMost(math.MaxUint8))
		l.bytes = r.Chunks(data)
		l.items = r.Unsigned()
		r.Require(bits == 8*uint64(l.bytes))
		h.layers = append(h.layers, l)
	}
	r.Require(h.isValid())
	return h
}

// BF.SCANDUMP and BF.LOADCHUNK. The iterator of the first chunk is 1. That of each other one is 1 plus the offset at
// which it ends. No chunk has bits of two layers.

const maxChunkBytes = 1 << 20

func (h *head) firstChunk() []byte { return h.appendLayers(h.appendHead(nil)) }

// layerEnd returns the offset at which the layer with an offset ends. ok is false if there is no such layer.
func (h *head) layerEnd(at int64) (end int, ok bool) {
	for _, l := range h.layers {
		if at >= int64(l.at) && at < int64(l.at+l.bytes) {
			return l.at + l.bytes, true
		}
	}
	return 0, false
}

func scanDump(c datatype.Call) {
	v, h := existing(c)
	iterator := c.Integer(c.Args()[2], "Second argument must be numeric")
	var chunk []byte
	switch end, ok := h.layerEnd(iterator - 1); {
	case iterator == 0:
		iterator, chunk = 1, h.firstChunk()
	case !ok:
		iterator = 0
	default:
		from := int(iterator - 1)
		chunk = v.Bytes(from, min(end, from+maxChunkBytes))
		iterator += int64(len(chunk))
	}
	c.Array(2)
	c.Int(iterator)
	c.Bulk(chunk)
}

const errBadData = "ERR received bad data"

func loadChunk(c datatype.Call) {
	args := c.Args()
	iterator, chunk := c.Integer(args[2], "ERR Second argument must be numeric"), args[3]
	e := c.Edit(args[1])
	if !e.Exists() {
		c.RefuseIf(iterator != 1, errNotFound)
		h, ok := decodeFirstChunk(chunk)
		c.RefuseIf(!ok, errBadData)
		h.write(e)
		c.OK()
		return
	}
	c.RefuseIf(iterator <= 0 || iterator < int64(len(chunk)), errBadData)
	h, at := readHead(e), iterator-1-int64(len(chunk))
	end, ok := h.layerEnd(at)
	c.RefuseIf(!ok, "ERR invalid offset - no link found")
	c.RefuseIf(iterator-1 > int64(end), "ERR invalid chunk - Too big for current filter")
	e.Write(int(at), chunk)
	c.OK()
}

func decodeFirstChunk(chunk []byte) (h head, ok bool) {
	if len(chunk) < headBytes {
		return h, false
	}
	layers := int(binary.LittleEndian.Uint32(chunk[8:]))
	if layers > maxLayers || len(chunk) != headBytes+layers*layerBytes {
		return h, false
	}
	h = decodeHead(chunk, chunk[headBytes:])
	items := uint64(0)
	for _, l := range h.layers {
		items += l.items
	}
	return h, h.isValid() && items == h.items && bytes.Equal(h.firstChunk(), chunk)
}
