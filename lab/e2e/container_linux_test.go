package e2e

import (
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
)

// The tests in this file give a node company in its cgroup: sockets, another program, or a limit that changes.

const coldValues, coldValueBytes = 8000, 15_000

// fillCacheAndKeys gives the node more values than its memory, and keys up to a part of their limit.
func fillCacheAndKeys(t *testing.T, n *testNode, client *resp.Client, part float64) {
	value := strings.Repeat("v", coldValueBytes)
	pipelined(t, client, coldValues, func(i int) ([]string, string) { return []string{"SET", strconv.Itoa(i), value}, "" })
	const script = "for i = ARGV[1] + 1, ARGV[1] + 1000 do redis.call('set', ('k'):rep(150) .. i, 1) end"
	wantedBytes := part * float64(memoryField(t, n, "maxmemory_pinned"))
	for first := 0; float64(memoryField(t, n, "used_memory_pinned")) < wantedBytes; first += 1000 {
		if _, err := client.Call("EVAL", script, "0", strconv.Itoa(first)); resp.ErrorCode(err) != "OOM" {
			check(t, err)
		}
	}
	readAllValues(t, client)
}

func readAllValues(t *testing.T, client *resp.Client) {
	for i := range coldValues {
		if got := len(must(t, client, "GET", strconv.Itoa(i)).Str); got != coldValueBytes {
			t.Fatalf("a value has %d bytes", got)
		}
	}
}

func TestAHerdOfReadersIsServedOrRefused(t *testing.T) {
	c, client := smallNode(t)
	fillCacheAndKeys(t, c.nodes[0], client, 0.99)
	seed := rand.Uint64()
	t.Log("seed", seed)
	for _, herd := range []struct{ clients, leastServed int64 }{{1000, 1000}, {3400, 1500}} {
		var clients []*resp.Client
		for range herd.clients {
			client, err := resp.Dial(c.nodes[0].Addr, await.Patience)
			check(t, err)
			clients = append(clients, client)
		}
		var running sync.WaitGroup
		var served atomic.Int64
		for i, client := range clients {
			running.Go(func() {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				for range 10 {
					if _, err := client.Call("GET", strconv.Itoa(random.IntN(coldValues))); err != nil {
						return
					}
				}
				served.Add(1)
			})
		}
		running.Wait()
		c.wantAllRunning()
		if served.Load() < herd.leastServed {
			t.Errorf("%d of %d clients are served", served.Load(), herd.clients)
		}
		for _, client := range clients {
			client.Close()
		}
	}
}

func TestANodeFollowsTheLimitOfItsContainer(t *testing.T) {
	const memoryBytes = 128 << 20
	c, client := smallNode(t)
	n := c.nodes[0]
	fillCacheAndKeys(t, n, client, 0.5)
	follow := func(bytes int64) {
		check(t, n.Cgroup.SetLimit(bytes))
		keyBytes := fsm.PlanMemory(fsm.HeapBytesOf(bytes)).KeyBytes
		c.await("the new limit of the keys", func() bool { return int64(memoryField(t, n, "maxmemory_pinned")) == keyBytes })
	}
	for percent := int64(98); percent >= 74; percent -= 2 {
		follow(memoryBytes / 100 * percent &^ (1<<16 - 1))
		must(t, client, "SET", "k", "v")
	}
	readAllValues(t, client)
	follow(2 * memoryBytes)
	c.wantAllRunning()
}

func TestABackupRunsInTheContainerOfAFullNode(t *testing.T) {
	c, client := smallNode(t)
	n := c.nodes[0]
	fillCacheAndKeys(t, n, client, 0.99)
	shell, args := n.Cgroup.Command(program, []string{"backup", "--to", t.TempDir(), "--addr", n.Addr})
	backup := exec.Command(shell, args...)
	check(t, backup.Start())
	ended := make(chan error, 1)
	go func() { ended <- backup.Wait() }()
	await.Until(t, "the end of the backup", func() bool {
		readAllValues(t, client)
		return len(ended) > 0
	})
	check(t, <-ended)
	c.wantAllRunning()
}
