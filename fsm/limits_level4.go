package fsm

import (
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// Level 4 has no MemoryPlan. It has a limit for each use of memory, and some for single commands. They all stand in
// this file, which goes with that level. The numbers are frozen.

// level4Limits is Settings.MaxPinnedBytes, which was half of the least heap. 0: these limits do not apply.
type level4Limits int64

func (s *state) level4Limits() level4Limits {
	if s.level >= levelMemoryPlan {
		return 0
	}
	return level4Limits(s.settings.MaxPinnedBytes())
}

func (l level4Limits) clientBytes() int64 { return int64(l) / 2 }

// level4Meter has the limits of one command.
type level4Meter struct {
	limits          level4Limits
	maxCommandBytes int64
}

// level4Counts are those of one call.
type level4Counts struct{ heldBytes, resultBytes int64 }

// limitAsLevel4 completes a new meter.
func (m *meter) limitAsLevel4(l level4Limits, capacityBytes, spareBytes int64) {
	m.maxPinnedBytes = int64(l) + spareBytes/2
	m.level4 = level4Meter{l, capacityBytes + spareBytes}
}

// spareBytesAtLevel4 returns the memory that the pinned data leave for a command.
func (m *meter) spareBytesAtLevel4() int64 {
	return min(m.maxPinnedBytes-m.state.space.PinnedBytes(), m.level4.maxCommandBytes)
}

// holdAtLevel4 limits the values that a command uses until its end, if they may be cold.
func (c *call) holdAtLevel4(bytes int64) {
	c.level4.heldBytes += bytes
	m := c.store.meter
	if l := m.level4.limits; l > 0 && c.level4.heldBytes > l.clientBytes() && m.mayBeCold() {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
}

// limitSPOPAtLevel4 limits the members that SPOP takes.
func (c *call) limitSPOPAtLevel4(member []byte) {
	c.level4.resultBytes += int64(len(member) + ArgumentBytes)
	if l := c.store.meter.level4.limits; l > 0 && c.level4.resultBytes > max(int64(l)/6, minBoundBytes) {
		panic(overLimit(resp.ErrTooManyChanges))
	}
}

// limitHGETEXAtLevel4 is called before a hash gets its first expiry, which makes a small one ten times as large.
func (c *call) limitHGETEXAtLevel4() {
	if m := c.store.meter; m.level4.limits > 0 && m.state.space.PinnedBytes() > m.maxPinnedBytes {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
}

func (c *call) dumpsAsLevel4() bool { return c.logged && c.level() < levelMemoryPlan }

// dumpStreamAtLevel4 takes other steps than dumpStream, and more memory.
func (c *call) dumpStreamAtLevel4(w *rdb.Writer, s *stream) {
	const itemBytes = 48 // about the size of a consumer or a pending entry
	out := s.rdbHead()
	for _, g := range c.groups(s) {
		group := g.rdbHead()
		positions := map[string]int{}
		g.consumers(func(who consumer) {
			c.countMemory(itemBytes + len(who.name))
			c.allocate(itemBytes + len(who.name)) // for the map
			positions[string(who.name)] = len(group.Consumers)
			group.Consumers = collect(c, group.Consumers, c.rdbConsumer(who))
		})
		g.pendingFrom(streamID{}, nil, func(p pendingEntry) bool {
			group.Pending = collect(c, group.Pending, c.rdbPending(p, positions[string(p.consumer)]))
			c.count(1)
			c.countMemory(itemBytes)
			return true
		})
		out.Groups = collect(c, out.Groups, group)
	}
	w.Stream(&out, c.entriesOf(s))
}
