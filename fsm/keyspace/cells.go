package keyspace

import "bytes"

// A Bloom filter changes a few bits in many blocks. To hash each of these blocks again would take ten times as long as
// the rest of the command. So the hash of such a block is a sum over small cells, and a short write hashes only the
// cells that it changes. Only registered types have cells, because the command level has frozen the hash of strings.

const cellBytes = 128

// sumOfCells returns the sum for bytes of a Blob that begin with a cell, at offset at.
func sumOfCells(data []byte, at int) (sum uint64) {
	for i := at / cellBytes; len(data) > 0; i++ {
		n := min(len(data), cellBytes)
		sum += hashAtPosition(data[:n], i)
		data = data[n:]
	}
	return sum
}

// isPatch reports whether a write is short, and within one block whose hash is the sum of its cells. A hash of 1 may
// stand for the sum 0.
func (t *Blob) isPatch(at, length int) bool {
	isShort := length > 0 && length <= maxInline && at%blockBytes+length <= blockBytes
	return t.hasCells && isShort && t.blocks[at/blockBytes].hash > 1
}

// patch writes b, and keeps the hash of its block up to date.
func (t *Blob) patch(g *generations, at int, b []byte) {
	i, first := at/blockBytes, at-at%cellBytes
	changed := t.ownBlock(g, i)
	length := (at - first + len(b) + cellBytes - 1) / cellBytes * cellBytes
	cells := changed.data[first%blockBytes:]
	cells = cells[:min(len(cells), length)]

	hash := changed.hash - sumOfCells(cells, first)
	copy(cells[at-first:], b)
	hash += sumOfCells(cells, first)
	if hash == 0 || bytes.Equal(cells, zeros[:len(cells)]) { // digest drops a block that has only zeros
		t.markStale(i)
		return
	}
	t.sum += hash - changed.hash
	changed.hash = hash
}
