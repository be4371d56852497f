package machine

import (
	"cmp"

	"redoubt/fsm"
	"redoubt/replica/peer"
)

// levels are the command levels of the members (see fsm.HighestLevel). Each member reports its
// highest level in its messages. When all members support a higher level, the leader writes it into
// the log.
type levels struct {
	inForce uint64 // of the state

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

// raiseLevel writes a higher level into the log, if this node is the leader. Each turn calls it before
// it appends writes.
func (m *Machine) raiseLevel() {
	l := &m.levels
	if l.inForce >= m.limits.HighestLevel || !m.Leads() {
		return
	}
	next, isFounding := m.commonLevel(), m.logLevel() == fsm.FirstLevel
	if isFounding {
		next = m.foundingLevel()
	}
	if next <= m.logLevel() {
		return
	}
	if _, err := m.appendData(fsm.LevelEntry(next)); err != nil {
		return
	}
	_, l.term = m.Core.Leader()
	l.raised = next
	if isFounding && m.takesWrites() { // the first write may come before the next tick
		m.writeLimitForKeys()
	}
}

// commonLevel returns the highest level that all members are known to support. A report counts for an
// election timeout, because a silent member may return with an older version. But every version that
// passes the handshake has fsm.LowestLevel.
func (m *Machine) commonLevel() uint64 {
	level := m.limits.HighestLevel
	for _, member := range m.Core.Members() {
		if member.ID == m.Core.ID() {
			continue
		}
		report := m.levels.reports.get(member.ID)
		if m.ticks >= report.untilTick {
			return fsm.LowestLevel
		}
		level = min(level, report.highest)
	}
	return max(level, fsm.LowestLevel)
}

// foundingLevel returns the level at which a new cluster begins: the highest that all members support of which the
// leader has ever heard. Its voters are among them, so they are a majority. Any other founder with an older
// version stops, like a node that joins.
//
// It returns 0 while the leader has not applied the entries of earlier terms.
// They may show that the cluster is not new.
func (m *Machine) foundingLevel() uint64 {
	if m.applied+1 < m.Core.TermStart() {
		return 0
	}
	level := m.limits.HighestLevel
	for _, member := range m.Core.Members() {
		level = min(level, cmp.Or(m.levels.reports.get(member.ID).highest, level))
	}
	return level
}

// logLevel returns a level that an entry has at least, if it is appended now.
func (m *Machine) logLevel() uint64 {
	l := &m.levels
	if _, term := m.Core.Leader(); l.term == term { // the entry of an earlier term may be lost
		return max(l.inForce, l.raised)
	}
	return l.inForce
}

// takesWrites reports whether a write may go to the log. No node would apply it below fsm.LowestLevel.
func (m *Machine) takesWrites() bool {
	return m.logLevel() >= fsm.LowestLevel
}
