package chaos

import (
	"context"
	"slices"
	"strconv"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// listeners is a workload of clients that only listen. They come and go on every node, so the nodes
// apply the same entry with different listeners. Their states must still be equal. It counts received
// replies and messages, by kind of listener.
type listeners struct{ *notes }

// listener is a kind of client. It sends its commands and then receives.
type listener struct {
	name     string
	commands [][]string
}

func listenersOf(n *cluster.Node, key string) []listener {
	kinds := []listener{
		{"XREAD", slices.Repeat([][]string{{"XREAD", "BLOCK", "0", "STREAMS", key, "$"}}, 50)},
		{"TRACKING", [][]string{{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON"}, {"GET", key + ":count"}}},
		{"TRACKING", [][]string{{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON", "BCAST"}}},
		{"SUBSCRIBE", [][]string{{"SUBSCRIBE", key}}},
		{"PSUBSCRIBE", [][]string{{"PSUBSCRIBE", "__key*"}}},
		{"MONITOR", [][]string{{"MONITOR"}}},
	}
	if !lacksFeed(n) {
		kinds = append(kinds, listener{
			"CHANGES", slices.Repeat([][]string{{"REDOUBT", "CHANGES", "AFTER", "$", "BLOCK", "1000"}}, 50),
		})
	}
	return kinds
}

// noFeed are the flags of a node without a feed. The feed listens all the time, so only such a node
// is ever without a listener.
func noFeed() []string { return []string{"--changes-retention", "0"} }

func lacksFeed(n *cluster.Node) bool { return slices.Equal(n.Args, noFeed()) }

func withFeed(nodes []*cluster.Node) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(nodes), lacksFeed)
}

// omitOneFeed gives a new node no feed, if all others have one. Smaller clusters need all their
// feeds, because each may have gaps.
func omitOneFeed(c *cluster.Cluster, size int, n *cluster.Node) {
	if size >= 5 && !slices.ContainsFunc(c.Nodes, lacksFeed) {
		n.Args = noFeed()
	}
}

const (
	listenersPerNode = 2
	// longestListen limits how long a listener stays, and the time until the next one comes.
	longestListen = time.Second
)

func (l *listeners) run(ctx context.Context, all clients) {
	all.run(ctx, listenersPerNode*len(all.nodes), func(c *client) time.Duration {
		kinds := listenersOf(c.Node(), scriptsKey(all.round))
		staying, leave := context.WithTimeout(ctx, between(c.rng, 0, longestListen))
		defer leave()
		l.listen(staying, c.Node(), kinds[c.rng.IntN(len(kinds))])
		return between(c.rng, 0, longestListen)
	})
}

// listen receives until ctx ends or the connection breaks.
func (l *listeners) listen(ctx context.Context, n *cluster.Node, kind listener) {
	conn, err := n.Dial(probe.DialTimeout)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	for _, args := range kind.commands {
		conn.Send(args...)
	}
	if conn.Flush() != nil {
		return
	}
	last := 0
	for v, err := conn.Receive(); err == nil && v.Err() == nil; v, err = conn.Receive() {
		last = l.note(n.ID, kind.name, v, last)
	}
}

// note counts what a listener has received. A subscriber must get the numbers of the scripts without
// a gap. note returns the newest one.
func (l *listeners) note(node, kind string, v resp.Value, last int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[kind]++
	if len(v.Array) != 3 || v.Array[0].Str != "message" {
		return last
	}
	number, err := strconv.Atoi(v.Array[2].Str)
	if err != nil || last > 0 && number != last+1 {
		l.mistake("a subscriber of %s got %q after %d", node, v.Array[2].Str, last)
	}
	return number
}

// verify has nothing to do, because note has found all mistakes.
func (l *listeners) verify(context.Context, *caller, []probe.Operation) error { return nil }
