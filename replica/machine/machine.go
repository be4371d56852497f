package machine

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/wal"
)

// Effects is what the node must do after a turn.
type Effects struct {
	Writes     []raft.Write
	Sends      []peer.Message // valid until the next Flush
	Apply      []applier.Item // valid until the next Flush; the items stay valid
	SnapshotTo []SnapshotSend
	Fetch      []raft.Fetch // entries to read from the log files
	Copy       []*batch.EntryCopy
	Compact    uint64    // entries up to here may be deleted from the log
	EndReaders bool      // end the readers of value files that keep room from being freed
	Transfer   Transfer  // only for the log of the node; usually empty
	SaveRuns   *wal.Runs // save this and call RunsSaved; nil = nothing
}

// SnapshotSend asks the node to send the newest snapshot to a member. It replaces a running
// transfer. Run is the number of the transfer, for SnapshotSent.
type SnapshotSend struct {
	To  raft.NodeID
	Run uint64
}

// Limits are the settings of the machine.
type Limits struct {
	Databases    int
	HighestLevel uint64 // highest command level of this version
	LocalReads   bool   // reads use the local state unless they ask for more
	TimeoutMs    int64  // a batch gets an answer within this time, unless the applier already has it
	// SnapshotBytes: growth of the log after which a snapshot is due, if it is also more than the newest one.
	SnapshotBytes int
	StretchesLog  bool  // a log that takes little time and room may grow further, see isLogCheap
	SampleEveryMs int64 // time between two reads that check readiness; 0 = a node with a leader has caught up
	SnapshotAgeMs int64 // age of the newest snapshot after which the next is due; 0 = no limit

	Tick        Micros
	MaxElection Micros // delays lengthen the election timeout up to this
	// What the node can hold, see memory.go; 0 = no limit.
	MaxMemoryBytes uint64 // of data
	MaxPinnedBytes uint64
	FollowsDisk    bool // MaxMemoryBytes is only the first value, see disk_limit.go

	LongEntryBytes, PieceBytes int // a longer entry is sent in pieces of this size; 0 = the defaults
}

// Machine has the rules of a member around the Raft core: which batch gets which answer, when a
// snapshot is due, how members change. It handles one event at a time, and Flush returns the
// effects. It has no clock and no disk. Before each turn the node sets what the machine must know
// about them.
type Machine struct {
	Core   *raft.Core
	limits Limits
	boot   uint64 // random number of this process, part of the origin of its entries
	rng    *rand.Rand
	NowMs  int64 // wall clock, for log time; it may jump
	// UpMicros is the time since the process began, for timeouts. It never jumps.
	UpMicros int64

	SnapshotFileBytes int64  // size of the newest full snapshot's file
	DurableFrames     uint64 // number of the newest frame of the log that survives a power failure
	IsStopping        bool   // the node must not get the leadership any more
	HearsChanges      bool   // clients wait for changes outside the state, such as in XREAD
	KeepsChanges      bool   // the node has a feed of changes
	ApplierProgress   uint64 // grows while the applier works within an entry
	ApplierBusyMs     int64  // the time of all its rounds

	stale     staleCheck
	admission admission
	refusal   error

	seq     uint64                  // number of the newest proposal of this process
	round   round                   // writes that share an fsync and messages
	pending map[uint64]*batch.Batch // by seq: batches whose entry may be in a log
	waiting []*batch.Batch          // not proposed yet: they wait for the next round or for a leader
	refused []*batch.Batch          // refused by the leader; proposed again after the next tick
	bundles []*batch.Batch          // of the last ticks, see idleBundle
	long    longWrites
	backlog ownBacklog
	staging staging

	execution longExecution

	forwards       [][]byte // entries of this turn for another leader
	forwardsTiming wantedTiming
	losses         losses
	seen           seen
	bootTerm       uint64 // term when this process began

	reads      reads
	held       []heldMessage
	persisted  uint64 // number of the newest durable write
	handed     uint64 // newest entry that the applier got
	handedTerm uint64 // term of that entry

	discardedUpTo uint64 // see discard.go; 0: the node has a state
	stuck         stuckState
	fitness       fitness

	stamp    clockStamp
	logged   clockStamp // the newest time in the log, of any leader
	aheadMs  int64      // how far log time is ahead of the date
	clocks   clocks
	applied  uint64
	expiryMs int64 // when the next key expires; 0 = never
	hasWork  bool  // for the background, besides expiry
	// expiryEntry is the newest entry that this leader has added for background work.
	expiryEntry clockStamp
	ticks       uint64
	heard       byMember[uint64] // tick of the newest message from each member
	hashes      hashes
	imports     importWatch

	readSample  readSample
	writeSample writeSample
	applySample applySample
	peers       byMember[peerReport]
	feeds       byMember[feedReport]

	unmergedBytes int    // of the reports of accesses that the applier got since it has last reported
	stalledIndex  string // see applier.Applied
	backfilledMs  int64  // when no backfill last lacked room

	requests  []*Membership
	requestID uint64

	snapshot   snapshotState
	catchUp    catchUp
	disk       diskState
	memory     memoryLimits
	levels     levels
	waiters    waiters
	timing     timing
	roundTrips roundTrips
	problems   Problems
	diskFull   bool // no room for writes: this node should not be the leader
	diskClosed bool // almost no free space: this node also refuses writes from the leader
	fx         Effects
	flushed    Effects // result of the last Flush; its memory is reused
}

// New returns a machine whose state comes from the snapshot newest, which is empty if there
// is none.
func New(core *raft.Core, newest raft.SnapshotMeta, boot uint64, nowMs int64, rng *rand.Rand, l Limits) *Machine {
	_, bootTerm := core.Leader()
	l.LongEntryBytes, l.PieceBytes = cmp.Or(l.LongEntryBytes, longEntryBytes), cmp.Or(l.PieceBytes, pieceBytes)
	m := &Machine{
		bootTerm: bootTerm,
		Core:     core, limits: l, boot: boot, rng: rng, NowMs: nowMs,
		admission:  admission{foreignAtMs: map[raft.NodeID]int64{}, jumpAtMs: map[raft.NodeID]int64{}},
		pending:    map[uint64]*batch.Batch{},
		seen:       seen{seq: map[uint64]uint64{}, asked: map[uint64]uint64{}},
		reads:      reads{asked: map[uint64]*readGroup{}},
		hashes:     hashes{reports: map[raft.NodeID]applier.Checkpoints{}, differing: map[raft.NodeID]uint64{}},
		waiters:    waiters{heard: map[uint64]int64{}},
		snapshot:   snapshotState{meta: newest, receiving: map[raft.NodeID]uint64{}, sending: map[raft.NodeID]uint64{}},
		handed:     newest.Index,
		handedTerm: newest.Term,
		applied:    newest.Index,
	}
	m.snapshot.fullIndex, m.levels.inForce = newest.Index, fsm.LevelEffects
	return m
}

// Boot returns the number of this process in the origin of its entries.
func (m *Machine) Boot() uint64 { return m.boot }

func (m *Machine) upMs() int64 { return m.UpMicros / 1000 }

// Submit accepts a batch from a connection.
func (m *Machine) Submit(b *batch.Batch) {
	b.DeadlineMs = m.upMs() + m.limits.TimeoutMs
	if batch.IsSettled(b.Commands) { // it must not fail, because its writes are executed
		m.fx.Apply = append(m.fx.Apply, applier.LocalRead{Batch: b})
		return
	}
	if b.Refusal != "" { // its client has left during the Prefetch
		b.Finish()
		return
	}
	if b.Chain != nil {
		b.JoinChain()
	}
	if !m.memory.takesEntry(b) {
		b.Fail(resp.ErrTooLongForNodes)
		return
	}
	if leader, _ := m.Core.Leader(); leader == "" && b.QueuedMs > m.limits.TimeoutMs && !m.readsLocally(b) {
		notExecuted, _ := m.timeoutTexts()
		b.Fail(notExecuted) // or a long queue would get a few refusals for each timeout
		return
	}
	if len(b.Entry) > m.limits.LongEntryBytes && b.Chain == nil {
		m.submitLong(b)
		return
	}
	m.waiters.submitted(b)
	m.start(b)
}

func (m *Machine) readsLocally(b *batch.Batch) bool {
	return b.Entry == nil && (b.Reads == batch.ReadsLocal || b.Reads == batch.ReadsAsConfigured && m.limits.LocalReads)
}

// start begins the work on a batch, or begins it again.
func (m *Machine) start(b *batch.Batch) {
	if m.Stale() {
		b.Fail(resp.ErrClusterDown)
		return
	}
	if m.LacksState() {
		b.Fail(resp.ErrLoading)
		return
	}
	if m.readsLocally(b) {
		m.readLocally(b)
		return
	}
	if b.Entry == nil {
		m.reads.queue = append(m.reads.queue, b)
		return
	}
	switch {
	case m.diskClosed && !m.Leads() && !m.isFlush(b.Entry):
		b.Fail(resp.ErrMisconfHere) // the reply comes from the entry, which this node would not accept
	case m.diskHangs() && !m.Leads():
		notExecuted, _ := m.timeoutTexts()
		b.Fail(notExecuted) // the leader would execute it, and the client would get -UNCERTAIN
	default:
		m.waiting = append(m.waiting, b)
	}
}

const (
	expireEveryTicks  = 5
	compactEveryTicks = 100
)

// maxForwardBytes limits the entries of one MsgForward. A single larger entry is still sent.
const maxForwardBytes = 1 << 20

// propose sends the batch's entry to the leader, which may be this node.
func (m *Machine) propose(b *batch.Batch) {
	if m.Disputed() {
		b.Fail(resp.ErrDiverged)
		return
	}
	if !m.canPropose() || m.unconfirmed() || m.isBlank() {
		m.waiting = append(m.waiting, b)
		return
	}
	if m.returnWithoutPieces(b) {
		return
	}
	if b.Chain != nil && !m.mayProposeInChain(b) {
		return
	}
	if b.Proposal.IsSent && !m.renewEntry(b) {
		m.waiting = append(m.waiting, b)
		return
	}
	if b.Chain != nil {
		m.namePredecessor(b)
	}
	b.Proposal.WasRefused = false
	if err := m.proposeEntry(b.Entry); err != nil && b.IsBundle() {
		m.proposeAll(b.Dissolve())
		return
	} else if errors.Is(err, raft.ErrNoRoom) {
		b.Fail(resp.ErrMisconf)
		return
	} else if err != nil {
		b.Proposal.WasRefused = true
		m.waiting = append(m.waiting, b)
		return
	}
	if len(m.forwards) > 0 {
		m.forwardsTiming.add(b.Stopwatch)
	}
	m.awaitCommit(b)
}

// isBlank reports whether a follower has got nothing of its cluster yet. Its writes wait, because the snapshot that it
// is likely to get would make their outcome unknown.
func (m *Machine) isBlank() bool {
	return !m.levels.isLogged && m.snapshot.meta.Index == 0 && !m.Leads()
}

// awaitCommit follows proposeEntry for the entry of a batch.
func (m *Machine) awaitCommit(b *batch.Batch) {
	_, term := m.Core.Leader()
	b.Proposal.Seq, b.Proposal.Term, b.Proposal.IsSent = m.seq, term, true
	m.pending[b.Proposal.Seq] = b
	if b.Chain != nil {
		b.Chain.Seq = b.Proposal.Seq
	}
}

// proposeEntry gives an entry the next number of this process, and appends or forwards it.
func (m *Machine) proposeEntry(entry []byte) error {
	m.seq++
	fsm.SetOrigin(entry, fsm.Origin{Boot: m.boot, Seq: m.seq})
	if m.Leads() {
		return m.appendWrite(entry, m.Core.ID())
	}
	m.forwards = append(m.forwards, entry)
	return nil
}

// Leads reports whether this node is the leader.
func (m *Machine) Leads() bool {
	leader, _ := m.Core.Leader()
	return leader == m.Core.ID()
}

// appendWrite stages the write of a client of a member, if the memory and the disks of the members have room.
func (m *Machine) appendWrite(entry []byte, from raft.NodeID) error {
	uncommittedBytes := m.Core.UncommittedBytes() + int(m.staging.bytes)
	if m.logLevel() == 0 || m.awaitsFirstLimits() || !m.memory.takesNow(len(entry), uncommittedBytes) {
		return raft.ErrBusy
	}
	entry, err := m.roomFor(entry)
	m.disk.hasDelayed = errors.Is(err, errAwaitsRoom)
	if err != nil {
		return err
	}
	index, err := m.append(entry)
	if err != nil {
		return err
	}
	m.staging.at(index).from = from
	return nil
}

// Receive handles a message of another member.
func (m *Machine) Receive(msg peer.Message) {
	if !m.admit(&msg) {
		return
	}
	m.heardFeed(&msg)
	switch msg.Replica.Type {
	case peer.MsgHashes:
		m.heardHashes(&msg)
		return
	case peer.MsgAccesses:
		m.heardAccesses(&msg)
		return
	}
	m.heard.set(msg.From, m.ticks)
	m.heardMaxMemory(&msg)
	m.heardClock(&msg)
	m.heardLevel(&msg)
	m.heardWaiting(&msg)
	m.heardUnready(&msg)
	m.heardDelay(&msg)
	m.heardDiscarded(&msg)
	m.heardStuck(&msg)
	m.heardWindow(&msg)
	m.heardExecuting(&msg)
	switch msg.Replica.Type {
	case peer.MsgForward:
		m.queueForward(msg)
		return
	case peer.MsgForwardReply:
		m.forwardRefused(&msg.Replica)
		return
	case peer.MsgChange:
		m.membershipAsked(&msg)
		return
	case peer.MsgChangeReply:
		m.membershipReplied(&msg.Replica)
		return
	}
	switch msg.Type {
	case raft.MsgReadIndex:
		if _, term := m.Core.Leader(); m.Leads() && term == msg.Term && msg.Marks&peer.IsEarlyRead == 0 {
			index := m.clockIndex(msg.NeedsClock)
			if m.staging.deferRead(&msg, index) {
				return
			}
			msg.Index = max(msg.Index, index)
		}
	case raft.MsgAppend:
		if slices.ContainsFunc(msg.Entries, applier.IsWrite) && !m.takesEntries(msg.Entries) {
			m.noteDropped(&msg)
			return // treat it as lost; the leader sends it again
		}
		if m.hidesDropped(&msg) {
			return
		}
	case raft.MsgAppendReply:
		if m.withholdsLog(&msg) {
			return // the core asks again
		}
	}
	m.Core.Receive(msg.Message)
}

// Tick is called once for each Tick of the core.
func (m *Machine) Tick() {
	m.Core.Tick()
	m.ticks++
	m.tickTiming()
	m.tickStuck()
	m.dropWithheldLog()
	m.tickFitness()
	m.tickAdmission()
	m.tickStaleCheck()
	m.waiting = append(m.waiting, m.refused...)
	m.refused = nil
	if m.ticks%expireEveryTicks == 0 {
		m.watchBacklog()
		m.awaitExecution()
		m.expire()
	}
	if m.ticks%compactEveryTicks == 0 {
		m.compactLog()
	}
	m.tickBundles()
	m.tickDate()
	m.expireKeys()
	m.tickEarlyReads()
	m.tickMemory()
	m.reportBackfill()
	m.tickHashes()
	m.tickWaiters()
	m.tickImport()
	m.tickPeers()
	m.tickMembership()
}

// IdleTicks returns how many ticks may be skipped if nothing else happens.
func (m *Machine) IdleTicks() int {
	if len(m.pending)+len(m.waiting)+len(m.refused)+len(m.reads.asked)+len(m.requests) > 0 || m.ThrottledFor() != "" {
		return 1
	}
	if len(m.staging.entries)+len(m.staging.lent) > 0 {
		return 1
	}
	return m.Core.IdleTicks()
}

// Recovered records what the node has found on its disk: a state, and the newest entries after it.
func (m *Machine) Recovered(store *fsm.Store, entries []raft.Entry) {
	m.levels.inForce = store.Level()
	m.memory.data.inForce, m.memory.pinned.inForce = uint64(store.MaxMemoryOfNodes()), uint64(store.MaxPinnedBytes())
	m.memory.data.used = uint64(store.MemoryBytes())
	m.disk.recovered(store)
	m.appliedImport(store.Import())
	m.reachedTime(store.Index(), store.Date())
	m.loggedTime(entries)
}

// Restart is what a node knows about the process before it.
type Restart struct {
	LastIndex, LastTerm uint64 // of the last entry in the log; clients may have seen all up to it
	SnapshotHash        uint64 // of the state in the newest snapshot
	SnapshotAgeMs       int64
	SuspectIndex        uint64 // where the state differed from that of other nodes; 0 = nowhere
}

// Restarted is called once, before the first event.
func (m *Machine) Restarted(r Restart) {
	m.reads.former.index, m.reads.former.term = r.LastIndex, r.LastTerm
	m.hashes.now = applier.Checkpoint{Index: m.snapshot.meta.Index, Hash: r.SnapshotHash}
	m.hashes.suspect = r.SuspectIndex
	m.snapshot.madeMs = -r.SnapshotAgeMs
}

// AppliedTo records the state of the applier.
func (m *Machine) AppliedTo(a applier.Applied) {
	if m.applied < m.reads.former.index {
		m.disk.replayed(a.MemoryBytes)
	}
	m.awaitPostponed(a.PostponedIndex)
	m.applied = a.Index
	m.expiryMs, m.hasWork = a.ExpiryMs, a.HasBackgroundWork
	m.levels.inForce = max(m.levels.inForce, a.Level)
	m.waiters.nodes = a.WaitingNodes
	for _, since := range a.Unanswered {
		m.GiveUp(since)
	}
	m.aheadMs = a.AheadMs
	m.appliedImport(a.Import)
	m.reachedTime(a.DateIndex, a.DateMs)
	m.continueExpiry(&a)
	m.memory.applied(&a)
	m.disk.coldBytes, m.disk.keptBytes = a.ColdBytes, a.KeptBytes
	m.snapshot.steps, m.snapshot.hasDirtySet, m.snapshot.isSetFilling = a.WorkSteps, a.HasDirtySet, a.IsSetFilling
	m.snapshot.stepsBefore = min(m.snapshot.stepsBefore, a.WorkSteps) // a loaded state begins at 0
	m.stalledIndex, m.unmergedBytes = a.StalledIndex, 0
	m.Core.Applied(a.Index)
	m.appliedHashes(&a)
}

// Wrote reports that write seq and all before it are durable.
func (m *Machine) Wrote(seq uint64) {
	m.persisted = max(m.persisted, seq)
	m.round.durable(seq, m.UpMicros)
	m.Core.Persisted(seq)
	kept := m.held[:0]
	for _, s := range m.held {
		if s.after > m.persisted {
			kept = append(kept, s)
			continue
		}
		s.msg.ClockMs = m.clockToSend() // after a stalled disk, the old one would set the leader's date back
		m.reportFeed(&s.msg)
		m.fx.Sends = append(m.fx.Sends, s.msg)
	}
	clear(m.held[len(kept):])
	m.held = kept
}

// Flush ends a turn and returns its effects.
func (m *Machine) Flush() Effects {
	m.noteProgress()
	m.appendStaged()
	m.raiseLevel()
	m.sendPieces()
	m.startRound()
	m.sampleRead(m.startReads())
	m.probeForwards()
	m.sendForwards()
	out := m.Core.Flush()
	if out.Write != nil {
		m.fx.Writes = append(m.fx.Writes, *out.Write)
		m.disk.logged(out.Write)
		m.loggedTime(out.Write.Entries)
		m.lookAhead(out.Write)
	}
	for i := range out.Sends {
		s := &out.Sends[i]
		msg := peer.Message{Message: s.Msg}
		if msg.Type == raft.MsgReadIndex {
			m.reads.complete(&msg)
		}
		m.send(&msg, s.After)
	}
	m.Core.Reuse(out.Sends)
	if out.Install != nil {
		m.install(*out.Install)
	}
	m.handOver(out.Committed)
	m.sampleApply()
	if micros, ok := m.round.committed(m.handed, m.UpMicros); ok && m.Core.HasLease() { // its reads ask nobody
		m.noteRoundTrip(micros)
	}
	if out.Write != nil {
		m.round.written(out.Write, m.UpMicros)
	}
	m.confirmed(out.Reads, out.FailedReads)
	m.sampleConfirmed(out.Reads, out.FailedReads)
	m.sampleWrite(out.Write)
	m.reportDelay()
	m.snapshotIfDue()
	m.sendSnapshots(out.SnapshotTo)
	m.handOverStaged()
	m.fx.Fetch = out.Fetch
	if m.Core.Removed(m.Core.ID()) {
		m.tickMembership() // the node will stop
	}
	m.addVersions()
	m.flushed, m.fx = m.fx, Effects{Sends: emptied(m.flushed.Sends), Apply: emptied(m.flushed.Apply)}
	return m.flushed
}

// emptied returns a list of a turn for reuse. One turn after a stall must not leave a long list behind.
func emptied[T any](list []T) []T {
	const maxItems = 4096
	if cap(list) > maxItems {
		return nil
	}
	clear(list)
	return list[:0]
}

// withoutFirst pops from a queue. One that gets empty keeps its last place, so a single client causes no allocation.
func withoutFirst[T any](queue []T) []T {
	clear(queue[:1])
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}

// heldMessage waits until write number after is durable.
type heldMessage struct {
	msg   peer.Message
	after uint64
}

// send sends a message when write number after is durable.
func (m *Machine) send(msg *peer.Message, after uint64) {
	if m.isForSkippedLog(msg) || m.withholdsCommands(msg) {
		return // as if it were lost
	}
	msg.MaxMemory, msg.Level, msg.Waiting = m.limits.MaxMemoryBytes, m.limits.HighestLevel, m.waitingBoot()
	if isFollowerReply(msg.Type) || isVoteReply(msg.Type) {
		msg.MaxPinned, msg.MaxOnDisk = m.limits.MaxPinnedBytes, m.disk.limit.bytes
	}
	if isFollowerReply(msg.Type) {
		msg.DiscardedUpTo = m.discardedUpTo
		m.reportWindow(msg)
		m.reportStuck(msg)
	}
	m.reportExecuting(msg)
	msg.ClockMs = m.clockToSend()
	m.reportFeed(msg)
	msg.Unready = m.unreadyFor(msg.Type)
	if after > m.persisted && len(m.held) >= maxHeld && m.diskHangs() {
		return
	}
	msg.DelayMs = m.delayToSend()
	if after > m.persisted {
		m.held = append(m.held, heldMessage{*msg, after})
		return
	}
	m.fx.Sends = append(m.fx.Sends, *msg)
}

// sendToAll sends a message without a term to the other members.
func (m *Machine) sendToAll(msg peer.ReplicaMessage) {
	for _, member := range m.Core.Members() {
		if member.ID != m.Core.ID() {
			m.send(&peer.Message{Message: raft.Message{From: m.Core.ID(), To: member.ID}, Replica: msg}, 0)
		}
	}
}

// sendInTerm sends a message of this package with the current term, when the term is durable.
func (m *Machine) sendInTerm(to raft.NodeID, msg peer.ReplicaMessage) {
	_, term := m.Core.Leader()
	m.send(&peer.Message{Message: raft.Message{From: m.Core.ID(), To: to, Term: term}, Replica: msg}, m.Core.TermSeq())
}

// canPropose reports whether a proposal can leave for the leader now. No message may leave before
// its term is durable here. So a proposal in a new term would wait for the disk, perhaps until after
// its client got an answer.
func (m *Machine) canPropose() bool {
	leader, _ := m.Core.Leader()
	return leader != "" && (leader == m.Core.ID() || m.Core.TermSeq() <= m.persisted)
}

// handOver passes committed entries to the applier, each with the batch that it came from.
func (m *Machine) handOver(committed []raft.Entry) {
	m.disk.awaitsApplier = m.Core.AwaitsApplier()
	items := make([]applier.ApplyEntry, len(committed))
	for i, e := range committed {
		item := &items[i]
		item.Entry = e
		if e.Type == raft.EntryCommand {
			m.levels.handed(e.Data)
			if o, ok := fsm.EntryOrigin(e.Data); ok && o.Boot == m.boot {
				item.Batch = m.pending[o.Seq]
				delete(m.pending, o.Seq)
				if item.Batch != nil && item.Batch.Chain != nil {
					m.handOverEarlierReads(item.Batch)
				}
				m.skipped(o.Seq)
				m.addToBacklog(e.Index)
			}
		}
		m.fx.Apply = append(m.fx.Apply, item)
		m.handed = e.Index
		m.snapshot.bytesSince += len(e.Data) + entryOverheadBytes
		m.disk.handedBytes += loggedBytes(e.Data)
		if applier.IsWrite(e) {
			m.snapshot.writes++
		}
		if e.Term > m.handedTerm {
			m.handedTerm = e.Term
			m.retryOlderTerms(e.Term)
		}
	}
}

// retryOlderTerms is called when the first entry of a term is committed. Entries that were proposed in
// earlier terms and are not committed by now will never be. So their batches are proposed again.
func (m *Machine) retryOlderTerms(term uint64) {
	for _, seq := range sortedKeys(m.pending) {
		if b := m.pending[seq]; b.Proposal.Term < term {
			delete(m.pending, seq)
			m.retryAfterLostLeader(b)
		}
	}
}

// expire answers each batch whose timeout has ended.
func (m *Machine) expire() {
	notExecuted, unknown := m.timeoutTexts()
	m.dropAbandoned()
	if m.Leads() && m.disk.hasDelayed && !m.diskHangs() {
		m.waiting = failLate(m.waiting, m.expiredMs(), resp.ErrAwaitsRoom)
	}
	m.waiting = failLate(m.waiting, m.expiredMs(), notExecuted)
	expiredMs := m.expiredMs() - m.snapshotGraceMs()
	for _, seq := range sortedKeys(m.pending) {
		if b := m.pending[seq]; expiredMs >= b.DeadlineMs {
			delete(m.pending, seq)
			m.answerUncertain(b, unknown)
		}
	}
	m.extendChainedReads()
	m.reads.expire(expiredMs, notExecuted)
	m.expireHeldReads(notExecuted)
}

// failLate refuses the batches whose timeout has ended at upMs, and returns the others.
func failLate(batches []*batch.Batch, upMs int64, text string) []*batch.Batch {
	return slices.DeleteFunc(batches, func(b *batch.Batch) bool {
		if upMs < b.DeadlineMs {
			return false
		}
		b.Fail(text)
		return true
	})
}

// Stop answers all open batches, because the node stops.
func (m *Machine) Stop() {
	for _, seq := range sortedKeys(m.pending) {
		m.answerUncertain(m.pending[seq], "the node is stopping")
	}
	clear(m.pending)
	for _, b := range slices.Concat(m.waiting, m.refused, m.long.queue) {
		b.Fail(resp.ErrClusterDown)
	}
	m.waiting, m.refused, m.long.queue = nil, nil, nil
	m.reads.expire(1<<63-1, resp.ErrClusterDown)
	m.UpMicros = 1<<63 - 1
	m.tickMembership()
}

// byMember is a map from members to values. Each message reads and writes several of these. For a
// few members, a search is faster than a hash. The zero value is empty.
type byMember[V any] []memberValue[V]

type memberValue[V any] struct {
	id    raft.NodeID
	value V
}

func (b byMember[V]) find(id raft.NodeID) (value V, known bool) {
	for i := range b {
		if b[i].id == id {
			return b[i].value, true
		}
	}
	return value, false
}

// get returns the zero value for an unknown member.
func (b byMember[V]) get(id raft.NodeID) V {
	value, _ := b.find(id)
	return value
}

func (b *byMember[V]) set(id raft.NodeID, value V) {
	for i := range *b {
		if (*b)[i].id == id {
			(*b)[i].value = value
			return
		}
	}
	*b = append(*b, memberValue[V]{id, value})
}

// sortedKeys makes loops over maps repeatable.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	if len(m) == 0 {
		return nil // each tick comes here, and a loop over an empty map is not free
	}
	keys := make([]K, 0, len(m))
	for k := range m { // the order is restored below
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// dropAbandoned fails the batches of closed clients that wait for a leader, for room, or for the applier.
func (m *Machine) dropAbandoned() {
	m.waiting = slices.DeleteFunc(m.waiting, func(b *batch.Batch) bool {
		if !b.WasAbandoned() {
			return false
		}
		b.Fail(resp.ErrClosedInQueue)
		return true
	})
}
