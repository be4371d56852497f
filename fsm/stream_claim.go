package fsm

import (
	"math"
	"strings"

	"redoubt/resp"
)

// Commands that assign pending entries to another consumer.

// xclaimOptions are those of XCLAIM.
type xclaimOptions struct {
	deliveredMs, retryCount int64 // -1: not given
	force, justID           bool
	last                    streamID
}

func xclaim(c *call) {
	e, s := c.editStream(c.args[1])
	g, minIdleMs, args := c.groupOf(s), c.claimNumber(c.args[4], "min-idle-time argument"), c.from(5)
	var ids []streamID
	for ; len(args) > 0; args.next() {
		id, ok := parseStreamID(args[0], 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	o := c.xclaimOptions(args)
	if g.last.less(o.last) {
		g.last = o.last
		g.reportRead(&e)
	}
	if o.deliveredMs < 0 || o.deliveredMs > c.now {
		o.deliveredMs = c.now
	}
	g.reportSeen(&e, c.args[3], false)
	var claimed []streamID
	for _, id := range ids {
		if c.claim(&e, g, id, minIdleMs, &o) {
			claimed = append(claimed, id)
		}
	}
	g.write()
	e.put(false)
	c.claimed(s, claimed, o.justID)
}

// claim assigns an entry to the consumer of the command, if the options allow it.
func (c *call) claim(e *edit, g *streamGroup, id streamID, minIdleMs int64, o *xclaimOptions) bool {
	p, isPending := g.pending(id)
	switch {
	case !g.s.has(id): // the entry was deleted
		if g.acknowledge(id) {
			c.countMemory(len(e.Key)) // for the report
			c.outcome("XACK", e.Key, g.name, id)
			e.report(c.spec.Name)
		}
		return false
	case !isPending && !o.force:
		return false
	case isPending && minIdleMs > 0 && c.now-p.deliveredMs < minIdleMs:
		return false
	}
	if !isPending {
		p.deliveries = 1 // Redis creates a pending entry with one delivery, and then claims it
	}
	g.reportSeen(e, c.args[3], true)
	p.consumer, p.deliveredMs = c.args[3], o.deliveredMs
	switch {
	case o.retryCount >= 0:
		p.deliveries = uint64(o.retryCount)
	case !o.justID:
		p.deliveries++
	}
	g.reportPending(e, p)
	return true
}

// claimed replies with the entries, or only with their ids.
func (c *call) claimed(s *stream, ids []streamID, justID bool) {
	c.array(len(ids))
	for _, id := range ids {
		if justID {
			c.id(id)
		} else {
			c.entryOf(s, id)
		}
	}
}

func (c *call) xclaimOptions(args arguments) (o xclaimOptions) {
	for o.deliveredMs, o.retryCount = -1, -1; len(args) > 0; {
		switch {
		case args.option("FORCE", 0):
			o.force = true
		case args.option("JUSTID", 0):
			o.justID = true
		case args.option("IDLE", 1):
			o.deliveredMs = c.now - c.claimNumber(args.next(), "IDLE option argument")
		case args.option("TIME", 1):
			o.deliveredMs = c.store.logTime(c.claimNumber(args.next(), "TIME option argument"))
		case args.option("RETRYCOUNT", 1):
			o.retryCount = c.claimNumber(args.next(), "RETRYCOUNT option argument")
		case args.option("LASTID", 1):
			o.last = c.streamID(args.next())
		default:
			c.refuse(resp.UnrecognizedXClaim(args[0]))
		}
	}
	return o
}

// claimNumber is integer with the error of XCLAIM and XAUTOCLAIM, which names the argument.
func (c *call) claimNumber(arg []byte, what string) int64 {
	n, ok := resp.ParseInt(arg)
	if !ok {
		c.refuse(resp.InvalidXClaim(what, strings.ToUpper(c.spec.Name)))
	}
	return n
}

func xautoclaim(c *call) {
	minIdleMs, low := c.claimNumber(c.args[4], "min-idle-time argument"), c.streamBound(c.args[5], 0)
	const (
		attemptsPerCount = 10
		maxCount         = math.MaxInt64 / 16
	)
	count, o := int64(100), xclaimOptions{deliveredMs: c.now, retryCount: -1}
	for args := c.from(6); len(args) > 0; {
		switch {
		case args.option("COUNT", 1):
			count = c.atLeast(1, args.next(), resp.ErrCountBelowOne)
			c.refuseIf(count > maxCount, resp.ErrCountBelowOne)
		case args.option("JUSTID", 0):
			o.justID = true
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	e, s := c.editStream(c.args[1])
	g := c.groupOf(s)
	g.reportSeen(&e, c.args[3], false)
	var candidates []pendingEntry
	attempts := count * attemptsPerCount
	next := streamID{}
	g.pendingFrom(low, nil, func(p pendingEntry) bool {
		isOld := minIdleMs <= 0 || c.now-p.deliveredMs >= minIdleMs
		if attempts == 0 || count == 0 {
			next = p.id
			return false
		}
		attempts--
		if isOld || !s.has(p.id) {
			candidates = append(candidates, p)
			count--
		}
		return true
	})
	var claimed, deleted []streamID
	for _, p := range candidates {
		if c.claim(&e, g, p.id, 0, &o) {
			claimed = append(claimed, p.id)
		} else {
			deleted = append(deleted, p.id)
		}
	}
	g.write()
	e.put(false)
	c.array(3)
	c.id(next)
	c.claimed(s, claimed, o.justID)
	c.claimed(s, deleted, true)
}
