package bench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/lab/cluster"
)

// RunZones measures the latency of three nodes whose links have a delay. It reports its progress to say, one line
// per call.
func RunZones(ctx context.Context, o TableOptions, say func(format string, args ...any)) (*Table, error) {
	const idle, busy = 25, 2000 // requests per second
	write, read, mix := Mix{{"set", 1}}, Mix{{"get", 1}}, Mix{{"get", 9}, {"set", 1}}
	rows := []tableRow{
		{"write-idle", "write, idle", zoneLoad{write, 1, idle}.measure},
		{"write-many", "write, 200 connections, 2,000 a second", zoneLoad{write, 200, busy}.measure},
		{"write-one", "write, the same rate on one connection", zoneLoad{write, 1, busy}.measure},
		{"read-idle", "read, idle", zoneLoad{read, 1, idle}.measure},
		{"read-many", "read, 200 connections", zoneLoad{read, 200, busy}.measure},
		{"read-one", "read, one connection", zoneLoad{read, 1, busy}.measure},
		{"mixed-one", "a tenth writes, one connection", zoneLoad{mix, 1, busy}.measure},
	}
	var columns []string
	for _, role := range zoneRoles() {
		for _, system := range o.redoubts() {
			columns = append(columns, system+" at the "+role+", ms (round trips)")
		}
	}
	return runTable(ctx, o, append(columns, "Round trip, ms"), rows, say)
}

// zoneRoles are those of the nodes that get the load.
func zoneRoles() []string { return []string{"leader", "follower"} }

// zoneLoad is a row of RunZones.
type zoneLoad struct {
	commands    Mix
	connections int
	perSecond   float64
}

func (l zoneLoad) measure(t *tableTrial) (cells []string) {
	o := t.options(1000, suiteValueBytes, l.commands...)
	o.Connections, o.Rate, o.NoWait = l.connections, l.perSecond, true
	o.Warmup, o.Interval = 50*time.Millisecond, t.Each
	clusters := map[string]*cluster.Cluster{}
	for _, system := range t.o.redoubts() {
		clusters[system] = t.startZones(t.o.program(system), o)
	}
	if t.err != nil {
		return nil
	}
	medians := t.medians(t.o.redoubts(), func(system string) figures { return t.latencies(clusters[system], o) })
	for _, role := range zoneRoles() {
		for _, system := range t.o.redoubts() {
			ms, trips := medians[system][role+" ms"], medians[system][role+" trips"]
			cells = append(cells, fmt.Sprintf("%.1f (%.2f)", ms, trips))
		}
	}
	return append(cells, fmt.Sprintf("%.1f", medians[thisRedoubt]["round trip ms"]))
}

// startZones starts three nodes, stores the keys of a load, and then delays the links.
func (t *tableTrial) startZones(program string, o Options) *cluster.Cluster {
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 3, Dir: t.newDir(), Links: true})
	if err != nil {
		t.check(err)
		return nil
	}
	first := &server{Node: c.Nodes[0], cluster: c}
	t.servers = append(t.servers, first)
	ctx, cancel := context.WithTimeout(t.ctx, startTimeout)
	defer cancel()
	t.check(c.Start(ctx))
	t.fill(first, o)
	first.term = t.info(first, "raft_term")
	for i := range c.Nodes {
		t.check(c.Separate(c.Nodes[:i], c.Nodes[i:i+1], cluster.LinkState{Delay: t.o.LinkDelay}))
	}
	return c
}

// latencies runs a load at the leader, and then at a follower. It measures the round trip during each run, because
// the timers of the links are more exact under load.
func (t *tableTrial) latencies(c *cluster.Cluster, o Options) figures {
	ctx, cancel := context.WithTimeout(t.ctx, startTimeout)
	defer cancel()
	leader, err := c.AwaitLeader(ctx)
	if !t.check(err) {
		return nil
	}
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *cluster.Node) bool { return n == leader })
	measured := figures{}
	for i, n := range []*cluster.Node{leader, followers[0]} {
		var trips []time.Duration
		var pinging sync.WaitGroup
		running, stop := context.WithCancel(t.ctx)
		pinging.Go(func() { trips, err = c.RoundTrips(running, leader, followers[1]) })
		latencyMs := t.run(&server{Node: n}, o).p50Us / 1000
		stop()
		pinging.Wait()
		if !t.check(err) {
			return nil
		}
		slices.Sort(trips)
		role, tripMs := zoneRoles()[i], 1000*trips[len(trips)/2].Seconds()
		measured[role+" ms"], measured[role+" trips"] = latencyMs, latencyMs/tripMs
		measured["round trip ms"] += tripMs / 2 // the mean of both runs
	}
	return measured
}
