package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/freeport"
	"redoubt/lab/cluster"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

// victim is a process that a test kills and restarts: a Redis, or redoubt follow.
type victim struct {
	cluster.Node
	t    *testing.T
	args []string
}

// startVictim starts a program that runs until the end of the test.
func startVictim(t *testing.T, path string, args ...string) *victim {
	t.Helper()
	p := &victim{t: t, args: args}
	p.ID, p.Program = filepath.Base(path), path
	p.LogFile = filepath.Join(t.TempDir(), "log")
	t.Cleanup(func() {
		p.Kill()
		logEndIfFailed(t, &p.Node)
	})
	p.start()
	return p
}

func (p *victim) start() {
	p.t.Helper()
	check(p.t, p.Exec(p.Program, p.args...))
}

// wantSuccess waits until the process has ended with exit code 0.
func (p *victim) wantSuccess() {
	p.t.Helper()
	check(p.t, p.AwaitExit(patience(p.t)))
	if state := p.ProcessState(); !state.Success() {
		p.t.Fatalf("%s: %v", p.args, state)
	}
}

// newTarget starts a Redis that loses no data when it is killed.
func newTarget(t *testing.T) (p *victim, addr string) {
	t.Helper()
	addr = freeport.Addrs(t, 1)[0]
	_, port, _ := strings.Cut(addr, ":")
	p = startVictim(t, tool(t, "redis-server"), "--port", port, "--dir", t.TempDir(), "--save", "",
		"--appendonly", "yes", "--appendfsync", "always", "--enable-debug-command", "yes")
	return p, addr
}

// newFollow starts redoubt follow.
func newFollow(t *testing.T, c *testCluster, to string, more ...string) *victim {
	t.Helper()
	args := []string{"follow", "--to", to, "--addr", c.addrs(), "--timeout", "2s"}
	return startVictim(t, program, append(args, more...)...)
}

func (c *testCluster) addrs() string {
	var addrs []string
	for _, n := range c.nodes {
		addrs = append(addrs, n.Addr)
	}
	return strings.Join(addrs, ",")
}

// dialled connects to a server that may still be starting.
func (c *testCluster) dialled(addr string) (client *resp.Client) {
	c.t.Helper()
	c.await("answer of "+addr, func() bool {
		other, err := resp.Dial(addr, time.Minute)
		if err != nil {
			return false
		}
		if v, err := other.Do("PING"); err != nil || v.Err() != nil {
			_ = other.Close()
			return false
		}
		client = other
		return true
	})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// scribble sends random commands of all types to the nodes until ctx ends.
func scribble(ctx context.Context, nodes []*testNode, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	forms := slices.DeleteFunc(registry.Commands.Forms(), func(f syntax.Form) bool {
		mayWait := f.Name[0] == 'b' && f.Name[:3] != "bit" || strings.HasPrefix(f.Name, "xread")
		fieldsExpire := f.Group == "hash" && (strings.Contains(f.Name, "expire") || strings.HasSuffix(f.Name, "ex") || strings.HasSuffix(f.Name, "persist"))
		isRare := f.Sweeping && rng.IntN(4) > 0
		groups := strings.Fields("generic string bitmap list hash set sorted-set stream geo hyperloglog")
		return mayWait || fieldsExpire || isRare || !slices.Contains(groups, f.Group)
	})
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprintf("s%d", i))
	}
	g := commandgen.NewGenerator(rng, commandgen.Config{
		Forms: forms, Databases: 3, Keys: keys, OddShare: 0.05,
		Value:      func() string { return strconv.Itoa(rng.IntN(1000)) },
		DurationMs: func() int64 { return []int64{5, 50, 500, 1_000_000_000}[rng.IntN(4)] },
		MomentMs:   func() int64 { return time.Now().UnixMilli() + []int64{5, 500, 1_000_000_000}[rng.IntN(3)] },
	})
	pause := time.NewTicker(10 * time.Millisecond)
	defer pause.Stop()
	for ctx.Err() == nil {
		client, err := resp.Dial(nodes[rng.IntN(len(nodes))].Addr, 2*time.Second)
		for err == nil && ctx.Err() == nil {
			<-pause.C
			count := 1 + rng.IntN(30)
			client.Send("SELECT", strconv.Itoa(rng.IntN(3)))
			client.Send("MULTI")
			for range count {
				var args []string
				for _, arg := range g.Command() {
					args = append(args, string(arg))
				}
				client.Send(args...)
			}
			client.Send("EXEC")
			err = client.Flush()
			for i := 0; i < count+3 && err == nil; i++ {
				_, err = client.Receive()
			}
		}
		if client != nil {
			_ = client.Close()
		}
		<-pause.C
	}
}

// wantEqual compares every key of a Redis with the cluster.
func wantEqual(t *testing.T, c *testCluster, target *resp.Client) {
	t.Helper()
	dir := t.TempDir()
	if text, code := c.run("export", "--to", filepath.Join(dir, "dump.rdb"), "--addr", c.nodes[0].Addr); code != exitOK {
		t.Fatalf("export: exit code %d, %s", code, text)
	}
	source := startRedis(t, dir)
	total, differences := 0, 0
	for db := range 3 {
		lists := [2][]string{}
		for i, r := range []*resp.Client{source, target} {
			must(t, r, "SELECT", strconv.Itoa(db))
			for _, key := range must(t, r, "KEYS", "*").Array {
				lists[i] = append(lists[i], key.Str)
			}
			slices.Sort(lists[i])
		}
		if !slices.Equal(lists[0], lists[1]) {
			t.Errorf("database %d has the keys\n%q\nand the target\n%q", db, lists[0], lists[1])
		}
		for _, key := range lists[0] {
			total++
			queries := [][]string{{"DEBUG", "DIGEST-VALUE", key}, {"PEXPIRETIME", key}}
			if must(t, source, "TYPE", key).Str == "stream" {
				queries = append(queries, []string{"XINFO", "GROUPS", key})
			}
			for _, q := range queries {
				if a, b := must(t, source, q...), must(t, target, q...); a.String() != b.String() && differences < 20 {
					differences++
					t.Errorf("database %d, %q: the cluster has %s, the target %s", db, q, a, b)
				}
			}
		}
	}
	if a, b := must(t, source, "FUNCTION", "LIST", "WITHCODE"), must(t, target, "FUNCTION", "LIST", "WITHCODE"); a.String() != b.String() {
		t.Errorf("the cluster has the functions %s, the target %s", a, b)
	}
	if total < 20 {
		t.Errorf("only %d keys were compared", total)
	}
	t.Logf("%d keys compared", total)
}

// TestFollowSurvivesKills kills the target, nodes and the command itself while clients write. At
// the end, the target has the same data as the cluster.
func TestFollowSurvivesKills(t *testing.T) {
	t.Parallel()
	nightly(t)
	rounds, seed := 12, rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	in := t.TempDir()
	old := startRedis(t, in)
	fill(t, old, seed)
	c := newCluster(t, 3, "--snapshot-bytes", "1mb", "--changes-retention", "1gb")
	c.startAll()
	if text, code := c.run("import", filepath.Join(in, "dump.rdb"), "--addr", c.nodes[0].Addr); code != exitOK {
		t.Fatalf("import: exit code %d, %s", code, text)
	}
	target, addr := newTarget(t)
	c.dialled(addr)
	follow := newFollow(t, c, "redis://"+addr)

	ctx, stop := context.WithCancel(background(t))
	defer stop()
	var writers sync.WaitGroup
	for i := range 2 {
		writers.Go(func() { scribble(ctx, c.nodes, seed+uint64(i)) })
	}
	position := func() (at string) {
		client := c.dialled(addr)
		defer client.Close() // or a long wait takes all places for clients
		v, err := client.Do("GET", transfer.FollowKey)
		if words := strings.Fields(v.Str); err == nil && len(words) > 4 && words[4] != "copying" {
			at = words[1]
		}
		return at
	}
	for range rounds {
		before := position()
		c.await("the target to go on", func() bool {
			at := position()
			return at != "" && at != before
		})
		switch which := rng.IntN(5); which {
		case 0:
			target.Kill()
			target.start()
		case 1:
			follow.Kill()
			follow.start()
		default:
			n := c.nodes[which-2]
			n.Kill()
			c.start(n)
			c.awaitReady(n)
		}
	}
	stop()
	writers.Wait()
	stopped := time.Now()
	c.await("keys with a short life to expire", func() bool { return time.Since(stopped) > 2*time.Second })
	follow.Kill()
	for _, last := range []string{"--until-caught-up", "--release"} {
		newFollow(t, c, "redis://"+addr, last).wantSuccess()
	}
	wantEqual(t, c, c.dialled(addr))
}
