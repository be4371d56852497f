package e2e

import (
	"net"
	"strings"
	"testing"

	"redoubt/internal/freeport"
)

// TestRedisCLIInACluster checks that redis-cli accepts the ports of --cluster-addr as a Redis
// Cluster without errors.
func TestRedisCLIInACluster(t *testing.T) {
	t.Parallel()
	cli := tool(t, "redis-cli")
	c := newCluster(t, 3)
	addrs := freeport.Addrs(t, 3)
	for i, n := range c.nodes {
		n.Args = []string{"--cluster-addr", addrs[i]}
	}
	c.startAll()
	for i, addr := range addrs {
		_, port, _ := net.SplitHostPort(addr)
		if out := run(t, cli, "-c", "-p", port, "INCR", "a"); strings.TrimSpace(out) != string(rune('1'+i)) {
			t.Errorf("INCR number %d printed %q", i+1, out)
		}
		out := run(t, cli, "--cluster", "check", addr)
		for _, want := range []string{"1 keys in 1 masters", "2 additional replica(s)", "All nodes agree about slots configuration", "All 16384 slots covered"} {
			if !strings.Contains(out, want) {
				t.Errorf("redis-cli --cluster check lacks %q:\n%s", want, out)
			}
		}
	}
}
