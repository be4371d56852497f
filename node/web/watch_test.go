package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
)

func TestChangesBecomeEvents(t *testing.T) {
	t.Parallel()
	base := func() *replica.Status {
		s := &replica.Status{ClusterID: "c", Status: machine.Status{Ready: true, SnapshotIndex: 10}}
		s.ID, s.Role, s.Term, s.Leader, s.Applied, s.Commit = "n1", raft.Follower, 3, "n2", 5, 9
		s.Config.Members = []raft.Member{{ID: "n1", Role: raft.Voter}, {ID: "n2", Role: raft.Voter}, {ID: "n4", Role: raft.Learner}}
		return s
	}
	tests := []struct {
		name     string
		old, now func(*replica.Status)
		want     string
	}{
		{"nothing", nil, nil, ""},
		{"nothing that matters", nil, func(s *replica.Status) { s.Commit, s.Applied, s.LastIndex = 20, 20, 20 }, ""},
		{"no leader", nil, func(s *replica.Status) { s.Leader, s.Ready = "", false }, "leader warn: n2 is no longer the leader"},
		{"another leader", nil, func(s *replica.Status) { s.Leader, s.Term = "n1", 4 }, "leader info: n1 leads instead of n2, elected in term 4"},
		{"the same again", nil, func(s *replica.Status) { s.Term = 5 }, "leader info: n2 leads again, elected in term 5"},
		{"a leader at last", func(s *replica.Status) { s.Leader, s.Ready = "", false }, func(s *replica.Status) { s.Term = 4 }, "leader info: n2 leads, elected in term 4"},
		{"candidate", nil, func(s *replica.Status) { s.Role, s.Leader, s.Ready = raft.PreCandidate, "", false },
			"election warn: n1 does not hear from a leader and is now a candidate; leader warn: n2 is no longer the leader"},
		{"still candidate", func(s *replica.Status) { s.Role, s.Leader = raft.PreCandidate, "" }, func(s *replica.Status) { s.Role, s.Leader, s.Term = raft.Candidate, "", 4 }, ""},
		{"lost", nil, func(s *replica.Status) { s.Elections.Lost = 1 }, "election warn: n1 lost an election"},
		{"would have lost", nil, func(s *replica.Status) { s.Elections.PreVoteLost = 1 }, "election info: n1 finds no majority for an election yet"},
		{"hands over", nil, func(s *replica.Status) { s.Transferee = "n2" }, "leader info: n1 transfers leadership to n2"},
		{"snapshot begins", nil, func(s *replica.Status) { s.SnapshotRunning = true }, "snapshot info: n1 starts a snapshot"},
		{"snapshot ends", func(s *replica.Status) { s.SnapshotRunning = true }, func(s *replica.Status) { s.SnapshotIndex, s.SnapshotBytes = 12, 500 }, "snapshot info: n1 has a snapshot up to index 12, 500B"},
		{"snapshot between two checks", nil, func(s *replica.Status) { s.SnapshotIndex = 12 }, "snapshot info: n1 has a snapshot up to index 12, 0B"},
		{"disk full", nil, func(s *replica.Status) { s.DiskFull = true }, "disk warn: the disk of n1 is almost full"},
		{"disk free", func(s *replica.Status) { s.DiskFull = true }, nil, "disk info: the disk of n1 has free space again"},
		{"behind", nil, func(s *replica.Status) { s.Ready = false }, "health warn: n1 is not ready: 5 of 9 entries applied"},
		{"caught up", func(s *replica.Status) { s.Ready = false }, nil, "health info: n1 is ready"},
		{"joins", nil, func(s *replica.Status) {
			s.Config.Members = append(s.Config.Members, raft.Member{ID: "n5", Role: raft.Voter})
		}, "member info: n5 joins as a voter"},
		{"joins to become a voter", nil, func(s *replica.Status) {
			s.Config.Members = append(s.Config.Members, raft.Member{ID: "n5", Role: raft.Joining}, raft.Member{ID: "n6", Role: raft.Joining, Replaces: "n1"})
		}, "member info: n5 joins; member info: n6 joins and will replace n1"},
		{"leaves", nil, func(s *replica.Status) { s.Config.Members[0].Role = raft.Leaving }, "member info: n1 is leaving"},
		{"will be promoted", nil, func(s *replica.Status) { s.Config.Members[2].Role = raft.Joining }, "member info: n4 will become a voter"},
		{"promoted", nil, func(s *replica.Status) { s.Config.Members[2].Role = raft.Voter }, "member info: n4 is now a voter"},
		{"removed", nil, func(s *replica.Status) { s.Config.Members = s.Config.Members[1:] }, "member warn: n1 is no longer a member"},
	}
	for _, tt := range tests {
		old, now := base(), base()
		if tt.old != nil {
			tt.old(old)
		}
		if tt.now != nil {
			tt.now(now)
		}
		if got := inWords(differences(old, now)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func inWords(events []monitor.Event) string {
	var out []string
	for _, e := range events {
		out = append(out, fmt.Sprintf("%s %s: %s", e.Kind, e.Level, e.Text))
	}
	return strings.Join(out, "; ")
}

// A cluster without a majority may hold several elections per second, for hours.
func TestElectionsAreReportedOnce(t *testing.T) {
	t.Parallel()
	var q elections
	candidate := monitor.Event{Kind: "election", Level: monitor.LevelInfo, Text: "n1 is a candidate"}
	lost := monitor.Event{Kind: "election", Level: monitor.LevelWarn, Text: "n1 lost"}
	none := monitor.Event{Kind: "leader", Level: monitor.LevelWarn, Text: "no leader"}
	found := monitor.Event{Kind: "leader", Level: monitor.LevelInfo, Text: "n1 leads"}
	began := time.Now()
	steps := []struct {
		events    []monitor.Event
		hasLeader bool
		want      string
	}{
		{[]monitor.Event{found}, true, "leader info: n1 leads"},
		{[]monitor.Event{none}, false, "leader warn: no leader"},
		{[]monitor.Event{candidate}, false, "election info: n1 is a candidate"},
		{[]monitor.Event{lost, candidate}, false, "election warn: n1 lost"},
		{[]monitor.Event{candidate}, false, ""},
		{[]monitor.Event{found}, true, "leader info: n1 leads, after 0.4 s without a leader"},
		{[]monitor.Event{none}, false, "leader warn: no leader"},
		{[]monitor.Event{candidate}, false, "election info: n1 is a candidate"},
	}
	for i, st := range steps {
		if got := inWords(q.filter(st.events, st.hasLeader, began.Add(time.Duration(i)*eventInterval))); got != st.want {
			t.Errorf("step %d: %q, want %q", i, got, st.want)
		}
	}
}

func TestLinksBecomeEvents(t *testing.T) {
	t.Parallel()
	links := map[raft.NodeID]bool{}
	for i, tt := range []struct {
		link bool
		want string
	}{
		{false, ""}, // the first state is not an event
		{true, "link info: n1 is connected to n2"},
		{true, ""},
		{false, "link warn: n1 has lost its connection to n2"},
		{false, ""},
	} {
		page := &clusterPage{Node: "n1", Members: []clusterMember{{ID: "n1"}, {ID: "n2", Link: tt.link}}}
		if got := inWords(linkEvents(links, page)); got != tt.want {
			t.Errorf("step %d: %q, want %q", i, got, tt.want)
		}
	}
}

// A node that starts beside a running leader needs a moment to hear it. That is no time without a leader.
func TestStartIsNoTimeWithoutALeader(t *testing.T) {
	for kind, want := range map[string]string{"start": "n2 leads", "election": "n2 leads, after 1.0 s without a leader"} {
		q, began := elections{isStarting: true}, time.Now()
		q.filter([]monitor.Event{{Kind: kind}}, false, began)
		got := q.filter([]monitor.Event{{Kind: "leader", Text: "n2 leads"}}, true, began.Add(time.Second))
		if got[0].Text != want {
			t.Errorf("after an event of the kind %s: %q", kind, got[0].Text)
		}
	}
}
