package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/stats"
	"redoubt/server/status"
)

// Clients of Redis Cluster see one shard with all slots. The leader is its master, and the other
// members are replicas. These clients have a separate port. There, a node that is not the leader
// replies MOVED. On the main port it forwards the command.

func clusterHandlers() []row {
	rows := []row{
		{name: "asking", handle: ok, quick: true, local: true},
		{name: "readonly", handle: readOnly(true), barrier: true, quick: true, local: true},
		{name: "readwrite", handle: readOnly(false), barrier: true, quick: true, local: true},
		{name: "cluster|count-failure-reports", handle: inCluster(ofStatus(clusterFailureReports)), barrier: true, local: true},
		{name: "cluster|failover", handle: inCluster(clusterFailover), barrier: true},
		{name: "cluster|info", handle: inCluster(ofStatus(clusterInfo)), barrier: true, local: true},
		{name: "cluster|keyslot", handle: inCluster(clusterKeySlot), local: true},
		{name: "cluster|links", handle: inCluster(ofStatus(clusterLinks)), barrier: true, local: true},
		{name: "cluster|myid", handle: inCluster(myID), local: true},
		{name: "cluster|myshardid", handle: inCluster(clusterMyShardID), local: true},
		{name: "cluster|nodes", handle: inCluster(ofSettled(clusterNodes)), barrier: true, local: true},
		{name: "cluster|replicas", handle: inCluster(ofSettled(clusterReplicas)), barrier: true, local: true},
		{name: "cluster|shards", handle: inCluster(ofSettled(clusterShards)), barrier: true, local: true},
		{name: "cluster|slaves", handle: inCluster(ofSettled(clusterReplicas)), barrier: true, local: true},
		{name: "cluster|slots", handle: inCluster(ofSettled(clusterSlots)), barrier: true, local: true},
	}
	for _, change := range []string{
		"addslots", "addslotsrange", "bumpepoch", "delslots", "delslotsrange", "flushslots", "forget",
		"meet", "replicate", "reset", "saveconfig", "set-config-epoch", "setslot",
	} {
		rows = append(rows, row{name: "cluster|" + change, handle: inCluster(clusterChange)})
	}
	return rows
}

// inCluster allows a command only on the port for clients of Redis Cluster. On the main port, some
// libraries (rueidis for example) would otherwise believe in a cluster, and refuse commands with
// keys of several slots.
func inCluster(handle handler) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		if !c.forCluster {
			return resp.AppendError(dst, resp.ErrClusterDisabled)
		}
		return handle(c, args, dst)
	}
}

// leaderForRedirect returns the leader's address for a client of Redis Cluster. It returns "" if this node leads
// or does not know such an address. Then the node executes all commands, as on the main port.
func (c *conn) leaderForRedirect() string {
	if !c.forCluster {
		return ""
	}
	if st := c.server.node.Recent(); st.Leader != st.ID {
		return st.ClusterAddrs[st.Leader]
	}
	return ""
}

// moved returns the error that sends a client of Redis Cluster to the leader. It returns "" if this
// node can execute the command.
func (c *conn) moved(spec *command.Spec, args [][]byte) string {
	addr := c.retry.redirect
	if addr == "" || spec.Class == command.Session || spec.Class == command.Read && c.reads == batch.ReadsLocal {
		return ""
	}
	keys, err := spec.Keys(args)
	if err != nil || len(keys) == 0 {
		return ""
	}
	return resp.Moved(keyspace.Slot(keys[0]), addr)
}

// readOnly is READONLY and READWRITE. READONLY has no effect on the main port, because reads are
// linearizable on every node.
func readOnly(on bool) handler {
	return func(c *conn, _ [][]byte, dst []byte) []byte {
		c.reads = batch.ReadsLinearizable
		if on && c.forCluster {
			c.reads = batch.ReadsLocal
		} else if on {
			c.reads = batch.ReadsAsConfigured
		}
		return resp.AppendOK(dst)
	}
}

// consistency returns the consistency of the connection's reads.
func (c *conn) consistency() batch.Consistency {
	if c.readsAgain() {
		return batch.ReadsLocal
	}
	if c.reads == batch.ReadsLocal && c.server.node.Recent().Role == raft.Leader {
		return batch.ReadsAsConfigured
	}
	return c.reads
}

// shardMember describes a member for clients of Redis Cluster.
type shardMember struct {
	status.Member
	name     string
	host     string
	port     int
	isMaster bool
}

// shard returns the members that such clients can reach, with the master first. If they cannot
// reach the leader, this node appears as the master, because it forwards commands.
func shard(st *replica.Status) (list []shardMember) {
	master := st.Leader
	if st.ClusterAddrs[master] == "" {
		master = st.ID
	}
	for _, m := range members(st) {
		if addr := st.ClusterAddrs[m.ID]; addr != "" {
			s := shardMember{Member: m, name: nodeName(st, m.ID), isMaster: m.ID == master}
			s.host, s.port = stats.HostPort(addr)
			if s.isMaster {
				list = slices.Insert(list, 0, s)
			} else {
				list = append(list, s)
			}
		}
	}
	return list
}

func clusterSlots(st *replica.Status, _ [][]byte) any {
	slots := []any{0, keyspace.SlotCount - 1}
	for _, m := range shard(st) {
		if m.isMaster || !m.NotReady {
			slots = append(slots, []any{m.host, m.port, m.name, []any{}})
		}
	}
	return []any{slots}
}

func clusterShards(st *replica.Status, _ [][]byte) any {
	var nodes []resp.Map
	for _, m := range shard(st) {
		role, health := "replica", "online"
		if m.NotReady {
			health = "fail"
		}
		if m.isMaster {
			role = "master"
		}
		nodes = append(nodes, resp.Map{
			"id", m.name, "port", m.port, "ip", m.host, "endpoint", m.host,
			"role", role, "replication-offset", cmp.Or(m.Match, st.Applied), "health", health,
		})
	}
	return []resp.Map{{"slots", []int{0, keyspace.SlotCount - 1}, "nodes", nodes}}
}

// nodeLines returns the lines of CLUSTER NODES, with the master first.
func nodeLines(st *replica.Status) (lines []string) {
	list := shard(st)
	for _, m := range list {
		flags, master, slots := "slave", list[0].name, ""
		if m.isMaster {
			flags, master, slots = "master", "-", fmt.Sprintf(" 0-%d", keyspace.SlotCount-1)
		}
		if m.ID == st.ID {
			flags = "myself," + flags
		}
		if m.NotReady {
			flags += ",fail"
		}
		_, bus := stats.SplitAddr(m.PeerAddr)
		lines = append(lines, fmt.Sprintf("%s %s:%d@%s %s %s 0 0 %d connected%s",
			m.name, m.host, m.port, bus, flags, master, st.Term, slots))
	}
	return lines
}

func clusterNodes(st *replica.Status, _ [][]byte) any {
	return resp.Text(strings.Join(append(nodeLines(st), ""), "\n"))
}

func indexOfNode(list []shardMember, name []byte) int {
	return slices.IndexFunc(list, func(m shardMember) bool { return m.name == string(name) })
}

func clusterFailureReports(st *replica.Status, args [][]byte) any {
	if indexOfNode(shard(st), args[2]) < 0 {
		return resp.ErrorReply(resp.UnknownNode(args[2]))
	}
	return 0
}

func clusterReplicas(st *replica.Status, args [][]byte) any {
	list := shard(st)
	at := indexOfNode(list, args[2])
	switch {
	case at < 0:
		return resp.ErrorReply(resp.UnknownNode(args[2]))
	case !list[at].isMaster:
		return resp.ErrorReply(resp.ErrNotMaster)
	}
	return nodeLines(st)[1:]
}

func clusterInfo(st *replica.Status, _ [][]byte) any {
	state := "ok"
	if !st.Ready {
		state = "fail"
	}
	text := fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%[2]d\r\ncluster_slots_ok:%[2]d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%[3]d\r\ncluster_size:1\r\n"+
		"cluster_current_epoch:%[4]d\r\ncluster_my_epoch:%[4]d\r\n", state, keyspace.SlotCount, len(shard(st)), st.Term)
	return resp.Text(text)
}

func clusterKeySlot(_ *conn, args [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, int64(keyspace.Slot(args[2])))
}

func clusterMyShardID(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendBulkString(dst, nodeName(c.server.node.Recent(), "")) // "" belongs to no member
}

func clusterLinks(st *replica.Status, _ [][]byte) any {
	var links []resp.Map
	for _, l := range st.Links {
		if l.Up {
			links = append(links, resp.Map{
				"direction", "to", "node", nodeName(st, l.ID), "events", "w",
				"send-buffer-allocated", l.QueueBytes, "send-buffer-used", l.QueueBytes,
			})
		}
	}
	return links
}

func clusterFailover(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 3 || len(args) == 3 && !isWord(args[2], "force") && !isWord(args[2], "takeover") {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	st := c.server.node.Recent()
	if st.Leader == st.ID {
		return resp.AppendError(dst, resp.ErrFailoverAtMaster)
	}
	return c.handOver(dst, st.ID)
}

// clusterChange refuses commands that would change the layout of a Redis Cluster.
func clusterChange(_ *conn, args [][]byte, dst []byte) []byte {
	return resp.AppendError(dst, "ERR CLUSTER "+strings.ToUpper(string(args[1]))+
		" is not supported: redoubt has one shard with all slots, and its members change with REDOUBT MEMBER")
}
