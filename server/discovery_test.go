package server

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica"
)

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
