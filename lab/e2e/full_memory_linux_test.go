package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

// fullMemory is a way to fill a node of 128 MB.
type fullMemory struct {
	name string
	fill string // Lua for one i
	most int    // the number of i, unless the node is full before
}

var fullMemories = []fullMemory{
	{"keys at their limit", "redis.call('set', ('key:%040d'):format(i), ('v'):rep(30))", 1e7},
	{"values that just fit", "redis.call('set', ('key:%040d'):format(i), ('v'):rep(900))", 50_000},
	{"a full cache", "redis.call('set', ('key:%040d'):format(i), ('v'):rep(900))", 250_000},
}

// heavyLoad is sent by several clients at once. The node may refuse it, or close clients.
type heavyLoad struct {
	name     string
	clients  int
	isSlow   bool // the clients read no reply, and stay until the next load has ended
	commands [][]string
}

func heavyLoads() []heavyLoad {
	one := func(args ...string) [][]string { return [][]string{args} }
	transaction := func(times int, args ...string) [][]string {
		return slices.Concat(one("MULTI"), slices.Repeat(one(args...), times), one("EXEC"))
	}
	withNames := func(command string, names int) []string {
		args := []string{command}
		for i := range names {
			args = append(args, strconv.Itoa(i))
		}
		return args
	}
	subscriptions := one("MULTI")
	for names := range slices.Chunk(withNames("", 150_000), 1000) {
		subscriptions = append(subscriptions, append([]string{"PSUBSCRIBE"}, names...))
	}
	words, long := strings.Repeat("a ", 2<<20), strings.Repeat("\xff", 20e6)
	const eachKey = "for i = 1, redis.call('dbsize') do redis.call('%s', ('key:%%040d'):format(i)%s) end "
	expire, persist := fmt.Sprintf(eachKey, "expire", ", 9999"), fmt.Sprintf(eachKey, "persist", "")
	return []heavyLoad{
		{"long requests", 20, false, one("SET", "long", strings.Repeat("v", 4<<20))},
		{"many requests", 400, false, one("SET", "other", strings.Repeat("v", 200<<10))},
		{"many arguments", 8, false, one(append([]string{"DEL"}, slices.Repeat([]string{"a"}, 300_000)...)...)},
		{"many words", 2, false, slices.Concat(
			one("FUNCTION", "LOAD", "#!lua "+words+"\n"), one("REDOUBT", "USERS", "LOAD", words))},
		{"a long number", 1, false, slices.Concat(one("ZADD", "z", long[:9e6], "m"), one("ZCOUNT", "z", long, "1"))},
		{"a long name", 1, false, slices.Concat(one("INFO", long[:9e6]), one("WATCH", long), one("HELLO", "2", long))},
		{"a long script", 1, false, append(one("EVAL_RO", long, "0"), one("EVAL", "#!lua "+long[:9e6]+"\n", "0")...)},
		{"many names", 2, false, slices.Concat(one(withNames("WATCH", 360_000)...), one(withNames("PSUBSCRIBE", 100_000)...))},
		{"many names in a transaction", 1, false, append(subscriptions, []string{"EXEC"})},
		{"long transactions", 8, false, append(transaction(25_000, "DEL", "a"), transaction(100_000, "DEL", "a")...)},
		{"many replies", 400, false, one("GET", "medium")},
		{"many replies to writes", 400, false, one("GETEX", "medium", "PERSIST")},
		{"replies between batches", 150, false, slices.Repeat(append(one("GETEX", "medium", "PERSIST"), one("CLIENT", "INFO")...), 4)},
		{"reads between writes", 40, false, slices.Repeat(append(one("LRANGE", "list", "0", "9"), one("INCR", "n")...), 300)},
		{"long replies", 8, false, append(one("KEYS", "*"), transaction(50, "GETEX", "medium", "PERSIST")...)},
		{"many connections", 3500, true, one("BLPOP", "nothing", "0")},
		{"slow readers", 30, true, one("LRANGE", "list", "0", "9000")},
		{"intermediate results", 3, false, append(one("SORT", "list", "ALPHA", "STORE", "sorted"), one("DEL", "sorted")...)},
		{"variables", 2, false, slices.Concat(
			one("EVAL_RO", "local t = {} for i = 1, 1e9 do t[i] = {i} end", "0"),
			one("EVAL", "local t = {} for i = 1, 1e9 do t['k' .. i] = i end", "0"))},
		{"variables that leave gaps", 1, false, one("EVAL", `local kept = {} for n = 96, 1024, 16 do
			local all = {} for i = 1, 1.5e6 / n do all[i] = ('x'):rep(n) end
			for i = 1, #all, math.floor(16000 / n) do kept[#kept + 1] = all[i] end end`, "0")},
		{"keys that leave gaps", 1, false, one("EVAL", `for n = 1024, 8192, 128 do local all = {}
			for i = 1, 1.5e6 / n do all[i] = ('x'):rep(n)
				if i % math.floor(16000 / n) == 0 then redis.call('set', all[i] .. i, 1) end
			end end string.rep('x', 1e9)`, "0")},
		{"messages", 1, false, one("EVAL", "for i = 1, 1e9 do redis.call('publish', 'c', ('m'):rep(900)) end", "0")},
		{"all keys change beside a snapshot", 1, false, append(one("BGSAVE"), one("EVAL", expire+persist, "0")...)},
		{"a slow export", 1, true, one("SYNC")},
		{"all keys change and are restored", 1, false, one("EVAL", expire+"string.rep('x', 1e9)", "0")},
	}
}

func (l *heavyLoad) send(t *testing.T, addr string) (end func()) {
	var clients []*resp.Client
	for range l.clients {
		c, err := resp.Dial(addr, 4*await.Patience)
		check(t, err)
		clients = append(clients, c)
	}
	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() {
			for _, args := range l.commands {
				c.Send(args...)
			}
			err := c.Flush()
			for i := 0; i < len(l.commands) && err == nil && !l.isSlow; i++ {
				_, err = c.Receive()
			}
		})
	}
	running.Wait()
	return func() {
		for _, c := range clients {
			c.Close()
		}
	}
}

func (m *fullMemory) fillNode(t *testing.T, c *resp.Client) {
	must(t, c, "SET", "medium", strings.Repeat("v", 500<<10))
	pipelined(t, c, 15_000, func(i int) ([]string, string) { return []string{"RPUSH", "list", fmt.Sprintf("%900d", i)}, "" })
	script := "for i = ARGV[1] + 1, ARGV[1] + 1000 do " + m.fill + " end"
	for first := 0; first < m.most; first += 1000 {
		_, err := c.Call("EVAL", script, "0", strconv.Itoa(first))
		if resp.ErrorCode(err) == "OOM" {
			must(t, c, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru") // so that it takes the writes of the loads
			must(t, c, "TOUCH", "medium", "list")
			return
		}
		check(t, err)
	}
}

// smallClient replaces the client that has filled a node. When memory runs out, the node may close each client that has
// been large, but no other.
func smallClient(t *testing.T, c *testCluster, large *resp.Client) *resp.Client {
	large.Close()
	return dialRedis(t, c.nodes[0].Addr)
}

// Whatever fills the memory and whatever clients send, the kernel never has to kill the node, also not in the replay.
func TestFullMemorySurvivesEachLoad(t *testing.T) {
	for i, memory := range fullMemories {
		if testing.Short() && i > 0 {
			break
		}
		t.Run(memory.name, func(t *testing.T) {
			c, client := smallNode(t)
			memory.fillNode(t, client)
			client = smallClient(t, c, client)
			endEarlier := func() {}
			for _, load := range heavyLoads() {
				t.Log(load.name)
				end := load.send(t, c.nodes[0].Addr)
				endEarlier()
				endEarlier = end
				must(t, client, "DEL", "long", "other")
				c.wantAllRunning()
			}
			endEarlier()
			must(t, client, "SET", "last", "write")
			c.killAll()
			c.startAll()
			wantReply(t, dialRedis(t, c.nodes[0].Addr), "STRLEN last", "5")
		})
	}
}

// crowd is sent by many clients at once. Each request is harmless, but together they are larger than the node.
type crowd struct {
	name    string
	clients int
	request string   // each client replaces {client} by its number
	replies int      // that each client must get; 0: it reads nothing, and may be closed
	trigger []string // is sent by another client afterwards
}

func crowds() []crowd {
	set := func(bytes int) string {
		return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$5\r\nother\r\n$%d\r\n%s\r\n", bytes, strings.Repeat("v", bytes))
	}
	http := func(line, rest string) string { return line + " HTTP/1.1\r\nHost: localhost\r\n" + rest }
	var lines strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&lines, "A%d: b\r\n", i)
	}
	change := func(bytes int) []string { return []string{"SET", "other", strings.Repeat("\x01", bytes)} }
	ownStreams := "XREAD BLOCK 0 STREAMS"
	for i := range 1000 {
		ownStreams += fmt.Sprint(" {client}.", i)
	}
	return []crowd{
		{"values of a few KB", 1000, strings.Repeat(set(7000), 3), 3, nil},
		{"pipelines", 1000, strings.Repeat("*2\r\n$4\r\nINCR\r\n$1\r\na\r\n", 300), 300, nil},
		{"longer values", 400, set(200 << 10), 1, nil},
		{"transactions", 100, "MULTI\r\n" + strings.Repeat(set(10_000), 50) + "EXEC\r\n", 52, nil},
		{"long inline commands", 300, strings.Repeat("EXISTS"+strings.Repeat(" a", 30_000)+"\r\n", 2), 0, nil},
		{"reports", 400, "COMMAND DOCS\r\nCLIENT LIST\r\n", 0, nil},
		{"readers of the feed", 1000, "REDOUBT CHANGES AFTER $ BLOCK 0\r\n", 0, change(400 << 10)},
		{"readers of many streams", 1000, ownStreams + strings.Repeat(" $", 1000) + "\r\n", 0, nil},
		{"monitors", 3, "MONITOR\r\n", 0, change(5 << 20)},
		{"halves of requests", 3000, set(30 << 10)[:20<<10], 0, nil},
		{"beginnings of many arguments", 1000, "*300000\r\n" + strings.Repeat("$0\r\n\r\n", 10_000), 0, nil},
		{"HTTP metrics", 400, http("GET /metrics", "\r\n"), 0, nil},
		{"HTTP values", 60, http("PUT /v1/keys/other", "Content-Length: 2000000\r\n\r\n") + strings.Repeat("v", 2e6), 0, nil},
		{"HTTP values that are too long", 8, http("PUT /v1/keys/other", "Content-Length: 26000000\r\n\r\n") + strings.Repeat("v", 26e6), 0, nil},
		{"HTTP readers of the feed", 8, http("GET /v1/changes", "\r\n"), 0, change(3 << 20)},
		{"HTTP replies", 200, http("GET /v1/keys/other", "\r\n"), 0, nil},
		{"HTTP pages", 100, http("GET /v1/value?key=other", "\r\n"), 0, nil},
		{"HTTP pages with many strings", 20, http("GET /v1/value?key=stream", "\r\n"), 0, nil},
		{"HTTP headers", 500, http("GET /livez", lines.String()), 0, nil},
	}
}

// send returns when all requests are sent, and the wanted replies have come.
func (c *crowd) send(t *testing.T, addr string) (clients []net.Conn) {
	for range c.clients {
		client, err := net.Dial("tcp", addr)
		check(t, err)
		check(t, client.SetDeadline(time.Now().Add(4*await.Patience)))
		clients = append(clients, client)
	}
	var running sync.WaitGroup
	var failures atomic.Int64
	shared := []byte(c.request)
	for i, client := range clients {
		request := shared
		if strings.Contains(c.request, "{client}") {
			request = bytes.ReplaceAll(shared, []byte("{client}"), fmt.Append(nil, i))
		}
		running.Go(func() {
			_, _ = client.Write(request) // the read fails too
			replies := bufio.NewReader(client)
			for range c.replies {
				reply, err := resp.ReadValue(replies)
				if err = cmp.Or(err, reply.Err()); err != nil && failures.Add(1) == 1 {
					t.Errorf("%s: %v", c.name, err)
				}
			}
		})
	}
	running.Wait()
	return clients
}

// awaitFirstBytes gives the node the time to answer or to close all clients.
func awaitFirstBytes(clients []net.Conn) {
	deadline := time.Now().Add(3 * time.Second) // some requests never get an answer
	for _, client := range clients {
		_ = client.SetReadDeadline(deadline)
		_, _ = io.ReadFull(client, make([]byte, 1))
	}
}

func TestFullMemorySurvivesEachCrowd(t *testing.T) {
	fewClients := regexp.MustCompile(`\nconnected_clients:\d\r`)
	for i, memory := range fullMemories {
		if testing.Short() && i > 0 {
			break
		}
		t.Run(memory.name, func(t *testing.T) {
			c, client := smallNode(t)
			memory.fillNode(t, client)
			must(t, client, append([]string{"XADD", "stream", "*"}, slices.Repeat([]string{"f"}, 90_000)...)...)
			client = smallClient(t, c, client)
			for _, crowd := range crowds() {
				t.Log(crowd.name)
				addr := c.nodes[0].Addr
				if strings.HasPrefix(crowd.name, "HTTP") {
					addr = c.nodes[0].HTTPAddr
				}
				clients := crowd.send(t, addr)
				if crowd.trigger != nil {
					awaitFirstBytes(clients)
					_, _ = dialRedis(t, c.nodes[0].Addr).Call(crowd.trigger...) // it may be closed too
				}
				if crowd.replies == 0 {
					awaitFirstBytes(clients)
				}
				must(t, client, "SET", "last", crowd.name)
				for _, client := range clients {
					client.Close()
				}
				// CLIENT LIST could make this client the largest, and the node may close that one.
				c.await("the end of the crowd", func() bool { return fewClients.MatchString(must(t, client, "INFO", "clients").Str) })
				c.wantAllRunning()
			}
		})
	}
}

// This crowd has its own node. INFO does not show its requests that wait, so they would run into the next crowd.
func TestFullMemorySurvivesACrowdOfHTTPCommands(t *testing.T) {
	c, client := smallNode(t)
	fullMemories[0].fillNode(t, client)
	line := "EXISTS" + strings.Repeat(" a", 32_000)
	head := fmt.Sprintf("POST /v1/command HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", len(line))
	clients := (&crowd{clients: 470, request: head + line}).send(t, c.nodes[0].HTTPAddr)
	awaitFirstBytes(clients)
	for _, client := range clients {
		client.Close()
	}
	c.await("a reply to a new client", func() bool {
		c.wantAllRunning()
		_, err := dialRedis(t, c.nodes[0].Addr).Call("EXISTS", "a")
		return err == nil
	})
	c.await("room for one such command", func() bool {
		response, err := http.Post("http://"+c.nodes[0].HTTPAddr+"/v1/command", "text/plain", strings.NewReader(line))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		reply, _ := io.ReadAll(response.Body)
		return string(reply) == ":0\r\n"
	})
}

// Each of these commands has the lines of its own node while it waits for the others.
func TestListsThatWaitForAMemberFitIntoLittleMemory(t *testing.T) {
	c := newCluster(t, 3)
	c.inCgroups(128, 128, 128)
	c.startReady(c.nodes...)
	leader := c.leader()
	named := crowd{clients: 1500, request: "CLIENT SETNAME " + strings.Repeat("n", 3500) + "\r\n", replies: 1}
	clients := named.send(t, leader.Addr)
	check(t, c.nodes[(slices.Index(c.nodes, leader)+1)%3].Pause())
	lists := (&crowd{clients: 300, request: "CLIENT LIST\r\n"}).send(t, leader.Addr)
	awaitFirstBytes(lists)
	for _, client := range slices.Concat(lists, clients) {
		client.Close()
	}
	c.wantAllRunning()
	wantReply(t, dialRedis(t, leader.Addr), "SET k v", "OK")
}

// nodeWithALargePast has had more keys than a node of 128 MB can hold. Its short log still makes them.
func nodeWithALargePast(t *testing.T) *testCluster {
	c := newCluster(t, 1, "--command-timeout", "1m")
	c.inCgroups(1024)
	c.startReady(c.nodes...)
	client := dialRedis(t, c.nodes[0].Addr)
	for _, letter := range []string{"a", "b", "c", "d"} {
		must(t, client, "EVAL", "for i = 1, 2000 do redis.call('set', ARGV[1]:rep(20000) .. i, 1) end", "0", letter)
	}
	must(t, client, "FLUSHALL")
	must(t, client, "SET", "k", "last")
	return c
}

func TestAStoppedNodeStartsWithTheMemoryOfItsPresentKeys(t *testing.T) {
	c := nodeWithALargePast(t)
	c.stopAll()
	c.inCgroups(128)
	c.startAll()
	c.wantGet(c.nodes[0], "k", "last")
}

func TestANewMemberNeedsOnlyTheMemoryOfThePresentKeys(t *testing.T) {
	c := nodeWithALargePast(t)
	c.killAll()
	c.startAll()
	small := c.joining("n2", c.nodes[0])
	c.inCgroups(0, 128)
	c.start(small)
	c.awaitReady(small)
	c.wantGet(small, "k", "last")
}

// The table for LRU is largest if the keys are short.
func TestAFullCacheStartsAfterACleanStop(t *testing.T) {
	c, client := smallNode(t)
	must(t, client, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	const batches, batchKeys = 1900, 1000
	eachKey := func(command string, value ...string) {
		pipelined(t, client, batches, func(batch int) ([]string, string) {
			args := []string{command}
			for i := batch * batchKeys; i < (batch+1)*batchKeys; i++ {
				args = append(append(args, string([]byte{byte(i >> 16), byte(i >> 8), byte(i)})), value...)
			}
			return args, ""
		})
	}
	eachKey("MSET", "1")
	value := strings.Repeat("v", 4000)
	pipelined(t, client, 8000, func(i int) ([]string, string) { return []string{"SET", fmt.Sprint("value", i), value}, "" })
	must(t, client, "SAVE")
	eachKey("TOUCH")
	c.stopAll()
	c.startAll()
	c.wantGet(c.nodes[0], "value7999", value)
}

func TestARestoreNeedsNoMoreMemoryThanTheNode(t *testing.T) {
	c, client := smallNode(t)
	n, place := c.nodes[0], t.TempDir()
	say(t, exitOK, "backup", "--to", place, "--addr", n.Addr)
	for range 100 {
		must(t, client, "EVAL", "for i = 1, 1e4 do redis.call('rpush', 'list', math.random(1e9)) end", "0")
	}
	value := strings.Repeat("v", 4000)
	pipelined(t, client, 16_000, func(i int) ([]string, string) { return []string{"SET", strconv.Itoa(i), value}, "" })
	for range 3 {
		say(t, exitOK, "backup", "--to", place, "--addr", n.Addr)
		must(t, client, "SET", "long", strings.Repeat("v", 7_900_000))
		must(t, client, "SET", "long", strings.Repeat("v", 9_000_000))
		_, _ = client.Call("SORT", "list", "STORE", "sorted") // it works up to its limit
	}
	say(t, exitOK, "backup", "--to", place, "--addr", n.Addr)
	n.Kill()
	check(t, n.Exec(program, "restore", "--from", place, "--data-dir", t.TempDir(), "--id", n.ID, "--announce", n.Announced()))
	check(t, n.AwaitExit(patience(t)))
	if n.ExitCode() != exitOK {
		t.Errorf("the restore has ended: %v", n.ProcessState())
	}
}
