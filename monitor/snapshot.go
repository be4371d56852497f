package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"redoubt/server"
)

// Roles of a Member. It also has the other roles of server.StatusPage, and joining and leaving.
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
	*server.StatusPage

	moreRequests int // the Collector has sent the member so many commands more than one
}

// OpsSince returns the commands per second since an earlier answer, which may be nil. It does not
// count the commands with which the status was requested. ok is false if the rate is unknown,
// because the counter was reset.
func (f *Figures) OpsSince(before *Figures, requests uint64) (ops float64, ok bool) {
	if before == nil || before.RunID != f.RunID || f.CommandsTotal < before.CommandsTotal {
		return 0, false
	}
	commands := f.CommandsTotal - before.CommandsTotal
	return float64(commands-min(requests, commands)) / f.AnsweredAt.Sub(before.AnsweredAt).Seconds(), true
}

// answer is the reply from one address: a page or an error.
type answer struct {
	addr string
	at   time.Time
	page *server.StatusPage
	err  error

	moreRequests int // see Figures
}

// assemble combines the answers. Members without an answer are only included if members lists them.
func assemble(at time.Time, members []server.MemberStatus, answers []answer) Snapshot {
	s := Snapshot{At: at}
	for _, m := range members {
		s.Members = append(s.Members, Member{
			ID: string(m.ID), Addr: m.Addr, Role: RoleUnreachable, Voter: m.Role == "voter", Kind: m.Role,
			Outgoing: m.Outgoing, Replaces: string(m.Replaces), Match: m.Match,
		})
	}
	for _, a := range answers {
		m := s.find(a)
		if m == nil {
			s.Members = append(s.Members, Member{Addr: a.addr, Role: RoleUnreachable})
			m = &s.Members[len(s.Members)-1]
		}
		if a.page == nil {
			if m.Figures == nil {
				m.Error = a.err.Error()
				if isDenied(a.err) {
					m.Role = RoleDenied
				}
			}
			continue
		}
		m.ID, m.Role, m.Error = string(a.page.Node), a.page.Role, ""
		if m.Role != RoleLeader && (m.Kind == "joining" || m.Kind == "leaving") {
			m.Role = m.Kind
		}
		m.Figures = &Figures{AnsweredAt: a.at, OpsPerSecond: a.page.OpsPerSecond, StatusPage: a.page, moreRequests: a.moreRequests}
	}
	for i := range s.Members { // another node may answer at the address of a member
		m := &s.Members[i]
		for _, a := range answers {
			switch {
			case m.Figures != nil || m.Error != "" || m.Addr != a.addr:
			case a.page != nil:
				m.Error = fmt.Sprintf("node %s answers there", a.page.Node)
			default:
				m.Error = a.err.Error()
			}
		}
	}
	slices.SortFunc(s.Members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr)) })
	s.judge()
	return s
}

// find returns the member that an answer is about.
func (s *Snapshot) find(a answer) *Member {
	i := slices.IndexFunc(s.Members, func(m Member) bool {
		if a.page != nil && m.ID != "" {
			return m.ID == string(a.page.Node)
		}
		return m.Addr == a.addr
	})
	if i < 0 {
		return nil
	}
	return &s.Members[i]
}

// member returns the member with this ID, or nil.
func (s *Snapshot) member(id string) *Member {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
	if i < 0 || id == "" {
		return nil
	}
	return &s.Members[i]
}

// judge sets the fields that depend on all pages together.
func (s *Snapshot) judge() {
	var commit uint64
	for _, m := range s.Members {
		if m.Figures != nil {
			s.ClusterID = m.ClusterID
			s.MembersUp++
			s.Term = max(s.Term, m.Term)
			commit = max(commit, m.Commit)
		}
	}
	seenBy := map[string][]string{}
	followed := ""          // the leader that members of the newest term follow
	leaderTerm := uint64(0) // term of s.Leader
	for _, m := range s.Members {
		if m.Figures == nil {
			continue
		}
		m.Lag = commit - min(m.Applied, commit)
		for _, other := range m.StatusPage.Members {
			if other.Up && string(other.ID) != m.ID {
				seenBy[string(other.ID)] = append(seenBy[string(other.ID)], m.ID)
			}
		}
		if m.Role == RoleLeader && m.Term >= leaderTerm {
			s.Leader, leaderTerm = m.ID, m.Term
		}
		if m.Term == s.Term && m.Leader != "" {
			followed = string(m.Leader)
		}
	}
	var voters, oldVoters majority
	for i := range s.Members {
		m := &s.Members[i]
		if m.Figures == nil {
			m.SeenBy = seenBy[m.ID]
		}
		// Connections alone prove nothing: a process that was stopped keeps them. Its followers lose
		// their leader, however.
		reached := m.Figures != nil || len(m.SeenBy) > 0 && followed != ""
		if m.Voter {
			voters.count(reached)
		}
		if m.Outgoing {
			oldVoters.count(reached)
		}
	}
	s.Quorum = voters.holds() && (oldVoters.all == 0 || oldVoters.holds())
	if m := s.member(followed); s.Leader == "" && m != nil && m.Figures == nil && len(m.SeenBy) > 0 {
		s.Leader = followed
	}
}

// majority counts voters, and how many of them are reached.
type majority struct{ all, reached int }

func (m *majority) count(reached bool) {
	m.all++
	if reached {
		m.reached++
	}
}

func (m *majority) holds() bool { return 2*m.reached > m.all }

// leading returns the figures of the leader. If the leader did not answer, it returns those of the
// member that has applied most entries, or nil if no member answered.
func (s *Snapshot) leading() *Figures {
	if m := s.member(s.Leader); m != nil && m.Figures != nil {
		return m.Figures
	}
	var best *Figures
	for _, m := range s.Members {
		if m.Figures != nil && (best == nil || m.Applied > best.Applied) {
			best = m.Figures
		}
	}
	return best
}

// voters counts the voters, and how many of them answered.
func (s *Snapshot) voters() (all, up int) {
	for _, m := range s.Members {
		if m.Voter {
			all++
			if m.Figures != nil {
				up++
			}
		}
	}
	return all, up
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
	for _, m := range s.Members {
		if m.Figures == nil {
			continue
		}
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
	all, up := s.voters()
	denied := slices.IndexFunc(s.Members, func(m Member) bool { return m.Role == RoleDenied })
	switch {
	case s.MembersUp == 0 && denied >= 0:
		return LevelError, s.Members[denied].Error
	case s.MembersUp == 0:
		return LevelError, "no member answers"
	case all == 0: // all nodes that answer are loading and do not know the members yet
		return LevelWarn, strings.Join(s.unready(), "; ")
	case !s.Quorum:
		return LevelError, fmt.Sprintf("no quorum: %d of %d voters answer; writes and reads are refused", up, all)
	case s.Leader == "":
		return LevelWarn, "no leader: commands wait for an election"
	}
	var silent []string
	for _, m := range s.Members {
		if m.Figures == nil {
			silent = append(silent, m.name())
		}
	}
	unready := s.unready()
	switch {
	case len(silent) == 1:
		return LevelWarn, "degraded: " + silent[0] + " does not answer"
	case len(silent) > 1:
		return LevelWarn, "degraded: " + strings.Join(silent, " and ") + " do not answer"
	case len(unready) > 0:
		return LevelWarn, strings.Join(unready, "; ")
	}
	return LevelInfo, "healthy"
}

// unready describes the members that answer but are not ready.
func (s *Snapshot) unready() (list []string) {
	for _, m := range s.Members {
		if m.Figures != nil && !m.Ready {
			list = append(list, m.ID+" is not ready: "+strings.Join(m.NotReady, ", "))
		}
	}
	return list
}

// name returns the ID, or the address if the ID is unknown.
func (m *Member) name() string { return cmp.Or(m.ID, m.Addr) }
