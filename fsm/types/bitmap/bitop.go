package bitmap

import (
	"encoding/binary"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// operation computes one word of the result of BITOP. start gets the word of the first source,
// and next those of the others. note is a second word that an operation may keep between them.
type operation struct {
	name            string
	start           func(word uint64) (result, note uint64)
	next            func(result, note, word uint64) (_, _ uint64) // nil: there is only one source
	needsTwoSources bool
	isNew           bool // since Redis 8.2
}

var operations = []operation{
	{name: "AND", start: keepFirst, next: func(r, _, w uint64) (_, _ uint64) { return r & w, 0 }},
	{name: "OR", start: keepFirst, next: func(r, _, w uint64) (_, _ uint64) { return r | w, 0 }},
	{name: "XOR", start: keepFirst, next: func(r, _, w uint64) (_, _ uint64) { return r ^ w, 0 }},
	{name: "NOT", start: func(w uint64) (_, _ uint64) { return ^w, 0 }},
	{name: "DIFF", start: keepFirst, next: without, needsTwoSources: true, isNew: true},
	{name: "DIFF1", start: maskOutside, next: orWithin, needsTwoSources: true, isNew: true},
	{name: "ANDOR", start: maskInside, next: orWithin, needsTwoSources: true, isNew: true},
	{name: "ONE", start: keepFirst, next: exactlyOne, isNew: true},
}

func keepFirst(word uint64) (_, _ uint64)      { return word, 0 }
func maskInside(word uint64) (_, mask uint64)  { return 0, word }
func maskOutside(word uint64) (_, mask uint64) { return 0, ^word }

func without(result, _, word uint64) (_, _ uint64)     { return result &^ word, 0 }
func orWithin(result, mask, word uint64) (_, _ uint64) { return result | word&mask, mask }

func exactlyOne(result, twice, word uint64) (_, _ uint64) {
	return (result ^ word) &^ twice, twice | result&word
}

// BitOp implements BITOP. It extends shorter strings with zeros.
func BitOp(c datatype.StringCall) {
	args := c.Args()
	i := slices.IndexFunc(operations, func(op operation) bool { return command.OptionIs(args[1], op.name) })
	c.RefuseIf(i < 0, resp.ErrSyntax)
	op := operations[i]
	c.RefuseIf(op.next == nil && len(args) > 4, resp.ErrBitopNot)
	if op.needsTwoSources && len(args) == 4 {
		c.Refuse(resp.BitopSources(op.name))
	}
	sources := c.ReadStrings(args[3:])
	longest := 0
	for i := range sources {
		longest = max(longest, sources[i].Len())
	}
	c.CountBytes(max(len(sources), 2) * (longest + combinedBytes))
	result := c.ReplaceKey(args[2])
	if longest == 0 {
		result.Remove()
		c.Int(0)
		return
	}
	combine(sources, longest, op, result.Write)
	// An older server does not know the new operations, so the feed gets their result as a SET.
	// A long result is not copied, because too many bytes of events cause a gap in the feed.
	if op.isNew && longest <= maxPropagatedBytes {
		result.DoneAsSet("set")
	} else {
		result.Done(true, "set")
	}
	c.Int(int64(longest))
}

const (
	// combinedBytes is the size of a piece.
	combinedBytes = 4 << 10
	// maxPropagatedBytes is the longest result of a new operation that the feed gets as a SET.
	maxPropagatedBytes = 16 << 10
)

// combine computes the combination of strings in pieces and passes them to write.
func combine(sources []keyspace.Record, length int, op operation, write func(at int, b []byte)) {
	size := min(combinedBytes, (length+7)&^7)
	piece, results, notes := make([]byte, size), make([]uint64, size/8), make([]uint64, size/8)
	for at := 0; at < length; at += size {
		sources[0].ReadAt(piece, at)
		for i := range results {
			results[i], notes[i] = op.start(binary.LittleEndian.Uint64(piece[8*i:]))
		}
		for _, r := range sources[1:] {
			r.ReadAt(piece, at)
			for i := range results {
				results[i], notes[i] = op.next(results[i], notes[i], binary.LittleEndian.Uint64(piece[8*i:]))
			}
		}
		for i, word := range results {
			binary.LittleEndian.PutUint64(piece[8*i:], word)
		}
		write(at, piece[:min(size, length-at)])
	}
}
