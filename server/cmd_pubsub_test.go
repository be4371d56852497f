package server

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/resp/redistest"
	"redoubt/server/config"
	"redoubt/server/pubsub"
	"redoubt/server/stats"
)

func subscriber(t testing.TB, in *instance, channel string) *wire {
	t.Helper()
	w := dial(t, "tcp", in.addr)
	w.want(t, "SUBSCRIBE "+channel, fmt.Sprintf("*3\r\n$9\r\nsubscribe\r\n$%d\r\n%s\r\n:1\r\n", len(channel), channel))
	return w
}

// messageText reads a message and returns its text.
func messageText(t testing.TB, w *wire) string {
	t.Helper()
	lines := strings.Split(w.reply(t), "\r\n")
	if len(lines) != 8 || lines[2] != "message" {
		t.Fatalf("got %q, want a message", lines)
	}
	return lines[6]
}

// All subscribers get all messages in the same order. They and the publishers may use any node.
func TestMessagesHaveOneOrderOnAllNodes(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	const publishers, messages = 4, 50
	var subscribers []*wire
	for i := range 30 {
		subscribers = append(subscribers, subscriber(t, nodes[i%3], "c"))
	}
	var work sync.WaitGroup
	for p := range publishers {
		w := dial(t, "tcp", nodes[p%3].addr)
		work.Go(func() {
			for i := range messages / 2 {
				w.do(t, fmt.Sprintf("PUBLISH c %d.%d", p, 2*i), "MULTI", fmt.Sprintf("PUBLISH c %d.%d", p, 2*i+1), "EXEC")
			}
		})
	}
	var first []string
	for i, w := range subscribers {
		var got []string
		for range publishers * messages {
			got = append(got, messageText(t, w))
		}
		if i == 0 {
			first = got
		}
		if a, b := strings.Join(first, " "), strings.Join(got, " "); a != b {
			t.Fatalf("two subscribers got different messages:\n%s\n%s", a, b)
		}
	}
	work.Wait()
	next := make([]int, publishers)
	for _, text := range first {
		var p, i int
		if _, err := fmt.Sscanf(text, "%d.%d", &p, &i); err != nil || next[p] != i {
			t.Fatalf("got %s, want message %d of this publisher", text, next[p])
		}
		next[p]++
	}
}

// While another client publishes all the time, the first message comes after the confirmation of
// SUBSCRIBE, and the last one before that of UNSUBSCRIBE. No message in between is missing.
func TestSubscribeWhileOthersPublish(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	publisher, stop := dial(t, "tcp", in.addr), make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				publisher.do(t, fmt.Sprintf("PUBLISH c %d", i))
			}
		}
	})
	defer work.Wait()
	defer close(stop)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		w := dial(t, "tcp", in.addr)
		w.do(t, hello)
		for range 50 {
			if got := w.do(t, "SUBSCRIBE c"); !strings.Contains(got, "\r\nsubscribe\r\n") {
				t.Fatalf("%q came before the confirmation", got)
			}
			last := -1
			for i := 0; ; i++ {
				if i == 3 {
					w.send(t, "UNSUBSCRIBE c\r\n")
				}
				got := w.reply(t)
				if strings.Contains(got, "\r\nunsubscribe\r\n") {
					break
				}
				var n int
				fmt.Sscan(strings.Split(got, "\r\n")[6], &n)
				if last >= 0 && n != last+1 {
					t.Fatalf("message %d came after %d", n, last)
				}
				last = n
			}
			w.want(t, "PING", "+PONG\r\n")
		}
	}
}

// In RESP3, replies and messages share a connection. A message never comes in the middle of a reply.
func TestRepliesBetweenMessages(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	long := strings.Repeat("x", 300_000)
	w.send(t, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(long), long))
	w.reply(t)
	w.do(t, "HELLO 3", "SUBSCRIBE c")
	const rounds = 100
	var work sync.WaitGroup
	work.Go(func() {
		for range rounds {
			other.want(t, "PUBLISH c "+strings.Repeat("y", 5000), ":1\r\n")
		}
	})
	defer work.Wait()
	messages, replies := 0, 0
	for i := range rounds {
		w.send(t, "GET k\r\nPUBLISH c own\r\n")
		for replies < 2*(i+1) {
			switch got := w.reply(t); got[0] {
			case '>':
				messages++
			case ':':
				replies++
			case '$':
				if len(got) != len(long)+11 {
					t.Fatalf("a reply of %d bytes", len(got))
				}
				replies++
			}
		}
	}
	for ; messages < 2*rounds; messages++ {
		if got := w.reply(t); got[0] != '>' {
			t.Fatalf("got %.80q, want a message", got)
		}
	}
}

// If a subscriber does not read, it is closed when it reaches its limit. The others get all messages,
// and do not wait for it.
func TestSlowSubscriberIsClosed(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, limit := range []string{"pubsub 5mb 0 0", "pubsub 0 1mb 1"} {
		t.Run(limit, func(t *testing.T) {
			in := start(t, nil)
			publisher := dial(t, "tcp", in.addr)
			publisher.want(t, `CONFIG SET client-output-buffer-limit "`+limit+`"`, "+OK\r\n")
			slow, quick := subscriber(t, in, "c"), subscriber(t, in, "c")
			text, sent := strings.Repeat("x", 50_000), 0
			for ; publisher.do(t, "PUBLISH c "+text) != ":1\r\n"; sent++ {
				if got := messageText(t, quick); got != text {
					t.Fatalf("message %d has %d bytes", sent, len(got))
				}
			}
			if got := len(slow.closed(t)); got > sent*len(text) {
				t.Errorf("the slow subscriber got %d bytes and was closed after %d", got, sent*len(text))
			}
			messageText(t, quick)
			awaitField(t, publisher, "CLIENT LIST", "sub=1", "omem=0")
		})
	}
}

// Messages that wait for subscribers count for maxmemory-clients.
func TestClientMemoryOfMessages(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: 10 << 20} })
	slow, publisher := subscriber(t, in, "c"), dial(t, "tcp", in.addr)
	for publisher.do(t, "PUBLISH c "+strings.Repeat("x", 50_000)) != ":0\r\n" {
	}
	slow.closed(t)
	awaitStats(t, in, "the memory is free", func(st stats.Clients) bool { return st.ClientMemoryBytes < 1<<20 && st.EvictedClients == 1 })
}

// Subscribers come and go, and are killed, while others publish.
func TestKillSubscribersWhilePublishing(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	stop := make(chan struct{})
	var work sync.WaitGroup
	for i := range 3 {
		w := dial(t, "tcp", in.addr)
		work.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					w.do(t, "PUBLISH c x", "PUBLISH d y", fmt.Sprintf("SPUBLISH s%d z", i))
				}
			}
		})
	}
	admin := dial(t, "tcp", in.addr)
	for range 20 {
		for range 10 {
			w := dial(t, "tcp", in.addr)
			w.send(t, "SUBSCRIBE c d\r\nPSUBSCRIBE ?\r\nSSUBSCRIBE s0 s1\r\n")
			w.reply(t)
		}
		admin.do(t, "CLIENT KILL TYPE pubsub")
	}
	close(stop)
	work.Wait()
	admin.do(t, "CLIENT KILL TYPE pubsub")
	awaitField(t, admin, "INFO stats", "pubsub_channels:0\r\n", "pubsub_patterns:0\r\n", "pubsubshard_channels:0\r\n")
}

func TestSubscribersInClientList(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.TimeoutSeconds = 1 })
	idle := dial(t, "tcp", in.addr)
	w := subscriber(t, in, "c")
	w.do(t, "PSUBSCRIBE a*", "PSUBSCRIBE b*", "SSUBSCRIBE s")
	idle.closed(t) // subscribers do not count as idle
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "CONFIG SET timeout 0", "+OK\r\n")
	for _, field := range []string{" flags=P ", " sub=1 psub=2 ssub=1 "} {
		if got := admin.do(t, "CLIENT LIST TYPE pubsub"); strings.Count(got, "id=") != 1 || !strings.Contains(got, field) {
			t.Errorf("CLIENT LIST of subscribers does not show %q: %s", field, got)
		}
	}
	if got := admin.do(t, "CLIENT LIST TYPE normal"); !strings.Contains(got, "flags=N") || strings.Contains(got, "flags=P") {
		t.Errorf("CLIENT LIST of normal clients: %s", got)
	}
	admin.want(t, "CLIENT KILL TYPE pubsub", ":1\r\n")
	w.closed(t)
}

func TestSubscriptionsAreBounded(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxQueryBytes = 16 << 10 })
	w := subscriber(t, in, "first")
	refused := "-" + errSubscriptionsTooLong + "\r\n"
	w.want(t, "PSUBSCRIBE"+strings.Repeat(" x", 100), refused)
	for i := 0; w.do(t, fmt.Sprint("SUBSCRIBE c", i)) != refused; i++ {
		if i > 100 {
			t.Fatal("there is no limit")
		}
	}
	w.want(t, "UNSUBSCRIBE first", fmt.Sprintf("*3\r\n$11\r\nunsubscribe\r\n$5\r\nfirst\r\n:%d\r\n", w.count(t, in)-1))
	if got := w.do(t, "SUBSCRIBE c"); got == refused {
		t.Error("after UNSUBSCRIBE, another subscription must be possible")
	}
}

// count returns the number of channels of the only subscriber.
func (w *wire) count(t testing.TB, in *instance) int {
	t.Helper()
	return in.Stats().Subscribed[pubsub.Channel]
}

// A node that got a snapshot has missed messages, so it disconnects its subscribers. Clients that only
// use MONITOR stay connected.
func TestMissedMessagesDisconnectSubscribers(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b, monitor := subscriber(t, in, "c"), dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	b.do(t, "HELLO 3", "PSUBSCRIBE *")
	monitor.want(t, "MONITOR", "+OK\r\n")
	in.Missed()
	a.closed(t)
	b.closed(t)
	dial(t, "tcp", in.addr).want(t, "PUBLISH c x", ":0\r\n")
	if got := monitor.reply(t); !strings.Contains(got, `"PUBLISH"`) {
		t.Errorf("the monitor got %q", got)
	}
}

// A subscriber that was slow for some time still gets all messages, also later ones.
func TestSlowSubscriberCatchesUp(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, publisher := subscriber(t, in, "c"), dial(t, "tcp", in.addr)
	text := strings.Repeat("x", 50_000)
	for range 3 {
		for range 100 { // more than the kernel buffers
			publisher.want(t, "PUBLISH c "+text, ":1\r\n")
		}
		for range 100 {
			messageText(t, w)
		}
	}
	awaitField(t, publisher, "CLIENT LIST TYPE pubsub", " omem=0 ")
	publisher.want(t, "PUBLISH c last", ":1\r\n")
	if got := messageText(t, w); got != "last" {
		t.Errorf("got %.80q", got)
	}
}

// After the reply to PUBLISH, a subscriber gets the message before the replies to its later commands.
func TestMessageComesBeforeLaterReplies(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	in := start(t, nil)
	w, publisher := subscriber(t, in, "c"), dial(t, "tcp", in.addr)
	for i := range 2000 {
		text := fmt.Sprint(i)
		publisher.want(t, "PUBLISH c "+text, ":1\r\n")
		w.send(t, "PING\r\n")
		if got := messageText(t, w); got != text {
			t.Fatalf("got message %q instead of %q", got, text)
		}
		if got := w.reply(t); !strings.Contains(got, "pong") {
			t.Fatalf("PING was answered with %q", got)
		}
	}
}

// A client gets its messages before QUIT closes the connection.
func TestQuitAfterMessages(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, publisher := subscriber(t, in, "c"), dial(t, "tcp", in.addr)
	text := strings.Repeat("x", 50_000)
	for range 100 { // more than the kernel buffers
		publisher.want(t, "PUBLISH c "+text, ":1\r\n")
	}
	w.send(t, "QUIT\r\n")
	for range 100 {
		messageText(t, w)
	}
	if got := w.rest(t); got != "+OK\r\n" {
		t.Errorf("after the messages came %.80q", got)
	}
	awaitStats(t, in, "the subscriber has disconnected", func(st stats.Clients) bool { return st.Subscribed[pubsub.Channel] == 0 })
}

// A long message is stored only once, even if many patterns match its channel.
func TestLongMessageForManyPatterns(t *testing.T) {
	in := start(t, nil)
	w, publisher := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	const patterns = 1000
	for i := range patterns {
		w.do(t, "PSUBSCRIBE "+strings.NewReplacer("0", "*", "1", "?").Replace(fmt.Sprintf("%010b", i)))
	}
	before := allocatedBytes()
	publisher.want(t, "PUBLISH channel-with-a-name "+strings.Repeat("x", 60_000), fmt.Sprintf(":%d\r\n", patterns))
	w.closed(t) // 60 MB are above its limit
	if bytes := allocatedBytes() - before; bytes > 40<<20 {
		t.Errorf("a message of 60 KB took %d bytes", bytes)
	}
}

// waitsForReports makes the counts independent of the speed of the machine.
func waitsForReports(v *config.Settings) { v.ReportTimeout = testTimeout }

// startConnected starts three nodes, and waits until each can ask the others.
func startConnected(t *testing.T, edit func(v *config.Settings)) []*instance {
	nodes := startNodes(t, 3, edit, patient)
	for _, in := range nodes {
		await.Until(t, "the nodes are connected", func() bool {
			pages := in.MemberPages(testTimeout)
			return len(pages) == 2 && pages[0].Err == nil && pages[1].Err == nil
		})
	}
	return nodes
}

func numSub(name string, n int) string {
	return fmt.Sprintf("*2\r\n$%d\r\n%s\r\n:%d\r\n", len(name), name, n)
}

func TestAllNodesCountAllSubscribers(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	a, b := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	wantAll := func(want string) {
		t.Helper()
		for i, in := range nodes {
			got := dial(t, "tcp", in.addr).do(t, "PUBSUB NUMSUB r", "PUBSUB CHANNELS", "PUBSUB NUMPAT", "PUBSUB SHARDNUMSUB r", "PUBSUB SHARDCHANNELS s*")
			got = strings.Join(strings.Fields(got), " ")
			if got != want {
				t.Fatalf("node %d: %s\nwant %s", i, got, want)
			}
		}
	}
	a.do(t, "SUBSCRIBE r", "PSUBSCRIBE r*", "SSUBSCRIBE r")
	b.do(t, "SUBSCRIBE r", "SUBSCRIBE q", "PSUBSCRIBE r*", "PSUBSCRIBE ?", "SSUBSCRIBE s")
	wantAll("*2 $1 r :2 *2 $1 q $1 r :2 *2 $1 r :1 *1 $1 s")
	for _, in := range nodes {
		got := dial(t, "tcp", in.addr).do(t, "PUBLISH r x", "SPUBLISH r x", "MULTI", "PUBLISH rr x", "EXEC", `EVAL "return redis.call('publish', 'r', 'x')" 0`)
		if want := ":5\r\n:1\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n:0\r\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	b.send(t, "RESET\r\n")
	for b.reply(t) != "+RESET\r\n" {
	}
	wantAll("*2 $1 r :1 *1 $1 r :1 *2 $1 r :1 *0")
	a.Close()
	for _, in := range nodes {
		awaitField(t, dial(t, "tcp", in.addr), "PUBSUB NUMPAT", ":0")
	}
	wantAll("*2 $1 r :0 *0 :0 *2 $1 r :0 *0")
}

// Messages arrive all the time. They must not carry a confirmation to the client before it is true.
func TestConfirmedSubscriptionCountsAtOnce(t *testing.T) {
	t.Parallel()
	nodes := startConnected(t, waitsForReports)
	var work sync.WaitGroup
	for i := range 6 {
		w, other, name := dial(t, "tcp", nodes[i%3].addr), dial(t, "tcp", nodes[(i+1)%3].addr), fmt.Sprint("c", i)
		w.do(t, "SUBSCRIBE all")
		work.Go(func() {
			for round := range 60 {
				w.send(t, []string{"SUBSCRIBE ", "UNSUBSCRIBE "}[round%2]+name+"\r\n")
				for !strings.Contains(w.reply(t), "subscribe") {
				}
				if got := other.do(t, "PUBSUB NUMSUB "+name); got != numSub(name, 1-round%2) {
					t.Errorf("round %d: %q", round, got)
				}
				nodes[i%3].publishAsSentinel("all", "x")
			}
		})
	}
	work.Wait()
}

func TestSubscribersOfADeadNodeAreForgotten(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startConnected(t, nil)
	subscriber(t, nodes[0], "c")
	subscriber(t, nodes[1], "c")
	w := dial(t, "tcp", nodes[2].addr)
	awaitField(t, w, "PUBSUB NUMSUB c", numSub("c", 2))
	nodes[0].nodeClosed = true
	if err := nodes[0].replica.Close(); err != nil {
		t.Fatal(err)
	}
	subscriber(t, nodes[1], "d")
	awaitField(t, w, "PUBSUB NUMSUB c", numSub("c", 1))
	awaitField(t, w, "PUBSUB NUMSUB d", numSub("d", 1))
}

// MONITOR shows the executed commands in order, without passwords. Redis shows the same.
func TestMonitor(t *testing.T) {
	t.Parallel()
	t.Run("redoubt", func(t *testing.T) { checkMonitor(t, "tcp", start(t, nil).addr) })
	t.Run("redis", func(t *testing.T) { checkMonitor(t, "unix", redistest.Start(t)) })
}

func checkMonitor(t *testing.T, network, addr string) {
	m, w := dial(t, network, addr), dial(t, network, addr)
	m.want(t, "MONITOR", "+OK\r\n")
	w.do(t, `SET k "a\"b\n\x01\xff\\"`, "NOSUCH", "GET", "SELECT 3", "GET k", "CONFIG GET x", "CLIENT ID")
	for _, line := range []string{"AUTH secret", "AUTH joe secret", "HELLO 3 AUTH joe secret SETNAME x"} {
		w.do(t, line) // in a pipeline, Redis 7.2 does not reply to a wrong password
	}
	w.do(t, "HELLO 2",
		"MULTI", "SET k v", "SELECT 4", "CONFIG GET x", "GET k", "EXEC",
		"MULTI", "NOSUCH", "EXEC", "EXEC",
		"WATCH k", "SET k v", "MULTI", "GET k", "EXEC", "PING",
		`EVAL "redis.call('set', KEYS[1], 'v'); redis.pcall('nosuch'); return redis.call('SELECT', 5)" 1 k`,
		"MULTI", `EVAL "return redis.call('get', 'k')" 0`, "PING", "EXEC")
	line := regexp.MustCompile(`^\+\d{10}\.\d{6} \[(\d+) \S+\] (.*)\r\n$`)
	for _, want := range []string{
		`0 "SET" "k" "a\"b\n\x01\xff\\"`, `3 "SELECT" "3"`, `3 "GET" "k"`, `3 "CLIENT" "ID"`,
		`3 "AUTH" "(redacted)"`, `3 "AUTH" "(redacted)" "(redacted)"`,
		`3 "HELLO" "3" "AUTH" "(redacted)" "(redacted)" "SETNAME" "x"`, `3 "HELLO" "2"`,
		`3 "MULTI"`, `3 "SET" "k" "v"`, `4 "SELECT" "4"`, `4 "GET" "k"`, `4 "EXEC"`,
		`4 "MULTI"`, `4 "EXEC"`, `4 "EXEC"`,
		`4 "WATCH" "k"`, `4 "SET" "k" "v"`, `4 "MULTI"`, `4 "EXEC"`, `4 "PING"`,
		`4 "EVAL" "redis.call('set', KEYS[1], 'v'); redis.pcall('nosuch'); return redis.call('SELECT', 5)" "1" "k"`, `4 "set" "k" "v"`, `5 "SELECT" "5"`,
		`4 "MULTI"`, `4 "EVAL" "return redis.call('get', 'k')" "0"`, `4 "get" "k"`, `4 "PING"`, `4 "EXEC"`,
	} {
		got := m.reply(t)
		if parts := line.FindStringSubmatch(got); parts == nil || strings.Join(slices.Delete(parts, 0, 1), " ") != want {
			t.Fatalf("got %q, want %s", got, want)
		}
	}
	if got := w.do(t, "CLIENT LIST"); !strings.Contains(got, " flags=O") {
		t.Errorf("CLIENT LIST shows no monitor: %s", got)
	}
	m.want(t, "RESET", "+RESET\r\n")
	w.do(t, "PING")
	m.want(t, "ECHO nothing", "$7\r\nnothing\r\n")
}
