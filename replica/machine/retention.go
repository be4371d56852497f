package machine

import (
	"cmp"
	"slices"

	"redoubt/raft"
)

// A snapshot makes the log before it unnecessary for this node. But a reader holds its place in that log, while the
// account of the disk has room (dropKeptLog):
//   - A member that gets a snapshot holds its index, until it has caught up. So one transfer is enough, however long it
//     takes.
//   - A backup holds what it has read last.
//   - Any other member holds its place while the log is cheaper than a transfer.
//   - A follower knows no places, but it may be the next leader, or serve the next request of a backup. So the log since
//     the snapshot before stays, if that is cheaper than a transfer, or if the newest one is only a delta.

const (
	// HoldMs is how long a reader may be silent.
	HoldMs = 10 * 60 * 1000
	// laggingKeepFactor × dueBytes of log stay for an active follower, however small the data are.
	laggingKeepFactor = 2
	// maxHolds bounds the memory for backups that come and go.
	maxHolds = 16
	// maxOldConfigBytes bounds the memory for old configurations.
	maxOldConfigBytes = 2 << 20
)

// logHold is the place of a backup.
type logHold struct {
	reader, index uint64
	untilMs       int64
}

// HoldLog keeps the entries after an index for some time. It replaces the earlier hold of the same reader.
func (m *Machine) HoldLog(reader, index uint64, forMs int64) {
	holds := slices.DeleteFunc(m.snapshot.holds, func(h logHold) bool { return h.reader == reader })
	holds = append(holds, logHold{reader, index, m.upMs() + forMs})
	slices.SortStableFunc(holds, func(a, b logHold) int { return cmp.Compare(b.untilMs, a.untilMs) })
	m.snapshot.holds = holds[:min(len(holds), maxHolds)]
}

// compactLog deletes the log up to the newest snapshot, except what readers hold.
func (m *Machine) compactLog() {
	s := &m.snapshot
	if s.meta.Index == 0 {
		return
	}
	status, upTo := m.Core.Status(), s.meta.Index
	hold := func(index uint64) {
		if index+1 >= status.FirstIndex && !m.hasManyConfigs() { // otherwise the reader needs a snapshot anyway
			upTo = min(upTo, index)
		}
	}
	if s.deltas.Count > 0 || len(status.Config.Members) > 1 && m.isCheaperThanTransfer(s.previousIndex) {
		hold(s.previousIndex)
	}
	for _, h := range s.holds {
		if m.upMs() < h.untilMs {
			hold(h.index)
		}
	}
	m.forgetReceivers(status.Peers)
	for _, p := range status.Peers {
		if index, holds := m.placeOf(&p); holds {
			hold(max(index, status.FirstIndex-1)) // a new leader does not know the place yet
		}
	}
	if cut := m.Core.Compact(s.meta, upTo); cut > m.fx.Compact {
		m.fx.Compact = cut
	}
}

// hasManyConfigs reports whether the log must be compacted. The core keeps all its configurations in memory.
func (m *Machine) hasManyConfigs() bool { return m.Core.ConfigBytes() > maxOldConfigBytes }

// placeOf returns the entry after which the log stays for a member.
func (m *Machine) placeOf(p *raft.PeerStatus) (index uint64, holds bool) {
	if received, isReceiver := m.snapshot.receiving[p.ID]; isReceiver {
		return max(p.Match, received), true
	}
	isNear := p.Active && m.Core.LogBytesAfter(p.Match) < laggingKeepFactor*m.dueBytes()
	return p.Match, (isNear || m.isCheaperThanTransfer(p.Match)) && !m.isSilent(p.ID)
}

// isCheaperThanTransfer compares the log after an index with the data. A small state is sent at once.
func (m *Machine) isCheaperThanTransfer(index uint64) bool {
	return m.Core.LogBytesAfter(index) < int(m.memory.data.used/2)-m.limits.SnapshotBytes
}

func (m *Machine) isSilent(id raft.NodeID) bool {
	return (Micros(m.ticks-m.heard.get(id)) * m.limits.Tick).Milliseconds() > HoldMs
}

// forgetReceivers ends the holds of the members that have what was written during their transfer, or are gone.
func (m *Machine) forgetReceivers(peers []raft.PeerStatus) {
	s := &m.snapshot
	for _, id := range sortedKeys(s.receiving) {
		i := slices.IndexFunc(peers, func(p raft.PeerStatus) bool { return p.ID == id })
		if i < 0 || m.isSilent(id) || peers[i].State == raft.StateReplicate && peers[i].Match >= s.meta.Index {
			delete(s.receiving, id)
		}
	}
}

// dropKeptLog deletes what compactLog has kept, because the disk is short. It reports whether there was anything.
// The readers need a snapshot then.
func (m *Machine) dropKeptLog() bool {
	snap := m.snapshot.meta
	first := m.Core.Status().FirstIndex
	if first > snap.Index || snap.Index == 0 {
		return false
	}
	m.fx.Compact = max(m.fx.Compact, m.Core.Compact(snap, snap.Index))
	return m.Core.Status().FirstIndex > first
}
