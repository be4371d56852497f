package machine

import (
	"redoubt/fsm/command"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// For LRU and LFU, each applier has a table of accesses (fsm/access), and the leader's applier chooses the
// victims. The machine passes reports between the tables, and victims to the log. Neither is needed for
// safety, so nothing is repeated when it is lost.

// victimsBytes is about the longest entry with victims.
const victimsBytes = 64 << 10

// eviction is the state for these rules.
type eviction struct {
	isDue   bool // the leader should append an entry with victims
	isAsked bool // the applier chooses victims
	// The newest entry with victims. The next choice waits for it, or it would name keys that are gone.
	term, entry uint64

	unmergedBytes int // that the applier got since it has last reported
}

// askForVictims is called at each tick, and when the applier has applied entries.
func (m *Machine) askForVictims() {
	e := &m.eviction
	if !e.isDue || e.isAsked || !m.Leads() || !m.disksTake(victimsBytes, command.AtOnce) {
		return
	}
	if _, term := m.Core.Leader(); term != e.term || m.applied >= e.entry {
		e.isAsked = true
		m.fx.Apply = append(m.fx.Apply, applier.ChooseVictims{Seed: m.rng.Uint64()})
	}
}

// Evict takes the result of the hook Victims.
func (m *Machine) Evict(entry []byte) {
	e := &m.eviction
	e.isAsked = false
	if entry == nil || !m.Leads() || !m.disksTake(loggedBytes(entry), command.AtOnce) {
		return
	}
	if index, err := m.append(entry); err == nil {
		e.term, e.entry = m.stamp.term, index
	}
}

// ReportAccesses takes the result of the hook Accesses. All members get it, because any may be the next leader.
func (m *Machine) ReportAccesses(report []byte) {
	m.sendToAll(peer.ReplicaMessage{Type: peer.MsgAccesses, Data: [][]byte{report}})
}

func (m *Machine) heardAccesses(msg *peer.Message) {
	e := &m.eviction
	if len(msg.Replica.Data) != 1 || e.unmergedBytes >= applier.MaxUnmergedBytes {
		return
	}
	e.unmergedBytes += len(msg.Replica.Data[0])
	m.fx.Apply = append(m.fx.Apply, applier.MergeAccesses{Report: msg.Replica.Data[0]})
}
