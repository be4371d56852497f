package monitor

import (
	"errors"
	"fmt"
	"time"

	"redoubt/raft"
	"redoubt/server/status"
)

// start is the time of the first snapshot of every test.
var start = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// world describes a cluster for tests. They may change it between two snapshots.
type world struct {
	at    time.Time
	nodes []*node
}

type node struct {
	status.Page
	addr    string
	learner bool
	err     error    // it does not answer
	links   []string // IDs of the nodes it is connected to
}

// three is a healthy cluster led by n1.
func three() *world {
	w := &world{at: start}
	for i := 1; i <= 3; i++ {
		w.nodes = append(w.nodes, newNode(i))
	}
	w.nodes[0].Role = "leader"
	return w
}

func newNode(i int) *node {
	n := &node{addr: fmt.Sprintf("10.0.0.%d:6379", i), links: []string{"n1", "n2", "n3"}}
	n.Page = status.Page{
		Version: "0.1.0", ClusterID: "63c577dcbc7bee42daada938ee368be8", Node: raft.NodeID(fmt.Sprint("n", i)),
		RunID: fmt.Sprint("run ", i), UptimeSeconds: int64(i) * 4000,
		Role: "follower", Leader: "n1", Term: 7, Commit: 1234, Applied: 1234, Last: 1234, Ready: true, CommandLevel: 1,
		StateHash: "00000000000000aa", StateHashAt: 1234, DiskUsedBytes: 3 << 20, DiskFreeBytes: 80 << 30,
		Keys: 1204, MemoryUsedBytes: 3 << 20, ConnectedClients: 2, CommandsTotal: 100, LatencyP50Us: 400, LatencyP99Us: 1200,
	}
	return n
}

// snapshot returns what a Collector would return.
func (w *world) snapshot() Snapshot {
	var members []status.Member
	for _, n := range w.nodes {
		role := "voter"
		if n.learner {
			role = "learner"
		}
		members = append(members, status.Member{ID: n.Node, Role: role, Addr: n.addr})
	}
	var answers []answer
	for _, n := range w.nodes {
		a := answer{addr: n.addr, at: w.at, err: n.err, requests: 1}
		if n.err == nil {
			page := n.Page
			for _, id := range n.links {
				page.Members = append(page.Members, status.Member{ID: raft.NodeID(id), Up: true})
			}
			a.page = &page
		}
		answers = append(answers, a)
	}
	s := assemble(w.at, members, answers)
	s.ClusterID = w.nodes[0].ClusterID
	return s
}

// second adds a second, in which each node runs this many commands.
func (w *world) second(commands uint64) {
	w.at = w.at.Add(time.Second)
	for _, n := range w.nodes {
		n.CommandsTotal += commands + 1 // and REDOUBT STATUS
		n.UptimeSeconds++
	}
}

var errRefused = errors.New("connection refused")

// node finds a node by its number.
func (w *world) node(i int) *node { return w.nodes[i-1] }

// dies removes a node and its connections.
func (w *world) dies(i int) {
	w.node(i).err = errRefused
	for _, n := range w.nodes {
		var links []string
		for _, id := range n.links {
			if id != string(w.node(i).Node) {
				links = append(links, id)
			}
		}
		n.links = links
	}
}

// leads sets the leader and the term. 0 = no leader.
func (w *world) leads(i int, term uint64) {
	for j, n := range w.nodes {
		n.Term, n.Role, n.Leader, n.Ready, n.NotReady = term, "follower", "", true, nil
		switch {
		case i == 0:
			n.Ready, n.NotReady = false, []string{"leader: none known"}
		case i == j+1:
			n.Role = "leader"
			fallthrough
		default:
			n.Leader = w.node(i).Node
		}
	}
}
