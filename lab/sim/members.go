package sim

import (
	"fmt"
	"slices"

	"redoubt/raft"
	"redoubt/replica/machine"
)

// Changes of the members, as operators request them.

// request is a change that an operator wants.
type request struct {
	*machine.Membership
	untilUs int64
	open    bool // the change may still begin
	again   bool // an earlier attempt may have had an effect
	configs int  // number of configurations that were in force when the request was made
}

// changeMembers makes an operator request a change. The operator asks one node after the other
// until a leader has accepted or refused the change.
func (w *World) changeMembers(f Fault, n *node) {
	ch := raft.MemberChange{ID: n.id}
	switch f.Kind {
	case FaultMemberAdd, FaultMemberReplace:
		spare := w.spare()
		if spare == nil {
			return
		}
		ch.Kind, ch.ID, ch.Old = raft.AddVoter, spare.id, n.id
		if f.Kind == FaultMemberReplace {
			ch.Kind = raft.Replace
		} else if f.Leader {
			ch.Kind = raft.AddLearner
		}
		ch.Addr, ch.PeerAddr = addrs(spare.index)
		if f.Peer%2 == 0 {
			ch.Incarnation = spare.identity.Incarnation
		}
		if spare.joins {
			spare.joins = false
			spare.start()
		}
	case FaultMemberRemove:
		ch.Kind = raft.Remove
	case FaultMemberDemote:
		ch.Kind = raft.Demote
	case FaultMemberPromote:
		ch.Kind = raft.Promote
	}
	if f.Kind != FaultMemberAdd && f.Kind != FaultTransfer && !w.isSafe(ch, n) {
		return
	}
	r := &request{
		machine.NewMembership(ch, f.Kind == FaultTransfer), w.nowUs + f.ForMs*1000, true, false, len(w.oracle.inForce),
	}
	w.asked = append(w.asked, r)
	w.ask(r, f.Peer)
}

// spare returns a node that is not a member but may become one; nil: none.
func (w *World) spare() *node {
	for _, n := range w.nodes[w.plan.Nodes:] {
		if !w.isMember(n.id) && !n.lost && !n.removed && !slices.Contains(w.oracle.config.Removed, n.id) {
			return n
		}
	}
	return nil
}

// isSafe reports whether an operator may request the change: while a voter has lost its disk,
// only that voter may be removed. The core knows which nodes are up, but not what is on their
// disks.
func (w *World) isSafe(ch raft.MemberChange, n *node) bool {
	others := w.count(func(m *node) bool {
		as, ok := member(&w.oracle.config, m.id)
		return ok && as.Role != raft.Learner && m != n && (m.lost || m.damaged)
	})
	return others == 0 || ch.Kind == raft.Promote
}

// ask sends the request to one node after the other until one gives a final answer.
func (w *World) ask(r *request, at int) {
	if w.healed || w.nowUs >= r.untilUs {
		r.open = false
		return
	}
	n := w.nodes[at%len(w.nodes)]
	again := func() { w.ask(r, at+1) }
	if !n.up() || n.paused() {
		w.after(100_000, again)
		return
	}
	attempt := machine.NewMembership(r.Change, r.Transfer)
	n.post(func(m *machine.Machine) { m.RequestMembership(attempt) })
	w.after(w.plan.Knobs.TimeoutMs*1000+200_000, func() {
		select {
		case err := <-attempt.Done():
			w.tracef("%s answers the request %+v: %v", n.id, r.Change, err)
			w.oracle.requestAnswered(n, r, err)
			if err == machine.ErrNoLeader || err == machine.ErrUnclear {
				r.again = r.again || err == machine.ErrUnclear
				again()
			} else {
				r.open = false
			}
		default: // the node stopped with the request
			r.again = true
			again()
		}
	})
}

func member(c *raft.Configuration, id raft.NodeID) (raft.Member, bool) {
	i := slices.IndexFunc(c.Members, func(m raft.Member) bool { return m.ID == id })
	if i < 0 {
		return raft.Member{}, false
	}
	return c.Members[i], true
}

// isMember reports whether a node is in the newest committed configuration.
func (w *World) isMember(id raft.NodeID) bool {
	return slices.ContainsFunc(w.oracle.config.Members, func(m raft.Member) bool { return m.ID == id })
}

// addrs returns the addresses of node number index, for clients and for peers.
func addrs(index int) (addr, peerAddr string) {
	return fmt.Sprintf("10.0.0.%d:6379", index+1), fmt.Sprintf("10.0.0.%d:16379", index+1)
}

func voters(c *raft.Configuration) (n int) {
	for _, m := range c.Members {
		if m.Role == raft.Voter {
			n++
		}
	}
	return n
}

// belongs reports whether the node must reach the state of the cluster. This is true for
// members, and for removed nodes that can still learn that they were removed. It is false for a
// node whose addition was truncated: it waits until it is added again.
func (w *World) belongs(n *node) bool {
	if w.isMember(n.id) {
		return true
	}
	return n.up() && slices.Contains(w.oracle.config.Removed, n.id) &&
		slices.ContainsFunc(n.machine.Core.Status().Config.Members, func(m raft.Member) bool {
			return w.isMember(m.ID) && m.ID != n.id && !w.node(m.ID).away() // a member that can tell it
		})
}

func (w *World) isJoining(id raft.NodeID) bool {
	isIt := func(m raft.Member) bool { return m.ID == id && m.Role == raft.Joining }
	return slices.ContainsFunc(w.oracle.config.Members, isIt)
}

// changeComplete reports whether no change is in progress, except changes that need a lost
// disk.
func (w *World) changeComplete() bool {
	return !w.oracle.config.Joint() && !slices.ContainsFunc(w.oracle.config.Members, func(m raft.Member) bool {
		return m.Role == raft.Joining && !w.node(m.ID).lost && w.node(m.ID).identity.Incarnation == m.Incarnation
	})
}
