package machine

import (
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// For LRU and LFU, each applier has a table of accesses (fsm/access), and the leader's applier chooses the
// victims. The machine passes reports between the tables. Safety does not need them, so a lost one is not repeated.

// ReportAccesses takes the result of the hook Accesses. All members get it, because any may be the next leader.
func (m *Machine) ReportAccesses(report []byte) {
	m.sendToAll(peer.ReplicaMessage{Type: peer.MsgAccesses, Data: [][]byte{report}})
}

func (m *Machine) heardAccesses(msg *peer.Message) {
	if len(msg.Replica.Data) != 1 || m.unmergedBytes >= applier.MaxUnmergedBytes {
		return
	}
	m.unmergedBytes += len(msg.Replica.Data[0])
	m.fx.Apply = append(m.fx.Apply, applier.MergeAccesses{Report: msg.Replica.Data[0]})
}
