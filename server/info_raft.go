package server

import (
	"fmt"
	"strings"

	"redoubt/raft"
)

// replidBytes is the length of master_replid.
const replidBytes = 40

// saysMaster reports whether INFO and HELLO call this node a master. Clients send writes only to a
// master, and on the main port every node takes them. ROLE names only the leader, because Sentinel
// clients check with it whether they have found the leader.
func saysMaster(s *raft.Status, forCluster bool) bool { return !forCluster || isLeader(s) }

// infoReplication uses Redis's terms. Only the leader has replicas. Offsets are log indexes.
func infoReplication(_ *Server, p *page) {
	s := &p.status
	if saysMaster(&s.Status, p.forCluster) {
		followers := attached(s)
		p.field("role", "master")
		p.field("connected_slaves", len(followers))
		for i, f := range followers {
			p.field(fmt.Sprintf("slave%d", i), fmt.Sprintf("ip=%s,port=%s,state=%s,offset=%d,lag=0", f.host, f.port, f.state, f.match))
		}
	} else {
		host, port := leaderAddr(s)
		link, syncing := "up", 0
		if s.Leader == "" {
			link = "down"
		} else if !s.Ready {
			syncing = 1
		}
		p.field("role", "slave")
		p.field("master_host", host)
		p.field("master_port", port)
		p.field("master_link_status", link)
		p.field("master_sync_in_progress", syncing)
		p.field("slave_read_repl_offset", s.LastIndex)
		p.field("slave_repl_offset", s.Applied)
		p.field("slave_priority", 100)
		p.field("slave_read_only", 0) // this node forwards writes
		p.field("connected_slaves", 0)
	}
	p.field("master_failover_state", failoverState(s.Transferee))
	p.field("master_replid", fmt.Sprintf("%-*.*s", replidBytes, replidBytes, s.ClusterID+"00000000"))
	p.field("master_repl_offset", s.Commit)
}

func failoverState(to raft.NodeID) string {
	if to != "" {
		return "waiting-for-sync"
	}
	return "no-failover"
}

func infoRaft(_ *Server, p *page) {
	s := &p.status
	p.field("raft_node_id", s.ID)
	p.field("raft_cluster_id", s.ClusterID)
	p.field("raft_history_id", s.History)
	p.field("raft_role", raftRole(&s.Status))
	p.field("raft_leader_id", s.Leader)
	p.field("raft_leader_addr", memberAddr(s, s.Leader))
	p.field("raft_term", s.Term)
	p.field("raft_commit_index", s.Commit)
	p.field("raft_applied_index", s.StateHashIndex)
	p.field("raft_last_index", s.LastIndex)
	p.field("raft_snapshot_index", s.SnapshotIndex)
	p.field("raft_state_hash", fmt.Sprintf("%016x", s.StateHash))
	p.field("raft_command_level", s.Level)
	p.field("raft_delay_ms", s.Timeouts.Delay.Milliseconds())
	p.field("raft_election_timeout_ms", s.Timeouts.Election.Milliseconds())
	p.field("raft_command_timeout_ms", s.Timeouts.Command.Milliseconds())
	p.field("raft_clock_offset_ms", s.ClockOffset.Milliseconds())
	p.field("raft_log_time_ahead_ms", s.LogAhead.Milliseconds())
	voters := 0
	for _, m := range s.Config.Members {
		if m.Role == raft.Voter {
			voters++
		}
	}
	p.field("raft_voters", voters)
	for i, m := range s.Config.Members {
		p.field(fmt.Sprintf("raft_member%d", i), fmt.Sprintf("id=%s,role=%s,addr=%s", m.ID, m.Role, m.Addr))
	}
	p.field("raft_problems", len(s.Problems))
	// Clients split INFO at these characters.
	plain := strings.NewReplacer("\r", " ", "\n", " ", ",", ";", "=", " ")
	for i, problem := range s.Problems {
		p.field(fmt.Sprintf("raft_problem%d", i), fmt.Sprintf("name=%s,text=%s", problem.Name, plain.Replace(problem.Text)))
	}
}

func raftRole(s *raft.Status) string {
	switch {
	case s.Learner:
		return "learner"
	case s.Role == raft.PreCandidate:
		return "candidate"
	}
	return s.Role.String()
}
