package server

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/server/config"
)

// commandEntries returns how many committed entries after an index have a command of a client, and how
// many remove waiters.
func commandEntries(t *testing.T, in *instance, after uint64) (commands, removals int) {
	t.Helper()
	entries, err := in.replica.Committed(after, in.replica.Status().StateHashIndex)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		switch _, list, _ := fsm.DecodeEntry(e.Data, fsm.DefaultDatabases); {
		case len(list) == 0:
		case list[0].Gone != nil:
			removals++
		default:
			commands++
		}
	}
	return commands, removals
}

// A client has its reply with the commit of the push, if nothing goes back when the client is gone.
func TestCommitsFromPushToReply(t *testing.T) {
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

	mu   sync.Mutex
	ways []string
	wake func(*machine.Served) // of the newest batch
}

func (n *watchedNode) Recent() *replica.Status {
	s := *n.Node.Recent()
	s.InDoubt = n.inDoubt.Load()
	return &s
}

func (n *watchedNode) Execute(b *machine.Batch) error {
	err := n.Node.Execute(b)
	way := "confirmed read"
	if b.Index > 0 {
		way = "entry"
	} else if b.Reads == machine.ReadsLocal {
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

// A command can end with an error while its waiter is still in the state. The reply of that waiter
// is not the reply to the client's next command.
func TestReplyToAnEarlierBlockingCommand(t *testing.T) {
	n, _, worker, pusher := startWatched(t)
	worker.send(t, "BLMOVE q d LEFT LEFT 0\r\n")
	n.executed(t, 1)
	n.wake(&machine.Served{Since: 1 << 40, Reply: []byte("$3\r\nold\r\n")})
	n.executed(t, 2)
	pusher.want(t, "RPUSH q x", ":1\r\n")
	if got := worker.reply(t); got != "$1\r\nx\r\n" {
		t.Errorf("the client got %q", got)
	}
}

// The statistics count a command that was answered without a second entry.
func TestServedCommandIsCounted(t *testing.T) {
	in := start(t, nil)
	worker, pusher := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	worker.send(t, "BLMOVE q d LEFT LEFT 0\r\n")
	awaitBlocked(t, in, 1)
	pusher.want(t, "RPUSH q x", ":1\r\n")
	worker.reply(t)
	awaitField(t, pusher, "INFO commandstats", "cmdstat_blmove:calls=1,")
}
