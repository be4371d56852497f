package sim

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
)

// The leader executes first and logs effects. The reference of a process still gets only what
// is committed. So each reply that equals that of the reference shows nothing uncommitted, and effects that equal those
// of the reference were computed on the right state.

// executedEntry is what a leader has executed for an entry of effects.
type executedEntry struct {
	commands []byte
	result   fsm.Result

	isLate    bool
	isAltered bool // the state of the leader was, so the hash of the effects is wrong
}

// executed is applier.Hooks.Executed. An entry that is executed again replaces its first attempt.
func (n *node) executed(done []*applier.Execution) {
	o := &n.w.oracle
	for _, x := range done {
		id := entryID{x.Entry.Index, x.Entry.Term}
		n.w.Marks.ExecutedAgain.reachIf(o.executed[id] != nil)
		if x.Effects != nil {
			o.executed[id] = &executedEntry{bytes.Clone(x.Executed), x.Result, x.IsLate, n.alteration.index != 0}
		}
	}
	const longUs = 200_000 // so that faults come in between
	tookUs := n.exponential(n.w.plan.Knobs.ApplyUs)
	if !n.w.healed && n.w.plan.Knobs.SlowExecutions && n.rng.IntN(100) == 0 {
		tookUs = n.exponential(longUs)
	}
	n.executedUs = max(n.executedUs+1, n.w.nowUs+tookUs)
	n.after(n.executedUs-n.w.nowUs, func() { n.post(func(m *machine.Machine) { m.Executed(done) }) })
}

// committedEffects gives a commit its commands, which the other oracles look at.
func (o *oracle) committedEffects(c *commit) {
	if c.Type != raft.EntryCommand || !fsm.IsEffects(c.Data) {
		return
	}
	x := o.executed[entryID{c.Index, c.Term}]
	if x == nil {
		o.w.fail("nothing uncommitted is seen", "nobody has executed entry %d in term %d", c.Index, c.Term)
		return
	}
	c.effects, c.Data, c.result, c.executed = c.Data, x.commands, x.result, x
}

// referenceClients is fsm.Clients for a reference.
type referenceClients struct {
	boot  uint64
	own   *fsm.OwnBatch
	final []batch.Served
}

func (c *referenceClients) Batch(o fsm.Origin) *fsm.OwnBatch {
	if o.Boot != c.boot {
		return nil
	}
	return c.own
}

func (c *referenceClients) Wake(w fsm.Woken) {
	c.final = append(c.final, batch.Served{Since: w.Since, Reply: w.FinalReply})
}

// appliedEffects compares what a process has made of effects with the reference. wasOpen:
// the process has executed them, and has not undone them.
func (o *oracle) appliedEffects(n *node, c *commit, b *batch.Batch, wasOpen bool) {
	r, clients := &n.reference, &referenceClients{boot: n.machine.Boot()}
	apply := func(batch []fsm.Command) {
		if batch != nil {
			clients.own = &fsm.OwnBatch{Commands: batch}
		}
		if wasOpen {
			o.executeLikeLeader(n, c, clients)
		} else {
			o.play(r.store, c, clients)
		}
		if batch != nil {
			r.reply = clients.own.Result.Replies
		}
	}
	isOfThisLeader := o.leaders[c.Term] == n.index
	switch {
	case b == nil || c.isIdlePiece():
		apply(nil)
	case isOfThisLeader && !wasOpen:
		o.w.Marks.UndoneEntryCommitted.reach()
		apply(nil)
		o.keptReplies(n, c, b)
	default:
		sent := o.sentOf(b)
		o.sameReplies(n, b, sent, c.Index, func(batch []fsm.Command) { r.applyBatch(sent, batch, apply) })
		r.settleLikeProcess(sent)
		o.w.Marks.EntryCut.reachIf(hasPostponedWrite(sent[len(b.Commands):]))
		o.w.Marks.BatchPostponed.reachIf(len(b.Commands) == 0)
	}
	o.queues.applied(o.w, c.Index, c.result.Replies, clients.final)
	o.markVictims(n, &c.Entry)
	o.sameState(n, c.Index)
}

// play plays committed effects on a reference.
func (o *oracle) play(store *fsm.Store, c *commit, clients fsm.Clients) {
	err := store.Play(c.Index, c.effects, clients)
	if isExpected := c.executed.isAltered && errors.Is(err, fsm.ErrOtherState); err != nil && !isExpected {
		o.w.fail("nothing uncommitted is seen", "the effects do not fit the committed state: %v", err)
	}
}

// executeLikeLeader executes the commands of an entry on the committed state.
func (o *oracle) executeLikeLeader(n *node, c *commit, clients *referenceClients) {
	store := n.reference.store
	store.BeginRound(c.Index, fsm.RoundOptions{Boot: clients.boot, IsLate: c.executed.isLate})
	if own := clients.own; own != nil {
		own.Result = store.ApplyBatch(c.Index, c.Data, own.Commands, nil)
	} else {
		store.Apply(c.Index, c.Data, nil)
	}
	effects := store.EndRound()
	store.Commit(c.Index, effects, clients)
	if fsm.EffectsHash(effects) != fsm.EffectsHash(c.effects) && !c.executed.isAltered {
		o.w.fail("nothing uncommitted is seen", "on the committed state, entry %d of %s has other effects:%s",
			c.Index, n.id, describeCommands(o.commandsAt(c.Index)))
	}
}

// keptReplies checks a batch whose entry a later leader has committed. It must get the replies of that execution.
func (o *oracle) keptReplies(n *node, c *commit, b *batch.Batch) {
	if !bytes.Equal(b.Reply, c.result.Replies) && c.result.Refusal == "" {
		o.w.fail("nothing uncommitted is seen", "%s at index %d: %s",
			n.id, c.Index, describeDifference(b.Reply, c.result.Replies))
	}
	o.placed(n, b, c.Index)
	for _, sent := range o.sentOf(b) {
		if sent.Watched != nil {
			o.noteWatches(n, *sent.Watched)
		}
	}
}

// noteReads is called before the applier gets an item.
func (n *node) noteReads(item applier.Item) {
	switch it := item.(type) {
	case *applier.ConfirmedReads:
		n.reading = append(n.reading, it.Batches...)
	case applier.LocalRead:
		n.reading = append(n.reading, it.Batch)
	}
}

// answeredReads is called after each item. A read may be answered many items after its own.
func (o *oracle) answeredReads(n *node) {
	n.reading = slices.DeleteFunc(n.reading, func(b *batch.Batch) bool {
		if !b.HasAnswer() {
			o.w.Marks.ReadHeld.reachIf(n.applier.HasOpenRounds())
			return false
		}
		if _, hasFailed := b.Failure(); !hasFailed {
			o.read(n, b)
		}
		return true
	})
}

// mayDiffer reports whether the reference may give another reply to a command. It does not know
// the seed of a read that has run again, or the accesses of rounds that were undone. It has no outcome for a command
// that was settled in such a round.
func (r *reference) mayDiffer(c fsm.Command) bool {
	switch {
	case c.Settled != nil && r.settled[c.Settled] == nil:
		return true
	case c.Exec != nil:
		return slices.ContainsFunc(c.Exec.Commands, r.mayDiffer)
	case c.Spec == nil || c.Spec.Class != command.Read:
		return false
	}
	return c.Spec.ShowsAccesses || c.Spec.Group == "scripting" || strings.Contains(c.Spec.Name, "rand")
}
