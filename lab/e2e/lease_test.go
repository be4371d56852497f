package e2e

import (
	"strings"
	"testing"
)

func TestLeaderWithTheSettingReadsByALease(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--reads", "lease")
	c.startAll()
	c.set("a", "1")
	c.await("a read by a lease", func() bool {
		leader := c.leader()
		client := leader.client()
		defer client.Close()
		value := client.Get(background(t), "a").Val() // empty during an election
		count := leader.metrics(t, `redoubt_raft_read_index_duration_seconds_count{path="lease"}`)
		return value == "1" && strings.Trim(count, " 0") != ""
	})
}
