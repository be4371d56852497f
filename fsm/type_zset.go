package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The sorted set commands. Members are ordered by score, then by name.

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
	c.expectMembers(&e.Record, len(members))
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
		c.countReply(len(c.digits))
		c.out = resp.AppendDouble17(c.out, score, 2)
	case math.Abs(score) <= maxWhole && score == math.Trunc(score):
		c.bulkString(strconv.FormatInt(int64(score), 10))
	default:
		c.count(doubleSteps)
		c.countReply(len(c.digits))
		c.out = resp.AppendDouble(c.out, score, 2)
	}
}

func memberOf(r *keyspace.Record) []byte {
	_, member := keyspace.ScoreOf(r)
	return member
}

// ZRANGE and similar commands.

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

// copyMembers returns a new sorted set with the members at positions from ≤ i < to.
func (c *call) copyMembers(items *keyspace.Items, from, to int) keyspace.Record {
	result := c.newCollection(keyspace.SortedSet)
	c.expectMembers(&result.Record, to-from)
	items.Between(from, to, func(r *keyspace.Record) bool {
		score, member := keyspace.ScoreOf(r)
		c.addTo(&result, member, score)
		return true
	})
	return *result.complete()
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

// rangeBy is the property of members that defines a range.
type rangeBy int

const (
	byAny rangeBy = iota // BYSCORE or BYLEX decides; the default is byRank
	byRank
	byScore
	byLex
)

// span is the part of a sorted set between two ends.
type span interface {
	// find returns the positions of the beginning and the end of the span. It omits the first
	// skip items. In reverse, the span begins with the last item, and positions count from
	// there.
	find(items *keyspace.Items, reverse bool, skip int) (from, to int)
}

// parseSpan reads the ends of a span. The lower end comes first, except for ranks in reverse.
func (c *call) parseSpan(by rangeBy, low, high []byte) span {
	switch by {
	case byScore:
		return scoreSpan{c.parseScoreEnd(low, false), c.parseScoreEnd(high, true)}
	case byLex:
		return lexSpan{c.parseLexEnd(low), c.parseLexEnd(high)}
	default:
		return rankSpan{c.parseIndexRange(low, high)}
	}
}

type rankSpan struct{ indexRange }

func (s rankSpan) find(items *keyspace.Items, _ bool, _ int) (from, to int) { return s.of(items.Len()) }

// scoreSpan contains the keys between which the items are, in the format of Items.Rank.
type scoreSpan struct{ low, high []byte }

// parseScoreEnd reads a score. A "(" before it excludes the score.
func (c *call) parseScoreEnd(b []byte, isHigh bool) (key []byte) {
	b, excluded := bytes.CutPrefix(b, []byte("("))
	c.countNumber(b)
	score, ok := parseLooseDouble(c.copied(b))
	c.refuseIf(!ok, resp.ErrMinMaxNotFloat)
	key = keyspace.AppendScore(nil, score)
	if excluded != isHigh { // the end is after all items with this score
		binary.BigEndian.PutUint64(key, binary.BigEndian.Uint64(key)+1)
	}
	return key
}

func (s scoreSpan) find(items *keyspace.Items, reverse bool, skip int) (from, to int) {
	from, to = items.Rank(s.low), items.Rank(s.high)
	if reverse {
		from, to = items.Len()-to, items.Len()-from
	}
	return min(from+skip, to), to
}

// lexSpan is for a set in which all scores are equal, so the members are in alphabetical order.
type lexSpan struct{ low, high lexEnd }

type lexEnd struct {
	member   []byte
	excluded bool
	infinite int // -1: before all members; 1: after all members
}

func (c *call) parseLexEnd(b []byte) lexEnd {
	if len(b) > 0 && (b[0] == '(' || b[0] == '[') {
		return lexEnd{member: b[1:], excluded: b[0] == '('}
	}
	sign, _, _ := bytes.Cut(b, []byte{0}) // Redis reads it as a C string
	return lexEnd{infinite: [...]int{-1, 1}[c.oneOf(sign, resp.ErrMinMaxNotLex, "-", "+")]}
}

// compare returns -1 if a member is before the end, 1 if it is after the end, and 0 otherwise.
func (e *lexEnd) compare(member []byte) int {
	if e.infinite != 0 {
		return -e.infinite
	}
	return bytes.Compare(member, e.member)
}

func (s *lexSpan) fromLow(member []byte) bool {
	order := s.low.compare(member)
	return order > 0 || order == 0 && !s.low.excluded
}

func (s *lexSpan) toHigh(member []byte) bool {
	order := s.high.compare(member)
	return order < 0 || order == 0 && !s.high.excluded
}

// find must give Redis's reply even if the scores differ. The result is undefined in the
// documentation, but Redis examines the items of small sets one by one.
func (s lexSpan) find(items *keyspace.Items, reverse bool, skip int) (from, to int) {
	n := items.Len()
	begun, goesOn := s.fromLow, s.toHigh
	if reverse {
		begun, goesOn = goesOn, begun
	}
	member := func(i int) []byte {
		if reverse {
			i = n - 1 - i
		}
		r := items.At(i)
		return memberOf(&r)
	}
	const small = 128
	search := sort.Search
	if n <= small {
		search = firstOf
	}
	if n == 0 || !begun(member(n-1)) || !goesOn(member(0)) {
		return 0, 0
	}
	from = search(n, func(i int) bool { return begun(member(i)) })
	if !goesOn(member(from)) {
		return 0, 0
	}
	from = min(from+skip, n)
	return from, from + search(n-from, func(i int) bool { return !goesOn(member(from + i)) })
}

// firstOf is like sort.Search, but also works if the items are not sorted.
func firstOf(n int, is func(i int) bool) int {
	for i := range n {
		if is(i) {
			return i
		}
	}
	return n
}

// Commands that remove the members with the lowest or the highest scores.

// The ends of a sorted set. Each has the name of the direction that starts there.
const (
	lowest  = forwards
	highest = backwards
)

func zpopmin(c *call) { c.popMembers(lowest) }
func zpopmax(c *call) { c.popMembers(highest) }

func (c *call) popMembers(end direction) {
	count, isCounted := c.popCount()
	scores := flatScores
	if isCounted {
		scores = c.scores(true)
	}
	e := c.editItems(c.args[1], keyspace.SortedSet)
	c.popScored(&e, end, count, scores)
}

// popScored replies and removes up to count members.
func (c *call) popScored(e *edit, end direction, count int64, scores scoreLayout) {
	from, to := end.first(count, e.Items.Len())
	c.scoredMembers(e.Items, from, to, end, scores)
	e.Items.RemoveBetween(from, to)
	c.propagate(end.popScoredEvent(), e.Key, count)
	e.doneIf(from < to, end.popScoredEvent())
}

// popScoredEvent returns the name of the event, which is that of the command.
func (w direction) popScoredEvent() string {
	return [...]string{lowest: "zpopmin", highest: "zpopmax"}[w]
}

func zmpop(c *call) { c.popFromFirst(nil, c.from(1), keyspace.SortedSet, c.parseEnd, c.popPairs) }

func bzmpop(c *call) {
	c.popFromFirst(c.args[1], c.from(2), keyspace.SortedSet, c.parseEnd, c.popPairs)
}

// parseEnd reads MIN or MAX.
func (c *call) parseEnd(arg []byte) direction {
	return direction(c.oneOf(arg, resp.ErrSyntax, "min", "max"))
}

func (c *call) popPairs(e *edit, end direction, count int64) {
	c.setUndoOfMembers(e, end, count)
	c.popScored(e, end, count, pairedScores)
}

func bzpopmin(c *call) { c.popMemberOrWait(lowest) }
func bzpopmax(c *call) { c.popMemberOrWait(highest) }

func (c *call) popMemberOrWait(end direction) {
	last := len(c.args) - 1
	c.popOrWait(c.args[last], c.args[1:last], keyspace.SortedSet, func(e *edit) {
		c.setUndoOfMembers(e, end, 1)
		from, to := end.first(1, e.Items.Len())
		r := e.Items.At(from)
		score, member := keyspace.ScoreOf(&r)
		c.array(3)
		c.bulk(e.Key)
		c.bulk(member)
		c.double(score)
		e.Items.RemoveBetween(from, to)
		c.propagate(end.popScoredEvent(), e.Key)
		e.done(end.popScoredEvent())
	})
}

// setUndoOfMembers is setUndo for members that are popped next. If a member was added again
// in the meantime, it keeps its new score.
func (c *call) setUndoOfMembers(e *edit, end direction, count int64) {
	if !c.needsUndo() {
		return
	}
	from, to := end.first(count, e.Items.Len())
	args := c.newUndo(2*(to-from), []byte("ZADD"), e.Key, []byte("NX"))
	c.walkItems(e.Items, from, to, end, func(r *keyspace.Record) bool {
		score, member := keyspace.ScoreOf(r)
		c.countMemory(4 * sliceHeaderBytes)
		text := strconv.AppendFloat(nil, score, 'g', -1, 64)
		c.allocate(len(text) + len(member))
		args = append(args, text, member)
		return true
	})
	c.setUndo(args...)
}

// Unions, intersections and differences of sorted sets. The inputs may also be plain sets:
// their members have the score 1.

func zunion(c *call) { c.replyScored(scoredUnion, takesWeights|takesScores) }
func zinter(c *call) { c.replyScored(scoredIntersection, takesWeights|takesScores) }
func zdiff(c *call)  { c.replyScored(scoredDifference, takesScores) }

func zunionstore(c *call) { c.storeScored(scoredUnion, takesWeights) }
func zinterstore(c *call) { c.storeScored(scoredIntersection, takesWeights) }
func zdiffstore(c *call)  { c.storeScored(scoredDifference, 0) }

// combineScored combines several sets and adds the members to result.
type combineScored func(c *call, o *zsetOperation, result *newCollection)

func (c *call) replyScored(combine combineScored, options combinationOptions) {
	o := c.parseCombination(c.args[1:], options)
	result := c.combinedScores(combine, &o)
	c.scoredMembers(result.Items, 0, result.Items.Len(), forwards, c.scores(o.withScores))
}

func (c *call) storeScored(combine combineScored, options combinationOptions) {
	o := c.parseCombination(c.args[2:], options)
	result := c.combinedScores(combine, &o)
	c.preferListpack(&result)
	c.storeItems(c.args[1], &result, c.spec.Name)
}

// preferListpack gives a new sorted set the encoding of a small one, if Redis would.
func (c *call) preferListpack(r *keyspace.Record) {
	if n := r.Items.Len(); n <= c.store.limit(zsetMaxEntries) {
		if small := c.copyMembers(r.Items, 0, n); small.Encoding != keyspace.EncodingRaw {
			*r = small
		}
	}
}

// expectMembers chooses the encoding before many members are added, as Redis does. So none of them loses a -0.
func (c *call) expectMembers(r *keyspace.Record, members int) {
	if members > c.store.limit(zsetMaxEntries) {
		r.Encoding = keyspace.EncodingRaw
	}
}

// combinedScores returns the result in the form that is a skiplist in Redis.
func (c *call) combinedScores(combine combineScored, o *zsetOperation) keyspace.Record {
	result := c.newCollection(keyspace.SortedSet)
	result.Encoding = keyspace.EncodingRaw
	combine(c, o, &result)
	return *result.complete()
}

func scoredUnion(c *call, o *zsetOperation, result *newCollection) {
	inputs := o.sorted()
	result.batch.Combine = o.aggregate
	for i := range inputs {
		in := &inputs[i]
		in.each(c, func(member []byte, score float64) bool {
			c.addTo(result, member, orZero(in.weighted(score)))
			return true
		})
	}
}

func scoredIntersection(c *call, o *zsetOperation, result *newCollection) {
	o.eachCommon(c, func(member []byte, score float64) bool {
		c.addTo(result, member, score)
		return true
	})
}

// eachCommon calls visit for the members that all inputs contain, until it returns false.
func (o *zsetOperation) eachCommon(c *call, visit func(member []byte, score float64) bool) {
	inputs := o.sorted()
	inputs[0].each(c, func(member []byte, score float64) bool {
		score = orZero(inputs[0].weighted(score))
		for i := range inputs[1:] {
			in := &inputs[1+i]
			more, found := in.score(member)
			if !found {
				return true
			}
			score = o.aggregate(score, in.weighted(more))
		}
		return visit(member, score)
	})
}

func scoredDifference(c *call, o *zsetOperation, result *newCollection) {
	o.inputs[0].each(c, func(member []byte, score float64) bool {
		for i := range o.inputs[1:] {
			if _, found := o.inputs[1+i].score(member); found {
				return true
			}
		}
		c.addTo(result, member, score)
		return true
	})
}

func zintercard(c *call) {
	o := c.parseCombination(c.args[1:], takesLimit)
	n := int64(0)
	o.eachCommon(c, func([]byte, float64) bool {
		n++
		return n != o.limit
	})
	c.int(n)
}

// zsetOperation contains the arguments of these commands.
type zsetOperation struct {
	inputs []scoredSet
	aggregation
	withScores bool
	limit      int64 // 0: no limit
}

// aggregation says what becomes of the scores of a member that is in several inputs.
type aggregation int

const (
	sumOfScores aggregation = iota
	lowestScore
	highestScore
)

// aggregate does not use min and max, which prefer NaN and distinguish -0 from 0.
func (a aggregation) aggregate(sum, score float64) float64 {
	switch {
	case a == sumOfScores:
		return orZero(sum + score)
	case a == lowestScore && score < sum, a == highestScore && score > sum:
		return score
	}
	return sum
}

// sorted returns the inputs from the smallest to the largest. Scores are added in this order.
func (o *zsetOperation) sorted() []scoredSet {
	slices.SortStableFunc(o.inputs, func(a, b scoredSet) int { return cmp.Compare(a.Len(), b.Len()) })
	return o.inputs
}

// scoredSet is a set or a sorted set, with the factor for its scores.
type scoredSet struct {
	keyspace.Items
	kind   keyspace.Kind
	weight float64
}

// weighted multiplies a score by the factor. The conversion rounds the product. Without it some
// processors would round only the sum, and their nodes would store other scores.
func (s *scoredSet) weighted(score float64) float64 { return float64(score * s.weight) }

// score returns the score of a member, before multiplication with the factor.
func (s *scoredSet) score(member []byte) (score float64, found bool) {
	if s.kind == keyspace.Set {
		return 1, hasItem(&s.Items, member)
	}
	return s.Score(member)
}

// memberSteps is the cost of searching for a member in other sets and storing it.
const memberSteps = 10

// each calls visit for all members, until it returns false.
func (s *scoredSet) each(c *call, visit func(member []byte, score float64) bool) {
	s.Between(0, s.Len(), func(r *keyspace.Record) bool {
		score, member := s.Member(r)
		c.count(memberSteps)
		return visit(member, score)
	})
}

// parseCombination reads the number of keys, the keys and the options.
func (c *call) parseCombination(args arguments, allowed combinationOptions) (o zsetOperation) {
	n := c.integer(args.next())
	if n < 1 {
		c.refuse(resp.NoInputKeys(c.spec.Name))
	}
	c.refuseIf(n > int64(len(args)), resp.ErrSyntax)
	for range n {
		r := c.lookup(args.next())
		c.refuseIf(r.Exists() && r.Kind != keyspace.SortedSet && r.Kind != keyspace.Set, resp.ErrWrongType)
		c.allocate(2 * openedBytes)
		o.inputs = collect(c, o.inputs, scoredSet{c.store.space.Items(&r), r.Kind, 1})
	}
	for _, word := range args { // it may be a weight
		c.countNumber(word)
	}
	for len(args) > 0 {
		switch {
		case allowed&takesWeights != 0 && args.option("weights", len(o.inputs)):
			for i := range o.inputs {
				o.inputs[i].weight = c.floatOr(args.next(), resp.ErrWeightNotFloat)
			}
		case allowed&takesWeights != 0 && args.option("aggregate", 1):
			o.aggregation = aggregation(c.oneOf(args.next(), resp.ErrSyntax, "sum", "min", "max"))
		case allowed&takesScores != 0 && args.option("withscores", 0):
			o.withScores = true
		case allowed&takesLimit != 0 && args.option("limit", 1):
			o.limit = c.atLeast(0, args.next(), resp.ErrLimitNegative)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	return o
}

// combinationOptions is the set of options that a command accepts.
type combinationOptions int

const (
	takesWeights combinationOptions = 1 << iota // and AGGREGATE
	takesScores
	takesLimit
)

// orZero replaces NaN by 0. NaN is the result of inf-inf and 0*inf.
func orZero(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}
