package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/replica/changes"
)

// newGroupWithFeeds returns a group with a feed on every node. feed returns the feed of node i.
func newGroupWithFeeds(t *testing.T, size, snapshotBytes int) (g *group, feed func(i int) *changes.Feed) {
	g = newGroup(t, size, func(c *Config) {
		c.SnapshotBytes = snapshotBytes
		c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
	})
	return g, func(i int) *changes.Feed { return g.nodes[i].config.Changes }
}

// readFeed reads a feed after a position, up to the change of the key last.
func readFeed(t *testing.T, feed *changes.Feed, after changes.Position, last string) (lines []string, gap *changes.GapError) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	r := feed.Read(after, changes.Filter{})
	for {
		found, _, err := r.Next()
		if errors.As(err, &gap) {
			return lines, gap
		}
		for _, c := range found {
			lines = append(lines, fmt.Sprintf("%s %s %q", changes.PositionOf(&c), c.Event, c.Command))
			if string(c.Key) == last {
				return lines, nil
			}
		}
		if len(found) == 0 && r.Await(ctx) != nil {
			t.Fatalf("waited in vain for the change of %s", last)
		}
	}
}

func TestAFeedThatIsSwitchedOffGivesItsRoomBack(t *testing.T) {
	g, _ := newGroupWithFeeds(t, 1, 64<<20)
	g.want(0, "+OK\r\n", "SET a 1")
	g.close(0)
	dir := g.dirs[0].Path + "/changes"
	if err := os.WriteFile(dir+"/notes", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	before, _ := os.ReadDir(dir)
	g.options = nil
	g.open(0)
	if after, _ := os.ReadDir(dir); len(before) < 2 || len(after) != 1 || after[0].Name() != "notes" {
		t.Errorf("of %v there are %v left, want only the file of the user", before, after)
	}
}

// A feed contains every change exactly once, even if the node restarts and truncates its log.
func TestFeedSurvivesRestarts(t *testing.T) {
	t.Parallel()
	g, feed := newGroupWithFeeds(t, 1, 5_000)
	const rounds = 12
	for range rounds {
		for i := range 10 {
			g.do(0, fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 100)), "INCR n", "GET n")
		}
		g.close(0)
		g.open(0)
	}
	g.want(0, "+OK\r\n", "SET end 1")
	all, gap := readFeed(t, feed(0), changes.EndOf(0), "end")
	if gap != nil || len(all) != rounds*20+1 {
		t.Errorf("%d changes, want %d: %v", len(all), rounds*20+1, gap)
	}
	if g.nodes[0].Status().SnapshotIndex == 0 {
		t.Error("no snapshot was made, so this test checks nothing")
	}
}

func TestFeedsOfAllNodesAreEqual(t *testing.T) {
	t.Parallel()
	g, feed := newGroupWithFeeds(t, 3, 64<<20)
	for round := range 6 {
		for i := range 10 {
			g.do(round%3, fmt.Sprintf("SADD s%d a b c", i), "INCR n", "SPOP s1")
		}
		g.close(round % 3)
		g.open(round % 3)
	}
	g.want(0, "+OK\r\n", "SET end 1")
	all, gap := readFeed(t, feed(0), changes.EndOf(0), "end")
	if gap != nil || len(all) < 100 {
		t.Fatalf("%d changes: %v", len(all), gap)
	}
	for i := range g.nodes {
		if got, gap := readFeed(t, feed(i), changes.EndOf(0), "end"); gap != nil || !slices.Equal(got, all) {
			t.Errorf("n%d has %d changes, n1 %d: %v", i+1, len(got), len(all), gap)
		}
	}
}

// A node that caught up by a snapshot has a gap in its feed and reports it. The feeds of the other
// nodes contain the missing changes.
func TestFeedHasAGapAfterASnapshot(t *testing.T) {
	t.Parallel()
	g, feed := newGroupWithFeeds(t, 3, 20_000)
	g.want(0, "+OK\r\n", "SET a 1")
	down := (g.leader() + 1) % 3
	up := (down + 1) % 3
	g.close(down)
	for i := 0; g.nodes[g.leader()].Status().FirstIndex < 200; i++ {
		g.do(up, fmt.Sprintf("SET k%d %s", i%100, strings.Repeat("x", 100)))
	}
	g.open(down)
	g.want(down, "$1\r\n1\r\n", "GET a") // now it has the snapshot
	g.want(up, "+OK\r\n", "SET end 1")
	all, gap := readFeed(t, feed(up), changes.EndOf(0), "end")
	if gap != nil {
		t.Fatal(gap)
	}
	before, gap := readFeed(t, feed(down), changes.EndOf(0), "end")
	if gap == nil || !slices.Equal(before, all[:len(before)]) {
		t.Fatalf("%d changes and then %v, want a gap", len(before), gap)
	}
	behind, again := readFeed(t, feed(down), gap.First, "end")
	if again != nil || !slices.Equal(behind, all[len(all)-len(behind):]) || len(before)+len(behind) >= len(all) {
		t.Fatalf("after the gap there are %d of %d changes: %v", len(behind), len(all), again)
	}
}

// Only one member has a feed. It is down while the others write, and each of them leads after a restart.
func TestOneFeedHasNoGapInARollingRestart(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(c *Config) {
		if c.Identity.NodeID == "n1" {
			c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
		}
	})
	g.want(0, "+OK\r\n", "SET a 1")
	const rounds = 6
	for round := range rounds {
		g.close(round % 3)
		g.want((round+1)%3, fmt.Sprintf(":%d\r\n", round+1), "INCR n")
		g.open(round % 3)
	}
	g.want(0, "+OK\r\n", "SET end 1")
	lines, gap := readFeed(t, g.nodes[0].Changes(), changes.EndOf(0), "end")
	if gap != nil || strings.Count(strings.Join(lines, ""), `["INCR" "n"]`) != rounds {
		t.Errorf("the feed has %q, want %d times INCR: %v", lines, rounds, gap)
	}
}

func TestChangesWithoutCommandsAreAGap(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	g.want(0, "+OK\r\n", "SET early 1")
	g.close(0)
	g.options = func(c *Config) {
		c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
	}
	g.open(0)
	g.want(0, "+OK\r\n", "SET end 1")
	lines, gap := readFeed(t, g.nodes[0].Changes(), changes.EndOf(0), "end")
	if gap == nil || len(lines) > 0 {
		t.Fatalf("the feed has %q, want a gap", lines)
	}
	lines, gap = readFeed(t, g.nodes[0].Changes(), gap.First, "end")
	if gap != nil || len(lines) != 1 || !strings.HasSuffix(lines[0], `["SET" "end" "1"]`) {
		t.Errorf("after the gap the feed has %q: %v", lines, gap)
	}
}

func TestFeedOfAFollowerBeginsAndEndsUnderWrites(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, func(c *Config) {
		c.NewFeed = func(r changes.Retention) *changes.Feed {
			return changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Retention: r, Log: c.Log})
		}
	})
	leader := g.leader()
	follower := (leader + 1) % 3
	g.want(follower, "+OK\r\n", "SET early 1")
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() {
		for ctx.Err() == nil {
			g.do(leader, "EVAL for--[[]]i=1,(1e5)do--[[]]end;redis.call('incr','n') 0")
		}
	})
	for range 10 {
		n := g.nodes[follower]
		if err := n.SetRetention(changes.Retention{Bytes: 1 << 20}); err != nil {
			t.Fatal(err)
		}
		feed := n.Changes()
		from := feed.Now()
		g.want(leader, "+OK\r\n", "SET end 1")
		if _, gap := readFeed(t, feed, from, "end"); gap != nil {
			t.Fatal(gap)
		}
		if _, gap := readFeed(t, feed, changes.EndOf(0), "end"); gap == nil {
			t.Fatal("the time before the feed is no gap")
		}
		if err := n.SetRetention(changes.Retention{}); err != nil {
			t.Fatal(err)
		}
		_, _, err := feed.Read(from, changes.Filter{}).Next()
		if err != changes.ErrOff || n.Changes() != nil || changes.Exists(g.dirs[follower].Path+"/changes") {
			t.Fatalf("the feed is still there; its reader gets %v", err)
		}
	}
}

// The node stops in the middle of a batch. Neither the state nor the feed may keep its first changes.
func TestAnInterruptedExecutionLeavesNothing(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(c *Config) {
		c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
	})
	g.want(0, ":1\r\n", "INCR before")
	stopped, failed := g.nodes[0], make(chan error)
	before := stopped.apply.progress.Load()
	go func() {
		failed <- stopped.Execute(batchOf("INCR n", "EVAL redis.call('incr','n')while(1)do--[[]]end 0"))
	}()
	await.Until(t, "the script runs", func() bool { return stopped.apply.progress.Load() > before+10 })
	g.close(0)
	if err := <-failed; err == nil || !stopped.apply.applier.Store().WasInterrupted() {
		t.Fatalf("the batch was not interrupted: %v", err)
	}

	g.open(0)
	g.want(0, ":0\r\n+OK\r\n", "EXISTS n", "SET end 1")
	lines, gap := readFeed(t, g.nodes[0].config.Changes, changes.EndOf(0), "end")
	keys := []string{"before", "end"}
	hasKey := func(line, key string) bool { return strings.Contains(line, strconv.Quote(key)) }
	if gap != nil || !slices.EqualFunc(lines, keys, hasKey) {
		t.Errorf("the feed has %.60q, want changes of %q: %v", lines, keys, gap)
	}
}
