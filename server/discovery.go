package server

import (
	"crypto/sha1"
	"encoding/hex"

	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
)

// Some clients have several addresses of a cluster and search for its leader. They use the commands
// of Redis Sentinel on the main port (sentinel.go), or those of Redis Cluster on a separate port
// (cluster.go). Other clients need neither, because every node accepts every command.

// settled returns the status after a linearizable read, which needs a current leader. So it never
// sends a client to a leader that has failed. During an election it waits for the new leader, as a
// write does. Leader is "" if there is still none after the command timeout.
func (s *Server) settled() replica.Status {
	b := machine.NewBatch() // without commands, it only waits for the leader
	b.Reads = machine.ReadsLinearizable
	_ = s.node.Execute(b) // after an error the status has no leader
	return s.node.Status()
}

// description returns a reply about the cluster, for resp.AppendAny.
type description func(st *replica.Status, args [][]byte) any

// ofSettled makes a handler of a description that names the leader.
func ofSettled(describe description) handler {
	return replying(func(c *conn, args [][]byte) any { return describe(new(c.server.settled()), args) })
}

// ofStatus makes a handler of a description that must not wait for a leader.
func ofStatus(describe description) handler {
	return replying(func(c *conn, args [][]byte) any { return describe(new(c.server.node.Status()), args) })
}

// nodeName returns a member's id in the format of Redis: 40 hexadecimal digits. It never changes.
func nodeName(st *replica.Status, id raft.NodeID) string {
	sum := sha1.Sum([]byte(st.ClusterID + " " + string(id)))
	return hex.EncodeToString(sum[:])
}
