package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/server/config"
)

// cachingClient keeps the replies to reads until it gets an invalidation of the key.
type cachingClient struct {
	t      *testing.T
	reads  *wire
	news   *wire             // gets the invalidations; the same as reads in RESP3
	cached map[string]string // replies by key
	hits   int
	more   string // additional keys of every read
	optIn  bool
}

// newCachingClient turns tracking on with these options. In RESP2 a second connection gets the
// invalidations.
func newCachingClient(t *testing.T, in *instance, proto int, options string) *cachingClient {
	c := &cachingClient{t: t, reads: dial(t, "tcp", in.addr), cached: map[string]string{}, optIn: strings.Contains(options, "OPTIN")}
	c.news = c.reads
	if proto == 2 {
		c.news = dial(t, "tcp", in.addr)
		id := strings.Trim(c.news.do(t, "CLIENT ID"), ":\r\n")
		c.news.do(t, "SUBSCRIBE __redis__:invalidate")
		options += " REDIRECT " + id
	}
	c.reads.do(t, fmt.Sprint("HELLO ", proto))
	c.reads.want(t, "CLIENT TRACKING ON "+options, "+OK\r\n")
	return c
}

// reply returns the next reply. It first applies the invalidations that come before it.
func (c *cachingClient) reply(w *wire) string {
	c.t.Helper()
	for {
		reply := w.reply(c.t)
		_, keys, isNews := strings.Cut(reply, "invalidate\r\n")
		if !isNews {
			return reply
		}
		words := strings.Split(keys, "\r\n")
		if words[0] == "_" || words[0] == "$-1" {
			clear(c.cached)
		}
		for i := 2; i < len(words); i += 2 { // $1 key
			delete(c.cached, words[i])
		}
	}
}

// get reads keys, some of them from the cache and all others in one write.
func (c *cachingClient) get(keys []string) {
	var lines []string
	var asked []string
	for _, key := range keys {
		if _, ok := c.cached[key]; ok {
			c.hits++
			continue
		}
		asked = append(asked, key)
		if c.optIn {
			lines = append(lines, "CLIENT CACHING YES", "MULTI", "PTTL "+key, "GET "+key, "EXEC")
		} else {
			lines = append(lines, "MGET "+key+c.more)
		}
	}
	if len(asked) == 0 {
		c.listen()
		return
	}
	c.reads.send(c.t, strings.Join(lines, "\r\n")+"\r\n")
	for _, key := range asked {
		if c.optIn {
			for range 4 {
				c.reply(c.reads)
			}
		}
		reply := c.reply(c.reads)
		if c.optIn {
			reply = reply[strings.Index(reply, "\r\n:")+3:] // after the reply to PTTL
		}
		_, value, _ := strings.Cut(reply, "\r\n")
		if !strings.HasPrefix(value, "$") || strings.HasPrefix(value, "$-1") {
			value = "none"
		} else {
			value = strings.Split(value, "\r\n")[1]
		}
		c.cached[key] = value
	}
	if c.news != c.reads {
		c.listen()
	}
}

// listen applies all invalidations that come before the reply to a PING.
func (c *cachingClient) listen() {
	c.news.send(c.t, "PING\r\n")
	c.reply(c.news)
}

// Clients on all nodes keep the values that they have read, while others write through all nodes. After
// the last write, all kept values must be equal to those in the store.
func TestNoClientKeepsAnOldValue(t *testing.T) {
	nodes := startCluster(t, 3, func(v *config.Settings) { v.TrackingMaxKeys = 40 })
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	keys := make([]string, 50)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
	}
	manyKeys := strings.Repeat(" none", 12_000) // the applier does not execute such long reads itself
	clients := []*cachingClient{}
	for _, in := range nodes {
		for _, options := range []string{"", "OPTIN", "BCAST", "BCAST PREFIX k1 PREFIX k2 PREFIX k3 PREFIX k4 PREFIX k5 PREFIX k6 PREFIX k7 PREFIX k8 PREFIX k9 PREFIX k0", "NOLOOP"} {
			clients = append(clients, newCachingClient(t, in, 3, options))
		}
		clients = append(clients, newCachingClient(t, in, 2, ""), newCachingClient(t, in, 2, "BCAST"))
		long := newCachingClient(t, in, 3, "")
		long.more = manyKeys
		clients = append(clients, long)
	}
	// If the last write is SWAPDB or FLUSHALL, all caches are empty and the round proves nothing.
	await.Until(t, "a round with hits, after which clients keep values", func() bool {
		readWhileOthersWrite(t, nodes, clients, keys, seed)
		seed++
		return compareWithStore(t, nodes[0], clients, keys)
	})
}

func readWhileOthersWrite(t *testing.T, nodes []*instance, clients []*cachingClient, keys []string, seed uint64) {
	until := time.Now().Add(3 * time.Second)
	if testing.Short() {
		until = time.Now().Add(time.Second)
	}
	var work sync.WaitGroup
	for i, in := range nodes {
		work.Go(func() { writeAtRandom(t, in, rand.New(rand.NewPCG(seed, uint64(i))), keys, until) })
	}
	for i, c := range clients {
		r := rand.New(rand.NewPCG(seed, uint64(100+i)))
		work.Go(func() {
			for time.Now().Before(until) {
				some := make([]string, 1+r.IntN(4))
				for i := range some {
					some[i] = keys[r.IntN(len(keys))]
				}
				c.get(some)
			}
		})
	}
	work.Wait()
}

func writeAtRandom(t *testing.T, in *instance, r *rand.Rand, keys []string, until time.Time) {
	w := dial(t, "tcp", in.addr)
	for n := 0; time.Now().Before(until); n++ {
		key, other := keys[r.IntN(len(keys))], keys[r.IntN(len(keys))]
		command := fmt.Sprintf("SET %s %s%d", key, in.addr, n)
		switch r.IntN(40) {
		case 0, 1:
			command = "DEL " + key
		case 2, 3, 4:
			command = fmt.Sprintf("%s PX %d", command, 1+r.IntN(20))
		case 5:
			command = "RENAME " + key + " " + other
		case 6:
			command = fmt.Sprintf("MSET %s %d %s %d", key, n, other, n)
		case 7:
			command = "SWAPDB 0 1"
		case 8:
			if r.IntN(5) == 0 {
				command = "FLUSHALL"
			}
		}
		w.do(t, command)
	}
}

func compareWithStore(t *testing.T, in *instance, clients []*cachingClient, keys []string) (cachesWereUsed bool) {
	t.Helper()
	w := dial(t, "tcp", in.addr)
	for _, key := range keys {
		w.do(t, "PERSIST "+key) // nothing changes from now on
	}
	stored := map[string]string{}
	for _, key := range keys {
		stored[key] = "none"
		if reply := w.do(t, "GET "+key); reply != "$-1\r\n" {
			stored[key] = strings.Split(reply, "\r\n")[1]
		}
	}
	hits, kept := 0, 0
	for i, c := range clients {
		for range 2 { // the first read waits for all writes; their invalidations come before the second reply
			c.reads.send(t, "DBSIZE\r\n")
			c.reply(c.reads)
		}
		c.listen()
		for key, value := range c.cached {
			if value != stored[key] {
				t.Errorf("client %d keeps %s = %s, the store has %s", i, key, value, stored[key])
			}
		}
		hits += c.hits
		kept += len(c.cached)
	}
	t.Logf("%d hits, %d values kept", hits, kept)
	return hits > 0 && kept > 0
}
