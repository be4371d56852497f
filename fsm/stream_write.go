package fsm

import (
	"cmp"
	"math"

	"redoubt/keyspace"
	"redoubt/resp"
)

// Commands that change the entries of a stream.

// streamNode returns the number of entries that Redis stores in one node. Trimming with ~
// removes only whole nodes. If the number of entries is not limited, Redis limits the bytes of
// a node; streamNode returns the default number then.
func (s *executor) streamNode() int {
	return cmp.Or(min(s.limit(streamNodeEntries), math.MaxInt32), int(settingRows[streamNodeEntries].usual))
}

// trimming describes which entries XADD and XTRIM remove.
type trimming struct {
	maxLen   int64    // with byLen
	minID    streamID // with byID
	byLen    bool
	byID     bool
	roughly  bool
	limit    int64
	hasLimit bool
}

func (t *trimming) wanted() bool { return t.byLen || t.byID }

// option reads an option for trimming and returns the number of its arguments. It returns 0 if
// args begin with something else. If ok is false, an error was replied.
func (t *trimming) option(c *call, args [][]byte) (n int, ok bool) {
	byLen, byID := optionIs(args[0], "MAXLEN"), optionIs(args[0], "MINID")
	if len(args) < 2 || !byLen && !byID && !optionIs(args[0], "LIMIT") {
		return 0, true
	}
	if !byLen && !byID {
		t.hasLimit = true
		if t.limit, ok = parseInt(args[1]); !ok {
			c.err(resp.ErrNotInteger)
		} else if t.limit < 0 {
			c.err(resp.ErrStreamLimit)
			ok = false
		}
		return 2, ok
	}
	if t.wanted() {
		c.err(resp.ErrStreamTrimTwice)
		return 0, false
	}
	t.byLen, t.byID, t.roughly = byLen, byID, false
	n = 2
	if len(args) > 2 && (string(args[1]) == "~" || string(args[1]) == "=") {
		t.roughly, n = args[1][0] == '~', 3
	}
	if byID {
		t.minID, ok = c.streamID(args[n-1])
		return n, ok
	}
	if t.maxLen, ok = parseInt(args[n-1]); !ok {
		c.err(resp.ErrNotInteger)
	} else if t.maxLen < 0 {
		c.err(resp.ErrStreamMaxLen)
		ok = false
	}
	return n, ok
}

// check checks the combination of options. If ok is false, an error was replied.
func (t *trimming) check(c *call, must bool) (ok bool) {
	switch {
	case t.hasLimit && !t.wanted():
		c.err(resp.ErrStreamLimitAlone)
	case must && !t.wanted():
		c.err(resp.ErrStreamTrimNothing)
	case t.hasLimit && !t.roughly:
		c.err(resp.ErrStreamLimitExact)
	default:
		return true
	}
	return false
}

// trim removes the oldest entries and returns their number. With the option ~, it removes only
// complete nodes.
func (s *stream) trim(t *trimming, node int) int {
	n := 0
	switch {
	case t.byLen:
		n = max(s.entries-int(min(t.maxLen, math.MaxInt32)), 0)
	case t.byID && t.minID != streamID{}:
		before, _ := t.minID.previous()
		_, n = s.between(streamID{}, before)
	}
	if t.roughly {
		limit := int64(min(100*node, 1e6))
		if t.hasLimit {
			limit = t.limit
		}
		if limit > 0 {
			n = int(min(int64(n), limit))
		}
		if n < s.entries || t.byID && !s.deleted.less(t.minID) {
			// Nodes begin at multiples of their size, counted from the first entry ever.
			first, node := s.added-uint64(s.entries), uint64(node)
			end := (first + uint64(n)) / node * node
			n = max(int(end-first), 0)
		}
	}
	for range n {
		s.remove(s.first())
	}
	return n
}

// editStream is editItems for streams.
func (c *call) editStream(key []byte) (e edit, s *stream, ok bool) {
	e, ok = c.editItems(key, keyspace.Stream)
	if !ok {
		return e, nil, false
	}
	return e, streamOf(e.Items), true
}

// newID is the id argument of XADD.
type newID struct {
	streamID
	auto, autoSeq bool
}

func xadd(c *call) {
	t, id, fields, onlyExisting, ok := c.xaddOptions()
	if !ok {
		return
	}
	if len(fields) < 2 || len(fields)%2 != 0 {
		c.err(resp.WrongArity(c.spec.Name))
		return
	}
	if !id.auto && !id.autoSeq && id.streamID == (streamID{}) {
		c.err(resp.ErrStreamZeroID)
		return
	}
	if onlyExisting && !c.lookup(c.args[1]).Exists() {
		c.null()
		return
	}
	e, s, ok := c.editStream(c.args[1])
	if !ok {
		return
	}
	if s.last == maxStreamID {
		c.err(resp.ErrStreamExhausted)
		return
	}
	given, ok := s.idFor(id, c.store.Date())
	if !ok {
		c.err(resp.ErrStreamSmallID)
		return
	}
	s.add(given, fields)
	trimmed := 0
	if t.wanted() {
		trimmed = s.trim(&t, c.store.streamNode())
	}
	s.writeHead()
	if trimmed == 0 {
		c.outcome("XADD", e.Key, given, fields)
		e.done("xadd")
	} else {
		c.outcome("XADD", e.Key, "MAXLEN", s.entries, given, fields)
		e.done("xadd")
		e.report("xtrim")
	}
	c.bulkString(given.String())
}

// xaddOptions reads the arguments before the fields. If ok is false, an error was replied.
func (c *call) xaddOptions() (t trimming, id newID, fields [][]byte, onlyExisting, ok bool) {
	args := c.args[2:]
	for len(args) > 0 {
		n, ok := t.option(c, args)
		if !ok {
			return t, id, nil, false, false
		}
		if n > 0 {
			args = args[n:]
			continue
		}
		if optionIs(args[0], "NOMKSTREAM") {
			onlyExisting, args = true, args[1:]
			continue
		}
		if id, ok = parseNewID(args[0]); !ok {
			c.err(resp.ErrStreamID)
			return t, id, nil, false, false
		}
		return t, id, args[1:], onlyExisting, t.check(c, false)
	}
	return t, id, nil, onlyExisting, t.check(c, false)
}

// parseNewID reads *, ms-* or an id.
func parseNewID(b []byte) (id newID, ok bool) {
	if string(b) == "*" {
		return newID{auto: true}, true
	}
	if n := len(b); n > 2 && string(b[n-2:]) == "-*" {
		id.Ms, ok = parseCursor(b[:n-2])
		id.autoSeq = true
		return id, ok
	}
	id.streamID, ok = parseStreamID(b, 0)
	return id, ok
}

// idFor returns the id of a new entry; ok is false if it would not be higher than the last id.
func (s *stream) idFor(id newID, nowMs int64) (_ streamID, ok bool) {
	switch {
	case id.auto && uint64(nowMs) > s.last.Ms:
		return streamID{Ms: uint64(nowMs)}, true
	case id.auto:
		return s.last.next()
	case id.autoSeq && id.Ms == s.last.Ms:
		if s.last.Seq == math.MaxUint64 {
			return s.last, false
		}
		return streamID{id.Ms, s.last.Seq + 1}, true
	}
	return id.streamID, s.last.less(id.streamID) || id.autoSeq && id.Ms > s.last.Ms
}

func xtrim(c *call) {
	var t trimming
	for args := c.args[2:]; len(args) > 0; {
		n, ok := t.option(c, args)
		switch {
		case !ok:
			return
		case n == 0:
			c.err(resp.ErrSyntax)
			return
		}
		args = args[n:]
	}
	if !t.check(c, true) {
		return
	}
	e, s, ok := c.editStream(c.args[1])
	if !ok {
		return
	}
	n := 0
	if e.existed {
		if n = s.trim(&t, c.store.streamNode()); n > 0 {
			s.writeHead()
			c.outcome("XTRIM", e.Key, "MAXLEN", s.entries)
			e.done("xtrim")
		}
	}
	c.int(int64(n))
}

func xdel(c *call) {
	e, s, ok := c.editStream(c.args[1])
	switch {
	case !ok:
		return
	case !e.existed:
		c.int(0)
		return
	}
	ids, ok := c.streamIDs(c.args[2:])
	if !ok {
		return
	}
	n := int64(0)
	for _, id := range ids {
		if s.remove(id) {
			n++
			if s.deleted.less(id) {
				s.deleted = id
			}
		}
	}
	if n > 0 {
		s.writeHead()
		e.done("xdel")
	}
	c.int(n)
}

func xsetid(c *call) {
	id, ok := c.streamID(c.args[2])
	if !ok {
		return
	}
	added, deleted := int64(-1), streamID{}
	for args := c.args[3:]; len(args) > 0; args = args[2:] {
		switch {
		case optionIs(args[0], "ENTRIESADDED") && len(args) > 1:
			if added, ok = parseInt(args[1]); !ok {
				c.err(resp.ErrNotInteger)
				return
			}
			if added < 0 {
				c.err(resp.ErrStreamAddedNegative)
				return
			}
		case optionIs(args[0], "MAXDELETEDID") && len(args) > 1:
			if deleted, ok = c.streamID(args[1]); !ok {
				return
			}
			if id.less(deleted) {
				c.err(resp.ErrStreamBelowDeleted)
				return
			}
		default:
			c.err(resp.ErrSyntax)
			return
		}
	}
	e, s, ok := c.editStream(c.args[1])
	switch {
	case !ok:
		return
	case !e.existed:
		c.err(resp.ErrNoSuchKey)
		return
	case s.entries > 0 && id.less(s.at(s.entries-1)):
		c.err(resp.ErrStreamBelowTop)
		return
	case s.entries > 0 && added >= 0 && added < int64(s.entries):
		c.err(resp.ErrStreamAddedSmall)
		return
	}
	s.last = id
	if added >= 0 {
		s.added = uint64(added)
	}
	if deleted != (streamID{}) {
		s.deleted = deleted
	}
	s.writeHead()
	e.doneUnwatched("xsetid") // as in Redis
	c.ok()
}
