package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// levels are the command levels of the members (see fsm.HighestLevel). Each member reports its
// highest level in its messages. When all members support a higher level, the leader writes it into
// the log.
type levels struct {
	inForce uint64 // of the state
	// isLogged: the applier has got an entry that shows fsm.LevelEffects. A member with 0.4.0 needs one, because its
	// empty state and its old snapshots are below that level.
	isLogged bool

	reports byMember[levelReport] // the newest of each other member

	// Only used by the leader of term.
	term        uint64
	raised      uint64 // the newest level that the leader has written
	raisedIndex uint64

	hasWithheld bool // since the last tick, see withholdsCommands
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

// handed is called for each committed entry of the type raft.EntryCommand.
func (l *levels) handed(entry []byte) {
	if !l.isLogged {
		level, _ := fsm.EntryLevel(entry)
		l.isLogged = level >= fsm.LevelEffects || fsm.IsEffects(entry)
	}
}

// raiseLevel writes a level into the log, if this node is the leader. Each turn calls it before it stages writes.
func (m *Machine) raiseLevel() {
	l := &m.levels
	if l.isLogged && l.inForce >= m.limits.HighestLevel || !m.Leads() {
		return
	}
	logged := m.logLevel()
	next := m.commonLevel(logged == 0 && m.snapshot.meta.Index == 0)
	if next <= logged || logged == 0 && m.applied+1 < m.Core.TermStart() { // earlier entries may show the level
		return
	}
	index, err := m.Core.Propose(fsm.LevelEntry(next)) // it overtakes the staged entries
	if err != nil {
		return
	}
	_, l.term = m.Core.Leader()
	l.raised, l.raisedIndex = next, index
	if logged == 0 { // the first write may come before the next tick
		m.writeLimitForKeys()
	}
}

// commonLevel returns the highest level that all members are known to support. A report counts for an
// election timeout, because a silent member may return with an older version. In a new cluster, a silent founder is
// taken to have this version. Otherwise the first indexes would keep the forms of an old level.
func (m *Machine) commonLevel(isNewCluster bool) uint64 {
	level := m.limits.HighestLevel
	for _, member := range m.Core.Members() {
		switch report := m.levels.reports.get(member.ID); {
		case member.ID == m.Core.ID():
		case m.ticks < report.untilTick:
			level = min(level, report.highest)
		case isNewCluster:
			level = min(level, fsm.HighestLevel)
		default:
			return m.levels.inForce
		}
	}
	return max(level, m.levels.inForce)
}

// logLevel returns the level that the log is known to show at its end; 0: none.
func (m *Machine) logLevel() (level uint64) {
	l := &m.levels
	if l.isLogged {
		level = l.inForce
	}
	if _, term := m.Core.Leader(); l.term == term { // the entry of an earlier term may be lost
		return max(level, l.raised)
	}
	return level
}

// awaitsEarlierEntries reports whether the applier has not got all entries that precede the staged ones.
func (m *Machine) awaitsEarlierEntries() bool {
	index := m.Core.TermStart()
	if _, term := m.Core.Leader(); m.levels.term == term {
		index = max(index, m.levels.raisedIndex)
	}
	return m.handed < index
}

// withholdsCommands reports whether a message has an entry that no member may get. The log that 0.4.0 has kept before
// its newest snapshot may still have commands. A member that lacks them gets the snapshot instead.
func (m *Machine) withholdsCommands(msg *peer.Message) bool {
	isOld := msg.Type == raft.MsgAppend && msg.LogIndex < m.snapshot.meta.Index
	if !isOld || !slices.ContainsFunc(msg.Entries, applier.IsCommands) {
		return false
	}
	m.levels.hasWithheld = true
	return true
}

func (m *Machine) dropWithheldLog() {
	if m.levels.hasWithheld {
		m.levels.hasWithheld = false
		m.dropKeptLog()
	}
}
