package config

import (
	"log/slog"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/raft"
)

// Settings is the table of all settings of a node, in the order of the help text. Package cli
// explains most keys of the tags. These are the others:
//
//	min, max  the limits of a number, size or duration; the default of min is 0
//	live      CONFIG SET can change the setting
//	list      the value may be several words without quotes
//	seconds   a duration without a unit is in seconds, as in Redis
//	secret    the value must not appear in logs and reports
//
// The defaults of Redis's settings are those of Redis, except for the length of a command. A command
// must fit into one log entry, and the log takes entries of up to 64 MB.
type Settings struct {
	ID          string `name:"id" group:"Node" placeholder:"NAME" default:"n1" help:"Name of this node: letters, digits, '-', '_' and '.'. It never changes, and no other node may ever use it."`
	Addr        string `name:"addr" placeholder:"HOST:PORT" default:"127.0.0.1:6379" shown:"own address in --cluster, else 127.0.0.1:6379" help:"Address for clients."`
	ClusterAddr string `name:"cluster-addr" placeholder:"HOST:PORT|auto" help:"Address for clients of Redis Cluster. auto is the host of --addr and its port + 100. A node that is not the leader redirects them to the leader. Use this setting on all members or on none."`
	PeerAddr    string `name:"peer-addr" placeholder:"HOST:PORT" shown:"host of --addr (127.0.0.1 if that is any address and there is no --announce), bus port in --cluster, else port + 10000" help:"Address for the other nodes. Without this setting, --announce or a cluster secret, a node that has no other members listens on 127.0.0.1."`
	HTTPAddr    string `name:"http-addr" placeholder:"HOST:PORT" shown:"host of --addr if it is loopback, else 127.0.0.1; port + 1000" help:"Address for HTTP: the console, the REST API, /metrics, /readyz and the others in docs/HTTP.md. \"\" turns HTTP off."`
	DataDir     string `name:"data-dir" placeholder:"DIR" default:"./redoubt-data" help:"Directory for the log and the snapshots. The node creates it if necessary, and locks it."`

	Cluster                 string `name:"cluster" group:"Cluster" placeholder:"LIST" shown:"this node alone" help:"All members, the same list on each node: ID=HOST:PORT[@[BUSHOST:]BUSPORT],… A node with an empty data directory starts with this list. Later the members are in the log, and the list only gives other addresses for members that do not answer."`
	Join                    string `name:"join" placeholder:"LIST" help:"Addresses of members of a running cluster, HOST:PORT,… A node with an empty data directory asks them to add it, and becomes a voter. If --cluster lists this node and none of these addresses knows a leader, the node starts a new cluster. A node with data ignores --join."`
	Announce                string `name:"announce" placeholder:"ADDR" shown:"own address in --cluster, else --addr" help:"Address at which others reach this node, HOST:PORT[@[BUSHOST:]BUSPORT], if it listens on a different one."`
	ClusterAnnounce         string `name:"cluster-announce" placeholder:"HOST:PORT" shown:"host of --announce, port of --cluster-addr" help:"Address at which clients reach --cluster-addr, if it is different."`
	PeerService             string `name:"peer-service" placeholder:"HOST:PORT" help:"Address of a load balancer that leads to the port for nodes of any member, such as a Service of Kubernetes. Nodes find each other through it while DNS still has their old IP addresses."`
	LostData                string `name:"lost-data" enum:"refuse,replace" default:"refuse" help:"What to do if this node has no data but its cluster already has a node with this --id. refuse: exit with code 3. replace: take the place of the lost node under the next free name, ID.2, ID.3, …, and keep that name in the data directory."`
	InitAddr                string `name:"init-addr" placeholder:"HOST:PORT" help:"Address of \"redoubt init\". Nodes without data start a new cluster only while that command runs. Use it where a supervisor restarts nodes that have all lost their data."`
	ClusterSecret           string `name:"cluster-secret" placeholder:"TEXT" secret:"" help:"Secret with which the nodes authenticate each other. It is the same on all nodes. Without it they use --requirepass, or else --masterauth."`
	ClusterSecretFile       string `name:"cluster-secret-file" placeholder:"FILE" help:"File with the cluster secret."`
	ClusterSecretSecond     string `name:"cluster-secret-second" placeholder:"TEXT" secret:"" help:"Second secret, also accepted from other nodes. Use it while you change the secret."`
	ClusterSecretSecondFile string `name:"cluster-secret-second-file" placeholder:"FILE" help:"File with the second secret."`

	RequirePass       string `name:"requirepass" group:"Security" placeholder:"PASSWORD" live:"" secret:"" help:"Password of the default user, for AUTH, HELLO and the REST API."`
	RequirePassSecond string `name:"requirepass-second" placeholder:"PASSWORD" live:"" secret:"" help:"Second password, also accepted. Use it while you change the password."`
	ACLFile           string `name:"aclfile" placeholder:"FILE" help:"File with the users of a new cluster, one per line in the format of ACL LIST. The cluster reads it once, and clients wait until then. A single node also takes a changed file at its start. Give it to all nodes. ACL LOAD and ACL SAVE read and write it."`
	MasterUser        string `name:"masteruser" placeholder:"NAME" help:"User with which a node without data logs in to join, if that is not the default user."`
	MasterAuth        string `name:"masterauth" placeholder:"PASSWORD" secret:"" help:"Password of --masteruser."`
	ProtectedMode     bool   `name:"protected-mode" placeholder:"yes|no" default:"yes" live:"" help:"Refuse to listen on addresses that other machines can reach, unless --requirepass protects clients and HTTP, and --cluster-secret protects the nodes."`
	HTTPToken         string `name:"http-token" placeholder:"TEXT" secret:"" help:"Token for the actions of the console: transfer leadership, take a snapshot, edit keys, run commands that change something. Without a token they work only if --http-addr is a loopback address."`

	TLS            string      `name:"tls" group:"TLS" enum:"no,optional,yes" default:"no" help:"TLS for clients, on --addr and --cluster-addr. optional also accepts plain text on the same port. Use it while you change the clients."`
	TLSReplication string      `name:"tls-replication" enum:"no,optional,yes" default:"no" shown:"as --tls" help:"TLS between the nodes. Each node must have a certificate of the authority. With optional, nodes use TLS where both support it."`
	TLSHTTP        string      `name:"tls-http" enum:"no,optional,yes" default:"no" shown:"as --tls" help:"https on --http-addr. optional accepts http too. Clients need no certificate."`
	TLSCertFile    string      `name:"tls-cert-file" placeholder:"FILE" help:"Certificate of this node in PEM format, followed by the intermediate certificates. The node reads the file again when it changes."`
	TLSKeyFile     string      `name:"tls-key-file" placeholder:"FILE" help:"Private key of the certificate in PEM format, without a password."`
	TLSCAFile      string      `name:"tls-ca-cert-file" placeholder:"FILE" help:"Certificates of the authorities that sign the certificates of clients and nodes, in PEM format."`
	TLSCADir       string      `name:"tls-ca-cert-dir" placeholder:"DIR" help:"Directory with such files, *.crt and *.pem."`
	TLSAuthClients string      `name:"tls-auth-clients" enum:"no,optional,yes" default:"yes" help:"Whether clients need a certificate of the authority. With optional, they need none, but an invalid one is refused."`
	TLSClientUser  string      `name:"tls-auth-clients-user" enum:"off,CN" default:"off" help:"CN: a client logs in as the user whose name is the common name of its certificate. If there is no such user, the client logs in with AUTH."`
	TLSProtocols   TLSVersions `name:"tls-protocols" placeholder:"VERSIONS" shown:"TLSv1.2 TLSv1.3" help:"Accepted versions of TLS."`

	Fsync bool   `name:"fsync" group:"Safety" placeholder:"yes|no" default:"yes" help:"Force every write to disk before the reply. With no, a power failure may lose confirmed writes."`
	Reads string `name:"reads" enum:"linearizable,lease,local" default:"linearizable" help:"linearizable: on any node, a read sees every write that was confirmed before the read began. lease: the same as long as no clock is more than 10 % fast or slow, and the leader answers without asking the others; see docs/CONSISTENCY.md#lease-reads. local: a node answers from its own state, which may be old."`

	Heartbeat          time.Duration `name:"heartbeat" group:"Timing" placeholder:"DURATION" min:"3ms" max:"10s" default:"30ms" help:"Time between two heartbeats of an idle leader."`
	ElectionTimeout    time.Duration `name:"election-timeout" placeholder:"DURATION" min:"10ms" max:"5m" default:"150ms" help:"A follower starts an election if it hears nothing from the leader for this time. Each follower waits a random time between this and twice this. Choose much more than the round trip between nodes and the duration of an fsync."`
	MaxElectionTimeout time.Duration `name:"max-election-timeout" placeholder:"DURATION" max:"5m" default:"4s" help:"While timers or messages are late on a majority of the nodes, the election timeout grows up to this. The command timeout grows by four times as much. With 0 both stay as they are set."`
	CommandTimeout     time.Duration `name:"command-timeout" placeholder:"DURATION" min:"10ms" max:"1h" default:"2s" help:"A command without a result after this time gets an error reply that says whether it may still be executed. Choose less than the read timeout of the clients (often 3 s), because clients repeat commands that get no reply."`
	ShutdownTimeout    time.Duration `name:"shutdown-timeout" placeholder:"DURATION" max:"1h" default:"10s" seconds:"" live:"" help:"Maximum time between SIGTERM and exit. The node uses it to transfer leadership and to finish running commands."`

	MaxMemoryBytes   int64         `name:"maxmemory" group:"Storage" placeholder:"BYTES" default:"0" shown:"a third of the volume, or less if others fill it" live:"" help:"Limit for the data on this node, in memory and on the disk together; 0 = no limit and no eviction, but writes are refused when the keys fill the memory. The lowest value of all members is the limit of the cluster, until CONFIG SET sets another one for the cluster. Above the limit, writes that may need memory are refused, or keys are evicted: see docs/operations/MEMORY.md."`
	Databases        int           `name:"databases" placeholder:"N" min:"1" max:"1024" default:"16" help:"Number of databases for SELECT. It must be the same on every node, and it can never change."`
	ProcessBytes     int64         `name:"max-process-memory" placeholder:"BYTES" default:"0" shown:"that of the container or machine" help:"Use no more memory than this. Values that do not fit stay on the disk: see docs/operations/MEMORY.md."`
	SnapshotBytes    int64         `name:"snapshot-bytes" placeholder:"BYTES" min:"64kb" default:"64mb" shown:"64mb; up to 512mb while a start would replay the log within 2 s, and it takes less than a sixteenth of the free room" help:"Take a snapshot when the log since the last one is larger than this and larger than that snapshot, or earlier if the disk is short. A larger state gets deltas in between."`
	SnapshotInterval time.Duration `name:"snapshot-interval" placeholder:"DURATION" max:"720h" default:"1h" help:"Also take a snapshot when the last one is this old and there were writes since; 0s = never."`
	MinFreeBytes     int64         `name:"min-free-bytes" placeholder:"BYTES" default:"128mb" shown:"128mb, or a tenth of a smaller disk" help:"A node keeps this much of its disk free, besides the room for its next snapshot. A leader that cannot do so transfers leadership. If no majority of the members can, the cluster refuses writes. Reads and deletions continue."`
	ChangesRetention Retention     `name:"changes-retention" placeholder:"BYTES|DURATION" default:"0" live:"" help:"How many changes of keys this node keeps for the feed of changes (docs/HTTP.md#changes): a size such as 1gb, or a time such as 24h; 0 = none. Each node has its own feed. While any node has one, the log of all nodes is about twice as long."`

	MaxClients         int          `name:"maxclients" group:"Clients" placeholder:"N" min:"1" max:"4294967295" default:"10000" live:"" help:"Maximum number of clients. More are refused, but operators have reserved places: see docs/operations/LIMITS.md#connections."`
	EventLoops         int          `name:"event-loops" placeholder:"N" max:"64" default:"1" shown:"half of the processors, 1 to 8; 0 with GOMAXPROCS=1" help:"Number of event loops that serve the connections without TLS, on Linux. With 0, each connection has a goroutine."`
	SentinelNames      Names        `name:"sentinel-names" placeholder:"NAME,…" default:"redoubt,mymaster" help:"Names of this cluster for clients of Redis Sentinel. Every node answers them on --addr."`
	RedisVersion       RedisVersion `name:"redis-version" placeholder:"X.Y.Z" default:"8.6.0" live:"" help:"Version of Redis that INFO and HELLO report. Libraries choose their commands by it. DUMP suits that version. Scripts always see 8.6.0."`
	TimeoutSeconds     int          `name:"timeout" placeholder:"SECONDS" max:"2147483647" default:"0" live:"" help:"Close connections that are idle for this number of seconds; 0 = never."`
	KeepAliveSeconds   int          `name:"tcp-keepalive" placeholder:"SECONDS" max:"2147483647" default:"300" live:"" help:"Seconds between TCP keepalive probes; 0 = off."`
	MaxBulkBytes       int          `name:"proto-max-bulk-len" placeholder:"BYTES" min:"1kb" max:"512mb" default:"32mb" live:"" help:"Maximum length of one argument of a command. Before you raise it, see docs/operations/LIMITS.md#long-values."`
	MaxQueryBytes      int          `name:"client-query-buffer-limit" placeholder:"BYTES" min:"16kb" max:"1gb" default:"48mb" shown:"48mb, or 16mb more than proto-max-bulk-len" live:"" help:"Maximum length of a command with all its arguments, and of a transaction."`
	ClientMemory       ClientMemory `name:"maxmemory-clients" placeholder:"BYTES|N%" default:"100%" live:"" help:"Close the clients with the largest buffers when the requests and waiting replies of all clients need more memory than this. N% is a percentage of maxmemory, 0 = no limit."`
	TrackingMaxKeys    int          `name:"tracking-table-max-keys" placeholder:"N" default:"1000000" live:"" help:"Number of keys for which CLIENT TRACKING remembers the readers; 0 = no limit. They take at most 256 MB of memory."`
	SlowerThanMicros   int          `name:"slowlog-log-slower-than" placeholder:"MICROSECONDS" min:"-1" default:"10000" live:"" help:"SLOWLOG keeps commands that take at least this number of microseconds; 0 = all, -1 = none."`
	SlowlogMaxLen      int          `name:"slowlog-max-len" placeholder:"N" default:"128" live:"" help:"Number of commands that SLOWLOG keeps."`
	ACLLogMaxLen       int          `name:"acllog-max-len" placeholder:"N" default:"128" live:"" help:"Number of denied commands and failed logins that ACL LOG keeps."`
	LatencyThresholdMs int          `name:"latency-monitor-threshold" placeholder:"MILLISECONDS" default:"0" live:"" help:"LATENCY records events that take at least this number of milliseconds; 0 = none."`
	Output             OutputLimits `name:"client-output-buffer-limit" placeholder:"LIMITS" default:"normal 0 0 0 pubsub 32mb 8mb 60" list:"" live:"" help:"Close a client if more bytes of replies and messages wait for it than the first number, or more than the second number for this many seconds; 0 = no limit. Replies never take more than the longest string needs, 512 MB. pubsub applies to clients with subscriptions."`

	ConfigFile     string `name:"config" group:"Process" placeholder:"FILE" help:"File with settings, one \"name value\" per line."`
	Defaults       string `name:"defaults" enum:"machine,container" default:"machine" help:"container gives other defaults, as in the image of Redis: data-dir /data, addr :6379 and protected-mode no. It has no effect in a file. The container image sets it."`
	ImageVariables bool   `name:"image-variables" placeholder:"yes|no" default:"no" help:"As redis-server in a container, obey the variables and files that only the start scripts of Bitnami and Redis Stack read: see docs/MIGRATION.md#replace-an-image. It has an effect only in the environment. The image sets it for a container without a command."`
	StrictPorts    bool   `name:"strict-ports" placeholder:"yes|no" default:"no" help:"If a port is in use, exit with code 2 as for a wrong setting, and not with 1. Then a supervisor does not restart the node, which could take the port while its owner restarts."`
	LogFormat      string `name:"log-format" enum:"auto,text,json" default:"auto" help:"auto is text on a terminal and json otherwise."`
	LogLevel       string `name:"log-level" enum:"debug,info,warn,error" default:"info" live:"" help:"Lowest level that is logged."`
	RunAs          int    `name:"run-as" placeholder:"UID" max:"2147483647" default:"0" help:"If root starts the node, it continues as the owner of the data directory, and gives that user all files there. If root owns the directory and the files of Redis in it, this user takes its place. 0: the node stays root. The container image sets it."`
	Pprof          bool   `name:"pprof" placeholder:"yes|no" default:"no" help:"Serve /debug/pprof/ on --http-addr."`

	Derived `name:"-"` // must be the last field
}

// Derived has the values that no user sets. They follow from the settings or from the machine, or
// only tests change them.
type Derived struct {
	// AsRedis: the node was started as redis-server, see LoadAsRedis.
	AsRedis bool
	// ReplacesValkey: its name, its variables or its directory are those of Valkey.
	ReplacesValkey bool
	// HasNoPeers: the node does not listen on PeerAddr, so it is the only member.
	HasNoPeers bool
	// HidesPeerPort: the node listens on loopback in place of PeerAddr, until it has other members.
	HidesPeerPort bool
	// Bootstrap is the configuration with which an empty data directory starts: the members of
	// --cluster, or only this node. It is empty if the node joins a cluster.
	Bootstrap raft.Configuration
	// Listed has the members of --cluster, even if this node is not one of them.
	Listed raft.Configuration
	// Voters is the number of voters for which values are checked. At the start it follows from --cluster
	// and --join. CONFIG SET uses the current members.
	Voters int
	// Self is this node with the addresses that others use.
	Self raft.Member
	// Certificates is nil if no port uses TLS.
	Certificates *tlsconf.Certificates

	// MaxUnauthenticated is how many more connections than MaxClients may be open. They have not
	// logged in, or have no place yet. They may also use the places that no client has.
	MaxUnauthenticated int
	// MaxConnections is how many connections the limit of open files allows; 0 = no limit.
	MaxConnections int
	// HeapBytes is the memory that the node may use; 0 = no limit. It follows from the machine, or from ProcessBytes.
	HeapBytes int64
	// VolumeBytes is the size of the file system of DataDir at the start; 0 = unknown.
	VolumeBytes int64
	// FollowsDisk says that MaxMemoryBytes comes from the volume, and so changes with the room on it.
	FollowsDisk bool
	// StretchesLog says that nobody has chosen SnapshotBytes, so a log that costs little may grow further.
	StretchesLog bool
	// DefaultMemoryBytes is the part of that on which the limits of clients are based.
	DefaultMemoryBytes int64
	// PlaceTimeout is how long a connection above MaxClients may wait before its first command.
	PlaceTimeout time.Duration
	// AuthTimeout limits the time until a connection must have authenticated.
	AuthTimeout time.Duration
	// WriteTimeout: connections that read nothing for this time are closed.
	WriteTimeout time.Duration
	// ReportTimeout limits how long SUBSCRIBE waits until another node counts the subscriber.
	ReportTimeout time.Duration

	origins map[string]string // name of a setting → source of its value
	ofRedis map[string]string // name of a Parameter → the value that was set; store replaces the map
	leveler *slog.LevelVar    // all copies of the settings share it

	ofCluster    map[string]string // the settings of the cluster that were given at the start
	userLines    [][]byte          // with hashes in place of passwords
	imageHasAOF  bool              // the image that the node replaces has appendonly yes by default
	notes        []string          // warnings that arise while the settings are read; "" is none
	includeDepth int
	pipe         string // a file of settings that cannot be read again
}

// Values of lost-data.
const (
	RefuseLost  = "refuse"
	ReplaceLost = "replace"
)

// InContainer is a value of defaults.
const InContainer = "container"

// UsersByName is a value of tls-auth-clients-user.
const UsersByName = "CN"

// Default returns all settings with their defaults.
func Default() Settings {
	s := Settings{Derived: Derived{
		MaxUnauthenticated: 1024,
		PlaceTimeout:       time.Second,
		AuthTimeout:        10 * time.Second,
		WriteTimeout:       30 * time.Second,
		ReportTimeout:      500 * time.Millisecond,
		origins:            map[string]string{},
		ofCluster:          map[string]string{},
		leveler:            new(slog.LevelVar),
	}}
	for _, row := range Rows() {
		if err := s.Set(row, row.Default); err != nil {
			panic("default of " + row.Name + ": " + err.Error())
		}
	}
	return s
}
