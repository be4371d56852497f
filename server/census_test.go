package server

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/server/config"
)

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
