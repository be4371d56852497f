package sim

import (
	"bytes"
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// call is a batch of a session that is processed by the cluster.
type call struct {
	session     *session
	batch       *batch.Batch
	sent        []fsm.Command // batch.Commands before the node has postponed any
	isSettled   bool          // it only collects replies of an earlier call, see fsm.Settled
	isChained   bool          // its session has not waited for it at once, see batch.Chain
	replies     int           // how many of sent have their replies
	floor       uint64        // highest position in the log of all commands that were answered before it began
	point       uint64        // its own position in the log
	writes      bool
	commits     int // how often it was committed
	attempts    int
	committedAt int64 // moment
	index       uint64
	commands    [][][]byte // for the history
	term        uint64     // of the node when it began
	outcome     outcome
	origin      fsm.Origin // of the newest attempt
	position    int        // in the bundle of that attempt; -1: it was alone
}

// called is called when a session submits a batch.
func (o *oracle) called(n *node, s *session, b *batch.Batch) *call {
	leads, term := n.leads()
	c := &call{session: s, batch: b, sent: b.Commands, floor: o.settled, term: term}
	c.isSettled, c.isChained = b.Commands[0].Settled != nil, b.Chain != nil
	o.w.Marks.StaleLeaderAsked.reachIf(leads && term < o.newestLed)
	for i := range b.Commands {
		if o.w.plan.Registers {
			c.commands = append(c.commands, cloneArgs(b.Commands[i].Args))
		}
		c.writes = c.writes || b.Commands[i].Class() == command.Write
	}
	o.calls[b] = c
	return c
}

func cloneArgs(args [][]byte) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = bytes.Clone(a)
	}
	return out
}

// proposed records the present origin of a batch.
func (o *oracle) proposed(c *call) {
	proposed := cmp.Or(c.batch.Bundle, c.batch)
	if origin, _ := fsm.EntryOrigin(proposed.Entry); origin != c.origin && origin != (fsm.Origin{}) {
		o.w.Marks.BundleDissolved.reachIf(c.position > 0 && !proposed.IsBundle())
		c.attempts++
		c.origin, c.position = origin, slices.Index(proposed.Bundled, c.batch)
		o.origins[origin] = append(o.origins[origin], c)
	}
}

// committedOrigin checks that no batch is committed twice or after it was refused.
func (o *oracle) committedOrigin(e *raft.Entry) {
	if e.Type != raft.EntryCommand || o.commits[e.Index-1].isIdlePiece() {
		return
	}
	origin, ok := fsm.EntryOrigin(e.Data)
	if !ok {
		return
	}
	calls := o.origins[origin]
	if len(calls) == 0 && !givesUp(o.commandsAt(e.Index)) && fsm.HasCommands(e.Data) {
		o.w.fail("at most once", "the batch committed at index %d was not proposed by any client", e.Index)
	}
	o.w.Marks.BundleCommitted.reachIf(len(calls) > 1)
	for _, c := range calls {
		if c.writes { // otherwise see batch.Chain
			o.committedCall(c, e.Index)
		}
	}
}

func (o *oracle) committedCall(c *call, index uint64) {
	c.committedAt, c.index = o.w.moment(), index
	c.commits++
	if c.commits > 1 {
		o.w.fail("at most once", "a batch is committed again at index %d", index)
	}
	switch c.outcome {
	case outcomeNever:
		o.w.fail("refused is never executed", "a batch that was refused is committed at index %d", index)
	case outcomeUnknown:
		o.w.Marks.UnknownCommitted.reach()
	}
}

// placed records the position in the log of a batch that has its replies. Each batch of a bundle must have its own.
func (o *oracle) placed(n *node, b *batch.Batch, index uint64) {
	if c := o.calls[b]; c != nil {
		c.point = index
	}
	var replies []byte
	for _, inner := range b.Bundled {
		o.placed(n, inner, index)
		rest := inner.Reply
		for range inner.Commands {
			var reply []byte
			reply, rest, _ = resp.CutReply(rest)
			replies = append(replies, reply...)
		}
	}
	if b.IsBundle() && !bytes.Equal(replies, b.Reply) {
		o.w.fail("nothing uncommitted is seen", "%s divides the replies of index %d: %s",
			n.id, index, describeDifference(replies, b.Reply))
	}
}

// answered checks a batch when its replies are complete. Its position in the log must be after
// all commands that were answered before it began. Together with the replies of the reference this
// gives linearizability.
func (o *oracle) answered(n *node, c *call) {
	b := c.batch
	delete(o.calls, b)
	c.outcome = o.outcomeOf(b, c)
	if c.outcome != outcomeDone && !b.IsReturned() {
		o.failed++
	}
	switch c.outcome {
	case outcomeDone:
		if c.isSettled || b.IsReturned() && !c.writes { // its position is that of its entry, or it has none
			break
		}
		if c.point == 0 && !slices.ContainsFunc(b.Commands, usesState) { // it failed, and has only replies like OK
			break
		}
		if c.point < c.floor || c.writes && c.point == c.floor && c.floor > 0 {
			o.w.fail("linearizable",
				"%s answers a batch (writes: %v) at index %d, though index %d was answered before it began:%s"+
					" -> %.200q",
				n.id, c.writes, c.point, c.floor, describeCommands(b.Commands), b.Reply)
		}
		o.settled = max(o.settled, c.point)
	case outcomeUnknown:
		o.unknown = append(o.unknown, c)
	case outcomeNever:
		if c.commits > 0 {
			o.w.fail("refused is never executed", "%s refuses a batch that is committed: %.100q", n.id, b.Reply)
		}
	}
	o.awaited(c)
	o.answeredMarks(n, c)
}

func usesState(c fsm.Command) bool { return c.Class() != command.Session }

// outcomeOf returns the outcome of a batch, as stated by its replies.
func (o *oracle) outcomeOf(b *batch.Batch, c *call) outcome {
	if b.IsReturned() && c.writes && b.Index == 0 { // its proposal was lost
		return outcomeNever
	}
	if c.point > 0 || b.Index > 0 {
		return outcomeDone
	}
	rest := b.Reply
	for i := range b.Commands {
		switch class := b.Commands[i].Class(); {
		case class == command.Session:
		case classify(rest) == outcomeUnknown:
			return outcomeUnknown
		case classify(rest) == outcomeNever && !c.writes:
			return outcomeNever
		case class == command.Write: // with any error, for example because the entry is too large
			return outcomeNever
		}
		_, rest, _ = resp.CutReply(rest)
	}
	return outcomeDone // a read before the first entry of the log
}

// abandoned is called when the process or the connection ends before the answer.
func (o *oracle) abandoned(c *call) {
	c.outcome = outcomeUnknown
	o.unknown = append(o.unknown, c)
}

// committedUnknown returns the committed calls with an unknown outcome, in the order of the
// log.
func (o *oracle) committedUnknown() []*call {
	var calls []*call
	for _, c := range o.unknown {
		if c.commits > 0 {
			calls = append(calls, c)
		}
	}
	slices.SortFunc(calls, func(a, b *call) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.position, b.position))
	})
	return calls
}

// givesUp reports whether a node has written the commands because waiting clients disconnected.
func givesUp(commands []fsm.Command) bool {
	return len(commands) > 0 && !slices.ContainsFunc(commands, func(c fsm.Command) bool { return c.Gone == nil })
}
