package sim

import (
	"cmp"
	"errors"
	"math/rand/v2"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

const (
	keepSnapshots = 2
	databases     = 2
	minFreeBytes  = 64 << 10
)

// node is a member. Its fields survive the end of its process.
type node struct {
	w        *World
	id       raft.NodeID
	index    int
	identity wal.Identity
	level    uint64 // highest command level of its version
	disk     *disk
	dir      wal.Dir
	rng      *rand.Rand
	faults   nodeFaults
	saved    wal.Runs // the newest durable one

	// lost: the disk was wiped or damaged, and the node must never start again.
	lost    bool
	damaged bool // the disk was changed, and Open may refuse it
	joins   bool // not a member from the beginning, and not started yet
	removed bool // it got the answer that it was removed from the cluster
	// Events that wait for the end of a pause or of a stalled disk.
	frozen, stalled []event
	processNo       uint64 // grows with each start and end of the process
	*process
}

// nodeFaults are the present faults of a node.
type nodeFaults struct {
	pauses      int   // number of faults that pause the process
	stalls      int   // number of faults that stall the disk
	slowDisk    int64 // factor; 0: none
	slowApplyUs int64
	clockMs     int64  // error of the wall clock
	memoryBytes uint64 // limit of the next process; 0: none
	tickPercent int64  // speed of the timer; 0: 100
}

// process is the state that a crash destroys. It is nil while the node is down.
type process struct {
	log     *wal.Log
	machine *machine.Machine
	applier *applier.Applier
	clock   leaseClock

	values     *coldValues
	isFlushDue bool

	reference  reference
	alteration alteration

	onTick, onTurn, onApply func() // each use of a method as a value would allocate memory

	inbox         []inboxItem
	handled       []inboxItem // inbox of the last turn, kept to reuse its memory
	turning       bool        // a turn is scheduled
	ticked        bool
	tickDueUs     int64        // when the next tick is due; 0: there was none yet
	writes        []raft.Write // for the next round of the log writer
	compact       uint64       // likewise; 0: none
	writing       bool
	readyWatch    readyWatch
	applies       []applier.Item
	applied       []applier.Item // queue of the last round, kept to reuse its memory
	applying      bool
	report        applier.Applied // of the applier, in this round
	snapshot      *snapshotRun
	snapshotBytes int64             // size of the newest snapshot file
	snapshotIndex uint64            // of the newest snapshot that this process has written
	receipt       *shipment         // the snapshot being received
	sending       map[int]*shipment // snapshots being sent, by index of the receiver
	sessions      []*session
	calls         []*call // batches in progress

	reading    []*batch.Batch // reads that the applier has got and not answered
	executedUs int64          // when the machine gets the newest executions back

	isDoomed       bool // see announce.go
	hasMemoryLimit bool
}

func (n *node) up() bool { return n.process != nil }

// away reports whether the node has no process and will not get one.
func (n *node) away() bool { return n.lost || n.joins || n.removed }

func (n *node) paused() bool { return n.faults.pauses > 0 }

func (n *node) nowMs() int64 { return epochMs + n.w.nowUs/1000 + n.faults.clockMs }

// after is World.after for the present process. A crash cancels the event, and a pause delays
// it.
func (n *node) after(us int64, run func()) {
	n.w.push(us, event{run: run, node: n, processNo: n.processNo})
}

// inProcess runs an event of the process with the given number, now or after a pause.
func (n *node) inProcess(processNo uint64, run func()) {
	n.happen(event{run: run, node: n, processNo: processNo})
}

func (n *node) happen(e event) {
	switch {
	case n.processNo != e.processNo || !n.up():
	case n.paused():
		n.frozen = append(n.frozen, e)
	default:
		e.run()
	}
}

// releaseEvents schedules the events that waited for the end of a pause or a stall.
func (n *node) releaseEvents() {
	if !n.paused() {
		n.w.pushAll(&n.frozen)
	}
	if n.faults.stalls == 0 {
		n.w.pushAll(&n.stalled)
	}
}

func (w *World) pushAll(waiting *[]event) {
	for _, e := range *waiting {
		w.push(0, e)
	}
	*waiting = nil
}

// start starts the process, like replica.Open.
func (n *node) start() {
	if n.up() || n.away() {
		return
	}
	n.processNo++
	if at := n.w.plan.UpgradeMs; at > 0 && n.w.nowUs >= at*1000 {
		n.level = fsm.HighestLevel + 1
	}
	n.onDisk(n.boot)
}

// boot reads the disk and creates the process.
func (n *node) boot() error {
	_, exists, err := n.dir.LoadIdentity()
	if err == nil && !exists {
		err = n.dir.CreateIdentity(n.identity)
	}
	if err != nil {
		return err
	}
	log, rec, runs, err := n.openLog(n.dir)
	if err != nil {
		return err
	}
	if rec.Snapshot.Index == 0 {
		rec.Snapshot.Config = n.identity.Bootstrap
	}
	entries, err := wholeLog(log, &rec)
	if err != nil {
		return err
	}
	n.w.oracle.recovered(n, rec, entries)
	n.w.Marks.DamageHarmless.reachIf(n.damaged)
	values, err := n.openValues()
	if err != nil {
		return err
	}
	store, chain := fsm.New(n.configWith(values)), wal.Chain(nil)
	if rec.Snapshot.Index > 0 {
		store, chain, err = n.loader(values).Load(rec.Snapshot)
	} else {
		err = values.Files.UseNone()
	}
	if err != nil {
		return err
	}
	n.w.Marks.ThinSnapshotLoaded.reachIf(rec.SnapshotFile != nil && rec.SnapshotFile.IsThin)
	n.process = &process{
		log:     log,
		values:  values,
		clock:   n.newLeaseClock(),
		onTick:  n.tick,
		onTurn:  n.turn,
		onApply: n.apply,
		sending: map[int]*shipment{},

		reference: reference{settled: map[*fsm.Settled]*fsm.Settled{}},

		hasMemoryLimit: n.faults.memoryBytes > 0,
	}
	n.machine = n.newMachine(rec)
	if chain != nil {
		n.snapshotBytes = chain[0].Size
		n.machine.LoadedDeltas(chain[0].Meta.Index, replica.DeltasOf(chain))
		n.w.Marks.DeltasLoaded.reachIf(len(chain) > 2)
	}
	n.machine.BeginRun(runs)
	n.machine.UpMicros = n.w.nowUs
	n.machine.Recovered(store, rec.Entries)
	n.applier = n.newApplier(store, rec.Snapshot)
	if store.LacksKeys() {
		n.machine.Discarded(values.Files.DiscardedUpTo())
		n.w.oracle.loaded(n, 0)
		n.w.Marks.StartedWithoutState.reach()
	} else {
		n.w.oracle.loaded(n, rec.Snapshot.Index)
	}
	n.w.tracef("%s starts: term %d vote %q snapshot %d entries %d torn %d clean %v",
		n.id, rec.HardState.Term, rec.HardState.Vote,
		rec.Snapshot.Index, len(rec.Entries), rec.TornBytes, rec.Clean)
	n.after(n.rng.Int64N(n.w.plan.Knobs.tickUs())+1, n.tick)
	n.after(1_000_000, n.watchDisk)
	return nil
}

// openLog opens the log of the node, or a copy of it.
func (n *node) openLog(dir wal.Dir) (log *wal.Log, rec wal.Recovered, runs wal.Runs, err error) {
	log, rec, err = wal.Open(dir, n.identity, n.w.plan.Knobs.walOptions())
	if err == nil && n.w.plan.Versions {
		runs, err = log.BeginRun(n.identity.ClusterID, n.nowMs()/1000, n.rng.Uint32())
	}
	return log, rec, runs, err
}

func (n *node) storeConfig() fsm.Config {
	return fsm.Config{Databases: databases, HighestLevel: n.level}
}

func (n *node) newMachine(rec wal.Recovered) *machine.Machine {
	k := &n.w.plan.Knobs
	core := raft.New(raft.Config{
		ID:                  n.id,
		Incarnation:         n.identity.Incarnation,
		ElectionTicks:       k.ElectionTicks,
		HeartbeatTicks:      k.HeartbeatTicks,
		MaxAppendBytes:      k.MaxAppendBytes,
		MaxInflightBytes:    k.MaxInflightBytes,
		MaxUncommittedBytes: k.MaxUncommittedBytes,
		CacheBytes:          cmp.Or(k.CacheBytes, raft.DefaultCacheBytes),
		DiskStallTicks:      10 * k.ElectionTicks,
		Rand:                newRand(n.rng.Uint64()),
		PromiseMicros:       uint64(n.promise()),
		MaxPromiseMicros:    uint64(machine.MaxPromise),
	}, rec.State)
	return machine.New(core, rec.Snapshot, n.rng.Uint64(), n.nowMs(), newRand(n.rng.Uint64()), machine.Limits{
		TimeoutMs:      k.TimeoutMs,
		Databases:      databases,
		HighestLevel:   n.level,
		SnapshotBytes:  k.SnapshotBytes,
		SampleEveryMs:  machine.SampleEveryMs,
		Tick:           machine.Micros(k.tickUs()),
		MaxElection:    machine.Micros(1000 * k.MaxElectionMs),
		MaxMemoryBytes: n.faults.memoryBytes,
		LongEntryBytes: k.LongEntryBytes,
		PieceBytes:     k.EntryPieceBytes,
	})
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

// onDisk runs a step that uses the disk. An error or a power cut during the step ends the
// process.
func (n *node) onDisk(step func() error) (ok bool) {
	defer func() {
		if p := recover(); p != nil {
			cut, ok := p.(powerCut)
			if !ok {
				panic(p)
			}
			n.w.cutMarks(n, cut)
			n.powerOff("in the middle of a step: " + cut.name)
			ok = false
		}
	}()
	if err := step(); err != nil {
		n.stopped(err)
		return false
	}
	return true
}

// stopped ends the process like the node itself does after an error.
func (n *node) stopped(err error) {
	n.w.tracef("%s stops: %v", n.id, err)
	n.w.oracle.stopped(n, err)
	n.end("error")
	if errors.Is(err, fsm.ErrLevel) && n.w.plan.UpgradeMs > 0 {
		n.w.after(1_000_000, n.start) // with the newer version
	}
}

// stop ends the process cleanly, like replica.Node.Close: it answers all open requests and
// closes the log.
func (n *node) stop() {
	n.readInbox()
	for _, c := range n.calls {
		n.w.oracle.proposed(c)
	}
	n.machine.Stop()
	n.w.Marks.Stopped.reach()
	n.w.Marks.StoppedWithClients.reachIf(len(n.calls) > 0)
	n.wakeSessions()
	if n.up() && n.onDisk(n.log.Close) {
		n.end("stopped")
	}
}

// kill is SIGKILL. Written data stays, whether synced or not.
func (n *node) kill() {
	if n.up() {
		n.w.Stats.Crashes++
	}
	n.end("killed")
}

// powerOff is a power cut.
func (n *node) powerOff(why string) {
	n.w.Stats.Crashes++
	n.end("power cut " + why)
	n.disk.cut()
}

// end removes the process. The page cache stays.
func (n *node) end(why string) {
	n.disk.release()
	p := n.process
	n.processNo++
	n.process = nil
	if p == nil {
		return
	}
	n.w.tracef("%s ends: %s", n.id, why)
	n.w.oracle.ended(n, p)
	for _, s := range p.sessions {
		s.disconnect()
	}
	n.w.net.processEnded(n)
}

// tick is the timer of the loop.
func (n *node) tick() {
	k := &n.w.plan.Knobs
	us := k.tickUs()
	if n.faults.tickPercent > 0 {
		us = us * 100 / n.faults.tickPercent
	}
	if lost := (n.w.nowUs - n.tickDueUs) / us; lost > 0 && n.tickDueUs > 0 {
		n.machine.Stalled(int(lost))
	}
	n.tickDueUs = n.w.nowUs + us
	n.after(us, n.onTick)
	n.ticked = true
	n.turn()
	if n.up() {
		n.checkReady(us)
	}
}

// inboxItem is an item for the loop: a message or another event.
type inboxItem struct {
	msg   peer.Message
	event func(*machine.Machine) // nil: msg
}

// post adds an event to the inbox of the loop.
func (n *node) post(event func(*machine.Machine)) {
	n.inbox = append(n.inbox, inboxItem{event: event})
	n.wakeLoop()
}

// wakeLoop runs the next turn, now or after the delay of the loop.
func (n *node) wakeLoop() {
	if n.turning {
		return
	}
	delay := n.w.plan.Knobs.LoopUs
	if delay == 0 && !n.paused() && !n.w.inSession() {
		n.turn()
		return
	}
	n.turning = true
	if delay > 0 {
		delay = n.rng.Int64N(delay)
	}
	n.after(delay, n.onTurn)
}

// readInbox tells the machine the time and all items of the inbox.
func (n *node) readInbox() {
	m := n.machine
	m.NowMs, m.UpMicros, m.SnapshotFileBytes = n.nowMs(), n.w.nowUs, n.snapshotBytes
	m.Core.SetClock(n.clock.at(n.w.nowUs))
	inbox := n.inbox
	n.inbox, n.handled = n.handled[:0], inbox
	for i := range inbox {
		if inbox[i].event != nil {
			inbox[i].event(m)
		} else {
			m.Receive(inbox[i].msg)
		}
	}
}

// turn is one turn of the loop. It processes all items in the inbox and then carries out the
// effects.
func (n *node) turn() {
	n.turning = false
	m := n.machine
	m.DurableFrames = n.log.Stats().LastSeq
	n.readInbox()
	if n.ticked {
		n.ticked = false
		m.Tick()
	}
	fx := m.Flush()
	n.w.oracle.turned(n, &fx)
	for i := range fx.Sends {
		if !n.w.net.send(n, &fx.Sends[i]) {
			m.Unsent(&fx.Sends[i])
		}
	}
	n.writes, n.compact = append(n.writes, fx.Writes...), cmp.Or(fx.Compact, n.compact)
	n.applies = append(n.applies, fx.Apply...)
	for _, s := range fx.SnapshotTo {
		if n.up() {
			n.sendSnapshot(s)
		}
	}
	if n.up() {
		for _, f := range fx.Fetch {
			n.fetch(f)
		}
		for _, c := range fx.Copy {
			c.Run()
			n.after(n.diskUs(), func() { n.post(func(m *machine.Machine) { m.Copied(c) }) })
		}
		if fx.SaveRuns != nil {
			n.saveRuns(fx.SaveRuns)
		}
		n.runApplier()
		n.runLogWriter()
	}
	n.wakeSessions()
	if n.up() && m.Refusal() != nil {
		n.refused(m.Refusal())
	}
	n.endIfDiverged()
	if m.Core.Removed(n.id) { // as replica.Node does
		n.endAsRemoved()
	}
}

func (n *node) endAsRemoved() {
	if n.up() {
		n.w.Marks.RemovedStops.reach()
		n.removed = true
		n.end("removed from the cluster")
	}
}
