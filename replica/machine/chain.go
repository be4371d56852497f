package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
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

func isRead(b *batch.Batch) bool { return !b.HasWrites() }

// mayProposeInChain applies rules 1 and 5. After false, the batch waits again or is on its way back.
func (m *Machine) mayProposeInChain(b *batch.Batch) bool {
	wasProposed, earlier := b.Proposal.Seq != 0, b.Earlier()
	isUnproposed := func(e *batch.Batch) bool { return e.HasWrites() && e.Proposal.Seq == 0 }
	switch {
	case wasProposed && len(earlier) == 0: // not sooner, or the cut would return reads that precede an executed write
		b.Link.IsLost = true
		b.LeaveChain()
		m.fx.Apply = append(m.fx.Apply, applier.LocalRead{Batch: b})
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
func (m *Machine) stageReads(batches []*batch.Batch) bool {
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
func (m *Machine) stagesBehindWrite(b *batch.Batch) bool {
	earlier := b.Earlier()
	isUnproposed := func(e *batch.Batch) bool { return e.Proposal.Seq == 0 }
	isOpenWrite := func(e *batch.Batch) bool { return !e.Link.IsStagedRead }
	return slices.ContainsFunc(earlier, isOpenWrite) && !slices.ContainsFunc(earlier, isUnproposed) && m.stageRead(b)
}

// stageRead refuses a read if a former leader has got a later write of its chain. That write may still be committed.
func (m *Machine) stageRead(b *batch.Batch) bool {
	later := b.Chain.Queue[len(b.Earlier())+1:]
	if slices.ContainsFunc(later, func(l *batch.Batch) bool { return l.Proposal.Seq != 0 }) {
		return false
	}
	entry := fsm.NewSuccessorEntry(nil)
	fsm.SetPredecessor(entry, b.Chain.Seq)
	if m.unconfirmed() || m.proposeEntry(entry) != nil {
		return false
	}
	b.Entry, b.Link.IsStagedRead = entry, true
	m.awaitCommit(b)
	return true
}

// namePredecessor is called just before the proposal of a batch.
func (m *Machine) namePredecessor(b *batch.Batch) {
	predecessor := b.Chain.Seq
	if slices.ContainsFunc(b.Earlier(), isRead) {
		_ = m.proposeEntry(fsm.AppendEntry(nil, nil)) // if the leader refuses it, the state postpones the write
		if predecessor == 0 {
			predecessor = m.seq
		}
	}
	fsm.SetPredecessor(b.Entry, predecessor)
}

// handOverEarlierReads applies rule 3, before the applier gets the entry of a batch. If the proposal before that entry
// is missing, the state postpones the entry, and the reads need not hurry.
func (m *Machine) handOverEarlierReads(b *batch.Batch) {
	for m.losses.committed+1 == b.Proposal.Seq && len(b.Earlier()) > 0 && isRead(b.Chain.Queue[0]) {
		read := b.Chain.Queue[0]
		m.withdrawRead(read)
		read.LeaveChain()
		m.fx.Apply = append(m.fx.Apply, applier.LocalRead{Batch: read})
	}
	b.LeaveChain()
}

// withdrawRead removes a read from the list in which it waits.
func (m *Machine) withdrawRead(b *batch.Batch) {
	isIt := func(other *batch.Batch) bool { return other == b }
	if g := b.Link.Group; g != nil && slices.Contains(*g, b) {
		*g = slices.DeleteFunc(*g, isIt)
		return
	}
	m.waiting = slices.DeleteFunc(m.waiting, isIt)
	m.reads.queue = slices.DeleteFunc(m.reads.queue, isIt)
	m.reads.early = slices.DeleteFunc(m.reads.early, isIt)
}

// answerUncertain answers a batch whose entry may still be committed. Nobody will notice that commit, so the earlier
// reads of its chain fail too.
func (m *Machine) answerUncertain(b *batch.Batch, why string) {
	for _, earlier := range slices.Clone(b.Earlier()) {
		if isRead(earlier) {
			m.withdrawRead(earlier)
			earlier.Fail(resp.ErrTryAgain)
		}
	}
	b.FailUncertain(why)
}

// handOverReads passes confirmed reads to the applier. By rule 2, some may have to stay in their group.
func (m *Machine) handOverReads(g *readGroup) (isDone bool) {
	if !g.hasChains {
		m.fx.Apply = append(m.fx.Apply, &g.ConfirmedReads)
		return true
	}
	var due []*batch.Batch
	g.Batches = slices.DeleteFunc(g.Batches, func(b *batch.Batch) bool {
		if b.Link.IsQueued && b.Chain.Queue[0] != b {
			return false
		}
		b.LeaveChain()
		due = append(due, b)
		return true
	})
	if len(due) > 0 {
		m.fx.Apply = append(m.fx.Apply, &applier.ConfirmedReads{Batches: due, ByLease: g.ByLease})
	}
	return len(g.Batches) == 0
}

// extendChainedReads lets a read wait as long as the batch that holds it back, whose timeout may have been extended.
func (m *Machine) extendChainedReads() {
	for _, g := range m.reads.confirmed {
		for _, b := range g.Batches {
			if b.Link.IsQueued {
				b.DeadlineMs = max(b.DeadlineMs, b.Chain.Queue[0].DeadlineMs)
			}
		}
	}
}
