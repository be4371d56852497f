package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	beforeMove "redoubt/admin/check"
	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// standIn is the program under the name redis-server, in a working directory of its own.
type standIn struct {
	t         *testing.T
	dir, port string
}

func newStandIn(t *testing.T) *standIn {
	t.Parallel()
	dir, err := os.MkdirTemp("", "r") // the path of a socket must be short
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	check(t, os.Symlink(program, filepath.Join(dir, "redis-server")))
	_, port, _ := net.SplitHostPort(freeport.Addrs(t, 1)[0])
	return &standIn{t, dir, port}
}

func (s *standIn) path(name string) string { return filepath.Join(s.dir, name) }

// run runs a command line that has daemonize yes, and returns when the node is ready or has ended.
func (s *standIn) run(args ...string) (output string, err error) {
	cmd := exec.CommandContext(patience(s.t), s.path("redis-server"), args...)
	cmd.Dir = s.dir
	out, err := cmd.CombinedOutput()
	if pid, _ := os.ReadFile(s.path("pid")); err == nil && pid != nil {
		s.t.Cleanup(s.kill)
	}
	return string(out), err
}

// start takes a line as a shell does.
func (s *standIn) start(line string) {
	s.t.Helper()
	args := []string{"--daemonize", "yes", "--pidfile", "pid", "--port", s.port}
	words, _ := resp.SplitWords([]byte(line))
	for _, word := range words {
		args = append(args, string(word))
	}
	if out, err := s.run(args...); err != nil {
		s.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

func (s *standIn) kill() {
	text, err := os.ReadFile(s.path("pid"))
	if err != nil {
		return
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	check(s.t, err)
	_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended by itself
	await.Until(s.t, "the node has ended", func() bool {
		lock, err := os.Open(s.path("LOCK"))
		check(s.t, err)
		defer lock.Close()
		return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
	})
	check(s.t, os.Remove(s.path("pid")))
}

// want sends commands on one connection without a retry. So the node must be ready.
func (s *standIn) want(addr string, commandsAndReplies ...string) {
	s.t.Helper()
	c, err := resp.Dial(addr, await.Patience)
	check(s.t, err)
	defer c.Close()
	for i := 0; i < len(commandsAndReplies); i += 2 {
		got, err := c.Do(strings.Fields(commandsAndReplies[i])...)
		if want := commandsAndReplies[i+1]; err != nil || !strings.Contains(got.String(), want) {
			s.t.Errorf("%s: %v, %v; want %s", commandsAndReplies[i], got, err, want)
		}
	}
}

func (s *standIn) addr() string { return "127.0.0.1:" + s.port }

func TestSingleNodeTakesTheValuesOfEachStart(t *testing.T) {
	s := newStandIn(t)
	check(t, os.WriteFile(s.path("notes.tmp"), nil, 0o600))
	s.start(`--maxmemory 9mb --maxmemory-policy allkeys-lru --notify-keyspace-events Ex --user a on >old +@all`)
	s.want(s.addr(), "CONFIG GET maxmemory-policy", "allkeys-lru", "AUTH a old", "OK", "AUTH default x", "OK", "SET k v", "OK",
		"CONFIG SET notify-keyspace-events K$ maxmemory 5mb lfu-decay-time 7", "OK")
	s.kill()
	s.start(`--maxmemory 9mb --notify-keyspace-events Ex --user a on >new +@all`)
	s.want(s.addr(), "GET k", `"v"`, "CONFIG GET maxmemory-policy", "noeviction", "CONFIG GET maxmemory", "9437184",
		"CONFIG GET notify-keyspace-events", "xE", "CONFIG GET lfu-decay-time", "7",
		"AUTH a old", "WRONGPASS", "AUTH a new", "OK", "REDOUBT MEMBER ADD n2 127.0.0.1:1", "--peer-addr")
	s.kill()
	s.start("")
	s.want(s.addr(), "AUTH a new", "WRONGPASS", "GET k", `"v"`)
	if _, err := os.Stat(s.path("notes.tmp")); err != nil {
		t.Errorf("a file of the user is gone: %v", err)
	}
}

// The data is above the lower limit, and below the higher one.
func TestRestartEvictsNothing(t *testing.T) {
	const low, high, lru = "--maxmemory 1mb", "--maxmemory 99mb", " --maxmemory-policy allkeys-lru"
	for name, test := range map[string]struct{ first, set, second string }{
		"a limit and a policy from CONFIG SET": {"", "maxmemory 99mb maxmemory-policy allkeys-lru", ""},
		"no limit any more":                    {low + lru, "maxmemory 99mb", lru},
		"a policy and a higher limit":          {"", "maxmemory 1mb", high + lru},
		"a policy and a higher flag":           {low, "maxmemory auto", high + lru},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			s.start(test.first)
			s.want(s.addr(), "CONFIG SET maxmemory 99mb", "OK", "SETRANGE k 2000000 v", "2000001", "CONFIG SET "+test.set, "OK")
			s.kill()
			s.start(test.second)
			s.want(s.addr(), "SET other v", "OK", "STRLEN k", "2000001")
		})
	}
}

func TestUsersOfTheStartReplaceAllOthers(t *testing.T) {
	s := newStandIn(t)
	check(t, os.WriteFile(s.path("users"), []byte("user a on >a +@all\n"), 0o600))
	s.start("--aclfile users")
	s.want(s.addr(), "ACL SETUSER b on >b", "OK")
	s.kill()
	s.start("--aclfile users")
	s.want(s.addr(), "AUTH b b", "WRONGPASS", "AUTH a a", "OK")
}

func TestNewFileOfUsersNeverLeavesANodeOpen(t *testing.T) {
	for name, before := range map[string]string{"open": "", "with requirepass": "--requirepass old"} {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			check(t, os.WriteFile(s.path("users"), []byte("user default on >new ~* +@all\n"), 0o600))
			s.start(before)
			s.want(s.addr(), "AUTH default old", "OK", "ACL SETUSER app on >a", "OK")
			s.kill()
			s.start(before + " --aclfile users")
			s.want(s.addr(), "DBSIZE", "NOAUTH", "AUTH old", "WRONGPASS", "AUTH new", "OK")
		})
	}
}

func TestConfigKnowsTheFileAndTheDirectory(t *testing.T) {
	s := newStandIn(t)
	check(t, os.WriteFile(s.path("redis.conf"), []byte("timeout 7\n"), 0o600))
	s.start("")
	s.want(s.addr(), "CONFIG REWRITE", "without a config file", "CONFIG GET dir", s.dir)
	s.kill()
	if out, err := s.run("redis.conf", "--daemonize", "yes", "--pidfile", "pid", "--port", s.port); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.want(s.addr(), "CONFIG REWRITE", "never changes its file")
}

func TestOnlyASocket(t *testing.T) {
	s := newStandIn(t)
	for range 2 { // a killed node leaves its socket
		s.start("--port 0 --unixsocket s --unixsocketperm 640 --logfile log")
		s.want(s.path("s"), "INCR n", "", "CLIENT LIST", "cmd=client|list")
		if info, err := os.Stat(s.path("s")); err != nil || info.Mode().Perm() != 0o640 {
			t.Errorf("the socket: %v, %v", info, err)
		}
		run(t, program, "health", "--data-dir", s.dir)
		if sockets := tcpListenersOf(readFile(t, s.path("pid"))); len(sockets) > 0 {
			t.Errorf("the node listens on %q", sockets)
		}
		await.Until(t, "the line for tools", func() bool {
			return strings.Contains(readFile(t, s.path("log")), "Ready to accept connections")
		})
		s.kill()
	}
}

// tcpListenersOf returns the lines of /proc/net/tcp and tcp6 for the listeners of a process.
func tcpListenersOf(pid string) (lines []string) {
	descriptors, _ := filepath.Glob("/proc/" + strings.TrimSpace(pid) + "/fd/*")
	for _, descriptor := range descriptors {
		link, _ := os.Readlink(descriptor)
		inode, isSocket := strings.CutPrefix(strings.TrimSuffix(link, "]"), "socket:[")
		for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
			text, _ := os.ReadFile(table)
			for line := range strings.Lines(string(text)) {
				if f := strings.Fields(line); isSocket && f[3] == "0A" && f[9] == inode {
					lines = append(lines, f[1])
				}
			}
		}
	}
	return lines
}

func TestProtectedModeOfRedis(t *testing.T) {
	s := newStandIn(t)
	outside := ""
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if ip := a.(*net.IPNet).IP; ip.To4() != nil && !ip.IsLoopback() {
			outside = net.JoinHostPort(ip.String(), s.port)
		}
	}
	if outside == "" {
		t.Skip("the machine has only loopback")
	}
	s.start("")
	s.want(outside, "PING", "DENIED")
	s.want(s.addr(), "PING", "PONG")
	if sockets := tcpListenersOf(readFile(t, s.path("pid"))); len(sockets) > 1 {
		t.Errorf("the node listens on %q", sockets)
	}
	s.kill()
	s.start(`"--requirepass pw"`)
	s.want(outside, "PING", "NOAUTH", "AUTH pw", "OK")
}

func TestDaemonReportsAFailedStart(t *testing.T) {
	s := newStandIn(t)
	check(t, os.WriteFile(s.path("dump.rdb"), []byte("REDIS0009"), 0o600))
	if out, err := s.run("--daemonize", "yes", "--port", s.port, "--logfile", "log"); err == nil || !strings.Contains(out, "dump.rdb") {
		t.Errorf("%v: %s", err, out)
	}
}

// Only paths and the port are changed.
func TestUnchangedFilesOfRedis(t *testing.T) {
	t.Parallel()
	files := map[string]string{"Debian": "/etc/redis/redis.conf"}
	for _, v := range []redistest.Version{redistest.Redis62, redistest.Redis72, redistest.Redis8} {
		files[string(v)] = filepath.Join(filepath.Dir(v.Program()), "../etc/redis.conf")
	}
	for name, file := range files {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			if _, err := os.ReadFile(file); err != nil {
				t.Skip(err)
			}
			out, err := s.run(file, "--daemonize", "yes", "--port", s.port, "--dir", s.dir, "--pidfile", "pid", "--logfile", "log")
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			s.want(s.addr(), "SET a 1", "OK")
		})
	}
}

func TestParametersOfNewerServersAreKnown(t *testing.T) {
	s := newStandIn(t)
	s.start("")
	ours := dialRedis(t, s.addr())
	for _, v := range []redistest.Version{redistest.Redis8, redistest.Valkey9} {
		theirs := resp.NewClient(redistest.Dial(t, redistest.StartVersion(t, v)), await.Patience)
		all := must(t, theirs, "CONFIG", "GET", "*").Array
		for i := 0; i < len(all); i += 2 {
			isSecret := regexp.MustCompile(`^(master|primary)(auth|user)$`).MatchString(all[i].Str)
			if !isSecret && len(must(t, ours, "CONFIG", "GET", all[i].Str).Array) == 0 {
				t.Errorf("%s of %s is unknown", all[i].Str, v)
			}
		}
		rules := []string{"ACL", "SETUSER", "u"}
		for _, name := range must(t, theirs, "COMMAND", "LIST").Array {
			rules = append(rules, "-"+name.Str)
		}
		must(t, ours, rules...)
	}
}

func TestOnlyTheListedCommandsOfTheReportedVersionAreMissing(t *testing.T) {
	t.Parallel()
	known := flat(must(t, nodeAlone(t).node, "COMMAND", "LIST"))
	for _, row := range beforeMove.MissingCommands {
		known = append(known, strings.Fields(row.Commands)...)
	}
	_, redis := runVersion(t, redistest.Redis8, t.TempDir())
	for _, name := range flat(must(t, redis, "COMMAND", "LIST")) {
		if !slices.Contains(known, strings.ToLower(name)) {
			t.Errorf("%s is missing, and COMMANDS.md does not say so", name)
		}
	}
}

func TestLimitFollowsTheFlagAfterAStartHasRaisedIt(t *testing.T) {
	s := newStandIn(t)
	s.start("")
	s.want(s.addr(), "CONFIG SET maxmemory 2mb", "OK")
	for _, limit := range []string{"4000000", "9000000"} {
		s.kill()
		s.start("--maxmemory-policy allkeys-lru --maxmemory " + limit)
		await.Until(t, "the limit "+limit, func() bool {
			return strings.Contains(must(t, dialRedis(t, s.addr()), "CONFIG", "GET", "maxmemory").String(), limit)
		})
	}
}

// Whatever a directory has been through, its old flags change nothing, edited ones count, and it is never open if
// either its users or those of the start need a login.
func TestStartsOfANodeWithAPast(t *testing.T) {
	const first = "--maxmemory-policy allkeys-lru --user first on nopass"
	pasts := map[string]func(s *standIn){
		"it had another member": func(s *standIn) {
			free := freeport.Addrs(s.t, 2)
			_, peerPort, _ := net.SplitHostPort(free[1])
			s.want(s.addr(), "REDOUBT MEMBER ADD n2 "+free[0]+"@"+peerPort, "OK", "REDOUBT MEMBER REMOVE n2", "OK")
			s.kill()
		},
		"it was restored": func(s *standIn) {
			backup, restored := s.t.TempDir(), s.t.TempDir()
			run(s.t, program, "backup", "--to", backup, "--addr", s.addr())
			s.kill()
			run(s.t, program, "restore", "--from", backup, "--data-dir", restored, "--id", "n1", "--announce", s.addr())
			check(s.t, os.RemoveAll(s.dir))
			check(s.t, os.Rename(restored, s.dir))
			check(s.t, os.Symlink(program, s.path("redis-server")))
		},
	}
	for name, past := range pasts {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			s.start(first + " --bind 127.0.0.1 --peer-addr " + freeport.Addrs(t, 1)[0])
			s.want(s.addr(), "CONFIG SET maxmemory-policy noeviction", "OK", "ACL SETUSER later", "OK")
			past(s)
			for _, step := range []struct {
				line string
				want []string
			}{
				{first, []string{"CONFIG GET maxmemory-policy", "noeviction", "ACL USERS", "later"}},
				{first, []string{"CONFIG GET maxmemory-policy", "noeviction", "ACL USERS", "later"}},
				{"--maxmemory-policy volatile-ttl --user second on nopass",
					[]string{"CONFIG GET maxmemory-policy", "volatile-ttl", "ACL USERS", `["default" "second"]`}},
				{"", []string{"CONFIG GET maxmemory-policy", "noeviction", "ACL USERS", `["default" "second"]`}},
				{"--requirepass old --user default on >new ~* +@all",
					[]string{"DBSIZE", "NOAUTH", "AUTH new", "OK", "ACL SETUSER default nopass", "OK"}},
				{"--requirepass old --user default on >new ~* +@all", []string{"DBSIZE", "NOAUTH"}},
				{"--user third on nopass", []string{"DBSIZE", "NOAUTH", "AUTH new", "OK"}},
			} {
				s.start(step.line)
				s.want(s.addr(), step.want...)
				s.kill()
			}
		})
	}
}

// The flags are as on the first day, but the cluster has got other values since.
func TestLastMemberKeepsTheValuesOfItsCluster(t *testing.T) {
	for _, way := range []string{"recover", "remove"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, "--maxmemory-policy", "allkeys-lru", "--user", "first on nopass")
			c.startAll()
			last := c.leader()
			c.await("the end of the first start", func() bool {
				text, _ := os.ReadFile(filepath.Join(last.DataDir, "LAST-START"))
				return strings.Contains(string(text), "maxmemory-policy")
			})
			client := dialRedis(t, last.Addr)
			must(t, client, "CONFIG", "SET", "maxmemory-policy", "noeviction")
			must(t, client, "ACL", "SETUSER", "later")
			for _, n := range c.nodes {
				if n != last && way == "remove" {
					run(t, program, "member", "remove", "--addr", last.Addr, n.ID)
				}
			}
			for _, n := range c.nodes {
				n.Kill()
			}
			if way == "recover" {
				run(t, program, "recover", "--data-dir", last.DataDir, "--id", last.ID, "--yes")
			}
			c.start(last)
			c.awaitReady(last)
			client = dialRedis(t, last.Addr)
			wantReply(t, client, "CONFIG GET maxmemory-policy", `["maxmemory-policy" "noeviction"]`)
			wantReply(t, client, "ACL USERS", `["default" "first" "later"]`)
		})
	}
}

func TestClusterTakesOnlyItsFirstValues(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--maxmemory-policy", "allkeys-lfu", "--notify-keyspace-events", "Ex")
	c.startAll()
	n := c.nodes[0]
	wantPolicy := func(policy string) {
		t.Helper()
		wantReply(t, dialRedis(t, n.Addr), "CONFIG GET maxmemory-policy", fmt.Sprintf(`["maxmemory-policy" %q]`, policy))
	}
	c.await("the first values", func() bool {
		return strings.Contains(must(t, dialRedis(t, n.Addr), "CONFIG", "GET", "notify*").String(), "xE")
	})
	wantPolicy("allkeys-lfu")
	for _, n := range c.nodes {
		c.await("the end of the first start", func() bool {
			text, _ := os.ReadFile(filepath.Join(n.DataDir, "LAST-START"))
			return strings.Contains(string(text), "maxmemory-policy")
		})
	}
	must(t, dialRedis(t, n.Addr), "CONFIG", "SET", "maxmemory-policy", "noeviction")
	n.Kill()
	added := c.joining("n4", c.nodes[1])
	for _, n := range []*testNode{n, added} {
		c.start(n)
		c.await("the warning", func() bool { return strings.Contains(n.logText(), "is not in force") })
		wantPolicy("noeviction")
	}
}
