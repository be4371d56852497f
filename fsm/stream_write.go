package fsm

import (
	"cmp"
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that change the entries of a stream.

// streamNode returns the number of entries that Redis stores in one node. Trimming with ~
// removes only whole nodes. If the number of entries is not limited, Redis limits the bytes of
// a node; streamNode returns the default number then.
func (s *executor) streamNode() int {
	return cmp.Or(min(s.limit(streamNodeEntries), math.MaxInt32), int(settingRows[streamNodeEntries].initial))
}

// trimOptions describes which entries XADD and XTRIM remove.
type trimOptions struct {
	maxLen   int64    // with byLen
	minID    streamID // with byID
	byLen    bool
	byID     bool
	roughly  bool
	limit    int64
	hasLimit bool
	refs     references
}

func (t *trimOptions) wanted() bool { return t.byLen || t.byID }

// option reads an option for trimming. It returns false if args begin with something else.
func (t *trimOptions) option(c *call, args *arguments) bool {
	switch {
	case args.option("LIMIT", 1):
		t.hasLimit, t.limit = true, c.integer(args.next())
		c.refuseIf(t.limit < 0, resp.ErrStreamLimit)
	case args.option("MAXLEN", 1):
		t.maxLen = c.integer(t.threshold(c, args))
		c.refuseIf(t.maxLen < 0, resp.ErrStreamMaxLen)
		t.byLen = true
	case args.option("MINID", 1):
		t.minID = c.streamID(t.threshold(c, args))
		t.byID = true
	default:
		return t.refs.option(args)
	}
	return true
}

// threshold reads "[= | ~] threshold".
func (t *trimOptions) threshold(c *call, args *arguments) []byte {
	c.refuseIf(t.wanted(), resp.ErrStreamTrimTwice)
	t.roughly = args.option("~", 1)
	if !t.roughly {
		args.option("=", 1)
	}
	return args.next()
}

// check checks the combination of options.
func (t *trimOptions) check(c *call, must bool) {
	c.refuseIf(t.hasLimit && !t.wanted(), resp.ErrStreamLimitAlone)
	c.refuseIf(must && !t.wanted(), resp.ErrStreamTrimNothing)
	c.refuseIf(t.hasLimit && !t.roughly, resp.ErrStreamLimitExact)
}

// excess returns the number of entries beyond the threshold.
func (s *stream) excess(t *trimOptions) (n int) {
	switch {
	case t.byLen:
		n = max(s.entries-int(min(t.maxLen, math.MaxInt32)), 0)
	case t.byID && t.minID != streamID{}:
		before, _ := t.minID.previous()
		_, n = s.between(streamID{}, before)
	}
	return n
}

// limited returns how many of n entries one command may remove.
func (t *trimOptions) limited(n, node int) int {
	limit := int64(min(100*node, 1e6))
	if t.hasLimit {
		limit = t.limit
	}
	if t.roughly && limit > 0 {
		return int(min(int64(n), limit))
	}
	return n
}

// trim removes entries and returns their number. For gap see trimReferenced.
func (c *call) trim(e *edit, s *stream, t *trimOptions) (removed int, gap []streamID) {
	if t.refs > keepRefs {
		return c.trimReferenced(e, s, t)
	}
	return s.trim(t, c.store.streamNode()), nil
}

// trim removes the oldest entries and returns their number. With the option ~, it removes only
// complete nodes.
func (s *stream) trim(t *trimOptions, node int) int {
	n := t.limited(s.excess(t), node)
	if t.roughly {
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
func (c *call) editStream(key []byte) (e edit, s *stream) {
	e = c.editItems(key, keyspace.Stream)
	return e, streamOf(e.Items)
}

// newID is the id argument of XADD.
type newID struct {
	streamID
	auto, autoSeq bool
}

func xadd(c *call) {
	var t trimOptions
	var id newID
	args, onlyExisting := c.from(2), false
	for len(args) > 0 {
		if args.option("NOMKSTREAM", 0) {
			onlyExisting = true
		} else if !t.option(c, &args) {
			id = c.parseNewID(args.next())
			break
		}
	}
	t.check(c, false)
	fields := [][]byte(args)
	c.refuseArityIf(len(fields) < 2 || len(fields)%2 != 0)
	c.refuseIf(id == newID{}, resp.ErrStreamZeroID)
	if onlyExisting && !c.lookup(c.args[1]).Exists() {
		c.null()
		return
	}
	e, s := c.editStream(c.args[1])
	c.refuseIf(s.last == maxStreamID, resp.ErrStreamExhausted)
	given, ok := s.idFor(id, c.store.Date())
	c.refuseIf(!ok, resp.ErrStreamSmallID)
	s.add(given, fields)
	trimmed, gap := c.trim(&e, s, &t)
	s.writeHead()
	if trimmed == 0 || gap != nil {
		c.outcome("XADD", e.Key, given, fields)
	} else {
		c.outcome("XADD", e.Key, "MAXLEN", s.entries, given, fields)
	}
	e.done("xadd")
	if gap != nil {
		c.outcome("XDEL", e.Key, gap)
	}
	if trimmed > 0 {
		e.report("xtrim")
	}
	c.id(given)
}

// parseNewID reads *, ms-* or an id.
func (c *call) parseNewID(b []byte) newID {
	if string(b) == "*" {
		return newID{auto: true}
	}
	if n := len(b); n > 2 && string(b[n-2:]) == "-*" {
		ms, ok := parseCursor(b[:n-2])
		c.refuseIf(!ok, resp.ErrStreamID)
		return newID{streamID: streamID{Ms: ms}, autoSeq: true}
	}
	return newID{streamID: c.streamID(b)}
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
	var t trimOptions
	for args := c.from(2); len(args) > 0; {
		c.refuseIf(!t.option(c, &args), resp.ErrSyntax)
	}
	t.check(c, true)
	e, s := c.editStream(c.args[1])
	n, gap := c.trim(&e, s, &t)
	if n > 0 {
		s.writeHead()
		if gap != nil {
			c.outcome("XDEL", e.Key, gap)
		} else {
			c.outcome("XTRIM", e.Key, "MAXLEN", s.entries)
		}
		e.done("xtrim")
	}
	c.int(int64(n))
}

func xdel(c *call) {
	e, s := c.editStream(c.args[1])
	if !e.existed {
		c.int(0)
		return
	}
	n := int64(0)
	for _, id := range c.streamIDs(c.args[2:]) {
		if s.delete(id) {
			n++
		}
	}
	if n > 0 {
		s.writeHead()
		e.done("xdel")
	}
	c.int(n)
}

func xsetid(c *call) {
	id, added, deleted := c.streamID(c.args[2]), int64(-1), streamID{}
	for args := c.from(3); len(args) > 0; {
		switch {
		case args.option("ENTRIESADDED", 1):
			added = c.integer(args.next())
			c.refuseIf(added < 0, resp.ErrStreamAddedNegative)
		case args.option("MAXDELETEDID", 1):
			deleted = c.streamID(args.next())
			c.refuseIf(id.less(deleted), resp.ErrStreamBelowDeleted)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	e, s := c.editStream(c.args[1])
	c.refuseIf(!e.existed, resp.ErrNoSuchKey)
	c.refuseIf(id.less(s.deleted), resp.ErrStreamBelowOwnDeleted)
	c.refuseIf(s.entries > 0 && id.less(s.at(s.entries-1)), resp.ErrStreamBelowTop)
	c.refuseIf(added >= 0 && added < int64(s.entries), resp.ErrStreamAddedSmall)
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
