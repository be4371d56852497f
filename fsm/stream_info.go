package fsm

import "redoubt/resp"

func (c *call) id(id streamID) { c.bulkString(id.String()) }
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
func (s *stream) groups() (groups []*streamGroup) {
	from, to := s.span([]byte{tagGroup})
	for i := from; i < to; i++ {
		r := s.items.At(i)
		g, _ := s.group(append([]byte(nil), r.Key[1:]...))
		groups = append(groups, g)
	}
	return groups
}

func xinfoGroups(c *call) {
	s := c.infoStream()
	groups := s.groups()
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
	c.mapHeader(9 + countPresent(!full))
	c.named("length").int(int64(s.entries))
	c.named("radix-tree-keys").int(nodes)
	c.named("radix-tree-nodes").int(nodes + 1)
	c.named("last-generated-id").id(s.last)
	c.named("max-deleted-entry-id").id(s.deleted)
	c.named("entries-added").int(int64(s.added))
	c.named("recorded-first-entry-id").id(s.first())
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
	groups := s.groups()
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
			c.named("pending").firstPending(g, append([]byte{}, who.name...), count)
		})
	}
}

// firstPending replies the first pending entries of a consumer. If consumer is nil, it replies
// those of all consumers, with their names.
func (c *call) firstPending(g *streamGroup, consumer []byte, count int64) {
	var first []pendingEntry
	g.pendingFrom(streamID{}, consumer, func(p pendingEntry) bool {
		first = append(first, p)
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
		c.int(c.store.dateOf(p.deliveredMs))
		c.int(int64(p.deliveries))
	}
}
