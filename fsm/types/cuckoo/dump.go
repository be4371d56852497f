package cuckoo

import (
	"bytes"
	"sort"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
)

const rdbVersion = 4

func save(v datatype.Value, w *rdb.ModuleWriter) {
	h := readHead(v)
	w.Unsigned(uint64(h.tables))
	w.Unsigned(uint64(h.buckets))
	w.Unsigned(h.items)
	w.Unsigned(h.deletes)
	w.Unsigned(uint64(h.bucketSize))
	w.Unsigned(uint64(h.maxKicks))
	w.Unsigned(uint64(h.expansion))
	for table := range h.tables {
		from, to := h.tableAt(table), h.tableAt(table+1)
		w.Unsigned(uint64(h.bucketsOf(table)))
		w.Chunks(to-from, v.Chunks(from, to))
	}
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	h := readRDB(r, func(chunk []byte) { e.Write(e.Len(), chunk) })
	h.write(e)
}

func content(r *rdb.ModuleReader, data func([]byte)) (header []byte) {
	h := readRDB(r, data)
	return h.encode()
}

// readRDB passes the slots of all tables to data.
func readRDB(r *rdb.ModuleReader, data func([]byte)) (h head) {
	r.Require(r.Version == rdbVersion)
	h.tables = int(r.Unsigned())
	h.buckets = int(r.Unsigned())
	h.items = r.Unsigned()
	h.deletes = r.Unsigned()
	h.bucketSize = int(r.Unsigned())
	h.maxKicks = int(r.Unsigned())
	h.expansion = int(r.Unsigned())
	r.Require(h.isValid())
	for table := range h.tables {
		r.Require(int(r.Unsigned()) == h.bucketsOf(table))
		r.Require(r.Chunks(data) == h.bucketsOf(table)*h.bucketSize)
	}
	return h
}

// CF.SCANDUMP and CF.LOADCHUNK. The head has the iterator 1. Each other chunk lies within one table. Its iterator is
// 1 plus the offset at which it ends.

const (
	maxChunkBytes  = 1 << 20
	errBadIterator = "Invalid position"
)

// tableEnd returns where the table ends that has the slot at an offset.
func (h *head) tableEnd(at int) int {
	next := sort.Search(h.tables, func(table int) bool { return h.tableAt(table) > at })
	return h.tableAt(next)
}

// scanDump gives no chunks for a filter without items, as RedisBloom does.
func scanDump(c datatype.Call) {
	iterator := int(c.Integer(c.Args()[2], errBadIterator))
	c.RefuseIf(iterator < 0, errBadIterator)
	v, h := existing(c)
	c.Array(2)
	switch from := iterator - 1; {
	case h.items == 0 || from >= h.slotsEnd():
		c.Int(0)
		c.Null()
	case iterator == 0:
		c.Int(1)
		c.Bulk(h.encode())
	default:
		to := min(h.tableEnd(from), from+maxChunkBytes)
		c.Int(int64(1 + to))
		c.Bulk(v.Bytes(from, to))
	}
}

func loadChunk(c datatype.Call) {
	args := c.Args()
	iterator, chunk := int(c.Integer(args[2], errBadIterator)), args[3]
	c.RefuseIf(iterator == 0, errBadIterator)
	if e := c.Edit(args[1]); iterator == 1 {
		loadHead(c, e, chunk)
	} else {
		loadSlots(c, e, iterator, chunk)
	}
	c.OK()
}

func loadHead(c datatype.Call, e datatype.Edit, chunk []byte) {
	c.RefuseIf(e.Exists(), errExists)
	c.RefuseIf(len(chunk) != headBytes, "Invalid header")
	h := decodeHead(chunk)
	c.RefuseIf(!h.isValid(), "Couldn't create filter!")
	h.write(e)
}

func loadSlots(c datatype.Call, e datatype.Edit, iterator int, chunk []byte) {
	const errBadChunk = "Couldn't load chunk!"
	c.RefuseIf(!e.Exists(), errNotFound)
	c.RefuseIf(len(chunk) == 0 || iterator <= len(chunk), errBadChunk)
	h := readHead(e)
	from, to := iterator-1-len(chunk), iterator-1
	c.RefuseIf(to > h.tableEnd(from), errBadChunk)
	if !hasBytes(e, from, chunk) {
		e.Write(from, chunk)
	}
}

func hasBytes(v datatype.Value, at int, b []byte) bool {
	for part := range v.Chunks(at, at+len(b)) {
		if !bytes.HasPrefix(b, part) {
			return false
		}
		b = b[len(part):]
	}
	return true
}
