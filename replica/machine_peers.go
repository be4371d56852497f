package replica

import (
	"redoubt/raft"
	"redoubt/replica/peer"
)

// Sentinel and Cluster replies must not send clients to a member that is not ready. So each follower
// reports its readiness to the leader, and the leader's heartbeats report that of all members.

// Values of peer.Message.Unready in the reply of a follower.
const (
	unreadyBehind = 1
	unreadyOther  = 2
)

const silenceEveryTicks = 10

// peerReport is what this node knows about the readiness of another member.
type peerReport struct {
	unready bool
	atMs    int64
}

func isFollowerReply(t raft.MessageType) bool {
	return t == raft.MsgHeartbeatReply || t == raft.MsgAppendReply
}

// MemberReady reports whether a member is ready, as far as this node knows.
func (m *Machine) MemberReady(id raft.NodeID) bool {
	if id == m.Core.ID() {
		return m.Ready()
	}
	return !m.peers.get(id).unready
}

// unreadyFor returns peer.Message.Unready for a message of this type.
func (m *Machine) unreadyFor(t raft.MessageType) (unready uint64) {
	switch {
	case t == raft.MsgHeartbeat:
		for i, member := range m.Core.Members() {
			if !m.MemberReady(member.ID) {
				unready |= 1 << i
			}
		}
		return unready
	case !isFollowerReply(t) || m.Ready():
		return 0
	case m.caughtUp():
		return unreadyOther
	}
	return unreadyBehind
}

// heardUnready records the readiness that a message reports. During a change of the members, the
// bits of a heartbeat may mean other members here. The first heartbeat after the change corrects this.
func (m *Machine) heardUnready(msg *peer.Message) {
	switch _, term := m.Core.Leader(); {
	case msg.Term != term:
	case msg.Type == raft.MsgHeartbeat:
		for i, member := range m.Core.Members() {
			m.peers.set(member.ID, peerReport{msg.Unready>>i&1 == 1, m.upMs()})
		}
	case isFollowerReply(msg.Type):
		m.peers.set(msg.From, peerReport{msg.Unready != 0, m.upMs()})
		m.Core.SetBehind(msg.From, msg.Unready == unreadyBehind)
	}
}

// tickPeers lets the leader count a silent member as not ready. A member whose disk hangs sends
// nothing in a new term, and its connections stay open.
func (m *Machine) tickPeers() {
	if m.ticks%silenceEveryTicks != 0 || !m.leads() {
		return
	}
	for _, p := range m.Core.Status().Peers {
		if !p.Active && m.upMs()-m.peers.get(p.ID).atMs > m.patienceMs() {
			m.peers.set(p.ID, peerReport{unready: true})
		}
	}
}
