package server

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

func withClientMemory(bytes int64) func(*config.Settings) {
	return func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: bytes} }
}

// occupy holds a part of the budget, as a request does that waits for a slow disk.
func occupy(t *testing.T, in *instance, kind memory.Kind, bytes int) (release func()) {
	var busy memory.Permit
	in.budget.Acquire(&busy, kind, bytes, nil)
	busy.SetBusy(true)
	release = sync.OnceFunc(busy.Release)
	t.Cleanup(release)
	return release
}

// leaveRoomForOne lets only one small request at a time pass, in a node with 64 MB for clients.
func leaveRoomForOne(t *testing.T, in *instance) (release func()) {
	const reserveBytes = 8 << 20
	in.budget.Leases[memory.Small] = await.Patience
	occupy(t, in, memory.Small, reserveBytes)
	return occupy(t, in, memory.Long, 1<<30)
}

// Together, these requests are several times as long as the limit.
func TestLongRequestsWaitForEachOther(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("v", 6<<20)
	transaction := [][]string{{"MULTI"}}
	for range 600 {
		transaction = append(transaction, []string{"SET", "k", value[:10<<10]})
	}
	for _, commands := range [][][]string{{{"SET", "k", value}}, append(transaction, []string{"EXEC"})} {
		in, request := start(t, withClientMemory(24<<20)), pipelineOf(commands...)
		in.budget.Leases[memory.Long] = await.Patience
		var running sync.WaitGroup
		for range 10 {
			w := dial(t, "tcp", in.addr)
			running.Go(func() {
				_, err := w.Write(request)
				for i := 0; i < len(commands) && err == nil; i++ {
					_, err = w.readReply(nil)
				}
				if err != nil {
					t.Errorf("%s: %v", commands[0][0], err)
				}
			})
		}
		running.Wait()
	}
}

func TestPermitOfASlowClientExpires(t *testing.T) {
	t.Parallel()
	in, request := start(t, withClientMemory(24<<20)), pipelineOf([]string{"SET", "k", strings.Repeat("v", 7<<20)})
	slow := dial(t, "tcp", in.addr)
	slow.exchange(t, request[:len(request)-1], 0)
	awaitStats(t, in, "the request is in the buffer", func(st stats.Clients) bool { return st.ClientMemoryBytes >= 7<<20 })
	replies := dial(t, "tcp", in.addr).exchange(t, request, 1) + slow.exchange(t, request[len(request)-1:], 1)
	if replies != "+OK\r\n+OK\r\n" {
		t.Errorf("the replies are %q", replies)
	}
}

// heldNode executes long writes only while its gate is open.
type heldNode struct {
	Node
	gate chan struct{}
}

func (n heldNode) Execute(b *batch.Batch) error {
	if b.Long != nil {
		n.gate <- struct{}{}
		n.gate <- struct{}{}
	}
	return n.Node.Execute(b)
}

// The node holds the memory of a write until it is executed. To close its client would only make the outcome unknown.
func TestClientOfALongEntryIsNotClosed(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	in := startNodes(t, 1, func(v *config.Settings) { withClientMemory(8 << 20)(v); v.EventLoops = 0 },
		func(*replica.Config) {}, func(n Node) Node { return heldNode{n, gate} })[0]
	writer, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	other.do(t, "SETRANGE big 3000000 x")
	writer.exchange(t, pipelineOf([]string{"SET", "k", strings.Repeat("v", 6<<20)}), 0)
	<-gate
	other.send(t, strings.Repeat("GET big\r\n", 10))
	awaitStats(t, in, "a client is closed", func(st stats.Clients) bool { return st.EvictedClients > 0 })
	<-gate
	if got := writer.reply(t); got != "+OK\r\n" {
		t.Errorf("the writer got %q", got)
	}
}

func TestSmallNodeTakesFewerArguments(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.HeapBytes = 32_000_000 })
	exists := func(arguments int) []byte {
		return pipelineOf(append([]string{"EXISTS"}, slices.Repeat([]string{"k"}, arguments-1)...))
	}
	if got := dial(t, "tcp", in.addr).exchange(t, exists(100_000), 1); got != ":0\r\n" {
		t.Errorf("at the limit the reply is %q", got)
	}
	if got := dial(t, "tcp", in.addr).exchange(t, exists(100_001), 1); !strings.Contains(got, "invalid multibulk length") {
		t.Errorf("above the limit the reply is %q", got)
	}
}

// slowWrites executes INCR only after its gate was closed.
type slowWrites struct {
	Node
	gate     chan struct{}
	commands *atomic.Int64 // that wait
}

func (n slowWrites) Execute(b *batch.Batch) error {
	if spec := b.Commands[0].Spec; spec != nil && spec.Name == "incr" {
		n.commands.Add(int64(len(b.Commands)))
		<-n.gate
	}
	return n.Node.Execute(b)
}

func TestACrowdOfPipelinesWaitsAndSmallRequestsPass(t *testing.T) {
	t.Parallel()
	const clients, commands = 200, 150
	gate, waiting := make(chan struct{}), new(atomic.Int64)
	in := startNodes(t, 1, func(v *config.Settings) { withClientMemory(64 << 20)(v); v.EventLoops = 0 },
		func(*replica.Config) {}, func(n Node) Node { return slowWrites{n, gate, waiting} })[0]
	leaveRoomForOne(t, in)
	request := bytes.Repeat(pipelineOf([]string{"INCR", "a"}), commands)
	var crowd []*wire
	for range clients {
		crowd = append(crowd, dial(t, "tcp", in.addr))
		crowd[len(crowd)-1].exchange(t, request, 0)
	}
	await.Until(t, "a pipeline is executed", func() bool { return waiting.Load() > 0 })
	other := dial(t, "tcp", in.addr)
	other.do(t, "INFO")
	if got := other.do(t, "GET a"); got != "$-1\r\n" || waiting.Load() > commands {
		t.Errorf("GET gives %q, and the node has got %d commands", got, waiting.Load())
	}
	close(gate)
	for _, w := range crowd {
		w.exchange(t, nil, commands)
	}
}

// slowUsers executes REDOUBT USERS only after its gate was closed.
type slowUsers struct {
	Node
	gate       chan struct{}
	batchBytes chan int // of the arguments
}

func (n slowUsers) Execute(b *batch.Batch) error {
	if spec := b.Commands[0].Spec; spec != nil && spec.Name == "redoubt|users" {
		bytes := 0
		for _, c := range b.Commands {
			bytes += argumentBytes(c.Args)
		}
		n.batchBytes <- bytes
		<-n.gate
	}
	return n.Node.Execute(b)
}

func TestTheHashesOfPasswordsCountAsAPartOfTheRequest(t *testing.T) {
	t.Parallel()
	const clients, pipelined = 100, 400
	gate, batchBytes := make(chan struct{}), make(chan int, clients+pipelined)
	in := startNodes(t, 1, func(v *config.Settings) { withClientMemory(64 << 20)(v); v.EventLoops = 0 },
		func(*replica.Config) {}, func(n Node) Node { return slowUsers{n, gate, batchBytes} })[0]
	release := leaveRoomForOne(t, in)
	load := pipelineOf([]string{"REDOUBT", "USERS", "LOAD", "user a wrong" + strings.Repeat(" >", 300)})
	var crowd []*wire
	for range clients {
		crowd = append(crowd, dial(t, "tcp", in.addr))
		crowd[len(crowd)-1].exchange(t, load, 0)
	}
	await.Until(t, "a batch is executed", func() bool { return len(batchBytes) > 0 })
	dial(t, "tcp", in.addr).do(t, "INFO")
	if len(batchBytes) > 1 {
		t.Errorf("%d short requests have passed together", len(batchBytes))
	}
	close(gate)
	for _, w := range crowd {
		w.exchange(t, nil, 1)
	}
	release()
	crowd[0].exchange(t, bytes.Repeat(load, pipelined), pipelined)
	for len(batchBytes) > 0 {
		if bytes := <-batchBytes; bytes > maxBatchBytes*11/10 {
			t.Errorf("a batch has %d bytes", bytes)
		}
	}
}

func TestPausedWritersDoNotDelayReaders(t *testing.T) {
	t.Parallel()
	in, request := start(t, withClientMemory(8<<20)), pipelineOf([]string{"SET", "k", strings.Repeat("v", 20_000)})
	in.budget.Leases[memory.Small] = time.Hour
	reader := dial(t, "tcp", in.addr)
	reader.do(t, "CLIENT PAUSE 3600000 WRITE")
	for range 80 {
		dial(t, "tcp", in.addr).exchange(t, request, 0)
	}
	await.Until(t, "all writers are paused", func() bool { return in.stats.Blocked.Load() == 80 })
	reader.exchange(t, bytes.Repeat(pipelineOf([]string{"GET", "k"}), 50), 50)
}

func TestSlowSendersDoNotDelayShortRequests(t *testing.T) {
	t.Parallel()
	in := start(t, withClientMemory(8<<20))
	in.budget.Leases[memory.Small], in.budget.Leases[memory.Long] = time.Hour, time.Hour
	set := func(bytes int) []byte { return pipelineOf([]string{"SET", "k", strings.Repeat("v", bytes)}) }
	for range 20 {
		dial(t, "tcp", in.addr).exchange(t, set(200_000)[:8000], 0)
	}
	awaitStats(t, in, "the requests have begun", func(st stats.Clients) bool { return st.ClientMemoryBytes > 300_000 })
	dial(t, "tcp", in.addr).exchange(t, set(20_000), 1)
}

func TestHandlerWithManyArgumentsWaitsForAPermit(t *testing.T) {
	t.Parallel()
	in := start(t, withClientMemory(24<<20))
	var all memory.Permit
	defer all.Release()
	in.budget.Acquire(&all, memory.Own, 1<<30, nil)
	w := dial(t, "tcp", in.addr)
	w.want(t, "CLIENT TRACKING ON"+strings.Repeat(" NOLOOP", 100), "+OK\r\n")
	var next memory.Permit
	defer next.Release()
	if !in.budget.Request(&next, memory.Own, 1, func() {}) {
		t.Error("the command has run before the lease of the other permit has ended")
	}
}

func TestAConnectionWithoutRoomIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	const refusal = "-" + resp.ErrMaxClients + "\r\n"
	in := startNodes(t, 1, func(v *config.Settings) { v.PlaceTimeout = time.Hour },
		func(c *replica.Config) { c.Heap = memory.NewHeap(4<<20, nil) })[0]
	first := dial(t, "tcp", in.addr)
	first.do(t, "SET k v")
	for range in.maxClients() - 1 {
		dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	}
	if in.maxClients() >= in.Settings().MaxClients {
		t.Fatal("the memory does not bind")
	}
	dial(t, "tcp", in.addr).want(t, "CONFIG GET databases", "*2\r\n$9\r\ndatabases\r\n$2\r\n16\r\n") // an operator
	for range operatorSlots {
		dial(t, "tcp", in.addr)
	}
	if got := dial(t, "tcp", in.addr).closed(t); got != refusal {
		t.Errorf("a silent client gets %q", got)
	}
	first.want(t, "GET k", "$1\r\nv\r\n")
}
