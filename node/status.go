package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// aloneWarning is for a node that is the only member although --cluster lists several. The node still
// starts, because a restored or recovered node has such settings until the others have joined.
const aloneWarning = "--cluster adds no members to existing data: " +
	"this node is the only member, so there is only one copy. " +
	"Add the others with --join, or start a new cluster with an empty data directory"

// greet describes this node and what to try next.
func (n *Node) greet(origin string) {
	c, w := n.config, n.program.Greeting
	s := n.handle.Recent()
	where := "-s " + n.Addr()
	if host, port, err := net.SplitHostPort(n.Addr()); err == nil {
		where = "-h " + host + " -p " + port
	}
	how := cmp.Or(origin, fmt.Sprintf("recovered up to index %d", s.LastIndex))
	fmt.Fprintf(w, "redoubt %s, node %s, cluster %s\n", Version, s.ID, s.ClusterID)
	fmt.Fprintf(w, "  data       %s (%s)\n", c.DataDir, how)
	try, diskWarning := "set a 1", c.DiskWarning(n.program.Disk)
	if diskWarning != "" {
		try = "get a"
	}
	if c.TLS == tlsconf.Yes {
		try = "--tls … " + try
	}
	client := "redoubt cli"
	if c.AsRedis {
		client = "redis-cli"
	}
	fmt.Fprintf(w, "  clients    %s   try: %s %s %s\n", n.clients[0].Addr(), client, where, try)
	if n.cluster != nil {
		fmt.Fprintf(w, "  discovery  clients of Redis Cluster connect to %s\n", c.ClusterAnnounce)
	}
	if n.http != nil {
		scheme := "http"
		if c.TLSHTTP == tlsconf.Yes {
			scheme = "https"
		}
		fmt.Fprintf(w, "  console    %s://%s/   metrics: /metrics   health: /readyz\n", scheme, n.HTTPAddr())
	}
	switch voters := s.Config.Count(raft.Voter); {
	case voters == 0:
		fmt.Fprintf(w, "  joining    this node was added to a cluster; it becomes a voter when it has caught up\n")
	case c.HasNoPeers:
		fmt.Fprintf(w, "  single     a write is confirmed when it is on disk\n")
	case voters > 1:
		fmt.Fprintf(w, "  cluster    %d members; a write is confirmed when it is on %d disks\n",
			len(s.Config.Members), voters/2+1)
	default:
		fmt.Fprintf(w, "  single     a write is confirmed when it is on disk; "+
			"add other nodes with --join, see redoubt help serve\n")
	}
	if len(s.Config.Members) == 1 && len(c.Listed.Members) > 1 {
		n.program.Log.Warn(aloneWarning, "event", "config")
		fmt.Fprintf(w, "  WARNING    %s\n", aloneWarning)
	}
	if origin != "" && c.IsOpenToAll() { // stored users may have a password, see checkUsers
		fmt.Fprintf(w, "  WARNING    %s\n", config.OpenToAllWarning)
		fmt.Fprintf(w, "             (ports of a container are only reachable if they are published, "+
			"for example with docker run -p)\n")
	}
	if diskWarning != "" {
		fmt.Fprintf(w, "  WARNING    %s\n", diskWarning)
	}
	if !c.Fsync {
		fmt.Fprintf(w, "  WARNING    --fsync no: a power failure may lose confirmed writes\n")
	}
}

// figures returns the state of the process for one scrape.
func (n *Node) figures() (*stats.Figures, stats.Process) {
	own := stats.Process{
		Revision: n.program.Revision, LogLinesDropped: uint64(n.program.LinesDropped()),
		Certificate: n.config.Certificates.State(),
		Tick:        n.config.Tick(), MinFreeBytes: int64(n.config.MinFreeBytes),
	}
	if feed := n.handle.Changes(); feed != nil {
		own.Changes = new(feed.Stats())
	}
	return n.server.Figures(), own
}

// showLimits shows a problem while clients hit a limit again and again. It returns when ctx ends.
func (n *Node) showLimits(ctx context.Context) {
	const name = "limit_reached"
	for await.Time(ctx, time.Second) == nil {
		if settings := n.server.Stats().RepeatedLimits(time.Now()); len(settings) > 0 {
			text := "commands are refused again and again because of " + strings.Join(settings, " and ") +
				": raise the limit, or send smaller commands"
			n.replica.Raise(machine.Problem{Name: name, Text: text})
		} else if n.replica.Recent().Problems.Has(name) {
			n.replica.Resolve(name)
		}
	}
}
