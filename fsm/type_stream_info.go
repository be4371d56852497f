package fsm

import (
	"slices"
	"strconv"

	"redoubt/resp"
)

// This file has the commands that describe a stream and its groups: XPENDING and XINFO.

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
		consumer = append([]byte{}, c.copied(args[3])...)
	}
	var found []pendingEntry
	g.pendingFrom(low, consumer, func(p pendingEntry) bool {
		if high.less(p.id) || int64(len(found)) >= count {
			return false
		}
		if p.isIdleFor(minIdleMs, c.now) {
			c.countMemory(p.bytes())
			found = collect(c, found, p)
		}
		c.count(1)
		return true
	})
	c.array(len(found))
	for _, p := range found {
		c.array(4)
		c.id(p.id)
		c.bulk(p.consumer)
		if p.isReleased() {
			c.int(-1)
		} else {
			c.int(max(c.now-p.deliveredMs, 0))
		}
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
		c.id(idOf(&r))
	}
	type owner struct {
		name  []byte
		count int
	}
	var owners []owner
	g.consumers(func(who consumer) {
		if n := g.s.countOf(g.ownedKey(who.name)); n > 0 {
			c.countMemory(sliceHeaderBytes + 8)
			c.allocate(len(who.name))
			owners = collect(c, owners, owner{slices.Clone(who.name), n}) // the name would keep its page
		}
	})
	c.array(len(owners))
	for _, o := range owners {
		c.array(2)
		c.bulk(o.name)
		c.bulkString(strconv.Itoa(o.count))
	}
}

func (c *call) id(id streamID) { c.bulk(id.appendText(make([]byte, 0, maxIDTextBytes))) }

func (c *call) intOrNull(n int64, ok bool) {
	if ok {
		c.int(n)
	} else {
		c.null()
	}
}

// infoStream finds the stream of XINFO.
func (c *call) infoStream() *stream {
	s := c.lookupStream(c.args[2])
	c.refuseIf(s.items.Len() == 0, resp.ErrNoSuchKey)
	return s
}

// groups returns all groups, ordered by name.
func (c *call) groups(s *stream) (groups []*streamGroup) {
	const groupBytes = 96
	from, to := s.span([]byte{tagGroup})
	if m := c.store.meter; m.onlyCounts { // a trim may take any time, but not any memory
		m.onlyCounts = false
		defer func() { m.onlyCounts = true }()
	}
	c.countMemory((to - from) * groupBytes)
	for i := from; i < to; i++ {
		r := s.items.At(i)
		c.allocate(len(r.Key))
		g, _ := s.group(append([]byte(nil), c.copied(r.Key[1:])...))
		groups = collect(c, groups, g)
	}
	return groups
}

func xinfoGroups(c *call) {
	s := c.infoStream()
	groups := c.groups(s)
	c.array(len(groups))
	for _, g := range groups {
		c.mapHeader(6)
		c.named("name").bulk(g.name)
		c.named("consumers").int(int64(s.countOf(g.consumersKey())))
		c.named("pending").int(int64(s.countOf(g.pendingKey())))
		c.named("last-delivered-id").id(g.last)
		c.groupProgress(g)
	}
}

// groupProgress replies the number of entries that a group has read, and its lag.
func (c *call) groupProgress(g *streamGroup) {
	c.named("entries-read").intOrNull(g.read, g.read != unknownRead)
	c.named("lag").intOrNull(g.lag())
}

func xinfoConsumers(c *call) {
	s := c.infoStream()
	g := c.groupOfSubcommand(s)
	c.array(s.countOf(g.consumersKey()))
	since := func(ms int64) int64 { return max(c.now-ms, 0) }
	g.consumers(func(who consumer) {
		c.mapHeader(4)
		c.named("name").bulk(who.name)
		c.named("pending").int(int64(s.countOf(g.ownedKey(who.name))))
		c.named("idle").int(since(who.seenMs))
		c.named("inactive").int(unlessNever(who.activeMs, since))
	})
}

func xinfoStream(c *call) {
	s := c.infoStream()
	args, count := c.from(3), int64(10)
	full := args.option("FULL", 0)
	if full && len(args) == 2 && args.option("COUNT", 1) {
		if n := c.integer(args.next()); n >= 0 {
			count = n
		}
	}
	if len(args) > 0 {
		c.refuse(resp.SubcommandSyntax("xinfo", c.args[1]))
	}
	node := c.store.streamNode()
	nodes := int64((s.entries + node - 1) / node)
	d := c.idmpOf(s)
	c.mapHeader(9 + idmpInfoPairs*countPresent(d.isStored) + countPresent(!full))
	c.named("length").int(int64(s.entries))
	c.named("radix-tree-keys").int(nodes)
	c.named("radix-tree-nodes").int(nodes + 1)
	c.named("last-generated-id").id(s.last)
	c.named("max-deleted-entry-id").id(s.deleted)
	c.named("entries-added").int(int64(s.added))
	c.named("recorded-first-entry-id").id(s.first())
	if d.isStored {
		d.replyInfo()
	}
	if full {
		c.named("entries").entriesBetween(s, 0, c.upTo(0, s.entries, count))
		c.fullGroups(s, count)
		return
	}
	c.named("groups").int(int64(s.countOf([]byte{tagGroup})))
	c.named("first-entry").entryAt(s, 0)
	c.named("last-entry").entryAt(s, s.entries-1)
}

// entryAt replies entry number i, or null for an empty stream.
func (c *call) entryAt(s *stream, i int) {
	if s.entries == 0 {
		c.null()
		return
	}
	r := s.items.At(s.entriesAt + i)
	c.entry(&r)
}

// fullGroups replies all data of all groups. It replies only the first count pending entries.
func (c *call) fullGroups(s *stream, count int64) {
	groups := c.groups(s)
	c.named("groups").array(len(groups))
	for _, g := range groups {
		c.mapHeader(7)
		c.named("name").bulk(g.name)
		c.named("last-delivered-id").id(g.last)
		c.groupProgress(g)
		c.named("pel-count").int(int64(s.countOf(g.pendingKey())))
		c.named("pending").firstPending(g, nil, count)
		c.named("consumers").array(s.countOf(g.consumersKey()))
		g.consumers(func(who consumer) {
			c.mapHeader(5)
			c.named("name").bulk(who.name)
			c.named("seen-time").int(c.store.dateOf(who.seenMs))
			c.named("active-time").int(unlessNever(who.activeMs, c.store.dateOf))
			c.named("pel-count").int(int64(s.countOf(g.ownedKey(who.name))))
			c.named("pending").firstPending(g, append(s.allocate(len(who.name)), who.name...), count)
		})
	}
}

// firstPending replies the first pending entries of a consumer. If consumer is nil, it replies
// those of all consumers, with their names.
func (c *call) firstPending(g *streamGroup, consumer []byte, count int64) {
	var first []pendingEntry
	g.pendingFrom(streamID{}, consumer, func(p pendingEntry) bool {
		c.countMemory(p.bytes())
		first = collect(c, first, p)
		return count == 0 || int64(len(first)) < count
	})
	c.array(len(first))
	for _, p := range first {
		if consumer == nil {
			c.array(4)
			c.id(p.id)
			c.bulk(p.consumer)
		} else {
			c.array(3)
			c.id(p.id)
		}
		c.int(c.deliveryDate(&p))
		c.int(int64(p.deliveries))
	}
}
