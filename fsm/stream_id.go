package fsm

import (
	"bytes"
	"math"

	"redoubt/resp"
)

// The text format of stream ids in commands: "ms-seq", or only "ms".

// parseStreamID reads an id. If the sequence number is missing, it is seq.
func parseStreamID(b []byte, seq uint64) (id streamID, ok bool) {
	const maxLength = 127
	if len(b) > maxLength {
		return id, false
	}
	b, _, _ = bytes.Cut(b, []byte{0}) // Redis reads it as a C string
	ms, rest, hasSeq := bytes.Cut(b, []byte("-"))
	if id.Ms, ok = parseCursor(ms); !ok || len(ms) == 0 {
		return id, false
	}
	if !hasSeq {
		id.Seq = seq
		return id, true
	}
	id.Seq, ok = parseCursor(rest)
	return id, ok && len(rest) > 0
}

// parseStreamEnd is parseStreamID, but also accepts - for the lowest id and + for the highest.
func parseStreamEnd(b []byte, seq uint64) (id streamID, ok bool) {
	switch string(b) {
	case "-":
		return streamID{}, true
	case "+":
		return maxStreamID, true
	}
	return parseStreamID(b, seq)
}

// streamID reads an id.
func (c *call) streamID(arg []byte) streamID {
	id, ok := parseStreamID(arg, 0)
	c.refuseIf(!ok, resp.ErrStreamID)
	return id
}

// streamIDs reads several ids.
func (c *call) streamIDs(args [][]byte) (ids []streamID) {
	for _, arg := range args {
		ids = append(ids, c.streamID(arg))
	}
	return ids
}

// streamBound reads one end of a range: an id, - or +. A "(" before the id excludes the id. If the
// sequence number is missing, it is seq.
func (c *call) streamBound(arg []byte, seq uint64) streamID {
	if len(arg) < 2 || arg[0] != '(' {
		id, ok := parseStreamEnd(arg, seq)
		c.refuseIf(!ok, resp.ErrStreamID)
		return id
	}
	id, ok := parseStreamID(arg[1:], seq)
	c.refuseIf(!ok, resp.ErrStreamID)
	if seq == 0 {
		id, ok = id.next()
		c.refuseIf(!ok, resp.ErrStreamStart)
	} else {
		id, ok = id.previous()
		c.refuseIf(!ok, resp.ErrStreamEnd)
	}
	return id
}

func (c *call) streamRange(start, end []byte) (low, high streamID) {
	return c.streamBound(start, 0), c.streamBound(end, math.MaxUint64)
}
