package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/raft"
	"redoubt/replica/machine"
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
func (r *raftLoop) others() []raft.Member {
	return slices.DeleteFunc(slices.Clone(r.members.Load().config.Members), func(m raft.Member) bool {
		return m.ID == r.config.Identity.NodeID
	})
}

// verify decides whether a node may connect. The core decides which messages it accepts from a node
// that is not a member.
func (n *Node) verify(id raft.NodeID, incarnation uint64) error {
	all := n.raft.members.Load()
	if slices.Contains(all.removed, id) {
		return peer.ErrRemoved
	}
	if m, ok := member(&all.config, id); ok && m.Incarnation != 0 && m.Incarnation != incarnation {
		return peer.ErrIncarnation
	}
	return nil
}

// trustsRefusal reports whether the word of another node may stop the node self. Once the log records the
// incarnation of self, it must record that of the other node, too. A node that it does not record may
// be left from an earlier cluster with the same settings, and so with the same id.
func trustsRefusal(config *raft.Configuration, self, other raft.NodeID) bool {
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
	return n.request(ctx, machine.NewMembership(change, false))
}

// TransferTo asks the leader, wherever it is, to transfer its leadership to a voter, or to the best
// one if to is empty. It returns when another node leads.
func (n *Node) TransferTo(ctx context.Context, to raft.NodeID) error {
	return n.request(ctx, machine.NewMembership(raft.MemberChange{ID: to}, true))
}

func (n *Node) request(ctx context.Context, r *machine.Membership) error {
	n.raft.inTurn(func() { n.raft.machine.RequestMembership(r) })
	select {
	case err := <-r.Done():
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", machine.ErrUnclear, ctx.Err())
	case <-n.life.dead:
	}
	select {
	case err := <-r.Done():
		return err
	default:
		return machine.ErrUnclear
	}
}

// Members returns the members that this node knows.
func (n *Node) Members() raft.Configuration { return n.Recent().Config }

// missing returns the members without a connection to this node.
func (r *raftLoop) missing() (ids []raft.NodeID) {
	for _, l := range r.transport.Peers() {
		if !l.Up {
			ids = append(ids, l.ID)
		}
	}
	return ids
}

// The list of members in the settings may have no entry in common with the log. Then either all
// nodes have moved, or the data directory belongs to another cluster than the list. In the second
// case the node would answer the clients of one cluster with the data of the other. Only the listed
// nodes can tell which it is.

// listIsUnknown reports whether the listed nodes must be asked.
func (n *Node) listIsUnknown() bool {
	listed, logged := n.config.Listed.Members, n.Members().Members
	return len(listed) > 1 && len(logged) > 0 && !slices.ContainsFunc(listed, func(l raft.Member) bool {
		return slices.ContainsFunc(logged, func(m raft.Member) bool { return m.ID == l.ID && m.PeerAddr == l.PeerAddr })
	})
}

// askListed asks the listed nodes once. It returns true if one belongs to this node's cluster.
// Otherwise it returns an error if one belongs to another cluster.
func (n *Node) askListed() (bool, error) {
	listed := n.config.Listed.Members
	answers := make([]peer.Affiliation, len(listed))
	var wg sync.WaitGroup
	for i, m := range listed {
		if m.PeerAddr != n.config.PeerAddr {
			wg.Go(func() { answers[i] = peer.AskCluster(n.peerConfig(), m) })
		}
	}
	wg.Wait()
	same := slices.Contains(answers, peer.SameCluster)
	if i := slices.Index(answers, peer.OtherCluster); i >= 0 && !same {
		return false, fmt.Errorf("%w: %s belongs to another cluster than %s at %s in --cluster",
			machine.ErrRefused, n.config.DataDir.Path, listed[i].ID, listed[i].PeerAddr)
	}
	return same, nil
}

// watchListed asks until a listed node answers.
func (n *Node) watchListed() {
	const name = "unknown_list"
	n.Raise(machine.Problem{
		Name: name,
		Text: "no member of --cluster has the same address in the log: " +
			"all nodes have moved, or the data directory belongs to another cluster",
	})
	defer n.Resolve(name)
	for n.listIsUnknown() {
		if same, err := n.askListed(); same {
			return
		} else if err != nil {
			n.life.fence(err)
		}
		select {
		case <-n.life.quit:
			return
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// recordMovedElections is the time between two checks for moved members, in election timeouts.
const recordMovedElections = 5

// elsewhere returns the addresses of the members in the settings.
func (n *Node) elsewhere() map[raft.NodeID]string {
	addrs := map[raft.NodeID]string{}
	for _, m := range n.config.Listed.Members {
		addrs[m.ID] = m.PeerAddr
	}
	for _, m := range n.Members().Members {
		if listed, ok := n.config.listed(m.ID); ok {
			addrs[m.ID] = listed.PeerAddr
		}
	}
	return addrs
}

// listed returns the entry of a member in the settings. A node that has replaced its lost data has a
// name such as n2.2, but the settings still call it n2.
func (c *Config) listed(id raft.NodeID) (raft.Member, bool) {
	m, ok := member(&c.Listed, id)
	if dot := strings.LastIndexByte(string(id), '.'); !ok && dot > 0 {
		m, ok = member(&c.Listed, id[:dot])
	}
	m.ID = id
	return m, ok
}

// recordMoved asks the leader to record a new address of a member. This happens if the node reaches
// the member at the address in the settings, and not at the one in the log. If the address in the
// log has changed since the start, it is newer than the settings and stays.
func (r *raftLoop) recordMoved() {
	now := r.recent.Load().Config
	for _, l := range r.transport.Peers() {
		m, listed := r.config.listed(l.ID)
		old, known := member(&now, l.ID)
		atStart, _ := member(&r.started, l.ID)
		if !l.Up || !listed || !known || m.PeerAddr != l.Addr ||
			old.PeerAddr == l.Addr || old.PeerAddr != atStart.PeerAddr {
			continue
		}
		r.log.Info("a member has moved", "event", "members", "member", m.ID, "from", old.PeerAddr, "to", m.PeerAddr)
		change := raft.MemberChange{Kind: raft.Readdress, ID: m.ID, Addr: m.Addr, PeerAddr: m.PeerAddr}
		r.machine.RequestMembership(machine.NewMembership(change, false))
		return // one change at a time
	}
}
