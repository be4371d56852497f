package node

import (
	"fmt"
	"net"
	"runtime"
	"time"

	"redoubt/config"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/secure"
)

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
	if c.TLS == secure.Yes {
		try = "--tls … " + try
	}
	fmt.Fprintf(w, "  clients    %s   try: redis-cli -h %s -p %s %s\n", p.clients.Addr(), host, port, try)
	if p.cluster != nil {
		fmt.Fprintf(w, "  discovery  clients of Redis Cluster connect to %s\n", c.ClusterAnnounce)
	}
	if p.http != nil {
		scheme := "http"
		if c.TLSHTTP == secure.Yes {
			scheme = "https"
		}
		fmt.Fprintf(w, "  console    %s://%s/   metrics: /metrics   health: /readyz\n", scheme, config.Reachable(p.http.Addr().String()))
	}
	switch n := config.Voters(s.Config); {
	case n == 0:
		fmt.Fprintf(w, "  joining    this node was added to a cluster; it becomes a voter when it has caught up\n")
	case n > 1:
		fmt.Fprintf(w, "  cluster    %d members; a write is acknowledged when it is on %d disks\n", len(s.Config.Members), n/2+1)
	default:
		fmt.Fprintf(w, "  single     a write is acknowledged when it is on disk; add other nodes with --join, see redoubt help serve\n")
	}
	if c.IsOpenToAll() {
		fmt.Fprintf(w, "  WARNING    %s\n", config.OpenToAllWarning)
		fmt.Fprintf(w, "             (ports of a container are only reachable if they are published, for example with docker run -p)\n")
	}
	if diskWarning != "" {
		fmt.Fprintf(w, "  WARNING    %s\n", diskWarning)
	}
	if !c.Fsync {
		fmt.Fprintf(w, "  WARNING    --fsync no: a power failure may lose acknowledged writes\n")
	}
}

// gauges returns the state of the process for one scrape.
func (p *process) gauges() metrics.Gauges {
	s := p.node.Status()
	clients := p.server.Stats()
	g := metrics.Gauges{
		Version: p.Version, Revision: p.Revision, GoVersion: runtime.Version(),
		ConnectedClients: clients.Connected, BlockedClients: clients.Blocked, MaxClients: clients.MaxClients,
		ClientMemoryBytes: clients.ClientMemoryBytes, ClientMemoryMaxBytes: clients.MaxClientMemoryBytes, EvictedClients: clients.EvictedClients,
		PubsubChannels: clients.PubsubChannels, PubsubPatterns: clients.PubsubPatterns, PubsubShardChannels: clients.PubsubShardChannels,
		MemoryUsedBytes: uint64(s.Store.MemoryBytes), MemoryMaxBytes: uint64(s.Store.Settings.MaxMemoryBytes()),
		KeyspaceHits: s.Store.KeyspaceHits, KeyspaceMisses: s.Store.KeyspaceMisses, ExpiredKeys: s.Store.ExpiredKeys, EvictedKeys: s.Store.EvictedKeys,
		ImportMode: s.Store.Import.IsOn,
		Role:       s.Role.String(), HasLeader: s.Leader != "", Term: s.Term,
		ElectionsWon: s.Elections.Won, ElectionsLost: s.Elections.Lost, PreVotesLost: s.Elections.PreVoteLost,
		FirstIndex: s.FirstIndex, LastIndex: s.LastIndex, CommitIndex: s.Commit, AppliedIndex: s.Applied,
		ProposalsPending: s.Pending, LastContactSeconds: (time.Duration(s.ContactTicks) * p.config.Tick()).Seconds(),
		SnapshotIndex: s.SnapshotIndex, SnapshotTime: s.LastSnapshot, SnapshotSizeBytes: s.SnapshotBytes,
		WALSizeBytes: s.WAL.Bytes, WALSegments: s.WAL.Segments,
		BackupTime:         clients.LastBackup,
		LogLinesDropped:    uint64(p.LinesDropped()),
		ClockOffsetSeconds: s.ClockOffset.Seconds(), LogAheadSeconds: s.LogAhead.Seconds(),
		DiskFreeBytes: s.DiskFree, DiskMinFreeBytes: uint64(p.config.MinFreeBytes),
	}
	if s.Learner {
		g.Role = "learner"
	}
	certificate := p.config.Certificates.State()
	g.CertificateExpiry, g.CertificateFailed = certificate.Expiry, certificate.Failed
	if p.changes != nil {
		st := p.changes.Stats()
		g.Changes = &metrics.ChangesGauges{Records: st.Records, Bytes: st.Bytes, Since: st.Since}
	}
	for _, problem := range s.Problems {
		g.Problems = append(g.Problems, problem.Name)
	}
	for _, d := range s.Store.Databases {
		g.Databases = append(g.Databases, metrics.DatabaseGauges{DB: d.DB, Keys: d.Keys, KeysExpiring: d.Expires})
	}
	for _, m := range s.Config.Members {
		switch m.Role {
		case raft.Voter:
			g.Voters++
		case raft.Learner, raft.Joining:
			g.Learners++
		}
	}
	match := map[raft.NodeID]uint64{}
	for _, q := range s.Peers {
		match[q.ID] = q.Match
	}
	for _, l := range s.Links {
		g.Peers = append(g.Peers, metrics.PeerGauges{
			ID: string(l.ID), Up: l.Up, MatchIndex: match[l.ID],
			SentBytes: l.BytesOut, ReceivedBytes: l.BytesIn, SendFailures: l.Drops,
		})
	}
	return g
}
