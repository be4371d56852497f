package client

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/internal/freeport"
	"redoubt/internal/slow"
	"redoubt/internal/tlsconf"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// invocation is a command line, whose first words may be variables as in a shell, and its standard input.
type invocation struct{ line, stdin string }

type outcome struct {
	code           int
	stdout, stderr string
}

func (o outcome) String() string {
	return fmt.Sprintf("code %d, stdout %q, stderr %q", o.code, o.stdout, o.stderr)
}

func (in invocation) split() (environ, args []string) {
	args, _ = splitLine(in.line)
	for len(args) > 0 && strings.Contains(args[0], "CLI_AUTH=") {
		environ, args = append(environ, args[0]), args[1:]
	}
	return environ, args
}

// ours runs this client.
func (in invocation) ours(name string) outcome {
	environ, args := in.split()
	options, err := Parse(args)
	if err != nil {
		return outcome{code: 1, stderr: err.Error()}
	}
	var stdout, stderr bytes.Buffer
	code := Run(options, Process{
		Name: name, Stdin: strings.NewReader(in.stdin), Stdout: &stdout, Stderr: &stderr,
		LookupEnv: func(name string) (string, bool) {
			for _, variable := range environ {
				if value, ok := strings.CutPrefix(variable, name+"="); ok {
					return value, true
				}
			}
			return "", false
		},
	})
	return outcome{code, stdout.String(), stderr.String()}
}

// theirs runs the real client.
func (in invocation) theirs(t *testing.T, name string) outcome {
	version := map[string]redistest.Version{"redis-cli": redistest.Redis8, "valkey-cli": redistest.Valkey9}[name]
	environ, args := in.split()
	cmd := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(version.Program()), name), args...)
	var stdout, stderr bytes.Buffer
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(environ, "HOME="), strings.NewReader(in.stdin), &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Skipf(`no %s (from "make tools") to compare with: %v`, name, err)
	}
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T) (l net.Listener, port string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })
	_, port, _ = net.SplitHostPort(l.Addr().String())
	return l, port
}

func freePort(t *testing.T) string {
	_, port, _ := net.SplitHostPort(freeport.Addrs(t, 1)[0])
	return port
}

// testRedis is a Redis without a password, and one with the password pw that also has a port for TLS.
type testRedis struct {
	open  *resp.Client
	names *strings.Replacer
}

func startRedis(t *testing.T) testRedis {
	dir := t.TempDir()
	authority, err := tlsconf.NewAuthority(dir)
	check(t, err)
	files, err := authority.Issue("redis", time.Hour, "redis.example")
	check(t, err)
	script := filepath.Join(dir, "script.lua")
	check(t, os.WriteFile(script, []byte("return {KEYS, ARGV}"), 0o600))
	port, tlsPort := freePort(t), freePort(t)
	open := redistest.StartVersion(t, redistest.Redis8, "--enable-debug-command", "yes")
	locked := redistest.StartVersion(t, redistest.Redis8, "--requirepass", "pw", "--bind", "127.0.0.1", "--port", port,
		"--user", "anna", "on", ">p@ss", "+@all", "--tls-port", tlsPort,
		"--tls-cert-file", files.Cert, "--tls-key-file", files.Key, "--tls-ca-cert-file", files.CA)
	return testRedis{resp.NewClient(redistest.Dial(t, open), time.Minute), strings.NewReplacer(
		"OPEN", "-s "+open, "LOCKED", "-s "+locked, "TLSPORT", tlsPort, "NOPORT", freePort(t), "PORT", port,
		"CAFILE", files.CA, "OWNCERT", "--cert "+files.Cert+" --key "+files.Key, "SCRIPT", script,
	)}
}

// compare gives both clients the same data.
func (r testRedis) compare(t *testing.T, name string, in invocation) {
	t.Helper()
	reset := func() {
		_, err := r.open.Call("FLUSHALL")
		check(t, err)
		_, err = r.open.Call("SET", "a key\xff", "\x00\a\b\t\n\f\r\x1b \"\\'~\x7fä")
		check(t, err)
	}
	real := invocation{r.names.Replace(in.line), in.stdin}
	reset()
	want := real.theirs(t, name)
	reset()
	if got := real.ours(name); got != want {
		t.Errorf("%s %s, input %q:\n got %v\nwant %v", name, in.line, in.stdin, got, want)
	}
}

func TestRepliesLookAsInRedisCli(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	redis := startRedis(t)
	const commands = `ping
		get "a key\xff"
		get nothing
		incr n
		nonsense 1
		keys nothing
		hgetall nothing
		smembers nothing
		blpop nothing 0.001
		rpush list 1 2 3 4 5 6 7 8 9 10 ""
		lrange list 0 -1
		zadd z 1.5 a inf b
		zrange z 0 -1 withscores
		xadd stream 1-1 field value
		xread streams stream 0
		eval "return {1,{},{{{2,3}}},{err='E x'},{ok='fine'},false,{1,2,3,4,5,6,7,8,9,{10,{11,12}}}}" 0
		eval "return {{map={a={1,2}}},{map={b={3}}},{map={c={map={d={4,5}}}}},{map={[{6,7}]=8}},{map={e={}}}}" 0
		debug protocol double
		debug protocol set
		debug protocol map
		debug protocol verbatim
		debug protocol true
		info cluster
		cluster info
		latency graph nothing
		multi
		incr n
		incr list
		exec
		unsubscribe a b`
	for _, format := range []string{"", "--raw", "--no-raw", "--csv", "--json", "-d , -D ;"} {
		for _, protocol := range []string{"", "-2", "-3"} {
			redis.compare(t, "redis-cli", invocation{"OPEN " + format + " " + protocol, commands})
		}
	}
}

func TestOptionsAndExitCodesAreThoseOfRedisCli(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	redis := startRedis(t)
	const tracking = "client tracking on\nget k\nset k 1\nping\n"
	for _, in := range []invocation{
		{line: "OPEN ping"}, {line: "OPEN set k -1"}, {line: "OPEN echo --raw"}, {line: "OPEN quit"},
		{line: "OPEN nonsense"}, {line: "OPEN -e nonsense"}, {line: "OPEN -e --no-raw nonsense"}, {line: "OPEN -e ping"},
		{line: "OPEN --raw --no-raw incr n"}, {line: "OPEN -n 1 dbsize"},
		{line: "OPEN -r 3 -i 0.001 incr n"}, {line: "OPEN -r 0 incr n"}, {line: "OPEN -r -1 -e nonsense"},
		{line: "OPEN --name me client getname"}, {line: "OPEN -a pw ping"}, {line: "OPEN shutdown nonsense"},
		{line: "OPEN --scan"}, {line: "OPEN --no-raw --scan --pattern a* --count 1"}, {line: "OPEN --scan --pattern b*"},
		{line: "OPEN --eval SCRIPT k1 k2 , a1 ,"}, {line: "OPEN --eval SCRIPT"}, {line: "OPEN --eval /nothing"},
		{line: "OPEN -n 99 --eval SCRIPT"}, {line: "LOCKED -a wrong --eval SCRIPT"},
		{"OPEN -x echo", "a\x00\n"}, {"OPEN -x echo", ""}, {"OPEN -X v mset a v b v", "1"}, {"OPEN ping", "nonsense\n"},
		{"OPEN --pipe", "set a 1\r\n*1\r\n$4\r\nping\r\n"}, {"OPEN --pipe", "nonsense\nping"}, {"OPEN --pipe", ""},

		{"OPEN", ""}, {"OPEN", "\n  \nping\r\nping"}, {"OPEN", "get \"a\nping\n"}, {"OPEN", "ping\nQUIT\nping\n"},
		{"OPEN", "2 incr n\n0 ping\n3\n"}, {"OPEN -e", "nonsense\nping\n"}, {"OPEN", "clear\nexit\n"},
		{"OPEN", "select 1\ndbsize\nreset\ndbsize\n"}, {"OPEN -3 --no-raw", tracking},
		{"OPEN -3 --no-raw --show-pushes yes", tracking}, {"OPEN -3 --show-pushes yes", tracking},
		{"OPEN", "subscribe a b\nping\nunsubscribe a b\ndbsize\n"}, {"OPEN -3 --no-raw", "psubscribe a*\nping\n"},
		{"-p PORT", "connect 127.0.0.1 NOPORT\n"}, {"-p NOPORT", "ping\n"},

		{line: "LOCKED ping"}, {line: "LOCKED -e ping"}, {line: "LOCKED --no-raw info"}, {line: "LOCKED monitor"},
		{line: "LOCKED subscribe a"}, {line: "LOCKED -n 1 ping"}, {line: "LOCKED -3 ping"}, {line: "LOCKED --scan"},
		{line: "LOCKED -a pw ping"}, {line: "LOCKED --pass pw --no-auth-warning ping"}, {line: `LOCKED -a "" ping`},
		{line: "LOCKED -a wrong ping"}, {line: "LOCKED -a wrong -e ping"}, {line: "LOCKED -a wrong --scan"},
		{line: "LOCKED --user anna --pass p@ss acl whoami"}, {line: "LOCKED --user anna ping"},
		{line: "REDISCLI_AUTH=pw LOCKED ping"}, {line: "REDISCLI_AUTH= LOCKED ping"},
		{line: "REDISCLI_AUTH=wrong LOCKED -a pw ping"}, {line: "REDISCLI_AUTH=pw VALKEYCLI_AUTH=wrong LOCKED ping"},
		{"LOCKED --askpass ping", "pw\n"}, {"LOCKED -n 1", "auth pw\nmove nothing 1\n"},

		{line: "-h localhost -p PORT -t 60 -c ping"}, {line: "-p NOPORT ping"}, {line: "-s /nothing ping"},
		{line: "-p NOPORT --scan"}, {line: "-u redis://pw@127.0.0.1:PORT/1 move nothing 1"},
		{line: "-p PORT -u redis://anna:p%40ss@127.0.0.1 acl whoami"},
		{line: "-4 -h localhost -p PORT ping"}, {line: "-6 -h 127.0.0.1 -p PORT ping"},
		{line: "-u redis://a/b#c?d@127.0.0.1:PORT ping"},
		{line: "-p TLSPORT --tls --cacert CAFILE OWNCERT ping"}, {line: "-p TLSPORT --tls --insecure OWNCERT ping"},
		{line: "-u rediss://pw@127.0.0.1:TLSPORT --sni redis.example --cacert CAFILE OWNCERT ping"},
	} {
		redis.compare(t, "redis-cli", invocation{in.line, redis.names.Replace(in.stdin)})
	}
	for _, line := range []string{
		"VALKEYCLI_AUTH=pw REDISCLI_AUTH=wrong LOCKED ping", "REDISCLI_AUTH=pw LOCKED ping", "-p NOPORT ping",
		"-u valkey://pw@127.0.0.1:PORT ping",
	} {
		redis.compare(t, "valkey-cli", invocation{line: line})
	}
	// Here the messages differ.
	for line, message := range map[string]string{
		"-p TLSPORT --tls OWNCERT ping": "certificate", "-p TLSPORT --tls --cacert /nothing ping": "/nothing",
		"--nonsense": "has no option --nonsense", "-p": "-p needs a value", "-p 70000": "not a number from 0 to 65535",
		"-t 1m": "not a number of seconds", "-u http://host": "has the format redis://", "--pass=x": "write a space",
		"OPEN -x -X a echo a": "exclude each other", "OPEN -X a ping": "no argument", "OPEN -c": "exclude each other",
	} {
		in := invocation{line: redis.names.Replace(line)}
		got, want := in.ours("redis-cli"), in.theirs(t, "redis-cli")
		if got.code != want.code || got.stdout != want.stdout || !strings.Contains(got.stderr, message) {
			t.Errorf("%s:\n got %v\nwant %v, but with %q", line, got, want, message)
		}
	}
}

func TestNoCommandRunsInAnotherDatabase(t *testing.T) {
	t.Parallel()
	redis := startRedis(t)
	run := func(line, stdin string) string {
		got := invocation{redis.names.Replace(line), stdin}.ours("redis-cli")
		return fmt.Sprint(got.code, " ", strings.TrimSpace(got.stdout))
	}
	for _, step := range [][3]string{
		{"OPEN set k 1", "", "0 OK"},
		{"OPEN -n 99 flushdb", "", "1 "},
		{"OPEN -n 99", "flushdb\nselect 1\ndbsize\n", "0 OK\n0"},
		{"OPEN -a unneeded -n 1 flushdb", "", "0 OK"},
		{"OPEN dbsize", "", "0 1"},
		{"--addr 127.0.0.1:PORT,other:1 -a pw ping", "", "0 PONG"},
	} {
		if got := run(step[0], step[1]); got != step[2] {
			t.Errorf("%s: got %q, want %q", step[0], got, step[2])
		}
	}
}

func TestRDBFile(t *testing.T) {
	t.Parallel()
	socket := redistest.StartVersion(t, redistest.Redis8, "--repl-diskless-sync-delay", "0")
	file := filepath.Join(t.TempDir(), "dump.rdb")
	saved := invocation{line: "-s " + socket + " --rdb " + file}.ours("redis-cli")
	checker := filepath.Join(filepath.Dir(redistest.Redis8.Program()), "redis-check-rdb")
	if out, err := exec.Command(checker, file).CombinedOutput(); saved.code != 0 || err != nil {
		t.Errorf("%v; %v: %s", saved, err, out)
	}
	if got := (invocation{line: "-s " + socket + " --rdb -"}).ours("redis-cli"); !strings.HasPrefix(got.stdout, "REDIS") {
		t.Errorf("to standard output: %v", got)
	}
}

// scriptedServer answers each command with the next of its replies, in which PORT is its port. It closes the
// connection after a reply that ends with CLOSE. commands returns what it has received.
func scriptedServer(t *testing.T, replies ...string) (port string, commands func() string) {
	l, port := listen(t)
	var mu sync.Mutex
	var received []string
	serve := func(conn net.Conn) {
		defer conn.Close()
		for r, closing := bufio.NewReader(conn), false; !closing; {
			command, err := resp.ReadValue(r)
			if err != nil {
				return
			}
			mu.Lock()
			reply := slices.Concat(replies, []string{"CLOSE"})[min(len(received), len(replies))]
			received = append(received, strings.ReplaceAll(command.String(), `"`, ""))
			mu.Unlock()
			reply, closing = strings.CutSuffix(reply, "CLOSE")
			io.WriteString(conn, strings.NewReplacer("PORT", port, "\n", "\r\n").Replace(reply))
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return port, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(received, " ")
	}
}

func TestStreamsAndRedirectsAreThoseOfRedisCli(t *testing.T) {
	t.Parallel()
	const subscribed, message = "3\n$9\nsubscribe\n$1\na\n:1\n", "3\n$7\nmessage\n$1\na\n$2\n\x01!\n"
	for _, tt := range []struct {
		invocation
		replies []string
	}{
		{invocation{line: "subscribe a"}, []string{"*" + subscribed + "*" + message + "CLOSE"}},
		{invocation{line: "--no-raw subscribe a"}, []string{"*" + subscribed + "*" + message + "CLOSE"}},
		{invocation{line: "-3 --no-raw subscribe a"}, []string{"%0\n", ">" + subscribed + ">" + message + "CLOSE"}},
		{invocation{line: "--no-raw monitor"}, []string{"+OK\n+1.5 [0 lua] \"get\" \"k\"\nCLOSE"}},
		{invocation{line: "shutdown"}, []string{"CLOSE"}},
		{invocation{line: "incr n"}, []string{"CLOSE"}},
		{invocation{line: "get k"}, []string{"$5\nabCLOSE"}},
		{invocation{line: "get k"}, []string{"-MOVED 1 127.0.0.1:PORT\n"}},
		{invocation{line: "-c get k"}, []string{"-MOVED 1 127.0.0.1:PORT\n", ":1\n"}},
		{invocation{"-c", "get k\n"}, []string{"-ASK 1 :PORT\n", "+OK\n", ":1\n"}},
	} {
		run := func(client func(invocation) outcome) string {
			port, commands := scriptedServer(t, tt.replies...)
			result := client(invocation{"-p " + port + " " + tt.line, tt.stdin})
			return strings.ReplaceAll(result.String(), port, "PORT") + ", sent " + commands()
		}
		want := run(func(in invocation) outcome { return in.theirs(t, "redis-cli") })
		if got := run(func(in invocation) outcome { return in.ours("redis-cli") }); got != want {
			t.Errorf("%s:\n got %v\nwant %v", tt.line, got, want)
		}
	}
}

func TestTypedInputIsDecodedAndDataIsNot(t *testing.T) {
	t.Parallel()
	const ok = "+OK\n"
	for in, want := range map[invocation]string{
		{stdin: "\ufeffdel a\r\nget b\r\n"}:                              "[del a] [get b]",
		{stdin: "\xff\xfeg\x00e\x00t\x00 \x00b\x00\r\x00\n\x00"}:         "[get b]",
		{stdin: "del a \rget b\r"}:                                       "[del a] [get b]",
		{stdin: "set a 'x\ry\xe9'\r\n"}:                                  `[set a x\ry\xe9]`,
		{line: "--askpass", stdin: "\ufeffpw\r\nget b\r\n"}:              "[AUTH pw] [get b]",
		{line: "-x set a", stdin: "\xff\xfeb\r"}:                         `[set a \xff\xfeb\r]`,
		{line: "-X it set a it", stdin: "\xff\xfeb\r"}:                   `[set a \xff\xfeb\r]`,
		{line: "--pipe", stdin: "*2\r\n$3\r\nget\r\n$2\r\n\xff\xfe\r\n"}: `[get \xff\xfe]`,
	} {
		replies := slices.Repeat([]string{ok}, strings.Count(want, "["))
		port, commands := scriptedServer(t, replies...)
		in.line = "-p " + port + " " + in.line
		if out := in.ours("redis-cli"); !strings.HasPrefix(commands(), want) {
			t.Errorf("%q has sent %s, want %s: %v", in, commands(), want, out)
		}
	}
}

func TestNoCommandIsSentAgainAfterABrokenConnection(t *testing.T) {
	t.Parallel()
	const ok = "+OK\n"
	for _, tt := range []struct {
		name string
		invocation
		replies []string
		sent    string
		code    int
	}{
		{"one command", invocation{line: "-r 3 incr n"}, []string{":1\n", "CLOSE"}, "[incr n] [incr n]", 1},
		{"the next line has the same login and database", invocation{stdin: "auth u pw\nselect 2\nincr n\nget n\n"},
			[]string{ok, ok, "CLOSE", ok, ok, ok}, "[auth u pw] [select 2] [incr n] [AUTH u pw] [SELECT 2] [get n]", 0},
		{"and the same protocol", invocation{stdin: "hello 3 setname auth auth u pw\nincr n\nget n\n"},
			[]string{ok, "CLOSE", ok, ok, ok}, "[hello 3 setname auth auth u pw] [incr n] [AUTH u pw] [HELLO 3] [get n]", 0},
		{"after MULTI", invocation{stdin: "multi\nincr a\nincr b\nexec\n"}, []string{ok, "CLOSE"}, "[multi] [incr a]", 1},
		{"after WATCH", invocation{stdin: "watch a\nget a\nmulti\n"}, []string{ok, "CLOSE"}, "[watch a] [get a]", 1},
		{"after a transaction", invocation{stdin: "watch a\nmulti\nselect 2\nexec\nincr n\nget n\n"},
			[]string{ok, ok, "+QUEUED\n", "*1\n" + ok, "CLOSE", ok, ok},
			"[watch a] [multi] [select 2] [exec] [incr n] [SELECT 2] [get n]", 0},
		{"a circle of redirections ends", invocation{line: "-c -e get k"},
			slices.Repeat([]string{"-MOVED 1 :PORT\n"}, 100), strings.Repeat("[get k] ", maxRedirects) + "[get k]", 1},
	} {
		port, commands := scriptedServer(t, tt.replies...)
		got := invocation{"-p " + port + " " + tt.line, tt.stdin}.ours("redis-cli")
		if got.code != tt.code || got.stderr == "" || commands() != tt.sent {
			t.Errorf("%s: %v, sent %s; want code %d, an error, and %s", tt.name, got, commands(), tt.code, tt.sent)
		}
	}
}
