package fsm

import (
	"math"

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
	e, s, ok := c.editStream(c.args[1])
	if !ok {
		return
	}
	g, ok := s.group(c.args[2])
	if !ok {
		c.err(resp.NoKeyOrGroup(c.args[1], c.args[2]))
		return
	}
	minIdleMs, ok := parseInt(c.args[4])
	if !ok {
		c.err(resp.InvalidXClaim("min-idle-time argument", "XCLAIM"))
		return
	}
	var ids []streamID
	rest := c.args[5:]
	for ; len(rest) > 0; rest = rest[1:] {
		id, ok := parseStreamID(rest[0], 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	o, ok := c.xclaimOptions(rest)
	if !ok {
		return
	}
	if g.last.less(o.last) {
		g.last = o.last
		g.reportRead(&e)
	}
	if o.deliveredMs < 0 || o.deliveredMs > c.now {
		o.deliveredMs = c.now
	}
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
	if !isPending && c.level() >= Level2 {
		p.deliveries = 1 // Redis creates a pending entry with one delivery, and then claims it
	}
	g.reportSeen(e, c.args[3])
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
			c.bulkString(id.String())
		} else {
			c.entryOf(s, id)
		}
	}
}

func (c *call) xclaimOptions(args [][]byte) (o xclaimOptions, ok bool) {
	o.deliveredMs, o.retryCount = -1, -1
	for ; len(args) > 0; args = args[1:] {
		word := args[0]
		var number *int64
		switch {
		case optionIs(word, "FORCE"):
			o.force = true
			continue
		case optionIs(word, "JUSTID"):
			o.justID = true
			continue
		case len(args) == 1:
		case optionIs(word, "IDLE"), optionIs(word, "TIME"):
			number = &o.deliveredMs
		case optionIs(word, "RETRYCOUNT"):
			number = &o.retryCount
		case optionIs(word, "LASTID"):
			if o.last, ok = c.streamID(args[1]); !ok {
				return o, false
			}
			args = args[1:]
			continue
		}
		if number == nil {
			c.err(resp.UnrecognizedXClaim(word))
			return o, false
		}
		if *number, ok = parseInt(args[1]); !ok {
			c.err(resp.InvalidXClaim(upper(word)+" option argument", "XCLAIM"))
			return o, false
		}
		if optionIs(word, "IDLE") {
			o.deliveredMs = c.now - o.deliveredMs
		} else if optionIs(word, "TIME") {
			o.deliveredMs = c.store.logTime(o.deliveredMs)
		}
		args = args[1:]
	}
	return o, true
}

func xautoclaim(c *call) {
	minIdleMs, ok := parseInt(c.args[4])
	if !ok {
		c.err(resp.InvalidXClaim("min-idle-time argument", "XAUTOCLAIM"))
		return
	}
	low, ok := c.streamBound(c.args[5], 0)
	if !ok {
		return
	}
	const (
		attemptsPerCount = 10
		maxCount         = math.MaxInt64 / 16
	)
	count, o := int64(100), xclaimOptions{retryCount: -1}
	for args := c.args[6:]; len(args) > 0; args = args[1:] {
		switch {
		case optionIs(args[0], "COUNT") && len(args) > 1:
			if count, ok = parseInt(args[1]); !ok || count < 1 || count > maxCount {
				c.err(resp.ErrCountBelowOne)
				return
			}
			args = args[1:]
		case optionIs(args[0], "JUSTID"):
			o.justID = true
		default:
			c.err(resp.ErrSyntax)
			return
		}
	}
	e, s, ok := c.editStream(c.args[1])
	if !ok {
		return
	}
	g, ok := s.group(c.args[2])
	if !ok {
		c.err(resp.NoKeyOrGroup(c.args[1], c.args[2]))
		return
	}
	o.deliveredMs = c.now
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
		switch {
		case c.claim(&e, g, p.id, 0, &o):
			claimed = append(claimed, p.id)
		default:
			deleted = append(deleted, p.id)
		}
	}
	g.write()
	e.put(false)
	c.array(3)
	c.bulkString(next.String())
	c.claimed(s, claimed, o.justID)
	c.claimed(s, deleted, true)
}
