package config

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestFlagsOfRedis(t *testing.T) {
	for _, tt := range []struct{ args, name, want string }{
		{"--save 60 1 --appendonly yes", "save", "60 1"},
		{"--save 60 1 --save= --id a", "save", ""},
		{"--save --hz=20", "hz", "20"},
		{"--lua-time-limit 7", "busy-reply-threshold", "7"},
		{"--appendfsync everysec", "appendfsync", "everysec"},
		{"--appendfsync no --fsync no", "appendfsync", "no"},
		{"--loglevel WARNING", "log-level", "warn"},
		{"--loglevel verbose", "loglevel", "verbose"},
		{"--log-format legacy", "log-format", "text"},
		{"--log-format logfmt", "log-format", "text"},
		{"--log-level error", "loglevel", "nothing"},
		{"--shutdown-timeout 90", "shutdown-timeout", "90"},
		{"--search-on-oom fail", "search-on-oom", "fail"},
		{"--port 7000", "peer-addr", "127.0.0.1:17000"},
		{"--port 7000 --bind ::1 -127.0.0.1", "addr", "[::1]:7000"},
		{"--bind * -::* --requirepass p", "addr", "0.0.0.0:6379"},
		{"--port 7000 --id a --cluster a=127.0.0.2:6000", "addr", "127.0.0.2:7000"},
		{"--bind 127.0.0.3 --id a --cluster a=127.0.0.2:6000", "addr", "127.0.0.3:6000"},
		{"--client-output-buffer-limit normal 1 2 3", "client-output-buffer-limit", "normal 1 2 3 slave 0 0 0 pubsub 33554432 8388608 60"},
	} {
		if got := load(t, strings.Fields(tt.args)...).Parameters()[tt.name]; got != tt.want {
			t.Errorf("%s: %s is %q, want %q", tt.args, tt.name, got, tt.want)
		}
	}
}

func TestRefusedFlagsOfRedis(t *testing.T) {
	for args, want := range map[string]string{
		"--appendfsync always --fsync no":                 "only no is accepted",
		"--slave-serve-stale-data no --reads local":       "only yes is accepted",
		"--replica-priority 0":                            "Every voter can become the leader",
		"--supervised upstart":                            "upstart is not accepted",
		"--replicaof 10.0.0.1 6379":                       "redoubt import",
		"--port 0":                                        "only with TLS or unixsocket",
		"--tls-port 6380":                                 "TLS needs a certificate",
		"--cluster-enabled yes":                           "use cluster-addr",
		"--search-on-oom return":                          "never a part of the result",
		"--bind 127.0.0.1 10.0.0.1":                       "there is no password",
		"--unixsocketperm 999":                            "octal number",
		"--port 0 --unixsocket s --peer-addr 127.0.0.1:1": "need a port for clients",
		"--maxmemory-nodes 1":                             "only the nodes can set it",
		"--tls-cluster yes":                               "set tls-replication yes",
		"--tls-ciphers HIGH":                              "cannot be changed",
		"--tls-key-file-pass hunter2":                     "without a password",
		"--bind 0.0.0.0":                                  "there is no password",
		"--maxmemory-policy oldest":                       "--maxmemory-policy: argument must be one of",
		"--hz 1 2":                                        "--hz takes one value, not 2",
		"--hz often":                                      "--hz: argument couldn't be parsed into an integer",
		"--save 60":                                       "--save: Invalid save parameters",
	} {
		_, err := Load(strings.Fields(args), nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want …%s…", args, err, want)
		}
	}
}

func TestMinReplicasToWriteAtTheStart(t *testing.T) {
	const three = "--id a --cluster a=127.0.0.1:7001,b=127.0.0.1:7002,c=127.0.0.1:7003"
	for args, most := range map[string]int{
		"--id a": 0,
		three:    1,
		three + ",d=127.0.0.1:7004,e=127.0.0.1:7005": 2,
		"--id d --join 127.0.0.1:7001":               1,
	} {
		load(t, strings.Fields(fmt.Sprint(args, " --min-replicas-to-write ", most))...)
		_, err := Load(strings.Fields(fmt.Sprint(args, " --min-replicas-to-write ", most+1)), nil)
		if err == nil || !strings.Contains(err.Error(), "a majority of the voters") {
			t.Errorf("%s with %d: %v, want a refusal", args, most+1, err)
		}
	}
}

func TestFileOfRedis(t *testing.T) {
	c := load(t, "--hz", "30", "--config", writeFile(t, `bind 127.0.0.1 -::1
port 7000
save 900 1
save 300 10
hz 20
appendonly yes
maxmemory-policy noeviction
notify-keyspace-events ""
client-output-buffer-limit normal 1mb 0 0
client-output-buffer-limit pubsub 2mb 0 0`))
	got := c.Parameters()
	if c.Addr != "127.0.0.1:7000" || got["save"] != "900 1 300 10" || got["hz"] != "30" || c.Output.String() != "normal 1mb 0 0 pubsub 2mb 0 0" {
		t.Errorf("addr %s, save %q, hz %s, limits %v", c.Addr, got["save"], got["hz"], c.Output)
	}
	want := "these parameters of Redis have no effect: hz, save"
	if w := c.Warnings(); len(w) != 1 || w[0] != want {
		t.Errorf("warnings %q, want %q", w, want)
	}
	var shown bytes.Buffer
	c.Show(&shown)
	if !strings.Contains(strings.Join(strings.Fields(shown.String()), " "), "hz 30 flag") {
		t.Errorf("hz is not shown:\n%s", &shown)
	}
}

func TestLogLevelChangesOnlyWhenItIsPublished(t *testing.T) {
	started := load(t, "--loglevel", "warning")
	level, changed := started.Leveler(), *started
	if why, _ := changed.SetParameter("loglevel", "debug"); why != "" || level.Level() != slog.LevelWarn {
		t.Errorf("before: %q, level %v", why, level.Level())
	}
	changed.PublishLogLevel()
	if level.Level() != slog.LevelDebug {
		t.Errorf("after: level %v", level.Level())
	}
}
