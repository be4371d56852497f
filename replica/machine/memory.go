package machine

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// memoryLimits are the limits of the members, in bytes of data; 0 = no limit. All members hold the same data, so the
// smallest limit counts. Each follower reports its limits to the leader. The leader writes the smallest ones into the
// log (see fsm.Settings).
type memoryLimits struct {
	data            memoryLimit // for all data, wherever they lie
	pinned          memoryLimit // for the part that must stay in memory
	isExpiryPaused  bool        // fields neither expire nor are evicted
	hasColdValues   bool
	lookAheadBytes  int // since the newest report of the applier
	isFull          bool
	evicts          bool   // short disks may lower the limit below the data, so that keys are evicted
	loweredIndex    uint64 // entries up to it may need much more memory than the present limit gives
	loweredFrom     uint64 // the highest pinned.inForce before that
	peakKeyBytes    uint64 // the highest one since then
	neededBytes     uint64 // the least KeyBytes of a plan that can take over this state
	peakNeededBytes uint64 // since the newest full snapshot began

	// Only used by the leader.
	heard      byMember[memoryReport]
	term       uint64
	spareBytes int64  // see spareBytesOfFollowers; as at the newest tick
	entry      uint64 // the state must have this index before a limit changes
	isFirst    bool   // a new cluster holds writes back until it has its limits
}

// memoryLimit is one limit in the state, and what the state uses of it.
type memoryLimit struct{ inForce, used uint64 }

type memoryReport struct {
	data, pinned uint64
	disk         uint64 // see disk_limit.go
	upMs         int64
	isDiskFull   bool
}

// memoryReportMs is how long the limits for the data of a silent member count. It covers a restart.
const memoryReportMs = 60_000

func (l *memoryLimits) applied(a *applier.Applied) {
	l.peakKeyBytes = max(l.peakKeyBytes, l.pinned.inForce)
	if fsm.IsMuchLower(uint64(a.MaxPinnedBytes), l.peakKeyBytes) {
		l.loweredIndex, l.loweredFrom, l.peakKeyBytes = a.Index, max(l.loweredFrom, l.peakKeyBytes), 0
	}
	l.data = memoryLimit{uint64(a.MaxMemoryOfNodes), uint64(a.MemoryBytes)}
	l.pinned = memoryLimit{uint64(a.MaxPinnedBytes), uint64(a.PinnedBytes)}
	l.neededBytes = uint64(fsm.NeededKeyBytes(a.PinnedBytes, a.KeptBytes))
	l.peakNeededBytes = max(l.peakNeededBytes, l.neededBytes)
	l.hasColdValues, l.isFull = a.HasColdValues, a.Fullness.IsFull
	l.lookAheadBytes = 0
	l.evicts = a.EvictsForDisks
	l.isExpiryPaused = a.IsExpiryPaused
}

// hasLimitsOfDisks is false if no member has a limit of memory, because then no value is on a disk.
func (l *memoryLimits) hasLimitsOfDisks() bool { return l.pinned.inForce > 0 }

// keysUnder returns the present limit for keys, and the bytes that would count under a new limit. Under a much lower
// one, scripts and users count as keys. A cache would evict all its keys for them.
func (l *memoryLimits) keysUnder(limit uint64) memoryLimit {
	if fsm.IsMuchLower(limit, l.pinned.inForce) {
		return memoryLimit{l.pinned.inForce, max(l.pinned.used, l.neededBytes)}
	}
	return l.pinned
}

// takesEntry reports whether all members have the memory for the entry of b.
func (l *memoryLimits) takesEntry(b *batch.Batch) bool {
	if l.pinned.inForce == 0 {
		return true
	}
	plan := fsm.PlanForKeys(int64(l.pinned.inForce)).WithKeys(int64(l.pinned.used))
	maxBytes := plan.MaxEntryBytes()
	if int64(len(b.Entry)) < maxBytes/fsm.QueuedBytes { // a command or an argument takes a byte at least
		return true
	}
	commands, arguments := countCommands(b.Commands)
	if int64(commands) > plan.MaxQueuedCommands() {
		return false
	}
	bytes := len(b.Entry) + fsm.ArgumentBytes*arguments
	return int64(bytes) <= maxBytes
}

// takesNow reports whether the leader may append an entry. The smallest member must hold all that is not committed.
// A write that has waited may be from before that member came.
func (l *memoryLimits) takesNow(entryBytes, uncommittedBytes int) bool {
	if l.pinned.inForce == 0 {
		return true
	}
	plan := fsm.PlanForKeys(int64(l.pinned.inForce))
	if int64(entryBytes) > plan.WithKeys(0).MaxEntryBytes() {
		return false
	}
	maxBytes := plan.WithKeys(int64(l.pinned.used)).MaxUncommittedBytes()
	return uncommittedBytes == 0 || int64(uncommittedBytes+entryBytes) <= maxBytes
}

// countCommands includes those of transactions.
func countCommands(batch []fsm.Command) (commands, arguments int) {
	for i := range batch {
		commands, arguments = commands+1, arguments+len(batch[i].Args)
		if exec := batch[i].Exec; exec != nil {
			queued, theirArguments := countCommands(exec.Commands)
			commands, arguments = commands+queued, arguments+theirArguments
		}
	}
	return commands, arguments
}

// tooSmall reports whether a member's limit would lower the cluster's limit to less than the data
// and an eighth. Then all nodes would evict keys or refuse writes because of this member.
// A single node needs no such margin: it starts with a full cache after an import, and must get its limit.
func (m *Machine) tooSmall(l memoryLimit, limit uint64) bool {
	needed := l.used
	if len(m.Core.Members()) > 1 {
		needed += l.used / 8
	}
	return limit > 0 && limit < needed && (l.inForce == 0 || limit < l.inForce)
}

// SetMaxPinnedBytes changes Limits.MaxPinnedBytes, which follows the memory of the node.
func (m *Machine) SetMaxPinnedBytes(bytes uint64) { m.limits.MaxPinnedBytes = bytes }

// tickMemory writes the smallest limits into the log when they have changed, if this node is the
// leader.
func (m *Machine) tickMemory() {
	l := &m.memory
	m.reportMemory()
	if !m.Leads() {
		if leader, _ := m.Core.Leader(); leader != "" { // a candidate keeps the reports in its votes
			l.heard = nil
		}
		return
	}
	m.noteTermOfLimits()
	l.spareBytes = m.spareBytesOfFollowers()
	if m.mayWriteLimits() {
		m.writeLimits()
	}
}

func (m *Machine) noteTermOfLimits() {
	l := &m.memory
	if _, term := m.Core.Leader(); l.term != term {
		l.term, l.entry = term, m.Core.LastIndex() // an older state may have less data
		l.spareBytes = m.spareBytesOfFollowers()
		l.isFirst = l.data.inForce == 0 && l.data.used < m.limits.MaxMemoryBytes
		for i := range l.heard { // the time without a leader does not count as silence
			l.heard[i].value.upMs = m.upMs()
		}
	}
}

func (m *Machine) mayWriteLimits() bool { return m.applied >= m.memory.entry }

// awaitsFirstLimits reports whether a new cluster must hold a client's write back. Clients that have waited for its
// start would fill the disks before the first tick. Some limits follow from others, so this may take several entries.
func (m *Machine) awaitsFirstLimits() bool {
	l := &m.memory
	m.noteTermOfLimits()
	if l.isFirst && m.mayWriteLimits() {
		m.writeLimits()
		l.isFirst = !m.mayWriteLimits()
	}
	return l.isFirst
}

func (m *Machine) writeLimits() {
	l := &m.memory
	m.writeLimitForKeys() // first, because the limit of the data relies on it
	var data uint64
	for _, member := range m.Core.Members() {
		data = lower(data, m.dataLimitFor(m.memoryOf(member.ID).data))
	}
	m.writeExpiryPause()
	switch ofDisks := m.limitOfDisks(); {
	case ofDisks >= cmp.Or(data, math.MaxUint64):
		m.writeLimit(l.data, data, fsm.MaxMemoryEntry)
	case l.evicts:
		m.writeLimit(l.data, ofDisks, fsm.MaxMemoryOfDisksEntry)
	default:
		m.writeLimit(l.data, m.lowered(l.data, data, ofDisks), fsm.MaxMemoryEntry)
	}
}

// writeLimitForKeys writes the number from which all limits of commands follow, see fsm.PlanForKeys.
func (m *Machine) writeLimitForKeys() {
	var least uint64
	for _, member := range m.Core.Members() {
		if !m.waitsForMemory(member.ID) {
			limit := m.memoryOf(member.ID).pinned
			least = m.lowered(m.memory.keysUnder(limit), least, limit)
		}
	}
	m.writeLimit(m.memory.pinned, least, fsm.MaxPinnedEntry)
}

// writeExpiryPause treats the removal of expired fields like other deletions of items.
func (m *Machine) writeExpiryPause() {
	var inForce, wanted uint64
	if m.memory.isExpiryPaused {
		inForce = 1
	}
	if m.memory.hasLimitsOfDisks() && !m.disksTake(entryOverheadBytes, command.Items) {
		wanted = 1
	}
	m.writeLimit(memoryLimit{inForce: inForce}, wanted, fsm.FieldExpiryPauseEntry)
}

// lowered returns the least limit so far, after that of one more member.
func (m *Machine) lowered(l memoryLimit, least, limit uint64) uint64 {
	if m.tooSmall(l, limit) {
		limit = l.inForce
	}
	return lower(least, limit)
}

// dataLimitFor returns the highest limit of the data that a member with this limit allows. If the data are near its
// limit, they must stop growing. Otherwise they would fill its disk, and the next failure would stop the cluster.
func (m *Machine) dataLimitFor(limit uint64) uint64 {
	l := m.memory.data
	switch {
	case !m.tooSmall(l, limit):
		return limit
	case fsm.IsMuchLower(limit, l.used) || l.inForce == 0:
		return l.inForce
	}
	// The data may grow until the entry is applied, but not so far that the member gets no vote.
	withMargin := min(l.used+l.used/16, max(l.used, limit+limit/8))
	return min(l.inForce, max(limit, withMargin))
}

// lower returns the lower of two limits, for which 0 means none.
func lower(a, b uint64) uint64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (m *Machine) writeLimit(l memoryLimit, least uint64, entry func(bytes int64) []byte) {
	if least == l.inForce {
		return
	}
	data := entry(int64(least))
	if m.roomInWindows(loggedBytes(data), command.AtOnce) != nil {
		return
	}
	if index, err := m.append(data); err == nil {
		m.memory.entry = index
	}
}

// memoryOf returns the limits of a member. Before its first report, these are the limits in the state.
func (m *Machine) memoryOf(id raft.NodeID) memoryReport {
	if id == m.Core.ID() {
		return memoryReport{m.limits.MaxMemoryBytes, m.limits.MaxPinnedBytes, m.disk.limit.bytes, m.upMs(), m.diskFull}
	}
	report, known := m.memory.heard.find(id)
	if !known {
		report = memoryReport{m.memory.data.inForce, m.memory.pinned.inForce, 0, m.upMs(), false}
		if m.applied >= m.Core.TermStart() { // an older state may have other limits
			m.memory.heard.set(id, report)
		}
	}
	if m.upMs()-report.upMs > memoryReportMs {
		return memoryReport{pinned: report.pinned} // with more keys, the kernel would kill the member when it returns
	}
	return report
}

// isVoteReply reports whether a message is a vote. Votes carry the limits of their sender. The first election needs
// all members, so the first leader knows the memory of each.
func isVoteReply(t raft.MessageType) bool { return t == raft.MsgVoteReply || t == raft.MsgPreVoteReply }

// heardMaxMemory records the limits that a member reports.
func (m *Machine) heardMaxMemory(msg *peer.Message) {
	if isFollowerReply(msg.Type) || isVoteReply(msg.Type) {
		m.memory.heard.set(msg.From, memoryReport{msg.MaxMemory, msg.MaxPinned, msg.MaxOnDisk, m.upMs(), msg.LowDisk})
		keyBytes := min(lower(msg.MaxPinned, m.limits.MaxPinnedBytes), math.MaxInt32) // both ends may hold the window
		m.Core.SetWindow(msg.From, int(fsm.PlanForKeys(int64(keyBytes)).MaxWindowBytes()))
	}
}

// withholdsLog reports whether a new member that asks for entries must wait for a snapshot. An entry takes as much
// memory as the limit of its time allowed. So the old log could get a smaller member killed, and again at each start.
func (m *Machine) withholdsLog(msg *peer.Message) bool {
	l := &m.memory
	switch {
	case !msg.Reject || !m.Leads() || !m.isLearner(msg.From):
		return false
	case m.withholdsSnapshot(msg.From):
		return true
	case m.snapshot.fullIndex >= l.loweredIndex && m.Core.Status().FirstIndex <= l.loweredIndex:
		m.dropKeptLog()
	}
	return false
}

// withholdsSnapshot reports whether a new member must wait for more memory, or for a snapshot with its own limit. The
// core sends a snapshot without a request when the log is cut.
func (m *Machine) withholdsSnapshot(id raft.NodeID) bool {
	l := &m.memory
	logKeyBytes := lower(max(l.loweredFrom, l.pinned.inForce), m.limits.MaxPinnedBytes) // this leader has applied it
	ownKeyBytes := cmp.Or(m.limits.MaxPinnedBytes, math.MaxUint64)
	switch report, _ := l.heard.find(id); {
	case !m.isLearner(id):
		return false
	case m.waitsForMemory(id):
		return true
	case m.applied < m.Core.TermStart() && fsm.IsMuchLower(report.pinned, ownKeyBytes):
		return true // the rest of the log may have other limits, and more keys
	case m.snapshot.failed && !fsm.IsMuchLower(report.pinned, logKeyBytes):
		return false // it can take the whole log, and a new member may be the way out of a full disk
	case fsm.IsMuchLower(report.pinned, l.pinned.inForce):
		return !m.tooSmall(l.keysUnder(report.pinned), report.pinned) // then tickMemory lowers the limit soon
	case m.snapshot.fullIndex < l.loweredIndex:
		m.requestSnapshotToSend()
		return true
	}
	return false
}

// isLearner is false while a majority may need the member.
func (m *Machine) isLearner(id raft.NodeID) bool {
	return slices.ContainsFunc(m.Core.Members(), func(member raft.Member) bool {
		return member.ID == id && !member.Outgoing && (member.Role == raft.Learner || member.Role == raft.Joining)
	})
}

// waitsForMemory reports whether a learner is too small for the state. A learner with as much memory as this leader
// never waits. After an upgrade, the limit in force may be too high for both.
func (m *Machine) waitsForMemory(id raft.NodeID) bool {
	l := &m.memory
	report, _ := l.heard.find(id)
	isSmaller := fsm.IsMuchLower(report.pinned, lower(l.pinned.inForce, m.limits.MaxPinnedBytes))
	return isSmaller && m.tooSmall(memoryLimit{l.pinned.inForce, l.neededBytes}, report.pinned) && m.isLearner(id)
}

// lacksRoomToVote reports whether a new member has too little room for the data, and less than this leader. As a voter
// with a full disk, it could keep even deletions and its own removal from a majority.
func (m *Machine) lacksRoomToVote(id raft.NodeID) bool {
	report, _ := m.memory.heard.find(id)
	neededBytes := min(m.memory.data.used, cmp.Or(m.maxDataBytes(), math.MaxUint64))
	isSmaller := fsm.IsMuchLower(lower(report.data, report.disk), neededBytes)
	return (isSmaller || report.isDiskFull && !m.diskFull) && m.isLearner(id)
}

const (
	ProblemMemory = "memory_too_small"
	problemPinned = "keys_fill_memory"
	problemIndex  = "index_does_not_fit"
)

// stalledBackfillMs is how long a backfill may lack room before this is a problem. A snapshot may bring some.
const stalledBackfillMs = 3000

// reportBackfill is called at each tick. Only the leader knows whether the disks of a majority have room.
func (m *Machine) reportBackfill() {
	if m.stalledIndex == "" || !m.Leads() {
		m.backfilledMs = m.upMs()
		m.Resolve(problemIndex)
	} else if m.upMs()-m.backfilledMs >= stalledBackfillMs {
		m.Raise(Problem{Name: problemIndex, Text: "the search index " + m.stalledIndex + " does not fit, so its " +
			"backfill pauses and its searches are slow: delete keys, drop it, or give all members more memory or disk"})
	}
}

func (m *Machine) reportMemory() {
	own, l := m.memoryOf(m.Core.ID()), &m.memory
	members := m.Core.Members()
	waiting := slices.IndexFunc(members, func(member raft.Member) bool { return m.waitsForMemory(member.ID) })
	short := slices.IndexFunc(members, func(member raft.Member) bool { return m.lacksRoomToVote(member.ID) })
	switch {
	case waiting >= 0:
		m.Raise(Problem{Name: ProblemMemory, Text: fmt.Sprintf(
			"the new member %s has too little memory for %d bytes of keys, short values, scripts and users, so it "+
				"gets no data: give it more memory, or delete some of them", members[waiting].ID, l.neededBytes)})
	case short >= 0:
		m.Raise(Problem{Name: ProblemMemory, Text: fmt.Sprintf(
			"the new member %s has too little room on its disk for %d bytes of data, so it gets no vote: "+
				"give it a larger volume or maxmemory, or delete data", members[short].ID, l.data.used)})
	case m.tooSmall(l.keysUnder(own.pinned), own.pinned):
		m.Raise(Problem{Name: ProblemMemory, Text: fmt.Sprintf(
			"this node has memory for %d bytes of keys, short values, scripts and users, and these take %d, so the "+
				"cluster keeps its limit: give the node more memory", own.pinned, l.keysUnder(own.pinned).used)})
	case m.tooSmall(l.data, own.data):
		m.Raise(Problem{Name: ProblemMemory, Text: fmt.Sprintf(
			"maxmemory of this node is %d bytes and the data takes %d, so the cluster keeps its limit: "+
				"give the node more memory or a larger volume", own.data, l.data.used)})
	default:
		m.Resolve(ProblemMemory)
	}
	if !l.isFull || l.pinned.inForce == 0 || l.pinned.used <= l.pinned.inForce {
		m.Resolve(problemPinned)
		return
	}
	m.Raise(Problem{Name: problemPinned, Text: fmt.Sprintf(
		"keys and short values take all %d bytes that the members have for them, so writes get OOM: "+
			"delete keys, or give all members more memory", l.pinned.inForce)})
}
