package applier

import (
	"redoubt/fsm"
	"redoubt/replica/batch"
)

// readInChain applies rules 4 and 5 of machine/chain.go.
func (a *Applier) readInChain(b *batch.Batch) {
	chain := b.Chain
	chain.IsCut = chain.IsCut || b.Link.IsLost
	isAnswered := false
	a.seed++
	if !chain.IsCut && a.HasOpenRounds() {
		a.readAheadInChain(b)
		return
	}
	if !chain.IsCut && !chain.HasLongReplies() {
		limits := fsm.ReadLimits{Steps: int64(a.MaxReadSteps), MayNotWait: true}
		isAnswered = readBatch(b, a.store, a.seed, limits).isAnswered
		a.store.ForgetMissing()
	}
	if !isAnswered {
		b.Postpone(len(b.Commands))
	}
	a.endInChain(b)
	b.Finish()
}

func setNeedsView(commands []fsm.Command, needsView bool) {
	for i := range commands {
		commands[i].NeedsView = needsView
	}
}

// endInChain gives the postponed reads of a batch their views, unless the later batches return too.
func (a *Applier) endInChain(b *batch.Batch) {
	chain := b.Chain
	if !chain.HasLongReplies() {
		chain.ExcessBytes = max(0, chain.ExcessBytes+len(b.Reply)-len(b.Commands)*fsm.ReservedReplyBytes)
	}
	if b.HasNext() && !chain.IsCut {
		a.store.Settle(b.Unanswered()[len(b.Commands):])
		b.AppliedMs = a.UpMs
	}
}
