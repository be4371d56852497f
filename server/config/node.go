package config

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"redoubt/raft"
	"redoubt/resp"
)

// HeartbeatTicks is the number of ticks of the core per heartbeat. With three, election timeouts
// can have enough different values.
const HeartbeatTicks = 3

// Tick is the time between two ticks of the core.
func (s *Settings) Tick() time.Duration { return s.Heartbeat / HeartbeatTicks }

// ElectionTicks is the election timeout in ticks, rounded up.
func (s *Settings) ElectionTicks() int {
	return int((s.ElectionTimeout + s.Tick() - 1) / s.Tick())
}

// JoinAddrs returns the addresses of --join.
func (s *Settings) JoinAddrs() (list []string) {
	if s.Join != "" {
		for _, addr := range strings.Split(s.Join, ",") {
			list = append(list, strings.TrimSpace(addr))
		}
	}
	return list
}

// Seeds returns the addresses of nodes that can add this one to the cluster: those of --join, and
// those of the other members if --cluster lists this node.
func (s *Settings) Seeds() []string {
	list := s.JoinAddrs()
	for _, m := range s.Bootstrap.Members {
		if string(m.ID) != s.ID {
			list = append(list, m.Addr)
		}
	}
	return list
}

// Joins reports whether a node with an empty data directory must join a running cluster.
func (s *Settings) Joins() bool { return len(s.Bootstrap.Members) == 0 }

// NameAfterLosses returns the name of a node that has lost its data this many times: n2, n2.2, n2.3.
func NameAfterLosses(id string, losses int) raft.NodeID {
	if losses == 0 {
		return raft.NodeID(id)
	}
	return raft.NodeID(id + "." + strconv.Itoa(losses+1))
}

// IsNameOf reports whether a node that was started with --id id may have this name.
func IsNameOf(name raft.NodeID, id string) bool {
	number, ok := strings.CutPrefix(string(name), id+".")
	n, err := strconv.Atoi(number)
	return string(name) == id || ok && err == nil && name == NameAfterLosses(id, n-1)
}

// ClusterSecrets returns the secrets that this node shares with others. An empty one is included,
// because a cluster without a secret gets its first one in the same way.
func (s *Settings) ClusterSecrets() []string {
	if s.ClusterSecretSecond == "" {
		return []string{s.ClusterSecret}
	}
	return []string{s.ClusterSecret, s.ClusterSecretSecond}
}

// Credentials returns the passwords with which this node logs in to others. All nodes have the same.
func (s *Settings) Credentials() []resp.Credential {
	return []resp.Credential{
		{User: s.MasterUser, Password: s.MasterAuth, TLS: s.ClientDialer()},
		{Password: s.RequirePass},
		{Password: s.RequirePassSecond},
	}
}

// NodePasswords returns the passwords with which nodes prove themselves if they have no cluster secret.
func (s *Settings) NodePasswords() []string {
	first := cmp.Or(s.RequirePass, s.MasterAuth)
	if s.RequirePassSecond == "" {
		return []string{first}
	}
	return []string{first, s.RequirePassSecond}
}
