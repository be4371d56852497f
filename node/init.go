package node

import (
	"context"
	"fmt"
	"net"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server"
	"redoubt/server/config"
)

// With --init-addr, nodes without data start a new cluster only while `redoubt init` runs. They call it, and it
// proves the cluster secret. It cannot call them: they have no users yet that it could log in as.

// askInit returns nil if this node may start a new cluster.
func (j *joiner) askInit() error {
	c := j.config
	if c.InitAddr == "" {
		return nil
	}
	if err := peer.Prove(j.peerConfig(clusterID(c)), c.InitAddr); err != nil {
		return fmt.Errorf("no member has data. Restore a backup, or run redoubt init for a new, empty cluster (%s: %w)",
			c.InitAddr, monitor.Explain(err))
	}
	return nil
}

// Init answers the nodes at the port of c.InitAddr, until a member of their cluster is ready. c has the settings of
// one of them. Init returns at once if the cluster runs already.
func Init(ctx context.Context, c *config.Settings) error {
	if hasReadyMember(c) {
		return nil
	}
	addr := c.InitAddr
	if !config.IsLoopback(addr) { // the host may be that of a load balancer
		_, number, _ := net.SplitHostPort(addr)
		addr = ":" + number
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("--init-addr: %w", err)
	}
	if c.TLSReplication != tlsconf.No {
		l = c.Certificates.Listen(l, c.Protocols(), tlsconf.Yes, c.TLSReplication == tlsconf.Optional)
	}
	stop := peer.AnswerProve(peer.Config{
		Self: peer.Identity{NodeID: "init", Version: Version}, Listener: l,
		Secrets: c.ClusterSecrets(), Passwords: c.NodePasswords, Throttle: server.NewPeerThrottle(),
	})
	defer stop()
	for !hasReadyMember(c) {
		if err := await.Time(ctx, joinRetryInterval); err != nil {
			return fmt.Errorf("no member is ready yet: %w", err)
		}
	}
	return nil
}

func hasReadyMember(c *config.Settings) bool {
	for _, m := range c.Bootstrap.Members {
		link, err := resp.DialTLS(c.ClientDialer(), m.Addr, c.CommandTimeout)
		if err != nil {
			continue
		}
		_, err = link.Call("REDOUBT", "READY")
		_ = link.Close()
		if err == nil {
			return true
		}
	}
	return false
}
