package server

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/resp"
)

func longValue(seed byte, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}

// pipelineOf returns the bytes of commands.
func pipelineOf(commands ...[]string) (request []byte) {
	for _, words := range commands {
		request = resp.AppendCommand(request, words...)
	}
	return request
}

// exchange sends a request and returns its n replies.
func (w *wire) exchange(t *testing.T, request []byte, n int) (replies string) {
	t.Helper()
	if _, err := w.Write(request); err != nil {
		t.Fatal(err)
	}
	for range n {
		replies += w.reply(t)
	}
	return replies
}

func memoryNow() (m runtime.MemStats) {
	runtime.ReadMemStats(&m)
	return m
}

// startForLongValues starts three nodes that make no snapshot, and returns a client for each.
func startForLongValues(t *testing.T, cacheBytes int) (clients []*wire, leader int) {
	nodes := startNodes(t, 3, nil, func(c *replica.Config) {
		patient(c)
		c.NoSync, c.CacheBytes, c.SnapshotBytes = true, cacheBytes, 1<<30
	})
	for _, in := range nodes {
		clients = append(clients, dial(t, "tcp", in.addr))
	}
	return clients, leaderOf(t, nodes)
}

// A node needs 1.5 times the value to read it from a client, and 1.15 times to read it from another node.
// Each keyspace has one copy. That is 6.8 for three nodes, and 7.9 if a follower forwards the value. Any
// further copy adds at least 1.
func TestAllocationsOfALongSet(t *testing.T) {
	const size = 6 << 20
	clients, leader := startForLongValues(t, 1<<30)
	set := []string{"SET", "k", longValue(1, size)}
	for name, commands := range map[string][][]string{
		"SET":           {set},
		"in a pipeline": {set, {"EXPIRE", "k", "1000"}},
		"in MULTI":      {{"MULTI"}, {"DEL", "k"}, set, {"EXEC"}},
	} {
		request := pipelineOf(commands...)
		for at, most := range map[int]float64{leader: 7.6, (leader + 1) % 3: 8.7} {
			times := math.Inf(1)
			for try := 0; try < 5 && times > most; try++ { // after a lost message the value is sent again
				before := memoryNow().TotalAlloc
				clients[at].exchange(t, request, len(commands))
				for _, w := range clients {
					w.want(t, "STRLEN k", fmt.Sprintf(":%d\r\n", size))
				}
				times = float64(memoryNow().TotalAlloc-before) / size
			}
			if times > most {
				t.Errorf("%s at node %d, leader %d: the nodes allocated %.2f times the value", name, at, leader, times)
			}
		}
	}
}

// The entries share memory with the buffers of the connection. Later commands reuse the connection, and
// change the values in place.
func TestLongValuesStayIntact(t *testing.T) {
	const size = 400_000
	clients, _ := startForLongValues(t, 1<<30)
	for i, w := range clients {
		a, b := longValue(byte(i), size), longValue(byte(i+10), size)
		got := w.exchange(t, pipelineOf(
			[]string{"SET", "a", a, "EX", "1000"}, []string{"SET", "small", "v"}, []string{"SETRANGE", "a", "0", "x"},
			[]string{"MULTI"}, []string{"SET", "b", b}, []string{"SET", "c", a}, []string{"APPEND", "b", "y"}, []string{"EXEC"},
			[]string{"MSET", "d", a, "e", b}, []string{"SET", b, "long key"}, []string{"RENAME", b, "f"},
		), 11)
		for _, other := range clients {
			for key, want := range map[string]string{"a": "x" + a[1:], "b": b + "y", "c": a, "d": a, "e": b, "f": "long key", "small": "v"} {
				if other.do(t, "GET "+key) != string(resp.AppendBulkString(nil, want)) {
					t.Fatalf("key %s is wrong after writes at node %d, which replied %q", key, i, got)
				}
			}
		}
	}
}

// Neither the connections, nor the log's cache, nor a small value of the same entry keep a long value.
func TestNothingKeepsADeletedLongValue(t *testing.T) {
	const size = 12 << 20
	clients, _ := startForLongValues(t, 1<<20)
	request := pipelineOf([]string{"MSET", "small", "v", "k", longValue(1, size)})
	aborted := pipelineOf([]string{"MULTI"}, []string{"NONSENSE"}, []string{"SET", "k", longValue(1, size)}, []string{"EXEC"})
	runtime.GC()
	before := memoryNow().HeapAlloc
	awaitFree := func() {
		await.Until(t, "the memory of the value is free", func() bool {
			runtime.GC()
			return memoryNow().HeapAlloc < before+size*3/4
		})
	}
	for _, w := range clients {
		w.exchange(t, request, 1)
		w.want(t, "DEL k", ":1\r\n")
		awaitFree()
	}
	clients[0].exchange(t, aborted, 4)
	awaitFree()
	runtime.KeepAlive(aborted)
	runtime.KeepAlive(request)
}
