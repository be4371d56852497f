package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that read the entries of a stream.

func (c *call) lookupStream(key []byte) *stream {
	items := c.lookupItems(key, keyspace.Stream)
	return c.streamOf(&items)
}

func xlen(c *call) { c.int(int64(c.lookupStream(c.args[1]).entries)) }

func xrange(c *call)    { c.xrange(c.args[2], c.args[3], false) }
func xrevrange(c *call) { c.xrange(c.args[3], c.args[2], true) }

func (c *call) xrange(start, end []byte, reverse bool) {
	low, high := c.streamRange(start, end)
	count := int64(math.MaxInt64)
	for args := c.from(4); len(args) > 0; {
		c.refuseIf(!args.option("COUNT", 1), resp.ErrSyntax)
		count = c.integer(args.next())
	}
	s := c.lookupStream(c.args[1])
	if s.items.Len() > 0 && count <= 0 {
		c.nullArray()
		return
	}
	from, to := s.between(low, high)
	n := int(max(min(int64(to-from), count), 0))
	if !reverse {
		c.entriesBetween(s, from, from+n)
		return
	}
	c.array(n)
	for i := to - 1; i >= to-n; i-- {
		c.count(1)
		c.entryAt(s, i)
	}
}

// xreadOptions are the options of XREAD and XREADGROUP.
type xreadOptions struct {
	reserve         reserve // of XREADGROUP, see hasRoomForEntry
	longestBytes    int     // of the entries that it has replied
	growthBytes     int64   // that its pending entries may still add to the data
	count           int64   // 0: all
	block           bool    // wait if there are no new entries, at most blockMs
	blockMs         int64   // 0: no limit
	noAck           bool
	claim           claim
	group, consumer []byte
	keys, ids       [][]byte
}

// parseBlock reads a timeout in ms; 0 means none.
func (c *call) parseBlock(arg []byte) (ms int64) {
	return c.checkedTimeout(c.integerOr(arg, resp.ErrTimeoutNotInteger))
}

// xreadOptions reads the arguments.
func (c *call) xreadOptions(forGroup bool) (o xreadOptions) {
	args := c.from(1)
	for !args.option("STREAMS", 1) {
		switch {
		case args.option("BLOCK", 1):
			o.block, o.blockMs = true, c.parseBlock(args.next())
		case args.option("COUNT", 1):
			o.count = max(c.integer(args.next()), 0)
		case args.option("GROUP", 2):
			c.refuseIf(!forGroup, resp.ErrXReadGroupOption)
			o.group, o.consumer = args.next(), args.next()
		case args.option("NOACK", 0):
			c.refuseIf(!forGroup, resp.ErrXReadNoAck)
			o.noAck = true
		case args.option("CLAIM", 1):
			c.refuseIf(!forGroup, resp.ErrXReadClaim)
			o.claim = claim{isOn: true, minIdleMs: c.integerOr(args.next(), resp.ErrIdleNotInteger)}
			c.refuseIf(o.claim.minIdleMs < 0, resp.ErrIdleNegative)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	if len(args)%2 != 0 {
		newest := map[bool]string{false: "$", true: ">"}[forGroup]
		c.refuse(resp.XReadUnbalanced(c.spec.Name, newest))
	}
	c.refuseIf(forGroup && o.group == nil, resp.ErrXReadGroupMissing)
	o.keys, o.ids = args[:len(args)/2], args[len(args)/2:]
	return o
}

// streamRange is the part of a reply of XREAD that belongs to one stream.
type streamRange struct {
	key      []byte
	s        *stream
	from, to int
}

func xread(c *call) {
	o := c.xreadOptions(false)
	var ranges []streamRange
	awaited := make([]AwaitedEntry, len(o.keys))
	for i, key := range o.keys {
		if c.isServed() && c.lookup(key).Kind != keyspace.Stream { // treat the key as missing
			continue
		}
		s := c.lookupStream(key)
		var after streamID
		switch id := string(o.ids[i]); {
		case id == "+" && s.entries > 0:
			after, _ = s.at(s.entries - 1).previous()
		case id == "$", id == "+": // a client that waits must not miss an entry
			after = s.last
			// A client that waits runs the command again. A logged command must keep its arguments.
			if c.waiter != nil {
				o.ids[i] = []byte(after.String())
			}
		case id == ">":
			c.refuse(resp.ErrXReadNewOnly)
		default:
			after = c.streamID(o.ids[i])
		}
		awaited[i] = AwaitedEntry{key, after}
		if next, ok := after.next(); ok {
			if from, to := s.between(next, maxStreamID); from < to {
				c.allocate(2 * openedBytes)
				ranges = collect(c, ranges, streamRange{key, s, from, c.upTo(from, to, o.count)})
			}
		}
	}
	if len(ranges) == 0 {
		c.noEntries(&o)
		if c.waiter != nil {
			c.waiter.entries = awaited
		}
		return
	}
	c.streamsHeader(len(ranges))
	for i := range ranges {
		p := &ranges[i]
		c.streamHeader(p.key)
		c.entriesBetween(p.s, p.from, p.to)
	}
}

// noEntries ends XREAD and XREADGROUP if there are no new entries.
func (c *call) noEntries(o *xreadOptions) {
	if o.block {
		c.orWait(keyspace.Stream, o.keys, o.blockMs, c.nullArray)
		if c.waiter != nil {
			c.waiter.group, c.waiter.claim = string(o.group), o.claim
		}
	} else {
		c.nullArray()
	}
}

// upTo returns the end of a range that starts at from and has at most count positions; 0 means
// no limit.
func (c *call) upTo(from, to int, count int64) int {
	if count > 0 {
		return from + int(min(int64(to-from), count))
	}
	return to
}

// streamsHeader and streamHeader append the headers in the replies of XREAD and XREADGROUP. The
// reply is a map from keys to entries; in RESP2 it is an array of pairs.

func (c *call) streamsHeader(n int) {
	if c.proto == 3 {
		c.mapHeader(n)
	} else {
		c.array(n)
	}
}

func (c *call) streamHeader(key []byte) {
	if c.proto == 2 {
		c.array(2)
	}
	c.bulk(key)
}
