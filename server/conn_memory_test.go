package server

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// unread connects a client that requests a value of this size and does not read the reply.
func unread(t *testing.T, in *instance, megabytes int64, setup string) *wire {
	t.Helper()
	other := dial(t, "tcp", in.addr)
	key := fmt.Sprint("key", megabytes)
	other.want(t, fmt.Sprintf("SETRANGE %s %d x", key, megabytes<<20-1), fmt.Sprintf(":%d\r\n", megabytes<<20))
	w := dial(t, "tcp", in.addr)
	if setup != "" {
		w.want(t, setup, "+OK\r\n")
	}
	before := in.Stats()
	w.send(t, "GET "+key+"\r\n")
	awaitStats(t, in, "the reply waits, or a client is closed because of it", func(st stats.Clients) bool {
		// The next client must not come before the reply is in the outbox.
		c := in.connections()
		return st.ClientMemoryBytes >= before.ClientMemoryBytes+megabytes<<20 && c[len(c)-1].outbox.isWriting() ||
			st.EvictedClients > before.EvictedClients
	})
	return w
}

func awaitStats(t *testing.T, in *instance, what string, ok func(stats.Clients) bool) {
	t.Helper()
	await.Until(t, what, func() bool { return ok(in.Stats()) })
}

// There is a limit for the unread replies of all clients together. Above it, the client with the
// largest replies is closed. The others get their replies.
func TestClientMemoryClosesTheLargest(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 60 << 20} })
	kept := []*wire{unread(t, in, 25, "CLIENT NO-EVICT ON"), unread(t, in, 10, "")}
	largest := unread(t, in, 20, "")
	kept = append(kept, unread(t, in, 15, ""))

	if got := largest.closed(t); len(got) >= 20<<20 {
		t.Error("the largest client got all of its reply")
	}
	for _, w := range kept {
		w.reply(t)
	}
	info := dial(t, "tcp", in.addr).do(t, "INFO")
	if !strings.Contains(info, "evicted_clients:1\r\n") || !strings.Contains(info, "mem_clients_normal:") {
		t.Errorf("INFO after one client was closed:\n%s", info)
	}
}

// All receivers share the bytes of a message. It does not matter that they read only later.
func TestMessageCountsOnceForAllSubscribers(t *testing.T) {
	t.Parallel()
	edit := func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 16 << 20} }
	bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
		var subscribers []*wire
		for range 12 {
			subscribers = append(subscribers, connect())
			subscribers[len(subscribers)-1].do(t, "SUBSCRIBE c")
		}
		publisher := connect()
		for _, bytes := range []int{2 << 20, 2000, 500} {
			text, n := strings.Repeat("x", bytes), 2<<20/bytes
			publisher.exchange(t, []byte(strings.Repeat(encoded("PUBLISH c", text), n)), n)
			want := strings.Repeat(encoded("message c", text), n)
			got := make([]byte, len(want))
			for _, w := range subscribers {
				if read, err := io.ReadFull(w.r, got); err != nil || string(got) != want {
					t.Fatalf("messages of %d bytes: got %d of %d bytes, or others: %v", bytes, read, len(want), err)
				}
			}
		}
	})
}

// Their messages are free only when the last of them has gone. The subscriber that reads stays.
func TestAllSubscribersThatDoNotReadAreClosed(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 8 << 20} })
	for range 10 {
		subscriber(t, in, "c")
	}
	quick, publisher, text := subscriber(t, in, "c"), dial(t, "tcp", in.addr), strings.Repeat("x", 60_000)
	for receivers := ""; receivers != ":1\r\n"; messageText(t, quick) {
		receivers = publisher.do(t, "PUBLISH c "+text)
	}
	if st := in.Stats(); st.EvictedClients != 10 {
		t.Errorf("%d clients were closed because of their memory", st.EvictedClients)
	}
}

// The pool would keep more than the limit. The connections still work when they have given their buffers back.
func TestIdleConnectionsGiveTheirBuffersBack(t *testing.T) {
	t.Parallel()
	edit := func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 2 << 20} }
	bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
		value := strings.Repeat("x", 50_000)
		var pool []*wire
		for range 40 {
			pool = append(pool, connect())
		}
		// A connection is idle between commands, within a command, and while it is blocked.
		for _, tt := range []struct{ before, after string }{{"PING\r\n", "PI"}, {"NG\r\n", ""}, {"PING\r\n", "BLPOP q 0\r\n"}} {
			for _, w := range pool {
				got := w.exchange(t, []byte(tt.before+encoded("SET v", value)), 2) + w.exchange(t, []byte("GET v\r\n"+tt.after), 1)
				if got != "+PONG\r\n+OK\r\n$50000\r\n"+value+"\r\n" {
					t.Fatalf("got %.80q", got)
				}
			}
			awaitStats(t, in, "nothing is counted", func(st stats.Clients) bool { return st.ClientMemoryBytes == 0 })
		}
	})
}

// An incomplete request also counts. A lower limit applies at once.
func TestClientMemoryOfRequests(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	other := dial(t, "tcp", in.addr)
	w := dial(t, "tcp", in.addr)
	w.send(t, fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s", 30<<20, strings.Repeat("x", 20<<20)))
	awaitStats(t, in, "the received bytes are counted", func(st stats.Clients) bool { return st.ClientMemoryBytes >= 20<<20 })
	other.want(t, "CONFIG SET maxmemory-clients 10mb", "+OK\r\n")
	w.closed(t)
	awaitStats(t, in, "the memory is free", func(st stats.Clients) bool { return st.ClientMemoryBytes == 0 })
}

// A shortage delays the next read. It can end only if the limits know the new buffers of those who wait.
func TestABufferCountsBeforeItsFirstRead(t *testing.T) {
	t.Parallel()
	for _, loops := range []int{0, 1} {
		for _, fullBytes := range []int{4 << 10, 64 << 10} {
			in := start(t, func(v *config.Settings) { v.EventLoops = loops })
			request := fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s", 3<<20, strings.Repeat("x", fullBytes))
			dial(t, "tcp", in.addr).send(t, request[:fullBytes])
			awaitStats(t, in, fmt.Sprintf("a buffer of more than %d bytes is counted", fullBytes),
				func(st stats.Clients) bool { return st.ClientMemoryBytes > int64(fullBytes)+8<<10 })
		}
	}
}

// A command that was refused because of its length takes no memory.
func TestClientMemoryOfRefusedCommands(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxBulkBytes = 1 << 20 })
	w := dial(t, "tcp", in.addr)
	w.send(t, fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n", 20<<20, strings.Repeat("x", 20<<20)))
	w.reply(t)
	awaitStats(t, in, "the memory is free", func(st stats.Clients) bool { return st.ClientMemoryBytes < 1<<20 })
}

func TestClientsTakeAQuarterOfASmallHeap(t *testing.T) {
	t.Parallel()
	for _, heapBytes := range []int64{40e6, 120e6, 240e6} {
		var v values
		v.HeapBytes, v.DefaultMemoryBytes, v.MaxMemoryBytes = heapBytes, heapBytes/4, 1e12
		v.ClientMemory.Percent = 100
		if got := v.clientMemoryBytes(); got != heapBytes/4 {
			t.Errorf("with a heap of %d bytes, clients may take %d", heapBytes, got)
		}
	}
}

func TestClientMemoryAsAPartOfMaxmemory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text                string
		maxMemory, fallback int64
		want                int64
	}{
		{"5%", 1e9, 2e9, 5e7},
		{"5%", 0, 2e9, 1e8},
		{"100%", 1, 2e9, minSharedBytes / 100 * 100},
		{"5%", 0, 0, 0},
		{"0%", 1e9, 0, 0},
		{"1kb", 1e9, 0, 1024},
		{"0", 1e9, 0, 0},
	} {
		var v values
		v.MaxMemoryBytes, v.DefaultMemoryBytes = c.maxMemory, c.fallback
		err := v.ClientMemory.UnmarshalText([]byte(c.text))
		if got := v.clientMemoryBytes(); err != nil || got != c.want {
			t.Errorf("%s with maxmemory %d and default %d: %d, want %d", c.text, c.maxMemory, c.fallback, got, c.want)
		}
	}
	for _, text := range []string{"", "%", "101%", "-1%", "-1", "x"} {
		var m config.ClientMemory
		if m.UnmarshalText([]byte(text)) == nil {
			t.Errorf("%q was accepted as %v", text, m)
		}
	}
}

// If a reply exceeds the limit, the server does not build all of it first.
func TestRepliesBeyondTheLimitAreNotBuilt(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 4 << 20} })
	w := dial(t, "tcp", in.addr)
	w.want(t, fmt.Sprintf("SETRANGE k %d x", 1<<20-1), fmt.Sprintf(":%d\r\n", 1<<20))
	before := allocatedBytes()
	w.send(t, "MGET"+strings.Repeat(" k", 200)+"\r\n")
	if got := w.closed(t); got != "" {
		t.Errorf("got %d bytes of a reply above the limit", len(got))
	}
	if bytes := allocatedBytes() - before; bytes > 50<<20 {
		t.Errorf("a reply that was not sent took %d bytes", bytes)
	}
}

// A long reply after short replies in the same pipeline is not copied.
func TestLongReplyAfterShortOnes(t *testing.T) {
	for _, c := range []struct{ name, before, after, replies string }{
		{"in a pipeline", "PING\r\nCLIENT ID\r\n", "", "+PONG\r\n"},
		{"in a transaction", "MULTI\r\n", "EXEC\r\n", "+OK\r\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := start(t, nil)
			w := dial(t, "tcp", in.addr)
			w.want(t, fmt.Sprintf("SETRANGE k %d x", 20<<20-1), fmt.Sprintf(":%d\r\n", 20<<20))
			before := allocatedBytes()
			w.send(t, c.before+"GET k\r\n"+c.after)
			awaitStats(t, in, "the reply waits", func(st stats.Clients) bool { return st.ClientMemoryBytes >= 20<<20 })
			if bytes := allocatedBytes() - before; bytes > 30<<20 {
				t.Errorf("a reply of 20 MB took %d bytes", bytes)
			}
			if got := w.reply(t); got != c.replies {
				t.Errorf("the first reply is %.80q", got)
			}
		})
	}
}

// The pop has removed its element. So no way of its reply to the client may count it twice, and close the client.
func TestAPoppedElementCountsOnce(t *testing.T) {
	t.Parallel()
	const elementBytes = 6 << 20
	for name, c := range map[string]struct {
		commands string
		waits    bool
	}{
		"at once":                {"LPOP q", false},
		"after a wait":           {"BLPOP q 0", true},
		"in a transaction":       {"MULTI,LPOP q,EXEC", false},
		"with a session command": {"MULTI,CLIENT ID,LPOP q,CLIENT ID,EXEC", false},
		"behind a long read":     {"SADD s 1,SRANDMEMBER s -200000,LPOP q", false},
	} {
		t.Run(name, func(t *testing.T) {
			in := start(t, nil)
			producer, consumer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
			producer.exchange(t, []byte(encoded("RPUSH from", strings.Repeat("x", elementBytes))), 1)
			producer.do(t, "CLIENT NO-EVICT ON", "CONFIG SET maxmemory-clients 11mb")
			commands := strings.Split(c.commands, ",")
			if !c.waits {
				producer.want(t, "RENAME from q", "+OK\r\n")
			}
			consumer.send(t, strings.Join(commands, "\r\n")+"\r\n")
			if c.waits {
				await.Until(t, "the client waits", func() bool { return in.stats.Blocked.Load() == 1 })
				producer.want(t, "RENAME from q", "+OK\r\n")
			}
			var last string
			for range commands {
				last = consumer.reply(t)
			}
			if len(last) < elementBytes {
				t.Errorf("the last reply is %.80q", last)
			}
		})
	}
}

// The pop waits in the batch while the reply of the read leaves. Both together are more than a client may have.
func TestAPopBehindALongReadReachesItsClient(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	w.do(t, "SETRANGE a 20000000 x", "SETRANGE b 20000000 x", "CONFIG SET maxmemory-clients 30mb")
	if replies := w.do(t, "GET a", "GETDEL b"); len(replies) < 40e6 {
		t.Errorf("the replies are %.80q", replies)
	}
}

// All members have the same data. So the smallest maxmemory of all members applies to the cluster,
// until a client sets a value. Above this limit all nodes refuse writes, but still execute reads.
func TestMaxmemoryAppliesToAllNodes(t *testing.T) {
	t.Parallel()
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

// A node may not yet have applied a deletion that another one has confirmed.
func TestNoNodeRefusesAWriteAfterRoomWasMade(t *testing.T) {
	t.Parallel()
	var clients []*wire
	for _, in := range startCluster(t, 3, nil) {
		clients = append(clients, dial(t, "tcp", in.addr))
	}
	clients[0].want(t, "CONFIG SET maxmemory 50000", "+OK\r\n")
	for i := range 120 {
		deleter, writer := clients[i%3], clients[(i+1+i/3%2)%3]
		deleter.want(t, "SETRANGE large 99999 x", ":100000\r\n")
		awaitField(t, writer, "SET small v", "-OOM ")
		writer.want(t, "MULTI", "+OK\r\n")
		deleter.want(t, "DEL large", ":1\r\n")
		writer.want(t, "SET small v", "+QUEUED\r\n")
		writer.want(t, "EXEC", "*1\r\n+OK\r\n")
	}
}

// Tools for Redis divide used_memory by maxmemory.
func TestEachAnswerShowsTheLimitThatBinds(t *testing.T) {
	t.Parallel()
	const heapBytes = 2 << 20
	for setting, refusal := range map[string]string{
		"500000": resp.ErrOOM, "1000000000": resp.ErrOOMByPinned, "0": resp.ErrOOMByPinned,
	} {
		in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(heapBytes, nil) })[0]
		w := dial(t, "tcp", in.addr)
		w.want(t, "CONFIG SET maxmemory "+setting, "+OK\r\n")
		awaitField(t, w, "INFO memory", fmt.Sprintf("maxmemory_pinned:%d\r\n", fsm.PlanMemory(heapBytes).KeyBytes))
		fill := `EVAL "for i = 1, 500 do redis.call('set', ARGV[1] .. i, string.rep('v', 100)) end" 0 `
		reply := ""
		for i := 0; !strings.HasPrefix(reply, "-"); i++ {
			reply = w.do(t, fmt.Sprint(fill, i, ":"))
		}
		if !strings.HasPrefix(reply, "-"+refusal+" script:") {
			t.Errorf("maxmemory %s: a script gets %q", setting, reply)
		}
		w.want(t, "SET k v", "-"+refusal+"\r\n")
		awaitField(t, w, "CONFIG GET maxmemory", "\r\n"+setting+"\r\n")

		info, _ := infoFields(t, connect(t, in.addr), "memory")
		used, _ := strconv.Atoi(info["used_memory"])
		limit, _ := strconv.Atoi(info["maxmemory"])
		if used < limit || used > limit*5/4 || info["maxmemory_setting"] != setting {
			t.Fatalf("maxmemory %s: INFO shows %d of %d, and the setting %q", setting, used, limit, info["maxmemory_setting"])
		}
		awaitField(t, w, "REDOUBT STATUS", fmt.Sprintf(`"memory_max_bytes":%d`, limit))
		advice := w.do(t, "MEMORY DOCTOR")
		if !strings.Contains(advice, "The data takes") || strings.Contains(advice, "Keys") != (refusal != resp.ErrOOM) {
			t.Errorf("maxmemory %s: the advice is %q", setting, advice)
		}
	}
}

// A worker that sends each command with an id must be able to empty the queue that fills the memory.
func TestFullNodeJudgesTheCommandInsideOnce(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	w, other := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	for i := range 100 {
		w.want(t, fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 1000)), "+OK\r\n")
	}
	if got := w.do(t, "CONFIG SET maxmemory-policy oldest"); !strings.Contains(got, "must be one of") {
		t.Errorf("an unknown policy: %s", got)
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

func TestAClientThatHasLeftIsClosedAfterALongWaitForAPermit(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 1 << 20} })
	for _, kind := range []memory.Kind{memory.Small, memory.Long, memory.Own} {
		time.AfterFunc(2*batch.HungUpPatienceMs*time.Millisecond, occupy(t, in, kind, 1<<30))
	}
	tests := []struct {
		name, request, wantOfPatient string
		gone, patient                *wire
	}{
		{name: "a report", request: "CLIENT LIST", wantOfPatient: "addr="},
		{name: "a handler", request: "CONFIG RESETSTAT", wantOfPatient: "+OK"},
		{name: "a long value", request: "SET k " + strings.Repeat("v", 3000), wantOfPatient: "+OK"},
		{name: "many arguments", request: "EXISTS" + strings.Repeat(" a", 1500), wantOfPatient: ":0"},
	}
	for i := range tests {
		test := &tests[i]
		test.gone, test.patient = dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
		test.gone.send(t, test.request+"\r\n")
		test.patient.send(t, test.request+"\r\n")
		if err := test.gone.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range tests {
		got, ofPatient := test.gone.closed(t), test.patient.reply(t)
		if got != "" || !strings.Contains(ofPatient, test.wantOfPatient) {
			t.Errorf("%s: the client that has left gets %.40q, and the other one %.40q", test.name, got, ofPatient)
		}
	}
}

func TestTheEndOfAWaitNeedsAPermit(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 1 << 20} })
	blocked, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	id := blocked.id(t)
	blocked.send(t, "BLPOP q 0\r\n")
	awaitBlocked(t, in, 1)
	release := occupy(t, in, memory.Small, 1<<30)
	var isReleased atomic.Bool
	time.AfterFunc(time.Second, func() {
		isReleased.Store(true)
		release()
	})
	other.send(t, "CLIENT UNBLOCK "+id+"\r\n")
	if got := blocked.reply(t); got != "*-1\r\n" || !isReleased.Load() {
		t.Errorf("the reply is %q, and the budget has room is %t", got, isReleased.Load())
	}
}

func TestClientsThatExpectLongRepliesWaitApart(t *testing.T) {
	t.Parallel()
	const clients, heapBytes = 40, 100 << 20
	in := startNodes(t, 1, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 200 << 20} },
		func(c *replica.Config) { c.Heap = memory.NewHeap(heapBytes, nil) })[0]
	other, value := connect(t, in.addr), strings.Repeat("v", 1<<20)
	pinned := fmt.Sprintf("maxmemory_pinned:%d\r\n", fsm.PlanMemory(heapBytes).KeyBytes)
	awaitField(t, dial(t, "tcp", in.addr), "INFO memory", pinned)
	var crowd []*wire
	for group := range clients {
		do(t, other, fmt.Sprint("XGROUP CREATE s ", group, " $ MKSTREAM"))
		crowd = append(crowd, dial(t, "tcp", in.addr))
		crowd[group].send(t, fmt.Sprint("XREADGROUP GROUP ", group, " c BLOCK 0 STREAMS s >\r\n"))
		await.Until(t, "the client waits", func() bool { return int(in.Server.stats.Blocked.Load()) == group+1 })
	}
	release := occupy(t, in, memory.Long, 1<<30)
	do(t, other, "EVAL redis.call('XADD','s',1,'f',('v'):rep(2^20)) 0")
	crowd[0].reply(t) // the entry itself has served the first ones

	worker := dial(t, "tcp", in.addr)
	worker.send(t, "BLPOP q 0\r\n")
	do(t, other, "RPUSH q x")
	worker.reply(t)
	pending := func(group int) int64 { return do(t, other, fmt.Sprint("XPENDING s ", group)).Array[0].Int }
	if pending(clients-1) != 0 {
		t.Fatal("the last client has not waited for a permit")
	}

	gone := crowd[clients-1]
	if err := gone.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "the server sees the hang-up", func() bool {
		return slices.ContainsFunc(in.connections(), func(c *conn) bool { return c.socket.HasHungUp() })
	})
	release()
	for _, client := range crowd[1 : clients-1] {
		if reply := client.reply(t); !strings.Contains(reply, value) {
			t.Fatalf("a client gets %.80q", reply)
		}
	}
	if reply := gone.closed(t); reply != "" || pending(clients-1) != 0 {
		t.Errorf("the client that has left gets %.40q", reply)
	}
}

// The share of this heap has room for these clients, but not with their stacks.
func TestAnExhaustedHeapCountsTheStacksOfBlockedClients(t *testing.T) {
	t.Parallel()
	const clients = 300
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(8<<20, nil) })[0]
	var all []*wire
	for range clients {
		all = append(all, dial(t, "tcp", in.addr))
		all[len(all)-1].want(t, "PING", "+PONG\r\n")
	}
	in.letGoOfMemory()
	for _, w := range all {
		w.send(t, "BLPOP q 0\r\n")
	}
	awaitBlocked(t, in, clients)
	in.letGoOfMemory()
	all[clients-1].closed(t)
	dial(t, "tcp", in.addr).want(t, "RPUSH q job", ":1\r\n")
	if got := all[0].reply(t); !strings.Contains(got, "job") {
		t.Errorf("the oldest client gets %q", got)
	}
}

// The server can free an outbox at any time, but not the buffers of a connection that waits.
func TestInACrowdRepliesLeaveBeforeTheNextCommandWaits(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("v", 40_000)
	for name, first := range map[string]string{"a session command": "ECHO " + long, "a read": "GET k"} {
		for _, report := range []string{"CLIENT LIST", "COMMAND DOCS"} {
			t.Run(name+", "+report, func(t *testing.T) {
				in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 1 << 20} })
				w := dial(t, "tcp", in.addr)
				w.want(t, "SET k "+long, "+OK\r\n")
				crowd := in.Buffers("crowd", func() {})
				crowd.Hold(200 << 10)
				defer occupy(t, in, memory.Own, 1<<30)()
				w.send(t, first+"\r\n"+report+"\r\n")
				if got := w.reply(t); !strings.Contains(got, long) {
					t.Errorf("the first reply is %.40q", got)
				}
			})
		}
	}
}

func TestAPatternCountsUntilItsLastSubscriberHasLeft(t *testing.T) {
	t.Parallel()
	const patternBytes = 1 << 20
	in, pattern := start(t, nil), strings.Repeat("p", patternBytes)
	var subscribers []*wire
	for range 3 {
		w := dial(t, "tcp", in.addr)
		w.exchange(t, []byte(encoded("PSUBSCRIBE", pattern)), 1)
		subscribers = append(subscribers, w)
	}
	for i, wantMB := range []int64{2 + 3, 1 + 3, 0} { // the hub has the name and two heads
		subscribers[i].exchange(t, []byte(encoded("RESET")), 1)
		await.Until(t, fmt.Sprint(wantMB, " MB to count"), func() bool { return in.usedClientMemory()>>20 == wantMB })
	}
}

func TestSparedClientsCannotGetAllOthersClosed(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: limit} })
	spared, small, large := in.Buffers("spared", func() {}), in.Buffers("small", func() {}), in.Buffers("large", func() {})
	spared.conn = &conn{}
	spared.conn.seen.NoEvict = true
	spared.Hold(2 * limit)
	small.Hold(limit / 16)
	large.Hold(limit / 4)
	if spared.IsClosed() || small.IsClosed() || !large.IsClosed() {
		t.Errorf("closed: spared %t, small %t, large %t", spared.IsClosed(), small.IsClosed(), large.IsClosed())
	}
}

// A queue may keep blocks that are much larger than its texts.
func TestASmallClientIsClosedIfNobodyElseExplainsTheMemory(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: limit} })
	small := in.Buffers("small", func() {})
	in.budget.AddBuffers(2 * limit)
	defer in.budget.AddBuffers(-2 * limit)
	small.Hold(limit / 16)
	if !small.IsClosed() {
		t.Error("the client stays")
	}
}

func TestAnExhaustedHeapForgetsTrackedKeysBeforeItClosesClients(t *testing.T) {
	t.Parallel()
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(8<<20, nil) })[0]
	w := tracking3(t, in, "")
	for i := 0; in.tracking.Bytes() <= in.heap.Plan().WithKeys(0).InFlightBytes/2; i++ {
		w.want(t, fmt.Sprintf("GET %01000d", i), "_\r\n")
	}
	in.letGoOfMemory()
	w.wantMessage(t, invalidatedAll)
}

func TestAnExhaustedHeapClosesSparedClientsLast(t *testing.T) {
	t.Parallel()
	in := startNodes(t, 1, withClientMemory(1<<30), func(c *replica.Config) { c.Heap = memory.NewHeap(64<<20, nil) })[0]
	leftBytes := int(in.heap.Plan().WithKeys(0).InFlightBytes)
	spared, other := in.Buffers("spared", func() {}), in.Buffers("other", func() {})
	spared.conn = &conn{}
	spared.conn.seen.NoEvict = true
	spared.Hold(leftBytes * 3 / 4)
	other.Hold(leftBytes / 2)
	in.letGoOfMemory()
	if spared.IsClosed() || !other.IsClosed() {
		t.Fatalf("closed: spared %t, other %t", spared.IsClosed(), other.IsClosed())
	}
	spared.Hold(2 * leftBytes)
	in.letGoOfMemory()
	if !spared.IsClosed() {
		t.Error("a spared client keeps more than the budget")
	}
}

func TestATransactionCountsWhileItsSessionCommandsRunAndEndsWithItsClient(t *testing.T) {
	t.Parallel()
	const keyBytes = 3 << 20
	in := start(t, nil)
	w, queued := dial(t, "tcp", in.addr), 100_000
	queue := strings.Repeat(encoded("EXISTS", strings.Repeat("k", keyBytes/30)), 30) + strings.Repeat("MEMORY PURGE\r\n", queued)
	w.exchange(t, []byte("MULTI\r\nSET begun 1\r\n"+queue), 2+30+queued)
	c, other := in.connections()[0], dial(t, "tcp", in.addr)
	w.send(t, "EXEC\r\n")
	await.Until(t, "the write has run", func() bool { return other.do(t, "EXISTS begun") == ":1\r\n" })
	await.Until(t, "the transaction counts", func() bool { return in.usedClientMemory() > int64(2*keyBytes+queued*fsm.QueuedBytes) })
	c.buffers.close()
	awaitStats(t, in, "the client is gone", func(st stats.Clients) bool { return st.Connected == 1 })
}

func TestACommittedTransactionDoesNotCloseItsOnlyClient(t *testing.T) {
	t.Parallel()
	const queued = 20_000
	in := start(t, withClientMemory(queued*fsm.QueuedBytes))
	w := dial(t, "tcp", in.addr)
	w.exchange(t, []byte("MULTI\r\nSELECT 0\r\n"+strings.Repeat("INCR n\r\n", queued)), 2+queued)
	if got := w.do(t, "EXEC"); !strings.HasSuffix(got, fmt.Sprintf(":%d\r\n", queued)) {
		t.Errorf("the reply is %.50q", got)
	}
}
