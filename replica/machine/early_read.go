package machine

import (
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// When any key has expired, each read waits for an entry with the time (see clockIndex). During a long execution no
// such entry can come, and on a full disk only one a second. So that would stop all reads. Nodes then read early:
//
//  1. The messages of the leader say that its entries are late. On a full disk, it reads early itself.
//  2. The node asks for a read index without the time.
//  3. Its applier answers a batch only if no key of it has expired by the clock. Otherwise the batch returns to its
//     connection, and then waits for the time as usual.
//
// A key that has expired by the clock can be shown neither way. The script may still extend its life.

// lateEntryMs is how long the applier may have an execution before its leader says so.
const lateEntryMs = 50

// hasLateEntry is called on the leader.
func (m *Machine) hasLateEntry() bool {
	return len(m.staging.lent) > 0 && m.upMs()-m.staging.lent[0].HandedMs > lateEntryMs
}

// tickEarlyReads also adds the entry for the reads that wait for nextStaged.
func (m *Machine) tickEarlyReads() {
	if !m.Leads() {
		return
	}
	m.reads.areEarly = !m.hasRoomForTime()
	if next := &m.staging.next; len(next.ownReads)+len(next.reads) > 0 && !m.tickClock() && m.hasOnlyRoomForFlush() {
		m.dropReads(next) // or their number would have no limit
	}
}

// heardLateEntry is called for each message of the leader.
func (m *Machine) heardLateEntry(msg *peer.Message) {
	wasEarly := m.reads.areEarly
	m.reads.areEarly = msg.Marks&peer.HasLateEntry != 0
	if m.reads.areEarly && !wasEarly { // the open requests may wait for the time
		for _, id := range sortedKeys(m.reads.asked) {
			m.askAgain(id)
		}
	}
}

// startEarlyReads makes a request for the reads that may do without the time, and returns the others.
func (m *Machine) startEarlyReads(batches []*batch.Batch) (others []*batch.Batch) {
	var early []*batch.Batch
	for _, b := range batches {
		if b.NeedsClock || b.AwaitsTime || b.Chain != nil || b.View != nil {
			others = append(others, b)
		} else {
			early = append(early, b)
		}
	}
	if len(early) > 0 {
		g := newGroup(early)
		g.EarlyMs = m.logNowMs() + max(0, -m.clockOffsetMs()) + clockToleranceMs
		m.askForIndex(g, 0)
	}
	return others
}
