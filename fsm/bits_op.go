package fsm

import (
	"encoding/binary"
	"strings"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// bitOperation computes one word of the result of BITOP. start gets the word of the first source,
// and next those of the others. note is a second word that an operation may keep between them.
type bitOperation struct {
	start func(word uint64) (result, note uint64)
	next  func(result, note, word uint64) (_, _ uint64)
}

var (
	oldBitOperations = []string{"AND", "OR", "XOR", "NOT"}
	newBitOperations = []string{"DIFF", "DIFF1", "ANDOR", "ONE"} // since Redis 8.2
)

var bitOperations = map[string]bitOperation{
	"AND":   {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r & w, 0 }},
	"OR":    {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r | w, 0 }},
	"XOR":   {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r ^ w, 0 }},
	"NOT":   {func(w uint64) (_, _ uint64) { return ^w, 0 }, nil},
	"DIFF":  {keepFirst, func(r, _, w uint64) (_, _ uint64) { return r &^ w, 0 }},
	"DIFF1": {func(w uint64) (_, mask uint64) { return 0, ^w }, orWithin},
	"ANDOR": {func(w uint64) (_, mask uint64) { return 0, w }, orWithin},
	"ONE":   {keepFirst, func(r, twice, w uint64) (_, _ uint64) { return (r ^ w) &^ twice, twice | r&w }},
}

func keepFirst(word uint64) (_, _ uint64) { return word, 0 }

func orWithin(result, mask, word uint64) (_, _ uint64) { return result | word&mask, mask }

func isNewBitOperation(args [][]byte) bool {
	return len(args) > 1 && wordAmong(args[1], newBitOperations) >= 0
}

// bitOp combines strings bit by bit. Shorter strings are extended with zeros.
func bitOp(c *call) {
	c.refuseIf(wordAmong(c.args[1], oldBitOperations) < 0 && !isNewBitOperation(c.args), resp.ErrSyntax)
	name := strings.ToUpper(string(c.args[1]))
	switch name {
	case "NOT":
		c.refuseIf(len(c.args) > 4, resp.ErrBitopNot)
	case "DIFF", "DIFF1", "ANDOR":
		c.refuseIf(len(c.args) == 4, resp.BitopSources(name))
	}
	var sources []keyspace.Record
	longest := 0
	for _, key := range c.args[3:] {
		r := c.lookupString(key)
		sources = append(sources, r)
		longest = max(longest, r.Len())
	}
	c.countBytes(max(len(sources), 2) * (longest + combinedBytes))
	e := c.edit(c.args[2])
	if longest == 0 {
		e.remove()
		c.int(0)
		return
	}
	result := edit{call: c, db: e.db, place: e.place, existed: e.existed}
	result.Key = e.Key
	combine(sources, longest, bitOperations[name], func(at int, b []byte) { result.write(at, b) })
	// An older server does not know the new operations, so the feed gets their result as a SET.
	// A long result is not copied, because too many bytes of reports cause a gap in the feed.
	if isNewBitOperation(c.args) && longest <= maxReportedResultBytes {
		result.doneSet("set")
	} else {
		result.done("set")
	}
	c.int(int64(longest))
}

const (
	// combinedBytes is the size of a piece.
	combinedBytes = 4 << 10
	// maxReportedResultBytes is the longest result of a new operation that is reported as a SET.
	maxReportedResultBytes = 16 << 10
)

// combine computes the combination of strings in pieces and passes them to write.
func combine(sources []keyspace.Record, length int, op bitOperation, write func(at int, b []byte)) {
	var piece [combinedBytes]byte
	var results, notes [combinedBytes / 8]uint64
	for at := 0; at < length; at += len(piece) {
		sources[0].ReadAt(piece[:], at)
		for i := range results {
			results[i], notes[i] = op.start(binary.LittleEndian.Uint64(piece[8*i:]))
		}
		for _, r := range sources[1:] {
			r.ReadAt(piece[:], at)
			for i := range results {
				results[i], notes[i] = op.next(results[i], notes[i], binary.LittleEndian.Uint64(piece[8*i:]))
			}
		}
		for i, word := range results {
			binary.LittleEndian.PutUint64(piece[8*i:], word)
		}
		write(at, piece[:min(len(piece), length-at)])
	}
}
