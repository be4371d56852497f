package e2e

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The value is longer than an entry of the log may be. Only the node of the client allows it.
func TestValueThatIsSentInPieces(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--command-timeout", "20s")
	c.startAll()
	leader, ctx := c.leader(), background(t)
	i := slices.Index(c.nodes, leader)
	follower, late := c.nodes[(i+1)%3], c.nodes[(i+2)%3]
	late.Kill()

	value := make([]byte, 66<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	client := follower.client()
	if err := client.Set(ctx, "k", value, 0).Err(); err == nil || !strings.Contains(err.Error(), "proto-max-bulk-len") {
		t.Fatalf("with the default limit: %v", err)
	}
	if err := client.ConfigSet(ctx, "proto-max-bulk-len", "512mb").Err(); err != nil {
		t.Fatal(err)
	}
	if err := client.Set(ctx, "k", value, 0).Err(); err != nil {
		t.Fatal(err)
	}
	c.start(late)
	c.awaitReady(late)
	c.awaitEqualState()
	if got, err := late.client().Get(ctx, "k").Result(); err != nil || got != string(value) {
		t.Errorf("the node that was down has %d other bytes, %v", len(got), err)
	}
}
