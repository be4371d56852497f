package server

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/server/stats"
	"redoubt/server/status"
)

// Every node answers like a Sentinel that watches this cluster. The leader is the master, and the
// other members are its replicas. Each member is also a Sentinel.

func sentinelHandlers() []row {
	return []row{
		{name: "sentinel|ckquorum", handle: ofMaster(ofSettled(sentinelQuorum)), barrier: true, local: true},
		{name: "sentinel|failover", handle: ofMaster(sentinelFailover), barrier: true},
		{name: "sentinel|get-master-addr-by-name", handle: sentinelMasterAddr, barrier: true, local: true},
		{name: "sentinel|master", handle: ofMaster(ofSettled(sentinelMaster)), barrier: true, local: true},
		{name: "sentinel|masters", handle: replying(sentinelMasters), barrier: true, local: true},
		{name: "sentinel|myid", handle: myID, local: true},
		{name: "sentinel|replicas", handle: ofMaster(ofSettled(sentinelReplicas)), barrier: true, local: true},
		{name: "sentinel|sentinels", handle: ofMaster(ofStatus(sentinelSentinels)), barrier: true, local: true},
		{name: "sentinel|slaves", handle: ofMaster(ofSettled(sentinelReplicas)), barrier: true, local: true},
	}
}

// ofMaster is for commands whose last argument is the name of the cluster.
func ofMaster(handle handler) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		if !c.isMasterName(args[2]) {
			return resp.AppendError(dst, resp.ErrNoSuchMaster)
		}
		return handle(c, args, dst)
	}
}

func (c *conn) isMasterName(name []byte) bool {
	return slices.Contains(c.server.settings.load().SentinelNames, string(name))
}

// myID is SENTINEL MYID and CLUSTER MYID.
func myID(c *conn, _ [][]byte, dst []byte) []byte {
	st := c.server.node.Recent()
	return resp.AppendBulkString(dst, nodeName(st, st.ID))
}

func sentinelMasterAddr(c *conn, args [][]byte, dst []byte) []byte {
	if !c.isMasterName(args[2]) {
		return resp.AppendNullArray(dst, c.proto)
	}
	st := c.settled()
	if st.Leader == "" {
		return resp.AppendNullArray(dst, c.proto)
	}
	host, port := stats.SplitAddr(st.Config.Addr(st.Leader))
	return c.appendReport(dst, []string{host, port})
}

func sentinelMasters(c *conn, _ [][]byte) any {
	st := c.settled()
	var list []resp.Map
	for _, name := range c.server.settings.load().SentinelNames {
		list = append(list, masterFields(&st, name))
	}
	return list
}

func sentinelMaster(st *replica.Status, args [][]byte) any { return masterFields(st, string(args[2])) }

// masterFields describes the leader. Without a leader it describes this node as a master that is
// down, because clients ignore the address of such a master.
func masterFields(st *replica.Status, name string) resp.Map {
	id, flags := st.Leader, "master"
	if id == "" {
		id, flags = st.ID, "s_down,o_down,master"
	} else if slices.Contains(st.Unready, id) {
		flags = "s_down,master"
	}
	others := strconv.Itoa(max(len(st.Config.Members)-1, 0))
	return append(instanceFields(st, id, name, flags),
		"role-reported", "master", "role-reported-time", "0", "config-epoch", strconv.FormatUint(st.Term, 10),
		"num-slaves", others, "num-other-sentinels", others, "quorum", strconv.Itoa(st.Config.Count(raft.Voter)/2+1),
		"failover-timeout", "0", "parallel-syncs", "1")
}

// instanceFields returns the fields that all instances have. The times that a Sentinel measures are
// always 0, because the nodes detect failures themselves.
func instanceFields(st *replica.Status, id raft.NodeID, name, flags string) resp.Map {
	host, port := stats.SplitAddr(st.Config.Addr(id))
	return resp.Map{"name", name, "ip", host, "port", port, "runid", nodeName(st, id), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0", "last-ok-ping-reply", "0",
		"last-ping-reply", "0", "down-after-milliseconds", "0", "info-refresh", "0"}
}

func sentinelReplicas(st *replica.Status, _ [][]byte) any {
	masterHost, masterPort := stats.SplitAddr(st.Config.Addr(st.Leader))
	replicas := slices.DeleteFunc(members(st), func(m status.Member) bool { return m.ID == st.Leader })
	var list []resp.Map
	for _, m := range replicas {
		flags, link := "slave", "ok"
		if !m.Up {
			flags, link = "s_down,slave,disconnected", "err"
		} else if m.NotReady {
			flags, link = "s_down,slave", "err"
		}
		list = append(list, append(instanceFields(st, m.ID, m.Addr, flags),
			"role-reported", "slave", "role-reported-time", "0",
			"master-link-down-time", "0", "master-link-status", link,
			"master-host", masterHost, "master-port", masterPort, "slave-priority", "100",
			"slave-repl-offset", strconv.FormatUint(m.Match, 10), "replica-announced", "1"))
	}
	return list
}

func sentinelSentinels(st *replica.Status, _ [][]byte) any {
	others := slices.DeleteFunc(members(st), func(m status.Member) bool { return m.ID == st.ID })
	var list []resp.Map
	for _, m := range others {
		flags := "sentinel"
		if !m.Up {
			flags = "s_down,sentinel,disconnected"
		} else if m.NotReady {
			flags = "s_down,sentinel"
		}
		list = append(list, append(instanceFields(st, m.ID, nodeName(st, m.ID), flags),
			"last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0"))
	}
	return list
}

func sentinelQuorum(st *replica.Status, _ [][]byte) any {
	up := 0
	for _, m := range members(st) {
		if m.Up {
			up++
		}
	}
	if st.Leader == "" {
		return resp.ErrorReply(fmt.Sprintf("NOQUORUM %d usable Sentinels. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", up))
	}
	return resp.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", up))
}

func sentinelFailover(c *conn, _ [][]byte, dst []byte) []byte { return c.handOver(dst, "") }

// NewLeader sends subscribers the address of a new leader, as a Sentinel does. Each node does this by
// itself and without the log, because clients need it while the cluster has no leader. It does not
// block.
func (s *Server) NewLeader(st *replica.Status) { go s.publishLeader(st) }

// formerLeader is the newest leader that was sent to subscribers.
type formerLeader struct {
	sync.Mutex
	term uint64
	addr string
}

func (s *Server) publishLeader(st *replica.Status) {
	s.led.Lock()
	defer s.led.Unlock()
	former, now := s.led.addr, st.Config.Addr(st.Leader)
	if st.Term < s.led.term || now == "" {
		return // subscribers already have a newer leader
	}
	s.led.term, s.led.addr = st.Term, now
	if former == "" || former == now {
		return
	}
	for _, name := range s.settings.load().SentinelNames {
		oldHost, oldPort := stats.SplitAddr(former)
		host, port := stats.SplitAddr(now)
		s.publishAsSentinel("+switch-master", fmt.Sprintf("%s %s %s %s %s", name, oldHost, oldPort, host, port))
		for _, m := range st.Config.Members {
			if m.ID != st.Leader {
				h, p := stats.SplitAddr(m.Addr)
				s.publishAsSentinel("+slave", fmt.Sprintf("slave %s %s %s @ %s %s %s",
					net.JoinHostPort(h, p), h, p, name, host, port))
			}
		}
	}
}

func (s *Server) publishAsSentinel(channel, text string) {
	s.Published(&fsm.Message{Channel: []byte(channel), Text: []byte(text)})
}
