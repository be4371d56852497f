package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"redoubt/server/status"
)

// Roles of a Member. It also has the other roles of status.Page, and joining and leaving.
const (
	RoleLeader      = "leader"
	RoleCandidate   = "candidate"
	RoleUnreachable = "unreachable"
	RoleDenied      = "denied" // the password is missing or wrong, or the user lacks the right
)

// Snapshot is the state of a cluster at one time, as its members reported it.
type Snapshot struct {
	At        time.Time `json:"at"`
	ClusterID string    `json:"cluster_id"` // "" until a member has answered
	// Leader is the member that reports to be the leader in the highest term. If that member does not
	// answer here, it is the one that the others follow. It is "" without a leader.
	Leader string `json:"leader"`
	Term   uint64 `json:"term"` // the highest
	// Quorum: a majority of the voters answers. During a change of voters, a majority of the old voters
	// must answer as well. If a member that answers knows a leader, the members connected to it count
	// too: they are only unreachable from here.
	Quorum    bool     `json:"quorum"`
	MembersUp int      `json:"members_up"`
	Members   []Member `json:"members"` // sorted by ID
}

// Member is one node.
type Member struct {
	ID    string `json:"id"` // "" if it never answered and no other member lists its address
	Addr  string `json:"addr"`
	Role  string `json:"role"`
	Voter bool   `json:"voter"`
	// Kind is the role in the configuration: voter, learner, joining, leaving.
	Kind string `json:"kind"`
	// Outgoing: one of the old voters during a change of voters.
	Outgoing bool `json:"outgoing,omitempty"`
	// Replaces is the member that leaves when this one becomes a voter.
	Replaces string `json:"replaces,omitempty"`
	// Match is the newest log entry that the leader knows to be on this member; 0 = unknown.
	Match uint64 `json:"match,omitempty"`
	// Error says why the member is unreachable, and Since when that began. SeenBy lists the members
	// that are connected to it.
	Error  string     `json:"error,omitempty"`
	Since  *time.Time `json:"unreachable_since,omitempty"`
	SeenBy []string   `json:"seen_by,omitempty"`

	*Figures // nil: unreachable
}

// Figures is the status of a member that answered.
type Figures struct {
	AnsweredAt time.Time `json:"answered_at"`
	// Lag is the number of committed entries that the member has not applied yet.
	Lag          uint64  `json:"lag"`
	OpsPerSecond float64 `json:"ops_per_second"`
	*status.Page

	requests uint64 // how many commands the Collector has sent to the member for this answer
}

// OpsSince returns the commands per second since an earlier answer, which may be nil. It does not
// count the commands with which the status was requested. ok is false if the rate is unknown,
// because the counter was reset.
func (f *Figures) OpsSince(before *Figures) (ops float64, ok bool) {
	if before == nil || before.RunID != f.RunID || f.CommandsTotal < before.CommandsTotal {
		return 0, false
	}
	commands := f.CommandsTotal - before.CommandsTotal
	return float64(commands-min(before.requests, commands)) / f.AnsweredAt.Sub(before.AnsweredAt).Seconds(), true
}

// Uptime returns the time since the start of the member.
func (f *Figures) Uptime() time.Duration { return time.Duration(f.UptimeSeconds) * time.Second }

// Answer is the reply from one address: a page or an error.
type Answer struct {
	Addr string
	At   time.Time
	Page *status.Page
	Err  error

	Requests uint64 // that the monitor has sent for this answer
}

// Assemble combines the answers. Members without an answer are only included if members lists them.
func Assemble(at time.Time, members []status.Member, answers []Answer) Snapshot {
	s := Snapshot{At: at}
	for _, m := range members {
		s.Members = append(s.Members, Member{
			ID: string(m.ID), Addr: m.Addr, Role: RoleUnreachable, Voter: m.Role == "voter", Kind: m.Role,
			Outgoing: m.Outgoing, Replaces: string(m.Replaces), Match: m.Match,
		})
	}
	for _, a := range answers {
		m := s.memberFor(a)
		if a.Page == nil {
			continue
		}
		m.ID, m.Role = string(a.Page.Node), a.Page.Role
		if m.Role != RoleLeader && (m.Kind == "joining" || m.Kind == "leaving") {
			m.Role = m.Kind
		}
		m.Figures = &Figures{AnsweredAt: a.At, OpsPerSecond: a.Page.OpsPerSecond, Page: a.Page, requests: a.Requests}
	}
	for i := range s.Members {
		m := &s.Members[i]
		for _, a := range answers {
			switch {
			case m.Figures != nil || m.Addr != a.Addr:
			case a.Page != nil:
				m.Error = cmp.Or(m.Error, fmt.Sprintf("node %s answers there", a.Page.Node))
			case isDenied(a.Err):
				m.Role, m.Error = RoleDenied, a.Err.Error()
			default:
				m.Error = a.Err.Error()
			}
		}
	}
	slices.SortFunc(s.Members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr))
	})
	s.summarize()
	return s
}

// memberFor returns the member that an answer is about. If there is none, it adds one.
func (s *Snapshot) memberFor(a Answer) *Member {
	for i, m := range s.Members {
		if byID := a.Page != nil && m.ID != ""; byID && m.ID == string(a.Page.Node) || !byID && m.Addr == a.Addr {
			return &s.Members[i]
		}
	}
	s.Members = append(s.Members, Member{Addr: a.Addr, Role: RoleUnreachable})
	return &s.Members[len(s.Members)-1]
}

// Member returns the member with this ID, or nil.
func (s *Snapshot) Member(id string) *Member {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
	if i < 0 || id == "" {
		return nil
	}
	return &s.Members[i]
}

// Answering returns the members that have answered.
func (s *Snapshot) Answering() []Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.Figures == nil })
}

// summarize sets the fields that depend on all pages together.
func (s *Snapshot) summarize() {
	var commit uint64
	for _, m := range s.Answering() {
		s.ClusterID = m.ClusterID
		s.MembersUp++
		s.Term = max(s.Term, m.Term)
		commit = max(commit, m.Commit)
	}
	followed := ""          // the leader that members of the newest term follow
	leaderTerm := uint64(0) // term of s.Leader
	for _, m := range s.Answering() {
		m.Lag = commit - min(m.Applied, commit)
		for _, link := range m.Page.Members {
			if other := s.Member(string(link.ID)); link.Up && other != nil && other.Figures == nil {
				other.SeenBy = append(other.SeenBy, m.ID)
			}
		}
		if m.Role == RoleLeader && m.Term >= leaderTerm {
			s.Leader, leaderTerm = m.ID, m.Term
		}
		if m.Term == s.Term && m.Leader != "" {
			followed = string(m.Leader)
		}
	}
	// Connections alone prove nothing: a process that was stopped keeps them. Its followers lose
	// their leader, however.
	isReached := func(m Member) bool { return m.Figures != nil || len(m.SeenBy) > 0 && followed != "" }
	all, reached := s.countIn(func(m Member) bool { return m.Voter }, isReached)
	old, oldReached := s.countIn(func(m Member) bool { return m.Outgoing }, isReached)
	s.Quorum = 2*reached > all && (old == 0 || 2*oldReached > old)
	if m := s.Member(followed); s.Leader == "" && m != nil && len(m.SeenBy) > 0 {
		s.Leader = followed
	}
}

// countIn counts the members of a group, and those of them that have a property.
func (s *Snapshot) countIn(inGroup, has func(Member) bool) (all, part int) {
	for _, m := range s.Members {
		if inGroup(m) {
			all++
			if has(m) {
				part++
			}
		}
	}
	return all, part
}

// voters counts the voters, and how many of them answered.
func (s *Snapshot) voters() (all, up int) {
	return s.countIn(func(m Member) bool { return m.Voter }, func(m Member) bool { return m.Figures != nil })
}

// Leading returns the figures of the leader. If the leader did not answer, it returns those of the
// member that has applied most entries, or nil if no member answered.
func (s *Snapshot) Leading() (best *Figures) {
	for _, m := range s.Answering() {
		if m.ID == s.Leader {
			return m.Figures
		}
		if best == nil || m.Applied > best.Applied {
			best = m.Figures
		}
	}
	return best
}

// Level says how serious something is.
type Level string

const (
	LevelInfo  Level = "info"
	LevelWarn  Level = "warn"
	LevelError Level = "error"
)

// Verdict summarizes the state of the cluster. LevelInfo means that the cluster is healthy.
func (s *Snapshot) Verdict() (Level, string) {
	level, text := s.availability()
	for _, m := range s.Answering() {
		for _, p := range m.Problems {
			switch line := fmt.Sprintf("%s has the problem %s: %s", m.ID, p.Name, p.Text); {
			case level == LevelInfo:
				level, text = LevelWarn, line
			case !p.Unready || !strings.Contains(text, m.ID+" is not ready"):
				text += "; " + line
			}
		}
	}
	return level, text
}

// availability says whether the cluster and all its members serve clients.
func (s *Snapshot) availability() (Level, string) {
	var silent, unready []string
	for _, m := range s.Members {
		switch {
		case s.MembersUp == 0 && m.Role == RoleDenied:
			return LevelError, m.Error
		case m.Figures == nil:
			silent = append(silent, m.Name())
		case !m.Ready:
			unready = append(unready, m.ID+" is not ready: "+strings.Join(m.NotReady, ", "))
		}
	}
	switch all, up := s.voters(); {
	case s.MembersUp == 0:
		return LevelError, "no member answers"
	case all == 0: // all nodes that answer are loading and do not know the members yet
		return LevelWarn, strings.Join(unready, "; ")
	case !s.Quorum:
		return LevelError, fmt.Sprintf("no quorum: %d of %d voters answer; writes and reads are refused", up, all)
	case s.Leader == "":
		return LevelWarn, "no leader: commands wait for an election"
	case len(silent) == 1:
		return LevelWarn, "degraded: " + silent[0] + " does not answer"
	case len(silent) > 1:
		return LevelWarn, "degraded: " + strings.Join(silent, " and ") + " do not answer"
	case len(unready) > 0:
		return LevelWarn, strings.Join(unready, "; ")
	}
	return LevelInfo, "healthy"
}

// Name returns the ID, or the address if the ID is unknown.
func (m *Member) Name() string { return cmp.Or(m.ID, m.Addr) }
