package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands of consumer groups. As in Redis, WATCH ignores their changes, so they call
// doneUnwatched.

func xgroupCreate(c *call) {
	makeStream, read := c.xgroupOptions(true)
	e, s := c.editStream(c.args[2])
	c.refuseIf(!e.existed && !makeStream, resp.ErrXGroupNoKey)
	if len(c.args) > 8 { // an option is repeated
		c.refuse(resp.SubcommandSyntax("xgroup", c.args[1]))
	}
	id := c.xgroupID(s, parseStreamID)
	if !e.existed {
		s.writeHead() // Redis keeps the empty stream even after an error
	}
	_, exists := s.group(c.args[3])
	c.refuseIf(exists, resp.ErrBusyGroup)
	g := streamGroup{s: s, name: c.args[3], last: id, read: read}
	g.write()
	if e.existed {
		e.doneUnwatched("xgroup-create")
	} else {
		e.done("xgroup-create")
	}
	c.ok()
}

// xgroupOptions reads the arguments after the id.
func (c *call) xgroupOptions(create bool) (makeStream bool, read int64) {
	read = unknownRead
	for args := c.from(5); len(args) > 0; {
		switch {
		case create && args.option("MKSTREAM", 0):
			makeStream = true
		case args.option("ENTRIESREAD", 1):
			read = c.integer(args.next())
			c.refuseIf(read < 0 && read != unknownRead, resp.ErrEntriesRead)
		default:
			c.refuse(resp.SubcommandSyntax("xgroup", c.args[1]))
		}
	}
	return makeStream, read
}

// xgroupID reads the id from which a group starts to read. $ means the last id; parse reads all
// other forms.
func (c *call) xgroupID(s *stream, parse func([]byte, uint64) (streamID, bool)) streamID {
	if string(c.args[4]) == "$" {
		return s.last
	}
	id, ok := parse(c.args[4], 0)
	c.refuseIf(!ok, resp.ErrStreamID)
	return id
}

// editGroup is editStream for XGROUP commands that need an existing group.
func (c *call) editGroup() (edit, *streamGroup) {
	e, s := c.editStream(c.args[2])
	c.refuseIf(!e.existed, resp.ErrXGroupNoKey)
	return e, c.groupOfSubcommand(s)
}

// groupOf finds the group that a command names after its key.
func (c *call) groupOf(s *stream) *streamGroup {
	g, ok := s.group(c.args[2])
	if !ok {
		c.refuse(resp.NoKeyOrGroup(c.args[1], c.args[2]))
	}
	return g
}

// groupOfSubcommand is groupOf for XGROUP and XINFO.
func (c *call) groupOfSubcommand(s *stream) *streamGroup {
	g, ok := s.group(c.args[3])
	if !ok {
		c.refuse(resp.NoGroupForKey(c.args[3], c.args[2]))
	}
	return g
}

func xgroupSetID(c *call) {
	_, read := c.xgroupOptions(false)
	e, g := c.editGroup()
	if len(c.args) > 7 {
		c.refuse(resp.SubcommandSyntax("xgroup", c.args[1]))
	}
	id := c.xgroupID(g.s, parseStreamEnd)
	g.last, g.read = id, read
	g.write()
	e.doneUnwatched("xgroup-setid")
	c.ok()
}

func xgroupDestroy(c *call) {
	e, s := c.editStream(c.args[2])
	c.refuseIf(!e.existed, resp.ErrXGroupNoKey)
	g, ok := s.group(c.args[3])
	if !ok {
		c.int(0)
		return
	}
	for _, prefix := range [][]byte{g.consumersKey(), g.pendingKey(), withName([]byte{tagOwned}, g.name)} {
		s.removeAll(prefix)
	}
	if g.hasIndex {
		s.removeAll(g.indexKey())
	}
	s.items.Remove(groupKey(g.name))
	e.doneUnwatched("xgroup-destroy")
	c.int(1)
}

func xgroupCreateConsumer(c *call) {
	e, g := c.editGroup()
	if g.hasConsumer(c.args[4]) {
		c.int(0)
		return
	}
	c.seen(g, c.args[4], false)
	e.doneUnwatched("xgroup-createconsumer")
	c.int(1)
}

func xgroupDelConsumer(c *call) {
	e, g := c.editGroup()
	if !g.hasConsumer(c.args[4]) {
		c.int(0)
		return
	}
	ids := g.pendingIDs(streamID{}, c.args[4], 0)
	for _, id := range ids {
		g.acknowledge(id)
	}
	g.s.items.Remove(g.consumerKey(c.args[4]))
	e.doneUnwatched("xgroup-delconsumer")
	c.int(int64(len(ids)))
}

func xack(c *call) {
	e, s := c.editStream(c.args[1])
	g, ok := s.group(c.args[2])
	if !ok {
		c.int(0)
		return
	}
	ids := c.streamIDs(c.args[3:])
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
	o := c.xreadOptions(true)
	reads := make([]groupRead, 0, len(o.keys))
	for i, key := range o.keys {
		g, ok := c.lookupStream(key).group(o.group)
		if !ok {
			c.refuse(resp.NoGroupForRead(key, o.group))
		}
		c.refuseIf(string(o.ids[i]) == "$", resp.ErrXReadGroupDollar)
		c.refuseIf(string(o.ids[i]) == "+", resp.ErrXReadGroupPlus)
		read := groupRead{g: g, history: string(o.ids[i]) != ">"}
		if read.history {
			read.after = c.streamID(o.ids[i])
		}
		reads = append(reads, read)
	}
	served := 0
	for i := range reads {
		if r := &reads[i]; r.history || c.hasEntries(o.keys[i], r.g, &o) {
			served++
		} else {
			r.g = nil
		}
	}
	if served == 0 && c.isServed() { // any change of the stream runs the command again, also DELCONSUMER
		c.noEntries(&o)
		return
	}
	if served > 0 {
		c.streamsHeader(served)
	}
	for i, key := range o.keys {
		if reads[i].g != nil {
			c.streamHeader(key)
			c.readForGroup(key, &o, reads[i])
		} else {
			e, s := c.editStream(key)
			g, _ := s.group(o.group)
			g.reportSeen(&e, o.consumer, false)
			e.put(false)
		}
	}
	if served == 0 {
		c.noEntries(&o)
	}
}

// readForGroup replies the entries of one stream for a consumer, and marks them as pending.
func (c *call) readForGroup(key []byte, o *xreadOptions, read groupRead) {
	e, s := c.editStream(key) // open the edit again, because a key may be named twice
	g, _ := s.group(o.group)
	g.reportSeen(&e, o.consumer, !read.history && !o.noAck)
	defer func() {
		g.write()
		e.put(false)
	}()
	switch next, ok := read.after.next(); {
	case !read.history:
		c.deliver(&e, g, o)
	case ok:
		c.consumerHistory(&e, g, o, next)
	default:
		c.array(0)
	}
}

// deliver replies the idle entries that the command claims, and then those that the group has not read.
func (c *call) deliver(e *edit, g *streamGroup, o *xreadOptions) {
	var idle []streamID
	var history []int64 // of a new entry: its idle time and its earlier deliveries
	if o.claim.isOn {
		idle, _ = c.idleEntries(g, o.claim.minIdleMs, o.count)
		history = []int64{0, 0}
	}
	if len(idle) > 0 {
		g.reportSeen(e, o.consumer, true)
	}
	from, to := 0, 0
	if next, ok := g.last.next(); ok {
		from, to = g.s.between(next, maxStreamID)
		to = c.upTo(from-len(idle), to, o.count) // COUNT includes the idle entries
	}
	c.array(len(idle) + to - from)
	for _, id := range idle {
		c.claimIdle(e, g, id, o.consumer)
	}
	for i := from; i < to; i++ {
		r := g.s.items.At(g.s.entriesAt + i)
		c.entryWith(&r, history...)
		id := readStreamID(r.Key[1:])
		g.delivered(id)
		if !o.noAck {
			g.reportPending(e, pendingEntry{id: id, consumer: o.consumer, deliveredMs: c.now, deliveries: 1})
		}
	}
	if from < to {
		g.reportRead(e)
	}
}

// consumerHistory replies the pending entries of a consumer. That counts as a delivery, unless the
// entry was deleted.
func (c *call) consumerHistory(e *edit, g *streamGroup, o *xreadOptions, from streamID) {
	ids := g.pendingIDs(from, o.consumer, o.count)
	c.array(len(ids))
	for _, id := range ids {
		if !c.entryOf(g.s, id) {
			c.array(2)
			c.id(id)
			c.nullArray()
			continue
		}
		p, _ := g.pending(id)
		p.deliveredMs, p.deliveries = c.now, p.deliveries+1
		g.reportPending(e, p)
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

func xpending(c *call) {
	if len(c.args) == 3 {
		c.pendingSummary(c.groupOf(c.lookupStream(c.args[1])))
		return
	}
	c.refuseIf(len(c.args) < 6 || len(c.args) > 9, resp.ErrSyntax)
	args, minIdleMs := c.from(3), int64(0)
	if args.option("IDLE", 1) {
		minIdleMs = c.integer(args.next())
		c.refuseIf(len(args) < 3, resp.ErrSyntax)
	}
	count := c.integer(args[2])
	low, high := c.streamRange(args[0], args[1])
	g := c.groupOf(c.lookupStream(c.args[1]))
	var consumer []byte
	if len(args) > 3 {
		consumer = append([]byte{}, args[3]...)
	}
	var found []pendingEntry
	g.pendingFrom(low, consumer, func(p pendingEntry) bool {
		if high.less(p.id) || int64(len(found)) >= count {
			return false
		}
		if minIdleMs <= 0 || c.now-p.deliveredMs >= minIdleMs {
			found = append(found, p)
		}
		c.count(1)
		return true
	})
	c.array(len(found))
	for _, p := range found {
		c.array(4)
		c.id(p.id)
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
	g.consumers(func(who consumer) {
		if n := g.s.countOf(g.ownedKey(who.name)); n > 0 {
			owners = append(owners, owner{who.name, n})
		}
	})
	c.array(len(owners))
	for _, o := range owners {
		c.array(2)
		c.bulk(o.name)
		c.bulkString(strconv.Itoa(o.count))
	}
}
