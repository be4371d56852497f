package replica

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/progress"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// Everything that happens to a node is an event for its machine. A turn handles all waiting events
// and carries out the effects. It never blocks, never uses the disk and never runs a command.
//
// There is no goroutine for turns. A goroutine that posts an event takes the turn itself, or leaves
// the event to the goroutine that is taking one. So the write of a client reaches the log and the
// followers without waking another goroutine.

// raftLoop owns the machine, and takes the turns.
type raftLoop struct {
	// These do not change after the start.
	config     *Config
	log        *slog.Logger
	metrics    *metrics.Metrics
	began      time.Time     // start of this process, for the monotonic clock
	leaseBegan time.Duration // the same for Config.LeaseClock
	wal        *wal.Log
	values     *cold.Store
	tasks      *progress.Tracker
	transport  *peer.Transport // nil before Node.connect
	life       *lifecycle
	logWriter  *logWriter
	apply      *applyLoop
	snapshots  *snapshotter
	disk       *diskWatcher
	scrubber   *scrubber
	progress   *progressWatch
	recovered  uint64             // commit index at the start
	started    raft.Configuration // the members at the start

	// Any goroutine may use these.
	inbox         *queue[event]
	messageEvents pool[messageEvent]
	wroteEvents   pool[wroteEvent]
	appliedEvents pool[appliedEvent]
	pauses        snapshotPauses

	// A turn writes these, and any goroutine may read them.
	recent           atomic.Pointer[Status]
	members          atomic.Pointer[membership]
	diskFree         atomic.Uint64 // in bytes
	protectsSnapshot atomic.Bool   // the log and the values must not grow now

	turns          sync.Mutex // held during a turn; guards all fields below
	machine        *machine.Machine
	clock          clock
	now            time.Time // of this turn
	waiters        []waiter
	ackWaiters     ackWaiters
	leader         leadership
	led            leadership       // the newest known leader
	contact        uint64           // tick of the last contact with the leader or, on the leader, with a majority
	disputed       bool             // as of the last turn
	logged         machine.Problems // those whose beginning is in the log
	isImportLogged bool             // the log says that import-mode is on
	throttledFor   raft.NodeID      // as in the log of the node
	replay         *progress.Task   // shown while the applier is far behind

	// For metrics.go:
	roundTrips                             map[raft.NodeID]*roundTrip
	leaderReads, followerReads, leaseReads interface{ Observe(float64) }
}

// post passes an event to the machine.
func (r *raftLoop) post(e event) {
	r.inbox.add(e)
	r.takeTurns()
}

// maxTurns is how many turns a goroutine takes before it continues its own work.
const maxTurns = 2

// takeTurns handles all waiting events, unless another goroutine is doing so: after its turn that
// one looks for more events. After a disk error there are no more turns.
func (r *raftLoop) takeTurns() {
	for range maxTurns {
		if r.inbox.isEmpty() || r.life.err() != nil || !r.turns.TryLock() {
			return
		}
		r.turn()
	}
	if !r.inbox.isEmpty() {
		r.inbox.wake()
	}
}

// run takes a turn when the clock requires it, and for events that are left.
func (r *raftLoop) run() {
	for {
		select {
		case <-r.life.quit:
			r.lastTurn()
			return
		case <-r.clock.timer.C:
		case <-r.inbox.ready:
		}
		r.turns.Lock()
		r.turn()
		r.takeTurns()
	}
}

// turn handles all waiting events. The caller has locked r.turns, and turn unlocks it.
func (r *raftLoop) turn() {
	defer crash()
	events := r.inbox.take()
	r.refresh()
	ticks, lost := r.clock.pass(r.now, r.config.Tick)
	if lost > 0 {
		r.machine.Stalled(lost)
	}
	for range ticks {
		r.machine.SetMaxPinnedBytes(uint64(r.config.Heap.Plan().KeyBytes))
		r.machine.Tick()
	}
	r.handle(events)
	r.perform(r.machine.Flush())
	r.afterTurn(ticks)
	r.clock.await(r.now, r.config.Tick, r.machine.IdleTicks())
	r.turns.Unlock()
	r.transport.Flush()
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
func (r *raftLoop) lastTurn() {
	r.turns.Lock()
	r.refresh()
	if r.life.err() == nil {
		r.handle(r.inbox.take())
		r.machine.Stop()
	}
	close(r.life.dead)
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
func (r *raftLoop) refresh() {
	r.now = time.Now()
	r.machine.NowMs, r.machine.UpMicros = r.now.UnixMilli(), r.now.Sub(r.began).Microseconds()
	r.machine.Core.SetClock(r.leaseMicros())
	r.machine.HearsChanges = r.config.Listener != nil && r.config.Listener.HearsChanges()
	r.machine.KeepsChanges = r.apply.fanout.feed.Load() != nil
	r.machine.ApplierProgress = r.apply.progress.Load()
	r.machine.ApplierBusyMs = time.Duration(r.apply.busyNs.Load()).Milliseconds()
	if !r.config.NoSync {
		r.machine.DurableFrames = r.wal.Stats().LastSeq
	}
	if f := r.snapshots.newest.Load(); f != nil {
		r.machine.SnapshotFileBytes = f.chain[0].Size
	}
}

func (r *raftLoop) handle(events []event) {
	for _, e := range events {
		e.handle(r)
	}
}

// perform passes the effects of a turn to the goroutines that carry them out. It never waits.
func (r *raftLoop) perform(fx machine.Effects) {
	for i := range fx.Sends {
		r.observeSend(&fx.Sends[i].Message)
		if !r.transport.Send(fx.Sends[i]) {
			r.machine.Unsent(&fx.Sends[i])
		}
	}
	for _, w := range fx.Writes {
		r.logWriter.enqueue(w)
	}
	if fx.SaveRuns != nil {
		r.saveRuns(fx.SaveRuns)
	}
	if t := fx.Transfer; t.To != "" {
		r.log.Warn("the leader transfers its leadership, because "+t.Why, "event", "leader", "to", t.To)
	}
	if fx.EndReaders {
		r.endReaders()
	}
	if fx.Compact > 0 {
		r.logWriter.compactSoon(fx.Compact)
	}
	for _, item := range fx.Apply {
		r.observeApply(item)
	}
	if len(fx.Apply) > 0 {
		r.apply.enqueue(fx.Apply)
	}
	for _, s := range fx.SnapshotTo {
		r.sendSnapshot(s)
	}
	for _, f := range fx.Fetch {
		r.fetch(f)
	}
	for _, c := range fx.Copy {
		r.copyEntry(c)
	}
}

// leadership is the leader of a term.
type leadership struct {
	id   raft.NodeID
	term uint64
}

// afterTurn logs and publishes what has changed.
func (r *raftLoop) afterTurn(ticks int) {
	ticked := ticks > 0
	r.config.Turned(r.now)
	core := r.machine.Core
	id, term := core.Leader()
	changed := r.leader != leadership{id, term}
	if changed {
		if id != "" {
			if r.led != (leadership{id, term}) { // the same leader may have been unreachable for a moment
				r.led = leadership{id, term}
				r.metrics.Raft.LeaderChanges.Inc()
			}
			r.log.Info("leader", "event", "leader", "leader", id, "term", term)
		} else {
			r.log.Info("no leader", "event", "leader", "term", term)
		}
		r.leader = leadership{id, term}
		clear(r.roundTrips)
	}
	if ticked && id != "" {
		r.contact = r.machine.Ticks() - r.machine.ContactTicks()
	}
	if s := r.recent.Load(); ticked || changed || r.machine.Ready() != s.Ready || r.machine.InDoubt() != s.InDoubt {
		r.showSecrets()
		r.publish()
		r.fenceIfRefused()
	}
	if changed && id != "" {
		r.config.NewLeader(r.recent.Load())
	}
	if id != "" && periodEnded(r.machine.Ticks(), ticks, recordMovedElections*r.config.ElectionTicks) {
		r.recordMoved()
	}
	if term == 0 && periodEnded(r.machine.Ticks(), ticks, firstElectionEveryTicks) {
		if len(r.recent.Load().Config.Members) == 0 {
			r.log.Warn("waiting to be added to the cluster", "event", "members")
		} else {
			r.log.Warn("a new cluster elects its first leader when all its members are there",
				"event", "leader", "missing", r.missing())
		}
	}
	if r.machine.NeedsDiskReport() {
		r.disk.measureSoon()
	}
	r.actOnHashes()
	r.wakeWaiters()
	r.wakeAckWaiters()
}

// periodEnded reports whether a period has ended within the ticks of this turn. An idle node counts several ticks
// at once, so its count may never be a multiple of the period.
func periodEnded(nowTicks uint64, ticks, periodTicks int) bool {
	return nowTicks%uint64(periodTicks) < uint64(ticks)
}

// firstElectionEveryTicks is the time between two log lines of a new cluster that waits for its
// members.
const firstElectionEveryTicks = 500
