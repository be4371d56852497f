package monitortest

import (
	"errors"
	"fmt"
	"time"

	"redoubt/admin/monitor"
	"redoubt/raft"
	"redoubt/server/status"
)

// Start is the time of the first snapshot of every test.
var Start = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// Cluster describes a cluster for tests. They may change it between two snapshots.
type Cluster struct {
	At    time.Time
	Nodes []*Node
}

// Node is a member, with the page that it would send.
type Node struct {
	status.Page
	Addr    string
	Learner bool
	Err     error    // it does not answer
	Links   []string // IDs of the nodes it is connected to
}

// Three returns a healthy cluster led by n1.
func Three() *Cluster {
	c := &Cluster{At: Start}
	for i := 1; i <= 3; i++ {
		c.Nodes = append(c.Nodes, NewNode(i))
	}
	c.Nodes[0].Role = "leader"
	return c
}

// NewNode returns the follower with this number.
func NewNode(i int) *Node {
	n := &Node{Addr: fmt.Sprintf("10.0.0.%d:6379", i), Links: []string{"n1", "n2", "n3"}}
	n.Page = status.Page{
		Version: "0.1.0", ClusterID: "63c577dcbc7bee42daada938ee368be8", Node: raft.NodeID(fmt.Sprint("n", i)),
		RunID: fmt.Sprint("run ", i), UptimeSeconds: int64(i) * 4000,
		Role: "follower", Leader: "n1", Term: 7, Commit: 1234, Applied: 1234, Last: 1234, Ready: true, CommandLevel: 1,
		StateHash: "00000000000000aa", StateHashAt: 1234, DiskUsedBytes: 3 << 20, DiskFreeBytes: 80 << 30,
		Keys: 1204, MemoryUsedBytes: 3 << 20, ConnectedClients: 2, CommandsTotal: 100,
		LatencyP50Us: 400, LatencyP99Us: 1200,
	}
	return n
}

// Snapshot returns what a monitor.Collector would return.
func (c *Cluster) Snapshot() monitor.Snapshot {
	var members []status.Member
	for _, n := range c.Nodes {
		role := "voter"
		if n.Learner {
			role = "learner"
		}
		members = append(members, status.Member{ID: n.Node, Role: role, Addr: n.Addr})
	}
	var answers []monitor.Answer
	for _, n := range c.Nodes {
		a := monitor.Answer{Addr: n.Addr, At: c.At, Err: n.Err, Requests: 1}
		if n.Err == nil {
			page := n.Page
			for _, id := range n.Links {
				page.Members = append(page.Members, status.Member{ID: raft.NodeID(id), Up: true})
			}
			a.Page = &page
		}
		answers = append(answers, a)
	}
	s := monitor.Assemble(c.At, members, answers)
	s.ClusterID = c.Nodes[0].ClusterID
	return s
}

// Second adds a second, in which each node runs this many commands.
func (c *Cluster) Second(commands uint64) {
	c.At = c.At.Add(time.Second)
	for _, n := range c.Nodes {
		n.CommandsTotal += commands + 1 // and REDOUBT STATUS
		n.UptimeSeconds++
	}
}

// ErrRefused is the error of a dead node.
var ErrRefused = errors.New("connection refused")

// Node finds a node by its number.
func (c *Cluster) Node(i int) *Node { return c.Nodes[i-1] }

// Dies removes a node and its connections.
func (c *Cluster) Dies(i int) {
	c.Node(i).Err = ErrRefused
	for _, n := range c.Nodes {
		var links []string
		for _, id := range n.Links {
			if id != string(c.Node(i).Node) {
				links = append(links, id)
			}
		}
		n.Links = links
	}
}

// Leads sets the leader and the term. 0 = no leader.
func (c *Cluster) Leads(i int, term uint64) {
	for j, n := range c.Nodes {
		n.Term, n.Role, n.Leader, n.Ready, n.NotReady = term, "follower", "", true, nil
		switch {
		case i == 0:
			n.Ready, n.NotReady = false, []string{"leader: none known"}
		case i == j+1:
			n.Role = "leader"
			fallthrough
		default:
			n.Leader = c.Node(i).Node
		}
	}
}
