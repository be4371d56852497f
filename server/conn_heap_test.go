package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"weak"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/replica/memory"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// crowd is a node with clients that hold memory. They keep nothing themselves, so the heap shows the node.
type crowd struct {
	*testing.T
	*instance
	rng      *rand.Rand
	operator *wire
	members  []*member
}

// member is a client of a crowd. It reads only if it is told to.
type member struct {
	net.Conn
	crowd *crowd
	conn  *conn
	sent  int64
}

// join connects a client whose sockets take only a few KB.
func (c *crowd) join() *member {
	nc, err := net.Dial("tcp", c.addr)
	if err != nil {
		c.Fatal(err)
	}
	m := &member{Conn: nc, crowd: c}
	await.Until(c, "the connection", func() bool {
		all := c.connections()
		m.conn = all[len(all)-1]
		return m.conn.addr() == nc.LocalAddr().String()
	})
	err = syscall.SetsockoptInt(m.conn.addrs.Descriptor, syscall.SOL_SOCKET, syscall.SO_SNDBUF, 32<<10)
	if err != nil {
		c.Fatal(err)
	}
	c.members = append(c.members, m)
	return m
}

// begin returns when the node has read the text.
func (m *member) begin(text string) {
	if _, err := io.WriteString(m, text); err != nil {
		m.crowd.Fatal(err)
	}
	m.sent += int64(len(text))
	await.Until(m.crowd, "the node has read", func() bool { return m.conn.guard.BytesRead() == m.sent })
}

// run returns when the node has executed the commands.
func (m *member) run(text string) {
	m.begin(text)
	await.Until(m.crowd, "the node has answered", func() bool { return m.conn.loadView().answeredBytes == m.sent })
}

// read keeps the buffer of the socket small. Before the first read it is small anyway, see smallBuffers.
func (m *member) read(bytes int) {
	if err := m.Conn.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil {
		m.crowd.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, m, int64(bytes)); err != nil {
		m.crowd.Fatal(err)
	}
}

func (c *crowd) between(least, most int) int { return least + c.rng.IntN(most-least+1) }

// names returns different names.
func (c *crowd) names(n int) (names []string) {
	first, width := c.rng.IntN(1e9), c.between(10, 60)
	for i := range n {
		names = append(names, fmt.Sprintf("%0*d", width, first+i))
	}
	return names
}

func encoded(command string, args ...string) string {
	return string(pipelineOf(append(strings.Fields(command), args...)))
}

// flood lets the operator repeat a command, until that is some MB.
func (c *crowd) flood(command string) {
	n := max(1, 64<<10/len(command))
	for range max(1, bigBytes/(n*len(command))) {
		c.operator.exchange(c.T, []byte(strings.Repeat(command, n)), n)
	}
}

func (c *crowd) listeners(command string) {
	for range c.between(1, 12) {
		m := c.join()
		m.run(fmt.Sprint("HELLO ", c.between(2, 3), "\r\n", command, "\r\n"))
		m.run("PING\r\n") // it is active now
	}
}

const bigBytes, midBytes = 4 << 20, 70 << 10

// habit is a way in which clients hold memory.
type habit struct {
	name string
	act  func(*crowd)
}

func habits() []habit {
	return []habit{
		{"subscribers", func(c *crowd) {
			c.listeners("SUBSCRIBE news")
			c.listeners("PSUBSCRIBE n*")
			c.flood(encoded("PUBLISH news", strings.Repeat("x", 200<<c.rng.IntN(13))))
		}},
		{"subscriptions", func(c *crowd) {
			command := encoded([]string{"SUBSCRIBE", "PSUBSCRIBE"}[c.rng.IntN(2)], c.names(8000)...)
			for range c.between(1, 3) {
				c.join().run(command)
			}
		}},
		{"monitors", func(c *crowd) {
			c.listeners("MONITOR")
			c.flood(encoded("EXISTS", strings.Repeat("x", 200<<c.rng.IntN(10))))
		}},
		{"tracked keys", func(c *crowd) { c.join().run("CLIENT TRACKING ON\r\n" + encoded("EXISTS", c.names(30_000)...)) }},
		{"invalidations", func(c *crowd) {
			c.listeners("HELLO 3\r\nCLIENT TRACKING ON BCAST")
			c.flood(encoded("SET", strings.Repeat("k", c.between(20_000, 60_000)), "v", "PX", "1"))
		}},
		{"slow reader", func(c *crowd) {
			m := c.join()
			m.run("GET big\r\n")
			m.read(c.between(0, bigBytes/2))
		}},
		{"muted replies", func(c *crowd) {
			m := c.join()
			for range c.between(3, 6) {
				m.run("CLIENT REPLY SKIP\r\nGET big\r\nGET mid\r\n")
			}
		}},
		{"transaction", func(c *crowd) {
			c.join().run("MULTI\r\n" + strings.Repeat(encoded("DEL", c.names(c.between(1, 4))...), 30_000))
		}},
		{"long transaction", func(c *crowd) { c.join().run("MULTI\r\n" + encoded("SET k", strings.Repeat("x", bigBytes))) }},
		{"watched keys", func(c *crowd) { c.join().run(encoded("WATCH", c.names(25_000)...)) }},
		{"long pipeline", func(c *crowd) {
			bytes := 100 << c.rng.IntN(9)
			c.join().run(strings.Repeat(fmt.Sprintf("GETRANGE mid 1 %d\r\n", bytes), bigBytes/bytes))
		}},
		{"incomplete command", func(c *crowd) {
			command := encoded("DEL", c.names(80_000)...)
			c.join().begin(command[:len(command)-9])
		}},
		{"long name", func(c *crowd) { c.join().run(encoded("CLIENT SETNAME", strings.Repeat("x", bigBytes))) }},
		{"blocked reader", func(c *crowd) {
			m := c.join()
			m.begin(encoded("XREAD BLOCK 0 STREAMS", append(c.names(9000), strings.Fields(strings.Repeat("$ ", 9000))...)...))
			await.Until(c, "the client waits", func() bool { return m.conn.loadView().phase == blocked })
			m.begin(strings.Repeat("PING\r\n", c.between(1, 200_000)))
		}},
		{"idle pool", func(c *crowd) {
			for range 25 {
				m := c.join()
				for range 2 {
					m.run(strings.Repeat("GETRANGE mid 1 43\r\n", 1000))
					m.read(50 * 1000)
				}
			}
		}},
	}
}

func liveHeapBytes() int64 {
	runtime.GC() // a sync.Pool needs two
	runtime.GC()
	return int64(memoryNow().HeapAlloc)
}

// wantTrueCount waits until the count agrees with the growth of the heap.
func (c *crowd) wantTrueCount(before int64, history string) {
	var heap, count int64
	defer func() {
		if c.Failed() || testing.Verbose() {
			c.Logf("%s: the heap has grown by %d KB, and the count is %d KB", history, heap>>10, count>>10)
		}
	}()
	await.Until(c, "a true count", func() bool {
		heap, count = liveHeapBytes()-before, c.Stats().ClientMemoryBytes
		slack := int64(1<<20+len(c.members)*2*smallClientBytes) + min(heap, count)/4
		return heap-count < slack && count-heap < slack
	})
}

// disperse closes all members, and waits until nothing refers to their connections.
func (c *crowd) disperse() {
	var conns []weak.Pointer[conn]
	for _, m := range c.members {
		m.Close()
		conns = append(conns, weak.Make(m.conn))
	}
	c.members = nil
	await.Until(c, "the connections are free", func() bool {
		if c.Stats().Connected > 1 {
			return false
		}
		runtime.GC()
		return !slices.ContainsFunc(conns, func(p weak.Pointer[conn]) bool { return p.Value() != nil })
	})
}

// Each habit comes alone, and then random ones come together.
func TestCountOfClientMemoryAgreesWithTheHeap(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	c := &crowd{T: t, rng: rand.New(rand.NewPCG(seed, 0))}
	c.instance = startNodes(t, 1, func(v *config.Settings) {
		v.EventLoops, v.WriteTimeout, v.SlowerThanMicros = c.rng.IntN(2), time.Hour, -1
		v.Output.Pubsub = config.OutputLimit{}
	}, func(c *replica.Config) { c.NoSync, c.CacheBytes, c.SnapshotBytes = true, 64<<10, 1<<40 })[0]
	c.operator = dial(t, "tcp", c.addr)
	_ = c.operator.SetDeadline(time.Time{})
	c.operator.exchange(t, []byte(encoded("MSET big", strings.Repeat("b", bigBytes), "mid", strings.Repeat("m", midBytes))), 1)
	all, mixed := habits(), 20
	if testing.Short() {
		mixed = 2
	}
	for round := range len(all) + mixed {
		c.operator.want(t, "SET small v", "+OK\r\n") // the log keeps its newest entry
		before, history := liveHeapBytes(), ""
		chosen := []int{round}
		if round >= len(all) {
			chosen = c.rng.Perm(len(all))[:3]
		}
		for _, i := range chosen {
			all[i].act(c)
			c.operator.want(t, "SET small v", "+OK\r\n")
			history += all[i].name + ", "
			c.wantTrueCount(before, history+"then")
		}
		c.disperse()
	}
	await.Until(t, "nothing is counted", func() bool { return c.Stats().ClientMemoryBytes == 0 })
}

// It is not parallel, because it measures the heap.
func TestReportsKeepOnlyTheBeginningOfLongTexts(t *testing.T) {
	slow.Test(t)
	const rounds, textBytes = 24, 1 << 20
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "CONFIG SET slowlog-log-slower-than 0", "+OK\r\n")
	admin.want(t, "ACL SETUSER ann on >x +get +publish +client", "+OK\r\n")
	client := connect(t, in.addr)
	do(t, client, "AUTH ann x")
	for _, format := range []string{"AUTH %s x", "GET %s", "PUBLISH %s x", "CLIENT SETNAME %s", "CLIENT SETINFO LIB-NAME %s"} {
		before := liveHeapBytes()
		for i := range rounds {
			do(t, client, fmt.Sprintf(format, fmt.Sprint(i, strings.Repeat("x", textBytes))))
			do(t, client, fmt.Sprint("GET denied", i))
		}
		if kept := liveHeapBytes() - before; kept > rounds*textBytes/2 {
			t.Errorf("%s: the node keeps %d MB", format, kept>>20)
		}
	}
	if list := admin.do(t, "CLIENT LIST"); len(list) > 3*maxShownNameBytes {
		t.Errorf("the list has %d bytes", len(list))
	}
}

func TestAListOfChannelsAboveTheLimitIsNeverBuilt(t *testing.T) {
	const channels, nameBytes = 16, 1 << 20
	in := start(t, nil)
	for i := range channels {
		do(t, connect(t, in.addr), fmt.Sprint("SUBSCRIBE ", i, strings.Repeat("x", nameBytes)))
	}
	admin := connect(t, in.addr)
	if _, err := admin.Call("CONFIG", "SET", "client-output-buffer-limit", "normal 2mb 0 0"); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := admin.Call("PUBSUB", "CHANNELS")
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated >= channels*nameBytes {
		t.Errorf("%v, after %d MB", err, allocated>>20)
	}
}

// Such a report outlasts the lease of its permit, so only the limit of clients bounds a crowd of them.
func TestAListOfChannelsCountsWhileASlowPatternRuns(t *testing.T) {
	slow.Test(t)
	const channels = 10_000
	in := start(t, nil)
	subscriber := dial(t, "tcp", in.addr)
	for i := range channels {
		subscriber.do(t, fmt.Sprint("SUBSCRIBE ", strings.Repeat("a", 1000), i))
	}
	before := in.budget.BufferBytes()
	slow := dial(t, "tcp", in.addr)
	id := strings.Trim(slow.do(t, "CLIENT ID"), ":\r\n")
	slow.send(t, "PUBSUB CHANNELS *"+strings.Repeat("[bcdefghijklmnopqrstuvwxyza]", 300)+"b*\r\n")
	isCounted := func() bool { return in.budget.BufferBytes() > before+channels*stringHeaderBytes/2 }
	await.Until(t, "the list counts", isCounted)
	dial(t, "tcp", in.addr).want(t, "CLIENT KILL ID "+id, ":1\r\n")
	await.Until(t, "the list is free", func() bool { return !isCounted() })
}

// A closed client no longer counts. So its command must not go on for minutes, and keep the request meanwhile.
func TestASlowPatternEndsWithItsClient(t *testing.T) {
	slow.Test(t)
	const requestBytes = 24 << 20
	class := func(bytes int) string { return "*[" + strings.Repeat("~", bytes) + "]*" }
	long, channel := class(requestBytes), strings.Repeat("a", 60_000)
	requests := map[string]string{
		"command|list":         encoded("COMMAND LIST FILTERBY PATTERN", long),
		"config|get":           encoded("CONFIG GET", slices.Repeat([]string{class(1000)}, requestBytes/1000)...),
		"pubsub|channels":      encoded("PUBSUB CHANNELS", long),
		"pubsub|shardchannels": encoded("PUBSUB SHARDCHANNELS", long),
	}
	testedElsewhere := []string{"psubscribe", "punsubscribe", "redoubt|changes"} // they match later, or not at all
	registry.Commands.Each(func(spec *command.Spec) {
		hasPattern := spec.Class == command.Session && strings.Contains(spec.Syntax, "pattern")
		if hasPattern && requests[spec.Name] == "" && !slices.Contains(testedElsewhere, spec.Name) {
			t.Errorf("%s has no request here", spec.Name)
		}
	})
	isMatching := func() bool {
		stacks := make([]byte, 1<<20)
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "internal/glob.")
	}
	in := start(t, nil)
	dial(t, "tcp", in.addr).do(t, "SUBSCRIBE "+channel)
	dial(t, "tcp", in.addr).do(t, "SSUBSCRIBE "+channel)
	for name, request := range requests {
		slow := dial(t, "tcp", in.addr)
		id := strings.Trim(slow.do(t, "CLIENT ID"), ":\r\n")
		slow.send(t, request)
		await.Until(t, name+" has begun", isMatching)
		dial(t, "tcp", in.addr).want(t, "CLIENT KILL ID "+id, ":1\r\n")
		await.Until(t, name+" has ended", func() bool { return !isMatching() })
	}
}

// A client that stays keeps each table alive, but must not keep its largest size.
func TestTablesShrinkWhenClientsLetGo(t *testing.T) {
	slow.Test(t)
	const names, streams = 30_000, 16_000
	c := &crowd{T: t, rng: rand.New(rand.NewPCG(1, 0)), instance: start(t, nil)}
	dial(t, "tcp", c.addr).want(t, "SET small v", "+OK\r\n")
	many := c.names(names)
	rows := []struct{ stay, take, letGo string }{
		{"SUBSCRIBE a", encoded("SUBSCRIBE", many...), encoded("UNSUBSCRIBE", many...)},
		{"PSUBSCRIBE a", encoded("PSUBSCRIBE", many...), encoded("PUNSUBSCRIBE", many...)},
		{"CLIENT TRACKING ON", encoded("EXISTS", many...), encoded("CONFIG SET tracking-table-max-keys 1")},
		{"PING", encoded("XREAD BLOCK 1 STREAMS", slices.Concat(many[:streams], slices.Repeat([]string{"$"}, streams))...), ""},
	}
	defer runtime.KeepAlive(rows) // or their end would hide what the last one keeps
	for _, tt := range rows {
		m := c.join()
		go func() { _, _ = io.Copy(io.Discard, m) }()
		before := liveHeapBytes()
		m.run(tt.stay + "\r\n")
		m.run(tt.take)
		m.run(tt.letGo)
		m.run("GET small\r\n") // the store keeps its newest command
		awaitStats(t, c.instance, "the replies are read", func(st stats.Clients) bool { return st.ClientMemoryBytes < 256<<10 })
		await.Until(t, fmt.Sprintf("the memory of %.30q is free", tt.take), func() bool { return liveHeapBytes()-before <= 768<<10 })
	}
}

// A client at its limit is closed before a session command allocates for it, and not afterwards.
func TestSessionCommandsClaimMemoryBeforeTheyTakeIt(t *testing.T) {
	slow.Test(t)
	const heldBytes, limitBytes = 4 << 20, 6 << 20
	long := strings.Repeat("x", heldBytes)
	type row struct{ prepare, request string }
	rows := []row{
		{encoded("CLIENT SETNAME", long), "CLIENT GETNAME\r\n"},
		{encoded("SUBSCRIBE", long), "UNSUBSCRIBE\r\n"},
	}
	registry.Commands.Each(func(spec *command.Spec) {
		name := strings.Split(spec.Name, "|")
		least := max(spec.Arity, -spec.Arity) - len(name)
		if spec.Class != command.Session || spec.Container() || spec.Arity > 0 && least == 0 ||
			spec.Flags&command.FlagAdmin != 0 { // see parseBytes
			return
		}
		args := slices.Concat(name[1:], []string{long}, slices.Repeat([]string{"1"}, max(least-1, 0)))
		rows = append(rows, row{"", encoded(name[0], args...)})
	})
	c := &crowd{T: t, instance: start(t, nil)}
	operator := dial(t, "tcp", c.addr)
	for _, tt := range rows {
		operator.want(t, "CONFIG SET maxmemory-clients 0", "+OK\r\n")
		m := c.join()
		go func() { _, _ = io.Copy(io.Discard, m) }()
		m.run(tt.prepare)
		m.begin(strings.TrimSuffix(tt.request, "\n"))
		awaitStats(t, c.instance, "the replies are read", func(st stats.Clients) bool { return st.ClientMemoryBytes < limitBytes })
		operator.want(t, fmt.Sprint("CONFIG SET maxmemory-clients ", limitBytes), "+OK\r\n")
		before := allocatedBytes()
		m.begin("\n")
		await.Until(t, "the command has ended", func() bool { return m.conn.loadView().answeredBytes == m.sent })
		if bytes := allocatedBytes() - before; bytes >= heldBytes {
			t.Errorf("%.40q allocates %d MB", tt.request, bytes>>20)
		}
		c.disperse()
	}
}

func TestLogsOfAnyLengthFollowTheHeap(t *testing.T) {
	const heapBytes, commands = 48 << 20, 2000
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(heapBytes, nil) })[0]
	w := dial(t, "tcp", in.addr)
	w.want(t, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1000000 acllog-max-len 1000000", "+OK\r\n")
	w.want(t, "CLIENT SETNAME "+strings.Repeat("x", maxShownNameBytes), "+OK\r\n")
	w.want(t, "ACL SETUSER default resetkeys", "+OK\r\n")
	before := liveHeapBytes()
	for i := range commands {
		w.exchange(t, fmt.Append(nil, "PING\r\nGET ", i, "\r\n"), 2)
	}
	if kept := liveHeapBytes() - before; kept > heapBytes/10 {
		t.Errorf("the logs keep %d MB", kept>>20)
	}
}

// hiddenMemory is a runtime whose heap has only memory that nobody counts.
type hiddenMemory struct{ bytes atomic.Int64 }

func (m *hiddenMemory) Usage() heap.Usage { return heap.Usage{UsedBytes: m.bytes.Load()} }

func (*hiddenMemory) SetLimit(int64)         {}
func (*hiddenMemory) Collect()               {}
func (*hiddenMemory) AfterCollection(func()) {}

func TestAnExhaustedHeapClosesASubscriberThatIsBehindAtOnce(t *testing.T) {
	t.Parallel()
	for _, noEvict := range []string{"OFF", "ON"} {
		t.Run("NO-EVICT "+noEvict, func(t *testing.T) { checkSubscriberIsClosed(t, noEvict) })
	}
}

func checkSubscriberIsClosed(t *testing.T, noEvict string) {
	const heapBytes = 64 << 20
	var runtime hiddenMemory
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(heapBytes, &runtime) })[0]
	subscriber := dial(t, "tcp", in.addr)
	subscriber.want(t, "CLIENT NO-EVICT "+noEvict, "+OK\r\n")
	subscriber.exchange(t, []byte(encoded("SUBSCRIBE", "c")), 1)
	bystander := dial(t, "tcp", in.addr)
	bystander.want(t, "CLIENT NO-EVICT "+noEvict, "+OK\r\n")
	bystander.exchange(t, []byte(encoded("SUBSCRIBE", "other")), 1)
	message := &fsm.Message{Channel: []byte("c"), Text: make([]byte, 1<<20)}
	for range 28 {
		in.subscribers.Publish(message)
		in.subscribers.Deliver()
	}
	if closed := in.Stats().EvictedClients; closed > 0 {
		t.Fatal("the subscriber is closed although the heap has room")
	}
	runtime.bytes.Store(2 * heapBytes)
	in.heap.Input.Allocated(heapBytes)
	await.Until(t, "the heap is short", in.heap.IsShort)
	in.subscribers.Publish(&fsm.Message{Channel: []byte("other"), Text: make([]byte, 10_000)})
	in.subscribers.Deliver()
	if closed := in.Stats().EvictedClients; closed != 1 {
		t.Errorf("%d clients are closed", closed)
	}
	runtime.bytes.Store(0)
	bystander.reply(t)
	bystander.exchange(t, []byte(encoded("PING")), 1)
}
