package raft

import (
	"cmp"
	"errors"
	"slices"
)

// Errors of ChangeMembers. A refused change has no effect.
var (
	ErrChanging = errors.New("raft: the last change of the members is not complete")
	ErrNoQuorum = errors.New("raft: too few of the voters that would be left are up and caught up")
	ErrMember   = errors.New("raft: there is a member of this id")
	ErrNoMember = errors.New("raft: no member of this id")
	ErrNotVoter = errors.New("raft: not a voter")
	ErrRemoved  = errors.New("raft: this id was removed and is not used again")
	ErrLast     = errors.New("raft: no voter would be left")
	ErrTooLarge = errors.New("raft: the list of members would be too long")
)

// Each snapshot has the configuration in its head, which is limited. Each member costs the leader memory and messages.
const (
	maxConfigBytes = 512 << 10
	maxMembers     = 256
)

// ChangeKind is what a MemberChange does.
type ChangeKind uint8

const (
	// AddVoter adds ID as a learner, which becomes a voter when it has caught up.
	AddVoter ChangeKind = 1
	// AddLearner adds ID as a learner.
	AddLearner ChangeKind = 2
	// Replace is AddVoter, but Old is removed in the step in which ID becomes a voter.
	Replace ChangeKind = 3
	// Promote makes a learner a voter as soon as it has caught up.
	Promote ChangeKind = 4
	// Demote makes a voter a learner.
	Demote ChangeKind = 5
	// Remove removes ID for ever.
	Remove ChangeKind = 6
	// Readdress changes the addresses of ID.
	Readdress ChangeKind = 7
)

// MemberChange is one change of the members.
type MemberChange struct {
	Kind           ChangeKind
	ID             NodeID
	Old            NodeID // Replace
	Addr, PeerAddr string // AddVoter, AddLearner, Replace, Readdress
	// Incarnation is that of a new member; 0: unknown. The leader then learns it from the
	// member's messages and records it before the member becomes a voter.
	Incarnation uint64
	// Force makes the change even if too few of the remaining voters are up. They must come
	// back before the change can be completed.
	Force bool
}

// ChangeMembers begins a change of the members (leader only). The change is complete when the
// configuration in force is not joint and is committed at the returned index or later.
//
// If the members are already as requested, there is no error. The leader then appends a no-op:
// when it is committed, no other leader has changed the members in the meantime.
//
// Only one change can be in progress. After ErrChanging the caller may try again.
func (c *Core) ChangeMembers(ch MemberChange) (uint64, error) {
	switch {
	case c.role != Leader:
		return 0, ErrNotLeader
	case c.lead.transferee != "":
		return 0, ErrTransferring
	}
	next, err := c.config().changed(&ch)
	switch {
	case err != nil:
		return 0, err
	case slices.Equal(next.Members, c.config().Members):
		return c.appendOwn(EntryNoOp, nil), nil
	case next.outgrows(c.config()):
		return 0, ErrTooLarge
	case !c.settled() || c.config().Joint():
		return 0, ErrChanging
	case next.Joint() && !ch.Force && !c.upHaveQuorum(&next):
		return 0, ErrNoQuorum
	}
	return c.appendOwn(EntryConfig, next.Append(nil)), nil
}

// outgrows reports whether c is too large, and larger than before. So a removal always passes.
func (c *Configuration) outgrows(before *Configuration) bool {
	return len(c.Members) > max(maxMembers, len(before.Members)) ||
		len(c.Append(nil)) > max(maxConfigBytes, len(before.Append(nil)))
}

// ChangeComplete reports whether ch is complete, as far as this node knows. index is what
// ChangeMembers returned. lost means that another leader took over before the change was
// committed and that the change did not take place.
func (c *Core) ChangeComplete(ch *MemberChange, index uint64) (complete, lost bool) {
	if c.log.commit < max(index, c.configs.latestIndex()) || c.config().Joint() {
		return false, false
	}
	next, err := c.config().changed(ch)
	complete = err == nil && slices.Equal(next.Members, c.config().Members)
	return complete, !complete
}

// upHaveQuorum reports whether the members that are up and caught up are a quorum of config. A member
// with a full disk answers each probe but takes no entry, so only its own report shows that its lag will last.
func (c *Core) upHaveQuorum(config *Configuration) bool {
	return config.HasQuorum(func(m Member) bool {
		p := c.lead.progress[m.ID]
		isStuck := p != nil && p.behind && p.match < c.log.commit
		return m.ID == c.cfg.ID || p != nil && !isStuck && p.keepsUp(c.log.last()) && p.up(c.ticks, c.ElectionTicks())
	})
}

// changed returns the configuration after ch. c must not be joint.
func (c *Configuration) changed(ch *MemberChange) (Configuration, error) {
	next := c.clone()
	switch ch.Kind {
	case AddVoter, AddLearner, Replace:
		return next, next.add(ch)
	case Remove:
		if slices.Contains(c.Removed, ch.ID) {
			return next, nil
		}
	}
	i, ok := next.find(ch.ID)
	if !ok {
		return next, ErrNoMember
	}
	switch m := &next.Members[i]; ch.Kind {
	case Promote:
		if m.Role == Learner {
			m.Role = Joining // continueChange makes it a voter
		}
	case Demote:
		next.removeVoter(m, Learner)
	case Remove:
		next.removeVoter(m, Leaving)
	case Readdress:
		m.Addr, m.PeerAddr = ch.Addr, ch.PeerAddr
	default:
		return next, errors.New("raft: no such change of the members")
	}
	if next.size(incoming) == 0 {
		return next, ErrLast
	}
	return next, nil
}

func (c *Configuration) add(ch *MemberChange) error {
	m := Member{ID: ch.ID, Role: Joining, Addr: ch.Addr, PeerAddr: ch.PeerAddr, Incarnation: ch.Incarnation}
	switch ch.Kind {
	case AddLearner:
		m.Role = Learner
	case Replace:
		m.Replaces = ch.Old
	}
	i, ok := c.find(m.ID)
	old, oldIsMember := c.member(m.Replaces)
	switch {
	case m.ID == "":
		return ErrNoMember
	case slices.Contains(c.Removed, m.ID):
		return ErrRemoved
	case ok && c.Members[i].isAlready(&m, oldIsMember && old.Role != Leaving):
		return nil // a repeated request, whose first reply was lost
	case ok:
		return ErrMember
	case m.Replaces != "" && !oldIsMember:
		return ErrNoMember
	case m.Replaces != "" && old.Role != Voter:
		return ErrNotVoter
	}
	c.Members = slices.Insert(c.Members, i, m)
	return nil
}

// isAlready reports whether member m already is, or is becoming, what want asks for.
func (m *Member) isAlready(want *Member, oldStays bool) bool {
	if m.Addr != want.Addr || m.PeerAddr != want.PeerAddr ||
		want.Incarnation != 0 && want.Incarnation != m.Incarnation {
		return false
	}
	return m.Role == want.Role && m.Replaces == want.Replaces || m.Role == Voter && want.Role == Joining && !oldStays
}

// removeVoter makes m a learner or removes it. If m is not a voter, no joint configuration is
// needed.
func (c *Configuration) removeVoter(m *Member, to MemberRole) {
	if m.Role == Voter {
		c.makeJoint()
	}
	m.Role, m.Replaces = to, ""
	if !m.Outgoing {
		*c = c.completed()
	}
}

// makeJoint makes c joint. From now on decisions also need a majority of the present voters.
func (c *Configuration) makeJoint() {
	for i := range c.Members {
		m := &c.Members[i]
		m.Outgoing = m.Role == Voter
	}
}

// makeVoter returns the joint configuration in which the Joining member id is a voter and the
// member that it replaces leaves.
func (c *Configuration) makeVoter(id NodeID) Configuration {
	next := c.clone()
	next.makeJoint()
	i, _ := next.find(id)
	m := &next.Members[i]
	if j, ok := next.find(m.Replaces); ok {
		next.Members[j].Role = Leaving
	}
	m.Role, m.Replaces = Voter, ""
	return next
}

// completed returns the configuration that follows the joint configuration c. It has no Leaving
// members.
func (c *Configuration) completed() Configuration {
	next := Configuration{Removed: slices.Clone(c.Removed)}
	for _, m := range c.Members {
		if m.Role == Leaving {
			next.Removed = append(next.Removed, m.ID)
			continue
		}
		m.Outgoing = false
		next.Members = append(next.Members, m)
	}
	for i := range next.Members {
		if m := &next.Members[i]; slices.Contains(next.Removed, m.Replaces) {
			m.Replaces = "" // that member was removed already
		}
	}
	slices.Sort(next.Removed)
	return next
}

// find returns the position of the member id, or the position at which to insert it.
func (c *Configuration) find(id NodeID) (int, bool) {
	return slices.BinarySearchFunc(c.Members, id, func(m Member, id NodeID) int { return cmp.Compare(m.ID, id) })
}

// continueChange appends the next configuration of a change that is in progress: the final one
// when the joint one is committed, or a joint one when a Joining member has caught up.
func (c *Core) continueChange() {
	c.recordIncarnations()
	ld := c.lead
	if !c.settled() || ld.transferee != "" {
		return
	}
	config := c.config()
	if config.Joint() {
		// A leader that leaves first tries to transfer leadership. The next leader completes
		// the change, and proposals continue without a pause. If the transfer fails, this
		// leader completes the change itself.
		if me, _ := config.member(c.cfg.ID); me.Role != Voter && !ld.transferTried {
			ld.transferTried = true
			if c.TransferLeadership("") == nil {
				return
			}
		}
		next := config.completed()
		c.appendOwn(EntryConfig, next.Append(nil))
		return
	}
	for _, m := range config.Members {
		if m.Role != Joining {
			continue
		}
		p := ld.progress[m.ID]
		if m.Incarnation == 0 || !p.caughtUp(c.log.last(), c.ticks, c.ElectionTicks()) {
			continue
		}
		if next := config.makeVoter(m.ID); !p.behind && c.upHaveQuorum(&next) {
			c.appendOwn(EntryConfig, next.Append(nil))
			return
		}
	}
}

// losesVote reports whether the leader is no longer a voter in the configuration in force. Such
// a leader takes no proposals, because it cannot know whether the next leader will keep them.
func (c *Core) losesVote() bool {
	me, _ := c.config().member(c.cfg.ID)
	return !me.votes()
}

// mustStepDown reports whether the leader is no longer a voter and this is committed (thesis
// §4.2.2).
func (c *Core) mustStepDown() bool {
	return c.losesVote() && c.settled()
}
