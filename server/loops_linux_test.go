package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/internal/connlimit"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// slowNode calls wait before everything that may take long.
type slowNode struct {
	Node
	wait func(call string)
}

func (n slowNode) Execute(b *batch.Batch) error {
	if b.Waiter == nil {
		n.wait("Execute")
	}
	return n.Node.Execute(b)
}

func (n slowNode) Confirm(reads batch.Consistency) error {
	n.wait("Confirm")
	return n.Node.Confirm(reads)
}

func (n slowNode) Status() replica.Status {
	n.wait("Status")
	return n.Node.Status()
}

func (n slowNode) Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error) {
	n.wait("Ask")
	return n.Node.Call(ctx, to, method, body)
}

// The watchdog is off here. So a command that waits without Detach stops the loop, and the PING of another
// client gets no reply.
func TestNoCommandWaitsInTheLoop(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startNodes(t, 3, nil, patient)
	var pinging sync.Mutex
	var other *wire
	var command atomic.Value
	var waits atomic.Int64
	s := New(Config{
		Settings: NewSettings(config.Default()), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler), Shutdown: func() {},
		Node: slowNode{nodes[leaderOf(t, nodes)].replica, func(call string) {
			pinging.Lock()
			defer pinging.Unlock()
			if other == nil {
				return
			}
			waits.Add(1)
			_ = other.SetDeadline(time.Now().Add(await.Patience))
			_, _ = other.Write([]byte("PING\r\n"))
			if _, err := other.readReply(nil); err != nil {
				t.Errorf("%s holds the loop in %s: %v", command.Load(), call, err)
				other = nil
			}
		}},
	})
	s.stallTime = time.Hour
	s.UsersChanged(fsm.NewUsers())
	l := listen(t)
	go func() { _ = s.Serve(l) }()
	defer s.Shutdown(context.Background())
	w := dial(t, "tcp", l.Addr().String())
	pinging.Lock()
	other = w
	pinging.Unlock()
	for _, line := range sessionCommands() {
		command.Store(line)
		for _, request := range []string{line, "MULTI\r\n" + line + "\r\nEXEC"} {
			w := dial(t, "tcp", l.Addr().String())
			w.send(t, request+"\r\nQUIT\r\n")
			w.rest(t)
			w.Close()
		}
	}
	pinging.Lock()
	other = nil
	pinging.Unlock()
	if waits.Load() < 100 {
		t.Errorf("only %d calls have waited", waits.Load())
	}
}

// sessionCommands returns each command that the connection answers itself, unless it would disturb the test.
func sessionCommands() (lines []string) {
	for _, cmd := range newCommands(stats.NewCounters(metrics.New(prometheus.NewRegistry()).Server)) {
		switch spec := cmd.spec; spec.Name {
		case "client|pause", "client|kill", "failover", "redoubt|transfer", "sentinel|failover", "cluster|failover", "wait", "waitaof":
		default:
			if words := strings.Count(spec.Name, "|") + 1; spec.Class == command.Session {
				lines = append(lines, strings.ReplaceAll(spec.Name, "|", " ")+strings.Repeat(" 1", max(spec.Arity, -spec.Arity)-words))
			}
		}
	}
	return append(lines, "AUTH nobody wrong", "HELLO 3 AUTH default x", "WAIT 5 1", "CLIENT TRACKING ON BCAST", "BLPOP q 0.001")
}

// The loop runs the applier, so a long script holds its goroutine.
func TestLoopContinuesWhileTheApplierIsHeld(t *testing.T) {
	t.Parallel()
	held, release := make(chan struct{}), make(chan struct{})
	var holds atomic.Bool
	in := startNodes(t, 1, nil, func(c *replica.Config) {
		c.Latency = func(event string, _ time.Duration) {
			if event == replica.EventCommit && holds.Swap(false) {
				close(held)
				<-release
			}
		}
	})[0]
	writer, reader, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	writer.want(t, "SET k old", "+OK\r\n")
	holds.Store(true)
	writer.send(t, "SET k new\r\n")
	<-held
	reader.send(t, "GET k\r\n")
	other.want(t, "PING", "+PONG\r\n")
	close(release)
	if set, get := writer.reply(t), reader.reply(t); set != "+OK\r\n" || get != "$3\r\nnew\r\n" {
		t.Errorf("got %q and %q", set, get)
	}
}

// Clients on several loops, and on none, count together. Each one sees its own increments in order.
func TestAnyNumberOfLoops(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, loops := range []int{0, 1, 4} {
		t.Run(fmt.Sprint(loops), func(t *testing.T) {
			const clients, increments = 12, 50
			nodes := startNodes(t, 3, func(v *config.Settings) { v.EventLoops = loops }, patient)
			var all sync.WaitGroup
			for i := range clients {
				w := dial(t, "tcp", nodes[i%2].addr)
				all.Go(func() {
					for n := 1; n <= increments; n++ {
						extra := []string{"PING", "CLIENT INFO", "INCRBY sum 0"}[rand.IntN(3)]
						w.send(t, fmt.Sprintf("INCR sum\r\nINCR own%d\r\n%s\r\nSTRLEN none\r\n", i, extra))
						if _, own, _, last := w.reply(t), w.reply(t), w.reply(t), w.reply(t); own != fmt.Sprintf(":%d\r\n", n) || last != ":0\r\n" {
							t.Errorf("client %d, pipeline %d: got %q and %q", i, n, own, last)
						}
					}
				})
			}
			all.Wait()
			w := dial(t, "tcp", nodes[2].addr)
			w.want(t, "GET sum", "$3\r\n600\r\n")
			awaitField(t, w, "INFO clients", fmt.Sprintf("event_loops:%d\r\n", loops))
		})
	}
}

// A full pool lets a new connection wait until the oldest one has had its time. The watchdog is off here.
func TestNoSlotIsAwaitedInTheLoop(t *testing.T) {
	for _, tt := range []struct {
		name  string
		pool  func(*slots) *connlimit.Pool
		slots int
		sent  string
	}{
		{"large login", func(s *slots) *connlimit.Pool { return &s.largeLogins }, maxLargeLogins, "*2\r\n$16000\r\n" + strings.Repeat("x", 9000)},
		{"operator", func(s *slots) *connlimit.Pool { return &s.operators }, operatorSlots, "AUTH secret\r\nCLIENT LIST\r\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := config.Default()
			v.RequirePass, v.MaxClients, v.EventLoops = "secret", 1, 1
			s := New(Config{
				Node: start(t, nil).node, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server,
				Log: slog.New(slog.DiscardHandler),
			})
			s.stallTime = time.Hour
			s.UsersChanged(fsm.NewUsers())
			displaced, release := make(chan struct{}), make(chan struct{})
			for range tt.slots {
				tt.pool(&s.slots).Enter(tt.slots, func() { close(displaced); <-release })
			}
			l := listen(t)
			go func() { _ = s.Serve(l) }()
			t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
			defer close(release)
			other := dial(t, "tcp", l.Addr().String())
			other.want(t, "AUTH secret", "+OK\r\n")
			dial(t, "tcp", l.Addr().String()).send(t, tt.sent)
			<-displaced
			other.want(t, "PING", "+PONG\r\n")
		})
	}
}

// Thousands of handlers may run at once. So one that takes much memory needs a permit.
func TestEachCostlyHandlerNeedsAPermit(t *testing.T) {
	slow.Test(t)
	for learners, maxBytes := range map[int]uint64{0: 4 * handlerBytes, 100: 2*handlerBytes + 200<<10} {
		t.Run(fmt.Sprint(learners, " learners"), func(t *testing.T) { checkCostlyHandlers(t, learners, maxBytes) })
	}
}

func checkCostlyHandlers(t *testing.T, learners int, maxBytes uint64) {
	const idleClients = 500
	in := start(t, nil)
	for range idleClients {
		dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	}
	for i := range learners {
		dial(t, "tcp", in.addr).want(t, fmt.Sprintf("REDOUBT MEMBER ADD m%d 127.0.1.%[1]d:1@2 LEARNER", i), "+OK\r\n")
	}
	allocated := func(line string) uint64 {
		var before, after runtime.MemStats
		w := dial(t, "tcp", in.addr)
		defer w.Close()
		w.want(t, "PING", "+PONG\r\n")
		runtime.ReadMemStats(&before)
		w.send(t, line+"\r\nQUIT\r\n")
		w.rest(t)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	for _, line := range append(sessionCommands(), "CLIENT KILL ADDR 1.2.3.4:5", "SENTINEL REPLICAS mymaster") {
		args := bytes.Fields([]byte(line))
		cmd := in.commands.of(registry.Commands.LookupArgs(args))
		if cmd == nil || slices.Contains([]string{"sync", "psync", "shutdown"}, cmd.name) { // see maxSyncs
			continue
		}
		hasPermit := cmd.workBytes(args, 1+learners) > handlerBytes
		bytes := allocated(line)
		for try := 0; try < 20 && !hasPermit && bytes > maxBytes; try++ { // a snapshot may allocate meanwhile
			bytes = min(bytes, allocated(line))
		}
		if !hasPermit && bytes > maxBytes {
			t.Errorf("%s takes %d KB", line, bytes>>10)
		}
	}
}
