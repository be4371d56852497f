package config

import (
	"cmp"
	"math"
	"slices"
	"time"

	"redoubt/secure"
	"redoubt/server"
	"redoubt/setting"
)

// Default returns all settings with their defaults.
func Default() Settings {
	s := Settings{Values: server.DefaultValues()}
	setting.SetDefaults(s.ProcessRows())
	return s
}

// Rows returns all settings in the order of the help text. They read and write s.
func (s *Settings) Rows() []setting.Row {
	all := append(s.Values.Rows(), s.ProcessRows()...)
	slices.SortStableFunc(all, func(a, b setting.Row) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// Row returns the setting with this name.
func (s *Settings) Row(name string) (row setting.Row, ok bool) {
	for _, row := range s.Rows() {
		if row.Name == name {
			return row, true
		}
	}
	return row, false
}

// ProcessRows returns the settings that are not among server.Values. CONFIG SET cannot change them.
func (s *Settings) ProcessRows() []setting.Row {
	return slices.Concat(s.nodeRows(), s.clusterRows(), s.tlsRows(), s.timingRows(), s.otherRows())
}

func (s *Settings) nodeRows() []setting.Row {
	return []setting.Row{
		{Name: "id", Group: setting.Node, Default: "n1",
			Help:  "Name of this node: letters, digits, '-', '_' and '.'. It never changes, and no other node may ever use it.",
			Value: setting.Text(&s.ID, "NAME")},
		{Name: "addr", Group: setting.Node, Default: "127.0.0.1:6379", Shown: "own address in --cluster, else 127.0.0.1:6379",
			Help:  "Address for clients.",
			Value: setting.Text(&s.Addr, "HOST:PORT")},
		{Name: "cluster-addr", Group: setting.Node,
			Help: "Address for clients of Redis Cluster. auto is the host of --addr and its port + 100. " +
				"A node that is not the leader redirects them to the leader. Use this setting on all members or on none.",
			Value: setting.Text(&s.ClusterAddr, "HOST:PORT|auto")},
		{Name: "peer-addr", Group: setting.Node, Shown: "host of --addr (127.0.0.1 if that is any address and there is no --announce), bus port in --cluster, else port + 10000",
			Help:  "Address for the other nodes.",
			Value: setting.Text(&s.PeerAddr, "HOST:PORT")},
		{Name: "http-addr", Group: setting.Node, Shown: "host of --addr if it is loopback, else 127.0.0.1; port + 1000",
			Help:  "Address for HTTP: the console, the REST API, /metrics, /readyz and the others in docs/HTTP.md. \"\" turns HTTP off.",
			Value: setting.Text(&s.HTTPAddr, "HOST:PORT")},
		{Name: "data-dir", Group: setting.Node, Default: "./redoubt-data",
			Help:  "Directory for the log and the snapshots. The node creates it if necessary, and locks it.",
			Value: setting.Text(&s.DataDir, "DIR")},
	}
}

func (s *Settings) clusterRows() []setting.Row {
	return []setting.Row{
		{Name: "cluster", Group: setting.Cluster, Shown: "this node alone",
			Help: "All members, the same list on each node: ID=HOST:PORT[@[BUSHOST:]BUSPORT],… A node with an empty data directory starts with this list. " +
				"Later the members are in the log, and the list only gives other addresses for members that do not answer.",
			Value: setting.Text(&s.Cluster, "LIST")},
		{Name: "join", Group: setting.Cluster,
			Help: "Addresses of members of a running cluster, HOST:PORT,… A node with an empty data directory asks them to add it, and becomes a voter. " +
				"Together with --cluster, this happens only if --cluster does not list this node. A node with data ignores --join.",
			Value: setting.Text(&s.Join, "LIST")},
		{Name: "announce", Group: setting.Cluster, Shown: "own address in --cluster, else --addr",
			Help:  "Address at which others reach this node, HOST:PORT[@[BUSHOST:]BUSPORT], if it listens on a different one.",
			Value: setting.Text(&s.Announce, "ADDR")},
		{Name: "cluster-announce", Group: setting.Cluster, Shown: "host of --announce, port of --cluster-addr",
			Help:  "Address at which clients reach --cluster-addr, if it is different.",
			Value: setting.Text(&s.ClusterAnnounce, "HOST:PORT")},
		{Name: "lost-data", Group: setting.Cluster, Default: RefuseLost,
			Help: "What to do if this node has no data but its cluster already has a node with this --id. refuse: exit with code 3. " +
				"replace: take the place of the lost node under the next free name, ID.2, ID.3, …, and keep that name in the data directory.",
			Value: setting.Choice(&s.LostData, RefuseLost, ReplaceLost)},
		{Name: "cluster-secret", Group: setting.Cluster, Secret: true,
			Help:  "Secret with which the nodes authenticate each other. It is the same on all nodes. Without it they use --requirepass, or else --masterauth.",
			Value: setting.Text(&s.ClusterSecret, "TEXT")},
		{Name: "cluster-secret-file", Group: setting.Cluster,
			Help:  "File with the cluster secret.",
			Value: setting.Text(&s.ClusterSecretFile, "FILE")},
		{Name: "cluster-secret-second", Group: setting.Cluster, Secret: true,
			Help:  "Second secret, also accepted from other nodes. Use it while you change the secret.",
			Value: setting.Text(&s.ClusterSecretSecond, "TEXT")},
		{Name: "cluster-secret-second-file", Group: setting.Cluster,
			Help:  "File with the second secret.",
			Value: setting.Text(&s.ClusterSecretSecondFile, "FILE")},
	}
}

func (s *Settings) tlsRows() []setting.Row {
	modes := []string{secure.No, secure.Optional, secure.Yes}
	return []setting.Row{
		{Name: "tls", Group: setting.TLS, Default: secure.No,
			Help: "TLS for clients, on --addr and --cluster-addr. optional also accepts plain text on the same port. " +
				"Use it while you change the clients.",
			Value: setting.Choice(&s.TLS, modes...)},
		{Name: "tls-replication", Group: setting.TLS, Default: secure.No, Shown: "as --tls",
			Help: "TLS between the nodes. Each node must have a certificate of the authority. " +
				"With optional, nodes use TLS where both support it.",
			Value: setting.Choice(&s.TLSReplication, modes...)},
		{Name: "tls-http", Group: setting.TLS, Default: secure.No, Shown: "as --tls",
			Help:  "https on --http-addr. optional accepts http too. Clients need no certificate.",
			Value: setting.Choice(&s.TLSHTTP, modes...)},
		{Name: "tls-cert-file", Group: setting.TLS,
			Help:  "Certificate of this node in PEM format, followed by the intermediate certificates. The node reads the file again when it changes.",
			Value: setting.Text(&s.TLSFiles.Cert, "FILE")},
		{Name: "tls-key-file", Group: setting.TLS,
			Help:  "Private key of the certificate in PEM format, without a password.",
			Value: setting.Text(&s.TLSFiles.Key, "FILE")},
		{Name: "tls-ca-cert-file", Group: setting.TLS,
			Help:  "Certificates of the authorities that sign the certificates of clients and nodes, in PEM format.",
			Value: setting.Text(&s.TLSFiles.CA, "FILE")},
		{Name: "tls-ca-cert-dir", Group: setting.TLS,
			Help:  "Directory with such files, *.crt and *.pem.",
			Value: setting.Text(&s.TLSFiles.CADir, "DIR")},
		{Name: "tls-auth-clients", Group: setting.TLS, Default: secure.Yes,
			Help:  "Whether clients need a certificate of the authority. With optional, they need none, but an invalid one is refused.",
			Value: setting.Choice(&s.TLSAuthClients, modes...)},
		{Name: "tls-auth-clients-user", Group: setting.TLS, Default: UsersByPassword,
			Help: "CN: a client logs in as the user whose name is the common name of its certificate. " +
				"If there is no such user, the client logs in with AUTH.",
			Value: setting.Choice(&s.TLSClientUser, UsersByPassword, UsersByName)},
		{Name: "tls-protocols", Group: setting.TLS, Shown: "TLSv1.2 TLSv1.3",
			Help:  "Accepted versions of TLS.",
			Value: protocols(&s.TLSProtocols)},
	}
}

func (s *Settings) timingRows() []setting.Row {
	return []setting.Row{
		{Name: "heartbeat", Group: setting.Timing, Default: "30ms",
			Help:  "Time between two heartbeats of an idle leader.",
			Value: setting.Duration(&s.Heartbeat, 3*time.Millisecond, 10*time.Second)},
		{Name: "election-timeout", Group: setting.Timing, Default: "150ms",
			Help: "A follower starts an election if it hears nothing from the leader for this time. Each follower waits a random time between this and twice this. " +
				"Choose much more than the round trip between nodes and the duration of an fsync.",
			Value: setting.Duration(&s.ElectionTimeout, 10*time.Millisecond, 5*time.Minute)},
		{Name: "max-election-timeout", Group: setting.Timing, Default: "4s",
			Help: "While timers or messages are late on a majority of the nodes, the election timeout grows up to this. " +
				"The command timeout grows by four times as much. With 0 both stay as they are set.",
			Value: setting.Duration(&s.MaxElectionTimeout, 0, 5*time.Minute)},
		{Name: "command-timeout", Group: setting.Timing, Default: "2s",
			Help: "A command without a result after this time gets an error reply that says whether it may still be executed. " +
				"Choose less than the read timeout of the clients (often 3 s), because clients repeat commands that get no reply.",
			Value: setting.Duration(&s.CommandTimeout, 10*time.Millisecond, time.Hour)},
		{Name: "shutdown-timeout", Group: setting.Timing, Default: "10s",
			Help:  "Maximum time between SIGTERM and exit. The node uses it to transfer leadership and to finish running commands.",
			Value: setting.Duration(&s.ShutdownTimeout, 0, time.Hour)},
	}
}

func (s *Settings) otherRows() []setting.Row {
	return []setting.Row{
		{Name: "http-token", Group: setting.Security, Secret: true,
			Help: "Token for the actions of the console: transfer leadership, take a snapshot. " +
				"Without a token they work only if --http-addr is a loopback address.",
			Value: setting.Text(&s.HTTPToken, "TEXT")},

		{Name: "fsync", Group: setting.Safety, Default: "yes",
			Help:  "Force every write to disk before the reply. With no, a power failure may lose acknowledged writes.",
			Value: setting.Switch(&s.Fsync)},
		{Name: "reads", Group: setting.Safety, Default: "linearizable",
			Help: "linearizable: on any node, a read sees every write that was acknowledged before the read began. " +
				"local: a node answers from its own state, which may be old.",
			Value: setting.Choice(&s.Reads, "linearizable", "local")},

		{Name: "snapshot-bytes", Group: setting.Storage, Default: "64mb",
			Help:  "Take a snapshot when the log since the last one is larger than this and larger than half of that snapshot.",
			Value: setting.Bytes(&s.SnapshotBytes, 64<<10, math.MaxInt64)},
		{Name: "snapshot-interval", Group: setting.Storage, Default: "1h",
			Help:  "Also take a snapshot when the last one is this old and there were writes since; 0s = never.",
			Value: setting.Duration(&s.SnapshotInterval, 0, 30*24*time.Hour)},
		{Name: "min-free-bytes", Group: setting.Storage, Default: "128mb", Shown: "128mb, or a tenth of a smaller disk",
			Help: "A leader with less free disk space than this transfers leadership. " +
				"If no majority of the members has this much, the cluster refuses writes. Reads continue.",
			Value: setting.Bytes(&s.MinFreeBytes, 0, math.MaxInt64)},
		{Name: "changes-retention", Group: setting.Storage, Default: "0",
			Help: "How many changes of keys this node keeps for the feed of changes (docs/HTTP.md#changes): a size such as 1gb, or a time such as 24h; " +
				"0 = none. Each node has its own feed.",
			Value: retention(&s.ChangesRetention)},

		{Name: "config", Group: setting.Process,
			Help:  "File with settings, one \"name value\" per line.",
			Value: setting.Text(&s.ConfigFile, "FILE")},
		{Name: "log-format", Group: setting.Process, Default: "auto",
			Help:  "auto is text on a terminal and json otherwise.",
			Value: setting.Choice(&s.LogFormat, "auto", "text", "json")},
		{Name: "log-level", Group: setting.Process, Default: "info",
			Help:  "Lowest level that is logged.",
			Value: setting.Choice(&s.LogLevel, "debug", "info", "warn", "error")},
		{Name: "pprof", Group: setting.Process, Default: "no",
			Help:  "Serve /debug/pprof/ on --http-addr.",
			Value: setting.Switch(&s.Pprof)},
	}
}
