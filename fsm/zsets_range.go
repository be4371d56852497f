package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// ZRANGE and similar commands. The kinds of ranges are in zsets_span.go.

func zrange(c *call)           { c.replyRange(byAny, forwards) }
func zrevrange(c *call)        { c.replyRange(byRank, backwards) }
func zrangebyscore(c *call)    { c.replyRange(byScore, forwards) }
func zrevrangebyscore(c *call) { c.replyRange(byScore, backwards) }
func zrangebylex(c *call)      { c.replyRange(byLex, forwards) }
func zrevrangebylex(c *call)   { c.replyRange(byLex, backwards) }

func zcount(c *call)    { c.countRange(byScore) }
func zlexcount(c *call) { c.countRange(byLex) }

func zremrangebyrank(c *call)  { c.removeRange(byRank) }
func zremrangebyscore(c *call) { c.removeRange(byScore) }
func zremrangebylex(c *call)   { c.removeRange(byLex) }

// memberRange contains the range and the options of ZRANGE and similar commands.
type memberRange struct {
	span
	dir         direction
	withScores  bool
	skip, count int64 // LIMIT; a negative count means no limit
}

// parseRange reads the two ends of a range and the options from args. by and way depend on the
// command.
func (c *call) parseRange(args arguments, by rangeBy, dir direction, mayHaveScores bool) (r memberRange) {
	first, last, mayReverse := args.next(), args.next(), by == byAny
	for r.count = -1; len(args) > 0; {
		switch {
		case mayHaveScores && args.option("withscores", 0):
			r.withScores = true
		case args.option("limit", 2):
			r.skip, r.count = c.integer(args.next()), c.integer(args.next())
		case mayReverse && args.option("rev", 0):
			dir, mayReverse = backwards, false
		case by == byAny && args.option("bylex", 0):
			by = byLex
		case by == byAny && args.option("byscore", 0):
			by = byScore
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	if by == byAny {
		by = byRank
	}
	c.refuseIf(by == byRank && r.count != -1, resp.ErrZrangeLimit)
	c.refuseIf(by == byLex && r.withScores, resp.ErrZrangeScores)
	if dir == backwards && by != byRank {
		first, last = last, first
	}
	r.dir, r.span = dir, c.parseSpan(by, first, last)
	return r
}

// find returns the positions from ≤ i < to of the range.
func (r *memberRange) find(items *keyspace.Items) (from, to int) {
	n := items.Len()
	skip := n
	if 0 <= r.skip && r.skip < int64(n) {
		skip = int(r.skip)
	}
	from, to = r.span.find(items, r.dir == backwards, skip)
	if 0 <= r.count && r.count < int64(to-from) {
		to = from + int(r.count)
	}
	if r.dir == backwards {
		return n - to, n - from
	}
	return from, to
}

func (c *call) replyRange(by rangeBy, dir direction) {
	r := c.parseRange(c.args[2:], by, dir, true)
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	from, to := r.find(&items)
	c.scoredMembers(&items, from, to, r.dir, c.scores(r.withScores))
}

// scoreLayout is the format of members with their scores in a reply.
type scoreLayout int

const (
	withoutScores scoreLayout = iota
	flatScores                // member, score, member, score
	pairedScores              // a separate array for each member and its score
)

// scores returns the layout for the protocol version of the client, or the layout without
// scores if they were not requested.
func (c *call) scores(asked bool) scoreLayout {
	switch {
	case !asked:
		return withoutScores
	case c.proto == 3:
		return pairedScores
	}
	return flatScores
}

// scoredMembers replies the members at positions from ≤ i < to.
func (c *call) scoredMembers(items *keyspace.Items, from, to int, dir direction, scores scoreLayout) {
	if scores == flatScores {
		c.array(2 * (to - from))
	} else {
		c.array(to - from)
	}
	c.walkItems(items, from, to, dir, func(r *keyspace.Record) bool {
		if scores == pairedScores {
			c.array(2)
		}
		score, member := keyspace.ScoreOf(r)
		c.bulk(member)
		if scores != withoutScores {
			c.double(score)
		}
		return !c.isFull()
	})
}

func zrangestore(c *call) {
	r := c.parseRange(c.args[3:], byAny, forwards, false)
	items := c.lookupItems(c.args[2], keyspace.SortedSet)
	from, to := r.find(&items)
	result := c.copyMembers(&items, from, to)
	c.storeItems(c.args[1], &result, "zrangestore")
}

// newSortedSet returns a sorted set that does not belong to a key yet.
func (c *call) newSortedSet() (r keyspace.Record) {
	c.store.space.EditItems(&r, keyspace.SortedSet)
	return r
}

// copyMembers returns a new sorted set with the members at positions from ≤ i < to.
func (c *call) copyMembers(items *keyspace.Items, from, to int) keyspace.Record {
	result := c.newSortedSet()
	items.Between(from, to, func(r *keyspace.Record) bool {
		score, member := keyspace.ScoreOf(r)
		c.setScore(&result, member, score)
		return true
	})
	return result
}

func (c *call) countRange(by rangeBy) {
	span := c.parseSpan(by, c.args[2], c.args[3])
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	from, to := span.find(&items, false, 0)
	c.int(int64(to - from))
}

func (c *call) removeRange(by rangeBy) {
	span := c.parseSpan(by, c.args[2], c.args[3])
	e := c.editItems(c.args[1], keyspace.SortedSet)
	from, to := span.find(e.Items, false, 0)
	e.Items.RemoveBetween(from, to)
	e.doneIf(from < to, c.spec.Name)
	c.int(int64(to - from))
}
