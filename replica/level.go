package replica

import (
	"redoubt/fsm"
	"redoubt/peer"
	"redoubt/raft"
)

// levels are the command levels of the members (see fsm.HighestLevel). Each member reports its
// highest level in its messages. When all members support a higher level, the leader writes it into
// the log.
type levels struct {
	inForce uint64 // of the state; 0 = not known yet

	// Only used by the leader of term.
	term    uint64
	highest map[raft.NodeID]uint64 // the newest report of each other member
	raised  uint64                 // the newest level that the leader has written
}

// heardLevel records the level that a member reports.
func (m *Machine) heardLevel(msg *peer.Message) {
	if msg.Level > 0 && m.levels.inForce < m.limits.HighestLevel {
		m.levels.highest[msg.From] = msg.Level
	}
}

// raiseLevel raises the level if this node is the leader, and all members support it and are
// active. A silent member may return with an older version.
func (m *Machine) raiseLevel() {
	l := &m.levels
	if l.inForce == 0 || l.inForce >= m.limits.HighestLevel || !m.leads() {
		return
	}
	status := m.Core.Status()
	if l.term != status.Term { // earlier reports may be outdated
		l.term, l.raised = status.Term, 0
		clear(l.highest)
	}
	next := m.limits.HighestLevel
	for _, p := range status.Peers {
		if !p.Active {
			return
		}
		next = min(next, l.highest[p.ID])
	}
	if next <= max(l.inForce, l.raised) {
		return
	}
	if _, err := m.Core.Propose(fsm.LevelEntry(next)); err == nil {
		l.raised = next
	}
}
