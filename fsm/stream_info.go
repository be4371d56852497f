package fsm

import (
	"encoding/binary"
	"strconv"
	"strings"

	"redoubt/resp"
)

func formatInt(n int) string   { return strconv.Itoa(n) }
func readMs(b []byte) int64    { return int64(binary.BigEndian.Uint64(b)) }
func upper(word []byte) string { return strings.ToUpper(string(word)) }
func (c *call) id(id streamID) { c.bulkString(id.String()) }
func (c *call) intOrNull(n int64, ok bool) {
	if ok {
		c.int(n)
	} else {
		c.null()
	}
}

// infoStream finds the stream of XINFO. If ok is false, an error was replied.
func (c *call) infoStream() (s *stream, ok bool) {
	s, ok = c.lookupStream(c.args[2])
	if ok && s.items.Len() == 0 {
		c.err(resp.ErrNoSuchKey)
		return nil, false
	}
	return s, ok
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
	s, ok := c.infoStream()
	if !ok {
		return
	}
	groups := s.groups()
	c.array(len(groups))
	for _, g := range groups {
		c.mapHeader(6)
		c.bulkString("name")
		c.bulk(g.name)
		c.bulkString("consumers")
		c.int(int64(s.countOf(g.consumersKey())))
		c.bulkString("pending")
		c.int(int64(s.countOf(g.pendingKey())))
		c.bulkString("last-delivered-id")
		c.id(g.last)
		c.groupProgress(g)
	}
}

// groupProgress replies the number of entries that a group has read, and its lag.
func (c *call) groupProgress(g *streamGroup) {
	c.bulkString("entries-read")
	c.intOrNull(g.read, g.read != unknownRead)
	c.bulkString("lag")
	c.intOrNull(g.lag())
}

func xinfoConsumers(c *call) {
	s, ok := c.infoStream()
	if !ok {
		return
	}
	g, ok := s.group(c.args[3])
	if !ok {
		c.err(resp.NoGroupForKey(c.args[3], c.args[2]))
		return
	}
	c.array(s.countOf(g.consumersKey()))
	g.consumers(func(name []byte, seenMs int64) {
		c.mapHeader(3)
		c.bulkString("name")
		c.bulk(name)
		c.bulkString("pending")
		c.int(int64(s.countOf(g.ownedKey(name))))
		c.bulkString("idle")
		c.int(max(c.now-seenMs, 0))
	})
}

func xinfoStream(c *call) {
	s, ok := c.infoStream()
	if !ok {
		return
	}
	full, count := len(c.args) > 3, int64(10)
	if full {
		valid := optionIs(c.args[3], "FULL") && (len(c.args) == 4 || len(c.args) == 6 && optionIs(c.args[4], "COUNT"))
		if !valid {
			c.err(resp.SubcommandSyntax("xinfo", c.args[1]))
			return
		}
		if len(c.args) == 6 {
			if count, ok = parseInt(c.args[5]); !ok {
				c.err(resp.ErrNotInteger)
				return
			}
			if count < 0 {
				count = 10
			}
		}
	}
	node := c.store.streamNode()
	nodes := int64((s.entries + node - 1) / node)
	c.mapHeader(map[bool]int{false: 10, true: 9}[full])
	c.bulkString("length")
	c.int(int64(s.entries))
	c.bulkString("radix-tree-keys")
	c.int(nodes)
	c.bulkString("radix-tree-nodes")
	c.int(nodes + 1)
	c.bulkString("last-generated-id")
	c.id(s.last)
	c.bulkString("max-deleted-entry-id")
	c.id(s.deleted)
	c.bulkString("entries-added")
	c.int(int64(s.added))
	c.bulkString("recorded-first-entry-id")
	c.id(s.first())
	if full {
		c.bulkString("entries")
		c.entriesBetween(s, 0, c.upTo(0, s.entries, count))
		c.fullGroups(s, count)
		return
	}
	c.bulkString("groups")
	c.int(int64(s.countOf([]byte{tagGroup})))
	c.bulkString("first-entry")
	c.entryAt(s, 0)
	c.bulkString("last-entry")
	c.entryAt(s, s.entries-1)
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
	c.bulkString("groups")
	c.array(len(groups))
	for _, g := range groups {
		c.mapHeader(7)
		c.bulkString("name")
		c.bulk(g.name)
		c.bulkString("last-delivered-id")
		c.id(g.last)
		c.groupProgress(g)
		c.bulkString("pel-count")
		c.int(int64(s.countOf(g.pendingKey())))
		c.bulkString("pending")
		c.firstPending(g, nil, count)
		c.bulkString("consumers")
		c.array(s.countOf(g.consumersKey()))
		g.consumers(func(name []byte, seenMs int64) {
			c.mapHeader(4)
			c.bulkString("name")
			c.bulk(name)
			c.bulkString("seen-time")
			c.int(c.store.dateOf(seenMs))
			c.bulkString("pel-count")
			c.int(int64(s.countOf(g.ownedKey(name))))
			c.bulkString("pending")
			c.firstPending(g, append([]byte{}, name...), count)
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
