package server

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/config"
)

// awaitBlocked waits until n clients of an instance are blocked.
func awaitBlocked(t *testing.T, in *instance, n int) {
	t.Helper()
	awaitField(t, dial(t, "tcp", in.addr), "INFO clients", fmt.Sprintf("\r\nblocked_clients:%d\r\n", n))
}

// Clients get elements in the order in which they began to wait, also across nodes.
func TestBlockedClientsAreServedInOrder(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	var clients []*wire
	for i := range 9 {
		in := nodes[i%3]
		c := dial(t, "tcp", in.addr)
		c.send(t, "BLPOP other queue 0\r\n")
		awaitBlocked(t, in, i/3+1)
		clients = append(clients, c)
	}
	pusher := dial(t, "tcp", nodes[1].addr)
	pusher.want(t, "RPUSH queue 0 1 2 3 4 5 6 7 8 9", ":10\r\n")
	for i, c := range clients {
		if got, want := c.reply(t), fmt.Sprintf("*2\r\n$5\r\nqueue\r\n$1\r\n%d\r\n", i); got != want {
			t.Errorf("client %d got %q, want %q", i, got, want)
		}
	}
	pusher.want(t, "LRANGE queue 0 -1", "*1\r\n$1\r\n9\r\n")
}

// Commands after a blocking command run when it is answered. They may arrive with it or later.
func TestPipelineWithABlockingCommand(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	a.send(t, "SET k 1\r\nBLPOP queue 0\r\nINCR k\r\n")
	if got := a.reply(t); got != "+OK\r\n" { // this reply does not wait for BLPOP
		t.Fatal(got)
	}
	awaitBlocked(t, in, 1)
	a.send(t, "INCR k\r\n")
	b.want(t, "GET k", "$1\r\n1\r\n")
	b.want(t, "LPUSH queue x", ":1\r\n")
	if got := a.reply(t) + a.reply(t) + a.reply(t); got != "*2\r\n$5\r\nqueue\r\n$1\r\nx\r\n:2\r\n:3\r\n" {
		t.Errorf("%q", got)
	}
	awaitBlocked(t, in, 0)
}

// A wait can end without an element: after its timeout, or by CLIENT UNBLOCK.
func TestBlockedWithoutResult(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	a.want(t, "BLPOP queue 0.01", "*-1\r\n")
	a.want(t, "BLMOVE queue other LEFT LEFT 0.01", "*-1\r\n")
	a.want(t, "BZPOPMIN zset 0.01", "*-1\r\n")
	id := a.do(t, "CLIENT ID")[1:]
	for reason, want := range map[string]string{"": "*-1\r\n", " TIMEOUT": "*-1\r\n", " ERROR": "-" + resp.ErrUnblocked + "\r\n"} {
		a.send(t, "BLPOP queue 0\r\n")
		awaitBlocked(t, in, 1)
		b.want(t, "CLIENT UNBLOCK "+id[:len(id)-2]+reason, ":1\r\n")
		if got := a.reply(t); got != want {
			t.Errorf("CLIENT UNBLOCK%s: %q, want %q", reason, got, want)
		}
	}
	b.want(t, "RPUSH queue x", ":1\r\n")
	b.want(t, "LLEN queue", ":1\r\n") // no client waits any more
}

// CLIENT UNBLOCK replies 1 only if it has ended the wait. The rounds give it many chances to arrive while
// the wait is about to end for another reason.
func TestUnblockCountsOnlyWhatItEnds(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	unblock := "CLIENT UNBLOCK " + a.id(t)
	for _, tt := range []struct {
		name            string
		commands        []string
		replies, result string
	}{
		{"repeated", slices.Repeat([]string{unblock}, 30), ":1\r\n" + strings.Repeat(":0\r\n", 29), "*-1\r\n"},
		{"after a push", []string{"RPUSH q x", unblock}, ":1\r\n:0\r\n", "*2\r\n$1\r\nq\r\n$1\r\nx\r\n"},
		{"in a transaction", []string{"MULTI", unblock, "EXEC"}, "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n", "*-1\r\n"},
	} {
		for range 20 {
			a.send(t, "BLPOP q 0\r\n")
			awaitField(t, b, "INFO clients", "\nblocked_clients:1\r")
			if replies, result := b.do(t, tt.commands...), a.reply(t); replies != tt.replies || result != tt.result {
				t.Errorf("%s: the replies are %q and the client gets %q, want %q and %q", tt.name, replies, result, tt.replies, tt.result)
				break
			}
		}
	}
}

// If a blocked client disconnects, the next client gets the element.
func TestBlockedClientDisconnects(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b, pusher := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	a.send(t, "BLPOP queue 0\r\n")
	awaitBlocked(t, in, 1)
	b.send(t, "BLPOP queue 0\r\n")
	awaitBlocked(t, in, 2)
	a.Close()
	pusher.want(t, "RPUSH queue x", ":1\r\n")
	if got := b.reply(t); got != "*2\r\n$5\r\nqueue\r\n$1\r\nx\r\n" {
		t.Errorf("%q", got)
	}
}

// A client that loses its permission while it waits gets an error. It does not take an element with
// it, neither one that was popped for it nor a later one.
func TestBlockedClientLosesItsPermission(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string][]string{
		"served":    {"RPUSH queue x", "ACL SETUSER ann -blpop"},
		"unblocked": {"ACL SETUSER ann -blpop", "CLIENT UNBLOCK ID"},
	} {
		t.Run(name, func(t *testing.T) {
			in := start(t, nil)
			ann, admin := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
			admin.want(t, "ACL SETUSER ann on nopass ~* +@all", "+OK\r\n")
			ann.want(t, "AUTH ann x", "+OK\r\n")
			id := strings.Trim(ann.do(t, "CLIENT ID"), ":\r\n")
			ann.send(t, "BLPOP queue 0\r\n")
			awaitBlocked(t, in, 1)
			admin.send(t, strings.ReplaceAll(strings.Join(commands, "\r\n"), "ID", id)+"\r\n")
			for range commands {
				admin.reply(t)
			}
			got := ann.reply(t)
			if !strings.HasPrefix(got, "-NOPERM") {
				t.Fatalf("the client got %q", got)
			}
			admin.want(t, "ACL SETUSER ann +blpop", "+OK\r\n")
			if name != "served" {
				admin.want(t, "RPUSH queue x", ":1\r\n")
			}
			awaitField(t, admin, "LLEN queue", ":1\r\n")
		})
	}
}

// If the node of a blocked client has stopped, the next client gets the element.
func TestNodeOfABlockedClientStops(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startNodes(t, 3, nil, func(c *replica.Config) { c.CommandTimeout = 3 * time.Second })
	leader := leaderOf(t, nodes)
	lost, other := nodes[(leader+1)%3], nodes[(leader+2)%3]
	a, b := dial(t, "tcp", lost.addr), dial(t, "tcp", other.addr)
	a.send(t, "BLPOP queue 0\r\n")
	awaitBlocked(t, lost, 1)
	lost.nodeClosed = true
	if lost.replica.Close() != nil {
		t.Fatal("close")
	}
	b.want(t, "RPUSH queue x", ":1\r\n")
	b.want(t, "BLPOP queue 0", "*2\r\n$5\r\nqueue\r\n$1\r\nx\r\n")
}

// Shutdown does not wait for blocked clients.
func TestShutdownWithBlockedClients(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a := dial(t, "tcp", in.addr)
	a.send(t, "BLPOP queue 0\r\n")
	awaitBlocked(t, in, 1)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := in.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	if got := a.closed(t); got != "" {
		t.Errorf("the client got %q", got)
	}
}

// XREAD waits on one node, and gets entries that are written through any node.
func TestXReadWaits(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	a, b := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	b.want(t, "XADD s 1-1 k old", "$3\r\n1-1\r\n")
	a.want(t, "XREAD BLOCK 10 STREAMS s none $ $", "*-1\r\n")
	const entry = "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n2-1\r\n*2\r\n$1\r\nk\r\n$3\r\nnew\r\n"
	a.send(t, "XREAD BLOCK 0 STREAMS none s $ $\r\n")
	awaitBlocked(t, nodes[0], 1)
	b.want(t, "SET other x", "+OK\r\n")
	b.want(t, "XDEL s 1-1", ":1\r\n") // adds no entry
	b.want(t, "LPUSH none x", ":1\r\n")
	b.want(t, "XADD s 2-1 k new", "$3\r\n2-1\r\n")
	if got := a.reply(t); got != entry {
		t.Errorf("%q, want %q", got, entry)
	}
	awaitBlocked(t, nodes[0], 0)
	a.send(t, "XREAD BLOCK 0 STREAMS s $\r\n")
	awaitBlocked(t, nodes[0], 1)
	id := a.LocalAddr().String()
	b.want(t, "PING", "+PONG\r\n")
	dial(t, "tcp", nodes[0].addr).want(t, "CLIENT KILL "+id, "+OK\r\n")
	awaitBlocked(t, nodes[0], 0)
}

func TestAReaderThatRepeatsAStreamIsListedOnce(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	reader, writer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	reader.send(t, "XREAD BLOCK 0 STREAMS s s s 9-0 1-0 8-0\r\n")
	awaitBlocked(t, in, 1)
	listed := func() (readers int) {
		in.awaited.mu.Lock()
		defer in.awaited.mu.Unlock()
		for _, key := range in.awaited.readers.All() {
			readers += key.conns.Len()
		}
		return readers
	}
	await.Until(t, "one entry for the reader", func() bool { return listed() == 1 })
	writer.do(t, "FLUSHALL", "XADD s 2-0 k v")
	if reply := reader.reply(t); !strings.Contains(reply, "2-0") {
		t.Errorf("the reader gets %q", reply)
	}
	await.Until(t, "the end of the wait", func() bool { return listed() == 0 })
}

// If each change visited each reader, the script would take many minutes, and its reply would miss the deadline.
func TestManyChangesForManyReaders(t *testing.T) {
	t.Parallel()
	const names = 15_000
	keys, ids := slices.Repeat([]string{"s"}, names), slices.Repeat([]string{"1-100000"}, names)
	for _, change := range []string{"redis.call('xadd','s','1-'..i,1,1)", "redis.call('swapdb',1,2)"} {
		in := start(t, nil)
		reader, writer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
		reader.send(t, encoded("XREAD", slices.Concat([]string{"COUNT", "1", "BLOCK", "0", "STREAMS"}, keys, ids)...))
		awaitBlocked(t, in, 1)
		writer.send(t, encoded("EVAL", "for i=1,1e5 do "+change+" end", "0"))
		if reply := writer.reply(t); reply != "$-1\r\n" {
			t.Fatalf("%s: %q", change, reply)
		}
		writer.send(t, encoded("EVAL", "redis.call('xadd','s','2-1',1,1) redis.call('xadd','other','1-1',1,1)", "0"))
		if reply := reader.reply(t); !strings.Contains(reply, "2-1") {
			t.Errorf("%s: the reader gets %.100q", change, reply)
		}
	}
}

// Nobody writes while the client waits. The leader must begin an entry when the pending entry is due.
func TestXReadGroupWaitsForAnIdleEntry(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	follower := nodes[(leaderOf(t, nodes)+1)%len(nodes)]
	a, b := dial(t, "tcp", follower.addr), dial(t, "tcp", nodes[0].addr)
	b.do(t, "XADD s 1-1 k v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g dead STREAMS s >")
	a.send(t, "XREADGROUP GROUP g a BLOCK 0 CLAIM 3600000 STREAMS s >\r\n")
	awaitBlocked(t, follower, 1)
	b.do(t, "XCLAIM s g dead 0 1-1 IDLE 3599900 JUSTID")
	if got := a.reply(t); !strings.Contains(got, "*4\r\n$3\r\n1-1\r\n") {
		t.Errorf("the client gets %q", got)
	}
}

// A client that continues after the newest id of the reply misses no entry.
func TestWaitingForTheNewestEntryMissesNone(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, reader := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	reader.send(t, "XREAD BLOCK 0 STREAMS s +\r\n")
	awaitField(t, w, "INFO clients", "blocked_clients:1")
	w.do(t, "MULTI", "XADD s 1-1 a b", "XADD s 2-1 a b", "EXEC")
	if got := reader.reply(t); !strings.Contains(got, "1-1") || !strings.Contains(got, "2-1") {
		t.Errorf("got %q, want both entries", got)
	}
}

// commandEntries returns how many committed entries after an index have a command of a client, and how
// many remove waiters.
func commandEntries(t *testing.T, in *instance, after uint64) (commands, removals int) {
	t.Helper()
	entries, err := in.replica.Committed(after, in.replica.Status().StateHashIndex)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		switch {
		case !fsm.HasCommands(e.Data):
		case fsm.EntryFrees(e.Data, fsm.DefaultDatabases) == command.Rest: // these tests flush nothing meanwhile
			removals++
		default:
			commands++
		}
	}
	return commands, removals
}

// A client has its reply with the commit of the push, if nothing goes back when the client is gone.
func TestCommitsFromPushToReply(t *testing.T) {
	t.Parallel()
	const streamReply = "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nk\r\n$1\r\nx\r\n"
	const group = "XGROUP CREATE s g $ MKSTREAM"
	nodes := startNodes(t, 3, nil, patient)
	leader := leaderOf(t, nodes)
	for role, in := range map[string]*instance{"leader": nodes[leader], "follower": nodes[(leader+1)%3]} {
		worker, pusher := dial(t, "tcp", in.addr), dial(t, "tcp", nodes[(leader+2)%3].addr)
		for _, tt := range []struct {
			before, wait, push, reply string
			commits, removals         int
		}{
			{"", "BLMOVE q d LEFT LEFT 0", "RPUSH q x", "$1\r\nx\r\n", 1, 1},
			{"", "BRPOPLPUSH q d 0", "RPUSH q x", "$1\r\nx\r\n", 1, 1},
			{group, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s 1-1 k x", streamReply, 1, 1},
			{group, "XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >", "XADD s 1-1 k x", streamReply, 1, 1},
			{"", "XREAD BLOCK 0 STREAMS s $", "XADD s 1-1 k x", streamReply, 1, 0},
			{"", "BLPOP q 0", "RPUSH q x", "*2\r\n$1\r\nq\r\n$1\r\nx\r\n", 2, 0},
			{"", "BRPOP q 0", "RPUSH q x", "*2\r\n$1\r\nq\r\n$1\r\nx\r\n", 2, 0},
			{"", "BLMPOP 0 1 q LEFT", "RPUSH q x", "*2\r\n$1\r\nq\r\n*1\r\n$1\r\nx\r\n", 2, 0},
			{"", "BZPOPMIN z 0", "ZADD z 1 x", "*3\r\n$1\r\nz\r\n$1\r\nx\r\n$1\r\n1\r\n", 2, 0},
			{"", "BZPOPMAX z 0", "ZADD z 1 x", "*3\r\n$1\r\nz\r\n$1\r\nx\r\n$1\r\n1\r\n", 2, 0},
			{"", "BZMPOP 0 1 z MIN", "ZADD z 1 x", "*2\r\n$1\r\nz\r\n*1\r\n*2\r\n$1\r\nx\r\n$1\r\n1\r\n", 2, 0},
			{"SET l other", "REDOUBT LOCK l me 60000 BLOCK 0", "DEL l", "$19\r\n", 2, 0},
			{"SET d text", "BLMOVE q d LEFT LEFT 0", "RPUSH q x", "-WRONGTYPE", 2, 1},
		} {
			worker.want(t, "FLUSHALL", "+OK\r\n")
			if tt.before != "" {
				worker.want(t, tt.before, "+OK\r\n")
			}
			worker.send(t, tt.wait+"\r\n")
			awaitBlocked(t, in, 1)
			began := in.replica.Status().StateHashIndex
			pusher.do(t, tt.push)
			if got := worker.reply(t); !strings.HasPrefix(got, tt.reply) {
				t.Fatalf("%s at the %s: %q, want %q", tt.wait, role, got, tt.reply)
			}
			if commits, _ := commandEntries(t, in, began); commits != tt.commits {
				t.Errorf("%s at the %s: %d commits from the push to the reply, want %d", tt.wait, role, commits, tt.commits)
			}
			await.Until(t, "the waiter is removed", func() bool {
				_, removals := commandEntries(t, in, began)
				return removals >= tt.removals
			})
		}
	}
}

// watchedNode records how the batches of a server are executed.
type watchedNode struct {
	Node
	inDoubt atomic.Bool
	since   atomic.Uint64 // of the newest waiter

	mu   sync.Mutex
	ways []string
	wake func(*batch.Served) // of the newest batch
}

func (n *watchedNode) Recent() *replica.Status {
	s := *n.Node.Recent()
	s.InDoubt = n.inDoubt.Load()
	return &s
}

func (n *watchedNode) Execute(b *batch.Batch) error {
	err := n.Node.Execute(b)
	if b.Wait != nil {
		n.since.Store(b.Wait.Since)
	}
	way := "confirmed read"
	if b.Index > 0 {
		way = "entry"
	} else if b.Reads == batch.ReadsLocal {
		way = "local read"
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ways, n.wake = append(n.ways, way), b.Wake
	return err
}

// executed waits for a number of batches, and returns the ways of all.
func (n *watchedNode) executed(t *testing.T, batches int) (ways []string) {
	t.Helper()
	await.Until(t, "the batches are executed", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		ways = slices.Clone(n.ways)
		return len(ways) >= batches
	})
	return ways
}

// startWatched runs a node with two servers. The worker is a client of the second one, which gets no
// changes of keys.
func startWatched(t *testing.T) (n *watchedNode, s *Server, worker, pusher *wire) {
	in := start(t, nil)
	n = &watchedNode{Node: in.node}
	s = New(Config{
		Node: n, Settings: NewSettings(config.Default()), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler),
	})
	s.UsersChanged(fsm.NewUsers())
	clients := listen(t)
	go s.Serve(clients)
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	return n, s, dial(t, "tcp", clients.Addr().String()), dial(t, "tcp", in.addr)
}

// A node that doubts its state gives no reply from it. It sends the command again, and that waits until
// the doubt has ended. A read that ends without an entry asks the others, too.
func TestWaysOfBlockedCommands(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		wait, push string
		inDoubt    bool
		want       []string
	}{
		{"BLMOVE q d LEFT LEFT 0", "RPUSH q x", false, []string{"entry"}},
		{"BLMOVE q d LEFT LEFT 0", "RPUSH q x", true, []string{"entry", "entry"}},
		{"XREAD BLOCK 0 STREAMS s $", "XADD s * k x", false, []string{"confirmed read", "local read", "local read"}},
		{"XREAD BLOCK 0 STREAMS s $", "XADD s * k x", true, []string{"confirmed read", "confirmed read", "confirmed read"}},
		{"XREAD BLOCK 1 STREAMS s $", "", false, []string{"confirmed read", "local read", "confirmed read"}},
	} {
		n, s, worker, pusher := startWatched(t)
		n.inDoubt.Store(tt.inDoubt)
		worker.send(t, tt.wait+"\r\n")
		if tt.push != "" {
			n.executed(t, max(1, len(tt.want)-1))
			pusher.do(t, tt.push)
			s.awaited.wakeAll()
		}
		reply := worker.reply(t)
		if got := n.executed(t, 0); !slices.Equal(got, tt.want) || strings.HasSuffix(reply, "\r\nx\r\n") != (tt.push != "") {
			t.Errorf("%s, in doubt %v: %q after %q, want %q", tt.wait, tt.inDoubt, reply, got, tt.want)
		}
	}
}

// The node has seen that its waiter was removed, and that nothing had served it. So the outcome is known.
func TestAClientThatLosesItsPlaceWaitsAgain(t *testing.T) {
	t.Parallel()
	for wait, push := range map[string]string{
		"BLMOVE q d LEFT LEFT 0":                   "RPUSH q x",
		"XREADGROUP GROUP g c BLOCK 0 STREAMS s >": "XADD s * k x",
	} {
		n, _, worker, pusher := startWatched(t)
		pusher.want(t, "XGROUP CREATE s g $ MKSTREAM", "+OK\r\n")
		worker.send(t, wait+"\r\n")
		n.executed(t, 1)
		n.GiveUp(n.since.Load())
		n.executed(t, 2)
		pusher.do(t, push)
		if got := worker.reply(t); !strings.HasSuffix(got, "\r\nx\r\n") {
			t.Errorf("%s: the client got %q", wait, got)
		}
	}
}

// A command can end with an error while its waiter is still in the state. The reply of that waiter
// is not the reply to the client's next command.
func TestReplyToAnEarlierBlockingCommand(t *testing.T) {
	t.Parallel()
	n, _, worker, pusher := startWatched(t)
	worker.send(t, "BLMOVE q d LEFT LEFT 0\r\n")
	n.executed(t, 1)
	n.wake(&batch.Served{Since: 1 << 40, Reply: []byte("$3\r\nold\r\n")})
	n.executed(t, 2)
	pusher.want(t, "RPUSH q x", ":1\r\n")
	if got := worker.reply(t); got != "$1\r\nx\r\n" {
		t.Errorf("the client got %q", got)
	}
}

// The statistics count a command that was answered without a second entry.
func TestServedCommandIsCounted(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	worker, pusher := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	worker.send(t, "BLMOVE q d LEFT LEFT 0\r\n")
	awaitBlocked(t, in, 1)
	pusher.want(t, "RPUSH q x", ":1\r\n")
	worker.reply(t)
	awaitField(t, pusher, "INFO commandstats", "cmdstat_blmove:calls=1,")
}
