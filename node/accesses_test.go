package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// A single node has no other member that could tell it which keys are hot.
func TestAccessesSurviveAnImportAndARestart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const fill = `for i=1,20000 do redis.call('set',i,i) end
		for i=1,2000 do redis.call('restore',i,0,redis.call('dump',i),'replace',unpack(ARGV)) end`
	for _, tt := range []struct {
		policy, ask  string
		note         string // of the RDB file, about the key "old"
		restored     []string
		old, wasRead [2]int64 // the lowest and the highest answer
	}{
		{"allkeys-lru", "IDLETIME", "\xf8\x43\xe8", []string{"IDLETIME", "5000"}, [2]int64{1000, 1600}, [2]int64{0, 600}},
		{"allkeys-lfu", "FREQ", "\xf9\xc8", []string{"FREQ", "20"}, [2]int64{200, 200}, [2]int64{21, 21}},
	} {
		dir := t.TempDir()
		file := "REDIS0009\xfe\x00" + tt.note + "\x00\x03old\x01v\xff" + strings.Repeat("\x00", 8)
		if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		config := onFreePorts(dir, "--maxmemory-policy", tt.policy, "--lfu-log-factor", "0", "--lfu-decay-time", "0")
		want := func(n *Node, when, key string, bounds [2]int64) {
			if got := call(t, n, "OBJECT", tt.ask, key).Int; got < bounds[0] || got > bounds[1] {
				t.Errorf("%s, %s: %s of %s is %d, want %d", tt.policy, when, tt.ask, key, got, bounds)
			}
		}
		n := mustStart(t, config)
		want(n, "after the import", "old", tt.old)
		call(t, n, append([]string{"EVAL", fill, "0"}, tt.restored...)...)
		call(t, n, "GET", "2000") // the last one, because a full bucket of the table may have forgotten any other
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = mustStart(t, config) // it replays the log, which has the RESTORE and lacks the GET
		want(n, "after the restart", "2000", tt.wasRead)
	}
}
