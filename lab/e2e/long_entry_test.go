package e2e

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
)

// longWrite is a command whose effects are one entry of more than 64 MB. It creates the key "long".
type longWrite struct {
	name    string
	isQuick bool
	// prepare returns the command, and a function that reports whether a node has its complete result.
	prepare func(t *testing.T, client *redis.Client) (command []any, hasResult func(*redis.Client) bool)
}

var longWrites = []longWrite{
	{"SET of 66 MB", true, longSet(66 << 20)},
	{"SET of 512 MB", false, longSet(512 << 20)},
	{"ZUNIONSTORE", false, longUnion},
}

func longSet(bytes int) func(*testing.T, *redis.Client) ([]any, func(*redis.Client) bool) {
	return func(t *testing.T, _ *redis.Client) ([]any, func(*redis.Client) bool) {
		value := make([]byte, bytes)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		return []any{"SET", "long", value}, func(client *redis.Client) bool {
			got, err := client.Get(background(t), "long").Bytes()
			return err == nil && sha256.Sum256(got) == sha256.Sum256(value)
		}
	}
}

func longUnion(t *testing.T, client *redis.Client) ([]any, func(*redis.Client) bool) {
	const members, perCommand = 80_000, 1000
	ctx := background(t)
	member := func(i int) string { return fmt.Sprintf("%01000d", i) }
	for first := 0; first < members; first += perCommand {
		var items []redis.Z
		for i := first; i < first+perCommand; i++ {
			items = append(items, redis.Z{Score: float64(i), Member: member(i)})
		}
		check(t, client.ZAdd(ctx, fmt.Sprint("part", first/perCommand%2), items...).Err())
	}
	return []any{"ZUNIONSTORE", "long", 2, "part0", "part1"}, func(client *redis.Client) bool {
		rank, err := client.ZRank(ctx, "long", member(members-1)).Result()
		return err == nil && rank == members-1
	}
}

// eachLongWrite runs a test on a new cluster of three nodes. The first one of nodes leads.
func eachLongWrite(t *testing.T, test func(c *testCluster, nodes []*testNode, w preparedWrite)) {
	for _, w := range longWrites {
		t.Run(w.name, func(t *testing.T) {
			if !w.isQuick {
				nightly(t)
			}
			c := newCluster(t, 3, "--command-timeout", "60s", "--proto-max-bulk-len", "512mb")
			c.startAll()
			command, hasResult := w.prepare(t, c.leader().client())
			i := slices.Index(c.nodes, c.leader())
			test(c, slices.Concat(c.nodes[i:], c.nodes[:i]), preparedWrite{command, hasResult})
		})
	}
}

type preparedWrite struct {
	command   []any
	hasResult func(*redis.Client) bool
}

// hasLongFrame reports whether a node has begun to write a frame of version 2, which is the first of its segment.
func (n *testNode) hasLongFrame() bool {
	paths, _ := filepath.Glob(filepath.Join(n.DataDir, "wal", "*")) // the pattern is valid
	return slices.ContainsFunc(paths, func(path string) bool {
		file, err := os.Open(path)
		if err != nil {
			return false
		}
		defer file.Close()
		var header [13]byte
		_, err = io.ReadFull(file, header[:])
		return err == nil && header[12] == 2
	})
}

// It is not parallel, because the load of other tests can cause an election.
func TestLongEntryIsCommittedWithoutAnElection(t *testing.T) {
	eachLongWrite(t, func(c *testCluster, nodes []*testNode, w preparedWrite) {
		before, _ := nodes[0].status()
		check(c.t, nodes[1].client().Do(background(c.t), w.command...).Err())
		c.awaitEqualState()
		for _, n := range nodes {
			if s, _ := n.status(); s.Term != before.Term {
				c.t.Errorf("%s has gone from term %d to %d", n.ID, before.Term, s.Term)
			}
		}
		for _, n := range nodes {
			n.Kill()
		}
		c.startAll()
		c.awaitEqualState()
		if !w.hasResult(nodes[2].client()) {
			c.t.Error("the result is lost")
		}
	})
}

// killWithLongTail kills all nodes, so that only the leader has the entry of w.
func (c *testCluster) killWithLongTail(nodes []*testNode, w preparedWrite) {
	leader, ctx, answered := nodes[0], background(c.t), make(chan error, 1)
	c.awaitEqualState()
	nodes[2].Kill()
	go func() { answered <- leader.client().Do(ctx, w.command...).Err() }()
	// The follower needs the whole entry and an fsync, and the leader has only begun to send it.
	c.await("the head of a long frame", func() bool { return leader.hasLongFrame() || len(answered) > 0 })
	nodes[1].Kill()
	c.await("the entry on the disk of the leader", func() bool {
		s, ok := leader.status()
		return ok && s.Persisted == s.Last
	})
	if s, _ := leader.status(); s.Commit == s.Last {
		c.t.Fatalf("the leader has no uncommitted entry; the reply is %v", <-answered)
	}
	leader.Kill()
	if err := <-answered; err == nil {
		c.t.Fatal("an uncommitted write is confirmed")
	}
}

// The killed leader has the longest log, so it leads again and sends the entry from its tail.
func TestLongEntryInTheTailOfAKilledLeaderIsCommitted(t *testing.T) {
	t.Parallel()
	eachLongWrite(t, func(c *testCluster, nodes []*testNode, w preparedWrite) {
		c.killWithLongTail(nodes, w)
		c.start(nodes[0])
		c.start(nodes[1])
		c.awaitReady(nodes[:2]...)
		c.start(nodes[2])
		c.awaitEqualState()
		if !w.hasResult(nodes[1].client()) {
			c.t.Error("the follower lacks the result")
		}
	})
}

func TestLongEntryInTheTailOfAKilledLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	eachLongWrite(t, func(c *testCluster, nodes []*testNode, w preparedWrite) {
		c.killWithLongTail(nodes, w)
		c.start(nodes[1])
		c.start(nodes[2])
		c.awaitReady(nodes[1:]...)
		for range 2 { // the second start reads the frames that have replaced the entry
			c.start(nodes[0])
			c.awaitReady(nodes[0])
			c.awaitEqualState()
			if n, err := nodes[0].client().Exists(background(c.t), "long").Result(); n != 0 || err != nil {
				c.t.Errorf("the key of the replaced entry exists %d times, %v", n, err)
			}
			nodes[0].Kill()
		}
	})
}
