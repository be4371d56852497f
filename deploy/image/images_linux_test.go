package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// swap is a container that was written for another image, with the volume that this image has left behind.
type swap struct {
	name string
	options
	at    string            // where the volume is mounted; "": /data
	old   map[string]string // its files, which have the key "old"
	owner int               // of these files

	healthCheck []string // nil: only that of the image
	password    string
	replies     map[string]string // by command; a reply contains the text
	log         string            // a part of it
	refusal     string            // the container exits with this text
}

const (
	oldRDB = "REDIS0009\xfe\x00\x00\x03old\x03yes\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	oldAOF = "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$3\r\nold\r\n$3\r\nyes\r\n"

	bitnamiData = "/bitnami/redis/data"
)

func dumpIn(dir string) map[string]string { return map[string]string{dir + "/dump.rdb": oldRDB} }

func aofIn(dir string) map[string]string {
	return map[string]string{
		dir + "/appendonlydir/appendonly.aof.manifest":   "file appendonly.aof.1.incr.aof seq 1 type i\n",
		dir + "/appendonlydir/appendonly.aof.1.incr.aof": oldAOF,
	}
}

func swapsOfRedisAndValkey() []swap {
	return []swap{
		{name: "a working directory", options: options{workDir: "/var/lib/redis"}, at: "/var/lib/redis", old: dumpIn(".")},
		{name: "a disk that is not mounted", options: options{command: words("--dir /mnt/redis")}, refusal: "does not exist"},
		{name: "another name of the file", old: map[string]string{"cache.db": oldRDB}, refusal: "--dbfilename cache.db"},
		{name: "the volume of another user", options: options{uid: 1000}, owner: 999, refusal: "belongs to user 999"},
		{name: "a password that Redis ignores", old: dumpIn("."), log: "the environment has REDIS_PASSWORD",
			options: options{command: words("redis-server"), env: words("REDIS_PASSWORD=pw")}},
		{name: "a password of an unknown image", options: options{env: words("REDIS_PASS=pw")}, refusal: "REDIS_PASS"},
		{name: "Valkey", old: dumpIn("."), password: "pw", replies: map[string]string{"config get maxmemory-policy": "lfu"},
			options: options{env: []string{"VALKEY_EXTRA_FLAGS=--requirepass pw --maxmemory-policy volatile-lfu"}}},
		{name: "Valkey in a pod", old: dumpIn("."), password: "pw", options: options{entrypoint: words("valkey-server"),
			env: []string{"VALKEY_EXTRA_FLAGS=--requirepass pw", "REDIS_PORT=tcp://10.0.0.1:6379"}}},
	}
}

func swapsOfBitnami() []swap {
	return []swap{
		{name: "Bitnami", at: bitnamiData, old: aofIn("."), owner: 1001, password: "pw",
			options: options{env: words("REDIS_PASSWORD=pw REDIS_DISABLE_COMMANDS=FLUSHDB,FLUSHALL")},
			replies: map[string]string{"flushall": "NOPERM"}},
		{name: "Bitnami with a new volume", at: bitnamiData, replies: map[string]string{"flushall": "NOPERM"},
			options: options{env: words("ALLOW_EMPTY_PASSWORD=yes REDIS_DISABLE_COMMANDS=FLUSHALL")}},
		{name: "Bitnami's password with /data", options: options{env: words("REDIS_PASSWORD=pw")}, password: "pw"},
		{name: "Bitnami's script and a secret", at: "/bitnami", old: aofIn("redis/data"), owner: 1001, password: "pw",
			healthCheck: words("/opt/bitnami/redis/bin/redis-cli -a pw ping"), options: options{
				command: words("/opt/bitnami/scripts/redis/run.sh --maxmemory 100mb"), uid: 1001,
				env: words("REDIS_PASSWORD_FILE=/run/secrets/pw"), mounts: map[string]string{"/run/secrets/pw": "pw\n"}}},
		{name: "Bitnami's file", at: bitnamiData, old: dumpIn("."), owner: 1001, password: "pw", options: options{
			mounts: map[string]string{"/opt/bitnami/redis/mounted-etc/redis.conf": "requirepass pw\ndaemonize yes"}}},
		{name: "Bitnami's Valkey", at: "/bitnami/valkey/data", old: aofIn("."), owner: 1001, password: "pw", options: options{
			entrypoint: shell("/opt/bitnami/scripts/valkey/entrypoint.sh /run.sh"), env: words("VALKEY_PASSWORD=pw")}},
		{name: "Bitnami's replica", refusal: "remove this container",
			options: options{env: words("REDIS_REPLICATION_MODE=slave REDIS_MASTER_HOST=redis REDIS_PASSWORD=pw")}},
		{name: "an unknown place below /bitnami", at: "/bitnami/data", refusal: "/bitnami/data is mounted"},
	}
}

func swapsOfOtherServers() []swap {
	const timed = "dump-2026-01-02T03:04:05"
	return []swap{
		{name: "Redis Stack", old: aofIn("."), password: "pw",
			options: options{env: []string{"REDIS_ARGS=--requirepass pw --appendonly yes"}}},
		{name: "Redis Stack's file", old: dumpIn("."), password: "pw", options: options{
			command: words("/entrypoint.sh"), mounts: map[string]string{"/redis-stack.conf": "requirepass pw"}}},
		{name: "Redis Stack's program", at: "/var/lib/redis-stack", old: dumpIn("."), password: "pw",
			options: options{command: words("redis-stack-server --requirepass pw")}},
		{name: "KeyDB", old: aofIn("."), healthCheck: shell("keydb-cli ping | grep PONG && pgrep keydb-server"),
			options: options{command: words("keydb-server --appendonly yes --protected-mode no")}},
		{name: "KeyDB's file and variable", old: dumpIn("."), password: "pw", options: options{
			command: words("keydb-server /etc/keydb/keydb.conf --server-threads 2"), env: words("KEYDB_PASSWORD=pw")}},
		{name: "KeyDB's field before each key",
			old: map[string]string{"dump.rdb": strings.Replace(oldRDB, "\x00\x03old", "\xfa\x0bmvcc-tstamp\x011\x00\x03old", 1)}},
		{name: "Dragonfly", password: "pw", healthCheck: shell("/usr/local/bin/healthcheck.sh"),
			options: options{env: words("DFLY_requirepass=pw")}},
		{name: "Dragonfly's command", password: "pw", replies: map[string]string{"config get maxmemory-policy": "lru"},
			options: options{command: words("dragonfly --logtostderr --cache_mode=true --requirepass=pw")}},
		{name: "Dragonfly's snapshot", old: map[string]string{timed + "-summary.dfs": oldRDB}, refusal: "SAVE RDB"},
		{name: "Dragonfly's RDB file", old: map[string]string{timed + ".rdb": oldRDB}, refusal: "rename it to dump.rdb"},
	}
}

// Each container runs with its password and its data, or it exits and says what to change.
func (e *engine) testOtherImages(t *testing.T) {
	for _, list := range [][]swap{swapsOfRedisAndValkey(), swapsOfBitnami(), swapsOfOtherServers()} {
		for _, s := range list {
			t.Run(s.name, func(t *testing.T) { e.testSwap(t, s) })
		}
	}
	t.Run("the files keep their owner", e.testOwnerOfOldFiles)
	t.Run("the data of 0.2.0 stays in use", e.testDataOfEarlierImage)
}

func (e *engine) testSwap(t *testing.T, s swap) {
	volume := t.TempDir()
	for name, content := range s.old {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(volume, name)), 0o755))
		check(t, os.WriteFile(filepath.Join(volume, name), []byte(content), 0o600))
	}
	output(t, "chown", "-R", fmt.Sprint(s.owner), volume)
	s.volumes = map[string]string{cmp.Or(s.at, "/data"): volume}
	if s.refusal != "" {
		c := e.start(t, s.options)
		if code := c.awaitExit(); code == 0 || !strings.Contains(c.log(), s.refusal) {
			t.Errorf("exit code %d, want an error with %q", code, s.refusal)
		}
		return
	}
	client := "redis-cli "
	if s.password != "" {
		client += "-a " + s.password + " "
	}
	for _, starts := range []string{"1", "2"} { // the second container has only the volume of the first
		c := e.start(t, s.options)
		c.awaitHealthy(e.config.Healthcheck.Test[1:])
		if s.healthCheck != nil {
			c.awaitHealthy(s.healthCheck)
		}
		c.wantReply(client+"incr starts", starts)
		if s.password != "" {
			c.wantReply("redis-cli get old", "NOAUTH")
		}
		if s.old != nil {
			c.wantReply(client+"get old", "yes")
		}
		for command, want := range s.replies {
			c.wantReply(client+command, want)
		}
		c.stop()
		if !strings.Contains(c.log(), s.log) {
			t.Errorf("the log lacks %q", s.log)
		}
	}
}

// That image wrote to /data, also beside the volume of another image.
func (e *engine) testDataOfEarlierImage(t *testing.T) {
	o := options{volume: t.TempDir(), volumes: map[string]string{bitnamiData: t.TempDir()}}
	for i, env := range []string{"REDOUBT_DATA_DIR=/data", ""} {
		o.env = words(env)
		c := e.start(t, o)
		c.awaitHealthy(e.config.Healthcheck.Test[1:])
		c.wantReply("redis-cli incr starts", fmt.Sprint(i+1))
		c.stop()
	}
}

// A volume of Bitnami belongs to root, and its files to user 1001. That user must read them after a change back.
func (e *engine) testOwnerOfOldFiles(t *testing.T) {
	volume := t.TempDir()
	check(t, os.WriteFile(filepath.Join(volume, "dump.rdb"), []byte(oldRDB), 0o600))
	check(t, os.Chown(filepath.Join(volume, "dump.rdb"), 1001, 0))
	c := e.start(t, options{volumes: map[string]string{bitnamiData: volume}})
	c.awaitHealthy(e.config.Healthcheck.Test[1:])
	c.wantUser(1001)
}
