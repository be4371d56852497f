package raft

import "slices"

// config returns the configuration in force.
func (c *Core) config() *Configuration { return c.configs.latest() }

// ConfigAt returns the configuration in force at index, which must not be before the log's
// base.
func (c *Core) ConfigAt(index uint64) Configuration { return c.configs.at(index) }

// ConfigBytes returns the memory that the configurations in the log take. Compact frees it.
func (c *Core) ConfigBytes() int {
	return c.configs[len(c.configs)-1].totalBytes - c.configs[0].totalBytes
}

// Config returns the configuration in force. Its slices are read-only.
func (c *Core) Config() Configuration { return *c.config() }

// Member returns a member of the configuration in force.
func (c *Core) Member(id NodeID) (Member, bool) { return c.config().member(id) }

// Members returns the members of the configuration in force. The slice is read-only.
func (c *Core) Members() []Member { return c.config().Members }

// AddedMemberAfter reports whether an entry after index has added a member, which may have left again. index must
// not be before the log's base.
func (c *Core) AddedMemberAfter(index uint64) bool {
	then, now := c.configs.at(index), c.config()
	return len(now.Members)+len(now.Removed) > len(then.Members)+len(then.Removed)
}

// SetBehind records on the leader whether the state machine of a member is far behind, or has no room. A Joining
// member gets no vote then: it could become the leader, or replace a member that serves
// clients. No change of the members relies on such a member while it lacks committed entries.
func (c *Core) SetBehind(id NodeID, behind bool) {
	if c.role == Leader && c.lead.progress[id] != nil {
		c.lead.progress[id].behind = behind
	}
}

// Removed reports whether id was removed from the cluster and the removal is committed.
func (c *Core) Removed(id NodeID) bool {
	if id == c.cfg.ID && c.removed {
		return true
	}
	_, gone := slices.BinarySearch(c.Tombstones(), id)
	return gone
}

// Tombstones returns the ids that were removed from the cluster. The slice is read-only.
func (c *Core) Tombstones() []NodeID { return c.configs.upTo(c.log.commit).Removed }

// excluded reports whether this node must not take part in the cluster: its id was removed,
// or the log has another incarnation for it. In the latter case this data directory does not
// know the votes and acknowledgements that were given under this id.
func (c *Core) excluded() bool { return c.replaced() || c.Removed(c.cfg.ID) }

func (c *Core) replaced() bool {
	m, ok := c.config().member(c.cfg.ID)
	return ok && m.Incarnation != 0 && m.Incarnation != c.cfg.Incarnation
}

// admitSender reports whether m may be processed, judging by its sender.
func (c *Core) admitSender(m *Message) bool {
	member, ok := c.config().member(m.From)
	if !ok {
		return !c.refuseRemoved(m) && (m.fromLeader() || m.fromNonMember() && len(c.config().Members) > 0)
	}
	if member.Incarnation != 0 {
		return member.Incarnation == m.Incarnation
	}
	// The log does not record the incarnation yet. While this node counts votes or
	// acknowledgements, only the first incarnation received in this term counts.
	known := c.heard[m.From]
	if known != 0 && known != m.Incarnation && (c.role == Candidate || c.role == Leader) {
		return false
	}
	c.heard[m.From] = m.Incarnation
	return true
}

// refuseRemoved tells a removed node that it was removed. The node cannot learn this otherwise,
// because nobody sends it messages any more.
func (c *Core) refuseRemoved(m *Message) bool {
	if !c.Removed(m.From) {
		return false
	}
	if m.Type != MsgRemoved {
		c.send(Message{Type: MsgRemoved, To: m.From})
	}
	return true
}

// fromNonMember reports whether m may come from a node that is not in the configuration in
// force here. Leaders and candidates may have a later configuration, in which they, or this
// node, are members (thesis §4.1). A node that has not joined yet accepts only messages of
// leaders.
func (m *Message) fromNonMember() bool {
	switch m.Type {
	case MsgPreVote, MsgVote, MsgTimeoutNow, MsgReadIndexReply:
		return true
	}
	return false
}

// handleRemoved stops this node, because another member knows that it was removed.
func (c *Core) handleRemoved() {
	c.becomeFollower()
	c.setLeader("")
	c.removed = true
}

// recordIncarnations appends a configuration with the incarnations learned since the last one.
// This changes no quorum. Therefore a new leader may do it before an entry of its own term is
// committed. Later on, only one configuration may be uncommitted at a time (thesis §4.1).
func (c *Core) recordIncarnations() {
	ld := c.lead
	fresh := c.log.last() == ld.noOp
	if !fresh && !c.settled() || ld.transferee != "" {
		return
	}
	isUnrecorded := func(m Member) bool { return m.Incarnation == 0 && c.learned(m.ID) != 0 }
	if !slices.ContainsFunc(c.config().Members, isUnrecorded) {
		return
	}
	next := c.config().clone()
	for i := range next.Members {
		if m := &next.Members[i]; m.Incarnation == 0 {
			m.Incarnation = c.learned(m.ID)
		}
	}
	c.appendOwn(EntryConfig, next.Append(nil))
}

// settled reports whether the leader may append another configuration: the one in force and an
// entry of the leader's own term must be committed. Without the second condition, two leaders
// that each change one member could have majorities that do not overlap.
func (c *Core) settled() bool {
	return c.log.commit >= c.lead.noOp && c.log.commit >= c.configs.latestIndex()
}

// learned returns the incarnation of a member that the log does not record yet; 0: unknown.
func (c *Core) learned(id NodeID) uint64 {
	if id == c.cfg.ID {
		return c.cfg.Incarnation
	}
	return c.heard[id]
}
