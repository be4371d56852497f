package fsm

import (
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The sorted set commands. Members are ordered by score, then by name. Ranges are in
// zsets_range.go, operations on several keys in zsets_combine.go.

func zcard(c *call) { c.length(keyspace.SortedSet) }

func zscore(c *call) {
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	c.scoreOrNull(items.Score(c.args[2]))
}

func zmscore(c *call) {
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	c.array(len(c.args) - 2)
	for _, member := range c.args[2:] {
		c.scoreOrNull(items.Score(member))
	}
}

func (c *call) scoreOrNull(score float64, found bool) {
	if found {
		c.double(score)
	} else {
		c.null()
	}
}

func zrank(c *call)    { c.rank(false) }
func zrevrank(c *call) { c.rank(true) }

// rank replies how many members are before a member (or after it, in reverse), and its score if
// requested.
func (c *call) rank(reverse bool) {
	withScore := len(c.args) > 3
	c.refuseArityIf(len(c.args) > 4)
	c.refuseIf(withScore && !optionIs(c.args[3], "withscore"), resp.ErrSyntax)
	items := c.lookupItems(c.args[1], keyspace.SortedSet)
	score, found := items.Score(c.args[2])
	switch {
	case !found && withScore:
		c.nullArray()
		return
	case !found:
		c.null()
		return
	case withScore:
		c.array(2)
	}
	rank := items.Rank(append(keyspace.AppendScore(nil, score), c.args[2]...))
	if reverse {
		rank = items.Len() - 1 - rank
	}
	c.int(int64(rank))
	if withScore {
		c.double(score)
	}
}

// zaddOptions are the options between the key and the first score of ZADD.
type zaddOptions struct {
	condition
	ch, incr bool
}

func (o *zaddOptions) parse(args arguments) (rest [][]byte) {
	for {
		switch {
		case args.option("ch", 0):
			o.ch = true
		case args.option("incr", 0):
			o.incr = true
		case !o.option(&args):
			return args
		}
	}
}

// permits reports whether the options allow a new score for a member. old is the current score.
func (o *zaddOptions) permits(score, old float64, found bool) bool {
	if !found {
		return !o.xx
	}
	return !o.nx && !(o.gt && score <= old) && !(o.lt && score >= old)
}

func zadd(c *call) { c.addScores(zaddOptions{}) }

// zincrby is the same as ZADD INCR, and accepts the same options.
func zincrby(c *call) { c.addScores(zaddOptions{incr: true}) }

func (c *call) addScores(o zaddOptions) {
	pairs := o.parse(c.args[2:])
	c.refuseIf(len(pairs) == 0 || len(pairs)%2 != 0, resp.ErrSyntax)
	c.refuseIf(o.nx && o.xx, resp.ErrZaddNXWithXX)
	c.refuseIf(o.gt && o.nx || o.lt && o.nx || o.gt && o.lt, resp.ErrZaddGTLTNX)
	c.refuseIf(o.incr && len(pairs) > 2, resp.ErrZaddIncr)
	members := make([]scoredMember, len(pairs)/2)
	for i := range members {
		c.countNumber(pairs[2*i])
		members[i] = scoredMember{c.floatOr(pairs[2*i], resp.ErrNotFloat), pairs[2*i+1]}
	}
	c.addMembers(&o, members)
}

type scoredMember struct {
	score  float64
	member []byte
}

// addMembers implements ZADD after its arguments were parsed.
func (c *call) addMembers(o *zaddOptions, members []scoredMember) {
	e := c.editItems(c.args[1], keyspace.SortedSet)
	if o.incr {
		c.addScore(&e, o, members[0].member, members[0].score)
		return
	}
	added, changed := 0, 0
	for _, m := range members {
		old, found := e.Items.Score(m.member)
		switch {
		case !o.permits(m.score, old, found):
		case !found:
			added++
			c.setScore(&e.Record, m.member, m.score)
		case m.score != old:
			changed++
			c.setScore(&e.Record, m.member, m.score)
		}
	}
	e.doneIf(added+changed > 0, "zadd")
	if o.ch {
		added += changed
	}
	c.int(int64(added))
}

// addScore adds to the score of one member and replies the sum. If the options do not allow the
// change, it replies null.
func (c *call) addScore(e *edit, o *zaddOptions, member []byte, by float64) {
	old, found := e.Items.Score(member)
	score := by
	if found && !o.nx {
		score += old
	}
	switch {
	case math.IsNaN(score):
		c.refuse(resp.ErrScoreNaN)
	case !o.permits(score, old, found):
		c.null()
	default:
		if !found || score != old {
			c.setScore(&e.Record, member, score)
			e.done("zincr")
		}
		c.double(score)
	}
}

// setScore sets a score. It also records whether Redis would now store the set as a skiplist.
// In a listpack, Redis changes -0 to 0.
func (c *call) setScore(r *keyspace.Record, member []byte, score float64) {
	if len(member) > c.store.limit(zsetMaxValue) {
		r.Encoding = keyspace.EncodingRaw
	}
	if score == 0 && r.Encoding != keyspace.EncodingRaw {
		score = 0
	}
	r.Items.SetScore(member, score)
	if r.Items.Len() > c.store.limit(zsetMaxEntries) {
		r.Encoding = keyspace.EncodingRaw
	}
}

func zsetEncoding(r *keyspace.Record) string {
	if r.Encoding == keyspace.EncodingRaw {
		return "skiplist"
	}
	return "listpack"
}

func zrem(c *call) { c.removeMembers(keyspace.SortedSet, (*keyspace.Items).RemoveMember) }

func zrandmember(c *call) {
	c.randomItems(keyspace.SortedSet, "WITHSCORES", func(r *keyspace.Record, withScore bool) {
		score, member := keyspace.ScoreOf(r)
		c.bulk(member)
		if withScore {
			c.double(score)
		}
	})
}

func zscan(c *call) {
	set := c.lookup(c.args[1])
	c.scanItems(&set, keyspace.SortedSet, 2, memberOf, func(r *keyspace.Record) {
		score, member := keyspace.ScoreOf(r)
		c.bulk(member)
		c.scannedScore(score, set.Encoding == keyspace.EncodingRaw)
	})
}

// scannedScore replies a score in the format of ZSCAN, which is a string in RESP3, too. If the
// set is a listpack in Redis, whole numbers have all their digits. In a skiplist, scores have 17 digits.
func (c *call) scannedScore(score float64, inSkiplist bool) {
	const maxWhole = 1 << 62
	switch {
	case inSkiplist:
		c.count(doubleSteps)
		c.out = resp.AppendDouble17(c.out, score, 2)
	case math.Abs(score) <= maxWhole && score == math.Trunc(score):
		c.bulkString(strconv.FormatInt(int64(score), 10))
	default:
		c.count(doubleSteps)
		c.out = resp.AppendDouble(c.out, score, 2)
	}
}

func memberOf(r *keyspace.Record) []byte {
	_, member := keyspace.ScoreOf(r)
	return member
}
