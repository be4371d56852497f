package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/keyspace"
	"redoubt/peer"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/stats"
)

// Clients of Redis Cluster see one shard with all slots. The leader is its master, and the other
// members are replicas. These clients have a separate port. There, a node that is not the leader
// replies MOVED. On the main port it forwards the command.

func clusterHandlers() []row {
	rows := []row{
		{name: "asking", handle: ok},
		{name: "readonly", handle: readOnly(true), barrier: true},
		{name: "readwrite", handle: readOnly(false), barrier: true},
		{name: "cluster|count-failure-reports", handle: inCluster(clusterFailureReports), barrier: true},
		{name: "cluster|failover", handle: inCluster(clusterFailover), barrier: true},
		{name: "cluster|info", handle: inCluster(clusterInfo), barrier: true},
		{name: "cluster|keyslot", handle: inCluster(clusterKeySlot)},
		{name: "cluster|links", handle: inCluster(clusterLinks), barrier: true},
		{name: "cluster|myid", handle: inCluster(myID)},
		{name: "cluster|myshardid", handle: inCluster(clusterMyShardID)},
		{name: "cluster|nodes", handle: inCluster(clusterNodes), barrier: true},
		{name: "cluster|replicas", handle: inCluster(clusterReplicas), barrier: true},
		{name: "cluster|shards", handle: inCluster(clusterShards), barrier: true},
		{name: "cluster|slaves", handle: inCluster(clusterReplicas), barrier: true},
		{name: "cluster|slots", handle: inCluster(clusterSlots), barrier: true},
	}
	for _, change := range []string{"addslots", "addslotsrange", "bumpepoch", "delslots", "delslotsrange", "flushslots", "forget",
		"meet", "replicate", "reset", "saveconfig", "set-config-epoch", "setslot"} {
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

// moved returns the error that sends a client of Redis Cluster to the leader. It returns "" if this
// node can execute the command. If the node does not know an address of the leader for such
// clients, it executes all commands, as on the main port.
func (c *conn) moved(spec *fsm.Spec, args [][]byte) string {
	if !c.forCluster || spec.Class == fsm.Session || spec.Class == fsm.Read && c.reads == replica.ReadsLocal {
		return ""
	}
	st := c.server.node.Recent()
	addr := st.ClusterAddrs[st.Leader]
	if st.Leader == st.ID || addr == "" {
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
		c.reads = replica.ReadsLinearizable
		if on && c.forCluster {
			c.reads = replica.ReadsLocal
		} else if on {
			c.reads = replica.ReadsAsConfigured
		}
		return resp.AppendOK(dst)
	}
}

// consistency returns the consistency of the connection's reads.
func (c *conn) consistency() replica.Consistency {
	if c.reads == replica.ReadsLocal && c.server.node.Recent().Role == raft.Leader {
		return replica.ReadsAsConfigured
	}
	return c.reads
}

// shardMember describes a member for clients of Redis Cluster.
type shardMember struct {
	MemberStatus
	name       string
	host, port string
	isMaster   bool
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
			s := shardMember{MemberStatus: m, name: nodeName(st, m.ID), isMaster: m.ID == master}
			s.host, s.port = stats.SplitAddr(addr)
			list = append(list, s)
		}
	}
	slices.SortStableFunc(list, func(a, b shardMember) int {
		switch {
		case a.isMaster == b.isMaster:
			return 0
		case a.isMaster:
			return -1
		}
		return 1
	})
	return list
}

func clusterSlots(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.settled()
	list := slices.DeleteFunc(shard(&st), func(m shardMember) bool { return m.NotReady && !m.isMaster })
	dst = resp.AppendArray(dst, 1)
	dst = resp.AppendArray(dst, 2+len(list))
	dst = resp.AppendInt(resp.AppendInt(dst, 0), keyspace.SlotCount-1)
	for _, m := range list {
		dst = resp.AppendArray(dst, 4)
		dst = resp.AppendBulkString(dst, m.host)
		dst = resp.AppendInt(dst, portNumber(m.port))
		dst = resp.AppendBulkString(dst, m.name)
		dst = resp.AppendArray(dst, 0)
	}
	return dst
}

func portNumber(text string) int64 {
	n, _ := parseInt([]byte(text)) // always a number, because the settings were checked
	return n
}

func clusterShards(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.settled()
	list := shard(&st)
	dst = resp.AppendArray(dst, 1)
	dst = resp.AppendMap(dst, 2, c.proto)
	dst = resp.AppendArray(resp.AppendBulkString(dst, "slots"), 2)
	dst = resp.AppendInt(resp.AppendInt(dst, 0), keyspace.SlotCount-1)
	dst = resp.AppendArray(resp.AppendBulkString(dst, "nodes"), len(list))
	for _, m := range list {
		role, health := "replica", "online"
		if m.NotReady {
			health = "fail"
		}
		if m.isMaster {
			role = "master"
		}
		dst = resp.AppendMap(dst, 7, c.proto)
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "id"), m.name)
		dst = resp.AppendInt(resp.AppendBulkString(dst, "port"), portNumber(m.port))
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "ip"), m.host)
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "endpoint"), m.host)
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "role"), role)
		dst = resp.AppendInt(resp.AppendBulkString(dst, "replication-offset"), int64(cmp.Or(m.Match, st.Applied)))
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "health"), health)
	}
	return dst
}

// nodeLine returns a line of CLUSTER NODES.
func nodeLine(st *replica.Status, list []shardMember, m *shardMember) string {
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
	return fmt.Sprintf("%s %s:%s@%s %s %s 0 0 %d connected%s", m.name, m.host, m.port, bus, flags, master, st.Term, slots)
}

func clusterNodes(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.settled()
	list := shard(&st)
	var text strings.Builder
	for i := range list {
		text.WriteString(nodeLine(&st, list, &list[i]) + "\n")
	}
	return resp.AppendVerbatim(dst, "txt", text.String(), c.proto)
}

func indexOfNode(list []shardMember, name []byte) int {
	return slices.IndexFunc(list, func(m shardMember) bool { return m.name == string(name) })
}

func clusterFailureReports(c *conn, args [][]byte, dst []byte) []byte {
	st := c.server.node.Status()
	if indexOfNode(shard(&st), args[2]) < 0 {
		return resp.AppendError(dst, resp.UnknownNode(args[2]))
	}
	return resp.AppendInt(dst, 0)
}

func clusterReplicas(c *conn, args [][]byte, dst []byte) []byte {
	st := c.server.settled()
	list := shard(&st)
	at := indexOfNode(list, args[2])
	switch {
	case at < 0:
		return resp.AppendError(dst, resp.UnknownNode(args[2]))
	case !list[at].isMaster:
		return resp.AppendError(dst, resp.ErrNotMaster)
	}
	dst = resp.AppendArray(dst, len(list)-1)
	for i := 1; i < len(list); i++ {
		dst = resp.AppendBulkString(dst, nodeLine(&st, list, &list[i]))
	}
	return dst
}

func clusterInfo(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.node.Status()
	state := "ok"
	if !st.Ready {
		state = "fail"
	}
	text := fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%[2]d\r\ncluster_slots_ok:%[2]d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%[3]d\r\ncluster_size:1\r\n"+
		"cluster_current_epoch:%[4]d\r\ncluster_my_epoch:%[4]d\r\n", state, keyspace.SlotCount, len(shard(&st)), st.Term)
	return resp.AppendVerbatim(dst, "txt", text, c.proto)
}

func clusterKeySlot(_ *conn, args [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, int64(keyspace.Slot(args[2])))
}

func clusterMyShardID(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendBulkString(dst, nodeName(c.server.node.Recent(), "")) // "" belongs to no member
}

func clusterLinks(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.node.Status()
	links := slices.DeleteFunc(slices.Clone(st.Links), func(l peer.PeerState) bool { return !l.Up })
	dst = resp.AppendArray(dst, len(links))
	for _, l := range links {
		dst = resp.AppendMap(dst, 5, c.proto)
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "direction"), "to")
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "node"), nodeName(&st, l.ID))
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, "events"), "w")
		dst = resp.AppendInt(resp.AppendBulkString(dst, "send-buffer-allocated"), int64(l.QueueBytes))
		dst = resp.AppendInt(resp.AppendBulkString(dst, "send-buffer-used"), int64(l.QueueBytes))
	}
	return dst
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
