package server

import (
	"fmt"
	"math"
	"regexp"
	"strings"

	"redoubt/setting"
)

// maxCommandBytes is the length of the longest command. It must fit into one log entry, and the log
// takes entries of up to 64 MB.
const maxCommandBytes = 48 << 20

// Rows returns the settings that clients notice. They read and write v. The defaults are those of
// Redis, except where a command of that length would not fit into a log entry.
func (v *Values) Rows() []setting.Row {
	return append(v.accessRows(), v.clientRows()...)
}

func (v *Values) accessRows() []setting.Row {
	return []setting.Row{
		{Name: "requirepass", Group: setting.Security, Secret: true, Live: true,
			Help:  "Password of the default user, for AUTH, HELLO and the REST API.",
			Value: setting.Text(&v.RequirePass, "PASSWORD")},
		{Name: "requirepass-second", Group: setting.Security, Secret: true, Live: true,
			Help:  "Second password, also accepted. Use it while you change the password.",
			Value: setting.Text(&v.RequirePassSecond, "PASSWORD")},
		{Name: "aclfile", Group: setting.Security,
			Help: "File with the users of a new cluster, one per line in the format of ACL LIST. The cluster reads it once, " +
				"and clients wait until then. Give it to all nodes. ACL LOAD and ACL SAVE read and write it.",
			Value: setting.Text(&v.ACLFile, "FILE")},
		{Name: "masteruser", Group: setting.Security,
			Help:  "User with which a node without data logs in to join, if that is not the default user.",
			Value: setting.Text(&v.Peer.User, "NAME")},
		{Name: "masterauth", Group: setting.Security, Secret: true,
			Help:  "Password of --masteruser.",
			Value: setting.Text(&v.Peer.Password, "PASSWORD")},
		{Name: "protected-mode", Group: setting.Security, Default: "yes", Live: true,
			Help: "Refuse to listen on addresses that other machines can reach, unless --requirepass protects clients and HTTP, " +
				"and --cluster-secret protects the nodes.",
			Value: setting.Switch(&v.ProtectedMode)},
	}
}

func (v *Values) clientRows() []setting.Row {
	return []setting.Row{
		{Name: "maxmemory", Group: setting.Storage, Default: "0", Shown: "a quarter of the heap limit", Live: true,
			Help: "Memory for data on this node; 0 = no limit. The lowest value of all members is the limit of the cluster, " +
				"until CONFIG SET sets another one for the cluster. Above the limit, writes that may need memory are refused, " +
				"or keys are evicted: see docs/OPERATIONS.md#memory.",
			Value: setting.Bytes(&v.MaxMemoryBytes, 0, math.MaxInt64)},
		{Name: "databases", Group: setting.Storage, Default: "16",
			Help:  "Number of databases for SELECT. It must be the same on every node, and it can never change.",
			Value: setting.Number(&v.Databases, 1, 1024, "N")},

		{Name: "maxclients", Group: setting.Clients, Default: "10000", Live: true,
			Help:  "Maximum number of clients. More are refused, but operators have reserved places: see docs/OPERATIONS.md#connections.",
			Value: setting.Number(&v.MaxClients, 1, math.MaxUint32, "N")},
		{Name: "sentinel-names", Group: setting.Clients, Default: "redoubt,mymaster",
			Help:  "Names of this cluster for clients of Redis Sentinel. Every node answers them on --addr.",
			Value: names(&v.SentinelNames)},
		{Name: "timeout", Group: setting.Clients, Default: "0", Live: true,
			Help:  "Close connections that are idle for this number of seconds; 0 = never.",
			Value: setting.Number(&v.TimeoutSeconds, 0, math.MaxInt32, "SECONDS")},
		{Name: "tcp-keepalive", Group: setting.Clients, Default: "300", Live: true,
			Help:  "Seconds between TCP keepalive probes; 0 = off.",
			Value: setting.Number(&v.KeepAliveSeconds, 0, math.MaxInt32, "SECONDS")},
		{Name: "proto-max-bulk-len", Group: setting.Clients, Default: "32mb", Live: true,
			Help:  "Maximum length of one argument of a command.",
			Value: setting.Bytes(&v.MaxBulkBytes, 1<<10, maxCommandBytes)},
		{Name: "client-query-buffer-limit", Group: setting.Clients, Default: "48mb", Live: true,
			Help:  "Maximum length of a command with all its arguments. A command must fit into one log entry.",
			Value: setting.Bytes(&v.MaxQueryBytes, 16<<10, maxCommandBytes)},
		{Name: "maxmemory-clients", Group: setting.Clients, Default: "100%", Live: true,
			Help: "Close the clients with the largest buffers when the requests and waiting replies of all clients need more memory than this. " +
				"N% is a percentage of maxmemory, 0 = no limit.",
			Value: v.ClientMemory.setting()},
		{Name: "tracking-table-max-keys", Group: setting.Clients, Default: "1000000", Live: true,
			Help:  "Number of keys for which CLIENT TRACKING remembers the readers; 0 = no limit. They take at most 256 MB of memory.",
			Value: setting.Number(&v.TrackingMaxKeys, 0, math.MaxInt, "N")},
		{Name: "slowlog-log-slower-than", Group: setting.Clients, Default: "10000", Live: true,
			Help:  "SLOWLOG keeps commands that take at least this number of microseconds; 0 = all, -1 = none.",
			Value: setting.Number(&v.SlowerThanMicros, -1, math.MaxInt, "MICROSECONDS")},
		{Name: "slowlog-max-len", Group: setting.Clients, Default: "128", Live: true,
			Help:  "Number of commands that SLOWLOG keeps.",
			Value: setting.Number(&v.SlowlogMaxLen, 0, math.MaxInt, "N")},
		{Name: "acllog-max-len", Group: setting.Clients, Default: "128", Live: true,
			Help:  "Number of denied commands and failed logins that ACL LOG keeps.",
			Value: setting.Number(&v.ACLLogMaxLen, 0, math.MaxInt, "N")},
		{Name: "latency-monitor-threshold", Group: setting.Clients, Default: "0", Live: true,
			Help:  "LATENCY records events that take at least this number of milliseconds; 0 = none.",
			Value: setting.Number(&v.LatencyThresholdMs, 0, math.MaxInt, "MILLISECONDS")},
		{Name: "client-output-buffer-limit", Group: setting.Clients, Default: "normal 256mb 0 0 pubsub 32mb 8mb 60", Live: true,
			Help: "Close a client if more bytes of replies and messages wait for it than the first number, " +
				"or more than the second number for this many seconds; 0 = no limit. pubsub applies to clients with subscriptions.",
			Value: v.Output.setting()},
	}
}

// masterName is a valid name for SENTINEL, as in Redis.
var masterName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// names is a list of names for SENTINEL.
func names(p *[]string) setting.Value {
	return setting.Value{
		Shape: "NAME,…",
		Text:  func() string { return strings.Join(*p, ",") },
		Set: func(s string) error {
			var names []string
			for _, name := range strings.Split(s, ",") {
				if name = strings.TrimSpace(name); !masterName.MatchString(name) {
					return fmt.Errorf("%q is not a valid name: use letters, digits, '-', '_' and '.'", name)
				}
				names = append(names, name)
			}
			*p = names
			return nil
		},
	}
}
