package monitor_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
	"redoubt/replica/machine"
)

// TestEvents changes a healthy cluster and compares the events. A text that begins with ! is an error, one
// with ? a warning.
func TestEvents(t *testing.T) {
	tests := []struct {
		name   string
		before func(w *monitortest.Cluster) // changes the cluster before the first snapshot
		change func(w *monitortest.Cluster)
		want   []string
	}{
		{"nothing", nil, func(*monitortest.Cluster) {}, nil},
		{"a follower dies", nil, func(w *monitortest.Cluster) { w.Dies(3) }, []string{"!n3 does not answer: connection refused"}},
		{"the leader dies and another one is there", nil, func(w *monitortest.Cluster) { w.Leads(2, 8); w.Dies(1) },
			[]string{"!n1 does not answer: connection refused", "n2 leads instead of n1, elected in term 8"}},
		{"the leader dies and an election begins", nil, func(w *monitortest.Cluster) { w.Leads(0, 8); w.Node(2).Role = "candidate"; w.Dies(1) },
			[]string{"!n1 does not answer: connection refused", "?n2 does not hear from a leader and is now a candidate", "?n1 is no longer the leader"}},
		{"the election goes on", func(w *monitortest.Cluster) { w.Leads(0, 8); w.Dies(1) }, func(w *monitortest.Cluster) { w.Leads(0, 9) },
			[]string{"?the election continues in term 9"}},
		{"the election ends", func(w *monitortest.Cluster) { w.Leads(0, 8); w.Dies(1) }, func(w *monitortest.Cluster) { w.Leads(3, 9) },
			[]string{"n3 leads, elected in term 9"}},
		{"the same leader again", nil, func(w *monitortest.Cluster) { w.Leads(1, 9) }, []string{"n1 leads again, elected in term 9"}},
		{"a majority dies", nil, func(w *monitortest.Cluster) { w.Leads(0, 7); w.Dies(1); w.Dies(2) },
			[]string{"!n1 does not answer: connection refused", "!n2 does not answer: connection refused",
				"?n1 is no longer the leader", "!quorum lost: 1 of 3 voters answer"}},
		{"all die", nil, func(w *monitortest.Cluster) { w.Dies(1); w.Dies(2); w.Dies(3) },
			[]string{"!n1 does not answer: connection refused", "!n2 does not answer: connection refused",
				"!n3 does not answer: connection refused", "!no member answers any longer"}},
		{"all come back", func(w *monitortest.Cluster) { w.Dies(1); w.Dies(2); w.Dies(3) },
			func(w *monitortest.Cluster) {
				*w = monitortest.Cluster{At: w.At, Nodes: monitortest.Three().Nodes}
				w.Node(2).UptimeSeconds = 0
			},
			[]string{"n1 answers again after 1s, as leader", "n2 answers again after 1s, restarted, as follower",
				"n3 answers again after 1s, as follower", "n1 leads, elected in term 7", "quorum restored: 3 of 3 voters answer"}},
		{"a quick restart", nil, func(w *monitortest.Cluster) { w.Node(2).RunID = "another" }, []string{"?n2 was restarted"}},
		{"an upgrade", nil, func(w *monitortest.Cluster) { w.Node(2).RunID, w.Node(2).Version = "another", "0.2.0" },
			[]string{"n2 was restarted with version 0.2.0, before it was 0.1.0"}},
		{"a snapshot, taken or received", nil, func(w *monitortest.Cluster) {
			at := monitortest.Start.Add(time.Second)
			w.Node(2).Snapshot, w.Node(2).SnapshotAt, w.Node(2).SnapshotBytes = 1200, &at, 12<<20
		}, []string{"n2 has a snapshot up to index 1,200, 12M"}},
		{"a node falls behind", nil, func(w *monitortest.Cluster) {
			w.Node(3).Ready, w.Node(3).NotReady = false, []string{"caught_up: applied 2 of 9"}
		},
			[]string{"?n3 is not ready: caught_up: applied 2 of 9"}},
		{"a node has caught up", func(w *monitortest.Cluster) { w.Node(3).Ready = false }, func(w *monitortest.Cluster) { w.Node(3).Ready = true },
			[]string{"n3 is ready"}},
		{"a learner joins", nil, func(w *monitortest.Cluster) {
			w.Nodes = append(w.Nodes, monitortest.NewNode(4))
			w.Node(4).Learner = true
		},
			[]string{"n4 joins as a learner"}},
		{"a voter joins", nil, func(w *monitortest.Cluster) { w.Nodes = append(w.Nodes, monitortest.NewNode(4)) }, []string{"n4 joins as a voter"}},
		{"a learner is promoted", func(w *monitortest.Cluster) { w.Node(3).Learner = true }, func(w *monitortest.Cluster) { w.Node(3).Learner = false },
			[]string{"n3 is now a voter"}},
		{"a voter is demoted", nil, func(w *monitortest.Cluster) { w.Node(3).Learner = true }, []string{"n3 is now a learner"}},
		{"a member leaves", nil, func(w *monitortest.Cluster) { w.Nodes = w.Nodes[:2] }, []string{"?n3 is no longer a member"}},
		{"states differ", nil, func(w *monitortest.Cluster) { w.Node(3).StateHash = "00000000000000bb" },
			[]string{"!the states of n1 and n3 differ at index 1234"}},
		{"states of different indexes do not", nil, func(w *monitortest.Cluster) { w.Node(3).StateHash, w.Node(3).StateHashAt = "00000000000000bb", 1233 }, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w, h := monitortest.Three(), monitor.History{}
			if tt.before != nil {
				tt.before(w)
			}
			h.Add(w.Snapshot())
			w.Second(0)
			tt.change(w)
			if got := texts(h.Add(w.Snapshot())); !slices.Equal(got, tt.want) {
				t.Errorf("got\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(tt.want, "\n  "))
			}
		})
	}
}

func texts(events []monitor.Event) (list []string) {
	for _, e := range events {
		list = append(list, map[monitor.Level]string{monitor.LevelWarn: "?", monitor.LevelError: "!"}[e.Level]+e.Text)
	}
	return list
}

func TestFirstEvents(t *testing.T) {
	alone := monitor.Snapshot{At: monitortest.Start, Members: []monitor.Member{{Addr: "10.0.0.1:6379", Role: monitor.RoleUnreachable, Error: "connection refused"}}}
	electing := monitortest.Three()
	electing.Leads(0, 8)
	tests := []struct {
		name      string
		snapshots []monitor.Snapshot
		want      []string
	}{
		{"a healthy cluster", []monitor.Snapshot{monitortest.Three().Snapshot()}, []string{"watching 3 members: n1 leads, term 7, healthy"}},
		{"an election", []monitor.Snapshot{electing.Snapshot()}, []string{"?watching 3 members: term 8, no leader: commands wait for an election"}},
		{"no answer", []monitor.Snapshot{alone}, []string{"!no answer from 10.0.0.1:6379: connection refused"}},
		{"no answer for a while", []monitor.Snapshot{alone, alone}, nil},
		{"no answer, then a cluster", []monitor.Snapshot{alone, alone, monitortest.Three().Snapshot()}, []string{"watching 3 members: n1 leads, term 7, healthy"}},
	}
	for _, tt := range tests {
		var h monitor.History
		var last []monitor.Event
		for _, s := range tt.snapshots {
			s.Members = slices.Clone(s.Members)
			last = h.Add(s)
		}
		if got := texts(last); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestVerdict(t *testing.T) {
	tests := []struct {
		change func(w *monitortest.Cluster)
		level  monitor.Level
		want   string
	}{
		{func(*monitortest.Cluster) {}, monitor.LevelInfo, "healthy"},
		{func(w *monitortest.Cluster) { w.Dies(2) }, monitor.LevelWarn, "degraded: n2 does not answer"},
		{func(w *monitortest.Cluster) { w.Leads(0, 8) }, monitor.LevelWarn, "no leader: commands wait for an election"},
		{func(w *monitortest.Cluster) { w.Dies(2); w.Dies(3) }, monitor.LevelError, "no quorum: 1 of 3 voters answer; writes and reads are refused"},
		{func(w *monitortest.Cluster) { w.Dies(1); w.Dies(2); w.Dies(3) }, monitor.LevelError, "no member answers"},
		{func(w *monitortest.Cluster) {
			w.Node(3).Ready, w.Node(3).NotReady = false, []string{"disk: 5 bytes free"}
		}, monitor.LevelWarn, "n3 is not ready: disk: 5 bytes free"},
		{func(w *monitortest.Cluster) { w.Node(3).Problems = machine.Problems{{Name: "a", Text: "b"}} }, monitor.LevelWarn, "n3 has the problem a: b"},
		{func(w *monitortest.Cluster) {
			w.Dies(2)
			w.Node(3).Problems = machine.Problems{{Name: "a", Text: "b", Unready: true}}
		}, monitor.LevelWarn, "degraded: n2 does not answer; n3 has the problem a: b"},
		// They are only unreachable from here. The cluster itself is healthy.
		{func(w *monitortest.Cluster) {
			w.Node(2).Err, w.Node(3).Err = monitortest.ErrRefused, monitortest.ErrRefused
		}, monitor.LevelWarn, "degraded: n2 and n3 do not answer"},
	}
	for _, tt := range tests {
		w := monitortest.Three()
		tt.change(w)
		s := w.Snapshot()
		if level, got := s.Verdict(); level != tt.level || got != tt.want {
			t.Errorf("%s %q, want %s %q", level, got, tt.level, tt.want)
		}
	}
}

// TestSnapshot combines answers that contradict each other.
func TestSnapshot(t *testing.T) {
	t.Run("two call themselves leader", func(t *testing.T) {
		w := monitortest.Three()
		w.Node(2).Role, w.Node(2).Term = "leader", 8
		if s := w.Snapshot(); s.Leader != "n2" || s.Term != 8 {
			t.Errorf("leader %s in term %d, want the one of the higher term", s.Leader, s.Term)
		}
	})
	t.Run("a leader out of reach", func(t *testing.T) {
		w := monitortest.Three()
		w.Node(1).Err = errors.New("timed out")
		if s := w.Snapshot(); s.Leader != "n1" || !s.Quorum || !slices.Equal(s.Member("n1").SeenBy, []string{"n2", "n3"}) {
			t.Errorf("leader %q, quorum %t, n1 %+v", s.Leader, s.Quorum, s.Member("n1"))
		}
	})
	t.Run("stopped processes keep their connections", func(t *testing.T) {
		w := monitortest.Three()
		w.Node(1).Err, w.Node(2).Err = errors.New("timed out"), errors.New("timed out")
		w.Leads(0, 7)
		if s := w.Snapshot(); s.Leader != "" || s.Quorum {
			t.Errorf("leader %q, quorum %t", s.Leader, s.Quorum)
		}
	})
	t.Run("a dead leader", func(t *testing.T) {
		w := monitortest.Three()
		w.Dies(1)
		if s := w.Snapshot(); s.Leader != "" {
			t.Errorf("%s leads, but no member follows it", s.Leader)
		}
	})
	t.Run("lag", func(t *testing.T) {
		w := monitortest.Three()
		w.Node(3).Applied = 1200
		s := w.Snapshot()
		if s.Member("n3").Lag != 34 || s.Member("n1").Lag != 0 {
			t.Errorf("n3 lags by %d, n1 by %d, want 34 and 0", s.Member("n3").Lag, s.Member("n1").Lag)
		}
	})
	t.Run("the address of another member", func(t *testing.T) {
		w := monitortest.Three()
		members := w.Snapshot()
		answers := []monitor.Answer{{Addr: members.Members[1].Addr, Page: &w.Node(3).Page}}
		s := monitor.Assemble(monitortest.Start, nil, answers)
		if len(s.Members) != 1 || s.Members[0].ID != "n3" {
			t.Errorf("members %+v", s.Members)
		}
	})
}

func TestRates(t *testing.T) {
	w, h := monitortest.Three(), monitor.History{}
	h.Add(w.Snapshot())
	w.Second(500)
	h.Add(w.Snapshot())
	if got := h.Last.Member("n2").OpsPerSecond; got != 500 {
		t.Errorf("n2 runs %g commands a second, want 500: the request itself is not counted", got)
	}
	if got := h.Ops[len(h.Ops)-1]; got != 1500 {
		t.Errorf("the cluster runs %g commands a second, want 1500", got)
	}
	w.Second(500)
	w.Node(2).RunID, w.Node(2).CommandsTotal = "another", 3
	h.Add(w.Snapshot())
	if got := h.Ops[len(h.Ops)-1]; got != 1000 {
		t.Errorf("%g commands a second, want 1000: the rate of a restarted node is still unknown", got)
	}
}
