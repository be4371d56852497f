package machine

import (
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// levels are the command levels of the members (see fsm.HighestLevel). Each member reports its
// highest level in its messages. When all members support a higher level, the leader writes it into
// the log.
type levels struct {
	inForce uint64 // of the state

	reports byMember[levelReport] // the newest of each other member

	// For the rise to fsm.LevelEffects.
	hasOldData    bool   // the snapshot or the log is of a lower level
	riseIndex     uint64 // a snapshot of this index has replaced them
	withheldIndex uint64 // the newest entry of commands that a member has lacked since the last tick

	// Only used by the leader of term.
	term        uint64
	raised      uint64 // the newest level that the leader has written
	raisedIndex uint64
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
	if l.inForce >= m.limits.HighestLevel || !m.Leads() || m.trials.holdsLog() {
		return
	}
	next, isFounding := m.commonLevel(), m.logLevel() == fsm.FirstLevel
	if isFounding {
		next = m.foundingLevel()
	}
	if next <= m.logLevel() {
		return
	}
	index, err := m.Core.Propose(fsm.LevelEntry(next)) // it overtakes the staged entries
	if err != nil {
		return
	}
	_, l.term = m.Core.Leader()
	l.raised, l.raisedIndex = next, index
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

// stagesEntries reports whether the next entry of the leader must wait for its effects. A new leader may have the rise
// to fsm.LevelEffects in its log and not know that yet. So it stages its entries until it knows.
func (m *Machine) stagesEntries() bool {
	mayHaveRisen := m.limits.HighestLevel >= fsm.LevelEffects && m.applied+1 < m.Core.TermStart()
	return m.logLevel() >= fsm.LevelEffects || mayHaveRisen || len(m.staging.entries) > 0
}

// awaitsLevel reports whether the staged entries must wait for earlier ones, which may raise the level.
func (m *Machine) awaitsLevel() bool {
	index := m.Core.TermStart()
	if _, term := m.Core.Leader(); m.levels.term == term {
		index = max(index, m.levels.raisedIndex)
	}
	if m.levels.inForce < fsm.LevelEffects {
		return m.applied < index
	}
	return m.handed < index
}

// A later version cannot execute commands of the log. It may replace this one on any member as soon as the cluster is
// at fsm.LevelEffects, also on one that was down during the rise. So each node then takes a snapshot, and a member that
// lacks an entry of commands gets that snapshot.

// appliedLevel takes the level of the state at an index.
func (m *Machine) appliedLevel(level, index uint64) {
	l := &m.levels
	if l.hasOldData && level >= fsm.LevelEffects {
		l.hasOldData, l.riseIndex = false, index
		m.RequestSnapshot()
	}
	l.inForce = level
}

// withholdsCommands reports whether a message has an entry that no member may get any more.
func (m *Machine) withholdsCommands(msg *peer.Message) bool {
	if m.levels.inForce < fsm.LevelEffects {
		return false
	}
	for _, e := range slices.Backward(msg.Entries) {
		if e.Type == raft.EntryCommand && fsm.IsCommands(e.Data) {
			m.levels.withheldIndex = max(m.levels.withheldIndex, e.Index)
			return true
		}
	}
	return false
}

// dropWithheldLog makes the core send a snapshot in place of the entries that were withheld.
func (m *Machine) dropWithheldLog() {
	switch l := &m.levels; {
	case l.withheldIndex == 0:
	case l.withheldIndex > m.snapshot.meta.Index:
		m.requestSnapshotToSend()
	default:
		m.dropKeptLog()
	}
	m.levels.withheldIndex = 0
}
