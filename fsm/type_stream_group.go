package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// streamGroup is a consumer group. It stores the last delivered id. For each entry that was
// delivered but not acknowledged, it also stores the consumer.
type streamGroup struct {
	s    *stream
	name []byte
	last streamID // delivered
	read int64    // the number of entries from the beginning up to last, or unknownRead

	hasIndex bool      // by time of delivery, see type_stream_claim.go
	gap      *indexGap // nil: the index lacks no entry
}

const unknownRead = -1

// pendingEntry is an entry that was delivered but not acknowledged.
type pendingEntry struct {
	id          streamID
	consumer    []byte
	deliveredMs int64 // log time
	deliveries  uint64
}

// bytes returns about the memory of p.
func (p *pendingEntry) bytes() int { return 56 + len(p.consumer) }

// withName appends a name, preceded by its length.
func withName(key, name []byte) []byte {
	return append(binary.AppendUvarint(key, uint64(len(name))), name...)
}

func (s *stream) groupKey(name []byte) []byte {
	return append(append(s.allocate(1+len(name)), tagGroup), name...)
}

// prefix returns the beginning of the keys of one kind. It has room for the name of a consumer, and for the numbers
// that end a key.
func (g *streamGroup) prefix(tag byte, consumer []byte) []byte {
	const restBytes = 1 + 2*binary.MaxVarintLen32 + deliveryBytes
	key := g.s.allocate(len(g.name) + len(consumer) + restBytes)
	return withName(append(key, tag), g.name)
}

func (g *streamGroup) consumersKey() []byte { return g.prefix(tagConsumer, nil) }
func (g *streamGroup) pendingKey() []byte   { return g.prefix(tagPending, nil) }

func (g *streamGroup) ownedKey(consumer []byte) []byte {
	return withName(g.prefix(tagOwned, consumer), consumer)
}

// group returns a group; ok is false if there is none.
func (s *stream) group(name []byte) (g *streamGroup, ok bool) {
	var r keyspace.Record
	if s.items.Len() == 0 || !s.items.Get(s.groupKey(name), &r) {
		return nil, false
	}
	value := r.Bytes()
	g = &streamGroup{s: s, name: name, last: readStreamID(value), read: int64(binary.BigEndian.Uint64(value[16:]))}
	g.hasIndex = len(value) > 24
	if len(value) > 25 {
		g.gap = readIndexGap(value[25:])
	}
	return g, true
}

func (g *streamGroup) write() {
	value := binary.BigEndian.AppendUint64(g.last.append(nil), uint64(g.read))
	if g.hasIndex {
		value = append(value, 1)
	}
	if g.gap != nil {
		value = g.gap.append(value)
	}
	g.s.put(g.s.groupKey(g.name), value)
}

// span returns the positions of the items whose keys begin with prefix.
func (s *stream) span(prefix []byte) (from, to int) {
	end := append(s.allocate(len(prefix)), prefix...)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return s.items.Rank(prefix), s.items.Rank(end)
}

// countOf returns the number of items whose keys begin with prefix.
func (s *stream) countOf(prefix []byte) int {
	from, to := s.span(prefix)
	return to - from
}

// eventBytes is the memory of one event. A node with a listener keeps it until the command has ended.
const eventBytes = 256

// emitPending is setPending, and also emits an event for the listener.
func (g *streamGroup) emitPending(e *edit, p pendingEntry) {
	e.call.countMemory(eventBytes + len(e.Key))
	g.setPending(p)
	if g.hasIndex { // otherwise no client waits with CLAIM
		e.group = g
	}
	e.call.propagate("XCLAIM", e.Key, g.name, p.consumer, 0, p.id,
		"TIME", e.call.store.dateOf(p.deliveredMs), "RETRYCOUNT", int64(p.deliveries), "FORCE", "JUSTID")
	e.emit(e.call.spec.Name)
}

// emitRead emits an event with the last delivered id of the group.
func (g *streamGroup) emitRead(e *edit) {
	e.call.propagate("XGROUP", "SETID", e.Key, g.name, g.last, "ENTRIESREAD", g.read)
	e.emit(e.call.spec.Name)
}

// idOf returns the id at the end of the key of a record.
func idOf(r *keyspace.Record) streamID { return readStreamID(r.Key[len(r.Key)-idBytes:]) }

// pendingHeadBytes is the part of the value of a pending entry before its consumer.
const pendingHeadBytes = 16

func (s *stream) readPending(r *keyspace.Record) pendingEntry {
	value := r.AppendTo(s.allocate(r.Len()))
	return pendingEntry{
		id:          idOf(r),
		deliveredMs: int64(binary.BigEndian.Uint64(value)),
		deliveries:  binary.BigEndian.Uint64(value[8:]),
		consumer:    value[pendingHeadBytes:],
	}
}

// pending returns the pending entry with an id; ok is false if there is none.
func (g *streamGroup) pending(id streamID) (p pendingEntry, ok bool) {
	var r keyspace.Record
	if !g.s.items.Get(id.append(g.pendingKey()), &r) {
		return pendingEntry{id: id}, false
	}
	return g.s.readPending(&r), true
}

// setPending stores an entry as pending for its consumer. If another consumer had the entry, it
// loses the entry.
func (g *streamGroup) setPending(p pendingEntry) {
	g.acknowledge(p.id)
	g.putPending(p)
	if !p.isReleased() {
		g.putOwned(p.consumer, p.id)
	}
	if g.hasIndex {
		g.s.put(g.deliveryKey(delivery{p.deliveredMs, p.id}), nil)
	}
}

func (g *streamGroup) putPending(p pendingEntry) {
	value := g.s.allocate(pendingHeadBytes + len(p.consumer))
	value = binary.BigEndian.AppendUint64(value, uint64(p.deliveredMs))
	value = append(binary.BigEndian.AppendUint64(value, p.deliveries), p.consumer...)
	g.s.put(p.id.append(g.pendingKey()), value)
}

func (g *streamGroup) putOwned(consumer []byte, id streamID) {
	g.s.put(id.append(g.ownedKey(consumer)), nil)
}

// acknowledge removes a pending entry and reports whether it existed.
func (g *streamGroup) acknowledge(id streamID) bool {
	p, ok := g.pending(id)
	if ok {
		g.s.items.Remove(id.append(g.pendingKey()))
		g.s.items.Remove(id.append(g.ownedKey(p.consumer)))
	}
	if ok && g.hasIndex {
		g.s.items.Remove(g.deliveryKey(delivery{p.deliveredMs, id}))
	}
	return ok
}

// acknowledgeSorted is acknowledge for ids that ascend. It removes page by page, and returns the ids that
// were pending. It leaves a rest when the keys of their consumers take maxBytes.
func (g *streamGroup) acknowledgeSorted(c *call, ids []streamID, maxBytes int) (acknowledged, rest []streamID) {
	keys := func(yield func([]byte) bool) {
		for prefix := g.pendingKey(); len(ids) > 0 && maxBytes > 0 && yield(ids[0].append(prefix)); {
			ids = ids[1:]
		}
	}
	var owned [][]byte
	var indexed []delivery
	g.s.items.RemoveSorted(keys, func(r *keyspace.Record) {
		p := g.s.readPending(r)
		acknowledged = collect(c, acknowledged, p.id)
		owned = collect(c, owned, p.id.append(g.ownedKey(p.consumer)))
		maxBytes -= len(owned[len(owned)-1])
		if g.hasIndex {
			indexed = collect(c, indexed, deliveryOf(r))
		}
	})
	slices.SortFunc(owned, bytes.Compare)
	g.s.items.RemoveSorted(slices.Values(owned), func(*keyspace.Record) {})
	g.unindex(indexed)
	return acknowledged, ids
}

// pendingFrom calls visit for the pending entries from an id on, until it returns false. If
// consumer is not nil, it visits only the entries of this consumer.
func (g *streamGroup) pendingFrom(low streamID, consumer []byte, visit func(pendingEntry) bool) {
	prefix := g.pendingKey()
	if consumer != nil {
		prefix = g.ownedKey(consumer)
	}
	_, to := g.s.span(prefix)
	g.s.items.Between(g.s.items.Rank(low.append(prefix)), to, func(r *keyspace.Record) bool {
		if consumer == nil {
			return visit(g.s.readPending(r))
		}
		p, _ := g.pending(idOf(r))
		return visit(p)
	})
}

// firstPendingFrom returns the lowest pending id from an id on, or maxStreamID.
func (g *streamGroup) firstPendingFrom(low streamID) streamID {
	prefix := g.pendingKey()
	if at := g.s.items.Rank(low.append(prefix)); at < g.s.items.Len() {
		if r := g.s.items.At(at); bytes.HasPrefix(r.Key, prefix) {
			return idOf(&r)
		}
	}
	return maxStreamID
}

// pendingIDs returns the ids of the first count entries that pendingFrom visits; 0 means all.
func (g *streamGroup) pendingIDs(c *call, low streamID, consumer []byte, count int64) (ids []streamID) {
	g.pendingFrom(low, consumer, func(p pendingEntry) bool {
		ids = collect(c, ids, p.id)
		return int64(len(ids)) != count
	})
	return ids
}

// removeAll removes all items whose keys begin with prefix.
func (s *stream) removeAll(prefix []byte) { s.items.RemoveBetween(s.span(prefix)) }

// acknowledgeAll removes the pending entries of a consumer, and returns their number.
func (c *call) acknowledgeAll(g *streamGroup, consumer []byte) int {
	from, to := g.s.span(g.ownedKey(consumer))
	keys := func(yield func([]byte) bool) {
		key := streamID{}.append(g.pendingKey())
		g.s.items.Between(from, to, func(owned *keyspace.Record) bool {
			return yield(idOf(owned).append(key[:len(key)-idBytes]))
		})
	}
	c.allocate((to - from) * sliceHeaderBytes) // for the positions
	var indexed []delivery
	g.s.items.RemoveSorted(keys, func(pending *keyspace.Record) {
		if g.hasIndex {
			indexed = collect(c, indexed, deliveryOf(pending))
		}
	})
	g.unindex(indexed)
	g.s.removeAll(g.ownedKey(consumer))
	return to - from
}

// hasUnread reports whether the stream has entries that the group has not read.
func (g *streamGroup) hasUnread() bool { return g.s.entries > 0 && g.last.less(g.s.at(g.s.entries-1)) }

// delivered updates the group after it has read an entry.
func (g *streamGroup) delivered(id streamID) {
	if !g.last.less(id) {
		return
	}
	if g.read != unknownRead && !g.mayHaveMissed() {
		g.read++
	} else if g.s.added > 0 {
		g.read = g.s.readUpTo(id)
	}
	g.last = id
}

// mayHaveMissed reports whether the count of read entries may be wrong after the next read, because
// entries were trimmed or deleted.
func (g *streamGroup) mayHaveMissed() bool {
	return g.last.less(g.s.first()) || g.s.deletedSince(g.last)
}

// deletedSince reports whether an entry with this id or a higher one may have been deleted.
func (s *stream) deletedSince(id streamID) bool {
	return s.entries > 0 && s.deleted != (streamID{}) && !s.deleted.less(id) && !s.deleted.less(s.first())
}

// readUpTo returns the number of entries ever added up to an id, or unknownRead if this is not
// known.
func (s *stream) readUpTo(id streamID) int64 {
	first := s.first()
	switch {
	case s.added == 0:
		return 0
	case s.entries == 0 && !s.last.less(id), id == s.last:
		return int64(s.added)
	case s.last.less(id):
		return unknownRead
	case s.deleted != (streamID{}) && !s.deleted.less(first):
		return unknownRead
	case id.less(first):
		return int64(s.added) - int64(s.entries)
	case id == first:
		return int64(s.added) - int64(s.entries) + 1
	}
	return unknownRead
}

// lag returns the number of entries that the group has not read; ok is false if this is not
// known.
func (g *streamGroup) lag() (lag int64, ok bool) {
	read := g.read
	switch {
	case g.s.added == 0:
		return 0, true
	case g.s.entries == 0 || g.last.less(g.s.first()) && g.s.deleted.less(g.s.first()):
		return int64(g.s.entries), true // all entries are unread
	case read == unknownRead || g.s.deletedSince(g.last):
		read = g.s.readUpTo(g.last)
	}
	return int64(g.s.added) - read, read != unknownRead
}

// consumer is a member of a consumer group. Its times are log time.
type consumer struct {
	name     []byte
	seenMs   int64 // when it last tried to read or claim
	activeMs int64 // when it last got a pending entry, or neverActive
}

const neverActive = rdb.NeverActive

func (g *streamGroup) consumerKey(name []byte) []byte {
	return append(g.prefix(tagConsumer, name), name...)
}

func (g *streamGroup) hasConsumer(name []byte) bool { return hasItem(g.s.items, g.consumerKey(name)) }

// readConsumer reads a record. A consumer from before level 3 has only one time, which counts for both.
func readConsumer(name []byte, r *keyspace.Record) consumer {
	value := r.Bytes()
	return consumer{name, int64(binary.BigEndian.Uint64(value)), int64(binary.BigEndian.Uint64(value[len(value)-8:]))}
}

func (c *call) writeConsumer(g *streamGroup, who consumer) {
	value := binary.BigEndian.AppendUint64(nil, uint64(who.seenMs))
	value = binary.BigEndian.AppendUint64(value, uint64(who.activeMs))
	g.s.put(g.consumerKey(who.name), value)
}

// seen notes that a consumer tries to read or claim now, and whether it gets a pending entry. It
// creates the consumer if necessary, and reports whether it did.
func (c *call) seen(g *streamGroup, name []byte, isActive bool) (created bool) {
	var r keyspace.Record
	who := consumer{c.copied(name), c.now, neverActive}
	existed := g.s.items.Get(g.consumerKey(name), &r)
	if isActive {
		who.activeMs = c.now
	} else if existed {
		who.activeMs = readConsumer(name, &r).activeMs
	}
	c.writeConsumer(g, who)
	return !existed
}

// emitSeen is seen, and also emits an event for a new consumer.
func (g *streamGroup) emitSeen(e *edit, name []byte, isActive bool) {
	if e.call.seen(g, name, isActive) {
		e.call.propagate("XGROUP", "CREATECONSUMER", e.Key, g.name, name)
		e.emit("xgroup-createconsumer")
	}
}

// consumers calls visit for all consumers, ordered by name.
func (g *streamGroup) consumers(visit func(consumer)) {
	prefix := g.consumersKey()
	from, to := g.s.span(prefix)
	for i := from; i < to; i++ {
		r := g.s.items.At(i)
		visit(readConsumer(r.Key[len(prefix):], &r))
	}
}

// unlessNever converts the time at which a consumer was active.
func unlessNever(activeMs int64, convert func(ms int64) int64) int64 {
	if activeMs == neverActive {
		return neverActive
	}
	return convert(activeMs)
}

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
	_, exists := s.group(c.copied(c.args[3]))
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
	g, ok := s.group(c.copied(c.args[2]))
	if !ok {
		c.refuse(resp.NoKeyOrGroup(c.copied(c.args[1]), c.args[2]))
	}
	return g
}

// groupOfSubcommand is groupOf for XGROUP and XINFO.
func (c *call) groupOfSubcommand(s *stream) *streamGroup {
	g, ok := s.group(c.copied(c.args[3]))
	if !ok {
		c.refuse(resp.NoGroupForKey(c.args[3], c.copied(c.args[2])))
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
	e.group = g
	e.doneUnwatched("xgroup-setid")
	c.ok()
}

func xgroupDestroy(c *call) {
	e, s := c.editStream(c.args[2])
	c.refuseIf(!e.existed, resp.ErrXGroupNoKey)
	g, ok := s.group(c.copied(c.args[3]))
	if !ok {
		c.int(0)
		return
	}
	before := e.ValueBytes()
	for _, prefix := range [][]byte{g.consumersKey(), g.pendingKey(), g.prefix(tagOwned, nil)} {
		s.removeAll(prefix)
	}
	c.count(int(before-e.ValueBytes()) / copiedBytes) // names may be long
	if g.hasIndex {
		s.removeAll(g.indexKey())
	}
	s.items.Remove(s.groupKey(g.name))
	e.group = g
	e.doneUnwatched("xgroup-destroy")
	c.int(1)
}

func xgroupCreateConsumer(c *call) {
	e, g := c.editGroup()
	if g.hasConsumer(c.copied(c.args[4])) {
		c.int(0)
		return
	}
	c.seen(g, c.args[4], false)
	e.doneUnwatched("xgroup-createconsumer")
	c.int(1)
}

func xgroupDelConsumer(c *call) {
	e, g := c.editGroup()
	if !g.hasConsumer(c.copied(c.args[4])) {
		c.int(0)
		return
	}
	pending := c.acknowledgeAll(g, c.args[4])
	g.s.items.Remove(g.consumerKey(c.args[4]))
	e.doneUnwatched("xgroup-delconsumer")
	c.int(int64(pending))
}

func xack(c *call) {
	e, s := c.editStream(c.args[1])
	g, ok := s.group(c.copied(c.args[2]))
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
		e.emit("xack")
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
	o.reserve = c.newReserve()
	o.growthBytes = c.growthBytes() / 2 // the rest is for the last entry, and for other consumers
	c.allocate(len(o.keys) * openedBytes)
	reads := make([]groupRead, 0, len(o.keys))
	for i, key := range o.keys {
		g, ok := c.lookupStream(key).group(c.copied(o.group))
		if !ok {
			c.refuse(resp.NoGroupForRead(c.copied(key), o.group))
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
	if served == 0 && c.isServed() { // it must not create its consumer again after a DELCONSUMER
		c.noEntries(&o)
		return
	}
	c.readStreams(&o, reads, served)
	if served == 0 {
		c.noEntries(&o)
	}
}

// readStreams replies the entries of the streams that have any, as far as they fit. served is their number.
func (c *call) readStreams(o *xreadOptions, reads []groupRead, served int) {
	start, replied := len(c.out), 0
	if served > 0 {
		c.streamsHeader(served)
	}
	first := len(c.out)
	for i, key := range o.keys {
		if reads[i].g != nil && c.hasRoomForEntry(o) {
			c.streamHeader(key)
			c.readForGroup(key, o, reads[i])
			replied++
		} else {
			e, s := c.editStream(key)
			g, _ := s.group(o.group)
			g.emitSeen(&e, o.consumer, false)
			e.put(false)
		}
	}
	if replied < served { // the type of the header stays
		c.out = slices.Replace(c.out, start+1, first, resp.AppendArray(nil, replied)[1:]...)
	}
}

// readForGroup replies the entries of one stream for a consumer, and marks them as pending.
func (c *call) readForGroup(key []byte, o *xreadOptions, read groupRead) {
	e, s := c.editStream(key) // open the edit again, because a key may be named twice
	g, _ := s.group(o.group)
	g.emitSeen(&e, o.consumer, !read.history && !o.noAck)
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
		idle, _ = c.idleEntries(g, o.claim.minIdleMs, c.idleCount(o))
		history = []int64{0, 0}
	}
	if len(idle) > 0 {
		g.emitSeen(e, o.consumer, true)
	}
	from, to := 0, 0
	if next, ok := g.last.next(); ok {
		from, to = g.s.between(next, maxStreamID)
		to = c.upTo(from-len(idle), to, o.count) // COUNT includes the idle entries
	}
	delivered := c.entriesThatFit(e, o, len(idle)+to-from, func(i int) {
		if i < len(idle) {
			c.claimIdle(e, g, idle[i], o.consumer)
			return
		}
		r := g.s.items.At(g.s.entriesAt + from + i - len(idle))
		c.entryWith(&r, history...)
		id := readStreamID(r.Key[1:])
		g.delivered(id)
		if !o.noAck {
			g.emitPending(e, pendingEntry{id: id, consumer: o.consumer, deliveredMs: c.now, deliveries: 1})
		}
	})
	if delivered > len(idle) {
		g.emitRead(e)
	}
}

// idleCount returns how many idle entries the command looks for. The search comes before entriesThatFit, so
// it must leave most of the steps.
func (c *call) idleCount(o *xreadOptions) int64 {
	const searchSteps = 100 // for one entry, at most
	if c.isScripted() {
		return o.count
	}
	return min(cmp.Or(o.count, math.MaxInt64), int64(c.maxDeliveries()), max(1, c.store.meter.steps/(2*searchSteps)))
}

// hasRoomForEntry reports whether XREADGROUP replies another entry. It ends before the command would
// pass a limit. Otherwise a consumer without COUNT could never read a long backlog. A script gets all entries or an
// error, because its later steps may rely on that.
func (c *call) hasRoomForEntry(o *xreadOptions) bool {
	if o.longestBytes == 0 || c.isScripted() {
		return true
	}
	s := c.store
	if s.disk.WriteBytes > 0 && s.takenDiskBytes() > s.disk.WriteBytes/4 {
		return false // the remaining streams need the rest: the command changes a page in each
	}
	return o.growthBytes >= 0 && s.meter.steps >= o.reserve.steps &&
		s.meter.replyBytes-int64(o.longestBytes) >= o.reserve.replyBytes
}

// reserve is a part of the limits of a meter, which a command leaves for its end.
type reserve struct{ steps, replyBytes int64 }

// newReserve returns an eighth of what is left. The reply also stays within an eighth of the capacity, because
// by default the replies of all clients may take no more than the whole.
func (c *call) newReserve() reserve {
	s, m := c.store, c.store.meter
	r := reserve{m.steps / 8, m.replyBytes / 8}
	if s.settings.hasLimit() {
		r.replyBytes = max(r.replyBytes, m.replyBytes-s.capacityBytes()/8)
	}
	return r
}

// entriesThatFit replies an array of up to n entries, and returns their number.
func (c *call) entriesThatFit(e *edit, o *xreadOptions, n int, reply func(i int)) (replied int) {
	start := len(c.out)
	c.array(n)
	first := len(c.out)
	for ; replied < n; replied++ {
		if replied > 0 && !c.hasRoomForEntry(o) {
			c.out = slices.Replace(c.out, start, first, resp.AppendArray(nil, replied)...)
			break
		}
		before, valueBytes := len(c.out), e.ValueBytes()
		reply(replied)
		o.growthBytes -= e.ValueBytes() - valueBytes
		o.longestBytes = max(o.longestBytes, len(c.out)-before)
	}
	return replied
}

// consumerHistory replies the pending entries of a consumer. That counts as a delivery, unless the
// entry was deleted.
func (c *call) consumerHistory(e *edit, g *streamGroup, o *xreadOptions, from streamID) {
	ids := g.pendingIDs(c, from, o.consumer, min(cmp.Or(o.count, math.MaxInt64), int64(c.maxDeliveries())))
	c.entriesThatFit(e, o, len(ids), func(i int) {
		id := ids[i]
		if !c.entryOf(g.s, id) {
			c.array(2)
			c.id(id)
			c.nullArray()
			return
		}
		p, _ := g.pending(id)
		p.deliveredMs = c.now
		p.countDelivery()
		g.emitPending(e, p)
	})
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
