package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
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
	t.Parallel()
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

// invalidated returns the invalidation of a key in RESP3.
func invalidated(key string) string {
	return fmt.Sprintf(">2\r\n$10\r\ninvalidate\r\n*1\r\n$%d\r\n%s\r\n", len(key), key)
}

const invalidatedAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n"

// tracking3 is a client that has turned tracking on.
func tracking3(t *testing.T, in *instance, options string) *wire {
	t.Helper()
	w := dial(t, "tcp", in.addr)
	w.do(t, "HELLO 3")
	w.want(t, "CLIENT TRACKING ON "+options, "+OK\r\n")
	return w
}

func (w *wire) wantMessage(t *testing.T, message string) {
	t.Helper()
	if got := w.reply(t); got != message {
		t.Fatalf("got %q, want %q", got, message)
	}
}

// Clients get invalidations for writes through any node. If their node loses the leader, they must
// delete all kept values.
func TestTrackingOnAllNodes(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startNodes(t, 3, nil, patient)
	leader := leaderOf(t, nodes)
	a, b := tracking3(t, nodes[leader], ""), tracking3(t, nodes[(leader+1)%3], "")
	writer := dial(t, "tcp", nodes[(leader+2)%3].addr)
	for range 3 {
		a.do(t, "GET k")
		b.do(t, "GET k")
		writer.want(t, "SET k 1", "+OK\r\n")
		a.wantMessage(t, invalidated("k"))
		b.wantMessage(t, invalidated("k"))
	}
	b.do(t, "GET k")
	for _, i := range []int{leader, (leader + 2) % 3} {
		nodes[i].nodeClosed = true
		if err := nodes[i].replica.Close(); err != nil {
			t.Fatal(err)
		}
	}
	b.wantMessage(t, invalidatedAll)
}

func TestTrackingOffCostsNothing(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	if in.HearsChanges() {
		t.Error("changes are reported before a client uses tracking")
	}
	a, b, c := tracking3(t, in, ""), tracking3(t, in, "BCAST PREFIX x PREFIX yy"), tracking3(t, in, "BCAST PREFIX x")
	a.do(t, "GET k")
	admin := dial(t, "tcp", in.addr)
	awaitField(t, admin, "INFO", "tracking_clients:3\r\n", "tracking_total_keys:1\r\n", "tracking_total_items:1\r\n", "tracking_total_prefixes:2\r\n")
	a.do(t, "CLIENT TRACKING OFF")
	b.do(t, "RESET")
	c.Close()
	awaitField(t, admin, "INFO", "tracking_clients:0\r\n", "tracking_total_prefixes:0\r\n")
	if in.HearsChanges() {
		t.Error("changes are reported although no client uses tracking any more")
	}
}

// A client can redirect its invalidations to another connection. It gets a message when that connection
// ends.
func TestTrackingRedirected(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	to, writer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	to.do(t, "HELLO 3")
	id := strings.Trim(to.do(t, "CLIENT ID"), ":\r\n")
	a := tracking3(t, in, "REDIRECT "+id)
	a.do(t, "GET k")
	writer.do(t, "SET k 1")
	to.wantMessage(t, invalidated("k")) // without any subscription
	to.want(t, "PING", "+PONG\r\n")
	a.do(t, "GET k")
	own := strings.Trim(a.do(t, "CLIENT ID"), ":\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=t ", " redir="+id+" ")
	to.want(t, "QUIT", "+OK\r\n")
	writer.do(t, "SET k 2")
	a.wantMessage(t, ">2\r\n$21\r\ntracking-redir-broken\r\n:"+id+"\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=tR ", " redir="+id+" ")
	a.want(t, "CLIENT TRACKING ON", "+OK\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=t ", " redir=0 ")
	b := tracking3(t, in, "BCAST")
	awaitField(t, writer, "CLIENT LIST", " flags=tB ")
	writer.do(t, "SET k 2")
	b.wantMessage(t, invalidated("k"))
}

// After a snapshot from the leader, the node does not know which keys have changed.
func TestTrackingAfterMissedChanges(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := tracking3(t, in, ""), tracking3(t, in, "BCAST PREFIX x")
	in.Missed()
	a.wantMessage(t, invalidatedAll)
	b.wantMessage(t, invalidatedAll)
}

// If a transaction turns tracking on, its reads were not recorded. So the client gets an invalidation
// of all keys.
func TestTrackingInATransaction(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a := dial(t, "tcp", in.addr)
	a.do(t, "HELLO 3", "MULTI", "CLIENT TRACKING ON OPTIN", "GET k", "EXEC")
	a.wantMessage(t, invalidatedAll)
	a.do(t, "MULTI", "CLIENT CACHING YES", "GET k", "EXEC")
	dial(t, "tcp", in.addr).do(t, "SET k 1")
	a.wantMessage(t, invalidated("k"))
}

func TestPrefixesAreBounded(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	prefixes := "CLIENT TRACKING ON BCAST"
	for i := range 2000 {
		prefixes += fmt.Sprintf(" PREFIX %04d", i)
	}
	dial(t, "tcp", in.addr).want(t, prefixes, "-ERR the prefixes of a client are longer than 64 KB\r\n")
}
