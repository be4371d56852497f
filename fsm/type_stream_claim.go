package fsm

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/keyspace"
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
		ids = collect(c, ids, id)
	}
	o := c.xclaimOptions(args)
	if g.last.less(o.last) {
		g.last = o.last
		g.emitRead(&e)
	}
	if o.deliveredMs < 0 || o.deliveredMs > c.now {
		o.deliveredMs = c.now
	}
	g.emitSeen(&e, c.args[3], false)
	var claimed []streamID
	for _, id := range ids {
		if c.claim(&e, g, id, minIdleMs, &o) {
			claimed = collect(c, claimed, id)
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
			c.countMemory(len(e.Key)) // for the event
			c.propagate("XACK", e.Key, g.name, id)
			e.emit(c.spec.Name)
		}
		return false
	case !isPending && !o.force:
		return false
	case isPending && !p.isIdleFor(minIdleMs, c.now):
		return false
	}
	if !isPending {
		p.deliveries = 1 // Redis creates a pending entry with one delivery, and then claims it
	}
	g.emitSeen(e, c.args[3], true)
	p.consumer, p.deliveredMs = c.args[3], o.deliveredMs
	switch {
	case o.retryCount >= 0:
		p.deliveries = uint64(o.retryCount)
	case !o.justID:
		p.countDelivery()
	}
	g.emitPending(e, p)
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
			c.refuse(resp.UnrecognizedXClaim(c.copied(args[0])))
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
	g.emitSeen(&e, c.args[3], false)
	var candidates []streamID
	attempts := count * attemptsPerCount
	next := streamID{}
	g.pendingFrom(low, nil, func(p pendingEntry) bool {
		isOld := p.isIdleFor(minIdleMs, c.now)
		if attempts == 0 || count == 0 {
			next = p.id
			return false
		}
		attempts--
		if isOld || !s.has(p.id) {
			candidates = collect(c, candidates, p.id)
			count--
		}
		return true
	})
	var claimed, deleted []streamID
	for _, id := range candidates {
		if c.claim(&e, g, id, 0, &o) {
			claimed = collect(c, claimed, id)
		} else {
			deleted = collect(c, deleted, id)
		}
	}
	g.write()
	e.put(false)
	c.array(3)
	c.id(next)
	c.claimed(s, claimed, o.justID)
	c.claimed(s, deleted, true)
}

// The option CLAIM of XREADGROUP: a consumer first gets the pending entries of its group that have
// been idle for some time.
//
// The first CLAIM gives the group an index of its pending entries by time of delivery. Other groups
// do not pay for it. The index is part of the stream, so all nodes count the same steps. It begins
// almost empty, see indexGap.

// delivery is an element of the index.
type delivery struct {
	ms int64
	id streamID
}

const (
	deliveryBytes = 24
	// longestMs is a time that never comes. The sum of two such times does not overflow.
	longestMs = math.MaxInt64 / 2
	// signBit is flipped in the index, so that negative times come first.
	signBit = 1 << 63
)

func (g *streamGroup) indexKey() []byte { return g.prefix(tagDelivery, nil) }

func (g *streamGroup) deliveryKey(d delivery) []byte { return d.append(g.indexKey()) }

func (d delivery) append(dst []byte) []byte {
	return d.id.append(binary.BigEndian.AppendUint64(dst, uint64(d.ms)^signBit))
}

// readDelivery reads the end of b.
func readDelivery(b []byte) delivery {
	b = b[len(b)-deliveryBytes:]
	return delivery{int64(binary.BigEndian.Uint64(b) ^ signBit), readStreamID(b[8:])}
}

// deliveryOf reads the record of a pending entry.
func deliveryOf(r *keyspace.Record) delivery {
	value := r.Short
	if r.Long != nil { // the name of the consumer needs no copy
		value = make([]byte, 8)
		r.ReadAt(value, 0)
	}
	return delivery{int64(binary.BigEndian.Uint64(value)), idOf(r)}
}

func (d delivery) compare(o delivery) int {
	return cmp.Or(cmp.Compare(d.ms, o.ms), cmp.Compare(d.id.Ms, o.id.Ms), cmp.Compare(d.id.Seq, o.id.Seq))
}

// indexGap is a range of ids whose pending entries the index may lack. Most entries were delivered in
// the order of their ids. So the index need not get them before CLAIM does.
//
// Invariant: the times of the entries that the index lacks ascend with their ids, from next.ms on.
type indexGap struct {
	next delivery
	last streamID
}

func (gap *indexGap) append(dst []byte) []byte { return gap.last.append(gap.next.append(dst)) }

func readIndexGap(b []byte) *indexGap {
	return &indexGap{readDelivery(b[:deliveryBytes]), readStreamID(b[deliveryBytes:])}
}

func (c *call) buildIndex(g *streamGroup) {
	var needed []delivery
	need := func(d delivery) {
		c.countMemory(deliveryBytes)
		needed = collect(c, needed, d)
	}
	g.findGap(need)
	slices.SortFunc(needed, delivery.compare)
	g.index(needed)
}

// findGap sets the gap to all pending entries. It calls outOfOrder for those that cannot stay in it.
func (g *streamGroup) findGap(outOfOrder func(delivery)) {
	from, to := g.s.span(g.pendingKey())
	g.s.items.Backwards(from, to, func(r *keyspace.Record) bool {
		switch d := deliveryOf(r); {
		case isReleasedAt(d.ms):
			outOfOrder(d)
		case g.gap == nil:
			g.gap = &indexGap{d, d.id}
		case d.ms <= g.gap.next.ms:
			g.gap.next = d
		default:
			outOfOrder(d)
		}
		return true
	})
}

// narrowGap moves the entries that idleEntries may need from the gap to the index.
func (c *call) narrowGap(g *streamGroup, minIdleMs, count int64) {
	var moved []delivery
	gap, isEnough := g.gap, false
	g.gap = nil
	g.pendingFrom(gap.next.id, nil, func(p pendingEntry) bool {
		switch d := (delivery{p.deliveredMs, p.id}); {
		case gap.last.less(d.id):
			return false
		case isEnough:
			gap.next.id, g.gap = d.id, gap
			return false
		case g.s.has(d.id) && !hasItem(g.s.items, g.deliveryKey(d)):
			c.countMemory(deliveryBytes)
			moved, gap.next = collect(c, moved, d), d
			isEnough = int64(len(moved)) == count || idleFromMs(d.ms, minIdleMs) > c.now
		}
		return true
	})
	g.index(moved)
}

// index adds to the index, and stores the group.
func (g *streamGroup) index(deliveries []delivery) {
	for _, d := range deliveries {
		g.s.put(g.deliveryKey(d), nil)
	}
	g.hasIndex = true
	g.write()
}

// unindex removes from the index what it has of the deliveries.
func (g *streamGroup) unindex(deliveries []delivery) {
	slices.SortFunc(deliveries, delivery.compare)
	key := g.deliveryKey(delivery{})
	g.s.items.RemoveSorted(func(yield func([]byte) bool) {
		for _, d := range deliveries {
			if !yield(d.append(key[:len(key)-deliveryBytes])) {
				return
			}
		}
	}, func(*keyspace.Record) {})
}

// idleEntries returns up to count entries that may be claimed, the longest idle first; 0 means all. If
// there is none, dueMs is the log time at which there will be one, or 0. It may change the index.
func (c *call) idleEntries(g *streamGroup, minIdleMs, count int64) (found []streamID, dueMs int64) {
	if !g.hasIndex {
		c.buildIndex(g)
	}
	if g.gap != nil {
		c.narrowGap(g, minIdleMs, count)
	}
	var deleted []delivery
	from, to := g.s.span(g.indexKey())
	g.s.items.Between(from, to, func(r *keyspace.Record) bool {
		c.countMemory(deliveryBytes)
		d := readDelivery(r.Key)
		switch fromMs := idleFromMs(d.ms, minIdleMs); {
		case !g.s.has(d.id):
			deleted = collect(c, deleted, d)
		case fromMs <= c.now:
			found = collect(c, found, d.id)
		default:
			dueMs = fromMs
		}
		if len(deleted) == c.maxDeliveries() {
			dueMs = c.now // so a blocked client continues the search at once
		}
		return dueMs == 0 && (count == 0 || int64(len(found)) < count)
	})
	c.unindexDeleted(g, deleted)
	return found, dueMs
}

// maxDeliveries bounds the lists of one search among pending entries.
// So a long backlog needs more calls, and not more memory.
func (c *call) maxDeliveries() int {
	if c.isScripted() {
		return math.MaxInt
	}
	return maxBatchBytes / deliveryBytes
}

// unindexDeleted removes deleted entries from the index, so the next search need not pass them. They stay pending.
func (c *call) unindexDeleted(g *streamGroup, deleted []delivery) {
	if len(deleted) > 1 {
		g.unindex(deleted)
		return
	}
	for _, d := range deleted {
		g.s.items.Remove(g.deliveryKey(d))
	}
}

// idleFromMs returns the log time from which on an entry may be claimed.
func idleFromMs(deliveredMs, minIdleMs int64) int64 {
	return min(deliveredMs, longestMs) + min(minIdleMs, longestMs)
}

// oldestDeliveryMs returns a time before which no entry that can be claimed was delivered; longestMs: there is
// no such entry. The group must have an index.
func (g *streamGroup) oldestDeliveryMs() int64 {
	oldestMs := int64(longestMs)
	if g.gap != nil {
		oldestMs = g.gap.next.ms
	}
	if from, to := g.s.span(g.indexKey()); from < to {
		r := g.s.items.At(from)
		return min(oldestMs, readDelivery(r.Key).ms)
	}
	return oldestMs
}

// streamHasNews reports whether one stream may give a waiting XREADGROUP a reply or an earlier due time.
func (c *call) streamHasNews(key []byte, w *waiter) bool {
	r := c.lookup(key)
	if r.Kind != keyspace.Stream {
		return true
	}
	items := c.store.space.Items(&r)
	g, ok := c.streamOf(&items).group([]byte(w.group))
	switch {
	case !ok || g.hasUnread():
		return true
	case !w.claim.isOn || !g.hasIndex:
		return w.claim.isOn
	}
	oldestMs := g.oldestDeliveryMs()
	return oldestMs < longestMs && (w.claim.dueMs == 0 || idleFromMs(oldestMs, w.claim.minIdleMs) < w.claim.dueMs)
}

// earliest returns the earlier of two times; 0 means never.
func earliest(aMs, bMs int64) int64 { return min(cmp.Or(aMs, bMs), cmp.Or(bMs, aMs)) }

// hasEntries reports whether a group has unread entries, or idle ones that the command claims. If not,
// it notes in o when one will be idle.
func (c *call) hasEntries(key []byte, g *streamGroup, o *xreadOptions) bool {
	if !o.claim.isOn {
		return g.hasUnread()
	}
	e, s := c.editStream(key)
	g, _ = s.group(o.group)
	wasComplete, items := g.hasIndex && g.gap == nil, s.items.Len()
	found, dueMs := c.idleEntries(g, o.claim.minIdleMs, 1)
	o.claim.dueMs = earliest(o.claim.dueMs, dueMs)
	has := len(found) > 0 || g.hasUnread()
	if !wasComplete || s.items.Len() != items { // the index has changed
		e.put(false)
	}
	return has
}

// claimIdle replies an idle entry, and assigns it to a consumer.
func (c *call) claimIdle(e *edit, g *streamGroup, id streamID, consumer []byte) {
	p, _ := g.pending(id)
	var r keyspace.Record
	g.s.items.Get(entryKey(id), &r)
	c.entryWith(&r, c.store.Date()-c.deliveryDate(&p), int64(p.deliveries))
	p.consumer, p.deliveredMs = consumer, c.now
	p.countDelivery()
	g.emitPending(e, p)
}
