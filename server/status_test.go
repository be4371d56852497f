package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/slow"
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
	t.Parallel()
	st := replica.Status{ClusterID: "c", ClusterAddrs: map[raft.NodeID]string{}}
	st.Status = machine.Status{
		Status:   raft.Status{ID: "n1", Role: raft.Follower, Leader: "n2"},
		CaughtUp: true,
		Level:    fsm.LevelEffects,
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

// discoverable is a cluster of three nodes that also have a port for clients of Redis Cluster.
type discoverable struct {
	nodes   []*instance
	cluster []net.Listener
	names   *strings.Replacer // replaces ports by names, because ports differ in each run
}

func startDiscoverable(t *testing.T) *discoverable {
	t.Helper()
	d := &discoverable{}
	d.nodes = startNodes(t, 3, nil, func(c *replica.Config) {
		l := listen(t)
		d.cluster = append(d.cluster, l)
		c.ClusterAddr = l.Addr().String()
		patient(c)
	})
	var ports []string
	for i, in := range d.nodes {
		in.work.Go(func() { _ = in.ServeCluster(d.cluster[i]) })
		m := in.replica.Members().Members[i]
		for what, addr := range map[string]string{"main": m.Addr, "cluster": d.cluster[i].Addr().String(), "peer": m.PeerAddr} {
			_, port, _ := net.SplitHostPort(addr)
			ports = append(ports, port, fmt.Sprint(what, i+1))
		}
	}
	d.names = strings.NewReplacer(ports...)
	return d
}

// lead makes node i the leader, and waits until all nodes know this, the addresses for clients, and that
// all are ready.
func (d *discoverable) lead(t *testing.T, i int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	to := raft.NodeID(fmt.Sprint("n", i+1))
	if d.nodes[i].replica.Recent().Role != raft.Leader {
		if err := d.nodes[0].node.TransferTo(ctx, to); err != nil {
			t.Fatal(err)
		}
	}
	var clusters, mains []*wire
	for n, in := range d.nodes {
		clusters, mains = append(clusters, dial(t, "tcp", d.cluster[n].Addr().String())), append(mains, dial(t, "tcp", in.addr))
		awaitField(t, mains[n], "INFO raft", "raft_leader_id:"+string(to))
		awaitField(t, clusters[n], "CLUSTER INFO", "cluster_known_nodes:3", "cluster_state:ok")
	}
	// Each node is ready now. The leader learns this from the replies to a write, and the followers from
	// its next heartbeat.
	mains[i].want(t, "DEL nosuch", ":0\r\n")
	mains[i].want(t, "WAIT 2 0", ":2\r\n")
	for _, w := range clusters {
		await.Until(t, "CLUSTER NODES shows no failed node", func() bool { return !strings.Contains(w.do(t, "CLUSTER NODES"), "fail") })
	}
}

// TestDiscovery runs the commands with which clients find the leader. There are three nodes, and n1 is
// the leader. A connection has the name of its port: main1 to main3 and cluster1 to cluster3. If there
// are several connections to a port, a space and a suffix follow.
//
//	run        steps as in TestTranscripts
//	lead n2    n2 becomes the leader
func TestDiscovery(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	datadriven.Walk(t, "testdata/discovery", func(t *testing.T, path string) {
		d := startDiscoverable(t)
		d.lead(t, 0)
		conns := map[string]*wire{}
		datadriven.RunTest(t, path, func(t *testing.T, data *datadriven.TestData) string {
			if data.Cmd == "lead" {
				d.lead(t, int(data.CmdArgs[0].Key[1]-'1'))
				return ""
			}
			var out strings.Builder
			for _, line := range strings.Split(data.Input, "\n") {
				step(t, &out, line, func(name string) *wire {
					if conns[name] == nil {
						conns[name] = dial(t, "tcp", d.addr(name))
					}
					return conns[name]
				})
			}
			return varying.ReplaceAllString(d.names.Replace(out.String()), "${1}N")
		})
	})
}

// varying matches terms and positions in the log, which differ in each run.
var varying = regexp.MustCompile(`(replication-offset :|connected :|_epoch:|config-epoch \$1 |(?:master|slave) \S+ 0 0 )\d+`)

func (d *discoverable) addr(name string) string {
	port, _, _ := strings.Cut(name, " ")
	i := int(port[len(port)-1] - '1')
	if strings.HasPrefix(port, "cluster") {
		return d.cluster[i].Addr().String()
	}
	return d.nodes[i].addr
}

// After READONLY, reads work even if a majority of the nodes has stopped.
func TestReadOnlyNeedsNoLeader(t *testing.T) {
	t.Parallel()
	d := startDiscoverable(t)
	d.lead(t, 0)
	dial(t, "tcp", d.nodes[0].addr).want(t, "SET a 1", "+OK\r\n")
	dial(t, "tcp", d.nodes[2].addr).want(t, "GET a", "$1\r\n1\r\n") // so this node has the value
	for _, in := range d.nodes[:2] {
		in.nodeClosed = true
		if err := in.replica.Close(); err != nil {
			t.Fatal(err)
		}
	}
	w := dial(t, "tcp", d.cluster[2].Addr().String())
	awaitField(t, w, "CLUSTER INFO", "cluster_state:fail")
	w.want(t, "READONLY", "+OK\r\n")
	w.want(t, "GET a", "$1\r\n1\r\n")
}
