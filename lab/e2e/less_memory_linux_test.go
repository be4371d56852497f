package e2e

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

// Each of these passes on nodes of 512 MB.

func writeKeys(t *testing.T, c *resp.Client, thousands int) {
	for i := range thousands {
		must(t, c, "EVAL", "for i = 1, 1000 do redis.call('set', ARGV[1] .. i, 1) end", "0", strconv.Itoa(i)+strings.Repeat("k", 1000))
	}
}

func manyKeys(t *testing.T, c *resp.Client) { writeKeys(t, c, 100) }

func keysAtTheirLimit(t *testing.T, c *resp.Client) { writeKeys(t, c, 190) }

func manyDeletedKeys(t *testing.T, c *resp.Client) {
	manyKeys(t, c)
	must(t, c, "FLUSHALL")
}

func oneLargeSortedSet(t *testing.T, c *resp.Client) {
	for i := range 50 {
		must(t, c, "EVAL", "for i = 1, 100 do redis.call('zadd', 'z', i, ARGV[1] .. i) end", "0", strconv.Itoa(i)+strings.Repeat("m", 20_000))
	}
}

func longList(t *testing.T, c *resp.Client, thousands int) {
	for range thousands {
		must(t, c, "EVAL", "for i = 1, 1000 do redis.call('rpush', 'list', ARGV[1]) end", "0", strings.Repeat("e", 1000))
	}
}

func oneLargeCopy(t *testing.T, c *resp.Client) {
	longList(t, c, 100)
	must(t, c, "COPY", "list", "copy")
}

func oneLongValue(t *testing.T, c *resp.Client) {
	must(t, c, "SET", "long", strings.Repeat("v", 32<<20))
}

func oneLongEntry(t *testing.T, c *resp.Client) {
	longList(t, c, 100)
	must(t, c, "SORT", "list", "BY", "nosort", "STORE", "copy")
}

func oneEntryBeyondTheHeap(t *testing.T, c *resp.Client) {
	longList(t, c, 130)
	must(t, c, "SORT", "list", "BY", "nosort", "STORE", "copy")
}

var neededMemory = regexp.MustCompile(`too little memory .* give it (\d+) MB`)

// A node that gets less memory goes on, or names an amount with which it does. The kernel never kills it.
func TestANodeWithLessMemoryGoesOnOrSaysWhatItNeeds(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	const (
		hasSnapshot = iota
		hasLog
		isBehind
	)
	for _, tt := range []struct {
		name      string
		nodes     int
		write     func(*testing.T, *resp.Client)
		start     int
		megabytes int64
		goesOn    bool
	}{
		{"keys in the snapshot", 1, manyKeys, hasSnapshot, 128, false},
		{"half the memory", 1, keysAtTheirLimit, hasSnapshot, 256, false},
		{"one key in the snapshot", 1, oneLargeSortedSet, hasSnapshot, 128, false},
		{"values in the snapshot", 1, oneLargeCopy, hasSnapshot, 128, true},
		{"keys in the log", 1, manyKeys, hasLog, 128, false},
		{"a copy in the log", 1, oneLargeCopy, hasLog, 128, true},
		{"a long value in the log", 1, oneLongValue, hasLog, 128, true},
		{"a long entry in the log", 1, oneLongEntry, hasLog, 128, false},
		{"a longer entry in the log", 1, oneEntryBeyondTheHeap, hasLog, 128, false},
		{"a long entry before the snapshot", 1, oneLongEntry, hasSnapshot, 128, true},
		{"a follower with deleted keys in its log", 3, manyDeletedKeys, hasLog, 128, true},
		{"a follower behind keys", 3, manyKeys, isBehind, 128, false},
		{"a follower behind a long entry", 3, oneLongEntry, isBehind, 128, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, tt.nodes, "--command-timeout", "1m", "--snapshot-bytes", "4gb")
			c.inCgroups(512, 512, 512)
			c.startReady(c.nodes...)
			leader, n := c.leader(), c.nodes[0]
			if n == leader {
				n = c.nodes[tt.nodes-1]
			}
			if tt.start == isBehind {
				n.Kill()
			}
			client := dialRedis(t, leader.Addr)
			tt.write(t, client)
			must(t, client, "SET", "k", "last")
			if tt.start == hasSnapshot {
				must(t, client, "SAVE")
			} else if tt.start == hasLog {
				c.wantGet(n, "k", "last")
			}

			c.restartWith(n, tt.megabytes)
			if !tt.goesOn {
				c.await("the end of the node, or its problem", func() bool {
					s, _ := n.status()
					return !n.Running() || tt.nodes == 1 && s.Problems.Has("no_room_for_values") && neededMemory.MatchString(n.logText())
				})
				needed := neededMemory.FindAllStringSubmatch(n.logText(), -1)
				if n.Cgroup.HasKilled() || needed == nil {
					t.Fatalf("the node does not say what it needs: %v", n.ProcessState())
				}
				megabytes, _ := strconv.ParseInt(needed[len(needed)-1][1], 10, 64)
				if megabytes > 512 {
					t.Errorf("the node asks for %d MB, more than it had", megabytes)
				}
				c.restartWith(n, megabytes)
			}
			c.awaitReady(n)
			c.wantGet(n, "k", "last")
			c.awaitEqualState()
		})
	}
}

func (c *testCluster) restartWith(n *testNode, megabytes int64) {
	n.Kill()
	all := make([]int64, len(c.nodes))
	for i := range c.nodes {
		if c.nodes[i] == n {
			all[i] = megabytes
		}
	}
	c.inCgroups(all...)
	c.start(n)
}
