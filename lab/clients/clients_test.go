package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/lab/cluster"
	"redoubt/lab/cluster/testprogram"
)

// program is redoubt, built once.
var program string

const goRedisEnv = "TEST_GO_REDIS"

func TestMain(m *testing.M) {
	if repeats := os.Getenv(goRedisEnv); repeats != "" {
		goRedis(os.Args[1:], repeats == "repeats")
		return
	}
	testprogram.Main(m, &program)
}

// library is a client program without its arguments.
type library struct {
	name    string
	command []string
	env     string
	// careful: it never repeats a command automatically.
	careful bool
}

// libraries returns the programs for TestClients that are installed.
func libraries(t *testing.T) []library {
	t.Helper()
	hiredis := filepath.Join(t.TempDir(), "hiredis")
	_ = exec.Command("cc", "-O1", "-o", hiredis, "programs/hiredis.c", "-lhiredis").Run() // if it fails, the program does not exist and is skipped
	careful := goRedisProgram(t)
	careful.name, careful.env, careful.careful = ", MaxRetries -1", goRedisEnv+"=never", true
	return installed(t,
		goRedisProgram(t),
		careful,
		library{command: []string{"/usr/bin/python3", "programs/redis-py.py"}},
		nodeProgram(t, "programs/node-redis.cjs"),
		nodeProgram(t, "programs/ioredis.cjs"),
		library{command: []string{hiredis}, careful: true},
	)
}

func goRedisProgram(t *testing.T) library {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return library{command: []string{self}, env: goRedisEnv + "=repeats"}
}

func nodeProgram(t *testing.T, file string) library {
	t.Helper()
	modules, err := filepath.Abs("../../.clients/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	return library{command: []string{"node", file}, env: "NODE_PATH=" + modules}
}

// installed returns the programs that run. It puts the library and its version before their names.
func installed(t *testing.T, programs ...library) (found []library) {
	t.Helper()
	for _, l := range programs {
		version, err := l.start("version").Output()
		if err != nil {
			t.Logf("skipped, because it is not installed (see doc.go): %s", strings.Join(l.command, " "))
			continue
		}
		l.name = strings.TrimSpace(string(version)) + l.name
		found = append(found, l)
	}
	return found
}

func (l *library) start(args ...string) *exec.Cmd {
	cmd := exec.Command(l.command[0], append(l.command[1:len(l.command):len(l.command)], args...)...)
	cmd.Env = append(os.Environ(), l.env)
	return cmd
}

// client is a running program, with its output.
type client struct {
	library *library
	mode    string

	mu       sync.Mutex
	attempts []attempt
}

type attempt struct {
	at    time.Time
	value int // 0 = an error
	err   string
}

// run starts a program. It is stopped at the end of the test.
func (l *library) run(t *testing.T, mode string, addrs []string) *client {
	t.Helper()
	c := &client{library: l, mode: mode}
	cmd := l.start(append([]string{mode, l.name + " " + mode}, addrs...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			a := attempt{at: time.Now()}
			if n, err := strconv.Atoi(lines.Text()); err == nil {
				a.value = n
			} else {
				a.err = strings.TrimPrefix(lines.Text(), "- ")
			}
			c.mu.Lock()
			c.attempts = append(c.attempts, a)
			c.mu.Unlock()
		}
	}()
	t.Cleanup(func() {
		cmd.Process.Kill()
		<-read
		cmd.Wait()
		if said := c.since(time.Time{}); t.Failed() && len(said) > 0 {
			t.Logf("%s, %s: the last error is %q", l.name, mode, said[len(said)-1].err)
		}
	})
	return c
}

// since returns the attempts after a time.
func (c *client) since(from time.Time) []attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, a := range c.attempts {
		if !a.at.Before(from) {
			return c.attempts[i:len(c.attempts):len(c.attempts)]
		}
	}
	return nil
}

// outcome is the effect of a fault on a client.
type outcome struct {
	errors   int            // errors until the cluster was healed
	texts    map[string]int // texts of these errors
	outage   time.Duration  // the longest time between two writes that succeeded
	late     int            // errors after healing
	lateText string
	twice    int // writes that were counted twice
}

// summarize returns the effect of a fault that lasted from began to healed. After that, no command may
// fail.
func summarize(attempts []attempt, began, healed time.Time) (o outcome) {
	o.texts = map[string]int{}
	last, unknown := attempt{}, 0 // a write of unknown outcome may be executed at any later time
	for _, a := range attempts {
		counts := !a.at.Before(began)
		switch {
		case a.value == 0:
			unknown++
			if counts && a.at.Before(healed) {
				o.errors++
				o.texts[a.err]++
			} else if counts {
				o.late++
				o.lateText = a.err
			}
			continue
		case last.value == 0:
		default:
			skipped := a.value - last.value - 1
			explained := min(skipped, unknown)
			unknown -= explained
			if counts {
				o.outage = max(o.outage, a.at.Sub(last.at))
				o.twice += skipped - explained
			}
		}
		last = a
	}
	return o
}

// lab is the cluster with all clients.
type lab struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	clients []*client
}

func start(t *testing.T) *lab {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	addrs := freeport.Addrs(t, len(c.Nodes))
	var mains, clusters []string
	for i, n := range c.Nodes {
		addr := addrs[i]
		n.Args = []string{"--cluster-addr", addr}
		mains, clusters = append(mains, n.Addr), append(clusters, addr)
	}
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t, ctx: ctx, cluster: c}
	for _, lib := range libraries(t) {
		l.clients = append(l.clients, lib.run(t, "plain", mains[:1]), lib.run(t, "sentinel", mains), lib.run(t, "cluster", clusters))
	}
	return l
}

// await polls until all clients have had the given number of successes since a time.
func (l *lab) await(what string, from time.Time, successes int) {
	l.t.Helper()
	for _, c := range l.clients {
		await.Until(l.t, fmt.Sprintf("%s: %d writes of %s, %s", what, successes, c.library.name, c.mode), func() bool {
			count := 0
			for _, a := range c.since(from) {
				if a.value != 0 {
					count++
				}
			}
			return count >= successes
		})
	}
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// leader makes sure that the first node is not the leader, because the plain clients use it. It
// returns the leader.
func (l *lab) leader() *cluster.Node {
	l.t.Helper()
	for {
		leader, err := l.cluster.AwaitLeader(l.ctx)
		l.must(err)
		if leader != l.cluster.Nodes[0] {
			return leader
		}
		out, err := exec.Command(program, "member", "transfer", "--addr", leader.Addr).CombinedOutput()
		if err != nil {
			l.t.Fatalf("%v: %s", err, out)
		}
	}
}

// settledWrites is the number of successful writes after which a client counts as settled.
const settledWrites = 100

// settle waits until all clients have written enough under the same leader, and returns the start
// of that time. On a busy machine, another node can become the leader without a fault.
func (l *lab) settle(what string) (since time.Time) {
	l.t.Helper()
	for {
		l.await(what, time.Now(), 1) // each has found a working node
		before, since := l.term(), time.Now()
		l.await(what, since, settledWrites)
		if l.term() == before {
			return since
		}
	}
}

func (l *lab) term() uint64 {
	l.t.Helper()
	s, err := l.cluster.AwaitLeaderStatus(l.ctx)
	l.must(err)
	return s.Term
}

// TestClients causes three kinds of faults. Errors during a fault are listed. Errors after it fail
// the test.
func TestClients(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a minute: make nightly runs it")
	}
	l := start(t)
	l.await("start", time.Time{}, settledWrites)
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "fault\tclient\tmode\terrors\tlongest outage\terrors afterwards\tcounted twice\t")
	for _, fault := range []struct {
		name string
		do   func()
	}{
		{"leader killed", func() {
			leader := l.leader()
			leader.Kill()
			_, err := l.cluster.AwaitLeader(l.ctx)
			l.must(err)
			l.await("the leader is dead", time.Now(), 1)
			l.must(leader.Restart(l.ctx))
		}},
		{"leader stopped", func() {
			leader, began := l.leader(), time.Now()
			l.must(leader.Pause())
			awake := time.NewTimer(4 * time.Second) // longer than the timeouts of go-redis
			<-awake.C
			l.must(leader.Continue())
			t.Logf("the leader was stopped for %v", time.Since(began))
			l.must(l.cluster.AwaitReady(l.ctx))
		}},
		{"rolling restart", func() {
			for _, n := range l.cluster.Nodes {
				l.must(n.Terminate())
				l.must(n.AwaitExit(l.ctx))
				l.must(n.Restart(l.ctx))
			}
		}},
	} {
		began := time.Now()
		fault.do()
		healed := l.settle(fault.name)
		for _, c := range l.clients {
			o := summarize(c.since(time.Time{}), began, healed)
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%v\t%d\t%d\t\n", fault.name, c.library.name, c.mode, o.errors, o.outage.Round(time.Millisecond), o.late, o.twice)
			for text, n := range o.texts {
				t.Logf("%s, %s, %s: %d × %s", fault.name, c.library.name, c.mode, n, text)
			}
			if o.late > 0 {
				t.Errorf("%s, %s, %s: %d errors after the cluster was healed: %s", fault.name, c.library.name, c.mode, o.late, o.lateText)
			}
			if o.twice > 0 && c.library.careful {
				t.Errorf("%s, %s, %s: %d writes were counted twice", fault.name, c.library.name, c.mode, o.twice)
			}
		}
	}
	w.Flush()
	t.Logf("\n%s", &table)
}
