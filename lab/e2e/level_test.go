package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"redoubt/resp"
)

// change is a difference between two versions of a source file.
type change struct{ file, old, new string }

// anotherVersion builds the program with changes. Each change is made wherever its old text
// appears.
func anotherVersion(t *testing.T, changes ...change) (program string) {
	t.Helper()
	nightly(t)
	dir := t.TempDir()
	texts, replaced := map[string]string{}, map[string]string{}
	for i, ch := range changes {
		path, err := filepath.Abs(filepath.Join("../..", ch.file))
		if err != nil {
			t.Fatal(err)
		}
		if texts[path] == "" {
			texts[path] = readFile(t, path)
			replaced[path] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		}
		if !strings.Contains(texts[path], ch.old) {
			t.Fatalf("%s does not contain %q", ch.file, ch.old)
		}
		texts[path] = strings.ReplaceAll(texts[path], ch.old, ch.new)
		if err := os.WriteFile(replaced[path], []byte(texts[path]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(dir, "redoubt")
	if out, err := exec.Command("go", "build", "-overlay", file, "-o", program, "redoubt/cmd/redoubt").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}

// Only the leader executes. So with different error texts, commands that fail leave the same state on all nodes, also
// if a script stores the text.
func TestVersionsWithOtherErrorTexts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[1].Program = anotherVersion(t, change{"resp/errors.go", `"ERR `, `"ERR (in other words) `})
	c.startAll()
	ctx := background(t)
	texts := map[string]bool{}
	for i := range 300 { // nodes compare their states every 256 entries
		client := c.nodes[i%3].client()
		commands := func(p redis.Pipeliner) error {
			p.Do(ctx, "SET", "text", "no number")
			p.Do(ctx, "INCR", "text")
			p.Do(ctx, "SELECT", "1000")
			p.Do(ctx, "SET", "text", "x", "EX", "0")
			p.Do(ctx, "SETRANGE", "text", "-1", "x")
			p.Do(ctx, "EVAL", "redis.call('set', 'error', redis.pcall('incr', 'text').err) return 1", "0")
			p.Do(ctx, "INCR", "count")
			return nil
		}
		run := client.Pipelined
		if i%2 == 0 {
			run = client.TxPipelined
		}
		replies, _ := run(ctx, commands) // the test wants the errors
		failed := 0
		for _, r := range replies {
			if err := r.Err(); err != nil {
				texts[err.Error()] = true
				failed++
			}
		}
		if failed != 4 {
			t.Fatalf("%d of the commands failed, want 4: %v", failed, replies)
		}
		client.Close()
	}
	if len(texts) <= 4 {
		t.Errorf("the nodes reply %d error texts, want two of some of the 4: %v", len(texts), texts)
	}
	c.awaitEqualState()
	if got := c.nodes[0].client().Get(ctx, "count").Val(); got != "300" {
		t.Errorf("count is %s, want 300", got)
	}
}

// newerVersion has a higher command level. From that level on, DECR subtracts 2. GETDEL has a bug.
func newerVersion(t *testing.T) string {
	return anotherVersion(t,
		change{"fsm/level.go", "const HighestLevel = 7\n", "const HighestLevel = 8\n"},
		change{"fsm/type_string.go", "c.add(-1)", "c.add(-max(1, int64(c.store.level)-6))"},
		change{"fsm/type_string.go", "func getDel(c *call) {", "func getDel(c *call) { defer panic(`a bug`)"})
}

// A command that panics ends no node. The leader undoes it and reports it, and no other node meets it.
func TestBugInACommandEndsNoNode(t *testing.T) {
	t.Parallel()
	c, newer, ctx := newCluster(t, 3), newerVersion(t), background(t)
	for _, n := range c.nodes {
		n.Program = newer
	}
	c.startAll()
	leader := c.leader()
	follower := c.nodes[(slices.Index(c.nodes, leader)+1)%3]
	client := follower.client()
	client.Set(ctx, "key", "kept", 0)
	if err := client.GetDel(ctx, "key").Err(); err == nil || err.Error() != resp.ErrCommandFailed {
		t.Errorf("GETDEL replies %v", err)
	}
	follower.Kill()
	c.awaitExit(follower)
	c.start(follower)
	for _, n := range c.nodes {
		c.awaitReady(n)
		got, err := n.client().Get(ctx, "key").Result()
		if hasStack := strings.Contains(n.logText(), "fsm.getDel"); got != "kept" || hasStack != (n == leader) {
			t.Errorf("%s has %q, %v; its log has the stack: %t", n.ID, got, err, hasStack)
		}
	}
	client = leader.client()
	c.await("the problem in INFO", func() bool { return strings.Contains(client.Info(ctx, "raft").Val(), "command_failed") })
	c.awaitEqualState()
}

// restartAs stops a node and starts it with another version.
func (c *testCluster) restartAs(n *testNode, program string) {
	c.t.Helper()
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)
	n.Program = program
	c.start(n)
}

// During a rolling upgrade, all nodes execute commands as before until the last one is replaced.
// After that, the old version cannot be used again.
func TestRollingUpgradeToANewLevel(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	newer, ctx := newerVersion(t), background(t)
	want := int64(0)
	decrease := func(by int64) {
		t.Helper()
		for _, n := range c.nodes {
			client := n.client()
			want -= by
			if got, err := client.Decr(ctx, "count").Result(); got != want || err != nil {
				t.Fatalf("DECR at %s replies %d, %v, want %d", n.ID, got, err, want)
			}
			client.Close()
		}
	}
	for _, n := range c.nodes {
		decrease(1)
		c.restartAs(n, newer)
		c.awaitReady(n)
	}
	c.await("level 7 on all nodes", func() bool {
		for _, n := range c.nodes {
			if s, ok := n.status(); !ok || s.CommandLevel != 7 {
				return false
			}
		}
		return true
	})
	decrease(2)
	c.awaitEqualState()

	tooOld := func(n *testNode) {
		t.Helper()
		if code := c.awaitExit(n); code != exitLevel {
			t.Errorf("%s ended with code %d, want %d", n.ID, code, exitLevel)
		}
		const text = "a newer version of redoubt is needed: the cluster is at command level 7, and this version has no level above 6\n"
		if log := n.logText(); !strings.HasSuffix(log, text) {
			t.Errorf("the last words of %s are not %q", n.ID, text)
		}
	}
	old := program
	victim := c.nodes[2]
	c.restartAs(victim, old)
	tooOld(victim) // it finds the entry in its log
	c.restartAs(victim, newer)
	c.awaitReady(victim)
	if err := victim.client().Save(ctx).Err(); err != nil {
		t.Fatal(err)
	}
	c.restartAs(victim, old)
	tooOld(victim) // or the level in its snapshot
	joins := c.joining("n4", c.nodes[0])
	c.start(joins)
	tooOld(joins)
	c.restartAs(victim, newer)
	c.awaitReady(victim)
	decrease2 := victim.client().Decr(ctx, "count").Val()
	want -= 2
	if decrease2 != want {
		t.Errorf("DECR replies %d, want %d", decrease2, want)
	}
}
