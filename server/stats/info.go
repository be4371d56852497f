package stats

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"redoubt/fsm/registry"
	"redoubt/resp"
	"redoubt/server/pubsub"
)

// section is a part of INFO.
type section struct {
	name  string
	extra bool // not in the default reply
	write func(p *page)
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
		{"modules", false, infoModules},
		{"search", false, infoSearch},
		{"commandstats", true, infoCommandStats},
		{"latencystats", true, infoLatencyStats},
		{"errorstats", false, infoErrorStats},
		{"cluster", false, infoCluster},
		{"keyspace", false, infoKeyspace},
		{"raft", false, infoRaft},
	}
}

func infoModules(p *page) {
	for _, name := range registry.Modules() {
		p.field("module", fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]",
			name, registry.ModuleVersion))
	}
}

// page is the INFO reply that is being written.
type page struct {
	text bytes.Buffer
	*Figures
	now        time.Time
	forCluster bool
}

func (p *page) field(name string, value any) { fmt.Fprintf(&p.text, "%s:%v\r\n", name, value) }

// Info is INFO [section ...]. forCluster: the client uses the port for clients of Redis Cluster.
func (f *Figures) Info(names [][]byte, forCluster bool) resp.Text {
	wanted := map[string]bool{}
	for _, arg := range names {
		wanted[strings.ToLower(string(arg))] = true
	}
	all := wanted["all"] || wanted["everything"]
	usual := len(names) == 0 || wanted["default"]
	p := &page{Figures: f, now: time.Now(), forCluster: forCluster}
	for _, s := range sections() {
		if !all && !wanted[s.name] && (s.extra || !usual) {
			continue
		}
		if p.text.Len() > 0 {
			p.text.WriteString("\r\n")
		}
		fmt.Fprintf(&p.text, "# %s\r\n", title(s.name))
		s.write(p)
		for _, name := range alwaysZero(s.name) {
			p.field(name, 0)
		}
	}
	return resp.Text(p.text.String())
}

func title(name string) string {
	if name == "cpu" {
		return "CPU"
	}
	return strings.ToUpper(name[:1]) + name[1:]
}

func infoServer(p *page) {
	uptime := p.now.Sub(p.Started)
	p.field("redis_version", p.RedisVersion)
	p.field("redis_git_sha1", "00000000") // as in a Redis that was not built from Git
	p.field("redoubt_version", p.Version)
	p.field("redis_mode", Mode(p.forCluster))
	p.field("os", runtime.GOOS+" "+runtime.GOARCH)
	p.field("arch_bits", 32<<(^uint(0)>>63))
	p.field("go_version", runtime.Version())
	p.field("process_id", os.Getpid())
	p.field("process_supervised", "no")
	p.field("run_id", p.RunID)
	p.field("tcp_port", p.Port)
	p.field("server_time_usec", p.now.UnixMicro())
	p.field("uptime_in_seconds", int64(uptime.Seconds()))
	p.field("uptime_in_days", int64(uptime.Hours()/24))
	executable, _ := os.Executable() // empty if it is unknown
	p.field("executable", executable)
	p.field("config_file", p.ConfigFile)
}

// Mode returns redis_mode. Tools ask for the nodes of the cluster if it is "cluster".
func Mode(forCluster bool) string {
	if forCluster {
		return "cluster"
	}
	return "standalone"
}

func infoCluster(p *page) { p.field("cluster_enabled", Flag(p.forCluster)) }

func infoClients(p *page) {
	p.field("connected_clients", p.Connected)
	p.field("maxclients", p.MaxClients)
	p.field("blocked_clients", p.Blocked.Load())
	p.field("tracking_clients", p.Tracking.Clients())
	p.field("total_blocking_keys", p.Node.Store.WaitedKeys)
	p.field("total_blocking_keys_on_nokey", p.Node.Store.GroupKeys)
	p.field("event_loops", p.EventLoops)
	p.field("event_loop_stalls", p.EventLoopStalls)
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

func infoPersistence(p *page) {
	p.loading()
	p.field("rdb_changes_since_last_save", p.Saves.Changes)
	p.field("rdb_bgsave_in_progress", Flag(p.Saves.RDB.IsRunning))
	p.field("rdb_last_save_time", p.LastSave())
	p.field("rdb_last_bgsave_status", p.Saves.RDB.status())
	p.field("last_backup_time", p.LastBackupMs.Load()/1000)
	p.field("last_memory_check_time", max(0, p.Node.LastScrub.Unix()))
	p.field("import_mode", Flag(p.Node.Store.Import.IsOn))
	p.field("import_mode_end_time", p.Node.Store.Import.UntilMs/1000)
	p.field("aof_enabled", 1)
	p.field("aof_rewrite_in_progress", Flag(p.Saves.AOF.IsRunning))
	p.field("aof_rewrite_scheduled", Flag(p.Saves.AOF.IsScheduled))
	p.field("aof_last_bgrewrite_status", p.Saves.AOF.status())
	p.field("aof_last_write_status", "ok") // after a failed write the node has stopped
	p.field("aof_current_size", p.Node.WAL.Bytes)
}

// loading writes the progress of loading. Clients use it to decide when to try again. Unknown
// values are left out.
func (p *page) loading() {
	l := p.Node.Loading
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

func infoStats(p *page) {
	p.mu.Lock()
	errors, atReset := p.errors, p.keyspace
	p.mu.Unlock()
	p.field("total_connections_received", p.Connections.SinceReset())
	p.field("total_commands_processed", p.Commands())
	recent := p.Recent(p.now)
	p.field("instantaneous_ops_per_sec", int64(recent.OpsPerSecond))
	p.field("instantaneous_input_kbps", fmt.Sprintf("%.2f", recent.InputBytesPerSecond/1024))
	p.field("instantaneous_output_kbps", fmt.Sprintf("%.2f", recent.OutputBytesPerSecond/1024))
	p.field("total_net_input_bytes", p.NetInput.SinceReset())
	p.field("total_net_output_bytes", p.NetOutput.SinceReset())
	p.field("rejected_connections", p.Rejected.SinceReset())
	p.field("expired_keys", since(atReset.ExpiredKeys, p.Node.Store.ExpiredKeys))
	p.field("evicted_keys", since(atReset.EvictedKeys, p.Node.Store.EvictedKeys))
	p.field("evicted_clients", p.EvictedClients)
	p.field("keyspace_hits", since(atReset.KeyspaceHits, p.Node.Store.KeyspaceHits))
	p.field("keyspace_misses", since(atReset.KeyspaceMisses, p.Node.Store.KeyspaceMisses))
	p.field("pubsub_channels", p.Subscribed[pubsub.Channel])
	p.field("pubsub_patterns", p.Subscribed[pubsub.Pattern])
	p.field("pubsubshard_channels", p.Subscribed[pubsub.ShardChannel])
	keys, items, prefixes := p.Tracking.Figures()
	p.field("tracking_total_keys", keys)
	p.field("tracking_total_items", items)
	p.field("tracking_total_prefixes", prefixes)
	p.field("total_error_replies", errors)
	p.field("acl_access_denied_auth", p.Denied["auth"].SinceReset())
	p.field("acl_access_denied_cmd", p.Denied["command"].SinceReset())
	p.field("acl_access_denied_key", p.Denied["key"].SinceReset())
	p.field("acl_access_denied_channel", p.Denied["channel"].SinceReset())
}

// since returns how much a counter of the keyspace has grown since the reset. After a snapshot has
// replaced the keyspace, it counts from zero.
func since(atReset, count uint64) uint64 {
	if atReset <= count {
		return count - atReset
	}
	return count
}

func infoCPU(p *page) {
	system, user := cpuSeconds()
	p.field("used_cpu_sys", fmt.Sprintf("%.6f", system))
	p.field("used_cpu_user", fmt.Sprintf("%.6f", user))
}

func infoCommandStats(p *page) {
	for _, c := range p.commands {
		calls, rejected, usec := c.calls.SinceReset(), c.Rejected.SinceReset(), c.nanos.SinceReset()/1000
		if calls == 0 && rejected == 0 {
			continue
		}
		p.field("cmdstat_"+c.spec.Name,
			fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				calls, usec, float64(usec)/float64(max(calls, 1)), rejected, c.failed.SinceReset()))
	}
}

// infoLatencyStats writes how long clients have waited, without the network.
func infoLatencyStats(p *page) {
	for _, c := range p.commands {
		if c.calls.SinceReset() == 0 {
			continue
		}
		counts := c.latencies.sinceReset()
		usec := func(q float64) float64 { return float64(quantile(counts, q)) / 1000 }
		p.field("latency_percentiles_usec_"+c.spec.Name, fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f",
			usec(0.5), usec(0.99), usec(0.999)))
	}
}

func infoErrorStats(p *page) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(p.errorCodes)) {
		p.field("errorstat_"+code, fmt.Sprintf("count=%d", p.errorCodes[code].count))
	}
}

func infoKeyspace(p *page) {
	for _, d := range p.Node.Store.Databases {
		p.field(fmt.Sprintf("db%d", d.DB), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d",
			d.Keys, d.Expires, d.AverageTTLMs))
	}
}
