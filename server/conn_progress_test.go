package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/replica/memory"
	"redoubt/server/config"
	"redoubt/server/netpoll"
	"redoubt/server/pubsub"
	"redoubt/server/stats"
)

// creeping is a socket in which one byte less waits at each look, although no Write ends.
type creeping struct {
	*netpoll.BlockingConn
	looks   atomic.Int64
	isStuck atomic.Bool
}

func (c *creeping) Unsent() int {
	if !c.isStuck.Load() {
		c.looks.Add(1)
	}
	return 1<<30 - int(c.looks.Load())
}

func TestSlowReaderIsClosedOnlyWhenItStops(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.WriteTimeout = 20 * time.Millisecond })
	client, far := net.Pipe()
	defer client.Close()
	socket, ended := &creeping{BlockingConn: netpoll.NewBlockingConn(far)}, make(chan struct{})
	in.settings.update(func(v *config.Settings) bool { v.ProtectedMode = false; return true })
	go func() {
		defer close(ended)
		in.ServeConn(socket)
	}()
	_, _ = io.WriteString(client, "PING\r\n")
	await.Until(t, "ten timeouts have passed", func() bool {
		select {
		case <-ended:
			t.Fatal("the client was closed although it reads")
		default:
		}
		return socket.looks.Load() > 10*checksPerTimeout
	})
	socket.isStuck.Store(true)
	awaitStats(t, in, "the client is closed", func(st stats.Clients) bool { return st.Connected == 0 })
}

// A subscriber may pause for longer than other clients, as long as it is within its limits and subscribed.
func TestSubscriberThatPauses(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	text := strings.Repeat("x", 7<<20) // more than the kernel buffers
	edit := func(v *config.Settings) { v.WriteTimeout = 100 * time.Millisecond }
	bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
		patient, quitting, limited := connect(), connect(), connect()
		for _, w := range []*wire{patient, quitting, limited} {
			w.do(t, "SUBSCRIBE c")
		}
		publisher, stuck := connect(), connect()
		publisher.exchange(t, []byte(encoded("PUBLISH c", text)), 1)
		stuck.exchange(t, []byte(encoded("SET k", text)), 1)
		stuck.send(t, "MGET k k\r\n")
		connected := func(n int, why string) {
			awaitStats(t, in, why, func(st stats.Clients) bool { return st.Connected == n })
		}
		connected(4, "the other client is closed")
		if got := messageText(t, patient); got != text {
			t.Errorf("the message has %d bytes", len(got))
		}
		quitting.send(t, "QUIT\r\n")
		connected(3, "the subscriber that has quit is closed")
		publisher.want(t, `CONFIG SET client-output-buffer-limit "pubsub 0 1mb 1"`, "+OK\r\n")
		connected(2, "the subscriber above the soft limit is closed without a further message")
	})
}

// The replies of each pipeline are much larger than the memory for clients. A closed client would lose what it has popped.
func TestAPipelineKeepsPaceWithItsReader(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, c := range []struct {
		commands       string
		elements, size int
	}{
		{"LPOP q", 6400, 10_000},
		{"BLPOP q 1", 64, 1_000_000},
		{"BLPOP q 1", 1280, 50_000},
		{"MULTI,LPOP q,CLIENT ID,EXEC", 64, 1_000_000},
	} {
		t.Run(c.commands, func(t *testing.T) {
			in := start(t, func(v *config.Settings) { v.WriteTimeout = time.Hour })
			producer, consumer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
			push := encoded("RPUSH q", strings.Repeat("x", c.size))
			producer.exchange(t, []byte(strings.Repeat(push, c.elements)), c.elements)
			producer.do(t, "CLIENT NO-EVICT ON", "CONFIG SET maxmemory-clients 24mb")
			commands := strings.Split(c.commands, ",")
			consumer.send(t, strings.Repeat(strings.Join(commands, "\r\n")+"\r\n", c.elements))
			var last string
			await.Until(t, "the pipeline has stopped", func() bool {
				before := last
				for range 20 {
					last = producer.do(t, "LPOP none", "LLEN q")
				}
				return last == before
			})
			gotBytes := 0
			for range c.elements * len(commands) {
				gotBytes += len(consumer.reply(t))
			}
			if gotBytes < c.elements*c.size {
				t.Errorf("the replies have %d bytes", gotBytes)
			}
		})
	}
}

// Each client sends more than the sockets take, and reads only afterwards. All replies are four times the limit.
func TestClientsThatSendAWholePipelineFirstGetAllThatTheyPop(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const elements, size = 16_000, 16_000
	for _, clients := range []int{1, 8} {
		t.Run(fmt.Sprint(clients, " clients"), func(t *testing.T) {
			in := start(t, withClientMemory(64<<20))
			key, producer := strings.Repeat("q", 700), dial(t, "tcp", in.addr)
			producer.do(t, fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('RPUSH', KEYS[1], ('x'):rep(%d)) end" 1 %s`,
				elements, size, key))
			var consumers sync.WaitGroup
			var poppedBytes atomic.Int64
			for range clients {
				consumer := dial(t, "tcp", in.addr)
				consumers.Go(func() {
					_, err := io.WriteString(consumer, strings.Repeat(encoded("LPOP", key), elements/clients))
					await.Until(t, "the node has paused", func() bool { return in.usedClientMemory() > 16<<20 || poppedBytes.Load() > 0 })
					for i := 0; i < elements/clients && err == nil; i++ {
						var reply []byte
						reply, err = consumer.readReply(nil)
						poppedBytes.Add(int64(len(reply)))
					}
					if err != nil {
						t.Error(err)
					}
				})
			}
			consumers.Wait()
			if poppedBytes.Load() < elements*size {
				t.Errorf("the replies have %d bytes", poppedBytes.Load())
			}
		})
	}
}

// Others take the memory while the client pauses. Its pops must neither go on nor get lost.
func TestAClientThatOwesPopsOutlastsTheLimit(t *testing.T) {
	t.Parallel()
	const limit, elements = 32 << 20, 200
	in := start(t, func(v *config.Settings) { withClientMemory(limit)(v); v.WriteTimeout = time.Hour })
	producer, consumer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	producer.do(t, fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('RPUSH', 'q', ('x'):rep(5e5)) end" 0`, elements))
	consumer.send(t, strings.Repeat("LPOP q\r\n", elements))
	await.Until(t, "the replies wait", func() bool { return in.usedClientMemory() > limit/pacedPart })
	for range 40 {
		in.Buffers("other", func() {}).Hold(limit / 32)
	}
	for range elements {
		if reply := consumer.reply(t); len(reply) < 5e5 {
			t.Fatalf("the reply is %.40q", reply)
		}
	}
}

// Each reply fits into the limit, but not both together.
func TestALongReplyWaitsForTheEarlierOnes(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.WriteTimeout = time.Hour })
	operator, slow := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	operator.do(t, "SETRANGE first 12000000 x", "SETRANGE second 95000000 x", "CONFIG SET maxmemory-clients 100mb")
	slow.send(t, "GETDEL first\r\nGETDEL second\r\n")
	await.Until(t, "both are executed", func() bool { return operator.do(t, "DBSIZE") == ":0\r\n" })
	if bytes := len(slow.reply(t)) + len(slow.reply(t)); bytes < 107e6 {
		t.Errorf("the replies have %d bytes", bytes)
	}
}

// The client chooses when the wait for it ends. So a pause or a kill from that time must apply to its next command.
func TestACommandBehindASlowReaderIsCheckedAfterTheWait(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.WriteTimeout = time.Hour })
	operator, slow := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	operator.do(t, "SETRANGE long 30000000 x", "CONFIG SET maxmemory-clients 40mb")
	slow.send(t, "GET long\r\nCLIENT ID\r\nWAIT 0 0\r\nINCR n\r\n")
	awaitStats(t, in, "the reply waits", func(st stats.Clients) bool { return st.ClientMemoryBytes >= 30e6 })
	operator.want(t, "CLIENT KILL SKIPME yes TYPE normal", ":1\r\n")
	awaitStats(t, in, "the client is closed", func(st stats.Clients) bool { return st.Connected == 1 })
	operator.want(t, "EXISTS n", ":0\r\n")
}

// writeSpy has the length of the longest write that was tried.
type writeSpy struct {
	netpoll.Conn
	longestBytes atomic.Int64
}

func (s *writeSpy) TryWrite(b []byte, byOwner bool) int {
	s.longestBytes.Store(max(s.longestBytes.Load(), int64(len(b))))
	return s.Conn.TryWrite(b, byOwner)
}

// Thousands of new subscribers may write their confirmations at once, with the same messages behind them.
func TestAConnectionCopiesLittleOfItsQueue(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	in.settings.update(func(v *config.Settings) bool { v.ProtectedMode = false; return true })
	client, far := net.Pipe()
	defer client.Close()
	socket := &writeSpy{Conn: netpoll.NewBlockingConn(far)}
	go in.ServeConn(socket)
	_, _ = io.WriteString(client, "SUBSCRIBE c\r\n")
	_, _ = client.Read(make([]byte, 100))
	const messages, messageBytes = 50, 1000
	outbox := in.connections()[0].outbox
	await.Until(t, "the confirmation is written", func() bool { return !outbox.isWriting() })
	outbox.mu.Lock()
	for range messages {
		outbox.queue.push(pubsub.Span{Block: &pubsub.Block{Bytes: make([]byte, messageBytes)}, To: messageBytes})
	}
	outbox.mu.Unlock()
	_, _ = io.WriteString(client, "PING\r\n")
	if _, err := io.ReadFull(client, make([]byte, messages*messageBytes)); err != nil {
		t.Fatal(err)
	}
	if bytes := socket.longestBytes.Load(); bytes < messageBytes || bytes > maxWaitingCopyBytes {
		t.Errorf("the longest write has %d bytes", bytes)
	}
}

func TestAQueueJoinsShortTextsInTheBufferOfItsCaller(t *testing.T) {
	t.Parallel()
	q := sendQueue{budget: memory.NewBudget(memory.NewHeap(0, nil), nil)}
	for _, text := range []string{"one ", "two ", strings.Repeat("x", maxJoinedBytes)} {
		q.push((&pubsub.Block{Bytes: []byte(text)}).Whole())
	}
	buffer := make([]byte, maxJoinedBytes)
	if joined := q.peek(buffer); string(joined) != "one two " || &joined[0] != &buffer[0] {
		t.Errorf("it returns %.20q, and the buffer has %.20q", joined, buffer)
	}
}

// Each of the stuck subscribers waits for a few bytes, which keep a whole block.
func TestStuckSubscribersCountTheirBlocksAndGiveWay(t *testing.T) {
	t.Parallel()
	const limit, subscribers, blockBytes = 1 << 20, 15, 64 << 10
	in := start(t, func(v *config.Settings) {
		v.ClientMemory, v.WriteTimeout = config.ClientMemory{Bytes: limit}, 100*time.Millisecond
	})
	in.settings.update(func(v *config.Settings) bool { v.ProtectedMode = false; return true })
	for range subscribers {
		client, far := net.Pipe()
		defer client.Close()
		go in.ServeConn(netpoll.NewBlockingConn(far))
		_, _ = io.WriteString(client, "SUBSCRIBE c\r\n")
		_, _ = client.Read(make([]byte, 100))
	}
	for _, c := range in.connections() {
		c.outbox.mu.Lock()
		c.outbox.queue.push(pubsub.Span{Block: &pubsub.Block{Bytes: make([]byte, blockBytes)}, To: 30})
		c.outbox.mu.Unlock()
		c.outbox.Flush()
	}
	await.Until(t, "the blocks count for their clients", func() bool {
		return in.buffers.sumOf(in.buffers.largestFirst()) >= subscribers*blockBytes
	})
	larger, smaller := in.Buffers("larger than all", func() {}), in.Buffers("smaller than each", func() {})
	larger.Hold(2 * limit)
	if closed := in.Stats().EvictedClients; !larger.IsClosed() || closed != 1 {
		t.Errorf("%d clients are closed, the largest one: %t", closed, larger.IsClosed())
	}
	for range 2 {
		in.Buffers("other", func() {}).Hold(blockBytes / 2)
	}
	smaller.Hold(blockBytes / 2)
	if closed := in.Stats().EvictedClients - 1; smaller.IsClosed() || closed != 1 {
		t.Errorf("%d more clients are closed, the one that is not stuck: %t", closed, smaller.IsClosed())
	}
}
