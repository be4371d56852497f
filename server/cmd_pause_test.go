package server

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/replica/batch"
	"redoubt/server/config"
	"redoubt/server/stats"
	"redoubt/server/status"
)

// If a client disconnects during a pause, it no longer counts for maxclients, and its delayed commands
// are not executed.
func TestDisconnectDuringPause(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxClients = 4 })
	operator := dial(t, "tcp", in.addr)
	operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	for range 3 {
		w := dial(t, "tcp", in.addr)
		w.want(t, "PING", "+PONG\r\n")
		w.send(t, "INCR k\r\n")
		w.Close()
	}
	awaitStats(t, in, "the other clients are disconnected", func(st stats.Clients) bool { return st.Connected == 1 })
	operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	operator.want(t, "GET k", "$-1\r\n")
}

// A node cannot tell such a client from one that has left. So its command is not executed, and it learns that.
func TestHalfCloseDuringPause(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	operator, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	w.send(t, "GET k\r\nINCR k\r\nINCR k\r\n")
	_ = w.Conn.(*net.TCPConn).CloseWrite()
	if got := w.rest(t); !strings.HasPrefix(got, "$-1\r\n-TRYAGAIN ") || strings.Count(got, "\n") != 2 {
		t.Errorf("the client got %q", got)
	}
	operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	operator.want(t, "GET k", "$-1\r\n")
}

// AUTH works during a pause, because a client may need it before CLIENT UNPAUSE.
func TestPauseDoesNotDelayAuth(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	for _, login := range []string{"AUTH secret", "HELLO 2 AUTH default secret"} {
		paused := dial(t, "tcp", in.addr)
		paused.want(t, "AUTH secret", "+OK\r\n")
		paused.want(t, "CLIENT PAUSE 1000000 ALL", "+OK\r\n")
		paused.send(t, "PING\r\n")
		operator := dial(t, "tcp", in.addr)
		operator.do(t, login)
		operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
		if got := paused.reply(t); got != "+PONG\r\n" {
			t.Errorf("the reply to the delayed command is %q", got)
		}
	}
}

// A client can wait longer than its read deadlines. The connection stays open.
func TestWaitOutlastsDeadlines(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, c := range []struct {
		name  string
		edit  func(v *config.Settings)
		lines []string
		want  string
		took  time.Duration
	}{
		{"timeout", func(v *config.Settings) { v.TimeoutSeconds = 1 },
			[]string{"WAIT 1 1500"}, ":0\r\n", 1500 * time.Millisecond},
		{"time to authenticate", func(v *config.Settings) { v.RequirePass, v.AuthTimeout = "secret", time.Second },
			[]string{"AUTH secret", "WAITAOF 0 1 1500"}, "+OK\r\n*2\r\n:1\r\n:0\r\n", 1500 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := start(t, c.edit)
			w := dial(t, "tcp", in.addr)
			began := time.Now()
			if got := w.do(t, c.lines...); got != c.want {
				t.Errorf("replied %q, want %q", got, c.want)
			}
			if took := time.Since(began); took < c.took {
				t.Errorf("waited for %v instead of %v", took, c.took)
			}
			w.send(t, "WAIT 1 0\r\n")
			awaitStats(t, in, "the client waits", func(st stats.Clients) bool { return int(st.Blocked.Load()) == 1 })
			w.Close()
			awaitStats(t, in, "the client has disconnected", func(st stats.Clients) bool { return int(st.Blocked.Load()) == 0 })
		})
	}
}

// A paused client is shown as blocked. CLIENT UNBLOCK does not end the pause.
func TestPausedClientsAreBlocked(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	operator, paused := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	id := strings.Trim(paused.do(t, "CLIENT ID"), ":\r\n")
	operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	paused.send(t, "INCR k\r\n")
	awaitField(t, operator, "INFO clients", "blocked_clients:1\r\n")
	awaitField(t, operator, "CLIENT LIST ID "+id, " flags=b ", " cmd=incr ")
	operator.want(t, "CLIENT UNBLOCK "+id, ":0\r\n")
	operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	if got := paused.reply(t); got != ":1\r\n" {
		t.Errorf("the reply to the delayed command is %q", got)
	}
	awaitField(t, operator, "INFO clients", "blocked_clients:0\r\n")
	awaitField(t, operator, "CLIENT LIST ID "+id, " flags=N ")
}

// A pause of writes delays scripts, except those with the flag no-writes.
func TestPauseDelaysScriptsInTransactions(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	operator, paused := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	paused.want(t, "MULTI", "+OK\r\n")
	paused.want(t, "EVAL 'return 12' 0", "+QUEUED\r\n")
	operator.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	paused.send(t, "EXEC\r\n")
	awaitField(t, operator, "INFO clients", "blocked_clients:1\r\n")
	operator.want(t, `EVAL "#!lua flags=no-writes\nreturn 1" 0`, ":1\r\n")
	operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
	if got := paused.reply(t); got != "*1\r\n:12\r\n" {
		t.Errorf("the reply to the delayed command is %q", got)
	}
}

// Time alone can serve some blocked clients. This does not happen while their node is paused. The other
// node is not paused, and makes the time come.
func TestPauseStopsClientsThatWaitForATime(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	operator, other := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	for _, c := range []struct{ waits, soon, check, unchanged, reply string }{
		{"XREADGROUP GROUP g a BLOCK %d CLAIM 3600000 STREAMS s >", "XCLAIM s g dead 0 1-1 IDLE 3599999", "XPENDING s g IDLE 3600001 - + 1", "dead", "1-1"},
		{"REDOUBT LOCK l a 3600000 BLOCK %d", "PEXPIRE l 1", "EXISTS l", ":0", "$19"},
	} {
		for _, mode := range []string{"WRITE", "ALL"} {
			other.do(t, "FLUSHALL", "XADD s 1-1 k v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g dead STREAMS s >", "REDOUBT LOCK l dead 3600000")
			patient, unblocked := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[0].addr)
			id := strings.Trim(unblocked.do(t, "CLIENT ID"), ":\r\n")
			patient.send(t, fmt.Sprintf(c.waits+"\r\n", 0))
			unblocked.send(t, fmt.Sprintf(c.waits+"\r\n", 3600000))
			awaitBlocked(t, nodes[0], 2)
			operator.want(t, "CLIENT PAUSE 1000000 "+mode, "+OK\r\n")
			await.Until(t, "no write is in progress", func() bool { return nodes[0].StatusPage().Pending == 0 })
			other.do(t, c.soon)
			awaitField(t, other, c.check, c.unchanged)
			if got := other.do(t, "SET x 1", c.check); !strings.Contains(got, c.unchanged) {
				t.Errorf("%s is served in a pause: %q", c.waits, got)
			}
			other.want(t, "CLIENT UNBLOCK "+id, ":1\r\n")
			if got := unblocked.reply(t); got != "*-1\r\n" {
				t.Errorf("%s: after CLIENT UNBLOCK the reply is %q", c.waits, got)
			}
			operator.want(t, "CLIENT UNPAUSE", "+OK\r\n")
			if got := patient.reply(t); !strings.Contains(got, c.reply) {
				t.Errorf("%s: after the pause the reply is %q", c.waits, got)
			}
		}
	}
}

// A client that waits for a time notices its timeout in a pause, and the end of the pause.
func TestWaitingForATimeEndsDuringAndAfterAPause(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.do(t, "REDOUBT LOCK l dead 3600000")
	hasty, patient := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	patient.send(t, "REDOUBT LOCK l a 3600000 BLOCK 0\r\n")
	awaitBlocked(t, in, 1)
	w.do(t, "MULTI", "CLIENT PAUSE 200 WRITE", "PEXPIRE l 100", "EXEC")
	if got := patient.reply(t); !strings.HasPrefix(got, "$19") {
		t.Errorf("after the pause the reply is %q", got)
	}
	hasty.send(t, "REDOUBT LOCK l b 3600000 BLOCK 1000\r\n")
	reply := make(chan string, 1)
	go func() { reply <- hasty.reply(t) }()
	awaitStats(t, in, "the client has begun to wait", func(st stats.Clients) bool { return st.Blocked.Load() == 1 || len(reply) > 0 })
	w.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	if got := <-reply; got != "*-1\r\n" {
		t.Errorf("after the timeout the reply is %q", got)
	}
}

// gatedNode holds each batch with writes before the replica sees it.
type gatedNode struct {
	Node
	arrived, opened chan struct{}
}

func (n *gatedNode) Execute(b *batch.Batch) error {
	if slices.ContainsFunc(b.Commands, func(c fsm.Command) bool { return c.Class() == command.Write }) {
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

func pendingIn(t *testing.T, reply string) int {
	t.Helper()
	var page status.Page
	if err := json.Unmarshal([]byte(reply[strings.Index(reply, "{"):]), &page); err != nil {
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
	t.Parallel()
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
	t.Parallel()
	s, addr, arrived, open := startGated(t)
	operator, done := dial(t, "tcp", addr), make(chan error, 1)
	del := func(ctx context.Context) error {
		b := batch.New()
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
	t.Parallel()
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
