package stats

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"redoubt/raft"
	"redoubt/replica"
)

// replidBytes is the length of master_replid.
const replidBytes = 40

// SaysMaster reports whether INFO and HELLO call this node a master. Clients send writes only to a
// master, and on the main port every node takes them. ROLE names only the leader, because Sentinel
// clients check with it whether they have found the leader.
func SaysMaster(s *replica.Status, forCluster bool) bool { return !forCluster || s.Role == raft.Leader }

// infoReplication uses Redis's terms. Offsets are log indexes. It lists no replica that calls itself a master, because
// clients that follow the list would find several masters.
func infoReplication(p *page) {
	s := &p.Node
	addrOf := func(id raft.NodeID) string { return cmp.Or(s.ClusterAddrs[id], s.Config.Addr(id)) }
	if SaysMaster(s, p.forCluster) {
		var followers []follower
		if p.forCluster {
			followers = attached(s, addrOf)
		}
		p.field("role", "master")
		p.field("connected_slaves", len(followers))
		for i, f := range followers {
			p.field(fmt.Sprintf("slave%d", i), fmt.Sprintf("ip=%s,port=%d,state=%s,offset=%d,lag=0",
				f.host, f.port, f.state, f.match))
		}
	} else {
		host, port := HostPort(addrOf(s.Leader))
		link := "up"
		if s.Leader == "" {
			link = "down"
		}
		p.field("role", "slave")
		p.field("master_host", host)
		p.field("master_port", port)
		p.field("master_link_status", link)
		p.field("master_sync_in_progress", Flag(s.Leader != "" && !s.Ready))
		p.field("slave_read_repl_offset", s.LastIndex)
		p.field("slave_repl_offset", s.Applied)
		p.field("slave_priority", 100)
		p.field("slave_read_only", 0) // this node forwards writes
		p.field("connected_slaves", 0)
	}
	p.field("master_failover_state", failoverState(s.Transferee))
	p.field("master_replid", fmt.Sprintf("%-*.*s", replidBytes, replidBytes, s.ClusterID+"00000000"))
	p.field("master_replid2", strings.Repeat("0", replidBytes)) // the ID never changes
	p.field("master_repl_offset", s.Commit)
	p.field("second_repl_offset", -1)
}

func failoverState(to raft.NodeID) string {
	if to != "" {
		return "waiting-for-sync"
	}
	return "no-failover"
}

func infoRaft(p *page) {
	s := &p.Node
	p.field("raft_node_id", s.ID)
	p.field("raft_cluster_id", s.ClusterID)
	p.field("raft_history_id", s.History)
	p.field("raft_role", RaftRole(s))
	p.field("raft_leader_id", s.Leader)
	p.field("raft_leader_addr", s.Config.Addr(s.Leader))
	p.field("raft_term", s.Term)
	p.field("raft_commit_index", s.Commit)
	p.field("raft_applied_index", s.StateHashIndex)
	p.field("raft_last_index", s.LastIndex)
	p.field("raft_snapshot_index", s.SnapshotIndex)
	p.field("raft_state_hash", fmt.Sprintf("%016x", s.StateHash))
	p.field("raft_command_level", s.Level)
	p.field("raft_delay_ms", s.Timeouts.Delay.Milliseconds())
	p.field("raft_majority_is_far", Flag(s.IsFar))
	p.field("raft_election_timeout_ms", s.Timeouts.Election.Milliseconds())
	p.field("raft_command_timeout_ms", s.Timeouts.Command.Milliseconds())
	p.field("raft_clock_offset_ms", s.ClockOffsetMs)
	p.field("raft_log_time_ahead_ms", s.LogAheadMs)
	p.field("raft_voters", s.Config.Count(raft.Voter))
	for i, m := range s.Config.Members {
		p.field(fmt.Sprintf("raft_member%d", i), fmt.Sprintf("id=%s,role=%s,addr=%s", m.ID, m.Role, m.Addr))
	}
	p.field("raft_problems", len(s.Problems))
	// Clients split INFO at these characters.
	plain := strings.NewReplacer("\r", " ", "\n", " ", ",", ";", "=", " ")
	for i, problem := range s.Problems {
		p.field(fmt.Sprintf("raft_problem%d", i), fmt.Sprintf("name=%s,text=%s",
			problem.Name, plain.Replace(problem.Text)))
	}
}

// RaftRole returns the role as INFO and the status page show it.
func RaftRole(s *replica.Status) string {
	switch {
	case s.Learner:
		return "learner"
	case s.Role == raft.PreCandidate:
		return "candidate"
	}
	return s.Role.String()
}

// Role is ROLE. Offsets are log indexes.
func Role(s *replica.Status) []any {
	if s.Role == raft.Leader {
		var followers [][]string
		for _, f := range attached(s, s.Config.Addr) {
			followers = append(followers, []string{f.host, strconv.Itoa(f.port), strconv.FormatUint(f.match, 10)})
		}
		return []any{"master", s.Commit, followers}
	}
	host, port := HostPort(s.Config.Addr(s.Leader))
	link := "connected"
	switch {
	case s.Leader == "":
		link = "connect"
	case !s.Ready:
		link = "sync"
	}
	return []any{"slave", host, port, link, s.Applied}
}

// follower describes another member, as the leader sees it.
type follower struct {
	host  string
	port  int
	match uint64
	state string // as in INFO
}

// attached returns the other members that are active. Only the leader knows them.
func attached(s *replica.Status, addrOf func(raft.NodeID) string) (list []follower) {
	for _, p := range s.Peers {
		if !p.Active {
			continue
		}
		f := follower{match: p.Match, state: "online"}
		if p.State == "snapshot" {
			f.state = "send_bulk"
		} else if slices.Contains(s.Unready, p.ID) {
			f.state = "wait_bgsave" // Redis has no other word for a replica that is not online
		}
		f.host, f.port = HostPort(addrOf(p.ID))
		list = append(list, f)
	}
	return list
}

// HostPort splits the address of a member. The port is 0 if the address is unknown.
func HostPort(addr string) (host string, port int) {
	host, text := SplitAddr(addr)
	port, _ = strconv.Atoi(text)
	return host, port
}

// SplitAddr is like HostPort for replies that have the port as a text.
func SplitAddr(addr string) (host, port string) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr, ""
	}
	return host, port
}
