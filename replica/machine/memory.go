package machine

import (
	"fmt"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// memoryLimits are the memory limits of the members, in bytes of data; 0 = no limit. All members
// hold the same data, so the smallest limit counts. Each follower reports its limit to the leader.
// The leader writes the smallest one into the log, where it sets maxmemory (see fsm.Settings).
type memoryLimits struct {
	inForce uint64 // the limit in the state
	used    uint64 // by the state

	// Only used by the leader.
	heard byMember[memoryReport]
	term  uint64
	entry uint64 // the state must have this index before the limit changes
}

type memoryReport struct {
	limit uint64
	upMs  int64
}

// memoryReportMs is how long the limit of a silent member counts. It covers a restart.
const memoryReportMs = 60_000

// tooSmall reports whether a member's limit would lower the cluster's limit to less than the data
// and an eighth. Then all nodes would evict keys or refuse writes because of this member.
// A single node needs no such margin: it starts with a full cache after an import, and must get its limit.
func (m *Machine) tooSmall(limit uint64) bool {
	l := &m.memory
	needed := l.used
	if len(m.Core.Members()) > 1 {
		needed += l.used / 8
	}
	return limit > 0 && limit < needed && (l.inForce == 0 || limit < l.inForce)
}

// tickMemory writes the smallest limit into the log when it has changed, if this node is the
// leader.
func (m *Machine) tickMemory() {
	l := &m.memory
	m.reportMemory()
	if !m.Leads() {
		l.heard = nil
		return
	}
	if _, term := m.Core.Leader(); l.term != term {
		l.term, l.entry = term, m.Core.Status().LastIndex // an older state may have less data
	}
	if m.applied < l.entry {
		return
	}
	least := uint64(0)
	for _, member := range m.Core.Members() {
		limit := m.memoryOf(member.ID)
		if m.tooSmall(limit) {
			limit = l.inForce
		}
		if limit > 0 && (least == 0 || limit < least) {
			least = limit
		}
	}
	if least == l.inForce {
		return
	}
	if index, err := m.append(fsm.MaxMemoryEntry(int64(least))); err == nil {
		l.entry = index
	}
}

// memoryOf returns the limit of a member. Before its first report, this is the limit in the state.
func (m *Machine) memoryOf(id raft.NodeID) uint64 {
	if id == m.Core.ID() {
		return m.limits.MaxMemoryBytes
	}
	report, known := m.memory.heard.find(id)
	if !known {
		report = memoryReport{m.memory.inForce, m.upMs()}
		m.memory.heard.set(id, report)
	}
	if m.upMs()-report.upMs > memoryReportMs {
		return 0
	}
	return report.limit
}

// heardMaxMemory records the limit that a member reports.
func (m *Machine) heardMaxMemory(msg *peer.Message) {
	if isFollowerReply(msg.Type) {
		m.memory.heard.set(msg.From, memoryReport{msg.MaxMemory, m.upMs()})
	}
}

const problemMemory = "memory_too_small"

func (m *Machine) reportMemory() {
	own := m.limits.MaxMemoryBytes
	if !m.tooSmall(own) {
		m.Resolve(problemMemory)
		return
	}
	m.Raise(Problem{Name: problemMemory, Text: fmt.Sprintf(
		"maxmemory of this node is %d bytes and the data takes %d, so the cluster keeps its limit: "+
			"give the node more memory", own, m.memory.used)})
}
