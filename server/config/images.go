package config

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// image says where the image of another server takes its settings from, beside the command line, and where it
// keeps its data. images_read.go and images_data.go apply this table. docs/MIGRATION.md repeats it for users.
type image struct {
	isValkey bool

	// needsScript: the start script of the image reads the variables and files, and its server does not. Other
	// images ignore variables with these names. So they count only with image-variables, or with the volume.
	needsScript bool
	variables   []variable // in the order in which they apply
	// flagPrefix: each variable with this prefix is a flag of the server, and the other way round.
	flagPrefix string

	files     []string    // of settings; those that exist apply in this order
	afterFile [][2]string // settings with which the script overrides such a file

	volume  string // users mount their volume here or below
	dataDir string // in the volume
	hasAOF  bool   // appendonly is yes by default

	needsPassword bool // it does not start without one, unless the user allows that
}

func images() []image {
	return []image{
		bitnami("redis"), bitnami("valkey"), bitnami("keydb"), redisStack(), valkey(), keyDB(), dragonfly(),
	}
}

func valkey() image {
	return image{isValkey: true, variables: []variable{{"VALKEY_EXTRA_FLAGS", holdsFlags}}}
}

func keyDB() image {
	password := func(r *imageReader, value string) error { return r.addFlags("--requirepass", value) }
	return image{variables: []variable{{"KEYDB_PASSWORD", password}}, files: []string{"/etc/keydb/keydb.conf"}}
}

func redisStack() image {
	return image{
		needsScript: true,
		variables: []variable{
			{"REDISEARCH_ARGS", holdsArgumentsOf("redisearch.so")},
			{"REDISBLOOM_ARGS", holdsArgumentsOf("redisbloom.so")},
			{"REDISTIMESERIES_ARGS", holdsArgumentsOf("redistimeseries.so")},
			{"REDIS_ARGS", holdsFlags},
			{"REDIS_DATA_DIR", namesDataDir},
		},
		files:     []string{"/opt/redis-stack/etc/redis-stack.conf", "/redis-stack.conf"},
		afterFile: [][2]string{{"dir", ""}, {"protected-mode", "no"}, {"daemonize", "no"}},
		volume:    "/var/lib/redis-stack",
		dataDir:   "/var/lib/redis-stack",
	}
}

func bitnami(server string) image {
	prefix, home := strings.ToUpper(server)+"_", "/opt/bitnami/"+server
	return image{
		isValkey:    server == "valkey",
		needsScript: true,
		variables: []variable{
			{prefix + "PASSWORD", sets("requirepass")},
			{prefix + "ACLFILE", sets("aclfile")},
			{prefix + "DISABLE_COMMANDS", deniesCommands},
			{prefix + "PORT_NUMBER", sets("port")},
			{prefix + "ALLOW_REMOTE_CONNECTIONS", chooses("bind", "* -::*", "127.0.0.1 -::1")},
			{prefix + "TLS_ENABLED", enablesTLS(prefix)},
			{prefix + "AOF_ENABLED", chooses("appendonly", "yes", "no")},
			{prefix + "RDB_POLICY_DISABLED", disablesSaves},
			{prefix + "RDB_POLICY", holdsSavePoints},
			{prefix + "DATA_DIR", namesDataDir},
			{prefix + "OVERRIDES_FILE", sets("include")},
			{prefix + "EXTRA_FLAGS", holdsFlags},
			{prefix + "REPLICATION_MODE", mustBePrimary},
			{prefix + "NODES", isRefused(parameters()["cluster-enabled"].Why)},
			{prefix + "SENTINEL_QUORUM", isRefused(whyNoSentinel)},
			{prefix + "MASTER_SET", isRefused(whyNoSentinel)},
			{prefix + "PRIMARY_SET", isRefused(whyNoSentinel)},
		},
		files: []string{
			home + "/etc/" + server + ".conf",
			home + "/mounted-etc/" + server + ".conf",
			home + "/mounted-etc/overrides.conf",
		},
		afterFile: [][2]string{{"daemonize", "no"}},
		volume:    "/bitnami",
		dataDir:   "/bitnami/" + server + "/data",
		hasAOF:    true,

		needsPassword: true,
	}
}

const whyNoSentinel = "Remove the containers of Sentinel: every node answers its clients, see sentinel-names."

func dragonfly() image {
	i := image{flagPrefix: "DFLY_", variables: []variable{
		{"DFLY_PASSWORD", sets("requirepass")},
		{"DFLY_dbnum", sets("databases")},
		{"DFLY_cache_mode", chooses("maxmemory-policy", "allkeys-lru", "noeviction")},
	}}
	const sameNames = "requirepass aclfile bind port unixsocket dir dbfilename maxmemory maxclients"
	for name := range strings.FieldsSeq(sameNames) {
		i.variables = append(i.variables, variable{i.flagPrefix + name, sets(name)})
	}
	for _, name := range strings.Fields(`DEV_ENV logtostderr alsologtostderr minloglevel version_check hz
		proactor_threads conn_io_threads num_shards force_epoll lock_on_hashtags default_lua_flags keys_output_limit
		snapshot_cron save_schedule df_snapshot_format nodf_snapshot_format primary_port_http_enabled`) {
		i.variables = append(i.variables, variable{i.flagPrefix + name, hasNoEffect})
	}
	return i
}

// dragonflyFiles are the patterns of the files in which Dragonfly saves its data.
var dragonflyFiles = []string{"*.dfs", "*-????-??-??T??:??:??.rdb"}

// mayProtect matches the names of variables with which some image may protect its server.
var mayProtect = regexp.MustCompile(`^(REDIS|VALKEY|KEYDB|DRAGONFLY)_(\w*_)?` +
	`((REQUIRE)?PASS(WORD|WD)?|PWD?|AUTH|ACL(FILE)?|ARGS|FLAGS|OPTIONS|OPTS)(_FILE)?$`)

// allowsNoPassword is the variable with which a user says that the node may be open. It comes from Bitnami.
const allowsNoPassword = "ALLOW_EMPTY_PASSWORD"

// variable is an environment variable of an image. NAME_FILE may name a file with its value.
type variable struct {
	name  string
	apply effect
}

// effect gets a value that is not empty. Its error must not contain the value, which may be a password.
type effect func(r *imageReader, value string) error

func hasNoEffect(*imageReader, string) error { return nil }

// sets gives a setting the value, unless a file or a flag sets it.
func sets(name string) effect {
	return func(r *imageReader, value string) error {
		r.set(name, value)
		return nil
	}
}

func chooses(name, ifYes, ifNo string) effect {
	return func(r *imageReader, value string) error {
		if isYes(value) {
			r.set(name, ifYes)
		} else {
			r.set(name, ifNo)
		}
		return nil
	}
}

func isYes(value string) bool {
	return slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value))
}

// holdsFlags splits the value as the scripts do: at spaces, and quotes are ordinary characters.
func holdsFlags(r *imageReader, value string) error { return r.addFlags(strings.Fields(value)...) }

func holdsArgumentsOf(module string) effect {
	return func(r *imageReader, value string) error { return holdsFlags(r, "--loadmodule "+module+" "+value) }
}

func disablesSaves(r *imageReader, value string) error {
	if isYes(value) {
		r.set("save", "")
	}
	return nil
}

// holdsSavePoints takes the form of Bitnami, such as 900#1 300#10.
func holdsSavePoints(r *imageReader, value string) error {
	r.set("save", strings.ReplaceAll(value, "#", " "))
	return nil
}

// namesDataDir does not set dir. Many users have a path of the host in this variable, for their compose file.
func namesDataDir(r *imageReader, value string) error {
	r.namedDirs = append(r.namedDirs, value)
	return nil
}

func deniesCommands(r *imageReader, value string) error {
	r.denied = append(r.denied, strings.Fields(strings.ReplaceAll(value, ",", " "))...)
	return nil
}

func isRefused(why string) effect {
	return func(*imageReader, string) error { return errors.New("this variable is refused. " + why) }
}

func mustBePrimary(_ *imageReader, value string) error {
	if value == "master" || value == "primary" {
		return nil
	}
	return errors.New("a node cannot be the replica of a Redis, so remove this container. " +
		parameters()["replicaof"].Why)
}

// enablesTLS follows Bitnami: the port without TLS stays open only if its number differs.
func enablesTLS(prefix string) effect {
	return func(r *imageReader, value string) error {
		if !isYes(value) {
			return nil
		}
		port := cmp.Or(r.lookUp(prefix+"TLS_PORT_NUMBER"), r.lookUp(prefix+"TLS_PORT"), "6379")
		if port == cmp.Or(r.lookUp(prefix+"PORT_NUMBER"), "6379") {
			r.set("port", "0")
		}
		r.set("tls-port", port)
		for _, pair := range [][2]string{
			{"TLS_CERT_FILE", "tls-cert-file"}, {"TLS_KEY_FILE", "tls-key-file"},
			{"TLS_KEY_FILE_PASS", "tls-key-file-pass"}, {"TLS_AUTH_CLIENTS", "tls-auth-clients"},
			{"TLS_CA_FILE", "tls-ca-cert-file"}, {"TLS_CA_DIR", "tls-ca-cert-dir"},
		} {
			if value := r.lookUp(prefix + pair[0]); value != "" {
				r.set(pair[1], value)
			}
		}
		return nil
	}
}
