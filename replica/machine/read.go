package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// clockSlackMs is the greatest error of a time in a reply.
const clockSlackMs = 10

// fullDiskTickMs is the time between two entries that only have the time, on a disk that is almost full.
const fullDiskTickMs = 1000

// reads has the read-only batches in progress. The leader and a follower handle them alike (ReadIndex,
// section 6.4 of the dissertation): a batch waits until the leader has confirmed an index, and then until this
// node has applied the entries up to it.
type reads struct {
	queue     []*batch.Batch // of this turn
	id        uint64
	asked     map[uint64]*readGroup // by the number that the core knows
	confirmed []*readGroup          // they wait until the applier has the entries up to their index
	areEarly  bool                  // see early_read.go

	// former is the last entry of the log at the start. Before the restart, clients of this node
	// may have seen everything up to it.
	former struct{ index, term uint64 }
	early  []*batch.Batch // local reads that wait until the state is as new as before the restart
}

// readGroup has the reads that share one request for a read index.
type readGroup struct {
	applier.ConfirmedReads
	needsClock bool
	hasChains  bool
	index      uint64 // the applier gets them after this entry
}

// readLocally answers a batch from the local state, but not before the state is as new as before the
// restart.
func (m *Machine) readLocally(b *batch.Batch) {
	switch {
	case !m.asNewAsBefore():
		m.reads.early = append(m.reads.early, b)
	case b.Chain != nil: // it must wait for its turn
		m.reads.confirmed = append(m.reads.confirmed, newGroup([]*batch.Batch{b}))
	default:
		m.fx.Apply = append(m.fx.Apply, applier.LocalRead{Batch: b})
	}
}

func newGroup(batches []*batch.Batch) *readGroup {
	g := &readGroup{Batches: batches}
	for _, b := range batches {
		g.needsClock = g.needsClock || b.NeedsClock
		if b.Chain != nil {
			g.hasChains, b.Link.Group = true, &g.Batches
		}
	}
	return g
}

// asNewAsBefore reports whether the applier has everything that clients may have seen before the
// restart. This was committed, so it comes before every committed entry of a later term.
func (m *Machine) asNewAsBefore() bool {
	return m.handed >= m.reads.former.index || m.handedTerm > m.reads.former.term
}

// startReads asks the core to confirm all reads of this turn together. It returns the number of
// the request, or 0.
func (m *Machine) startReads() uint64 {
	batches := m.reads.queue
	m.reads.queue = nil
	if m.unconfirmed() {
		batches = slices.DeleteFunc(batches, m.holdBack)
	}
	if m.Leads() {
		batches = slices.DeleteFunc(batches, m.stagesBehindWrite)
	}
	if m.reads.areEarly {
		m.startTimedReads(m.startEarlyReads(batches))
		return 0 // so the check of readiness does not wait for the time
	}
	return m.startTimedReads(batches)
}

// startTimedReads makes the request for reads that must see the present time.
func (m *Machine) startTimedReads(batches []*batch.Batch) uint64 {
	if len(batches) == 0 {
		return 0
	}
	g := newGroup(batches)
	g.ByLease = m.Core.HasLease()
	minIndex := uint64(0)
	if leader, _ := m.Core.Leader(); leader == m.Core.ID() {
		minIndex = m.clockIndex(g.needsClock)
	}
	return m.askForIndex(g, minIndex)
}

// askForIndex makes the request for a group. It returns its number, or 0.
func (m *Machine) askForIndex(g *readGroup, minIndex uint64) uint64 {
	m.reads.id++
	m.reads.asked[m.reads.id] = g
	if x := m.staging.at(minIndex); x != nil {
		x.ownReads = append(x.ownReads, m.reads.id)
	} else if err := m.Core.Read(m.reads.id, minIndex); err != nil {
		m.askAgain(m.reads.id)
		return 0
	}
	return m.reads.id
}

// askAgain lets the reads of a request that has failed wait for a leader.
func (m *Machine) askAgain(id uint64) {
	if g := m.reads.asked[id]; g != nil {
		delete(m.reads.asked, id)
		m.waiting, g.Batches = append(m.waiting, g.Batches...), nil
	}
}

// holdBack refuses a read of a state that is in doubt, or keeps it for the next turn. It returns false if
// the read does not depend on the state.
func (m *Machine) holdBack(b *batch.Batch) bool {
	switch {
	case b.OnlyLog:
		return false
	case m.Disputed():
		b.Fail(resp.ErrDiverged)
	default:
		m.reads.queue = append(m.reads.queue, b)
	}
	return true
}

// complete adds to a MsgReadIndex what its reads need of the time.
func (r *reads) complete(msg *peer.Message) {
	g := r.asked[msg.ID] // nil: it checks the readiness
	msg.NeedsClock = g != nil && g.needsClock
	if g == nil && r.areEarly || g != nil && g.EarlyMs != 0 {
		msg.Marks = peer.IsEarlyRead
	}
}

// lateApplierMs is the time after which the applier is late. Its leader then writes the time this often.
const lateApplierMs = 100

// applySample is the applier's work on the entries up to index.
type applySample struct {
	sample
	index uint64
}

func (m *Machine) sampleApply() {
	s := &m.applySample
	if s.running && m.applied >= s.index {
		s.running, s.late = false, m.upMs()-s.beganMs > lateApplierMs
	}
	if !s.running && m.handed > m.applied {
		s.index = m.handed
		s.begin(m.upMs())
	}
}

// missesExpiries reports whether the applier is late. Then keys may expire that this node does not know
// yet, but that other nodes serve.
func (m *Machine) missesExpiries() bool {
	s := &m.applySample
	return m.applied < m.handed && s.running && (s.late || m.upMs()-s.beganMs > lateApplierMs)
}

// clockIndex returns the index that a read must wait for to see the current time. If log time is too old, it adds an
// entry with the time. This is so if a key may have expired since, or if the reply shows the time. It returns
// nextStaged if the disks have no room for that entry now.
func (m *Machine) clockIndex(needsClock bool) uint64 {
	now := m.logNowMs()
	wanted := now - clockSlackMs
	if m.expiryMs != 0 && m.expiryMs <= now { // it stays in the past while expired keys are left, and more may expire
		wanted = max(wanted, m.expiryMs)
	} else if !needsClock && !m.missesExpiries() {
		return 0
	}
	if _, term := m.Core.Leader(); (m.stamp.term != term || m.stamp.ms() < wanted) && !m.tickClock() {
		m.undoFormerTerm()
		m.staging.term = term
		return nextStaged
	}
	return m.stamp.index
}

// tickClock adds an entry that contains only the time. When the rest of the disk is for deletions, reads and expiries
// must not use that up. So it then waits until the newest entry is fullDiskTickMs old.
func (m *Machine) tickClock() (isAdded bool) {
	return (m.upMs()-m.logged.upMs >= fullDiskTickMs || m.hasRoomForTime()) && m.tickClockNow()
}

func (m *Machine) hasRoomForTime() bool { return m.disksTake(entryOverheadBytes, command.Later) }

// tickClockNow is tickClock without the rate limit. It still leaves the room for FLUSHALL.
func (m *Machine) tickClockNow() (isAdded bool) {
	if m.hasOnlyRoomForFlush() {
		return false
	}
	_, err := m.append(fsm.AppendEntry(nil, nil))
	return err == nil
}

func (m *Machine) hasOnlyRoomForFlush() bool {
	if !m.diskClosed {
		return false
	}
	a := m.DiskAccount()
	return a.usableBytes() < ClosedBytes(a.MinFreeBytes)/2
}

// confirmed handles the core's answers to reads. A read of a follower that is behind waits here for its index.
func (m *Machine) confirmed(states []raft.ReadState, failed []uint64) {
	for _, id := range failed {
		m.askAgain(id)
	}
	for _, s := range states {
		if g := m.reads.asked[s.ID]; g != nil {
			delete(m.reads.asked, s.ID)
			g.index = s.Index
			m.reads.confirmed = append(m.reads.confirmed, g)
		}
	}
	if m.asNewAsBefore() {
		for _, b := range m.reads.early {
			m.readLocally(b)
		}
		m.reads.early = nil
	}
	m.reads.confirmed = slices.DeleteFunc(m.reads.confirmed, func(g *readGroup) bool {
		return g.index <= m.handed && m.handOverReads(g)
	})
}

// batches returns the reads that wait for the leader.
func (r *reads) batches() (all []*batch.Batch) {
	for _, id := range sortedKeys(r.asked) {
		all = append(all, r.asked[id].Batches...)
	}
	for _, g := range r.confirmed {
		all = append(all, g.Batches...)
	}
	return all
}

// expire answers reads whose timeout has ended. They were not executed.
func (r *reads) expire(upMs int64, text string) {
	r.queue = failLate(r.queue, upMs, text)
	r.early = failLate(r.early, upMs, text)
	for _, id := range sortedKeys(r.asked) {
		g := r.asked[id]
		g.Batches = failLate(g.Batches, upMs, text)
		if len(g.Batches) == 0 {
			delete(r.asked, id)
		}
	}
	r.confirmed = slices.DeleteFunc(r.confirmed, func(g *readGroup) bool {
		g.Batches = failLate(g.Batches, upMs, text)
		return len(g.Batches) == 0
	})
}
