package peer

import (
	"maps"
	"slices"

	"redoubt/raft"
)

// maxGuests limits the nodes that are dialled although they are no members, because each can name
// any address.
const maxGuests = 16

// A guest is a node that has called but is not a member in this node's configuration. It may be a
// leader that was added while this node was down, a candidate, or the leader that adds this node.
// To answer it, this node dials the address that the guest has given in its handshake. This lasts
// as long as the guest holds a connection.

// hasRoomFor reports whether a caller may connect.
func (t *Transport) hasRoomFor(id raft.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	guests := 0
	for _, p := range t.peers {
		if p.guest {
			guests++
		}
	}
	return t.peers[id] != nil || guests < maxGuests
}

// forgetGuestLocked drops all that belongs to a caller that is no member, if it has no connection left.
func (t *Transport) forgetGuestLocked(id raft.NodeID) {
	p := t.peers[id]
	if p != nil && !p.guest || t.hasCalledLocked(id) {
		return
	}
	if p != nil {
		p.cancel()
	}
	delete(t.peers, id)
	delete(t.traffic, id)
	if _, isConfigured := t.config.Elsewhere[id]; !isConfigured {
		delete(t.elsewhere, id)
	}
}

func (t *Transport) hasCalledLocked(id raft.NodeID) bool {
	for l := laneCtl; l <= laneSnap; l++ {
		if t.inbound[inboundKey{id, l}] != nil {
			return true
		}
	}
	return false
}

// closeInbound closes the connections of callers that may no longer take part. They dial again and get the
// reason.
func (t *Transport) closeInbound() {
	t.mu.Lock()
	callers := slices.Collect(maps.Values(t.inbound))
	t.mu.Unlock()
	for _, in := range callers {
		if t.config.Handler.Verify(in.from, in.incarnation) == nil {
			continue
		}
		t.mu.Lock()
		in.replaced = true // the end of this connection says nothing about the peer
		t.mu.Unlock()
		in.link.cancel()
	}
}
