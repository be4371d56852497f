package fsm

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Unions, intersections and differences of sorted sets. The inputs may also be plain sets:
// their members have the score 1.

func zunion(c *call) { c.replyScored(scoredUnion, takesWeights|takesScores) }
func zinter(c *call) { c.replyScored(scoredIntersection, takesWeights|takesScores) }
func zdiff(c *call)  { c.replyScored(scoredDifference, takesScores) }

func zunionstore(c *call) { c.storeScored(scoredUnion, takesWeights) }
func zinterstore(c *call) { c.storeScored(scoredIntersection, takesWeights) }
func zdiffstore(c *call)  { c.storeScored(scoredDifference, 0) }

// combineScored combines several sets and adds the members to result.
type combineScored func(c *call, o *zsetOperation, result *keyspace.Record)

func (c *call) replyScored(combine combineScored, options combinationOptions) {
	o := c.parseCombination(c.args[1:], options)
	result := c.combinedScores(combine, &o)
	c.scoredMembers(result.Items, 0, result.Items.Len(), forwards, c.scores(o.withScores))
}

func (c *call) storeScored(combine combineScored, options combinationOptions) {
	o := c.parseCombination(c.args[2:], options)
	result := c.combinedScores(combine, &o)
	if n := result.Items.Len(); n <= c.store.limit(zsetMaxEntries) {
		if small := c.copyMembers(result.Items, 0, n); small.Encoding != keyspace.EncodingRaw {
			result = small // Redis stores it as a listpack
		}
	}
	c.storeItems(c.args[1], &result, c.spec.Name)
}

// combinedScores returns the result in the form that is a skiplist in Redis.
func (c *call) combinedScores(combine combineScored, o *zsetOperation) keyspace.Record {
	result := c.newSortedSet()
	result.Encoding = keyspace.EncodingRaw
	combine(c, o, &result)
	return result
}

func scoredUnion(c *call, o *zsetOperation, result *keyspace.Record) {
	inputs := o.sorted()
	for i := range inputs {
		in := &inputs[i]
		in.each(c, func(member []byte, score float64) bool {
			score = orZero(in.weighted(score))
			if sum, found := result.Items.Score(member); found {
				score = o.aggregate(sum, score)
			}
			c.setScore(result, member, score)
			return true
		})
	}
}

func scoredIntersection(c *call, o *zsetOperation, result *keyspace.Record) {
	o.eachCommon(c, func(member []byte, score float64) bool {
		c.setScore(result, member, score)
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

func scoredDifference(c *call, o *zsetOperation, result *keyspace.Record) {
	o.inputs[0].each(c, func(member []byte, score float64) bool {
		for i := range o.inputs[1:] {
			if _, found := o.inputs[1+i].score(member); found {
				return true
			}
		}
		c.setScore(result, member, score)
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
		score, member := 1.0, r.Key
		if s.kind == keyspace.SortedSet {
			score, member = keyspace.ScoreOf(r)
		}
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
		o.inputs = append(o.inputs, scoredSet{c.store.space.Items(&r), r.Kind, 1})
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
