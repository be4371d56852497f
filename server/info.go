package server

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"time"

	"redoubt/replica"
	"redoubt/resp"
)

// section is a part of INFO.
type section struct {
	name  string
	extra bool // not in the default reply
	write func(s *Server, p *page)
}

func sections() []section {
	return []section{
		{"server", false, infoServer},
		{"clients", false, infoClients},
		{"memory", false, infoMemory},
		{"persistence", false, infoPersistence},
		{"stats", false, infoStats},
		{"replication", false, infoReplication},
		{"cpu", false, infoCPU},
		{"modules", false, func(*Server, *page) {}},
		{"commandstats", true, infoCommandStats},
		{"latencystats", true, infoLatencyStats},
		{"errorstats", false, infoErrorStats},
		{"cluster", false, infoCluster},
		{"keyspace", false, infoKeyspace},
		{"raft", false, infoRaft},
	}
}

// page is the INFO reply that is being written.
type page struct {
	text   bytes.Buffer
	status replica.Status
	now    time.Time
	// forCluster: the client uses the port for clients of Redis Cluster.
	forCluster bool
}

func (p *page) field(name string, value any) { fmt.Fprintf(&p.text, "%s:%v\r\n", name, value) }

// info is INFO [section ...].
func info(c *conn, args [][]byte, dst []byte) []byte {
	wanted := map[string]bool{}
	for _, arg := range args[1:] {
		wanted[strings.ToLower(string(arg))] = true
	}
	all := wanted["all"] || wanted["everything"]
	usual := len(args) == 1 || wanted["default"]
	p := &page{status: c.server.node.Status(), now: time.Now(), forCluster: c.forCluster}
	for _, s := range sections() {
		if !all && !wanted[s.name] && (s.extra || !usual) {
			continue
		}
		if p.text.Len() > 0 {
			p.text.WriteString("\r\n")
		}
		fmt.Fprintf(&p.text, "# %s\r\n", title(s.name))
		s.write(c.server, p)
	}
	return resp.AppendVerbatim(dst, "txt", p.text.String(), c.proto)
}

func title(name string) string {
	if name == "cpu" {
		return "CPU"
	}
	return strings.ToUpper(name[:1]) + name[1:]
}

func infoServer(s *Server, p *page) {
	uptime := p.now.Sub(s.started)
	p.field("redis_version", compatibleVersion)
	p.field("redoubt_version", s.version)
	p.field("redis_mode", mode(p.forCluster))
	p.field("os", runtime.GOOS+" "+runtime.GOARCH)
	p.field("arch_bits", 32<<(^uint(0)>>63))
	p.field("go_version", runtime.Version())
	p.field("process_id", processID())
	p.field("run_id", s.runID)
	p.field("tcp_port", s.port())
	p.field("server_time_usec", p.now.UnixMicro())
	p.field("uptime_in_seconds", int64(uptime.Seconds()))
	p.field("uptime_in_days", int64(uptime.Hours()/24))
}

// mode returns redis_mode. Tools ask for the nodes of the cluster if it is "cluster".
func mode(forCluster bool) string {
	if forCluster {
		return "cluster"
	}
	return "standalone"
}

func infoCluster(_ *Server, p *page) {
	enabled := 0
	if p.forCluster {
		enabled = 1
	}
	p.field("cluster_enabled", enabled)
}

func infoClients(s *Server, p *page) {
	st := s.Stats()
	p.field("connected_clients", st.Connected)
	p.field("cluster_connections", 0)
	p.field("maxclients", st.MaxClients)
	p.field("blocked_clients", st.Blocked)
	p.field("tracking_clients", s.tracking.Clients())
}

// bytes writes a number of bytes and, as Redis does, a short form for humans.
func (p *page) bytes(name string, n uint64) {
	p.field(name, n)
	p.field(name+"_human", humanBytes(n))
}

func humanBytes(n uint64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%dB", n)
	}
	v := float64(n)
	unit := 0
	for v >= 1<<10 && unit < 5 {
		v /= 1 << 10
		unit++
	}
	return fmt.Sprintf("%.2f%c", v, " KMGTP"[unit])
}

func infoPersistence(s *Server, p *page) {
	running, last := 0, "ok"
	if p.status.SnapshotRunning {
		running = 1
	}
	if p.status.SnapshotFailed {
		last = "err"
	}
	p.loading()
	p.field("async_loading", 0)
	p.field("rdb_changes_since_last_save", p.status.UnsavedWrites)
	p.field("rdb_bgsave_in_progress", running)
	p.field("rdb_last_save_time", s.lastSave())
	p.field("rdb_last_bgsave_status", last)
	p.field("last_backup_time", s.lastBackup.Load()/1000)
	p.importMode()
	p.field("aof_enabled", 1)
	p.field("aof_rewrite_in_progress", 0)
	p.field("aof_last_write_status", "ok") // after a failed write the node has stopped
	p.field("aof_current_size", p.status.WAL.Bytes)
}

// importMode writes whether import-mode is on, and the Unix time at which it ends by itself.
func (p *page) importMode() {
	state, on := p.status.Store.Import, 0
	if state.IsOn {
		on = 1
	}
	p.field("import_mode", on)
	p.field("import_mode_end_time", state.UntilMs/1000)
}

// loading writes the progress of loading. Clients use it to decide when to try again. Unknown
// values are left out.
func (p *page) loading() {
	l := p.status.Loading
	if l == nil {
		p.field("loading", 0)
		return
	}
	p.field("loading", 1)
	p.field("loading_start_time", l.Since.Unix())
	if left, ok := l.Left(p.now); ok {
		p.field("loading_total_bytes", l.TotalBytes)
		p.field("loading_loaded_bytes", l.DoneBytes)
		p.field("loading_loaded_perc", fmt.Sprintf("%.2f", 100*float64(l.DoneBytes)/float64(l.TotalBytes)))
		p.field("loading_eta_seconds", int64(math.Ceil(left.Seconds())))
	}
}

func infoStats(s *Server, p *page) {
	st := s.Stats()
	s.stats.errors.mu.Lock()
	errors := s.stats.errors.total
	s.stats.errors.mu.Unlock()
	p.field("total_connections_received", st.Connections)
	p.field("total_commands_processed", st.Commands)
	p.field("instantaneous_ops_per_sec", int64(s.stats.rate.update(p.now, st.Commands)))
	p.field("total_net_input_bytes", st.NetInputBytes)
	p.field("total_net_output_bytes", st.NetOutputBytes)
	p.field("rejected_connections", st.Rejected)
	p.field("expired_keys", since(&s.stats.expired, p.status.Store.ExpiredKeys))
	p.field("evicted_keys", since(&s.stats.evicted, p.status.Store.EvictedKeys))
	p.field("evicted_clients", st.EvictedClients)
	p.field("migrate_cached_sockets", 0)
	p.field("keyspace_hits", since(&s.stats.hits, p.status.Store.KeyspaceHits))
	p.field("keyspace_misses", since(&s.stats.misses, p.status.Store.KeyspaceMisses))
	p.field("pubsub_channels", st.PubsubChannels)
	p.field("pubsub_patterns", st.PubsubPatterns)
	p.field("pubsubshard_channels", st.PubsubShardChannels)
	keys, items, prefixes := s.tracking.Figures()
	p.field("tracking_total_keys", keys)
	p.field("tracking_total_items", items)
	p.field("tracking_total_prefixes", prefixes)
	p.field("total_error_replies", errors)
}

func infoCPU(_ *Server, p *page) {
	system, user := cpuSeconds()
	p.field("used_cpu_sys", fmt.Sprintf("%.6f", system))
	p.field("used_cpu_user", fmt.Sprintf("%.6f", user))
}

func infoCommandStats(s *Server, p *page) {
	for _, c := range s.used() {
		calls, usec := c.calls.Load(), c.nanos.Load()/1000
		p.field("cmdstat_"+c.spec.Name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			calls, usec, float64(usec)/float64(max(calls, 1)), c.rejected.Load(), c.failed.Load()))
	}
}

// infoLatencyStats writes how long clients have waited, without the network.
func infoLatencyStats(s *Server, p *page) {
	for _, c := range s.used() {
		if c.calls.Load() == 0 {
			continue
		}
		usec := func(q float64) float64 { return float64(c.latencies.quantile(q)) / 1000 }
		p.field("latency_percentiles_usec_"+c.spec.Name, fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f", usec(0.5), usec(0.99), usec(0.999)))
	}
}

// used returns the commands that clients have used, sorted by name.
func (s *Server) used() []*command {
	var list []*command
	for _, c := range s.commands {
		if c.calls.Load() > 0 || c.rejected.Load() > 0 {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *command) int { return cmp.Compare(a.spec.Name, b.spec.Name) })
	return list
}

func infoErrorStats(s *Server, p *page) {
	e := &s.stats.errors
	e.mu.Lock()
	defer e.mu.Unlock()
	codes := make([]string, 0, len(e.byCode))
	for code := range e.byCode {
		codes = append(codes, code)
	}
	slices.Sort(codes)
	for _, code := range codes {
		p.field("errorstat_"+code, fmt.Sprintf("count=%d", e.byCode[code].count))
	}
}

func infoKeyspace(_ *Server, p *page) {
	for _, d := range p.status.Store.Databases {
		p.field(fmt.Sprintf("db%d", d.DB), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", d.Keys, d.Expires, d.AverageTTLMs))
	}
}
