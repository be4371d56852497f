package applier

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// A batch that has run on open rounds must look as if it had not run, because it may still fail, time out or run again.
// So all that it has got is taken from it, and given back at the commit.

// heldOutcome is all that a batch has got from its execution.
type heldOutcome struct {
	Result    fsm.Result
	isOfBatch bool           // otherwise the client had left, or is at another node
	settled   []*fsm.Settled // by the position of the command; nil if none has one
	watches   []heldWatches
}

// heldWatches is what WATCH has added to the list of a connection.
type heldWatches struct {
	list  *[]fsm.Watch
	from  int
	added []fsm.Watch
}

// heldRead is a batch of reads whose replies depend on the open round with an index.
type heldRead struct {
	batch   *batch.Batch
	index   uint64
	outcome heldOutcome
}

// holdOutcome lets run execute a batch. Call takeSettled afterwards.
func holdOutcome(b *batch.Batch, run func() fsm.Result) heldOutcome {
	o := heldOutcome{isOfBatch: true}
	for i := range b.Commands {
		if list := b.Commands[i].Watched; list != nil {
			o.watches = append(o.watches, heldWatches{list: list, from: len(*list)})
		}
	}
	o.Result = run()
	b.Reply = slices.Clip(b.Reply) // an error must not overwrite the replies behind it
	for i := range o.watches {
		w := &o.watches[i]
		from := min(w.from, len(*w.list))
		w.added, *w.list = slices.Clone((*w.list)[from:]), (*w.list)[:from]
	}
	return o
}

func (o *heldOutcome) takeSettled(b *batch.Batch) {
	if o.Result.Postponed == 0 {
		return
	}
	o.settled = make([]*fsm.Settled, len(b.Commands))
	for i := range b.Commands {
		o.settled[i], b.Commands[i].Settled = b.Commands[i].Settled, nil
	}
}

// giveTo gives a batch all but Result.
func (o *heldOutcome) giveTo(b *batch.Batch) {
	for i, settled := range o.settled {
		b.Commands[i].Settled = settled
	}
	for _, w := range o.watches {
		*w.list = append(*w.list, w.added...)
	}
}

// releaseViews ends an outcome that no batch will get.
func (o *heldOutcome) releaseViews() {
	for _, settled := range o.settled {
		if settled != nil {
			settled.Release()
		}
	}
	o.settled = nil
}

// cancelViews precedes the undo of a round that may still be committed. Its settled reads then get an error.
func (o *heldOutcome) cancelViews() {
	for _, settled := range o.settled {
		if settled != nil {
			settled.Cancel(resp.ErrTryAgain)
		}
	}
}

// executeBatch executes the entry of a batch in a round.
func (a *Applier) executeBatch(e *raft.Entry, b *batch.Batch) heldOutcome {
	a.store.Time(b.Stopwatch)
	setNeedsView(b.Commands, b.Chain != nil && b.Chain.HasLongReplies())
	outcome := holdOutcome(b, func() fsm.Result { return a.store.ApplyBatch(e.Index, e.Data, b.Commands, b.Reply) })
	setNeedsView(b.Commands, false)
	a.store.Time(nil)
	return outcome
}

// settlePostponed gives the postponed reads of a chain their views now. At the commit the state may have later writes.
func (a *Applier) settlePostponed(b *batch.Batch, o *heldOutcome) {
	a.store.Settle(b.Commands[len(b.Commands)-o.Result.Postponed:])
}

// holdRead is the quick attempt for reads that depend on the open round with an index. It returns false if that fails.
func (a *Applier) holdRead(b *batch.Batch, index uint64) bool {
	outcome := a.readAhead(b)
	if outcome.Result.Postponed > 0 && outcome.Result.Postponed == len(b.Commands) {
		return false
	}
	a.ahead.reads = append(a.ahead.reads, heldRead{b, index, outcome})
	return true
}

func (a *Applier) readAhead(b *batch.Batch) heldOutcome {
	limits := fsm.ReadLimits{Steps: int64(a.MaxReadSteps), ReplyBytes: b.MaxReplyBytes, MayNotWait: true}
	a.store.Time(b.Stopwatch)
	defer a.store.Time(nil)
	return holdOutcome(b, func() fsm.Result { return a.store.ReadPart(b.Commands, a.seed, limits, b.Reply) })
}

// readAheadInChain is readInChain while rounds are open. A view has all of them.
func (a *Applier) readAheadInChain(b *batch.Batch) {
	newest := a.ahead.open[len(a.ahead.open)-1].index
	r := heldRead{batch: b, index: a.store.AwaitedIndex(b.Commands)}
	r.outcome.Result = fsm.Result{Replies: b.Reply, Postponed: len(b.Commands)}
	if !b.Chain.HasLongReplies() {
		isFirst := b.Chain.HeldIndex < a.ahead.open[0].index // otherwise an earlier read has seen a newer state
		if r.index > 0 && isFirst && a.store.ShowCommitted(b.Commands) {
			r.index = 0
		}
		r.outcome = a.readAhead(b)
		a.store.ShowNewest()
		a.store.ForgetMissing()
	}
	if r.outcome.Result.Postponed > 0 {
		a.settlePostponed(b, &r.outcome)
		r.outcome.takeSettled(b)
		r.index = newest
	}
	r.index = min(max(r.index, b.Chain.HeldIndex), newest)
	if r.index < a.ahead.open[0].index {
		a.answerHeldRead(&r)
		return
	}
	b.Chain.HeldIndex, a.ahead.reads = r.index, append(a.ahead.reads, r)
}

// takeHeldReads removes some of the held reads, and returns them in order.
func (a *Applier) takeHeldReads(isWanted func(*heldRead) bool) (taken []heldRead) {
	a.ahead.reads = slices.DeleteFunc(a.ahead.reads, func(r heldRead) bool {
		if !isWanted(&r) {
			return false
		}
		taken = append(taken, r)
		return true
	})
	return taken
}

// releaseHeldReads is called when the round with an index is committed.
func (a *Applier) releaseHeldReads(index uint64) {
	if len(a.ahead.reads) == 0 {
		return
	}
	for _, r := range a.takeHeldReads(func(r *heldRead) bool { return r.index <= index }) {
		a.answerHeldRead(&r)
	}
}

func (a *Applier) answerHeldRead(r *heldRead) {
	b, result := r.batch, r.outcome.Result
	r.outcome.giveTo(b)
	if result.Postponed < len(b.Commands) {
		b.Reply = result.Replies
	}
	b.Postpone(result.Postponed)
	b.Wait = waitOf(b, result.Wait)
	if b.Chain != nil {
		a.endInChain(b)
	}
	b.Finish()
}

// expireHeldReads also fails the late reads that wait until no round is open.
func (a *Applier) expireHeldReads(errText string) {
	a.rewind()
	if a.awaitsCommits() || !a.hasMemoryForEffects() || a.index < a.ahead.rewoundIndex {
		a.returnLate(a.UpMs)
	}
	for _, r := range a.takeHeldReads(func(r *heldRead) bool { return isLate(r.batch, a.UpMs) }) {
		r.outcome.releaseViews()
		r.batch.Fail(errText)
	}
	expire := func(b *batch.Batch) bool { return failIfLate(b, a.UpMs, errText) }
	isDone := func(item Item) bool { return dropBatches(item, expire) }
	a.ahead.barred = slices.DeleteFunc(a.ahead.barred, isDone)
	for _, l := range [...]*lane{&a.slow, &a.fast} {
		if a.HasOpenRounds() && len(l.running) == 0 && l.wantedBytes == 0 {
			l.queue = slices.DeleteFunc(l.queue, expire)
		}
	}
}
