package sim

import (
	"math/rand/v2"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// useOverlap makes a plan in which the nodes are far from each other, and clients do not wait for replies. So a
// connection has several batches in flight.
func (p *Plan) useOverlap() {
	p.Overlap = true
	p.Knobs.NetFloorUs = max(p.Knobs.NetFloorUs, 1000)
	p.Knobs.ThinkUs *= joinedPipelines / 2
}

// joinedPipelines is the most that a client sends before it waits.
const joinedPipelines = 8

// joined is a workload whose pipelines consist of several others.
type joined struct{ workload }

func (j joined) next(rng *rand.Rand) (out [][][]byte) {
	for range 1 + rng.IntN(joinedPipelines) {
		out = append(out, j.workload.next(rng)...)
	}
	return out
}

// trickle sends commands in small groups, several within one round trip between the nodes.
func (c *client) trickle(ops [][][]byte) {
	k := &c.w.plan.Knobs
	for len(ops) > 0 {
		n := min(len(ops), pick(c.rng, 1, 1, 1, 2, 4))
		var out []byte
		for _, args := range ops[:n] {
			out = resp.AppendCommand(out, args...)
		}
		c.last[0] = max(c.last[0], c.w.nowUs) + 1 + exponential(c.rng, (k.NetFloorUs+k.NetUs)/2)
		c.write(out)
		ops = ops[n:]
	}
}

// awaited is called when a session has taken the answer of a batch. The client gets its replies only after all parts
// of the earlier batches. So the oracle looks at them in that order.
func (o *oracle) awaited(c *call) {
	s, b := c.session, c.batch
	if !c.isChained {
		o.answeredInOrder(c)
	} else {
		o.w.Marks.ChainCut.reachIf(b.IsReturned() && b.Index > 0)
		o.w.Marks.ChainLostWrite.reachIf(b.IsReturned() && c.outcome == outcomeNever)
		o.w.Marks.ChainSettled.reachIf(b.IsNextSettled() && !c.writes)
		isJoined := b.IsReturned() && s.lastWasReturned && s.isInParts // the connection repeats them as one batch
		s.lastWasReturned = b.IsReturned()
		if !isJoined {
			s.early = append(s.early, c)
		}
		if s.isInParts && c.outcome == outcomeDone { // the connection may end before it has these replies
			o.mayStayUnanswered(c)
		}
	}
	for len(s.early) > 0 && !s.isInParts {
		c, s.early = s.early[0], s.early[1:]
		o.answeredInOrder(c)
	}
}

func (o *oracle) mayStayUnanswered(c *call) {
	if !slices.Contains(o.unknown, c) {
		o.unknown = append(o.unknown, c)
	}
}

// answeredInOrder checks that the batches of a connection have their positions in the log in the order of their
// commands.
func (o *oracle) answeredInOrder(c *call) {
	s, b := c.session, c.batch
	hasPosition := c.outcome == outcomeDone && !c.isSettled && !b.IsReturned() && c.point > 0
	if hasPosition && (c.point < s.point || c.point == s.point && c.writes) {
		o.w.fail("order of a pipeline", "%s executes a batch (writes: %v) at index %d, and the one before it at %d:%s",
			s.node.id, c.writes, c.point, s.point, describeCommands(c.sent))
	}
	if hasPosition {
		s.point = c.point
	}
	s.user.executed(s, b)
	o.answeredPart(c)
}

// settleLikeProcess gives the reference a view for each read that has got one after its batch was executed.
func (r *reference) settleLikeProcess(sent []fsm.Command) {
	for i := range sent {
		if own := sent[i]; own.Settled != nil && r.settled[own.Settled] == nil {
			own.Settled = nil
			one := []fsm.Command{own}
			r.store.Settle(one)
			r.settled[sent[i].Settled] = one[0].Settled
		}
	}
}
