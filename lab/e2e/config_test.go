package e2e

import (
	"strings"
	"testing"

	"redoubt/server/config"
)

// CONFIG GET shows every setting under its name, and CONFIG SET can change exactly those with Live.
func TestConfigGetAndSetFollowTheTable(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	client, ctx := c.nodes[0].client(), background(t)
	defer client.Close()
	all, err := client.ConfigGet(ctx, "*").Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range config.Rows() {
		value, shown := all[s.Name]
		if want := !s.Secret || s.Live; shown != want {
			t.Errorf("CONFIG GET shows %s: %v, want %v", s.Name, shown, want)
		}
		same := client.ConfigSet(ctx, s.Name, value).Err()
		if (s.Live || shown) && same != nil { // tools read values and set them again
			t.Errorf("CONFIG SET %s %q: %v", s.Name, value, same)
		}
		if s.Live {
			continue
		}
		other := client.ConfigSet(ctx, s.Name, value+"1").Err()
		if other == nil || shown && !strings.Contains(other.Error(), "can't set immutable config") {
			t.Errorf("CONFIG SET %s to another value: %v", s.Name, other)
		}
	}
	// redis-benchmark and dashboards need these.
	for name, want := range map[string]string{
		"appendonly": "yes", "appendfsync": "always", "save": "", "maxmemory-policy": "noeviction", "cluster-enabled": "no",
	} {
		if value, ok := all[name]; !ok || value != want {
			t.Errorf("CONFIG GET %s = %q, want %q", name, value, want)
		}
	}
}
