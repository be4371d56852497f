package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
)

// A leader that is paused has open rounds when it learns of its successor. It undoes them, and loads nothing again.
func TestLeadersThatExecuteFirstAreDeposed(t *testing.T) {
	t.Parallel()
	nightly(t)
	c := newCluster(t, 3)
	c.startAll()
	ctx, stop := context.WithCancel(background(t))
	var clients sync.WaitGroup
	for i := range 12 {
		clients.Go(func() { countUp(ctx, t, c.nodes[i%3].client(), fmt.Sprint("counter", i)) })
	}
	for range *killsFlag {
		old := c.leader()
		check(t, old.Pause())
		c.await("another leader", func() bool {
			return slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n != old && n.leads() })
		})
		check(t, old.Continue())
		c.await("the old leader follows", func() bool { return !old.leads() })
		c.awaitReady(c.nodes...)
	}
	stop()
	clients.Wait()
	c.awaitEqualState()
	for _, n := range c.nodes {
		if !n.Running() || strings.Contains(n.logText(), "loaded again") {
			t.Errorf("%s has ended, or has loaded its state again", n.ID)
		}
	}
}

func (n *testNode) leads() bool {
	s, ok := n.status()
	return ok && s.Role == "leader"
}

// countUp is the only writer of a key. Each reply must follow from its confirmed and its unknown writes.
func countUp(ctx context.Context, t *testing.T, client *redis.Client, key string) {
	defer client.Close()
	var least, most int64
	for ctx.Err() == nil {
		n, err := client.Incr(ctx, key).Result()
		most++
		if err != nil {
			continue
		}
		if n <= least || n > most {
			t.Errorf("INCR %s gives %d, want more than %d and at most %d", key, n, least, most)
			return
		}
		least = n
		if n, err := client.Get(ctx, key).Int64(); err == nil && (n < least || n > most) {
			t.Errorf("GET %s gives %d, want %d to %d", key, n, least, most)
			return
		}
	}
	if least == 0 {
		t.Errorf("no write of %s was confirmed", key)
	}
}
