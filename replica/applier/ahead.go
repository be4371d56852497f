package applier

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// The state of a leader is ahead of the commit: it has the open rounds of its executions
// (machine/staging.go). Nobody may see these before their commit.
//
//   - The replies to a write are held until its entry is committed, and so are those to a read that has met an open
//     round (held.go). A read of small values gets the committed ones from the journal instead.
//   - What needs the whole state, such as a snapshot or a long read, waits until no round is open. Executions wait
//     behind it. A view of open rounds would save that wait, but each of its users would then need an undo.
//   - Hashes and times that the machine gets are those of the committed state.

// ahead is what the applier knows about its executions.
type ahead struct {
	queue    []*Execution // that have not run
	next     []*Execution // those behind the one that runs
	executed []*Execution // that the machine has not got back
	open     []openEntry  // one for each open round, the oldest first
	undone   []openEntry  // of this node's batches; a later leader may commit them
	reads    []heldRead
	barred   []Item // they wait until no round is open

	awaitsRoom, isExecuting bool
	deadlineMs              int64         // of the execution that runs, by Hooks.NowMs
	stopwatch               fsm.Stopwatch // for the batches of other nodes

	// While rounds are open.
	committed   moment
	committedMs int64 // when one of them was last committed, or the first one began
	openBytes   int64 // of their effects

	rewoundIndex uint64 // no execution runs before this entry is applied, see rewind
}

const (
	// executionSliceMs is how long executions may keep commits and reads waiting, besides the last one.
	executionSliceMs = 10

	// maxExecutionDelayMs: an execution that has waited longer behind others is postponed. Nobody knows the work of a
	// command before it runs, so hundreds of endless scripts may wait together. Their nodes send only those again whose
	// clients are still there.
	maxExecutionDelayMs = 3000

	// maxOpenBytes limits the effects that wait for their commit, if the members have no limit of memory.
	maxOpenBytes = 64 << 20
)

// goOn causes a round for the executions that wait.
type goOn struct{}

func (goOn) isItem() {}

// moment has the figures of a state that must not be ahead of the commit. The others only steer the use of memory and
// disks, and for that the newest ones are the best.
type moment struct {
	hash, dateIndex                  uint64
	nowMs, dateMs, aheadMs, expiryMs int64 // see Applied
}

// openEntry is an entry that this node has executed.
type openEntry struct {
	index, term uint64
	bytes       int64 // of its effects
	after       moment
	outcome     heldOutcome
}

// HasOpenRounds reports whether the state has effects that are not committed.
func (a *Applier) HasOpenRounds() bool { return len(a.ahead.open) > 0 }

// AwaitsRoom reports whether entries or executions wait for room on the disk. Each round looks again.
func (a *Applier) AwaitsRoom() bool { return a.IsPaused() || a.ahead.awaitsRoom }

// Hash returns that of the state at Index.
func (a *Applier) Hash() uint64 {
	if a.HasOpenRounds() {
		return a.ahead.committed.hash
	}
	return a.store.Hash()
}

// nowMs returns the log time at Index.
func (a *Applier) nowMs() int64 {
	if a.HasOpenRounds() {
		return a.ahead.committed.nowMs
	}
	return a.store.Now()
}

// moment returns that of the newest state, which has a hash.
func (a *Applier) moment(hash uint64) moment {
	s := a.store
	m := moment{hash: hash, dateIndex: s.Index(), nowMs: s.Now(), dateMs: s.Date(), aheadMs: s.AheadMs()}
	if ms, ok := s.NextExpiry(); ok {
		m.expiryMs = max(1, ms-m.aheadMs)
	}
	return m
}

// bars reports whether an item must wait until no round is open. It then keeps the item.
func (a *Applier) bars(item Item) bool {
	if a.HasOpenRounds() {
		a.ahead.barred = append(a.ahead.barred, item)
	}
	return a.HasOpenRounds()
}

// runBarred is called at the end of a round.
func (a *Applier) runBarred() error {
	if a.HasOpenRounds() {
		return nil
	}
	barred := a.ahead.barred
	a.ahead.barred = nil
	for _, item := range barred {
		if a.skips(item) {
			continue
		}
		if err := a.run(item); err != nil {
			return err
		}
	}
	a.nextLongRead(&a.slow)
	a.nextLongRead(&a.fast)
	return nil
}

// awaitsCommits reports whether somebody waits until no round is open.
func (a *Applier) awaitsCommits() bool {
	isDue := func(l *lane) bool { return len(l.queue) > 0 && a.mayBeginRead(l) }
	return a.HasOpenRounds() && (len(a.ahead.barred) > 0 || isDue(&a.slow) || isDue(&a.fast))
}

// executeQueued is the last step of a round, so that its commits and reads find as few open rounds as possible.
func (a *Applier) executeQueued() error {
	h := &a.ahead
	h.awaitsRoom = false
	if len(h.queue) == 0 || a.IsPaused() || a.store.LacksKeys() || a.awaitsCommits() || a.index < h.rewoundIndex {
		return nil
	}
	beganMs := a.Hooks.NowMs()
	if !a.HasOpenRounds() {
		h.committed, h.committedMs = a.moment(a.store.Hash()), a.UpMs
	}
	h.isExecuting = true
	done := 0
	for ; done < len(h.queue) && a.hasMemoryForEffects(); done++ {
		x, nowMs := h.queue[done], a.Hooks.NowMs()
		if nowMs-beganMs > executionSliceMs && done > 0 && a.Hooks.Later != nil {
			a.Hooks.Polled() // it shows the progress
			a.Hooks.Later(goOn{})
			break
		}
		h.awaitsRoom = a.changesKeys(x.Entry) && a.mustPause(nil)
		if h.awaitsRoom {
			break
		}
		a.fetchForExecutions(done)
		h.next, h.deadlineMs = h.queue[done+1:], nowMs+a.store.MaxCommandMs()
		x.IsLate = nowMs-x.HandedMs > maxExecutionDelayMs
		if err := a.executeFirst(x); err != nil {
			return err
		}
	}
	h.queue, h.next, h.isExecuting = slices.Delete(h.queue, 0, done), nil, false
	a.returnExecuted()
	return nil
}

// hasMemoryForEffects reports whether another round may begin. Short commands can have long effects, and each member
// keeps these in its memory until their commit.
func (a *Applier) hasMemoryForEffects() bool {
	const alwaysBytes = 1 << 20
	bytes := a.ahead.openBytes
	if keyBytes := a.store.MaxPinnedBytes(); bytes > alwaysBytes && keyBytes > 0 {
		return bytes < fsm.PlanForKeys(keyBytes).MaxUncommittedBytes()
	}
	return bytes < maxOpenBytes
}

// executeFirst executes an entry before it is in the log.
func (a *Applier) executeFirst(x *Execution) error {
	e := &x.Entry
	x.Executed = e.Data
	if !fsm.HasCommands(e.Data) {
		x.Executed = a.prepareBackground(e.Data)
	}
	open := openEntry{index: e.Index, term: e.Term}
	a.store.BeginRound(e.Index, fsm.RoundOptions{
		Boot: a.boot, HasCommands: x.HasCommands, IsLate: x.IsLate,
		Disk: a.Hooks.DiskRoom(x.SpareBytes),
	})
	a.store.Time(a.stopwatchFor(x))
	var result fsm.Result
	switch {
	case x.Batch != nil:
		open.outcome = a.executeBatch(e, x.Batch)
		result = open.outcome.Result
	case a.KeepsReplies:
		result = a.store.Apply(e.Index, x.Executed, nil)
	default:
		result = a.store.Replay(e.Index, x.Executed, a.reply)
		a.keepScratch(result.Replies)
	}
	a.store.Time(nil)
	a.scriptHasEnded()
	x.Effects = a.store.EndRound()
	if errText, isLarge := a.store.LargeCommand(); isLarge || errText == resp.ErrTooSlowOnLeader ||
		errText == resp.ErrNoDiskOnLeader {
		a.Hooks.LargeCommand(errText)
	}
	open.after, open.outcome.Result.Wait = a.moment(fsm.EffectsHash(x.Effects)), result.Wait

	if x.Batch != nil && x.Batch.Chain != nil && !x.Batch.Chain.IsCut && !result.StopsSuccessors {
		a.settlePostponed(x.Batch, &open.outcome)
	}
	if x.Batch != nil {
		open.outcome.takeSettled(x.Batch)
	}
	if a.KeepsReplies {
		x.Result, x.Result.Replies = result, slices.Clone(result.Replies)
	}
	open.bytes = int64(len(x.Effects))
	a.ahead.openBytes += open.bytes
	a.ahead.open, a.ahead.executed = append(a.ahead.open, open), append(a.ahead.executed, x)
	a.mustSpill = a.store.SpillAfterEntry()
	return a.store.ReadFailure()
}

// stopwatchFor returns what measures the batch of another node, or nil.
func (a *Applier) stopwatchFor(x *Execution) *fsm.Stopwatch {
	w := &a.ahead.stopwatch
	if x.SlowFromNs == 0 || a.Hooks.NowNs == nil {
		return nil
	}
	w.NowNs, w.LeastNs, w.Scripts = a.Hooks.NowNs, int64(x.SlowFromNs-1), nil
	if x.IsMonitored {
		w.Scripts = map[int][]fsm.ScriptedCommand{}
	}
	return w
}

func (a *Applier) returnExecuted() {
	if executed := a.ahead.executed; len(executed) > 0 {
		a.ahead.executed = nil
		a.Hooks.Executed(executed)
	}
}

// returnQueued returns the executions that wait, without effects.
func (a *Applier) returnQueued() {
	a.ahead.executed, a.ahead.queue = append(a.ahead.executed, a.ahead.queue...), nil
	a.returnExecuted()
}

// returnLate is returnQueued if the timeout of a batch has ended, so that the machine can answer it.
func (a *Applier) returnLate(upMs int64) {
	isOver := func(x *Execution) bool { return x.Batch != nil && upMs >= x.DeadlineMs }
	if !a.ahead.isExecuting && slices.ContainsFunc(a.ahead.queue, isOver) {
		a.returnQueued()
	}
}

// undo takes back open rounds. The reads that have met them run again at once, so before any later write.
func (a *Applier) undo(u Undo) {
	h := &a.ahead
	a.returnQueued()
	h.rewoundIndex = min(h.rewoundIndex, max(u.From, 1)-1)
	if !u.MayBeCommitted { // after a rewind, other effects may get their index and term
		a.dropUndone(func(e *openEntry) bool { return e.index >= u.From && e.term == u.Term })
	}
	reads := a.takeHeldReads(func(r *heldRead) bool { return r.index >= u.From })
	for i := range reads {
		reads[i].outcome.releaseViews()
	}
	for len(h.open) > 0 && h.open[len(h.open)-1].index >= u.From {
		open := h.open[len(h.open)-1]
		h.open, h.openBytes = slices.Delete(h.open, len(h.open)-1, len(h.open)), h.openBytes-open.bytes
		if u.MayBeCommitted {
			open.outcome.cancelViews()
			h.undone = append(h.undone, open)
		} else {
			open.outcome.releaseViews()
		}
		a.store.UndoRound()
		a.hasMoved = true
	}
	for _, r := range reads {
		a.read(r.batch)
	}
}

// rewind lets a snapshot begin that has waited long for the open rounds. Their commit may need that very snapshot: for
// a follower that lacks the log, or for room on the disk. Their effects stay valid, so this node plays them at their
// commit, as a follower does.
func (a *Applier) rewind() {
	h := &a.ahead
	isSnapshot := func(item Item) bool {
		_, is := item.(BeginSnapshot)
		return is
	}
	if a.HasOpenRounds() && a.UpMs-h.committedMs > a.MaxSnapshotWaitMs && slices.ContainsFunc(h.barred, isSnapshot) {
		newest := h.open[len(h.open)-1].index
		a.undo(Undo{MayBeCommitted: true})
		h.rewoundIndex = newest
	}
}

// applyEffects applies a committed entry of effects. b is nil if no client waits for it at this node.
func (a *Applier) applyEffects(e raft.Entry, b *batch.Batch) error {
	clients := &a.clients
	clients.boot, clients.woken = a.boot, clients.woken[:0]
	outcome, isOpen := a.outcomeOf(e)
	switch {
	case b == nil:
		outcome.releaseViews()
		clients.own = fsm.OwnBatch{Result: fsm.Result{Wait: outcome.Result.Wait}}
	case outcome.isOfBatch:
		outcome.giveTo(b)
		clients.own = fsm.OwnBatch{Commands: b.Commands, Result: outcome.Result}
	default:
		clients.own = fsm.OwnBatch{Commands: b.Commands, Result: fsm.Result{Replies: b.Reply}}
		setNeedsView(b.Commands, b.Chain != nil && b.Chain.HasLongReplies())
		a.store.Time(b.Stopwatch)
	}
	if isOpen {
		a.store.Commit(e.Index, e.Data, clients)
	} else if err := a.play(e); err != nil {
		return err
	}
	result := clients.own.Result
	clients.own = fsm.OwnBatch{}

	a.noteHistory()
	if b != nil {
		setNeedsView(b.Commands, false)
		a.finishWrites(e, b, result)
	} else {
		a.waitsLate(e.Data, result.Wait)
	}
	for _, w := range clients.woken {
		a.wakeClient(batch.Served{
			Since: w.Since, Index: e.Index, Reply: w.FinalReply, IsRemoved: w.IsRemoved, ExpectedBytes: w.ExpectedBytes,
		})
	}
	clear(clients.woken)
	a.releaseHeldReads(e.Index)
	return nil
}

func (a *Applier) play(e raft.Entry) error {
	a.isPlaying = true
	err := a.store.Play(e.Index, e.Data, &a.clients)
	a.isPlaying = false
	a.store.Time(nil)
	switch {
	case errors.Is(err, fsm.ErrOtherState): // the leader may be the one that differs, so a majority decides
		a.contradicted, a.contradiction = e.Index, cmp.Or(a.contradiction, fmt.Errorf("%w: %w", ErrDiverged, err))
	case err != nil:
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	default:
		a.compared++
	}
	a.mustSpill = a.store.SpillAfterEntry()
	return nil
}

// outcomeOf returns what this node has got when it executed a committed entry. It is empty if another node has done so.
func (a *Applier) outcomeOf(e raft.Entry) (outcome heldOutcome, isOpen bool) {
	h := &a.ahead
	if a.HasOpenRounds() {
		open := h.open[0]
		if open.index != e.Index || open.term != e.Term {
			panic(fmt.Sprintf("replica: entry %d of term %d is committed while round %d of term %d is open",
				e.Index, e.Term, open.index, open.term))
		}
		h.open, h.openBytes = withoutFirst(h.open), h.openBytes-open.bytes
		h.committed, h.committedMs = open.after, a.UpMs
		return open.outcome, true
	}
	a.dropUndone(func(undone *openEntry) bool {
		if undone.index == e.Index && undone.term == e.Term {
			outcome, undone.outcome = undone.outcome, heldOutcome{}
		}
		return undone.index <= e.Index || undone.term < e.Term
	})
	return outcome, false
}

func (a *Applier) dropUndone(isOver func(*openEntry) bool) {
	a.ahead.undone = slices.DeleteFunc(a.ahead.undone, func(e openEntry) bool {
		if !isOver(&e) {
			return false
		}
		e.outcome.releaseViews()
		return true
	})
}

// entryClients implements fsm.Clients.
type entryClients struct {
	boot  uint64
	own   fsm.OwnBatch
	woken []fsm.Woken
}

func (c *entryClients) Batch(o fsm.Origin) *fsm.OwnBatch {
	if o.Boot != c.boot {
		return nil
	}
	return &c.own
}

func (c *entryClients) Wake(w fsm.Woken) { c.woken = append(c.woken, w) }

// Execution asks the applier for the effects of an entry. It must come back through Hooks.Executed.
type Execution struct {
	Entry raft.Entry
	Batch *batch.Batch // of this node, or nil; the applier must not answer it
	// Executed is the data of Entry, with the victims that the applier has chosen.
	Executed []byte
	// Effects is nil if the applier has not executed the entry.
	Effects []byte
	// Result is only set with Applier.KeepsReplies.
	Result fsm.Result
	// IsLate: the applier has postponed the writes, see maxExecutionDelayMs.
	IsLate bool

	HandedMs   int64 // when the applier got it
	DeadlineMs int64 // of Batch
	// SpareBytes is the room that the followers of a majority had on their disks at that time.
	SpareBytes int64
	// HasCommands: the effects must include the commands, see machine/feed.go.
	HasCommands bool
	// SlowFromNs and IsMonitored say what the SLOWLOG and the MONITOR of the client's node need, as in peer.Message.
	SlowFromNs  uint64
	IsMonitored bool
}

// Undo takes back the rounds from an index on, and returns each Execution that still waits.
type Undo struct {
	From uint64
	Term uint64 // of these rounds, unless MayBeCommitted
	// MayBeCommitted: their effects may be in a log, so their batches may need the replies later.
	MayBeCommitted bool
}

// ExpireHeldReads answers the reads whose timeout has ended while they waited for a commit.
type ExpireHeldReads struct{ ErrText string }

func (*Execution) isItem()      {}
func (Undo) isItem()            {}
func (ExpireHeldReads) isItem() {}

// withoutFirst pops from a queue. One that gets empty keeps its last place, so a single client causes no allocation.
func withoutFirst[T any](queue []T) []T {
	clear(queue[:1])
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}
