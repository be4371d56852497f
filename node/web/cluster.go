package web

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"redoubt/admin/monitor"
	"redoubt/raft"
	"redoubt/server"
	"redoubt/server/status"
)

const (
	// askTimeout limits waiting for the answer of a member.
	askTimeout = time.Second
	// Rates are measured over at least minRateTime and at most maxRateTime.
	minRateTime = 900 * time.Millisecond
	maxRateTime = 3 * time.Second
)

// clusterPage is the JSON of /v1/cluster and of the state messages of /events.
type clusterPage struct {
	At        time.Time       `json:"at"`
	ClusterID string          `json:"cluster_id"`
	Node      raft.NodeID     `json:"node"` // the node that reports this
	Leader    raft.NodeID     `json:"leader"`
	Term      uint64          `json:"term"`
	Actions   string          `json:"actions"` // open, password, token, off
	Members   []clusterMember `json:"members"`
	Alarms    []alarm         `json:"alarms,omitempty"`
}

// clusterMember is one member, as this node sees it.
type clusterMember struct {
	ID       raft.NodeID `json:"id"`
	Kind     string      `json:"kind"` // voter, learner, joining, leaving
	Addr     string      `json:"addr"`
	PeerAddr string      `json:"peer_addr"`
	Link     bool        `json:"link"`    // this node is connected to it
	Answers  string      `json:"answers"` // the last request: yes, no, not_asked
	Error    string      `json:"error,omitempty"`
	Match    uint64      `json:"match,omitempty"` // according to the leader, if that answers
	// Status is the newest answer of the member. It is AgeMs old.
	Status *status.Page `json:"status,omitempty"`
	AgeMs  int64        `json:"age_ms,omitempty"`
	Ops    *float64     `json:"ops"` // commands per second; null = unknown
}

const (
	answersYes = "yes"
	answersNo  = "no"
	notAsked   = "not_asked"
)

// cluster asks the members for their status.
type cluster struct {
	config Config

	turn     chan struct{} // a lock that is held while members are asked
	began    time.Time     // when page was requested
	complete bool          // page has the answers of all members
	page     clusterPage
	members  map[raft.NodeID]*member
}

func newCluster(c Config) *cluster {
	return &cluster{config: c, turn: make(chan struct{}, 1), members: map[raft.NodeID]*member{}}
}

// state returns the current state of the cluster. Without others, only this node reports. Callers
// that wait for the same answers share them. The result is nil if canceled is closed first. Only open connections
// have a limit, so the requests of closed ones must not wait.
func (c *cluster) state(others bool, canceled <-chan struct{}) *clusterPage {
	called := time.Now()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-canceled:
		return nil
	}
	if c.began.Before(called) || others && !c.complete {
		c.began, c.complete = time.Now(), others
		c.page = c.poll(others)
	}
	return new(c.page)
}

func (c *cluster) poll(others bool) clusterPage {
	own := c.config.Server.StatusPage()
	list := own.Members
	if len(list) == 0 { // it is loading and does not know the members yet
		list = []status.Member{{ID: own.Node, Role: raft.Joining.String()}}
	}
	answers := []server.MemberPage{{ID: own.Node, Page: own, At: time.Now()}}
	if others {
		answers = append(answers, c.config.Server.MemberPages(askTimeout)...)
	}
	match := map[raft.NodeID]uint64{}
	for _, a := range answers {
		if a.Page == nil {
			continue
		}
		for _, m := range a.Page.Members {
			match[m.ID] = max(match[m.ID], m.Match)
		}
		a.Page.Members = nil // the rows below have this information
		publicStatus(c.config.Server, a.Page)
	}

	now := time.Now()
	page := clusterPage{At: now.UTC(), ClusterID: own.ClusterID, Node: own.Node, Leader: own.Leader, Term: own.Term}
	before := c.members
	c.members = map[raft.NodeID]*member{}
	for _, m := range list {
		row := clusterMember{
			ID: m.ID, Kind: m.Role, Addr: m.Addr, PeerAddr: m.PeerAddr,
			Link: m.Up, Match: match[m.ID], Answers: notAsked,
		}
		c.members[m.ID] = cmp.Or(before[m.ID], &member{})
		if i := slices.IndexFunc(answers, func(a server.MemberPage) bool { return a.ID == m.ID }); i >= 0 {
			c.members[m.ID].fill(&row, &answers[i], now)
		}
		page.Members = append(page.Members, row)
	}
	page.Alarms = alarmsOf(page.Members, c.config.Node.Fullness())
	return page
}

// member is what this node remembers about a member.
type member struct {
	last *monitor.Figures // the newest answer
	base *monitor.Figures // the answer since which commands are counted
	ops  *float64         // nil = unknown
}

func (m *member) answered(f *monitor.Figures) {
	m.last = f
	if m.base != nil && f.AnsweredAt.Sub(m.base.AnsweredAt) < minRateTime {
		return
	}
	ops, ok := f.OpsSince(m.base)
	m.ops = nil
	if ok && f.AnsweredAt.Sub(m.base.AnsweredAt) < maxRateTime {
		m.ops = &ops
	}
	m.base = f
}

// fill writes the answer of a member, or the error, into its row.
func (m *member) fill(row *clusterMember, answer *server.MemberPage, now time.Time) {
	if answer.Page != nil {
		m.answered(&monitor.Figures{AnsweredAt: answer.At, Page: answer.Page})
		row.Answers, row.Ops = answersYes, m.ops
	} else {
		row.Answers, row.Error = answersNo, answer.Err.Error()
	}
	if m.last != nil {
		row.Status, row.AgeMs = m.last.Page, now.Sub(m.last.AnsweredAt).Milliseconds()
	}
}

// publicStatus prepares a status page for this port, which shows it without a password.
func publicStatus(s *server.Server, page *status.Page) *status.Page {
	if s.NeedsPassword() {
		page.WithoutIncarnations()
	}
	return page
}

// clusterState is cluster.state for a client of this port.
func (s *Server) clusterState(others bool, canceled <-chan struct{}) *clusterPage {
	page := s.cluster.state(others, canceled)
	if page != nil {
		page.Actions = s.actions()
	}
	return page
}

func (s *Server) serveCluster(w http.ResponseWriter, r *http.Request) {
	page := s.clusterState(true, displaced(r)) // it may wait for other members, so it has no permit
	if page != nil {
		s.report(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, page) })).ServeHTTP(w, r)
	}
}

// sample is one second of the charts.
type sample struct {
	At      int64                         `json:"t"` // Unix time in ms
	Members map[raft.NodeID]*memberSample `json:"m"`
}

type memberSample struct {
	Ops   *float64 `json:"ops"`
	P50Us int64    `json:"p50"`
	P99Us int64    `json:"p99"`
}

// sampleOf has the members that answered.
func sampleOf(page *clusterPage) *sample {
	s := &sample{At: page.At.UnixMilli(), Members: map[raft.NodeID]*memberSample{}}
	for _, m := range page.Members {
		if m.Answers == answersYes {
			s.Members[m.ID] = &memberSample{Ops: m.Ops, P50Us: m.Status.LatencyP50Us, P99Us: m.Status.LatencyP99Us}
		}
	}
	return s
}
