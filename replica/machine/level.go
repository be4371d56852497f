package machine

import (
	"redoubt/fsm"
	"redoubt/replica/peer"
)

// levels are the command levels of the members (see fsm.HighestLevel). Each member reports its
// highest level in its messages. When all members support a higher level, the leader writes it into
// the log.
type levels struct {
	inForce uint64 // of the state; 0 = not known yet

	reports byMember[levelReport] // the newest of each other member

	// Only used by the leader of term.
	term   uint64
	raised uint64 // the newest level that the leader has written
}

type levelReport struct {
	highest   uint64
	untilTick uint64 // the report counts before this tick
}

// heardLevel records the level that a member reports.
func (m *Machine) heardLevel(msg *peer.Message) {
	if msg.Level > 0 && m.levels.inForce < m.limits.HighestLevel {
		m.levels.reports.set(msg.From, levelReport{msg.Level, m.ticks + uint64(m.Core.ElectionTicks())})
	}
}

// raiseLevel raises the level if this node is the leader, and all members have reported within an
// election timeout that they support it. A silent member may return with an older version.
//
// Each turn calls it before it appends writes. The first election of a cluster needs all members. So
// if they have one version, clients never write at the first level.
func (m *Machine) raiseLevel() {
	l := &m.levels
	if l.inForce == 0 || l.inForce >= m.limits.HighestLevel || !m.Leads() {
		return
	}
	if _, term := m.Core.Leader(); l.term != term { // the entry of an earlier term may be lost
		l.term, l.raised = term, 0
	}
	next := m.limits.HighestLevel
	for _, member := range m.Core.Members() {
		if member.ID == m.Core.ID() {
			continue
		}
		report := l.reports.get(member.ID)
		if m.ticks >= report.untilTick {
			return
		}
		next = min(next, report.highest)
	}
	if next <= max(l.inForce, l.raised) {
		return
	}
	if _, err := m.Core.Propose(fsm.LevelEntry(next)); err == nil {
		l.raised = next
	}
}
