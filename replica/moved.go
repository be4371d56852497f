package replica

import (
	"strings"

	"redoubt/raft"
)

// recordMovedElections is the time between two checks for moved members, in election timeouts.
const recordMovedElections = 5

// elsewhere returns the addresses of the members in the settings.
func (n *Node) elsewhere() map[raft.NodeID]string {
	addrs := map[raft.NodeID]string{}
	for _, m := range n.config.Listed.Members {
		addrs[m.ID] = m.PeerAddr
	}
	for _, m := range n.Members().Members {
		if listed, ok := n.listed(m.ID); ok {
			addrs[m.ID] = listed.PeerAddr
		}
	}
	return addrs
}

// listed returns the entry of a member in the settings. A node that has replaced its lost data has a
// name such as n2.2, but the settings still call it n2.
func (n *Node) listed(id raft.NodeID) (raft.Member, bool) {
	m, ok := member(&n.config.Listed, id)
	if dot := strings.LastIndexByte(string(id), '.'); !ok && dot > 0 {
		m, ok = member(&n.config.Listed, id[:dot])
	}
	m.ID = id
	return m, ok
}

// recordMoved asks the leader to record a new address of a member. This happens if the node reaches
// the member at the address in the settings, and not at the one in the log. If the address in the
// log has changed since the start, it is newer than the settings and stays.
func (n *Node) recordMoved() {
	now := n.Members()
	for _, l := range n.transport.Peers() {
		m, listed := n.listed(l.ID)
		old, known := member(&now, l.ID)
		atStart, _ := member(&n.started, l.ID)
		if !l.Up || !listed || !known || m.PeerAddr != l.Addr || old.PeerAddr == l.Addr || old.PeerAddr != atStart.PeerAddr {
			continue
		}
		n.log.Info("a member has moved", "event", "members", "member", m.ID, "from", old.PeerAddr, "to", m.PeerAddr)
		change := raft.MemberChange{Kind: raft.Readdress, ID: m.ID, Addr: m.Addr, PeerAddr: m.PeerAddr}
		n.machine.RequestMembership(NewMembership(change, false))
		return // one change at a time
	}
}
