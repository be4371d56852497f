package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Gauges is the state of a node at a scrape.
type Gauges struct {
	Version, Revision, GoVersion string
	LogLinesDropped              uint64
	Problems                     []string // names of the states that need a person
	// TLS. If there is no certificate, the time is zero and neither series exists.
	CertificateExpiry time.Time
	CertificateFailed bool // its files have changed and are not valid

	// Clients.
	ConnectedClients int
	BlockedClients   int
	MaxClients       int
	// Size of the requests that are being received and of the replies that are being sent.
	ClientMemoryBytes    int64
	ClientMemoryMaxBytes int64 // 0 = no limit
	EvictedClients       uint64
	PubsubChannels       int
	PubsubPatterns       int
	PubsubShardChannels  int

	// Keyspace. Databases without keys may be left out.
	Databases       []DatabaseGauges
	MemoryUsedBytes uint64
	MemoryMaxBytes  uint64 // 0 = no limit
	KeyspaceHits    uint64
	KeyspaceMisses  uint64
	ExpiredKeys     uint64
	EvictedKeys     uint64
	ImportMode      bool

	// Consensus.
	Role             string // leader, follower, candidate, pre_candidate, learner
	HasLeader        bool
	Term             uint64
	Voters           int
	Learners         int
	ElectionsWon     uint64
	ElectionsLost    uint64
	PreVotesLost     uint64
	FirstIndex       uint64
	LastIndex        uint64
	CommitIndex      uint64
	AppliedIndex     uint64
	ProposalsPending int
	// LastContactSeconds is the time since a follower heard from the leader, or the leader from
	// a majority. If that has never happened, it is the time since the start.
	LastContactSeconds float64
	Peers              []PeerGauges

	// Clocks.
	ClockOffsetSeconds float64
	LogAheadSeconds    float64

	// Disk. The series of the snapshot's size and time exist only if there is a snapshot.
	SnapshotIndex     uint64
	SnapshotSizeBytes int64
	SnapshotTime      time.Time
	BackupTime        time.Time // zero: no complete backup since the start
	WALSizeBytes      int64
	WALSegments       int
	DiskFreeBytes     uint64
	DiskMinFreeBytes  uint64
	Changes           *ChangesGauges // nil: there is no feed
}

// ChangesGauges is the state of the feed of changes.
type ChangesGauges struct {
	Records uint64 // written since the start
	Bytes   int64
	Since   time.Time // time of the oldest change; zero: there is none
}

// DatabaseGauges is the state of one numbered database.
type DatabaseGauges struct {
	DB           int
	Keys         int
	KeysExpiring int
}

// PeerGauges is the state of another member. The series of MatchIndex exists only on the
// leader, after a reply of the peer.
type PeerGauges struct {
	ID            string
	Up            bool
	MatchIndex    uint64 // 0 = not yet known
	SentBytes     uint64
	ReceivedBytes uint64
	SendFailures  uint64
}

const roleLeader = "leader"

// RegisterGauges registers the series that are read at each scrape. read is called once per
// scrape, in the goroutine that serves it.
func RegisterGauges(reg prometheus.Registerer, read func() Gauges) {
	c := &gaugeCollector{read: read, table: gaugeTable()}
	for _, g := range c.table {
		c.descs = append(c.descs, prometheus.NewDesc(g.Name, g.Help, g.Labels, nil))
	}
	reg.MustRegister(c)
}

type gaugeCollector struct {
	read  func() Gauges
	table []gauge
	descs []*prometheus.Desc // descriptions of table, in the same order
}

func (c *gaugeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		ch <- d
	}
}

func (c *gaugeCollector) Collect(ch chan<- prometheus.Metric) {
	g := c.read()
	for i, row := range c.table {
		kind := prometheus.GaugeValue
		if row.Type == "counter" {
			kind = prometheus.CounterValue
		}
		row.collect(&g, func(v float64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(c.descs[i], kind, v, labels...)
		})
	}
}

// emit outputs one sample. labels are the values of the row's labels.
type emit func(v float64, labels ...string)

// gauge is a row of the table: a series and the function that reads it.
type gauge struct {
	Series
	collect func(g *Gauges, e emit)
}

// one returns a gauge without labels.
func one(name, help string, value func(g *Gauges) float64) gauge {
	return gauge{Series{Name: name, Type: "gauge", Help: help}, func(g *Gauges, e emit) { e(value(g)) }}
}

// total returns a counter without labels that another package keeps.
func total(name, help string, value func(g *Gauges) float64) gauge {
	row := one(name, help, value)
	row.Type = "counter"
	return row
}

// many returns a series with labels.
func many(kind, name, help string, labels []string, collect func(g *Gauges, e emit)) gauge {
	return gauge{Series{Name: name, Type: kind, Labels: labels, Help: help}, collect}
}

// perPeer returns a series with one sample for each other member.
func perPeer(kind, name, help string, value func(p *PeerGauges) float64) gauge {
	return many(kind, name, help, []string{"peer"}, func(g *Gauges, e emit) {
		for i := range g.Peers {
			e(value(&g.Peers[i]), g.Peers[i].ID)
		}
	})
}

// perFollower returns a series that only the leader has, with one sample for each peer whose
// match index is known.
func perFollower(name, help string, value func(g *Gauges, p *PeerGauges) float64) gauge {
	return many("gauge", name, help, []string{"peer"}, func(g *Gauges, e emit) {
		if g.Role != roleLeader {
			return
		}
		for i := range g.Peers {
			if g.Peers[i].MatchIndex > 0 {
				e(value(g, &g.Peers[i]), g.Peers[i].ID)
			}
		}
	})
}

func perDatabase(name, help string, value func(d *DatabaseGauges) int) gauge {
	return many("gauge", name, help, []string{"db"}, func(g *Gauges, e emit) {
		for i := range g.Databases {
			e(float64(value(&g.Databases[i])), "db"+strconv.Itoa(g.Databases[i].DB))
		}
	})
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
