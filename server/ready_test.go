package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/server/config"
)

// fixedNode is a node whose status never changes.
type fixedNode struct {
	*replica.Handle
	status replica.Status
}

func (n *fixedNode) Recent() *replica.Status { return &n.status }

func (n *fixedNode) Status() replica.Status { return n.status }

// The follower n1 and the leader n2 are not ready, and n3 is.
func TestAllRepliesAgreeWhoIsReady(t *testing.T) {
	st := replica.Status{ClusterID: "c", ClusterAddrs: map[raft.NodeID]string{}}
	st.Status = machine.Status{
		Status:   raft.Status{ID: "n1", Role: raft.Follower, Leader: "n2"},
		CaughtUp: true,
		Unready:  []raft.NodeID{"n1", "n2"},
		Problems: machine.Problems{{Name: "disk_stalled", Text: "slow, very", Unready: true}},
	}
	for _, id := range []raft.NodeID{"n1", "n2", "n3"} {
		st.ClusterAddrs[id] = "host-" + string(id) + ":1"
		st.Config.Members = append(st.Config.Members, raft.Member{ID: id, Role: raft.Voter, Addr: st.ClusterAddrs[id]})
		st.Links = append(st.Links, peer.PeerState{ID: id, Up: true})
	}
	v := config.Default()
	v.RequirePass = "secret"
	s := New(Config{
		Node: &fixedNode{replica.NewHandle("n1"), st}, Settings: NewSettings(v),
		Metrics: metrics.New(prometheus.NewRegistry()).Server, Log: slog.New(slog.DiscardHandler),
	})
	clients := listen(t)
	go s.ServeCluster(clients)
	defer s.Shutdown(t.Context())
	s.Stopping()
	w := dial(t, "tcp", clients.Addr().String())
	w.want(t, "AUTH secret", "+OK\r\n")
	for _, test := range []struct {
		command, text string
		count         int
	}{
		{"REDOUBT READY", "-NOTREADY disk_stalled: slow, very, running: stopping", 1},
		{"REDOUBT STATUS", `"not_ready":true`, 2},
		{"INFO raft", "raft_problem0:name=disk_stalled,text=slow; very\r\n", 1},
		{"SENTINEL MASTER redoubt", "s_down,master", 1},
		{"SENTINEL REPLICAS redoubt", "s_down", 1},
		{"SENTINEL SENTINELS redoubt", "s_down", 1},
		{"CLUSTER INFO", "cluster_state:fail", 1},
		{"CLUSTER NODES", ",fail ", 2},
		{"CLUSTER SHARDS", "online", 1},
		{"CLUSTER SLOTS", "host-n1", 0},
		{"CLUSTER SLOTS", "host-", 2},
	} {
		if got := w.do(t, test.command); strings.Count(got, test.text) != test.count {
			t.Errorf("%s: want %q %d times in %q", test.command, test.text, test.count, got)
		}
	}
}
