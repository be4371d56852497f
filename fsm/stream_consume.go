package fsm

import (
	"redoubt/keyspace"
	"redoubt/resp"
)

// Commands of consumer groups. As in Redis, WATCH ignores their changes, so they call
// doneUnwatched.

func xgroupCreate(c *call) {
	makeStream, read, ok := c.xgroupOptions(true)
	if !ok {
		return
	}
	e, s, ok := c.editStream(c.args[2])
	switch {
	case !ok:
		return
	case !e.existed && !makeStream:
		c.err(resp.ErrXGroupNoKey)
		return
	case len(c.args) > 8: // an option is repeated
		c.err(resp.SubcommandSyntax("xgroup", c.args[1]))
		return
	}
	id, ok := c.xgroupID(s, parseStreamID)
	if !ok {
		return
	}
	if !e.existed {
		s.writeHead() // Redis keeps the empty stream even after an error
	}
	if _, exists := s.group(c.args[3]); exists {
		c.err(resp.ErrBusyGroup)
		return
	}
	g := streamGroup{s, c.args[3], id, read}
	g.write()
	if e.existed {
		e.doneUnwatched("xgroup-create")
	} else {
		e.done("xgroup-create")
	}
	c.ok()
}

// xgroupOptions reads the arguments after the id. If ok is false, an error was replied.
func (c *call) xgroupOptions(create bool) (makeStream bool, read int64, ok bool) {
	read = unknownRead
	for args := c.args[5:]; len(args) > 0; {
		switch {
		case create && optionIs(args[0], "MKSTREAM"):
			makeStream, args = true, args[1:]
		case optionIs(args[0], "ENTRIESREAD") && len(args) > 1:
			if read, ok = parseInt(args[1]); !ok {
				c.err(resp.ErrNotInteger)
				return false, 0, false
			}
			if read < 0 && read != unknownRead {
				c.err(resp.ErrEntriesRead)
				return false, 0, false
			}
			args = args[2:]
		default:
			c.err(resp.SubcommandSyntax("xgroup", c.args[1]))
			return false, 0, false
		}
	}
	return makeStream, read, true
}

// xgroupID reads the id from which a group starts to read. $ means the last id; parse reads all
// other forms. If ok is false, an error was replied.
func (c *call) xgroupID(s *stream, parse func([]byte, uint64) (streamID, bool)) (id streamID, ok bool) {
	if string(c.args[4]) == "$" {
		return s.last, true
	}
	if id, ok = parse(c.args[4], 0); !ok {
		c.err(resp.ErrStreamID)
	}
	return id, ok
}

// editGroup is editStream for XGROUP commands that need an existing group.
func (c *call) editGroup() (e edit, g *streamGroup, ok bool) {
	e, s, ok := c.editStream(c.args[2])
	switch {
	case !ok:
		return e, nil, false
	case !e.existed:
		c.err(resp.ErrXGroupNoKey)
		return e, nil, false
	}
	if g, ok = s.group(c.args[3]); !ok {
		c.err(resp.NoGroupForKey(c.args[3], c.args[2]))
	}
	return e, g, ok
}

func xgroupSetID(c *call) {
	_, read, ok := c.xgroupOptions(false)
	if !ok {
		return
	}
	e, g, ok := c.editGroup()
	if !ok {
		return
	}
	if len(c.args) > 7 {
		c.err(resp.SubcommandSyntax("xgroup", c.args[1]))
		return
	}
	id, ok := c.xgroupID(g.s, parseStreamEnd)
	if !ok {
		return
	}
	g.last, g.read = id, read
	g.write()
	e.doneUnwatched("xgroup-setid")
	c.ok()
}

func xgroupDestroy(c *call) {
	e, s, ok := c.editStream(c.args[2])
	switch {
	case !ok:
		return
	case !e.existed:
		c.err(resp.ErrXGroupNoKey)
		return
	}
	g, ok := s.group(c.args[3])
	if !ok {
		c.int(0)
		return
	}
	for _, prefix := range [][]byte{g.consumersKey(), g.pendingKey(), withName([]byte{tagOwned}, g.name)} {
		s.removeAll(prefix)
	}
	s.items.Remove(groupKey(g.name))
	e.doneUnwatched("xgroup-destroy")
	c.int(1)
}

func xgroupCreateConsumer(c *call) {
	e, g, ok := c.editGroup()
	if !ok {
		return
	}
	if g.hasConsumer(c.args[4]) {
		c.int(0)
		return
	}
	g.seen(c.args[4], c.now)
	e.doneUnwatched("xgroup-createconsumer")
	c.int(1)
}

func xgroupDelConsumer(c *call) {
	e, g, ok := c.editGroup()
	if !ok {
		return
	}
	if !g.hasConsumer(c.args[4]) {
		c.int(0)
		return
	}
	var ids []streamID
	g.pendingFrom(streamID{}, c.args[4], func(p pendingEntry) bool {
		ids = append(ids, p.id)
		return true
	})
	for _, id := range ids {
		g.acknowledge(id)
	}
	g.s.items.Remove(append(g.consumersKey(), c.args[4]...))
	e.doneUnwatched("xgroup-delconsumer")
	c.int(int64(len(ids)))
}

func xack(c *call) {
	e, s, ok := c.editStream(c.args[1])
	if !ok {
		return
	}
	g, ok := s.group(c.args[2])
	if !ok {
		c.int(0)
		return
	}
	ids, ok := c.streamIDs(c.args[3:])
	if !ok {
		return
	}
	n := int64(0)
	for _, id := range ids {
		if g.acknowledge(id) {
			n++
		}
	}
	e.put(false)
	if n > 0 {
		e.report("xack")
	}
	c.int(n)
}

// groupRead describes what XREADGROUP reads from one stream.
type groupRead struct {
	g       *streamGroup
	after   streamID
	history bool // read the pending entries of the consumer, not new ones
}

func xreadgroup(c *call) {
	o, ok := c.xreadOptions(true)
	if !ok {
		return
	}
	reads := make([]groupRead, 0, len(o.keys))
	for i, key := range o.keys {
		if c.isServed() && c.lookup(key).Kind != keyspace.Stream {
			c.err(resp.ErrStreamGone)
			return
		}
		s, ok := c.lookupStream(key)
		if !ok {
			return
		}
		g, ok := s.group(o.group)
		if !ok {
			c.err(resp.NoGroupForRead(key, o.group))
			return
		}
		read := groupRead{g: g, history: true}
		switch string(o.ids[i]) {
		case "$":
			c.err(resp.ErrXReadGroupDollar)
			return
		case ">":
			read.history, read.after = false, g.last
		default:
			if read.after, ok = c.streamID(o.ids[i]); !ok {
				return
			}
		}
		reads = append(reads, read)
	}
	served := 0
	for i := range reads {
		if r := &reads[i]; r.history || r.g.s.entries > 0 && r.g.last.less(r.g.s.at(r.g.s.entries-1)) {
			served++
		} else {
			r.g = nil
		}
	}
	if served == 0 {
		c.noEntries(&o)
		return
	}
	c.streamsHeader(served)
	for i, key := range o.keys {
		if reads[i].g != nil {
			c.streamHeader(key)
			c.readForGroup(key, &o, reads[i])
		}
	}
}

// readForGroup replies the entries of one stream for a consumer, and marks them as pending.
func (c *call) readForGroup(key []byte, o *xreadOptions, read groupRead) {
	e, s, _ := c.editStream(key) // open the edit again, because a key may be named twice
	g, _ := s.group(o.group)
	if !read.history {
		read.after = g.last
	}
	g.reportSeen(&e, o.consumer)
	defer func() {
		g.write()
		e.put(false)
	}()
	next, ok := read.after.next()
	if !ok {
		c.array(0)
		return
	}
	if read.history {
		c.consumerHistory(&e, g, o, next)
		return
	}
	from, to := s.between(next, maxStreamID)
	to = c.upTo(from, to, o.count)
	c.array(to - from)
	for i := from; i < to; i++ {
		r := s.items.At(s.entriesAt + i)
		c.entry(&r)
		id := readStreamID(r.Key[1:])
		g.delivered(id)
		if !o.noAck {
			g.reportPending(&e, pendingEntry{id: id, consumer: o.consumer, deliveredMs: c.now, deliveries: 1})
		}
	}
	if from < to {
		g.reportRead(&e)
	}
}

// consumerHistory replies the pending entries of a consumer. That counts as a delivery, unless the
// entry was deleted.
func (c *call) consumerHistory(e *edit, g *streamGroup, o *xreadOptions, from streamID) {
	var ids []streamID
	g.pendingFrom(from, o.consumer, func(p pendingEntry) bool {
		ids = append(ids, p.id)
		return o.count == 0 || int64(len(ids)) < o.count
	})
	c.array(len(ids))
	for _, id := range ids {
		switch {
		case !c.entryOf(g.s, id):
			c.array(2)
			c.bulkString(id.String())
			c.nullArray()
		case c.level() >= Level2:
			p, _ := g.pending(id)
			p.deliveredMs, p.deliveries = c.now, p.deliveries+1
			g.reportPending(e, p)
		}
	}
}

// entryOf replies an entry by its id. If there is none, it replies nothing and returns false.
func (c *call) entryOf(s *stream, id streamID) bool {
	var r keyspace.Record
	if !s.items.Get(entryKey(id), &r) {
		return false
	}
	c.entry(&r)
	return true
}

// lookupGroup finds the stream and the group in the first arguments. If ok is false, an error
// was replied.
func (c *call) lookupGroup() (g *streamGroup, ok bool) {
	s, ok := c.lookupStream(c.args[1])
	if !ok {
		return nil, false
	}
	if g, ok = s.group(c.args[2]); !ok {
		c.err(resp.NoKeyOrGroup(c.args[1], c.args[2]))
	}
	return g, ok
}

func xpending(c *call) {
	if len(c.args) == 3 {
		if g, ok := c.lookupGroup(); ok {
			c.pendingSummary(g)
		}
		return
	}
	rest, minIdleMs, ok := c.args[3:], int64(0), true
	if len(c.args) < 6 || len(c.args) > 9 {
		c.err(resp.ErrSyntax)
		return
	}
	if optionIs(rest[0], "IDLE") {
		if minIdleMs, ok = parseInt(rest[1]); !ok {
			c.err(resp.ErrNotInteger)
			return
		}
		if rest = rest[2:]; len(rest) < 3 {
			c.err(resp.ErrSyntax)
			return
		}
	}
	count, ok := parseInt(rest[2])
	if !ok {
		c.err(resp.ErrNotInteger)
		return
	}
	low, high, ok := c.streamRange(rest[0], rest[1])
	if !ok {
		return
	}
	g, ok := c.lookupGroup()
	if !ok {
		return
	}
	var consumer []byte
	if len(rest) > 3 {
		consumer = append([]byte{}, rest[3]...)
	}
	var found []pendingEntry
	g.pendingFrom(low, consumer, func(p pendingEntry) bool {
		if high.less(p.id) || int64(len(found)) >= count {
			return false
		}
		if minIdleMs <= 0 || c.now-p.deliveredMs >= minIdleMs {
			found = append(found, p)
		}
		return c.spend(1)
	})
	c.array(len(found))
	for _, p := range found {
		c.array(4)
		c.bulkString(p.id.String())
		c.bulk(p.consumer)
		c.int(max(c.now-p.deliveredMs, 0))
		c.int(int64(p.deliveries))
	}
}

// pendingSummary replies the number of pending entries, the first and the last id, and the
// number for each consumer.
func (c *call) pendingSummary(g *streamGroup) {
	from, to := g.s.span(g.pendingKey())
	c.array(4)
	c.int(int64(to - from))
	if from == to {
		c.null()
		c.null()
		c.nullArray()
		return
	}
	for _, position := range []int{from, to - 1} {
		r := g.s.items.At(position)
		c.bulkString(readStreamID(r.Key[len(r.Key)-16:]).String())
	}
	type owner struct {
		name  []byte
		count int
	}
	var owners []owner
	g.consumers(func(name []byte, _ int64) {
		if n := g.s.countOf(g.ownedKey(name)); n > 0 {
			owners = append(owners, owner{name, n})
		}
	})
	c.array(len(owners))
	for _, o := range owners {
		c.array(2)
		c.bulk(o.name)
		c.bulkString(formatInt(o.count))
	}
}

// consumers calls visit for all consumers, ordered by name.
func (g *streamGroup) consumers(visit func(name []byte, seenMs int64)) {
	prefix := g.consumersKey()
	from, to := g.s.span(prefix)
	for i := from; i < to; i++ {
		r := g.s.items.At(i)
		visit(r.Key[len(prefix):], readMs(r.Bytes()))
	}
}
