package sim

import (
	"slices"

	"redoubt/raft"
	"redoubt/replica/machine"
)

// The checks for changes of the members.

// placedConfig is a configuration with its position in a log.
type placedConfig struct {
	index, term uint64
	config      raft.Configuration
}

// noteConfig records a configuration that a node writes.
func (o *oracle) noteConfig(e *raft.Entry) {
	if e.Type != raft.EntryConfig ||
		slices.ContainsFunc(o.configs, func(p placedConfig) bool { return p.index == e.Index && p.term == e.Term }) {
		return
	}
	config, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		o.w.fail("state machine safety", "entry %d is no configuration: %v", e.Index, err)
		return
	}
	o.configs = append(o.configs, placedConfig{e.Index, e.Term, config})
	if config.Joint() {
		o.w.jointAppended()
	}
}

// deciding returns the configurations under which the entry at index may be committed: the one
// in force there, and later ones that a leader may have used.
func (o *oracle) deciding(index uint64) []raft.Configuration {
	configs := []raft.Configuration{o.config}
	for _, p := range o.configs {
		if p.index >= index {
			configs = append(configs, p.config)
		}
	}
	return configs
}

// onQuorum reports whether an entry is on the disks of a quorum.
func (o *oracle) onQuorum(index, chain uint64) bool {
	return slices.ContainsFunc(o.deciding(index), func(c raft.Configuration) bool {
		return c.HasQuorum(func(m raft.Member) bool {
			v := &o.known[o.w.node(m.ID).index]
			return v.durable.at(index) == chain || v.wiped.at(index) == chain
		})
	})
}

// committedConfig is called for each committed configuration, in order.
func (o *oracle) committedConfig(e *raft.Entry) {
	if o.recorded == 0 {
		o.recorded = e.Index
	}
	i := slices.IndexFunc(o.configs, func(p placedConfig) bool { return p.index == e.Index && p.term == e.Term })
	before, now := o.config, o.configs[i].config
	o.config = now
	o.inForce = append(o.inForce, now)
	w := o.w
	w.tracef("committed members: %v", now)
	if slices.ContainsFunc(before.Removed, func(id raft.NodeID) bool { return !slices.Contains(now.Removed, id) }) {
		w.fail("changes of members", "a removed id is forgotten: %v becomes %v", before, now)
	}
	o.refusalsHold(&before, &now)
	w.Marks.JointCommitted.reachIf(now.Joint() && !before.Joint())
	w.Marks.JointLeft.reachIf(!now.Joint() && before.Joint())
	for _, m := range now.Members {
		was, _ := member(&before, m.ID)
		w.Marks.VoterAdded.reachIf(was.Role == raft.Joining && m.Role == raft.Voter)
		w.Marks.VoterReplaced.reachIf(was.Replaces != "" && m.Role == raft.Voter)
		w.Marks.VoterDemoted.reachIf(was.Role == raft.Voter && m.Role == raft.Learner)
	}
	leader, led := o.leaders[e.Term]
	for _, m := range before.Members {
		if _, ok := member(&now, m.ID); !ok {
			w.Marks.MemberLeft.reach()
			w.Marks.LeaderLeft.reachIf(led && w.nodes[leader].id == m.ID)
		}
	}
	isOlderJoint := func(p placedConfig) bool { return p.index < e.Index && p.config.Joint() && p.term < e.Term }
	if j := slices.IndexFunc(o.configs, isOlderJoint); j >= 0 {
		w.Marks.JointLeftByNextLeader.reachIf(before.Joint() && !now.Joint())
	}
}

// requestAnswered checks the answer to an operator. If it says that the change is done, the
// change must have come into force since the request, or before it. If it refuses the change,
// this request must never have an effect.
func (o *oracle) requestAnswered(n *node, r *request, err error) {
	w := o.w
	switch {
	case r.Transfer: // leaders may change at any time
	case err == nil:
		w.Marks.ChangeAnswered.reach()
		since := o.inForce[r.configs-1:]
		if !slices.ContainsFunc(since, r.holds) && !o.placedOnQuorum(r) {
			w.fail("changes of members", "%s says that %+v is done, but in force is %v", n.id, r.Change, o.config)
		}
	case err != machine.ErrUnclear && err != machine.ErrNoLeader && !r.again:
		w.Marks.ChangeRefused.reach()
		o.refused = append(o.refused, r)
	}
}

// placedOnQuorum reports whether a committed configuration fulfils r, although no node has
// applied it yet.
func (o *oracle) placedOnQuorum(r *request) bool {
	return slices.ContainsFunc(o.configs, func(p placedConfig) bool {
		return r.holds(p.config) && p.index > uint64(len(o.commits)) &&
			o.onQuorum(p.index, o.chains[entryID{p.index, p.term}])
	})
}

// holds reports whether configuration c fulfils r.
func (r *request) holds(c raft.Configuration) bool {
	m, is := member(&c, r.Change.ID)
	_, old := member(&c, r.Change.Old)
	switch r.Change.Kind {
	case raft.Remove:
		return !is && slices.Contains(c.Removed, r.Change.ID)
	case raft.Demote, raft.AddLearner:
		return m.Role == raft.Learner
	case raft.Replace:
		return m.Role == raft.Joining && m.Replaces == r.Change.Old || m.Role == raft.Voter && !old
	default: // AddVoter, Promote
		return m.Role == raft.Joining || m.Role == raft.Voter
	}
}

// refusalsHold checks that refused changes are not made. It ignores members for which there are
// other requests.
func (o *oracle) refusalsHold(before, now *raft.Configuration) {
	for _, r := range o.refused {
		alone := !slices.ContainsFunc(o.w.asked, func(other *request) bool {
			return other != r && !other.Transfer && other.concerns(r)
		})
		if alone && r.holds(*now) && !r.holds(*before) {
			o.w.fail("changes of members", "%+v was refused, but %v has become %v", r.Change, *before, *now)
		}
	}
}

func (r *request) concerns(other *request) bool {
	mine, others := []raft.NodeID{r.Change.ID, r.Change.Old}, []raft.NodeID{other.Change.ID, other.Change.Old}
	return slices.ContainsFunc(mine, func(id raft.NodeID) bool { return id != "" && slices.Contains(others, id) })
}
