package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"redoubt/await"
	"redoubt/raft"
)

// waitsForReports makes the counts independent of the speed of the machine.
func waitsForReports(v *Values) { v.ReportTimeout = testTimeout }

// startConnected starts three nodes, and waits until each can ask the others.
func startConnected(t *testing.T, edit func(v *Values)) []*instance {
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
	nodes := startConnected(t, waitsForReports)
	a, b := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	wantAll := func(want string) {
		t.Helper()
		for i, in := range nodes {
			got := dial(t, "tcp", in.addr).do(t, "PUBSUB NUMSUB r", "PUBSUB CHANNELS", "PUBSUB NUMPAT", "PUBSUB SHARDNUMSUB r", "PUBSUB SHARDCHANNELS s*")
			if got = strings.Join(strings.Fields(got), " "); got != want {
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

// The names need several reports. A node that has lost them gets all of them again.
func TestManyChannelsAreReportedAgain(t *testing.T) {
	nodes := startConnected(t, waitsForReports)
	w, other := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	const channels = 1000
	var lines []string
	for i := range channels {
		lines = append(lines, fmt.Sprintf("PSUBSCRIBE %0200d", i))
	}
	for i := 0; i < channels; i += 50 {
		w.do(t, lines[i:i+50]...)
	}
	other.want(t, "PUBSUB NUMPAT", fmt.Sprintf(":%d\r\n", channels))
	forget := func() {
		nodes[1].subscribers.mu.Lock()
		defer nodes[1].subscribers.mu.Unlock()
		clear(nodes[1].subscribers.others)
	}
	forget()
	w.do(t, "PSUBSCRIBE more")
	other.want(t, "PUBSUB NUMPAT", fmt.Sprintf(":%d\r\n", channels+1))
	forget()
	awaitField(t, other, "PUBSUB NUMPAT", fmt.Sprintf(":%d\r\n", channels+1))
}

func TestSubscribersOfADeadNodeAreForgotten(t *testing.T) {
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

// mute is a node whose questions get no answer while isMute is set.
type mute struct {
	Node
	isMute atomic.Bool
}

func (m *mute) Ask(ctx context.Context, to raft.NodeID, topic string, body []byte) ([]byte, error) {
	if m.isMute.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.Node.Ask(ctx, to, topic, body)
}

func TestClientsDoNotWaitForASilentNode(t *testing.T) {
	nodes := startConnected(t, nil)
	link := &mute{Node: nodes[0].node}
	in := &instance{Server: New(Config{Node: link, Settings: nodes[0].settings, Metrics: nodes[0].metrics, Log: nodes[0].Server.log})}
	in.UsersChanged(nodes[0].users.Load())
	l := listen(t)
	in.addr = l.Addr().String()
	go in.Serve(l)
	defer in.Shutdown(t.Context())
	w, other := subscriber(t, in, "c"), dial(t, "tcp", nodes[1].addr)
	awaitField(t, other, "PUBSUB NUMSUB c", numSub("c", 1))

	link.isMute.Store(true)
	w.do(t, "UNSUBSCRIBE c", "SUBSCRIBE d")
	await.Until(t, "no client waits", func() bool { return len(in.startReports()) == 0 })
	link.isMute.Store(false)
	awaitField(t, other, "PUBSUB CHANNELS", "*1\r\n$1\r\nd\r\n")
}

func TestReportsThatDoNotFit(t *testing.T) {
	nodes := startConnected(t, waitsForReports)
	in := nodes[0]
	report := func(from string, series, number uint64, k kind, count byte) []byte {
		body := appendText(binary.AppendUvarint(binary.AppendUvarint(nil, series), number), from)
		return appendText(append(body, byte(k), count), "c")
	}
	for i, step := range []struct {
		body   []byte
		answer string
		count  int
	}{
		{report("n2", 7, 1, ofChannel, 1), unknownSeries, 0},
		{report("n2", 7, 0, ofChannel, 1), "", 1},
		{report("n2", 7, 2, ofChannel, 3), "", 3},
		{report("n2", 7, 1, ofChannel, 2), "", 3}, // it is late
		{report("n2", 8, 3, ofChannel, 4), unknownSeries, 3},
		{report("n2", 7, 3, ofMonitor, 4), "refused", 3},
		{report("n1", 7, 0, ofChannel, 4), "refused", 3},
		{report("unknown", 7, 0, ofChannel, 4), "refused", 3},
		{report("n2", 8, 0, ofPattern, 1), "", 0},
	} {
		answer, ok := in.takeReport(step.body)
		if !ok {
			answer = []byte("refused")
		}
		if count := in.subscribers.count(ofChannel, "c"); string(answer) != step.answer || count != step.count {
			t.Errorf("report %d: answer %q and %d subscribers, want %q and %d", i, answer, count, step.answer, step.count)
		}
	}
	whole := report("n2", 9, 0, ofChannel, 1)
	for n := range whole {
		if in.takeReport(whole[:n]); in.subscribers.count(ofChannel, "c") != 0 {
			t.Errorf("the first %d bytes of a report count", n)
		}
	}
}

func TestCensusIsBounded(t *testing.T) {
	c := census{counts: [ofMonitor]map[string]int{{}, {}, {}}, bytes: maxCensusBytes - 10*(censusPatternBytes+1)}
	for i := range 20 {
		if fits := c.set(ofPattern, string(rune('a'+i)), 1); fits != (i < 10) {
			t.Errorf("name %d fits: %t", i, fits)
		}
	}
	if !c.set(ofPattern, "b", 2) || !c.set(ofPattern, "a", 0) || !c.set(ofPattern, "z", 1) || len(c.patterns.byPrefix) != 10 {
		t.Errorf("a full census does not follow changes: %v", c.counts)
	}
}
