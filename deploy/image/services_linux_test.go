package main

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// service is a container that was written for the image of Redis or Valkey, or for that of redoubt 0.1.0.
type service struct {
	name string
	options
	hostDir     *int     // the owner of a directory of the host as /data; nil: a volume of Docker
	healthCheck []string // nil: only that of the image

	client  string            // options with which the application connects
	replies map[string]string // by command; a reply contains the text
	open    string            // the ports that other machines reach; "": 6379
	user    *int              // of the node; nil: 999
}

func words(line string) []string { return strings.Fields(line) }

func shell(script string) []string { return []string{"sh", "-c", script} }

var (
	ping      = words("redis-cli ping")
	pingShell = shell("redis-cli ping | grep PONG")
	refused   = map[string]string{"auth wrong": "WRONGPASS"}
)

func servicesWithFlags() []service {
	return []service{
		{name: "nothing"},
		{name: "only a health check", healthCheck: ping},
		{name: "a health check in a shell", healthCheck: shell("redis-cli ping || exit 1")},
		{name: "a health check that writes", healthCheck: words("redis-cli --raw incr ping")},
		{name: "a health check in bash", healthCheck: []string{"bash", "-c", `[[ "$(redis-cli ping)" == PONG ]]`}},
		{name: "a health check of the port", healthCheck: shell("printf 'PING\\r\\n' | nc 127.0.0.1 6379 | grep -q PONG")},
		{name: "flags alone", options: options{command: words("--appendonly yes")}, healthCheck: pingShell},
		{name: "redis-server alone", options: options{command: words("redis-server")}, healthCheck: ping},
		{name: "snapshots and a log level", healthCheck: words("redis-cli -h localhost -p 6379 ping"),
			options: options{command: words("redis-server --save 60 1 --loglevel warning")}},
		{name: "a password", options: options{command: words("redis-server --appendonly yes --requirepass pw")},
			healthCheck: words("redis-cli -a pw ping"), client: "-a pw", replies: refused},
		{name: "a health check without the password", healthCheck: ping, client: "-a pw", replies: refused,
			options: options{command: words("--requirepass pw --maxmemory-policy noeviction")}},
		{name: "the password of the client in the environment", healthCheck: pingShell, replies: refused,
			options: options{command: words("redis-server --requirepass pw"), env: words("REDISCLI_AUTH=pw")}},
		{name: "valkey", options: options{command: words("valkey-server --save 30 1 --requirepass pw")},
			healthCheck: shell("valkey-cli --no-auth-warning --pass pw ping | grep -q PONG"), client: "-a pw"},
		{name: "a cache", healthCheck: ping, replies: map[string]string{"config get maxmemory-policy": "allkeys-lru"},
			options: options{command: words("redis-server --maxmemory 200mb --maxmemory-policy allkeys-lru")}},
		{name: "events", options: options{command: words("redis-server --notify-keyspace-events Ex")},
			replies: map[string]string{"config get notify-keyspace-events": "xE"}},
		{name: "no persistence, and a flag with its value", client: "-a pw", replies: refused,
			options: options{command: []string{"--save", "", "--appendonly", "no", "--requirepass pw"}}},
		{name: "another port", options: options{command: words("redis-server --port 6380")},
			healthCheck: words("redis-cli -p 6380 ping"), client: "-p 6380", open: "6380"},
		{name: "only this machine", options: options{command: words("redis-server --bind 127.0.0.1")}, open: "none"},
		{name: "another directory", options: options{command: shell("mkdir redis && redis-server --dir /data/redis")}},
		{name: "a health check with nc", healthCheck: shell("nc -z localhost 6379 && ! nc -zv -w 1 127.0.0.1 1")},
		{name: "a health check with /dev/tcp", healthCheck: words("timeout 5 bash -c </dev/tcp/localhost/6379")},
		{name: "a health check with pgrep", healthCheck: shell("pgrep redis-server && ! pgrep -x redis")},
		{name: "a socket", options: options{command: words("redis-server --unixsocket /tmp/s --unixsocketperm 770")},
			healthCheck: shell("redis-cli -s /tmp/s ping && stat -c %a /tmp/s | grep 770"), client: "-s /tmp/s"},
	}
}

func servicesWithFilesAndShells() []service {
	file := func(path, content string, command ...string) options {
		return options{command: append(command, path), mounts: map[string]string{path: content}}
	}
	return []service{
		{name: "a file", healthCheck: pingShell, replies: map[string]string{"config get maxmemory-policy": "volatile-lru"},
			options: file("/usr/local/etc/redis/redis.conf", "maxmemory 0\nmaxmemory-policy volatile-lru\n", "valkey-server")},
		{name: "a file alone", options: file("/etc/redis.conf", "requirepass pw\ndir ./\n"), client: "-a pw", replies: refused},
		{name: "a file in the volume", options: file("/data/redis.conf", "appendonly yes\n", "redis-server"), hostDir: new(0)},
		{name: "a file wins against the image", client: "-p 7000", open: "none",
			options:     file("/etc/redis/redis.conf", "bind 127.0.0.1 -::1\nport 7000\ndir /tmp\n", "redis-server"),
			healthCheck: shell("redis-cli -p 7000 ping && test -d /tmp/wal")},
		{name: "a shell expands the password", client: "-a pw", replies: refused,
			options:     options{command: shell(`redis-server --requirepass "$PASSWORD"`), env: words("PASSWORD=pw")},
			healthCheck: shell(`[ "$(redis-cli -a "$PASSWORD" ping)" = PONG ]`)},
		{name: "a shell reads a secret", client: "-a pw", replies: refused, hostDir: new(0), options: options{
			command: shell(`exec valkey-server --appendonly yes --requirepass "$(cat /run/secrets/password)"`),
			mounts:  map[string]string{"/run/secrets/password": "pw\n"}}},
		{name: "a shell writes a file with users", client: "--user app -a pw", options: options{
			entrypoint: words("/bin/sh /start.sh"), mounts: map[string]string{"/start.sh": `cat >/redis.conf <<END
requirepass other
user app on >pw ~* +@all -flushall
END
exec redis-server /redis.conf`}}, replies: map[string]string{"flushall": "NOPERM"}},
		{name: "a shell calls the entry script", options: options{entrypoint: shell("docker-entrypoint.sh --save 20 1")}},
		{name: "the command of a pod", options: options{entrypoint: words("redis-server")}, hostDir: new(0), healthCheck: ping},
	}
}

func servicesWithUsers() []service {
	none := []string{}
	return []service{
		{name: "a directory of root", hostDir: new(0)},
		{name: "a new directory outside the volume", options: options{env: words("REDOUBT_DATA_DIR=/var/lib/redis")}},
		{name: "a directory of a user", hostDir: new(1000), user: new(1000)},
		{name: "a volume of 0.1.0", hostDir: new(65532), user: new(65532)},
		{name: "the user of Redis", options: options{uid: 999}, healthCheck: shell(`[ "$(whoami)" = redis ]`)},
		{name: "any user with a directory", options: options{uid: 1000}, hostDir: new(1000), user: new(1000)},
		{name: "root may only change its user", options: options{capabilities: words("CAP_SETUID CAP_SETGID")}},
		{name: "root may only change owners", hostDir: new(0), user: new(0),
			options: options{capabilities: words("CAP_CHOWN")}},
		{name: "root may nothing", options: options{capabilities: none, readOnly: true}, hostDir: new(0), user: new(0)},
		{name: "root may nothing, with a new volume", options: options{capabilities: none}, user: new(0)},
		{name: "any user with a new volume", options: options{uid: 1000}, user: new(1000)},
		{name: "only root may read the users", client: "-a pw", replies: refused, user: new(0), options: options{
			command: shell("umask 027; echo 'user default on >pw ~* +@all' >/users; redis-server --aclfile /users")}},
		{name: "only root may create the socket", client: "-s /run/redis/s", user: new(0), options: options{
			command: shell("mkdir -m 775 /run/redis; redis-server --unixsocket /run/redis/s")}},
		{name: "the users are in the volume", client: "-a pw", replies: refused, options: options{
			command: shell("umask 077; echo 'user default on >pw ~* +@all' >users; redis-server --aclfile users")}},
		{name: "root wants to stay", options: options{env: words("SKIP_DROP_PRIVS=1")}, user: new(0)},
		{name: "serve", options: options{command: words("serve --id a"), env: words("REDOUBT_REQUIREPASS=pw")},
			client: "-a pw", replies: refused},
		{name: "a member, as in docker-compose.yml", user: new(65532), open: "16379 6379 7379", options: options{uid: 65532,
			env: words("REDOUBT_CLUSTER=n1=127.0.0.1:7001@localhost:16379 REDOUBT_ADDR=:6379 REDOUBT_HTTP_ADDR=:7379")}},
		{name: "a restricted pod with HTTP", user: new(65532), open: "6379 7379", options: options{
			command: words("serve"), env: words("REDOUBT_DATA_DIR=/data/node REDOUBT_HTTP_ADDR=:7379"),
			uid: 65532, capabilities: none, readOnly: true}},
	}
}

// Each service becomes healthy, answers, opens no more than Redis would, drops the rights of root, and stops.
func TestImage(t *testing.T) {
	e := newEngine(t)
	for _, s := range slices.Concat(servicesWithFlags(), servicesWithFilesAndShells(), servicesWithUsers()) {
		t.Run(s.name, func(t *testing.T) { e.testService(t, s) })
	}
	t.Run("other images", e.testOtherImages)
	t.Run("other programs", e.testPrograms)
	t.Run("links in the volume", e.testLinks)
	t.Run("a cache on tmpfs", e.testTmpfs)
	t.Run("old volumes", e.testOldVolumes)
}

func (e *engine) testService(t *testing.T, s service) {
	if s.hostDir != nil {
		s.volume = t.TempDir()
		check(t, os.Chown(s.volume, *s.hostDir, *s.hostDir))
	}
	c := e.start(t, s.options)
	c.awaitHealthy(e.config.Healthcheck.Test[1:])
	if s.healthCheck != nil {
		c.awaitHealthy(s.healthCheck)
	}
	client := "redis-cli " + s.client + " "
	c.wantReply(client+"incrby n 42", "42")
	for command, want := range s.replies {
		c.wantReply(client+command, want)
	}
	if got, want := c.openPorts(), cmp.Or(s.open, "6379"); got != want {
		t.Errorf("the open ports are %s, want %s", got, want)
	}
	c.wantUser(*cmp.Or(s.user, new(999)))
	c.stop()
}

func (e *engine) testPrograms(t *testing.T) {
	for _, tt := range []struct {
		command []string
		code    int
		output  string
	}{
		{shell("pwd; exit 7"), 7, "/data\n"},
		{words("redis-cli -p 1 ping"), 1, "Could not connect"},
		{words("/usr/bin/env valkey-cli --version"), 0, "valkey-cli"},
		{words("--version"), 0, "redoubt 0."},
		{words("watch --help"), 0, "redoubt watch"},
		{words("nonsense"), 2, "unknown subcommand"},
		{words("cat /usr/share/doc/NOTICE"), 0, "busybox="},
	} {
		c := e.start(t, options{command: tt.command})
		if code := c.awaitExit(); code != tt.code || !strings.Contains(c.log(), tt.output) {
			t.Errorf("%q: exit code %d, want %d and %q", tt.command, code, tt.code, tt.output)
		}
	}
}

// Otherwise a node could get any file of its container at its next start.
func (e *engine) testLinks(t *testing.T) {
	volume := t.TempDir()
	output(t, "sh", "-c", `cd "$0" && mkdir -m 700 sub && touch sub/file && ln -s /etc dir && ln -s /etc/passwd file`, volume)
	c := e.start(t, options{volume: volume})
	c.awaitHealthy(ping)
	if got, err := c.exec(words("stat -c %u /data/sub/file /etc /etc/passwd")...); got != "999\n0\n0" {
		t.Errorf("the owners are %q: %v", got, err)
	}
}

// The files on tmpfs count as memory of the container. The client runs outside of it.
func (e *engine) testTmpfs(t *testing.T) {
	const memoryBytes, valueBytes, batch = 128 << 20, 1000, 100
	volume := t.TempDir()
	check(t, syscall.Mount("tmpfs", volume, "tmpfs", 0, ""))
	t.Cleanup(func() { check(t, syscall.Unmount(volume, syscall.MNT_DETACH)) })
	c := e.start(t, options{
		command: words("--save --maxmemory 32mb --maxmemory-policy allkeys-lru --unixsocket /data/s"),
		volume:  volume, memoryBytes: memoryBytes,
	})
	c.awaitHealthy(e.config.Healthcheck.Test[1:])
	conn := must(net.Dial("unix", filepath.Join(volume, "s")))
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
	replies, value := bufio.NewReader(conn), strings.Repeat("x", valueBytes)
	for key := 0; key < 3*memoryBytes/valueBytes; key += batch {
		var commands []byte
		for i := range batch {
			commands = fmt.Appendf(commands, "SET %d %s\r\n", key+i, value)
		}
		_, _ = conn.Write(commands) // after an error, the replies are missing
		for range batch {
			if reply, err := replies.ReadString('\n'); reply != "+OK\r\n" {
				t.Fatalf("after %d MB: %q, %v", key*valueBytes>>20, reply, err)
			}
		}
	}
	c.stop()
}

// testOldVolumes lets each installed server write a volume. A node then has the same contents, also after a restart.
func (e *engine) testOldVolumes(t *testing.T) {
	const fill = "set text hello\nrpush list a b c\nhset hash f v\nzadd scores 1.5 a\nsadd set 1 2\nxadd stream 1-1 f v\n" +
		"set expires 1 exat 4000000000\nselect 1\nincr counter\nselect 0\n"
	const read = "dbsize\nget text\nlrange list 0 -1\nhgetall hash\nzrange scores 0 -1 withscores\nsort set\n" +
		"xrange stream - +\neval \"return redis.call('ttl', 'expires') > 0\" 0\nselect 1\nget counter\n"
	tools := cmp.Or(os.Getenv("REDIS_TOOLS"), filepath.Join(must(os.UserCacheDir()), "redoubt", "tools"))
	servers := must(filepath.Glob(filepath.Join(tools, "*", "bin", "redis-server")))
	if servers == nil {
		t.Skip(`no servers from "make tools"`)
	}
	for _, server := range servers {
		for _, appendOnly := range []string{"no", "yes"} {
			t.Run(filepath.Base(filepath.Join(server, "../.."))+" appendonly "+appendOnly, func(t *testing.T) {
				volume, flags := t.TempDir(), words("--appendonly "+appendOnly)
				want := runRedis(t, server, volume, flags, fill, read)
				output(t, "chown", "-R", "999:999", volume)
				for range 2 {
					c := e.start(t, options{
						command: append(words("redis-server"), flags...), volume: volume,
						mounts: map[string]string{"/read": read},
					})
					c.awaitHealthy(e.config.Healthcheck.Test[1:])
					if got, err := c.exec(shell("redis-cli </read")...); got != want {
						t.Errorf("%v: the contents are %q, want %q", err, got, want)
					}
					c.stop()
				}
			})
		}
	}
}

// runRedis starts a real server in dir, and stops it as Docker does. It returns the replies to the commands of read.
func runRedis(t *testing.T, server, dir string, flags []string, fill, read string) string {
	sockets := must(os.MkdirTemp("", "redis")) // the path of t.TempDir may be too long for a socket
	defer os.RemoveAll(sockets)
	socket := filepath.Join(sockets, "s")
	redis := exec.CommandContext(t.Context(), server, append(flags, "--port", "0", "--unixsocket", socket, "--dir", dir)...)
	check(t, redis.Start())
	send := func(commands string) string {
		client := exec.Command(filepath.Join(filepath.Dir(server), "redis-cli"), "-s", socket)
		client.Stdin = strings.NewReader(commands)
		return strings.TrimSpace(string(must(client.Output())))
	}
	for tick, end := time.Tick(50*time.Millisecond), time.After(time.Minute); send("ping") != "PONG"; {
		select {
		case <-tick:
		case <-end:
			t.Fatalf("%s does not answer", server)
		}
	}
	send(fill)
	replies := send(read)
	check(t, redis.Process.Signal(syscall.SIGTERM))
	check(t, redis.Wait())
	return replies
}
