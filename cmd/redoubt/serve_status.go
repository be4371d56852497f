package main

import (
	"net"
	"runtime"
	"time"

	"redoubt/config"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/web"
)

// webConfig returns the configuration of the HTTP port.
func (p *process) webConfig() web.Config {
	c := p.config
	return web.Config{
		Node: p.node, Server: p.server, Gatherer: p.reg, Ready: p.server.Checks, Log: p.log,
		Changes: p.changes,
		Token:   c.HTTPToken, Hosts: hosts(c), Warnings: c.Warnings(), Pprof: c.Pprof,
	}
}

// hosts returns the names by which clients know this node.
func hosts(c *config.Settings) (list []string) {
	for _, addr := range []string{c.HTTPAddr, c.Self.Addr} {
		host, _, _ := net.SplitHostPort(addr)
		list = append(list, host)
	}
	return list
}

// role returns the role of the node as in the metrics.
func role(s *replica.Status) string {
	if s.Learner {
		return "learner"
	}
	return s.Role.String()
}

// gauges returns the state of the process for one scrape.
func (p *process) gauges() metrics.Gauges {
	s := p.node.Status()
	clients := p.server.Stats()
	g := metrics.Gauges{
		Version: version, Revision: revision(), GoVersion: runtime.Version(),
		ConnectedClients: clients.Connected, BlockedClients: clients.Blocked, MaxClients: clients.MaxClients,
		ClientMemoryBytes: clients.ClientMemoryBytes, ClientMemoryMaxBytes: clients.MaxClientMemoryBytes, EvictedClients: clients.EvictedClients,
		PubsubChannels: clients.PubsubChannels, PubsubPatterns: clients.PubsubPatterns, PubsubShardChannels: clients.PubsubShardChannels,
		MemoryUsedBytes: uint64(s.Store.MemoryBytes), MemoryMaxBytes: uint64(s.Store.Settings.MaxMemoryBytes()),
		KeyspaceHits: s.Store.KeyspaceHits, KeyspaceMisses: s.Store.KeyspaceMisses, ExpiredKeys: s.Store.ExpiredKeys, EvictedKeys: s.Store.EvictedKeys,
		ImportMode: s.Store.Import.IsOn,
		Role:       role(&s), HasLeader: s.Leader != "", Term: s.Term,
		ElectionsWon: s.Elections.Won, ElectionsLost: s.Elections.Lost, PreVotesLost: s.Elections.PreVoteLost,
		FirstIndex: s.FirstIndex, LastIndex: s.LastIndex, CommitIndex: s.Commit, AppliedIndex: s.Applied,
		ProposalsPending: s.Pending, LastContactSeconds: (time.Duration(s.ContactTicks) * p.config.Tick()).Seconds(),
		SnapshotIndex: s.SnapshotIndex, SnapshotTime: s.LastSnapshot, SnapshotSizeBytes: s.SnapshotBytes,
		WALSizeBytes: s.WAL.Bytes, WALSegments: s.WAL.Segments,
		BackupTime:         clients.LastBackup,
		LogLinesDropped:    uint64(p.logOutput.dropped.Load()),
		ClockOffsetSeconds: s.ClockOffset.Seconds(), LogAheadSeconds: s.LogAhead.Seconds(),
		DiskFreeBytes: s.DiskFree, DiskMinFreeBytes: uint64(p.config.MinFreeBytes),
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
