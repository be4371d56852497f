package applier

import (
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// A long read, such as KEYS with millions of keys, must not delay other clients. So the applier
// stops a read that takes too many steps. It then runs again on a view of the state, in another
// goroutine. Its connection waits for it, so replies keep their order.
//
// Long reads run in two lanes. The slow lane takes any read, and runs about one for each processor. While it is full,
// a read first tries the fast lane, which runs one. There it has few steps, but copying its reply is free. So a large
// GET does not wait for scripts that never end.
//
// A long read has no share of the memory: it takes what is free. One that finds no room runs again, alone in its lane.
// So no read gets an error because others have run beside it.
//
// A queue may hold hours of reads whose clients have left, and a full socket hides that. So a stale queue serves its
// oldest and its newest read in turns, as memory.Budget does. An old read that blocks others ends if its
// client seems to have left.

// fastLaneSteps is about 50 ms of work.
const fastLaneSteps = 500_000

// After oldReadMs, the view of a read may hold many pages that the state has replaced.
const oldReadMs = 1000

// contendedPatienceMs is the age from which a read that blocks others calls Batch.CloseIfGone.
const contendedPatienceMs = 2 * batch.HungUpPatienceMs

// lane runs long reads.
type lane struct {
	queue   []*batch.Batch // that have not started
	running []*longRead    // the oldest first

	wantedBytes   int64 // the memory that the first read of the queue has lacked
	isNewestsTurn bool
}

// longRead is a read that runs.
type longRead struct {
	kill      chan struct{} // ends its script; nil if it has none
	contended chan struct{} // has a token if others wait for it
	isAlone   bool          // it has lacked memory, so no other read of its lane begins
}

// endRead reports that a read has left its lane.
type endRead struct {
	lane    *lane
	read    *longRead
	view    *fsm.Store
	tooLong *batch.Batch // that was not answered, or nil
	readOutcome
}

// read answers a batch of reads from the current state.
func (a *Applier) read(b *batch.Batch) {
	if b.OnlyLog {
		a.Hooks.Confirmed()
	}
	switch {
	case b.View != nil:
		if !a.bars(LocalRead{b}) {
			a.readView(b)
		}
	case b.Chain != nil:
		a.readInChain(b)
	default:
		a.tryRead(b, 0)
	}
}

// tryRead answers a batch if that is quick. fetches is how often the batch has stepped aside.
func (a *Applier) tryRead(b *batch.Batch, fetches int) {
	a.seed++
	switch {
	case a.readQuickly(b):
	case a.stepAside(b, fetches):
	case len(a.slow.queue) > 0 || len(a.slow.running) > 0 && !a.mayBeginRead(&a.slow):
		a.enter(&a.fast, b)
	default:
		a.enter(&a.slow, b)
	}
}

// readQuickly is the quick attempt. It returns false if that fails.
func (a *Applier) readQuickly(b *batch.Batch) bool {
	if index := a.store.AwaitedIndex(b.Commands); index > 0 && !a.store.ShowCommitted(b.Commands) {
		return a.holdRead(b, index)
	}
	outcome := readBatch(b, a.store, a.seed, fsm.ReadLimits{Steps: int64(a.MaxReadSteps), MayNotWait: true})
	a.store.ShowNewest()
	if outcome.isAnswered {
		b.Finish()
		release(outcome.settled)
	}
	return outcome.isAnswered
}

// readOutcome is what the applier must do after a read.
type readOutcome struct {
	isAnswered  bool
	settled     []*fsm.Settled // of the commands that were answered; it must release them
	wantedBytes int64          // the memory that the read has lacked
}

// readBatch gives a batch its replies, unless it needs more steps or more room.
func readBatch(b *batch.Batch, store *fsm.Store, seed uint64, limits fsm.ReadLimits) readOutcome {
	limits.ReplyBytes = b.MaxReplyBytes
	store.Time(b.Stopwatch)
	result := store.ReadPart(b.Commands, seed, limits, b.Reply)
	store.Time(nil)
	if result.Postponed > 0 && result.Postponed == len(b.Commands) {
		return readOutcome{wantedBytes: result.WantedBytes}
	}
	b.Postpone(result.Postponed)
	outcome := readOutcome{isAnswered: true}
	for rest := b.Commands; batch.IsSettled(rest); rest = rest[1:] {
		outcome.settled = append(outcome.settled, rest[0].Settled)
	}
	b.Reply, b.Wait = result.Replies, waitOf(b, result.Wait)
	return outcome
}

func release(settled []*fsm.Settled) {
	for _, s := range settled {
		s.Release()
	}
}

// readView passes a view of the state to a batch.
func (a *Applier) readView(b *batch.Batch) {
	if a.store.LacksKeys() {
		b.Fail(resp.ErrLoading)
		return
	}
	view := a.store.View()
	b.Index, b.Term, b.Members = a.index, a.term, a.members
	a.Hooks.Background(func() Item {
		b.View(view)
		defer b.Finish()
		return EndView(view)
	})
}

func (a *Applier) enter(l *lane, b *batch.Batch) {
	a.mustSpill = a.store.Spill() // the read may have lacked room, and thousands may come before the next Spill
	l.queue = append(l.queue, b)
	a.nextLongRead(l)
}

// nextLongRead starts as many reads as a lane has room for.
func (a *Applier) nextLongRead(l *lane) {
	for len(l.queue) > 0 && !a.HasOpenRounds() && a.mayBeginRead(l) {
		b, wantedBytes := l.next(), l.wantedBytes
		l.wantedBytes = 0
		if errText := a.reasonToCancel(b); errText != "" {
			a.cancel(b, errText)
		} else {
			a.beginRead(l, b, wantedBytes)
		}
	}
	l.noteContention()
}

// mayBeginRead reports whether a lane has room for its next read.
func (a *Applier) mayBeginRead(l *lane) bool {
	switch {
	case len(l.running) == 0:
		return len(a.fast.running) == 0 || !a.store.DefragWaits() // or the views could overlap for ever
	case l == &a.fast, l.wantedBytes > 0, l.running[0].isAlone, a.store.DefragWaits():
		return false
	}
	return len(l.running) < a.MaxSlowReads
}

// beginRead reads the current state, which is at least as new as the read requires. wantedBytes is the memory that an
// earlier attempt has lacked. Pages can give way only now, because the views of the lane had them.
func (a *Applier) beginRead(l *lane, b *batch.Batch, wantedBytes int64) {
	r := &longRead{contended: make(chan struct{}, 1), isAlone: wantedBytes > 0}
	l.running = append(l.running, r)
	limits := fsm.ReadLimits{Steps: fsm.AllSteps, NeedsRoom: !r.isAlone || a.store.GiveWay(wantedBytes)}
	view, seed := a.store.ViewFor(b.Commands), a.seed
	a.store.KeepScriptsOf(b.Commands) // an EVALSHA_RO may follow the reply at once
	if l == &a.fast {
		limits = fsm.ReadLimits{Steps: fastLaneSteps, RepliesAreFree: true}
	} else if slices.ContainsFunc(b.Commands, func(c fsm.Command) bool { return c.RunsScripts() }) {
		r.kill = make(chan struct{}, 1)
	}
	view.OnPoll(a.pollOfRead(b, r.kill, r.contended))
	noteEnd := a.Hooks.BeginLongRead()
	a.Hooks.Background(func() Item {
		defer noteEnd()
		end := &endRead{lane: l, read: r, view: view, readOutcome: readBatch(b, view, seed, limits)}
		if end.isAnswered {
			b.Finish()
		} else {
			end.tooLong = b
		}
		view.LetGo()
		return end
	})
}

// reasonToCancel returns the error for a batch that should not begin, or "".
func (a *Applier) reasonToCancel(b *batch.Batch) (errText string) {
	switch {
	case b.WasAbandoned(): // as pollOfRead would end it
		return resp.ErrStopping
	case b.IsGivenUp(a.UpMs):
		return resp.ErrClosedInQueue
	case batch.IsSettled(b.Commands):
		return a.reasonToEndView(max(b.WaitedMs(a.UpMs), a.UpMs-b.AppliedMs))
	}
	return ""
}

// reasonToEndView returns the error for a reader whose view holds what the node needs, or "". Any goroutine may ask.
func (a *Applier) reasonToEndView(ageMs int64) (errText string) {
	switch h, isOld := &a.Hooks, ageMs > oldReadMs; {
	case h.NeedsViewsMemory != nil && h.NeedsViewsMemory(isOld):
		return resp.ErrNoMemoryForRead
	case h.NeedsViewsFiles != nil && isOld && h.NeedsViewsFiles():
		return resp.ErrNoDiskForRead
	}
	return ""
}

// cancel answers a batch that has not begun. Writes that are executed keep their replies.
func (a *Applier) cancel(b *batch.Batch, errText string) {
	if !batch.IsSettled(b.Commands) {
		b.Fail(errText)
		return
	}
	for i := range b.Commands {
		b.Commands[i].Settled.Cancel(errText)
	}
	readBatch(b, a.store, a.seed, fsm.ReadLimits{Steps: fsm.AllSteps})
	b.Finish()
}

func (l *lane) next() *batch.Batch {
	b := l.queue[0]
	l.queue[0], l.queue = nil, l.queue[1:]
	return b
}

func (l *lane) noteContention() {
	if len(l.queue) == 0 {
		return
	}
	for _, r := range l.running {
		giveToken(r.contended)
	}
}

// takeTurns moves the newest read to the front of a stale queue, every second time. The newest read need not be
// the last one, because old reads still arrive from other queues.
func (l *lane) takeTurns(upMs int64) {
	if l.wantedBytes > 0 { // the lane empties for its first read
		return
	}
	l.isNewestsTurn = !l.isNewestsTurn
	if !l.isNewestsTurn || len(l.queue) == 0 || l.queue[0].WaitedMs(upMs) <= batch.HungUpPatienceMs {
		return
	}
	byWait := func(a, b *batch.Batch) int { return cmp.Compare(a.WaitedMs(upMs), b.WaitedMs(upMs)) }
	newest := slices.MinFunc(l.queue, byWait)
	copy(l.queue[1:], l.queue[:slices.Index(l.queue, newest)])
	l.queue[0] = newest
}

// pollOfRead returns the function that ends a long read which nobody wants any more.
func (a *Applier) pollOfRead(b *batch.Batch, kill, contended <-chan struct{}) func(inScript bool) {
	beganMs := a.Hooks.NowMs()
	return func(inScript bool) {
		nowMs := a.Hooks.NowMs()
		blocksOthers := len(contended) > 0 && nowMs-beganMs > oldReadMs
		if blocksOthers && b.WaitedMs(nowMs) > contendedPatienceMs && b.CloseIfGone != nil {
			b.CloseIfGone()
		}
		if a.Hooks.IsStopping() || b.WasAbandoned() {
			panic(fsm.Interruption(resp.ErrStopping))
		}
		if errText := a.reasonToEndView(nowMs - beganMs); errText != "" {
			panic(fsm.Interruption(errText))
		}
		if inScript && len(kill) > 0 {
			<-kill
			panic(fsm.Interruption(resp.ErrScriptKilled))
		}
	}
}

// killScript ends the oldest script that runs in the slow lane, and reports whether there is one. No other node
// runs it. A script in the fast lane ends soon by itself, or moves to the slow lane.
func (a *Applier) killScript() bool {
	i := slices.IndexFunc(a.slow.running, func(r *longRead) bool { return r.kill != nil })
	if i >= 0 {
		giveToken(a.slow.running[i].kill)
	}
	return i >= 0
}

// giveToken does nothing if the channel has one.
func giveToken(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (a *Applier) endRead(end *endRead) {
	a.store.EndView(end.view)
	release(end.settled)
	if a.store.DefragWaits() {
		a.mustSpill = a.store.Spill()
	}
	l := end.lane
	l.running = slices.DeleteFunc(l.running, func(r *longRead) bool { return r == end.read })
	switch {
	case end.tooLong == nil:
		l.takeTurns(a.UpMs)
	case l == &a.fast:
		l.takeTurns(a.UpMs)
		a.enter(&a.slow, end.tooLong)
	default: // it has found no room
		l.queue, l.wantedBytes = slices.Insert(l.queue, 0, end.tooLong), max(end.wantedBytes, 1)
	}
	a.nextLongRead(&a.slow)
	a.nextLongRead(&a.fast)
}

// readEarly is Applier.read for a batch whose keys must not expire until a date.
func (a *Applier) readEarly(b *batch.Batch, dateMs int64) {
	if !a.store.MayMeetExpiry(b.Commands, dateMs) {
		a.read(b)
		return
	}
	b.AwaitsTime = true
	b.Postpone(len(b.Commands))
	b.Finish()
}
