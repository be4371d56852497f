package fsm

import (
	"cmp"
	"math"
	"slices"

	"redoubt/keyspace"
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
type combineScored func(c *call, o *scoredCombination, result *keyspace.Record)

func (c *call) replyScored(combine combineScored, options combinationOptions) {
	if o, ok := c.parseCombination(c.args[1:], options); ok {
		result := c.combinedScores(combine, &o)
		c.scoredMembers(result.Items, 0, result.Items.Len(), forwards, c.scores(o.withScores))
	}
}

func (c *call) storeScored(combine combineScored, options combinationOptions) {
	o, ok := c.parseCombination(c.args[2:], options)
	if !ok {
		return
	}
	result := c.combinedScores(combine, &o)
	if n := result.Items.Len(); n <= c.store.limit(zsetMaxEntries) {
		if small := c.copyMembers(result.Items, 0, n); small.Encoding != keyspace.EncodingRaw {
			result = small // Redis stores it as a listpack
		}
	}
	c.storeItems(c.args[1], &result, c.spec.Name)
}

// combinedScores returns the result in the form that is a skiplist in Redis.
func (c *call) combinedScores(combine combineScored, o *scoredCombination) keyspace.Record {
	result := c.newSortedSet()
	result.Encoding = keyspace.EncodingRaw
	combine(c, o, &result)
	return result
}

func scoredUnion(c *call, o *scoredCombination, result *keyspace.Record) {
	inputs := o.sorted()
	for i := range inputs {
		in := &inputs[i]
		in.each(c, func(member []byte, score float64) bool {
			score = orZero(score * in.weight)
			if sum, found := result.Items.Score(member); found {
				score = o.aggregate(sum, score)
			}
			c.setScore(result, member, score)
			return true
		})
	}
}

func scoredIntersection(c *call, o *scoredCombination, result *keyspace.Record) {
	o.eachCommon(c, func(member []byte, score float64) bool {
		c.setScore(result, member, score)
		return true
	})
}

// eachCommon calls visit for the members that all inputs contain, until it returns false.
func (o *scoredCombination) eachCommon(c *call, visit func(member []byte, score float64) bool) {
	inputs := o.sorted()
	inputs[0].each(c, func(member []byte, score float64) bool {
		score = orZero(score * inputs[0].weight)
		for i := range inputs[1:] {
			in := &inputs[1+i]
			more, found := in.score(member)
			if !found {
				return true
			}
			score = o.aggregate(score, more*in.weight)
		}
		return visit(member, score)
	})
}

func scoredDifference(c *call, o *scoredCombination, result *keyspace.Record) {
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
	o, ok := c.parseCombination(c.args[1:], takesLimit)
	if !ok {
		return
	}
	n := int64(0)
	o.eachCommon(c, func([]byte, float64) bool {
		n++
		return n != o.limit
	})
	c.int(n)
}

// scoredCombination contains the arguments of these commands.
type scoredCombination struct {
	inputs     []scoredSet
	aggregate  func(sum, score float64) float64
	withScores bool
	limit      int64 // 0: no limit
}

// sorted returns the inputs from the smallest to the largest. Scores are added in this order.
func (o *scoredCombination) sorted() []scoredSet {
	slices.SortStableFunc(o.inputs, func(a, b scoredSet) int { return cmp.Compare(a.Len(), b.Len()) })
	return o.inputs
}

// scoredSet is a set or a sorted set, with the factor for its scores.
type scoredSet struct {
	keyspace.Items
	kind   keyspace.Kind
	weight float64
}

// score returns the score of a member, before multiplication with the factor.
func (s *scoredSet) score(member []byte) (score float64, found bool) {
	if s.kind == keyspace.Set {
		var r keyspace.Record
		return 1, s.Get(member, &r)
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
		return c.spend(memberSteps) && visit(member, score)
	})
}

// parseCombination reads the number of keys, the keys and the options. If ok is false, an error
// was replied.
func (c *call) parseCombination(args [][]byte, options combinationOptions) (o scoredCombination, ok bool) {
	n, ok := parseInt(args[0])
	rest := args[1:]
	switch {
	case !ok:
		c.err(resp.ErrNotInteger)
		return o, false
	case n < 1:
		c.err(resp.NoInputKeys(c.spec.Name))
		return o, false
	case n > int64(len(rest)):
		c.err(resp.ErrSyntax)
		return o, false
	}
	o.aggregate = sumOf
	for _, key := range rest[:n] {
		r := c.lookup(key)
		if r.Exists() && r.Kind != keyspace.SortedSet && r.Kind != keyspace.Set {
			c.wrongType()
			return o, false
		}
		o.inputs = append(o.inputs, scoredSet{c.store.space.Items(&r), r.Kind, 1})
	}
	for _, word := range rest[n:] { // it may be a weight
		c.countNumber(word)
	}
	for rest = rest[n:]; len(rest) > 0; {
		words, errText := o.option(options, rest)
		if errText != "" {
			c.err(errText)
			return o, false
		}
		rest = rest[words:]
	}
	return o, true
}

// combinationOptions is the set of options that a command accepts.
type combinationOptions int

const (
	takesWeights combinationOptions = 1 << iota // and AGGREGATE
	takesScores
	takesLimit
)

// option reads the option at the beginning of args. It returns the number of arguments that the
// option takes, or the text of an error.
func (o *scoredCombination) option(allowed combinationOptions, args [][]byte) (words int, errText string) {
	is := func(option combinationOptions, name string, more int) bool {
		return allowed&option != 0 && len(args) > more && optionIs(args[0], name)
	}
	var ok bool
	switch {
	case is(takesWeights, "weights", len(o.inputs)):
		for i := range o.inputs {
			if o.inputs[i].weight, ok = parseDouble(args[1+i]); !ok {
				return 0, resp.ErrWeightNotFloat
			}
		}
		return 1 + len(o.inputs), ""
	case is(takesWeights, "aggregate", 1):
		if o.aggregate = aggregateNamed(args[1]); o.aggregate != nil {
			return 2, ""
		}
	case is(takesScores, "withscores", 0):
		o.withScores = true
		return 1, ""
	case is(takesLimit, "limit", 1):
		if o.limit, ok = parseInt(args[1]); !ok || o.limit < 0 {
			return 0, resp.ErrLimitNegative
		}
		return 2, ""
	}
	return 0, resp.ErrSyntax
}

func aggregateNamed(name []byte) func(sum, score float64) float64 {
	switch {
	case optionIs(name, "sum"):
		return sumOf
	case optionIs(name, "min"):
		return func(sum, score float64) float64 {
			if score < sum {
				return score
			}
			return sum
		}
	case optionIs(name, "max"):
		return func(sum, score float64) float64 {
			if score > sum {
				return score
			}
			return sum
		}
	}
	return nil
}

func sumOf(sum, score float64) float64 { return orZero(sum + score) }

// orZero replaces NaN by 0. NaN is the result of inf-inf and 0*inf.
func orZero(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}
