package replica

import (
	"context"
	"fmt"
	"slices"

	"redoubt/raft"
	"redoubt/replica/peer"
)

// membership is a copy of the members for other goroutines.
type membership struct {
	config  raft.Configuration // the valid configuration
	removed []raft.NodeID      // removed members, whose names are never used again
}

func member(c *raft.Configuration, id raft.NodeID) (raft.Member, bool) {
	for _, m := range c.Members {
		if m.ID == id {
			return m, true
		}
	}
	return raft.Member{}, false
}

// others returns the members except this node.
func (n *Node) others() []raft.Member {
	return slices.DeleteFunc(slices.Clone(n.members.Load().config.Members), func(m raft.Member) bool {
		return m.ID == n.config.Identity.NodeID
	})
}

// verify decides whether a node may connect. The core decides which messages it accepts from a node
// that is not a member.
func (n *Node) verify(id raft.NodeID, incarnation uint64) error {
	all := n.members.Load()
	if slices.Contains(all.removed, id) {
		return peer.ErrRemoved
	}
	if m, ok := member(&all.config, id); ok && m.Incarnation != 0 && m.Incarnation != incarnation {
		return peer.ErrIncarnation
	}
	return nil
}

// believes reports whether the word of another node may stop the node self. Once the log records the
// incarnation of self, it must record that of the other node, too. A node that it does not record may
// be left from an earlier cluster with the same settings, and so with the same id.
func believes(config *raft.Configuration, self, other raft.NodeID) bool {
	own, _ := member(config, self)
	m, _ := member(config, other)
	return own.Incarnation == 0 || m.Incarnation != 0
}

// ChangeMembers asks the leader, wherever it is, to change the members. It returns when this node
// sees that the change is complete. A new member is complete as a learner, and becomes a voter by
// itself.
//
// After an error of package raft (ErrMember, ErrNoQuorum, …) or ErrNoLeader, nothing was changed.
// After ErrUnclear the change may still happen. It is safe to repeat a request.
func (n *Node) ChangeMembers(ctx context.Context, change raft.MemberChange) error {
	return n.request(ctx, NewMembership(change, false))
}

// TransferTo asks the leader, wherever it is, to transfer its leadership to a voter, or to the best
// one if to is empty. It returns when another node leads.
func (n *Node) TransferTo(ctx context.Context, to raft.NodeID) error {
	return n.request(ctx, NewMembership(raft.MemberChange{ID: to}, true))
}

func (n *Node) request(ctx context.Context, r *Membership) error {
	n.post(r)
	select {
	case err := <-r.Done():
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnclear, ctx.Err())
	case <-n.dead:
	}
	select {
	case err := <-r.Done():
		return err
	default:
		return ErrUnclear
	}
}

// Members returns the members that this node knows.
func (n *Node) Members() raft.Configuration { return n.Recent().Config }

// missing returns the members without a connection to this node.
func (n *Node) missing() (ids []raft.NodeID) {
	for _, l := range n.transport.Peers() {
		if !l.Up {
			ids = append(ids, l.ID)
		}
	}
	return ids
}
