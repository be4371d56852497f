package machine

import (
	"fmt"
	"maps"
	"slices"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// Each member reports its checkpoints (applier/checkpoint.go) to all others, and decides for itself. The leader
// has no more weight than a follower.
//   - A majority of the voters has the hash of this node: its state is confirmed.
//   - A majority of the voters agrees on another hash: this node ends.
//   - Hashes differ, and none has a majority: the state is disputed. The node accepts no write and
//     no linearizable read. It sends no snapshot, because a copy would count as a second vote.
//
// Reports are messages and not entries. So a replay does not repeat a decision, and an idle cluster
// writes nothing.

const (
	reportEveryMs = 500
	// reportSoonMs replaces reportEveryMs while commands wait for a majority of hashes.
	reportSoonMs = 50
	// disputeWaitMs is how long commands wait before they are refused. Most disputes end with the next
	// report.
	disputeWaitMs = 1000
)

// hashes is what a node knows about its own state and those of the others.
type hashes struct {
	own        applier.Checkpoints
	now        applier.Checkpoint // of the newest applied entry
	reports    map[raft.NodeID]applier.Checkpoints
	reportedMs int64

	confirmed    uint64 // newest index at which a majority had the hash of this node
	contradicted uint64 // newest index at which the log has another hash than the state had
	suspect      uint64 // index at which the state differed before this process began; 0 = never

	disputed   uint64 // index at which the dispute began; 0 = there is none
	disputedMs int64
	differing  map[raft.NodeID]uint64 // members with another state, and the newest index that showed it
	outvoted   error
}

// Diverged returns an ErrDiverged if a majority has another state. Then the node must stop.
func (m *Machine) Diverged() error { return m.hashes.outvoted }

// ProblemDiverged is shown while Disputed is true.
const ProblemDiverged = "state_diverged"

// Disputed reports whether this node refuses commands because no state has a majority.
func (m *Machine) Disputed() bool {
	return m.hashes.disputed > 0 && m.upMs()-m.hashes.disputedMs >= disputeWaitMs
}

// unconfirmed reports whether there is a reason to doubt the state.
func (m *Machine) unconfirmed() bool { return m.hashes.disputed > 0 || m.likelyWrong() }

// InDoubt reports whether this node holds back or refuses commands, because its state may be wrong.
func (m *Machine) InDoubt() bool { return m.unconfirmed() || m.Stale() }

// likelyWrong reports whether the state has differed, and no majority has confirmed it since.
func (m *Machine) likelyWrong() bool {
	h := &m.hashes
	return h.outvoted != nil || h.confirmed < h.suspect
}

// appliedHashes records the checkpoints of the applier.
func (m *Machine) appliedHashes(a *applier.Applied) {
	h := &m.hashes
	isDue := a.Index/applier.CheckpointEntries != h.now.Index/applier.CheckpointEntries
	h.own, h.now, h.contradicted = a.Checkpoints, applier.Checkpoint{Index: a.Index, Hash: a.Hash}, a.Contradicted
	if isDue {
		m.reportHashes()
	}
	if isDue || m.unconfirmed() {
		m.compareHashes()
	}
}

func (m *Machine) tickHashes() {
	h := &m.hashes
	passedMs := m.upMs() - h.reportedMs
	if passedMs >= reportEveryMs || passedMs >= reportSoonMs && m.unconfirmed() && !m.Disputed() {
		m.reportHashes()
		m.compareHashes()
		m.showHashes()
	}
}

// reportHashes sends the checkpoints to all other members. They are valid in any term.
func (m *Machine) reportHashes() {
	h := &m.hashes
	h.reportedMs = m.upMs()
	if h.now.Index == 0 {
		return
	}
	m.sendToAll(peer.ReplicaMessage{Type: peer.MsgHashes, Data: [][]byte{applier.EncodeReport(h.own, h.now)}})
}

// heardHashes handles the report of another member.
func (m *Machine) heardHashes(msg *peer.Message) {
	member, ok := m.Core.Member(msg.From)
	if !ok || member.Incarnation != msg.Incarnation || len(msg.Replica.Data) != 1 {
		return
	}
	m.hashes.reports[msg.From] = applier.DecodeReport(m.hashes.reports[msg.From], msg.Replica.Data[0])
	if report := m.hashes.reports[msg.From]; len(report) > 0 {
		applied := report[len(report)-1].Index
		m.heardApplied(msg.From, applied)
		m.noteApplied(msg.From, applied)
	}
	m.compareHashes()
}

// compareHashes looks for the newest checkpoint at which a majority agrees.
func (m *Machine) compareHashes() {
	h, config := &m.hashes, m.Core.Config()
	m.findDiffering(&config)
	differsAt := uint64(0)
	for own := range h.newestFirst {
		if own.Index < h.confirmed || h.outvoted != nil {
			break
		}
		if m.majorityHas(&config, own, own.Hash) {
			m.confirmState(own.Index)
			break
		}
		for _, member := range config.Members {
			hash, ok := h.reports[member.ID].At(own.Index)
			if !ok || hash == own.Hash || member.Role != raft.Voter && !member.Outgoing {
				continue
			}
			differsAt = own.Index
			if m.majorityHas(&config, own, hash) {
				h.outvoted = fmt.Errorf("%w: at index %d a majority has hash %016x, this node %016x",
					applier.ErrDiverged, own.Index, hash, own.Hash)
			}
		}
	}
	if h.contradicted > h.confirmed {
		differsAt = max(differsAt, h.contradicted)
	}
	if differsAt > 0 && h.disputed == 0 {
		h.disputed, h.disputedMs = differsAt, m.upMs()
		m.reportHashes()
	}
}

// newestFirst yields the checkpoints of this node.
func (h *hashes) newestFirst(yield func(applier.Checkpoint) bool) {
	more := yield(h.now)
	for i := len(h.own) - 1; more && i >= 0; i-- {
		more = yield(h.own[i])
	}
}

// majorityHas reports whether a majority of the voters has hash at the index of own.
func (m *Machine) majorityHas(config *raft.Configuration, own applier.Checkpoint, hash uint64) bool {
	return config.HasQuorum(func(voter raft.Member) bool {
		if voter.ID == m.Core.ID() {
			return own.Hash == hash
		}
		reported, ok := m.hashes.reports[voter.ID].At(own.Index)
		return ok && reported == hash
	})
}

// confirmState records that a majority had the state of this node at index.
func (m *Machine) confirmState(index uint64) {
	h := &m.hashes
	wasWrong := m.likelyWrong()
	h.confirmed = index
	if index < h.disputed {
		return
	}
	if m.Disputed() || wasWrong && !m.likelyWrong() {
		m.snapshot.wanted = true // a replay of the log might give another state
	}
	h.disputed = 0
}

// findDiffering compares the state of each member with the own one, at the newest common index.
func (m *Machine) findDiffering(config *raft.Configuration) {
	h := &m.hashes
	before := len(h.differing)
	maps.DeleteFunc(h.differing, func(id raft.NodeID, _ uint64) bool {
		return !slices.ContainsFunc(config.Members, func(m raft.Member) bool { return m.ID == id })
	})
	for _, member := range config.Members {
		report := h.reports[member.ID]
		for own := range h.newestFirst {
			hash, ok := report.At(own.Index)
			if ok && hash != own.Hash {
				h.differing[member.ID] = own.Index
			} else if ok && own.Index >= h.differing[member.ID] {
				delete(h.differing, member.ID)
			}
			if ok || report == nil {
				break
			}
		}
	}
	if len(h.differing) < before && h.disputed == 0 {
		m.snapshot.wanted = true // a replay of the log might bring the difference back
	}
}

// showHashes updates the problems that follow from the hashes.
func (m *Machine) showHashes() {
	h := &m.hashes
	if len(m.problems)+len(h.differing) == 0 && !m.unconfirmed() && h.contradicted == 0 {
		return
	}
	show := func(name string, is, unready bool, format string, args ...any) {
		if is {
			m.Raise(Problem{Name: name, Text: fmt.Sprintf(format, args...), Unready: unready})
		} else {
			m.Resolve(name)
		}
	}
	others := sortedKeys(h.differing)
	show(ProblemDiverged, m.Disputed(), true,
		"no majority has the state of this node at index %d, so reads and writes are refused; "+
			"members with another state: %v", h.disputed, others)
	show("state_unconfirmed", m.likelyWrong() && h.disputed == 0, true,
		"the state of this node differed at index %d, and no majority has confirmed it since", h.suspect)
	show("member_diverged", len(others) > 0 && !m.unconfirmed(), false,
		"members with another state than the majority: %v", others)
	show("replay_diverged", h.contradicted > m.snapshot.meta.Index, false,
		"the log has another hash than this node had at index %d; some keys may differ from what clients saw",
		h.contradicted)
}
