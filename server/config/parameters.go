package config

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Parameter is a parameter of Redis or Valkey that is neither a field of Settings nor a setting of the
// cluster.
type Parameter struct {
	Name, Alias string
	AtStart     bool   // CONFIG SET cannot change it
	usual       string // the default, unless the family shows another value
	form        form
	secret      bool
	options     []string // its names in a module, see Option
	*Family
}

// Treatment is what redoubt does with a parameter.
type Treatment string

const (
	TakesEffect Treatment = "takes effect"
	NoEffect    Treatment = "no effect"
	Limited     Treatment = "no effect, some values are refused"
	Fixed       Treatment = "other values are refused"
	Exceeded    Treatment = "other values are accepted only at the start, without effect"
	Unchecked   Treatment = "no effect, and any value is accepted"
)

func (t Treatment) hasOneValue() bool { return t == Fixed || t == Exceeded }

// Family has parameters that are treated alike for the same reason.
type Family struct {
	Treatment  Treatment
	Why        string // for the documentation, and for the error after a refused value
	Parameters []Parameter

	shows   func(s *Settings) string             // nil: the value that was set, or else the usual one
	refuses func(s *Settings, value string) bool // nil: no value, or all others if the treatment is Fixed
	apply   func(s *Settings, value string)      // changes the counterpart in Settings
}

func parameter(names, usual string, f form) Parameter {
	name, alias, _ := strings.Cut(names, " ")
	return Parameter{Name: name, Alias: alias, usual: usual, form: f}
}

func atStart(names, usual string, f form) Parameter {
	p := parameter(names, usual, f)
	p.AtStart = true
	return p
}

func password(name string) Parameter {
	return Parameter{Name: name, form: anyText, secret: true}
}

func family(t Treatment, why string, members ...Parameter) *Family {
	return &Family{Treatment: t, Why: why, Parameters: members}
}

func (f *Family) showing(shows func(*Settings) string) *Family {
	f.shows = shows
	return f
}

func (f *Family) refusing(refuses func(*Settings, string) bool) *Family {
	f.refuses = refuses
	return f
}

func (f *Family) applying(apply func(*Settings, string)) *Family {
	f.apply = apply
	return f
}

var families = sync.OnceValue(func() []*Family {
	return slices.Concat(counterparts(), ignoredForData(),
		ignoredForReplication(), ignoredForProcess(), limited(), fixed(), ofSearch(), []*Family{ofFilters()},
		ofTimeSeries(),
		ofOtherVersions())
})

// Families returns all parameters. The caller must not change them.
func Families() []*Family { return families() }

// parameters has each parameter under its name and under its alias.
var parameters = sync.OnceValue(func() map[string]Parameter {
	all := map[string]Parameter{}
	for _, f := range Families() {
		for _, p := range f.Parameters {
			p.Family = f
			all[p.Name] = p
			if p.Alias != "" {
				all[p.Alias] = p
			}
		}
	}
	return all
})

func counterparts() []*Family {
	return []*Family{
		family(TakesEffect, "It sets log-level: verbose and notice are info, warning is warn, and nothing is error.",
			parameter("loglevel", "", oneOf("debug verbose notice warning nothing")),
		).showing(redisLogLevel).applying(func(s *Settings, value string) { s.LogLevel = logLevels[value] }),
		family(TakesEffect, "It sets the port of addr. It can be 0 only with TLS or unixsocket.",
			atStart("port", "", portNumber),
		).showing(plainPort).applying(setPort).refusing(func(s *Settings, _ string) bool {
			return len(s.ClientPorts()) == 0
		}),
		family(TakesEffect,
			"It is a second port for clients, or with port 0 the only one. With the setting tls, it must be the port of addr.",
			atStart("tls-port", "", portNumber),
		).showing(tlsPort).refusing(func(s *Settings, value string) bool { return value != "0" && value != tlsPort(s) }),
		family(TakesEffect,
			"The node listens on all these hosts, and one with - before it may be missing. The first sets the host of addr. "+
				"It can be empty only with unixsocket.",
			atStart("bind", "", hosts),
		).showing(boundHosts).applying(setHost).refusing(func(s *Settings, value string) bool {
			return mainHost(value) == "" && len(s.ClientPorts()) == 0
		}),
		family(TakesEffect, "The node also listens on this socket, which gets this mode and this group.",
			atStart("unixsocket", "", anyText),
			atStart("unixsocketperm", "0", fileMode),
			atStart("unixsocketgroup", "", anyText)),
		family(TakesEffect, "It sets data-dir. Relative paths of other settings begin there.",
			atStart("dir", "", anyText),
		).showing(absoluteDataDir).applying(setDataDir),
		family(TakesEffect, "With daemonize yes, the command returns when the node has loaded its data. "+
			"You may rotate the log file without a signal.",
			atStart("daemonize", "no", yesOrNo),
			atStart("pidfile", "", anyText),
			atStart("logfile", "", anyText)),
		family(TakesEffect, "The node tells systemd when it has loaded its data. upstart is not accepted.",
			atStart("supervised", "no", oneOf("upstart systemd auto no")),
		).refusing(func(_ *Settings, value string) bool { return value == "upstart" }),
		family(TakesEffect,
			"A single node imports these files of Redis from data-dir. As redis-server it also writes them.",
			atStart("dbfilename", "dump.rdb", anyText),
			atStart("appendfilename", "appendonly.aof", anyText),
			atStart("appenddirname", "appendonlydir", anyText),
			parameter("aof-load-truncated", "yes", yesOrNo)),
		family(TakesEffect,
			"As redis-server, a single node writes the RDB file at these save points, by default at those of Redis. "+
				`It also does so at its stop, unless save is "". Other nodes need no such file.`,
			parameter("save", "", savePoints),
		).showing((*Settings).savePointsText),
	}
}

func ignoredForData() []*Family {
	return []*Family{
		family(NoEffect,
			"Every write is in the log. Snapshots follow snapshot-bytes and snapshot-interval. An error of the disk stops the node. "+
				"A failed save of the RDB file refuses no write.",
			parameter("stop-writes-on-bgsave-error", "yes", yesOrNo),
			parameter("rdbcompression", "yes", yesOrNo),
			atStart("rdbchecksum", "yes", yesOrNo),
			parameter("rdb-del-sync-files", "no", yesOrNo),
			parameter("rdb-save-incremental-fsync", "yes", yesOrNo),
			parameter("auto-aof-rewrite-percentage", "100", count),
			parameter("auto-aof-rewrite-min-size", "67108864", size(0)),
			parameter("no-appendfsync-on-rewrite", "no", yesOrNo),
			parameter("aof-rewrite-incremental-fsync", "yes", yesOrNo),
			parameter("aof-use-rdb-preamble", "yes", yesOrNo),
			parameter("aof-timestamp-enabled", "no", yesOrNo),
			parameter("shutdown-on-sigint", "default", shutdownOptions),
			parameter("shutdown-on-sigterm", "default", shutdownOptions)),
		family(NoEffect, "The garbage collector frees memory in the background.",
			parameter("lazyfree-lazy-eviction", "no", yesOrNo),
			parameter("lazyfree-lazy-expire", "no", yesOrNo),
			parameter("lazyfree-lazy-server-del", "no", yesOrNo),
			parameter("lazyfree-lazy-user-del", "no", yesOrNo),
			parameter("lazyfree-lazy-user-flush", "no", yesOrNo),
			parameter("replica-lazy-flush slave-lazy-flush", "no", yesOrNo),
			parameter("activedefrag", "no", yesOrNo),
			parameter("active-defrag-cycle-min", "1", between(1, 99)),
			parameter("active-defrag-cycle-max", "25", between(1, 99)),
			parameter("active-defrag-threshold-lower", "10", between(0, 1000)),
			parameter("active-defrag-threshold-upper", "100", between(0, 1000)),
			parameter("active-defrag-ignore-bytes", "104857600", size(1)),
			parameter("active-defrag-max-scan-fields", "1000", between(1, math.MaxInt64)),
			parameter("jemalloc-bg-thread", "yes", yesOrNo)),
		family(NoEffect, "Keys expire and are evicted in the order of the log. The number of samples is fixed.",
			parameter("hz", "10", count.clamped(1, 500)),
			parameter("dynamic-hz", "yes", yesOrNo),
			parameter("active-expire-effort", "1", between(1, 10)),
			parameter("maxmemory-samples", "5", positive),
			parameter("maxmemory-eviction-tenacity", "10", between(0, 100)),
			parameter("replica-ignore-maxmemory slave-ignore-maxmemory", "yes", yesOrNo)),
		family(NoEffect,
			"redoubt has its own data structures. It always checks the value of RESTORE, and SORT compares bytes.",
			parameter("activerehashing", "yes", yesOrNo),
			parameter("stream-node-max-bytes", "4096", size(0)),
			parameter("sanitize-dump-payload", "no", oneOf("no yes clients")),
			parameter("locale-collate", "", anyText)),
		family(NoEffect,
			"Scripts are limited by script-max-steps.",
			parameter("busy-reply-threshold lua-time-limit", "5000", longCount)),
	}
}

func ignoredForReplication() []*Family {
	return []*Family{
		family(NoEffect,
			"A write is confirmed when a majority of the voters has it, never earlier or later. WAIT can ask for more nodes.",
			parameter("min-replicas-max-lag min-slaves-max-lag", "10", count)),
		family(NoEffect,
			"The nodes replicate with Raft, and a follower passes writes to the leader. See heartbeat and election-timeout.",
			parameter("repl-backlog-size", "1048576", size(1).clamped(16<<10, math.MaxInt64)),
			parameter("repl-backlog-ttl", "3600", longCount),
			parameter("repl-timeout", "60", positive),
			parameter("repl-ping-replica-period repl-ping-slave-period", "10", positive),
			parameter("repl-disable-tcp-nodelay", "no", yesOrNo),
			parameter("repl-diskless-sync", "yes", yesOrNo),
			parameter("repl-diskless-sync-delay", "5", count),
			parameter("repl-diskless-sync-max-replicas", "0", count),
			parameter("repl-diskless-load", "disabled", oneOf("disabled on-empty-db swapdb")),
			parameter("replica-read-only slave-read-only", "yes", yesOrNo),
			parameter("replica-ignore-disk-write-errors", "no", yesOrNo),
			parameter("propagation-error-behavior", "ignore", oneOf("ignore panic panic-on-replicas"))),
		family(NoEffect, "A node tells others the addresses of announce and cluster-announce.",
			parameter("replica-announced", "yes", yesOrNo),
			parameter("replica-announce-ip slave-announce-ip", "", anyText),
			parameter("replica-announce-port slave-announce-port", "0", portNumber),
			parameter("cluster-announce-ip", "", anyText),
			parameter("cluster-announce-hostname", "", anyText),
			parameter("cluster-announce-human-nodename", "", anyText),
			parameter("cluster-announce-port", "0", portNumber),
			parameter("cluster-announce-tls-port", "0", portNumber),
			parameter("cluster-announce-bus-port", "0", portNumber),
			parameter("cluster-preferred-endpoint-type", "ip", oneOf("ip hostname unknown-endpoint"))),
		family(NoEffect, "They belong to Redis Cluster. Redis also ignores them with cluster-enabled no.",
			atStart("cluster-config-file", "nodes.conf", anyText),
			atStart("cluster-port", "0", portNumber),
			parameter("cluster-node-timeout", "15000", longCount),
			parameter("cluster-require-full-coverage", "yes", yesOrNo),
			parameter("cluster-allow-reads-when-down", "no", yesOrNo),
			parameter("cluster-allow-pubsubshard-when-down", "yes", yesOrNo),
			parameter("cluster-allow-replica-migration", "yes", yesOrNo),
			parameter("cluster-migration-barrier", "1", count),
			parameter("cluster-link-sendbuf-limit", "0", size(0)),
			parameter("cluster-replica-no-failover cluster-slave-no-failover", "no", yesOrNo),
			parameter("cluster-replica-validity-factor cluster-slave-validity-factor", "10", count)),
	}
}

func ignoredForProcess() []*Family {
	return []*Family{
		family(NoEffect, "The log goes to standard error or to logfile.",
			atStart("syslog-enabled", "no", yesOrNo),
			atStart("syslog-ident", "redis", anyText),
			atStart("syslog-facility", "local0", oneOf("user local0 local1 local2 local3 local4 local5 local6 local7")),
			atStart("always-show-logo", "no", yesOrNo),
			parameter("ignore-warnings", "", anyText),
			parameter("crash-log-enabled", "yes", yesOrNo),
			parameter("crash-memcheck-enabled", "yes", yesOrNo)),
		family(NoEffect,
			"A node leaves these to the system and to the program that starts it. For threads, see event-loops.",
			atStart("set-proc-title", "yes", yesOrNo),
			parameter("proc-title-template", "{title} {listen-addr} {server-mode}", anyText),
			parameter("oom-score-adj", "no", oneOf("no yes relative absolute")),
			parameter("oom-score-adj-values", "0 200 800", oomScores),
			atStart("disable-thp", "yes", yesOrNo),
			atStart("tcp-backlog", "511", count),
			atStart("io-threads", "1", between(1, 128)),
			atStart("io-threads-do-reads", "no", yesOrNo),
			atStart("server_cpulist", "", anyText),
			atStart("bio_cpulist", "", anyText),
			atStart("aof_rewrite_cpulist", "", anyText),
			atStart("bgsave_cpulist", "", anyText)),
		family(NoEffect, "A node always measures latencies, and INFO always has the same percentiles.",
			parameter("latency-tracking", "yes", yesOrNo),
			parameter("latency-tracking-info-percentiles", "50 99 99.9", percentiles)),
		family(NoEffect, "redoubt has nothing that they would allow.",
			atStart("enable-debug-command", "no", oneOf("no yes local")),
			atStart("enable-module-command", "no", oneOf("no yes local")),
			atStart("enable-protected-configs", "no", oneOf("no yes local"))),
		family(NoEffect, "A node always chooses the cipher, and it keeps no cache of TLS sessions.",
			parameter("tls-prefer-server-ciphers", "no", yesOrNo),
			parameter("tls-session-cache-size", "20480", count),
			parameter("tls-session-cache-timeout", "300", count)),
	}
}

func limited() []*Family {
	return []*Family{
		family(Limited, "A node forces every write to disk. With fsync no it does not, and then only no is accepted.",
			parameter("appendfsync", "", oneOf("everysec always no")),
		).showing(appendFsync).refusing(func(s *Settings, value string) bool { return !s.Fsync && value != "no" }),
		family(Limited, "A node returns old values only with reads local, and then only yes is accepted.",
			parameter("replica-serve-stale-data slave-serve-stale-data", "yes", yesOrNo),
		).refusing(func(s *Settings, value string) bool { return s.Reads == "local" && value == "no" }),
		family(Limited, "Every voter can become the leader, so 0 is not accepted.",
			parameter("replica-priority slave-priority", "100", count),
		).refusing(func(s *Settings, value string) bool { return value == "0" && !s.HasNoPeers }),
		family(Limited,
			"A write is confirmed when a majority of the voters has it. So the highest value is the number of followers in a "+
				"majority: 0 with one voter, 1 with three, 2 with five. WAIT can ask for more nodes.",
			parameter("min-replicas-to-write min-slaves-to-write", "0", count),
		).refusing(exceedsMajority),
	}
}

// exceedsMajority reports whether a write may be confirmed with fewer replicas than value.
func exceedsMajority(s *Settings, value string) bool {
	replicas, err := strconv.Atoi(value)
	return err != nil || replicas > s.Voters/2
}

func fixed() []*Family {
	return []*Family{
		family(Exceeded,
			"Every write goes to the log, because the nodes replicate the log. fsync no makes writes faster and less safe.",
			parameter("appendonly", "yes", yesOrNo)),
		family(Fixed, "Nodes form a cluster with cluster or join. To copy the data of a Redis, use redoubt import.",
			parameter("replicaof slaveof", "", primary)),
		family(Fixed, "Every node has all keys. For clients of Redis Cluster, use cluster-addr.",
			parameter("cluster-enabled", "no", yesOrNo)),
		family(Fixed, "A node has no RDMA, and it sets neither a source address nor a mark for a firewall.",
			parameter("rdma-port", "0", portNumber),
			parameter("bind-source-addr", "", anyText),
			parameter("socket-mark-id", "0", between(0, math.MaxUint32))),
		family(Fixed, "For TLS between the nodes, set tls-replication yes.",
			parameter("tls-cluster", "", yesOrNo),
		).showing(tlsCluster),
		family(Fixed, "A node uses the certificate of tls-cert-file also for connections to others.",
			parameter("tls-client-cert-file", "", anyText),
			parameter("tls-client-key-file", "", anyText)),
		family(Fixed, "Write the key without a password: openssl pkey -in KEY -out FILE.",
			password("tls-key-file-pass"),
			password("tls-client-key-file-pass")),
		family(Fixed, "The ciphers and session tickets of TLS cannot be changed. tls-protocols chooses the versions.",
			parameter("tls-ciphers", "", anyText),
			parameter("tls-ciphersuites", "", anyText),
			parameter("tls-dh-params-file", "", anyText),
			parameter("tls-session-caching", "yes", yesOrNo)),
	}
}

// ofOtherVersions returns the parameters that Redis 7.2 does not have.
func ofOtherVersions() []*Family {
	unchecked := func(why, list string) *Family {
		f := family(Unchecked, why)
		for _, pair := range strings.Fields(list) {
			name, usual, _ := strings.Cut(pair, "=")
			f.Parameters = append(f.Parameters, parameter(name, usual, anyWords))
		}
		return f
	}
	return []*Family{
		unchecked("They belong to Redis 8, or to both Redis 8 and Valkey 9.", `
			aof-load-corrupt-tail-max-size=0 aof-rewrite-cpulist bgsave-cpulist bio-cpulist server-cpulist
			array-slice-size=4096 array-sparse-kmax=10 array-sparse-kmin=5 cluster-compatibility-sample-ratio=0
			cluster-slot-migration-handoff-max-lag-bytes=1048576 cluster-slot-migration-write-pause-timeout=10000
			cluster-slot-stats-enabled=no hide-user-data-from-log=no key-memory-histograms=no lookahead=16
			max-new-connections-per-cycle=10 max-new-tls-connections-per-cycle=1 replica-full-sync-buffer-limit=0
			slowlog-entry-max-argc=32 slowlog-entry-max-string-len=128
			repl-rdb-channel=yes aof-disable-auto-gc=no vset-force-single-threaded-execution=no
			lazyexpire-nested-arbitrary-keys=yes key-load-delay=0 rdb-key-save-delay=0 cluster-ping-interval=0
			loading-process-events-interval-bytes=2097152`),
		unchecked("They belong to Valkey 9.", `
			active-defrag-cycle-us=500 availability-zone cluster-announce-client-ipv4 cluster-announce-client-ipv6
			cluster-announce-client-port=0 cluster-announce-client-tls-port=0 cluster-blacklist-ttl=60
			cluster-config-save-behavior=sync cluster-databases=1 cluster-manual-failover-timeout=5000
			cluster-slot-migration-log-max-len=1000 commandlog-execution-slower-than=10000
			commandlog-large-reply-max-len=128 commandlog-large-request-max-len=128
			commandlog-reply-larger-than=1048576 commandlog-request-larger-than=1048576
			commandlog-slow-execution-max-len=128 dual-channel-replication-enabled=no
			extended-redis-compatibility=no hash-seed log-timestamp-format=legacy mptcp=no repl-mptcp=no
			prefetch-batch-max-size=16 rdb-version-check=strict rdma-bind rdma-completion-vector=-1
			rdma-rx-size=1048576 slot-migration-max-failover-repl-bytes=0 tls-auto-reload-interval=0`),
		unchecked("They belong to KeyDB.", `
			server-threads=2 server-thread-affinity=false min-clients-per-thread=20 active-client-balancing=yes
			replica-weighting-factor=2 enable-motd=yes use-fork=yes`),
		unchecked("They belong to Redis 6 and older.", `
			gopher-enabled=no list-max-ziplist-entries=512 list-max-ziplist-value=64 lua-replicate-commands=yes
			use-exit-on-panic=no watchdog-period=0`),
	}
}

// directives says what redoubt has instead of the lines of redis.conf that it refuses. It must not ignore
// rename-command, because that protects data.
var directives = map[string]string{
	"rename-command":   `deny the command with a rule, such as: user default on >PASSWORD ~* &* +@all -flushall`,
	"active-replica":   "all nodes of a cluster accept writes: see cluster and join",
	"multi-master":     "all nodes of a cluster accept writes: see cluster and join",
	"storage-provider": "redoubt cannot read the files of KeyDB FLASH: copy the data with redoubt import --from",
	"cluster_mode":     "for clients of Redis Cluster, use cluster-addr",
	"sentinel":         "every node answers the clients of Sentinel, see sentinel-names",
}
