package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// A connection may submit further batches before the first one has its answer. They form a chain, and take effect in
// its order:
//
//  1. The writes of a chain are proposed in order, and only once. Each entry names the proposal before it. The state
//     postpones the entry unless that one was executed completely (fsm/predecessor.go).
//  2. The applier gets a read after all earlier batches of its chain.
//  3. The applier gets a read before all later writes of its chain. So an empty entry precedes a write that follows an
//     open read. Its commit confirms the read, and gives it the time.
//  4. The applier never lets a read of a chain wait, because a later write may follow at once. It answers the read, or
//     gives it a view.
//  5. When a write is lost or postponed, the chain is cut. All later batches return to their connection unexecuted,
//     which submits them again without a chain.
//
// The leader cannot follow rule 3 that way, because a write runs before any commit. So there the read itself
// becomes the batch of the empty entry, and runs between the writes.
//
// A batch that fails leaves its chain, and the others go on. That is what a connection does without a chain, too.

// Chain orders the batches of one connection. The zero value is ready. The connection must not use a chain again after
// one of its batches had postponed commands.
type Chain struct {
	// Only the machine uses these.
	queue []*Batch // in order; they have no answer, and the applier has not got them
	seq   uint64   // of the newest proposal; 0: none

	// Only the applier uses these.
	isCut       bool
	heldIndex   uint64 // of its newest heldRead; later reads do not overtake that
	excessBytes int    // by which the recent replies are longer than fsm.ReservedReplyBytes each
}

// maxExcessBytes lets a chain have a long reply now and then.
const maxExcessBytes = 64 << 10

// hasLongReplies reports whether later reads get views. Their replies then take memory only when the connection wants
// them.
func (c *Chain) hasLongReplies() bool { return c.excessBytes > maxExcessBytes }

// link is the place of a batch in its chain.
type link struct {
	isQueued bool
	// isStagedRead: it has no writes, but an entry. So the machine treats it as a write.
	isStagedRead bool
	isLost       bool            // its proposal is certainly not in the log
	group        *ConfirmedReads // the newest one that has got the read
}

func (b *Batch) joinChain() {
	b.Chain.queue, b.link.isQueued = append(b.Chain.queue, b), true
}

func (b *Batch) leaveChain() {
	if b.link.isQueued {
		i := slices.Index(b.Chain.queue, b)
		b.Chain.queue, b.link.isQueued = slices.Delete(b.Chain.queue, i, i+1), false
	}
}

// earlier returns the batches before b that the machine still has.
func (b *Batch) earlier() []*Batch {
	if !b.link.isQueued {
		return nil
	}
	return b.Chain.queue[:slices.Index(b.Chain.queue, b)]
}

func isRead(b *Batch) bool { return !b.HasWrites() }

// mayProposeInChain applies rules 1 and 5. After false, the batch waits again or is on its way back.
func (m *Machine) mayProposeInChain(b *Batch) bool {
	wasProposed, earlier := b.seq != 0, b.earlier()
	isUnproposed := func(e *Batch) bool { return e.HasWrites() && e.seq == 0 }
	switch {
	case wasProposed && len(earlier) == 0: // not sooner, or the cut would return reads that precede an executed write
		b.link.isLost = true
		b.leaveChain()
		m.fx.Apply = append(m.fx.Apply, LocalRead{b})
	case wasProposed, slices.ContainsFunc(earlier, isUnproposed):
		m.waiting = append(m.waiting, b)
	case m.Leads() && !m.stageReads(earlier):
		m.waiting = append(m.waiting, b)
	default:
		return true
	}
	return false
}

// stageReads gives each read among the batches of a chain an entry. It returns false if the leader takes none now.
func (m *Machine) stageReads(batches []*Batch) bool {
	for _, b := range batches {
		if isRead(b) {
			if !m.stageRead(b) {
				return false
			}
			m.withdrawRead(b)
		}
	}
	return true
}

// stagesBehindWrite gives a read an entry at once if it follows a write of its chain that is not committed. Another
// write is then likely to come soon, and the read would wait for a whole commit from that moment on.
func (m *Machine) stagesBehindWrite(b *Batch) bool {
	earlier := b.earlier()
	isUnproposed := func(e *Batch) bool { return e.seq == 0 }
	isOpenWrite := func(e *Batch) bool { return !e.link.isStagedRead }
	return slices.ContainsFunc(earlier, isOpenWrite) && !slices.ContainsFunc(earlier, isUnproposed) && m.stageRead(b)
}

// stageRead refuses a read if a former leader has got a later write of its chain. That write may still be committed.
func (m *Machine) stageRead(b *Batch) bool {
	later := b.Chain.queue[len(b.earlier())+1:]
	if slices.ContainsFunc(later, func(l *Batch) bool { return l.seq != 0 }) {
		return false
	}
	entry := fsm.NewSuccessorEntry(nil)
	fsm.SetPredecessor(entry, b.Chain.seq)
	if m.unconfirmed() || m.proposeEntry(entry) != nil {
		return false
	}
	b.entry, b.link.isStagedRead = entry, true
	m.awaitCommit(b)
	return true
}

// namePredecessor is called just before the proposal of a batch.
func (m *Machine) namePredecessor(b *Batch) {
	predecessor := b.Chain.seq
	if slices.ContainsFunc(b.earlier(), isRead) {
		_ = m.proposeEntry(fsm.AppendEntry(nil, nil)) // if the leader refuses it, the state postpones the write
		if predecessor == 0 {
			predecessor = m.seq
		}
	}
	fsm.SetPredecessor(b.entry, predecessor)
}

// handOverEarlierReads applies rule 3, before the applier gets the entry of a batch. If the proposal before that entry
// is missing, the state postpones the entry, and the reads need not hurry.
func (m *Machine) handOverEarlierReads(b *Batch) {
	for m.losses.committed+1 == b.seq && len(b.earlier()) > 0 && isRead(b.Chain.queue[0]) {
		read := b.Chain.queue[0]
		m.withdrawRead(read)
		read.leaveChain()
		m.fx.Apply = append(m.fx.Apply, LocalRead{read})
	}
	b.leaveChain()
}

// withdrawRead removes a read from the list in which it waits.
func (m *Machine) withdrawRead(b *Batch) {
	isIt := func(other *Batch) bool { return other == b }
	if g := b.link.group; g != nil && slices.Contains(g.Batches, b) {
		g.Batches = slices.DeleteFunc(g.Batches, isIt)
		return
	}
	m.waiting = slices.DeleteFunc(m.waiting, isIt)
	m.reads.queue = slices.DeleteFunc(m.reads.queue, isIt)
	m.reads.early = slices.DeleteFunc(m.reads.early, isIt)
}

// answerUncertain answers a batch whose entry may still be committed. Nobody will notice that commit, so the earlier
// reads of its chain fail too.
func (m *Machine) answerUncertain(b *Batch, why string) {
	for _, earlier := range slices.Clone(b.earlier()) {
		if isRead(earlier) {
			m.withdrawRead(earlier)
			earlier.Fail(resp.ErrTryAgain)
		}
	}
	b.uncertain(why)
}

// handOverReads passes confirmed reads to the applier. By rule 2, some may have to stay in their group.
func (m *Machine) handOverReads(g *ConfirmedReads) (isDone bool) {
	if !g.hasChains {
		m.fx.Apply = append(m.fx.Apply, g)
		return true
	}
	var due []*Batch
	g.Batches = slices.DeleteFunc(g.Batches, func(b *Batch) bool {
		if b.link.isQueued && b.Chain.queue[0] != b {
			return false
		}
		b.leaveChain()
		due = append(due, b)
		return true
	})
	if len(due) > 0 {
		m.fx.Apply = append(m.fx.Apply, &ConfirmedReads{Batches: due, ByLease: g.ByLease})
	}
	return len(g.Batches) == 0
}

// extendChainedReads lets a read wait as long as the batch that holds it back, whose timeout may have been extended.
func (m *Machine) extendChainedReads() {
	for _, g := range m.reads.confirmed {
		for _, b := range g.Batches {
			if b.link.isQueued {
				b.deadlineMs = max(b.deadlineMs, b.Chain.queue[0].deadlineMs)
			}
		}
	}
}

// readInChain applies rules 4 and 5.
func (a *Applier) readInChain(b *Batch) {
	chain := b.Chain
	chain.isCut = chain.isCut || b.link.isLost
	isAnswered := false
	a.seed++
	if !chain.isCut && a.HasOpenRounds() {
		a.readAheadInChain(b)
		return
	}
	if !chain.isCut && !chain.hasLongReplies() {
		isAnswered = b.read(a.store, a.seed, fsm.ReadLimits{Steps: int64(a.MaxReadSteps), MayNotWait: true}).isAnswered
		a.store.ForgetMissing()
	}
	if !isAnswered {
		b.postpone(len(b.Commands))
	}
	a.endInChain(b)
	b.finish()
}

func setNeedsView(commands []fsm.Command, needsView bool) {
	for i := range commands {
		commands[i].NeedsView = needsView
	}
}

// endInChain gives the postponed reads of a batch their views, unless the later batches return too.
func (a *Applier) endInChain(b *Batch) {
	chain := b.Chain
	if !chain.hasLongReplies() {
		chain.excessBytes = max(0, chain.excessBytes+len(b.Reply)-len(b.Commands)*fsm.ReservedReplyBytes)
	}
	if b.HasNext() && !chain.isCut {
		a.store.Settle(b.whole[len(b.Commands):])
		b.appliedMs = a.UpMs
	}
}
