package server

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
)

// The memory that a command of a transaction allocates does not depend on the length of the
// transaction. SELECT makes the connection merge its own replies with those of the log.
func TestLongTransactionTakesLinearWork(t *testing.T) {
	addr := start(t, nil).addr
	bytesPerCommand := func(commands int) uint64 {
		request := []byte("MULTI\r\n")
		for i := range commands / 2 {
			request = fmt.Appendf(request, "SELECT %d\r\nSET k%d v\r\n", i%2, i)
		}
		request = append(request, "EXEC\r\n"...)
		replyBytes := len("+OK\r\n") + commands*len("+QUEUED\r\n+OK\r\n") + len(resp.AppendArray(nil, commands))
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(time.Now().Add(await.Patience))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		go nc.Write(request)
		if _, err := io.CopyN(io.Discard, nc, int64(replyBytes)); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(commands)
	}
	if short, long := bytesPerCommand(10_000), bytesPerCommand(200_000); long > 2*short {
		t.Errorf("a command allocates %d bytes in a transaction of 10,000, and %d in one of 200,000", short, long)
	}
}

// The queue of such a transaction and its entry would take half of the memory before the node refuses it.
func TestATransactionThatNoEntryCanHoldIsRefusedWhileItIsQueued(t *testing.T) {
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(115<<20, nil) })[0]
	w := dial(t, "tcp", in.addr)
	await.Until(t, "the limit", func() bool { return in.MaxEntryBytes() > 0 })
	value := strings.Repeat("v", int(in.MaxEntryBytes()*2/5))
	const queued, tooLong = "+QUEUED\r\n", "-" + resp.ErrTooLongForNodes + "\r\n"
	for _, test := range []struct {
		names      []string
		last, exec string
	}{
		{[]string{"SET k", "SET k"}, queued, "*2"},
		{[]string{"SET k", "SET k", "SET k"}, tooLong, "-EXECABORT"},
		{[]string{"EXISTS", "EXISTS", "EXISTS"}, queued, "*3"},
		{[]string{"EXISTS", "EXISTS", "SET k"}, tooLong, "-EXECABORT"},
	} {
		w.want(t, "MULTI", "+OK\r\n")
		var last string
		for _, name := range test.names {
			last = w.exchange(t, []byte(encoded(name, value)), 1)
		}
		if exec := w.do(t, "EXEC"); last != test.last || !strings.HasPrefix(exec, test.exec) {
			t.Errorf("%v: the last command gets %q, and EXEC %q", test.names, last, exec)
		}
	}
}

func TestATransactionWithoutRoomForItsEntryIsRefused(t *testing.T) {
	t.Parallel()
	const heapBytes = 115 << 20
	var hidden hiddenMemory
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Heap = memory.NewHeap(heapBytes, &hidden) })[0]
	w := dial(t, "tcp", in.addr)
	for _, test := range []struct {
		usedBytes    int64
		exec, exists string
	}{{heapBytes, "-" + resp.ErrNoMemoryNow + "\r\n", ":0\r\n"}, {0, "*2\r\n+OK\r\n+OK\r\n", ":1\r\n"}} {
		w.want(t, "MULTI", "+OK\r\n")
		w.exchange(t, []byte(strings.Repeat(encoded("SET k", strings.Repeat("v", 4<<20)), 2)), 2)
		hidden.bytes.Store(test.usedBytes)
		w.want(t, "EXEC", test.exec)
		hidden.bytes.Store(0)
		w.want(t, "EXISTS k", test.exists)
	}
}

// After an error a WATCH has no effect, so the next EXEC must fail. The client may have sent it without
// checking the reply to WATCH.
// The node joins the writes of several connections, and divides their replies again.
func TestTransactionsWithSessionCommandsGetTheirOwnRepliesInACrowd(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	sessionCommands := [][2]string{
		{"PING", "+PONG"}, {"SELECT 0", "+OK"}, {"ECHO x", "$1\r\nx"}, {"UNWATCH", "+OK"}, {"CLIENT SETNAME a", "+OK"},
		{"GET missing", "$-1"}, {"PUBLISH c m", ":0"}, {"EVAL return(7) 0", ":7"},
	}
	var clients []*wire
	for range 4 * len(sessionCommands) {
		clients = append(clients, dial(t, "tcp", in.addr))
	}
	for round := 1; round <= 50; round++ {
		for i, w := range clients {
			w.send(t, fmt.Sprintf("MULTI\r\nINCRBY n%d %d\r\n%s\r\nEXEC\r\n", i, i, sessionCommands[i%len(sessionCommands)][0]))
		}
		for i, w := range clients {
			want := fmt.Sprintf("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:%d\r\n%s\r\n", round*i, sessionCommands[i%len(sessionCommands)][1])
			if got := w.reply(t) + w.reply(t) + w.reply(t) + w.reply(t); got != want {
				t.Fatalf("client %d got %q, want %q", i, got, want)
			}
		}
	}
}

func TestExecAfterARefusedWatch(t *testing.T) {
	t.Parallel()
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.MinFreeBytes = 1 << 62 })[0] // more than any disk has
	w := dial(t, "tcp", in.addr)
	// WATCH and SET are in one batch. After the node has checked its disk, it refuses both.
	await.Until(t, "writes are refused", func() bool {
		w.want(t, "UNWATCH", "+OK\r\n")
		return strings.HasPrefix(w.do(t, "WATCH k", "SET k 1"), "-MISCONF")
	})
	if got := w.do(t, "MULTI", "DBSIZE", "EXEC"); got != "+OK\r\n+QUEUED\r\n*-1\r\n" {
		t.Errorf("EXEC after a refused WATCH: %q", got)
	}
	if got := w.do(t, "MULTI", "ECHO x", "EXEC"); got != "+OK\r\n+QUEUED\r\n*1\r\n$1\r\nx\r\n" {
		t.Errorf("the next EXEC: %q", got)
	}
}

// A refused WATCH stores none of its keys, even if the client repeats it many times.
func TestRefusedWatchesStoreNothing(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.MaxQueryBytes = 16 << 10 })
	w := dial(t, "tcp", in.addr)
	w.want(t, "WATCH a", "+OK\r\n")
	before := heapBytes()
	for i := range 400 {
		line := "WATCH"
		for j := range 150 {
			line += fmt.Sprintf(" %050d:%d", i, j)
		}
		w.want(t, line, "-"+errWatchTooLong+"\r\n")
	}
	if grown := int64(heapBytes()) - int64(before); grown > 3<<20 {
		t.Errorf("60,000 keys that are not watched take %d bytes", grown)
	}
	if got := w.do(t, "MULTI", "SET a 1", "EXEC"); got != "+OK\r\n+QUEUED\r\n*-1\r\n" {
		t.Errorf("EXEC after a refused WATCH: %q", got)
	}
	if got := w.do(t, "WATCH a", "MULTI", "SET a 1", "EXEC"); got != "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n" {
		t.Errorf("the next transaction: %q", got)
	}
}

// A transaction runs after a refused WATCH only if Redis would refuse that WATCH too.
func TestEachRefusalOfWatch(t *testing.T) {
	t.Parallel()
	const executed, failed = "*1\r\n+OK\r\n", "*-1\r\n"
	for _, tt := range []struct {
		name, refusal, exec string
		isCut               bool
		command             []string
	}{
		{"login without a leader", "-CLUSTERDOWN", failed, true, []string{"WATCH", "k"}},
		{"long key", "-ERR", failed, false, []string{"watch", "k", strings.Repeat("x", 2<<20)}},
		{"no key", "-ERR", executed, false, []string{"WATCH"}},
		{"other command without a leader", "-CLUSTERDOWN", executed, true, []string{"GET", "k"}},
		{"other long command", "-ERR", executed, false, []string{"GET", strings.Repeat("x", 2<<20)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := startParted(t, "")
			p.settings.update(func(v *config.Settings) bool { v.MaxBulkBytes = 1 << 20; return true })
			p.node.cut(tt.isCut)
			w := dial(t, "tcp", p.addr)
			if got := w.exchange(t, pipelineOf(tt.command), 1); !strings.HasPrefix(got, tt.refusal) {
				t.Fatalf("the command got %q", got)
			}
			p.node.cut(false)
			for _, want := range []string{tt.exec, executed} {
				if got := w.do(t, "MULTI", "SET k 1", "EXEC"); got != "+OK\r\n+QUEUED\r\n"+want {
					t.Errorf("the transaction got %q, want %q", got, want)
				}
			}
		})
	}
}
