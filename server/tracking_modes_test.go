package server

import (
	"fmt"
	"strings"
	"testing"
)

// invalidated returns the invalidation of a key in RESP3.
func invalidated(key string) string {
	return fmt.Sprintf(">2\r\n$10\r\ninvalidate\r\n*1\r\n$%d\r\n%s\r\n", len(key), key)
}

const invalidatedAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n"

// tracking3 is a client that has turned tracking on.
func tracking3(t *testing.T, in *instance, options string) *wire {
	t.Helper()
	w := dial(t, "tcp", in.addr)
	w.do(t, "HELLO 3")
	w.want(t, "CLIENT TRACKING ON "+options, "+OK\r\n")
	return w
}

func (w *wire) wantMessage(t *testing.T, message string) {
	t.Helper()
	if got := w.reply(t); got != message {
		t.Fatalf("got %q, want %q", got, message)
	}
}

// Clients get invalidations for writes through any node. If their node loses the leader, they must
// delete all kept values.
func TestTrackingOnAllNodes(t *testing.T) {
	nodes := startNodes(t, 3, nil, patient)
	leader := leaderOf(t, nodes)
	a, b := tracking3(t, nodes[leader], ""), tracking3(t, nodes[(leader+1)%3], "")
	writer := dial(t, "tcp", nodes[(leader+2)%3].addr)
	for range 3 {
		a.do(t, "GET k")
		b.do(t, "GET k")
		writer.want(t, "SET k 1", "+OK\r\n")
		a.wantMessage(t, invalidated("k"))
		b.wantMessage(t, invalidated("k"))
	}
	b.do(t, "GET k")
	for _, i := range []int{leader, (leader + 2) % 3} {
		nodes[i].nodeClosed = true
		if err := nodes[i].replica.Close(); err != nil {
			t.Fatal(err)
		}
	}
	b.wantMessage(t, invalidatedAll)
}

func TestTrackingOffCostsNothing(t *testing.T) {
	in := start(t, nil)
	if in.HearsChanges() {
		t.Error("changes are reported before a client uses tracking")
	}
	a, b, c := tracking3(t, in, ""), tracking3(t, in, "BCAST PREFIX x PREFIX yy"), tracking3(t, in, "BCAST PREFIX x")
	a.do(t, "GET k")
	admin := dial(t, "tcp", in.addr)
	awaitField(t, admin, "INFO", "tracking_clients:3\r\n", "tracking_total_keys:1\r\n", "tracking_total_items:1\r\n", "tracking_total_prefixes:2\r\n")
	a.do(t, "CLIENT TRACKING OFF")
	b.do(t, "RESET")
	c.Close()
	awaitField(t, admin, "INFO", "tracking_clients:0\r\n", "tracking_total_prefixes:0\r\n")
	if in.HearsChanges() {
		t.Error("changes are reported although no client uses tracking any more")
	}
}

// A client can redirect its invalidations to another connection. It gets a message when that connection
// ends.
func TestTrackingRedirected(t *testing.T) {
	in := start(t, nil)
	to, writer := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	to.do(t, "HELLO 3")
	id := strings.Trim(to.do(t, "CLIENT ID"), ":\r\n")
	a := tracking3(t, in, "REDIRECT "+id)
	a.do(t, "GET k")
	writer.do(t, "SET k 1")
	to.wantMessage(t, invalidated("k")) // without any subscription
	to.want(t, "PING", "+PONG\r\n")
	a.do(t, "GET k")
	own := strings.Trim(a.do(t, "CLIENT ID"), ":\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=t ", " redir="+id+" ")
	to.want(t, "QUIT", "+OK\r\n")
	writer.do(t, "SET k 2")
	a.wantMessage(t, ">2\r\n$21\r\ntracking-redir-broken\r\n:"+id+"\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=tR ", " redir="+id+" ")
	a.want(t, "CLIENT TRACKING ON", "+OK\r\n")
	awaitField(t, writer, "CLIENT LIST ID "+own, " flags=t ", " redir=0 ")
	b := tracking3(t, in, "BCAST")
	awaitField(t, writer, "CLIENT LIST", " flags=tB ")
	writer.do(t, "SET k 2")
	b.wantMessage(t, invalidated("k"))
}

// After a snapshot from the leader, the node does not know which keys have changed.
func TestTrackingAfterMissedChanges(t *testing.T) {
	in := start(t, nil)
	a, b := tracking3(t, in, ""), tracking3(t, in, "BCAST PREFIX x")
	in.Missed()
	a.wantMessage(t, invalidatedAll)
	b.wantMessage(t, invalidatedAll)
}

// If a transaction turns tracking on, its reads were not recorded. So the client gets an invalidation
// of all keys.
func TestTrackingInATransaction(t *testing.T) {
	in := start(t, nil)
	a := dial(t, "tcp", in.addr)
	a.do(t, "HELLO 3", "MULTI", "CLIENT TRACKING ON OPTIN", "GET k", "EXEC")
	a.wantMessage(t, invalidatedAll)
	a.do(t, "MULTI", "CLIENT CACHING YES", "GET k", "EXEC")
	dial(t, "tcp", in.addr).do(t, "SET k 1")
	a.wantMessage(t, invalidated("k"))
}

func TestPrefixesAreBounded(t *testing.T) {
	in := start(t, nil)
	prefixes := "CLIENT TRACKING ON BCAST"
	for i := range 2000 {
		prefixes += fmt.Sprintf(" PREFIX %04d", i)
	}
	dial(t, "tcp", in.addr).want(t, prefixes, "-ERR the prefixes of a client are longer than 64 KB\r\n")
}
