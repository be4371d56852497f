package server

import (
	"context"
	"net"
	"time"

	"redoubt/raft"
	"redoubt/resp"
)

// Redis's commands for a change of the leader.

func failoverHandlers() []row {
	return []row{
		{name: "failover", handle: failover, barrier: true},
		{name: "replicaof", handle: replicaOf},
		{name: "slaveof", handle: replicaOf},
	}
}

// handOver asks the leader, wherever it is, to transfer its leadership to a voter, or to any if to
// is empty. It replies when this is done.
func (c *conn) handOver(dst []byte, to raft.NodeID) []byte {
	return appendOutcome(dst, c.server.node.TransferTo(context.Background(), to))
}

// failover is FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds].
func failover(c *conn, args [][]byte, dst []byte) []byte {
	to, ctx := raft.NodeID(""), context.Background()
	for i := 1; i < len(args); {
		more := len(args) - 1 - i
		switch {
		case isWord(args[i], "abort") && len(args) == 2:
			return resp.AppendError(dst, resp.ErrNoFailover) // a running FAILOVER would still block this connection
		case isWord(args[i], "timeout") && more >= 1:
			ms, ok := resp.ParseInt(args[i+1])
			switch {
			case !ok:
				return resp.AppendError(dst, resp.ErrNotInteger)
			case ms <= 0:
				return resp.AppendError(dst, resp.ErrFailoverTimeout)
			}
			limited, cancel := context.WithTimeout(ctx, time.Duration(min(ms, maxFailoverMs))*time.Millisecond)
			defer cancel()
			ctx = limited
			i += 2
		case isWord(args[i], "to") && more >= 2:
			to = c.follower(net.JoinHostPort(string(args[i+1]), string(args[i+2])))
			if to == "" {
				return resp.AppendError(dst, resp.ErrFailoverTarget)
			}
			i += 3
			if i < len(args) && isWord(args[i], "force") {
				i++
			}
		default:
			return resp.AppendError(dst, resp.ErrSyntax)
		}
	}
	return appendOutcome(dst, c.server.node.TransferTo(ctx, to))
}

// maxFailoverMs is longer than any transfer takes.
const maxFailoverMs = 3_600_000

// follower returns the follower with this address for clients, or "".
func (c *conn) follower(addr string) raft.NodeID {
	st := c.server.node.Recent()
	for _, m := range st.Config.Members {
		if m.ID != st.Leader && (m.Addr == addr || st.ClusterAddrs[m.ID] == addr) {
			return m.ID
		}
	}
	return ""
}

// replicaOf is REPLICAOF and SLAVEOF. Only NO ONE is allowed, and has no effect.
func replicaOf(_ *conn, args [][]byte, dst []byte) []byte {
	if isWord(args[1], "no") && isWord(args[2], "one") {
		return resp.AppendOK(dst)
	}
	if port, ok := resp.ParseInt(args[2]); !ok || port < 0 || port > 65535 {
		return resp.AppendError(dst, resp.ErrMasterPort)
	}
	return resp.AppendError(dst, "ERR redoubt follows no other server: nodes join a cluster with --join, see redoubt help serve")
}
