package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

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
	c.outcome(end.popScoredEvent(), e.Key, count)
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
		c.outcome(end.popScoredEvent(), e.Key)
		e.done(end.popScoredEvent())
	})
}

// setUndoOfMembers is setUndo for members that are popped next. If a member was added again
// in the meantime, it keeps its new score.
func (c *call) setUndoOfMembers(e *edit, end direction, count int64) {
	if !c.isServed() {
		return
	}
	args := [][]byte{[]byte("ZADD"), e.Key, []byte("NX")}
	from, to := end.first(count, e.Items.Len())
	c.walkItems(e.Items, from, to, end, func(r *keyspace.Record) bool {
		score, member := keyspace.ScoreOf(r)
		args = append(args, strconv.AppendFloat(nil, score, 'g', -1, 64), member)
		return true
	})
	c.setUndo(args...)
}
