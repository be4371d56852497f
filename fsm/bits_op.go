package fsm

import (
	"encoding/binary"

	"redoubt/keyspace"
	"redoubt/resp"
)

// bitOp combines strings bit by bit. Shorter strings are extended with zeros.
func bitOp(c *call) {
	var op func(a, b uint64) uint64
	switch name := c.args[1]; {
	case optionIs(name, "AND"):
		op = func(a, b uint64) uint64 { return a & b }
	case optionIs(name, "OR"):
		op = func(a, b uint64) uint64 { return a | b }
	case optionIs(name, "XOR"):
		op = func(a, b uint64) uint64 { return a ^ b }
	case optionIs(name, "NOT"):
		c.refuseIf(len(c.args) > 4, resp.ErrBitopNot)
		op = func(a, _ uint64) uint64 { return ^a }
	default:
		c.refuse(resp.ErrSyntax)
	}
	var sources []keyspace.Record
	longest := 0
	for _, key := range c.args[3:] {
		r := c.lookupString(key)
		sources = append(sources, r)
		longest = max(longest, r.Len())
	}
	if len(sources) == 1 { // NOT has one source; the other operations return a single source unchanged
		sources = append(sources, keyspace.Record{})
		if !optionIs(c.args[1], "NOT") {
			op = func(a, _ uint64) uint64 { return a }
		}
	}
	c.countBytes(len(sources) * (longest + combinedBytes))
	e := c.edit(c.args[2])
	if longest == 0 {
		e.remove()
		c.int(0)
		return
	}
	result := edit{call: c, db: e.db, place: e.place, existed: e.existed}
	result.Key = e.Key
	combine(sources, longest, op, func(at int, b []byte) { result.write(at, b) })
	result.done("set")
	c.int(int64(longest))
}

// combinedBytes is the size of a piece.
const combinedBytes = 4 << 10

// combine computes the combination of strings in pieces and passes them to write.
func combine(sources []keyspace.Record, length int, op func(a, b uint64) uint64, write func(at int, b []byte)) {
	var result, next [combinedBytes]byte
	for at := 0; at < length; at += len(result) {
		sources[0].ReadAt(result[:], at)
		for _, r := range sources[1:] {
			r.ReadAt(next[:], at)
			for i := 0; i < len(result); i += 8 {
				a, b := binary.LittleEndian.Uint64(result[i:]), binary.LittleEndian.Uint64(next[i:])
				binary.LittleEndian.PutUint64(result[i:], op(a, b))
			}
		}
		write(at, result[:min(len(result), length-at)])
	}
}
