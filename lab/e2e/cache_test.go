package e2e

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

const (
	cachedKeys    = 20_000 // of a trace; the cache has room for 15 % of them
	roomKeys      = cachedKeys * 15 / 100
	traceRequests = 300_000
	cacheBatch    = 100
)

var cachedValue = strings.Repeat("v", 900)

// traces returns the numbers of the keys that an application asks for.
func traces() map[string][]int {
	rng := rand.New(rand.NewPCG(1, 2))
	sums := make([]float64, cachedKeys+1)
	for i := range cachedKeys {
		sums[i+1] = sums[i] + math.Pow(float64(i+1), -0.99)
	}
	hotTenth := func(first int) int {
		if rng.IntN(100) < 95 {
			return (first + rng.IntN(cachedKeys/10)) % cachedKeys
		}
		return rng.IntN(cachedKeys)
	}
	all := map[string][]int{}
	for i := range traceRequests {
		rank, _ := slices.BinarySearch(sums, rng.Float64()*sums[cachedKeys])
		all["zipf"] = append(all["zipf"], rank)
		all["hot tenth"] = append(all["hot tenth"], hotTenth(0))
		all["moving"] = append(all["moving"], hotTenth(i*cachedKeys/4/traceRequests))
	}
	return all
}

// cacheUser reads keys, and writes those that are missing. It takes the clients in turn.
type cacheUser struct {
	t       *testing.T
	clients []*resp.Client
}

func cacheKey(n int) string { return fmt.Sprintf("key:%06d", n) }

// play returns the number of misses. It repeats a write that fails during an election.
func (u *cacheUser) play(trace []int) (misses int) {
	for i, batch := range slices.Collect(slices.Chunk(trace, cacheBatch)) {
		c, get, set := u.clients[i%len(u.clients)], []string{"MGET"}, []string{"MSET"}
		for _, n := range batch {
			get = append(get, cacheKey(n))
		}
		for j, v := range u.call(c, get).Array {
			if v.Null {
				set, misses = append(set, get[1+j], cachedValue), misses+1
			}
		}
		if len(set) > 1 {
			u.call(c, set)
		}
	}
	return misses
}

func (u *cacheUser) call(c *resp.Client, args []string) (reply resp.Value) {
	await.Until(u.t, args[0]+" succeeds", func() bool {
		var err error
		reply, err = c.Do(args...)
		check(u.t, err)
		return reply.Err() == nil
	})
	return reply
}

// limit gives the cache the memory that roomKeys keys take in this server.
func (u *cacheUser) limit(policy string) {
	c := u.clients[0]
	must(u.t, c, "CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", policy)
	must(u.t, c, "FLUSHALL")
	unused := make([]int, roomKeys)
	for i := range unused {
		unused[i] = 2*cachedKeys + i
	}
	u.play(unused)
	must(u.t, c, "DBSIZE") // INFO does not wait until a follower has all writes
	_, rest, _ := strings.Cut(must(u.t, c, "INFO", "memory").Str, "used_memory:")
	must(u.t, c, "CONFIG", "SET", "maxmemory", strings.Fields(rest)[0])
	must(u.t, c, "FLUSHALL")
}

// Only followers are read, and the leader is killed halfway. The first fifth of a trace fills the cache.
func TestCacheMissesAsRedisDoes(t *testing.T) {
	nightly(t)
	t.Parallel()
	const warm, half = traceRequests / 5, traceRequests * 3 / 5
	percent := func(misses int) float64 { return 100 * float64(misses) / (traceRequests - warm) }
	redis := cacheUser{t, []*resp.Client{
		resp.NewClient(redistest.Dial(t, redistest.StartVersion(t, redistest.Redis8)), await.Patience),
	}}
	c := newCluster(t, 3)
	c.startAll()
	for name, trace := range traces() {
		for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
			redis.limit(policy)
			redis.play(trace[:warm])
			theirs := percent(redis.play(trace[warm:]))

			leader, user := c.leader(), cacheUser{t: t}
			for _, n := range c.nodes {
				if n != leader {
					user.clients = append(user.clients, dialRedis(t, n.Addr))
				}
			}
			user.limit(policy)
			user.play(trace[:warm])
			misses := user.play(trace[warm:half])
			leader.Kill()
			ours := percent(misses + user.play(trace[half:]))
			c.start(leader)
			c.awaitReady(leader)
			c.awaitEqualState()

			t.Logf("%s, %s: %.1f %% misses with %s keys; Redis has %.1f %% with %s", name, policy,
				ours, must(t, user.clients[0], "DBSIZE"), theirs, must(t, redis.clients[0], "DBSIZE"))
			if ours > theirs+1 {
				t.Errorf("%s, %s: more than one point above Redis", name, policy)
			}
		}
	}
}

// Pipelines write five times the limit. Between them, a follower reads some keys.
func TestHotKeysSurviveABulkLoad(t *testing.T) {
	t.Parallel()
	const hotKeys, limit = 200, 4 << 20
	c := newCluster(t, 3, "--maxmemory", strconv.Itoa(limit), "--maxmemory-policy", "allkeys-lfu")
	c.startAll()
	leader := c.leader()
	follower := c.nodes[(slices.Index(c.nodes, leader)+1)%3]
	reader := cacheUser{t, []*resp.Client{dialRedis(t, follower.Addr)}}
	writer := dialRedis(t, leader.Addr)
	keys := func(from, n int) (list []int) {
		for i := range n {
			list = append(list, from+i)
		}
		return list
	}
	c.await("all nodes know that the keys are hot", func() bool {
		reader.play(keys(0, hotKeys))
		frequency, _ := writer.Do("OBJECT", "FREQ", cacheKey(hotKeys-1))
		return frequency.Int > 8
	})
	misses := 0
	for round := range 20 {
		set := []string{"MSET"}
		for _, n := range keys(1000*(1+round), 1000) {
			set = append(set, cacheKey(n), cachedValue)
		}
		must(t, writer, set...)
		misses += reader.play(keys(0, hotKeys))
	}
	c.await("the data is within the limit", func() bool { return must(t, writer, "DBSIZE").Int*900 < limit })
	c.awaitEqualState()
	if misses > hotKeys/10 {
		t.Errorf("%d hot keys were evicted", misses)
	}
}
