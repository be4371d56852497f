package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// startWithChanges runs a node with a feed that the test fills.
func startWithChanges(t *testing.T) (*instance, *changes.Feed) {
	t.Helper()
	feed := changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Changes = feed })[0]
	return in, feed
}

// addChanges adds the changes of one log entry to the feed: SET key index for each key.
func addChanges(feed *changes.Feed, index uint64, keys ...string) {
	for i, key := range keys {
		feed.Changed(&fsm.Change{
			Index: index, Number: i, TimeMs: 5, DB: i % 2, Event: "set", Key: []byte(key),
			Command: [][]byte{[]byte("SET"), []byte(key), fmt.Append(nil, index)},
		})
	}
	feed.Reached(index)
	feed.Sync()
}

func TestChanges(t *testing.T) {
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a", "b")
	addChanges(feed, 1001, "c")
	feed.Changed(&fsm.Change{Index: 1002, DB: 1, Event: "flushdb"})
	feed.Reached(1003)
	feed.Sync()
	change := func(position string, db int, key, value string) string {
		return fmt.Sprintf("*6\r\n$%d\r\n%s\r\n:5\r\n:%d\r\n$3\r\nset\r\n$1\r\n%s\r\n*3\r\n$3\r\nSET\r\n$1\r\n%[4]s\r\n$4\r\n%s\r\n",
			len(position), position, db, key, value)
	}
	page := func(next string, found ...string) string {
		return fmt.Sprintf("*2\r\n$%d\r\n%s\r\n*%d\r\n%s", len(next), next, len(found), strings.Join(found, ""))
	}
	a, b, c := change("1000.0", 0, "a", "1000"), change("1000.1", 1, "b", "1000"), change("1001.0", 0, "c", "1001")
	const flush = "*6\r\n$6\r\n1002.0\r\n:0\r\n:1\r\n$7\r\nflushdb\r\n$-1\r\n$-1\r\n"
	w := dial(t, "tcp", in.addr)
	for _, tt := range []struct{ line, reply string }{
		{"AFTER 0", page("1003", a, b, c, flush)},
		{"after 1000 count 1", page("1001.0", c)},
		{"AFTER 0 COUNT 2", page("1000.1", a, b)},
		{"AFTER 1000.0 COUNT 1 BLOCK 0", page("1000.1", b)},
		{"AFTER 0 MATCH [ac]", page("1003", a, c, flush)},
		{"AFTER 0 DB 1", page("1003", b, flush)},
		{"DB 0 MATCH b AFTER 0", page("1003")},
		{"AFTER $", page("1003")},
		{"AFTER 1003 BLOCK 1", page("1003")},
		{"AFTER 5000", "-GAP this cluster has never reached position 5000; this node has the changes after 1003\r\n"},
		{"AFTER 1000@0123456789abcdef", "-GAP position 1000 is from another cluster, or from before a restore or recovery; this node has the changes after 1003\r\n"},
		{"AFTER 1000@", "-ERR \"1000@\" is no position in the changes\r\n"},
		{"AFTER x", "-ERR \"x\" is no position in the changes\r\n"},
		{"AFTER 0 COUNT 0", "-" + resp.OutOfRange(1, maxChanges) + "\r\n"},
		{"AFTER 0 BLOCK -1", "-" + resp.ErrTimeoutNegative + "\r\n"},
		{"AFTER 0 DB 99", "-" + resp.ErrDBIndex + "\r\n"},
		{"AFTER 0 COUNT", "-" + resp.ErrSyntax + "\r\n"},
		{"COUNT 1 COUNT 1", "-" + resp.ErrSyntax + "\r\n"},
		{"BEHIND 0", "-" + resp.ErrSyntax + "\r\n"},
	} {
		w.want(t, "REDOUBT CHANGES "+tt.line, tt.reply)
	}

	feed.Replaced(2000)
	feed.Sync()
	w.want(t, "REDOUBT CHANGES AFTER 1001", page("1003", flush)) // existing changes come before the gap
	w.want(t, "REDOUBT CHANGES AFTER 1003", "-GAP this node does not have all changes after 1003; it has those after 2000\r\n")
	w.want(t, "REDOUBT CHANGES AFTER 2000", page("2000"))
}

// With other changes before it, the reply with a string of 512 MB would be too long, and close the connection.
func TestLongChangeHasItsOwnReply(t *testing.T) {
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a", strings.Repeat("k", maxChangesBytes), "b")
	c := connect(t, in.addr)
	for _, step := range [][2]string{{"0", "1000.0"}, {"1000.0", "1000.1"}, {"1000.1", "1000"}} {
		v, err := c.Do("REDOUBT", "CHANGES", "AFTER", step[0])
		if err != nil || len(v.Array) != 2 || v.Array[0].Str != step[1] || len(v.Array[1].Array) != 1 {
			t.Fatalf("after %s: %.40v, %v; want one change and the position %s", step[0], v, err, step[1])
		}
	}
}

func TestWaitForChanges(t *testing.T) {
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a")
	w, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	w.send(t, "REDOUBT CHANGES AFTER $ BLOCK 0 MATCH c\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	addChanges(feed, 1001, "b") // does not match
	addChanges(feed, 1002, "c")
	if got := w.reply(t); !strings.HasPrefix(got, "*2\r\n$4\r\n1002\r\n*1\r\n*6\r\n$6\r\n1002.0\r\n") {
		t.Errorf("got %q", got)
	}
	id := strings.Trim(w.do(t, "CLIENT ID"), ":\r\n")
	w.send(t, "REDOUBT CHANGES AFTER 1002 BLOCK 0\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	other.want(t, "CLIENT UNBLOCK "+id, ":1\r\n")
	if got := w.reply(t); got != "*2\r\n$4\r\n1002\r\n*0\r\n" {
		t.Errorf("after CLIENT UNBLOCK: %q", got)
	}
	w.send(t, "REDOUBT CHANGES AFTER 1002 BLOCK 0\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	w.Close()
	awaitField(t, other, "INFO clients", "blocked_clients:0")
}

func TestChangesAreOffByDefault(t *testing.T) {
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "REDOUBT CHANGES AFTER 0", "-"+resp.ErrNoChanges+"\r\n")
}

// A node that has not applied the entry of a position yet must not call it unknown.
func TestPositionOfANodeThatIsAhead(t *testing.T) {
	nodes := startNodes(t, 3, nil, func(c *replica.Config) {
		patient(c)
		c.Changes = changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	})
	leader := leaderOf(t, nodes)
	ahead, behind := nodes[leader], nodes[(leader+1)%3]
	w := dial(t, "tcp", ahead.addr)
	for range 100 {
		w.want(t, "SET k v", "+OK\r\n")
		if err := behind.CheckPosition(ahead.changes.Now(), ahead.replica.History()); err != nil {
			t.Fatal(err)
		}
	}
}
