package server

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/server/config"
)

func statusOf(t *testing.T, in *instance) (page StatusPage) {
	t.Helper()
	c, err := resp.Dial(in.addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Do("REDOUBT", "STATUS")
	if err != nil || v.Type != '$' {
		t.Fatalf("REDOUBT STATUS: %+v, %v", v, err)
	}
	if err := json.Unmarshal([]byte(v.Str), &page); err != nil {
		t.Fatalf("REDOUBT STATUS: %v in %s", err, v.Str)
	}
	return page
}

// awaitStatus repeats REDOUBT STATUS until ok returns true.
func awaitStatus(t *testing.T, in *instance, what string, ok func(*StatusPage) bool) (s StatusPage) {
	t.Helper()
	await.Until(t, what, func() bool {
		s = statusOf(t, in)
		return ok(&s)
	})
	return s
}

func allUp(s *StatusPage) bool {
	return s.Ready && !slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return !m.Up || m.NotReady })
}

func TestStatusOfACluster(t *testing.T) {
	cluster := startCluster(t, 3, nil)
	w := dial(t, "tcp", cluster[0].addr)
	w.want(t, "SET k v", "+OK\r\n")
	leaders := 0
	for i, in := range cluster {
		s := awaitStatus(t, in, "all members are up", allUp)
		if s.Role == "leader" {
			leaders++
		} else if s.Role != "follower" {
			t.Errorf("%s is a %s", s.Node, s.Role)
		}
		if want := in.replica.Status().ID; s.Node != want || s.Leader == "" || s.Term == 0 || len(s.NotReady) > 0 {
			t.Errorf("node %d with id %s: %+v", i, want, s)
		}
		if s.RunID != in.runID || s.StartedAt.IsZero() || s.DiskFreeBytes == 0 || s.DiskUsedBytes == 0 || s.ConnectedClients == 0 {
			t.Errorf("%s: values of the process are missing: %+v", s.Node, s)
		}
		if len(s.Members) != 3 || s.Members[i].Addr != in.addr || s.Members[i].Role != "voter" {
			t.Errorf("%s: members %+v", s.Node, s.Members)
		}
	}
	if leaders != 1 {
		t.Errorf("%d leaders", leaders)
	}
	s := statusOf(t, cluster[0])
	if s.Keys != 1 || s.MemoryUsedBytes == 0 || s.CommandsTotal < 2 || s.Commit == 0 || s.Applied > s.Commit {
		t.Errorf("after SET: %+v", s)
	}
}

func TestStatusHasLatencies(t *testing.T) {
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "SET k v", "+OK\r\n")
	if s := statusOf(t, in); s.LatencyP50Us == 0 || s.LatencyP99Us < s.LatencyP50Us {
		t.Errorf("p50 %d µs, p99 %d µs", s.LatencyP50Us, s.LatencyP99Us)
	}
}

func TestStatusNeedsThePassword(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	w := dial(t, "tcp", in.addr)
	w.want(t, "REDOUBT STATUS", "-"+resp.ErrNoAuth+"\r\n")
	w.want(t, "AUTH secret", "+OK\r\n")
	if got := w.do(t, "REDOUBT STATUS"); !strings.HasPrefix(got, "$") {
		t.Errorf("REDOUBT STATUS replied %q", got)
	}
}

// Load balancers ask whether a node is ready. They have no password.
func TestReadyNeedsNoPassword(t *testing.T) {
	cluster := startCluster(t, 2, func(v *config.Settings) { v.RequirePass = "secret" })
	w := dial(t, "tcp", cluster[0].addr)
	w.want(t, "REDOUBT READY", "+READY\r\n")
	w.want(t, "GET k", "-"+resp.ErrNoAuth+"\r\n")
	if err := cluster[1].replica.Close(); err != nil {
		t.Fatal(err)
	}
	awaitField(t, w, "REDOUBT READY", "-NOTREADY leader: none known in term ")
}

func TestRedoubtHelp(t *testing.T) {
	in := start(t, nil)
	if got := dial(t, "tcp", in.addr).do(t, "REDOUBT HELP"); !strings.Contains(got, "+STATUS\r\n") {
		t.Errorf("REDOUBT HELP replied %q", got)
	}
}

func TestTransfer(t *testing.T) {
	cluster := startNodes(t, 3, nil, patient)
	old := leaderOf(t, cluster)
	to := (old + 1) % len(cluster)
	name := string(statusOf(t, cluster[to]).Node)
	awaitStatus(t, cluster[old], "all members are up", allUp)
	for _, tt := range []struct {
		node        int
		line, reply string
	}{
		{old, "REDOUBT TRANSFER nobody", "-ERR "},
		{to, "REDOUBT TRANSFER nobody", "-ERR "},
		{old, "REDOUBT TRANSFER a b", "-ERR wrong number of arguments for 'redoubt|transfer' command"},
		{to, "REDOUBT TRANSFER " + name, "+OK\r\n"}, // sent to the future leader
		{old, "REDOUBT TRANSFER " + name, "+OK\r\n"},
	} {
		if got := dial(t, "tcp", cluster[tt.node].addr).do(t, tt.line); !strings.HasPrefix(got, tt.reply) {
			t.Fatalf("%s replied %q, want %q…", tt.line, got, tt.reply)
		}
	}
	awaitStatus(t, cluster[to], name+" leads", func(s *StatusPage) bool { return s.Role == "leader" })
}
