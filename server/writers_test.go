package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica/machine"
	"redoubt/server/config"
)

// gatedNode holds each batch with writes before the replica sees it.
type gatedNode struct {
	Node
	arrived, opened chan struct{}
}

func (n *gatedNode) Execute(b *machine.Batch) error {
	if slices.ContainsFunc(b.Commands, func(c fsm.Command) bool { return c.Class() == fsm.Write }) {
		select {
		case n.arrived <- struct{}{}:
		case <-n.opened:
		}
		<-n.opened
	}
	return n.Node.Execute(b)
}

// startGated runs a server whose writes wait until open is called. The key k exists.
func startGated(t *testing.T) (s *Server, addr string, arrived <-chan struct{}, open func()) {
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "SET k 1", "+OK\r\n")
	n := &gatedNode{Node: in.node, arrived: make(chan struct{}, 1), opened: make(chan struct{})}
	s = New(Config{
		Node: n, Settings: NewSettings(config.Default()), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler),
	})
	s.UsersChanged(fsm.NewUsers())
	clients := listen(t)
	go s.Serve(clients)
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	ctx, open := context.WithCancel(t.Context())
	context.AfterFunc(ctx, func() { close(n.opened) })
	return s, clients.Addr().String(), n.arrived, open
}

func pendingIn(t *testing.T, status string) int {
	t.Helper()
	var page StatusPage
	if err := json.Unmarshal([]byte(status[strings.Index(status, "{"):]), &page); err != nil {
		t.Fatal(err)
	}
	return page.Pending
}

func (w *wire) wantPending(t *testing.T, when string, want int) {
	t.Helper()
	if got := pendingIn(t, w.do(t, "REDOUBT STATUS")); got != want {
		t.Fatalf("%s, %d writes are pending, want %d", when, got, want)
	}
}

// A cut-over believes that no write can follow when the status shows none during a pause.
func TestWriteIsPendingFromTheCheckOfThePause(t *testing.T) {
	target := strings.Replace(start(t, nil).addr, ":", " ", 1)
	for name, lines := range map[string][]string{
		"command":          {"SET k 2"},
		"before a barrier": {"SET k 2", "CLIENT INFO"},
		"transaction":      {"WATCH k", "MULTI", "SET k 2", "EXEC"},
		"script":           {"EVAL 'return 1' 0"},
		"MIGRATE":          {"MIGRATE " + target + " k 0 60000 REPLACE"},
		"queued MIGRATE":   {"MULTI", "MIGRATE " + target + " k 0 60000 REPLACE", "EXEC"},
	} {
		t.Run(name, func(t *testing.T) {
			_, addr, arrived, open := startGated(t)
			operator, writer := dial(t, "tcp", addr), dial(t, "tcp", addr)
			writer.send(t, strings.Join(lines, "\r\n")+"\r\n")
			<-arrived
			operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
			operator.wantPending(t, "before the replica has the write", 1)
			open()
			for range lines {
				if reply := writer.reply(t); reply[0] == '-' {
					t.Fatal(reply)
				}
			}
			writer.want(t, "PING", "+PONG\r\n")
			operator.wantPending(t, "after the reply", 0)
		})
	}
}

func TestWriteOfAnotherProtocolIsPendingFromTheCheckOfThePause(t *testing.T) {
	s, addr, arrived, open := startGated(t)
	operator, done := dial(t, "tcp", addr), make(chan error, 1)
	del := func(ctx context.Context) error {
		b := machine.NewBatch()
		b.Commands = []fsm.Command{commandOf(0, "DEL", []byte("k"))}
		return s.Execute(ctx, b)
	}
	go func() { done <- del(t.Context()) }()
	<-arrived
	operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	operator.wantPending(t, "before the replica has the write", 1)
	open()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	operator.wantPending(t, "after the reply", 0)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if del(ended) == nil {
		t.Fatal("the pause has not stopped a write")
	}
	operator.wantPending(t, "after a write that the pause has stopped", 0)
}

// Otherwise a cut-over would never find a moment without writes.
func TestClientsThatWaitAreNotPending(t *testing.T) {
	in := start(t, nil)
	operator := dial(t, "tcp", in.addr)
	if got := pendingIn(t, operator.do(t, "SET k 1", "REDOUBT STATUS")); got != 0 {
		t.Errorf("%d writes are pending after the earlier write of the pipeline", got)
	}
	waiting := 0
	waits := func(lines string) {
		dial(t, "tcp", in.addr).send(t, lines)
		waiting++
		await.Until(t, "a wait without a pending write after "+lines, func() bool {
			return int(in.stats.Blocked.Load()) == waiting && in.StatusPage().Pending == 0
		})
	}
	waits("BLPOP q 0\r\n")
	waits("SET k 2\r\nWAIT 1 0\r\n")
	waits("SET k 3\r\nCLIENT PAUSE 1000000 WRITE\r\nSET k 4\r\n")
	waits("MIGRATE 127.0.0.1 1 k 0 1000\r\n")
	operator.want(t, "GET k", "$1\r\n3\r\n")
}
