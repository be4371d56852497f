package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
)

// These commands count many steps, but take little time: a HyperLogLog counts 300 steps even if it is missing.
var (
	// longWrite uses the whole quota of its entry, so the commands after it are postponed.
	longWrite = append(words("PFMERGE", "long"), slices.Repeat(words(""), 830)...)
	// longRead passes the limit of lowLimits. So it is settled if a write follows it.
	longRead  = append(words("PFCOUNT", "long"), slices.Repeat(words(""), 860)...)
	lowLimits = words("REDOUBT", "SET", "command-max-steps", "260000", "script-max-steps", "130000")
)

// counterPrefix begins the keys that only one pipeline uses.
const counterPrefix = "pipeline:"

// useParts makes a plan with long pipelines. It has fewer others, so it does not take longer.
func (p *Plan) useParts() {
	p.Parts = true
	p.Knobs.ThinkUs *= 3
	for i := range p.Clients {
		p.Clients[i].Operations = 1 + p.Clients[i].Operations/3
	}
}

// inParts makes some pipelines of a workload so long that they are executed in parts.
type inParts struct {
	workload
	user, made int
}

func (p *inParts) next(rng *rand.Rand) [][][]byte {
	out := p.workload.next(rng)
	if len(out) == 0 || rng.IntN(8) > 0 {
		return out
	}
	p.made++
	key := counterPrefix + strconv.Itoa(p.user) + "." + strconv.Itoa(p.made)
	incr, get := words("INCR", key), words("GET", key)
	for _, args := range [][][]byte{incr, incr, incr, incr, get, get, longWrite, pick(rng, longWrite, longRead)} {
		out = slices.Insert(out, rng.IntN(len(out)+1), args)
	}
	return slices.Insert(out, 0, lowLimits)
}

// checkPipelines checks that the commands on each counter were executed once and in order. It ends at a command
// with an unknown outcome, and leaves the rest to porcupine.
func (w *World) checkPipelines() {
	values, isUnknown := map[string]string{}, map[string]bool{}
	for _, op := range w.oracle.history {
		key := string(op.args[1])
		isUnknown[key] = isUnknown[key] || op.outcome == outcomeUnknown && !op.executed
		if !strings.HasPrefix(key, counterPrefix) || isUnknown[key] || op.outcome == outcomeNever {
			continue
		}
		in := seen{verb: string(op.args[0]), reply: string(op.reply), known: true}
		ok, next := register.Step(values[key], in, nil)
		if !ok {
			w.fail("order of a pipeline", "%s %s gets %q, but the commands before it leave %q",
				op.args[0], key, op.reply, values[key])
		}
		values[key] = next.(string)
	}
}

// answeredPart is called when a part of a pipeline has its replies.
func (o *oracle) answeredPart(c *call) {
	b, s := c.batch, c.session
	if c.outcome != outcomeDone && b.HasNext() && !b.IsReturned() {
		o.w.fail("order of a pipeline", "%s continues a pipeline after the reply %.100q", s.node.id, b.Reply)
	}
	if c.outcome != outcomeDone && c.isSettled {
		o.w.fail("refused is never executed", "%s replies %.100q to commands that it has executed", s.node.id, b.Reply)
	}
	o.w.Marks.PartFailed.reachIf(c.outcome != outcomeDone && s.isInParts)
	o.w.Marks.ReadSettled.reachIf(c.isSettled)
	s.isInParts = b.HasNext()
	if !c.isSettled {
		s.unsettled = c
		if b.IsNextSettled() { // the connection may end before it has the replies of these writes
			o.mayStayUnanswered(c)
		}
	}
	if c.outcome == outcomeDone {
		s.unsettled.replies += len(b.Commands)
	}
}

// unanswered returns the commands of a committed call that its entry has executed, and that have no replies.
func (o *oracle) unanswered(c *call) [][][]byte {
	if !fsm.HasCommands(o.commits[c.index-1].effects) { // the whole entry was postponed
		return nil
	}
	executed := c.commands
	i := slices.IndexFunc(executed, func(args [][]byte) bool { return sameCommand(args, longWrite) })
	if i >= 0 {
		executed = executed[:i+1]
	}
	return executed[min(c.replies, len(executed)):]
}

func hasPostponedWrite(rest []fsm.Command) bool {
	return slices.ContainsFunc(rest, func(c fsm.Command) bool { return c.Class() == command.Write && c.Settled == nil })
}
