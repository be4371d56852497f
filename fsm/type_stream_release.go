package fsm

import (
	"math"
	"slices"

	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// XNACK releases pending entries. They belong to no consumer then, and count as idle for any time. CLAIM gets them
// before all others, in the order of their release.
//
// So a released entry has no record of the kind owned, and its time of delivery is firstReleasedMs plus its place in
// that order. It is never in the gap of the index by time.

const firstReleasedMs = -longestMs

func isReleasedAt(deliveredMs int64) bool { return deliveredMs < firstReleasedMs/2 }

func (p *pendingEntry) isReleased() bool { return len(p.consumer) == 0 && isReleasedAt(p.deliveredMs) }

// isIdleFor reports whether the entry was delivered at least so long ago.
func (p *pendingEntry) isIdleFor(minIdleMs, nowMs int64) bool {
	return minIdleMs <= 0 || nowMs-p.deliveredMs >= minIdleMs || p.isReleased()
}

// countDelivery keeps the highest number, which marks an entry after XNACK FATAL.
func (p *pendingEntry) countDelivery() {
	if p.deliveries != math.MaxInt64 {
		p.deliveries++
	}
}

// deliveryDate returns the time of delivery as clients see it.
func (c *call) deliveryDate(p *pendingEntry) int64 {
	if p.isReleased() {
		return 0
	}
	return c.store.dateOf(p.deliveredMs)
}

// xnackOptions are those of XNACK.
type xnackOptions struct {
	mode       string // one of xnackModes
	retryCount int64  // -1: not given
	force      bool
	ids        [][]byte
}

var xnackModes = []string{"SILENT", "FAIL", "FATAL"}

func (c *call) xnackOptions(args arguments) (o xnackOptions) {
	o.mode, o.retryCount = xnackModes[c.oneOf(args.next(), resp.ErrXNackMode, xnackModes...)], -1
	for len(args) > 0 {
		switch {
		case args.option("IDS", 1):
			n := c.atLeast(1, args.next(), resp.ErrXNackCount)
			c.refuseIf(n > math.MaxInt32, resp.ErrXNackCount)
			c.refuseIf(n > int64(len(args)), resp.ErrXNackIDsMissing)
			o.ids, args = args[:n], args[n:]
		case args.option("FORCE", 0):
			o.force = true
		case args.option("RETRYCOUNT", 1):
			o.retryCount = c.integer(args.next())
			c.refuseIf(o.retryCount < 0, resp.ErrXNackRetryCount)
		default:
			c.refuse(resp.UnrecognizedXNack(c.copied(args[0])))
		}
	}
	c.refuseIf(o.ids == nil, resp.ErrXNackNoIDs)
	return o
}

// deliveriesAfter returns the count of an entry after its release.
func (o *xnackOptions) deliveriesAfter(deliveries uint64) uint64 {
	switch {
	case o.retryCount >= 0:
		return uint64(o.retryCount)
	case o.mode == "FATAL":
		return math.MaxInt64
	case o.mode == "SILENT" && deliveries > 0: // the last delivery does not count
		return deliveries - 1
	}
	return deliveries
}

func xnack(c *call) {
	e, s := c.editStream(c.args[1])
	g, o := c.groupOf(s), c.xnackOptions(c.from(3))
	ids := c.streamIDs(o.ids)
	c.refuseIf(c.store.level < levelOfNewStreams, resp.ErrLevel)
	if !g.hasIndex {
		c.buildIndex(g)
	}
	nextMs, released := g.nextReleasedMs(), int64(0)
	for _, id := range ids {
		p, isPending := g.pending(id)
		if !isPending && (!o.force || !s.has(id)) {
			continue
		}
		p = pendingEntry{id: id, deliveredMs: nextMs + released, deliveries: o.deliveriesAfter(p.deliveries)}
		g.setPending(p)
		released++
		e.group = g
		c.countMemory(eventBytes + len(e.Key))
		c.propagate("XNACK", e.Key, g.name, "FAIL", "IDS", 1, id, "RETRYCOUNT", int64(p.deliveries), "FORCE")
		e.emit("xnack")
	}
	e.put(false)
	c.int(released)
}

// nextReleasedMs returns a time after those of all released entries that can be claimed.
func (g *streamGroup) nextReleasedMs() int64 {
	items := g.s.items
	end := items.Rank(g.deliveryKey(delivery{ms: firstReleasedMs / 2}))
	if end == items.Rank(g.indexKey()) {
		return firstReleasedMs
	}
	last := items.At(end - 1)
	return readDelivery(last.Key).ms + 1
}

// releasedCount returns the number of pending entries that no consumer owns.
func (g *streamGroup) releasedCount() int {
	return g.s.countOf(g.pendingKey()) - g.s.countOf(g.prefix(tagOwned, nil))
}

// dumpReleased writes the released entries as those of a consumer, see rdb.Consumer.HoldsReleased.
func (g *streamGroup) dumpReleased(w *rdb.Writer) {
	g.pendingFrom(streamID{}, nil, func(p pendingEntry) bool {
		if p.isReleased() {
			w.Owned(rdb.StreamID(p.id))
		}
		return w.Err() == nil
	})
}

// releasedHolder returns the position of the consumer that stands for XNACK in a payload, or -1.
func (c *call) releasedHolder(in *rdb.Group) int {
	if c.store.level < levelOfNewStreams {
		return -1
	}
	return slices.IndexFunc(in.Consumers, rdb.Consumer.HoldsReleased)
}
