package replica

import (
	"fmt"
	"runtime/debug"
	"time"

	"redoubt/raft"
	"redoubt/replica/machine"
)

// Everything that happens to a node is an event for its machine. A turn handles all waiting events
// and carries out the effects. It never blocks, never uses the disk and never runs a command.
//
// There is no goroutine for turns. A goroutine that posts an event takes the turn itself, or leaves
// the event to the goroutine that is taking one. So the write of a client reaches the log and the
// followers without waking another goroutine.

// post passes an event to the machine.
func (n *Node) post(e event) {
	n.inbox.add(e)
	n.takeTurns()
}

// maxTurns is how many turns a goroutine takes before it continues its own work.
const maxTurns = 2

// takeTurns handles all waiting events, unless another goroutine is doing so: after its turn that
// one looks for more events. After a disk error there are no more turns.
func (n *Node) takeTurns() {
	for range maxTurns {
		if n.inbox.isEmpty() || n.Err() != nil || !n.turns.TryLock() {
			return
		}
		n.turn()
	}
	if !n.inbox.isEmpty() {
		n.inbox.wake()
	}
}

// run takes a turn when the clock requires it, and for events that are left.
func (n *Node) run() {
	for {
		select {
		case <-n.quit:
			n.lastTurn()
			return
		case <-n.clock.timer.C:
		case <-n.inbox.ready:
		}
		n.turns.Lock()
		n.turn()
		n.takeTurns()
	}
}

// turn handles all waiting events. The caller has locked n.turns, and turn unlocks it.
func (n *Node) turn() {
	defer crash()
	events := n.inbox.take()
	n.refresh()
	ticks, lost := n.clock.pass(n.now, n.config.Tick)
	if lost > 0 {
		n.machine.Stalled(lost)
	}
	for range ticks {
		n.machine.Tick()
	}
	n.handle(events)
	n.perform(n.machine.Flush())
	n.afterTurn(ticks)
	n.clock.await(n.now, n.config.Tick, n.machine.IdleTicks())
	n.turns.Unlock()
	n.transport.Flush()
}

// clock counts ticks. Each turn counts those since the last turn. A timer makes sure that there is
// a turn when a tick is due.
type clock struct {
	last  time.Time // time of the newest tick
	idle  int       // how many ticks may be counted together
	timer *time.Timer
	due   time.Time // when the timer ends
}

// pass returns the number of ticks since the last turn. If there are too many, the process did not
// run, and the rest is lost.
func (c *clock) pass(now time.Time, tick time.Duration) (counted, lost int) {
	passed := now.Sub(c.last) / tick
	c.last = c.last.Add(passed * tick)
	return min(int(passed), c.idle), max(0, int(passed)-c.idle)
}

// await sets the timer to the given number of ticks from now.
func (c *clock) await(now time.Time, tick time.Duration, ticks int) {
	c.idle = ticks
	due := c.last.Add(time.Duration(ticks) * tick)
	if due.Before(c.due) || !c.due.After(now) {
		c.due = due
		c.timer.Reset(due.Sub(now))
	}
}

// lastTurn answers all open batches. No turn follows.
func (n *Node) lastTurn() {
	n.turns.Lock()
	n.refresh()
	if n.Err() == nil {
		n.handle(n.inbox.take())
		n.machine.Stop()
	}
	close(n.dead)
}

// crash ends the process after a panic, which means a broken invariant. Without it a connection's
// goroutine would recover from the panic and continue.
func crash() {
	if p := recover(); p != nil {
		stack := debug.Stack()
		go func() { panic(fmt.Sprintf("%v\n\n%s", p, stack)) }()
		select {}
	}
}

// refresh gives the machine the current time, and what it must know about the disk and the clients. A turn
// must take its events first: a lease counts only if the clock is read after the read has arrived.
func (n *Node) refresh() {
	n.now = time.Now()
	n.machine.NowMs, n.machine.UpMicros = n.now.UnixMilli(), n.now.Sub(n.began).Microseconds()
	n.machine.Core.SetClock(n.leaseMicros())
	n.machine.HearsChanges = n.config.Listener != nil && n.config.Listener.HearsChanges()
	n.machine.ApplierProgress = n.applierProgress.Load()
	if !n.config.NoSync {
		n.machine.DurableFrames = n.wal.Stats().LastSeq
	}
	if f := n.newest.Load(); f != nil {
		n.machine.SnapshotFileBytes = f.chain[0].Size
	}
}

func (n *Node) handle(events []event) {
	for _, e := range events {
		e.handle(n)
	}
}

// perform passes the effects of a turn to the goroutines that carry them out. It never waits.
func (n *Node) perform(fx machine.Effects) {
	for i := range fx.Sends {
		n.observeSend(&fx.Sends[i].Message)
		if !n.transport.Send(fx.Sends[i]) {
			n.machine.Unsent(&fx.Sends[i])
		}
	}
	for _, w := range fx.Writes {
		n.writes.add(w)
		if w.MustSync { // a new commit index alone waits for the next frame
			n.writes.wake()
		}
	}
	if fx.SaveRuns != nil {
		n.saveRuns(fx.SaveRuns)
	}
	if t := fx.Transfer; t.To != "" {
		n.log.Warn("the leader transfers its leadership, because "+t.Why, "event", "leader", "to", t.To)
	}
	if fx.EndReaders {
		n.endReaders()
	}
	if fx.Compact > 0 {
		n.compactTo.Store(fx.Compact)
		n.writes.wake()
	}
	for _, item := range fx.Apply {
		n.observeApply(item)
	}
	if len(fx.Apply) > 0 {
		n.enqueueApply(fx.Apply)
	}
	for _, s := range fx.SnapshotTo {
		n.sendSnapshot(s)
	}
	for _, f := range fx.Fetch {
		n.fetch(f)
	}
	for _, c := range fx.Copy {
		n.copyEntry(c)
	}
}

// leadership is the leader of a term.
type leadership struct {
	id   raft.NodeID
	term uint64
}

// afterTurn logs and publishes what has changed.
func (n *Node) afterTurn(ticks int) {
	ticked := ticks > 0
	n.config.Turned(n.now)
	core := n.machine.Core
	id, term := core.Leader()
	changed := n.leader != leadership{id, term}
	if changed {
		if id != "" {
			if n.led != (leadership{id, term}) { // the same leader may have been unreachable for a moment
				n.led = leadership{id, term}
				n.metrics.Raft.LeaderChanges.Inc()
			}
			n.log.Info("leader", "event", "leader", "leader", id, "term", term)
		} else {
			n.log.Info("no leader", "event", "leader", "term", term)
		}
		n.leader = leadership{id, term}
		clear(n.roundTrips)
	}
	if ticked && id != "" {
		n.contact = n.machine.Ticks() - n.machine.ContactTicks()
	}
	if s := n.recent.Load(); ticked || changed || n.machine.Ready() != s.Ready || n.machine.InDoubt() != s.InDoubt {
		n.showSecrets()
		n.publish()
		n.fenceIfRefused()
	}
	if changed && id != "" {
		n.config.NewLeader(n.recent.Load())
	}
	if id != "" && periodEnded(n.machine.Ticks(), ticks, recordMovedElections*n.config.ElectionTicks) {
		n.recordMoved()
	}
	if term == 0 && periodEnded(n.machine.Ticks(), ticks, firstElectionEveryTicks) {
		if len(n.Members().Members) == 0 {
			n.log.Warn("waiting to be added to the cluster", "event", "members")
		} else {
			n.log.Warn("a new cluster elects its first leader when all its members are there",
				"event", "leader", "missing", n.missing())
		}
	}
	if n.machine.NeedsDiskReport() {
		n.measureDiskSoon()
	}
	n.actOnHashes()
	n.wakeWaiters()
	n.wakeAckWaiters()
}

// periodEnded reports whether a period has ended within the ticks of this turn. An idle node counts several ticks
// at once, so its count may never be a multiple of the period.
func periodEnded(nowTicks uint64, ticks, periodTicks int) bool {
	return nowTicks%uint64(periodTicks) < uint64(ticks)
}

// firstElectionEveryTicks is the time between two log lines of a new cluster that waits for its
// members.
const firstElectionEveryTicks = 500
