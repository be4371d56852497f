package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/server/config"
)

// All members have the same data. So the smallest maxmemory of all members applies to the cluster,
// until a client sets a value. Above this limit all nodes refuse writes, but still execute reads.
func TestMaxmemoryAppliesToAllNodes(t *testing.T) {
	started := 0
	nodes := startCluster(t, 3, func(v *config.Settings) { started++; v.MaxMemoryBytes = int64(started) << 30 })
	var clients []*wire
	for _, in := range nodes {
		clients = append(clients, dial(t, "tcp", in.addr))
	}
	shows := func(limit int) {
		t.Helper()
		for _, w := range clients {
			awaitField(t, w, "CONFIG GET maxmemory", fmt.Sprintf("\r\n%d\r\n", limit))
			awaitField(t, w, "INFO memory", fmt.Sprintf("maxmemory:%d\r\n", limit))
		}
	}
	shows(1 << 30)
	clients[0].want(t, "SET k "+strings.Repeat("x", 10000), "+OK\r\n")
	clients[1].want(t, "CONFIG SET maxmemory 5000", "+OK\r\n")
	shows(5000)
	for i, w := range clients {
		if got := w.do(t, "SET other v"); !strings.HasPrefix(got, "-OOM ") {
			t.Errorf("n%d is full, and SET replies %.80q", i+1, got)
		}
		if got := w.do(t, "GET k"); !strings.HasPrefix(got, "$10000\r\n") {
			t.Errorf("n%d is full, and GET replies %.80q", i+1, got)
		}
	}
	clients[2].want(t, "CONFIG SET maxmemory 0", "+OK\r\n")
	shows(0)
	clients[0].want(t, "SET other v", "+OK\r\n")
	clients[0].want(t, "CONFIG SET maxmemory auto", "+OK\r\n")
	shows(1 << 30)
}

// A worker that sends each command with an id must be able to empty the queue that fills the memory.
func TestFullNodeJudgesTheCommandInsideOnce(t *testing.T) {
	w := dial(t, "tcp", startCluster(t, 1, nil)[0].addr)
	once := fmt.Sprint("REDOUBT ONCE ", time.Now().UnixMilli(), "-")
	w.want(t, "RPUSH q a "+strings.Repeat("x", 10000), ":2\r\n")
	w.want(t, "CONFIG SET maxmemory 5000", "+OK\r\n")
	awaitField(t, w, "SET other v", "-OOM ")
	w.want(t, once+"1 RPUSH q b", "-"+resp.ErrOOM+"\r\n")
	script := once + `2 EVAL "return redis.call('rpush','q','b')" 0`
	w.want(t, script, "-"+resp.ErrOOM+"\r\n")
	for range 2 {
		w.want(t, once+"3 LPOP q", "$1\r\na\r\n")
	}
	w.want(t, once+"4 DEL q", ":1\r\n")
	awaitField(t, w, "SET other v", "+OK")
	w.want(t, script, ":1\r\n") // the refusal was not stored as the reply of this id
}

// With an eviction policy, writes continue to work above maxmemory, and old data is evicted.
func TestEvictionMakesRoom(t *testing.T) {
	nodes := startCluster(t, 3, nil)
	w, other := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	for i := range 100 {
		w.want(t, fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 1000)), "+OK\r\n")
	}
	if got := w.do(t, "CONFIG SET maxmemory-policy allkeys-lru"); !strings.Contains(got, "must be one of") {
		t.Errorf("allkeys-lru: %s", got)
	}
	w.want(t, "CONFIG SET maxmemory 50000 maxmemory-policy allkeys-random", "+OK\r\n")
	awaitField(t, other, "INFO memory", "maxmemory_policy:allkeys-random\r\n")
	for i := range 100 {
		w.want(t, fmt.Sprintf("SET more%d %s", i, strings.Repeat("x", 1000)), "+OK\r\n")
	}
	awaitField(t, other, "DBSIZE", ":4") // 40 to 49 keys of about 1,100 bytes
	if got := other.do(t, "INFO stats"); strings.Contains(got, "evicted_keys:0\r\n") {
		t.Error("INFO does not count evicted keys")
	}
}

// awaitMaxMemory waits until the leader has written the limit of the nodes into the log.
func awaitMaxMemory(t *testing.T, c *resp.Client) {
	t.Helper()
	await.Until(t, "maxmemory is in the log", func() bool { return do(t, c, "CONFIG GET maxmemory").Array[1].Str != "0" })
}
