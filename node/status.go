package node

import (
	"fmt"
	"net"

	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// aloneWarning is for a node that is the only member although --cluster lists several. The node still
// starts, because a restored or recovered node has such settings until the others have joined.
const aloneWarning = "--cluster adds no members to existing data: this node is the only member, so there is only one copy. " +
	"Add the others with --join, or start a new cluster with an empty data directory"

// greet describes this node and what to try next.
func (p *process) greet(created bool) {
	c, w := p.config, p.Greeting
	s := p.node.Recent()
	host, port, _ := net.SplitHostPort(config.Reachable(p.clients.Addr().String()))
	how := fmt.Sprintf("recovered up to index %d", s.LastIndex)
	if created {
		how = "new"
	}
	fmt.Fprintf(w, "redoubt %s, node %s, cluster %s\n", p.Version, s.ID, s.ClusterID)
	fmt.Fprintf(w, "  data       %s (%s)\n", c.DataDir, how)
	try, diskWarning := "set a 1", c.DiskWarning(p.Disk)
	if diskWarning != "" {
		try = "get a"
	}
	if c.TLS == tlsconf.Yes {
		try = "--tls … " + try
	}
	fmt.Fprintf(w, "  clients    %s   try: redis-cli -h %s -p %s %s\n", p.clients.Addr(), host, port, try)
	if p.cluster != nil {
		fmt.Fprintf(w, "  discovery  clients of Redis Cluster connect to %s\n", c.ClusterAnnounce)
	}
	if p.http != nil {
		scheme := "http"
		if c.TLSHTTP == tlsconf.Yes {
			scheme = "https"
		}
		fmt.Fprintf(w, "  console    %s://%s/   metrics: /metrics   health: /readyz\n", scheme, config.Reachable(p.http.Addr().String()))
	}
	switch n := s.Config.Count(raft.Voter); {
	case n == 0:
		fmt.Fprintf(w, "  joining    this node was added to a cluster; it becomes a voter when it has caught up\n")
	case n > 1:
		fmt.Fprintf(w, "  cluster    %d members; a write is confirmed when it is on %d disks\n", len(s.Config.Members), n/2+1)
	default:
		fmt.Fprintf(w, "  single     a write is confirmed when it is on disk; add other nodes with --join, see redoubt help serve\n")
	}
	if len(s.Config.Members) == 1 && len(c.Listed.Members) > 1 {
		p.Log.Warn(aloneWarning, "event", "config")
		fmt.Fprintf(w, "  WARNING    %s\n", aloneWarning)
	}
	if c.IsOpenToAll() {
		fmt.Fprintf(w, "  WARNING    %s\n", config.OpenToAllWarning)
		fmt.Fprintf(w, "             (ports of a container are only reachable if they are published, for example with docker run -p)\n")
	}
	if diskWarning != "" {
		fmt.Fprintf(w, "  WARNING    %s\n", diskWarning)
	}
	if !c.Fsync {
		fmt.Fprintf(w, "  WARNING    --fsync no: a power failure may lose confirmed writes\n")
	}
}

// figures returns the state of the process for one scrape.
func (p *process) figures() (*stats.Figures, stats.Process) {
	own := stats.Process{
		Revision: p.Revision, LogLinesDropped: uint64(p.LinesDropped()), Certificate: p.config.Certificates.State(),
		Tick: p.config.Tick(), MinFreeBytes: int64(p.config.MinFreeBytes),
	}
	if p.changes != nil {
		own.Changes = new(p.changes.Stats())
	}
	return p.server.Figures(), own
}
