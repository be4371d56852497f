package machine

import (
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// A long read, such as KEYS with millions of keys, must not delay other clients. So the applier
// stops a read that takes too many steps. It then runs again on a view of the state, in another
// goroutine. Its connection waits for it, so replies keep their order.
//
// Long reads run in two lanes, because more would use all processors. The slow lane takes any read. While it
// is busy, a read first tries the fast lane. There it has few steps, but copying its reply is free. So a large
// GET does not wait for a script that never ends.
//
// A queue may hold hours of reads whose clients have left, and a full socket hides that. So a stale queue serves its
// oldest and its newest read in turns, as memory.Semaphore does. An old read that blocks others ends if its
// client seems to have left.

// fastLaneSteps is about 50 ms of work.
const fastLaneSteps = 500_000

// After oldReadMs, the view of a read may hold many pages that the state has replaced.
const oldReadMs = 1000

// contendedPatienceMs is the age from which a read that blocks others calls Batch.CloseIfGone.
const contendedPatienceMs = 2 * HungUpPatienceMs

// lane runs one long read at a time.
type lane struct {
	queue     []*Batch // that have not started
	isBusy    bool
	kill      chan struct{} // ends the script of the read that runs; nil if it has none
	contended chan struct{} // has a token if others wait for the read that runs

	hasNoMoreRoom bool // no more values can give way to the next read
	isNewestsTurn bool
}

// endRead reports that a lane is free.
type endRead struct {
	lane    *lane
	view    *fsm.Store
	tooLong *Batch // that was not answered, or nil
	readOutcome
}

// read answers a batch of reads from the current state.
func (a *Applier) read(b *Batch) {
	if b.View != nil {
		a.readView(b)
		return
	}
	a.tryRead(b, 0)
}

// tryRead answers a batch if that is quick. fetches is how often the batch has stepped aside.
func (a *Applier) tryRead(b *Batch, fetches int) {
	a.seed++
	limits := fsm.ReadLimits{Steps: int64(a.MaxReadSteps), MayNotWait: true}
	switch outcome := b.read(a.store, a.seed, limits); {
	case outcome.isAnswered:
		b.finish()
		release(outcome.settled)
	case a.stepAside(b, fetches):
	case a.slow.isBusy || len(a.slow.queue) > 0:
		a.enter(&a.fast, b)
	default:
		a.enter(&a.slow, b)
	}
}

// readOutcome is what the applier must do after a read.
type readOutcome struct {
	isAnswered  bool
	settled     []*fsm.Settled // of the commands that were answered; it must release them
	wantedBytes int64          // the memory that the read has lacked
}

// read gives the batch its replies, unless it needs more steps or more room.
func (b *Batch) read(store *fsm.Store, seed uint64, limits fsm.ReadLimits) readOutcome {
	limits.ReplyBytes = b.MaxReplyBytes
	store.Time(b.Stopwatch)
	result := store.ReadPart(b.Commands, seed, limits, b.Reply)
	store.Time(nil)
	if result.Postponed > 0 && result.Postponed == len(b.Commands) {
		return readOutcome{wantedBytes: result.WantedBytes}
	}
	b.postpone(result.Postponed)
	outcome := readOutcome{isAnswered: true}
	for rest := b.Commands; isSettled(rest); rest = rest[1:] {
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
func (a *Applier) readView(b *Batch) {
	if a.store.LacksKeys() {
		b.Fail(resp.ErrLoading)
		return
	}
	view := a.store.View()
	b.Index, b.Term, b.Members = a.index, a.term, a.members
	a.hooks.Background(func() ApplyItem {
		b.View(view)
		defer b.finish()
		return EndView(view)
	})
}

func (a *Applier) enter(l *lane, b *Batch) {
	a.mustSpill = a.store.Spill() // the read may have lacked room, and thousands may come before the next Spill
	l.queue = append(l.queue, b)
	a.nextLongRead(l)
}

// nextLongRead starts the first read of a lane if none is running. It reads the current state, which is
// at least as new as the read requires.
func (a *Applier) nextLongRead(l *lane) {
	defer l.noteContention()
	if l.isBusy || a.fast.isBusy && a.store.DefragWaits() { // or the views of both lanes could overlap for ever
		return
	}
	for len(l.queue) > 0 {
		errText := a.reasonToCancel(l.queue[0])
		if errText == "" {
			break
		}
		a.cancel(l.next(), errText)
		l.hasNoMoreRoom = false
	}
	if len(l.queue) == 0 {
		return
	}
	b := l.next()
	view, seed := a.store.ViewFor(b.Commands), a.seed
	a.store.KeepScriptsOf(b.Commands) // an EVALSHA_RO may follow the reply at once
	l.isBusy, l.contended = true, make(chan struct{}, 1)
	limits := fsm.ReadLimits{Steps: fsm.AllSteps, NeedsRoom: !l.hasNoMoreRoom}
	if l == &a.fast {
		limits = fsm.ReadLimits{Steps: fastLaneSteps, RepliesAreFree: true}
	} else if slices.ContainsFunc(b.Commands, func(c fsm.Command) bool { return c.RunsScripts() }) {
		l.kill = make(chan struct{}, 1)
	}
	view.OnPoll(a.pollOfRead(b, l.kill, l.contended))
	noteEnd := a.hooks.BeginLongRead()
	a.hooks.Background(func() ApplyItem {
		defer noteEnd()
		end := &endRead{lane: l, view: view, readOutcome: b.read(view, seed, limits)}
		if end.isAnswered {
			b.finish()
		} else {
			end.tooLong = b
		}
		view.LetGo()
		return end
	})
}

// reasonToCancel returns the error for a batch that should not begin, or "".
func (a *Applier) reasonToCancel(b *Batch) (errText string) {
	switch {
	case b.isAbandoned(): // as pollOfRead would end it
		return resp.ErrStopping
	case b.isGivenUp(a.UpMs):
		return resp.ErrClosedInQueue
	case isSettled(b.Commands):
		return a.reasonToEndView(max(b.waitedMs(a.UpMs), a.UpMs-b.appliedMs))
	}
	return ""
}

// reasonToEndView returns the error for a reader whose view holds what the node needs, or "". Any goroutine may ask.
func (a *Applier) reasonToEndView(ageMs int64) (errText string) {
	switch h, isOld := &a.hooks, ageMs > oldReadMs; {
	case h.NeedsViewsMemory != nil && h.NeedsViewsMemory(isOld):
		return resp.ErrNoMemoryForRead
	case h.NeedsViewsFiles != nil && isOld && h.NeedsViewsFiles():
		return resp.ErrNoDiskForRead
	}
	return ""
}

// cancel answers a batch that has not begun. Writes that are executed keep their replies.
func (a *Applier) cancel(b *Batch, errText string) {
	if !isSettled(b.Commands) {
		b.Fail(errText)
		return
	}
	for i := range b.Commands {
		b.Commands[i].Settled.Cancel(errText)
	}
	b.read(a.store, a.seed, fsm.ReadLimits{Steps: fsm.AllSteps})
	b.finish()
}

func (l *lane) next() *Batch {
	b := l.queue[0]
	l.queue[0], l.queue = nil, l.queue[1:]
	return b
}

func (l *lane) noteContention() {
	if l.isBusy && len(l.queue) > 0 && len(l.contended) == 0 {
		l.contended <- struct{}{}
	}
}

// takeTurns moves the newest read to the front of a stale queue, every second time. The newest read need not be
// the last one, because old reads still arrive from other queues.
func (l *lane) takeTurns(upMs int64) {
	l.isNewestsTurn = !l.isNewestsTurn
	if !l.isNewestsTurn || len(l.queue) == 0 || l.queue[0].waitedMs(upMs) <= HungUpPatienceMs {
		return
	}
	newest := slices.MinFunc(l.queue, func(a, b *Batch) int { return cmp.Compare(a.waitedMs(upMs), b.waitedMs(upMs)) })
	copy(l.queue[1:], l.queue[:slices.Index(l.queue, newest)])
	l.queue[0] = newest
}

// pollOfRead returns the function that ends a long read which nobody wants any more.
func (a *Applier) pollOfRead(b *Batch, kill, contended <-chan struct{}) func(inScript bool) {
	beganMs := a.hooks.NowMs()
	return func(inScript bool) {
		nowMs := a.hooks.NowMs()
		blocksOthers := len(contended) > 0 && nowMs-beganMs > oldReadMs
		if blocksOthers && b.waitedMs(nowMs) > contendedPatienceMs && b.CloseIfGone != nil {
			b.CloseIfGone()
		}
		if a.hooks.IsStopping() || b.isAbandoned() {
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

// killScript ends the script that runs in the slow lane, and reports whether there is one. No other node
// runs it. A script in the fast lane ends soon by itself, or moves to the slow lane.
func (a *Applier) killScript() bool {
	select {
	case a.slow.kill <- struct{}{}:
	default:
	}
	return a.slow.kill != nil
}

func (a *Applier) endRead(end *endRead) {
	a.store.EndView(end.view)
	release(end.settled)
	if a.store.DefragWaits() {
		a.mustSpill = a.store.Spill()
	}
	end.lane.isBusy, end.lane.kill, end.lane.hasNoMoreRoom = false, nil, false
	switch {
	case end.tooLong == nil:
		end.lane.takeTurns(a.UpMs)
	case end.lane == &a.fast:
		a.fast.takeTurns(a.UpMs)
		a.enter(&a.slow, end.tooLong)
	default: // It has found no room. Pages can give way only now, because its view had them.
		a.slow.hasNoMoreRoom = !a.store.GiveWay(end.wantedBytes)
		a.slow.queue = slices.Insert(a.slow.queue, 0, end.tooLong)
	}
	a.nextLongRead(&a.slow)
	a.nextLongRead(&a.fast)
}
