package e2e

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"redoubt/admin/transfer"
)

// followTo runs redoubt follow --until-caught-up.
func followTo(t *testing.T, from *testCluster, addr string, more ...string) (said string, code int) {
	t.Helper()
	var stderr bytes.Buffer
	args := append([]string{"--to", "redis://" + addr, "--addr", from.addrs()}, more...)
	if len(more) == 0 || more[0] != "--release" && more[0] != "--cut-over" {
		args = append(args, "--until-caught-up")
	}
	code = runCommand(background(t), "follow", args, &stderr, &stderr)
	return stderr.String(), code
}

// replaceFlagIn returns the flag that a refusal suggests.
func replaceFlagIn(t *testing.T, said string) string {
	t.Helper()
	flags := regexp.MustCompile(`--replace=[0-9a-f]{8}`).FindAllString(said, -1)
	if flags == nil {
		t.Fatalf("no --replace=NAME in:\n%s", said)
	}
	return flags[len(flags)-1]
}

// TestFollowBegins checks which servers can be a target, and the errors for the others.
func TestFollowBegins(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--changes-retention", "100mb")
	c.startAll()
	from := c.dialled(c.nodes[0].Addr)
	must(t, from, "HSET", "h", "f", "v")
	_, addr := newTarget(t)
	to := c.dialled(addr)
	want := func(code int, text string, more ...string) string {
		t.Helper()
		said, got := followTo(t, c, addr, more...)
		if got != code || !strings.Contains(said, text) {
			t.Fatalf("%q: exit code %d, want %d\n%s\nwant %s", more, got, code, said, text)
		}
		return said
	}
	wantTarget := func(text string, args ...string) {
		t.Helper()
		if got := must(t, to, args...).String(); got != text {
			t.Fatalf("%q: %s, want %s", args, got, text)
		}
	}
	must(t, to, "SET", "other", "1")
	replace := replaceFlagIn(t, want(exitError, "has other data"))
	want(exitError, "Nothing was deleted", "--replace")
	must(t, to, "CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
	want(exitError, "set its maxmemory-policy to noeviction", replace)
	must(t, to, "CONFIG", "SET", "maxmemory", "0")
	want(exitOK, "copied 1 key,", replace)
	wantTarget(must(t, from, "HGETALL", "h").String(), "HGETALL", "h")

	must(t, from, "SET", "k", "1", "PX", "1")
	must(t, from, "SET", "k", "2", "PX", "100000000")
	want(exitOK, " changes, ")
	at := must(t, from, "PEXPIRETIME", "k").String()
	want(exitOK, "released: 1 key ", "--release")
	wantTarget(at, "PEXPIRETIME", "k")
	want(exitError, "follows no cluster", "--release")
	replace = replaceFlagIn(t, want(exitError, "has other data", replace)) // the old name deletes nothing

	// Redis 7.0 has no expiry for hash fields.
	want(exitOK, "copied", replace)
	must(t, from, "HPEXPIRE", "h", "100000000", "FIELDS", "1", "f")
	want(exitError, "Fields of hashes that expire need")
	want(exitError, "Fields of hashes that expire need")

	another := newCluster(t, 1, "--changes-retention", "100mb")
	another.startAll()
	said, _ := followTo(t, another, addr)
	want(exitError, "Fields of hashes that expire need", replaceFlagIn(t, said))
	must(t, from, "DEL", "h")
	want(exitOK, "copying everything again")
	if said, code := followTo(t, another, addr); code != exitError || !strings.Contains(said, "not from this source") {
		t.Errorf("another cluster: exit code %d, %s", code, said)
	}

	// redoubt supports expiry for hash fields, so another cluster of redoubt can be the target.
	must(t, from, "HSETEX", "h2", "PX", "100000000", "FIELDS", "1", "f", "v")
	if said, code := followTo(t, c, another.nodes[0].Addr); code != exitOK {
		t.Fatalf("to a redoubt: exit code %d, %s", code, said)
	}
	must(t, from, "HSETEX", "h3", "PX", "100000000", "FIELDS", "1", "f", "v")
	for _, last := range [][]string{nil, {"--release"}} {
		if said, code := followTo(t, c, another.nodes[0].Addr, last...); code != exitOK {
			t.Fatalf("to a redoubt %q: exit code %d, %s", last, code, said)
		}
	}
	to = c.dialled(another.nodes[0].Addr)
	for _, query := range []string{"HPEXPIRETIME h2 FIELDS 1 f", "HPEXPIRETIME h3 FIELDS 1 f", "PEXPIRETIME k", "DBSIZE"} {
		args := strings.Fields(query)
		wantTarget(must(t, from, args...).String(), args...)
	}
}

// TestFollowWithoutChanges checks that the error names the missing setting of the nodes.
func TestFollowWithoutChanges(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	_, addr := newTarget(t)
	to := c.dialled(addr)
	if said, code := followTo(t, c, addr); code != exitError || !strings.Contains(said, "changes-retention") {
		t.Errorf("exit code %d, %s", code, said)
	}
	if n := must(t, to, "DBSIZE"); n.Int != 0 {
		t.Errorf("the target has %d keys", n.Int)
	}
}

// TestFollowAfterAGap checks that only --replace works if no node has the next changes.
func TestFollowAfterAGap(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--changes-retention", "1mb")
	c.startAll()
	from := c.dialled(c.nodes[0].Addr)
	_, addr := newTarget(t)
	to := c.dialled(addr)
	must(t, from, "SET", "k", "1")
	if said, code := followTo(t, c, addr); code != exitOK {
		t.Fatal(said)
	}
	position := must(t, to, "GET", transfer.FollowKey).Str
	value := strings.Repeat("x", 100_000)
	c.await("the oldest changes to go", func() bool {
		must(t, from, "SET", "k", value)
		v, err := from.Do("REDOUBT", "CHANGES", "AFTER", strings.Fields(position)[1])
		return err == nil && v.Err() != nil
	})
	said, code := followTo(t, c, addr)
	if code != exitError || !strings.Contains(said, "no longer has all changes") {
		t.Errorf("exit code %d, %s", code, said)
	}
	if said, code := followTo(t, c, addr, replaceFlagIn(t, said)); code != exitOK || !strings.Contains(said, "copied 1 key,") {
		t.Errorf("exit code %d, %s", code, said)
	}
	if v := must(t, to, "GET", "k"); v.Str != value {
		t.Errorf("the target has %.20q", v.Str)
	}
}

// TestFollowOnlyOne checks that each change arrives once, even if two processes follow the same
// target.
func TestFollowOnlyOne(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--changes-retention", "100mb")
	c.startAll()
	_, addr := newTarget(t)
	to := c.dialled(addr)
	first := newFollow(t, c, "redis://"+addr)
	from := c.dialled(c.nodes[0].Addr)
	const count = 3000
	began := time.Now()
	for i := range count {
		must(t, from, "INCR", "n")
		if i == count/2 {
			c.await("the first to begin", func() bool { return must(t, to, "GET", "n").Str != "" })
			second := newFollow(t, c, "redis://"+addr)
			defer second.Kill()
		}
	}
	c.await("all changes", func() bool { return must(t, to, "GET", "n").Str == "3000" })
	must(t, from, "INCR", "n")
	c.await("the last change", func() bool { return must(t, to, "GET", "n").Str == "3001" })
	check(t, first.AwaitExit(patience(t)))
	if log := readFile(t, first.LogFile); !strings.Contains(log, "has taken over") {
		t.Errorf("the first has said %s", log)
	}
	t.Logf("%s", time.Since(began))
}

// TestGoingBackToRedis follows the steps in docs/MIGRATION.md while clients write. The new Redis
// has every acknowledged write.
func TestGoingBackToRedis(t *testing.T) {
	t.Parallel()
	t.Run("by hand", func(t *testing.T) { goBackToRedis(t, false) })
	t.Run("with a cut-over", func(t *testing.T) { goBackToRedis(t, true) })
}

func goBackToRedis(t *testing.T, cutsOver bool) {
	c := newCluster(t, 3, "--changes-retention", "100mb")
	c.startAll()
	_, addr := newTarget(t)
	to := c.dialled(addr)
	follow := newFollow(t, c, "redis://"+addr)
	var writers sync.WaitGroup
	answered := make([]int64, len(c.nodes))
	for i, n := range c.nodes {
		client := c.dialled(n.Addr)
		client.SetTimeout(10 * time.Second)
		writers.Go(func() { // until a write times out, because of the pause
			for {
				v, err := client.Do("INCR", n.ID)
				if err != nil {
					return
				}
				answered[i] = max(answered[i], v.Int)
			}
		})
	}
	c.await("some writes", func() bool { return len(must(t, to, "KEYS", "n*").Array) == len(c.nodes) })
	steps := [][]string{{"--cut-over", "--pause", "10m"}}
	if !cutsOver {
		steps = [][]string{nil, {"--release"}}
		for _, n := range c.nodes {
			must(t, c.dialled(n.Addr), "CLIENT", "PAUSE", "600000", "WRITE")
		}
	}
	for _, step := range steps {
		if said, code := followTo(t, c, addr, step...); code != exitOK {
			t.Fatal(said)
		}
	}
	follow.Kill()
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM)
	}
	writers.Wait()
	for i, n := range c.nodes {
		if got := must(t, to, "GET", n.ID).Str; got != strconv.FormatInt(answered[i], 10) {
			t.Errorf("%s was answered %d writes, and the target has %s", n.ID, answered[i], got)
		}
	}
}

// A cluster with the defaults gets a feed without a restart.
func TestFollowAfterConfigSet(t *testing.T) {
	t.Parallel()
	c, target := newCluster(t, 3), newCluster(t, 1)
	c.startAll()
	target.startAll()
	from, to := c.dialled(c.nodes[0].Addr), c.dialled(target.nodes[0].Addr)
	must(t, from, "INCR", "n")
	must(t, c.dialled(c.nodes[2].Addr), "CONFIG", "SET", "changes-retention", "1gb")
	for _, want := range []string{"2", "3"} {
		must(t, from, "INCR", "n")
		said, code := followTo(t, c, target.nodes[0].Addr)
		if got := must(t, to, "GET", "n").Str; code != exitOK || got != want || strings.Contains(said, "again") {
			t.Fatalf("the target has %q, want %s; exit code %d\n%s", got, want, code, said)
		}
	}
	must(t, c.dialled(c.nodes[2].Addr), "CONFIG", "SET", "changes-retention", "0")
	if said, code := followTo(t, c, target.nodes[0].Addr); code != exitError || !strings.Contains(said, "keeps no changes") {
		t.Errorf("without a feed: exit code %d\n%s", code, said)
	}
}
