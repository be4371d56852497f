package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// steadyLoad is a number of clients. Each increments its own key and reads it back, over one
// connection to a node. Every command must succeed.
type steadyLoad struct {
	t      *testing.T
	stop   chan struct{}
	wg     sync.WaitGroup
	writes atomic.Int64
	reads  atomic.Int64
}

func startLoad(t *testing.T, nodes ...*testNode) *steadyLoad {
	l := &steadyLoad{t: t, stop: make(chan struct{})}
	for i, n := range nodes {
		for k := range 2 {
			l.wg.Go(func() { l.run(n, fmt.Sprintf("load:%d:%d", i, k)) })
		}
	}
	return l
}

func (l *steadyLoad) run(n *testNode, key string) {
	client := n.client()
	defer client.Close()
	ctx := context.Background()
	for want := int64(1); ; want++ {
		select {
		case <-l.stop:
			return
		default:
		}
		if got, err := client.Incr(ctx, key).Result(); err != nil || got != want {
			l.t.Errorf("INCR %s at %s: %d, %v, want %d", key, n.ID, got, err, want)
			return
		}
		l.writes.Add(1)
		if got, err := client.Get(ctx, key).Int64(); err != nil || got != want {
			l.t.Errorf("GET %s at %s: %d, %v, want %d", key, n.ID, got, err, want)
			return
		}
		l.reads.Add(1)
	}
}

// goesOn waits until this many more commands have succeeded.
func (l *steadyLoad) goesOn(c *testCluster, more int64) {
	l.t.Helper()
	from := l.reads.Load()
	c.await("commands of the load", func() bool { return l.reads.Load() >= from+more || l.t.Failed() })
}

func (l *steadyLoad) end() {
	l.t.Helper()
	close(l.stop)
	l.wg.Wait()
	l.t.Logf("%d writes and %d reads, none failed", l.writes.Load(), l.reads.Load())
}

// member runs redoubt member against nodes and returns its output.
func (c *testCluster) member(at []*testNode, args ...string) (code int, out string) {
	c.t.Helper()
	var addrs []string
	for _, n := range at {
		addrs = append(addrs, n.Addr)
	}
	var stdout, stderr bytes.Buffer
	code = runCommand(background(c.t), "member", append(args, "--addr", strings.Join(addrs, ","), "--timeout", "1m"), &stdout, &stderr)
	return code, stdout.String() + stderr.String()
}

func (c *testCluster) mustMember(at []*testNode, args ...string) string {
	c.t.Helper()
	code, out := c.member(at, args...)
	if code != exitOK {
		c.t.Fatalf("redoubt member %v: code %d, %s", args, code, out)
	}
	return out
}

// awaitMembers waits until a node has exactly these members with these roles, and no change of
// the voters is under way.
func (c *testCluster) awaitMembers(at *testNode, want string) {
	c.t.Helper()
	c.await(at.ID+" knows "+want, func() bool {
		s, ok := at.status()
		var got []string
		for _, m := range s.Members {
			text := string(m.ID)
			if m.Role != "voter" {
				text += ":" + m.Role
			}
			if m.Outgoing {
				text += ":outgoing"
			}
			got = append(got, text)
		}
		return ok && strings.Join(got, " ") == want
	})
}

// refusedAgain checks that a removed node ends with code 3, and again when it is restarted.
func (c *testCluster) refusedAgain(n *testNode) {
	c.t.Helper()
	for range 2 {
		if code := c.awaitExit(n); code != exitRefused {
			c.t.Errorf("%s ended with code %d, want %d", n.ID, code, exitRefused)
		}
		c.start(n)
	}
	if code := c.awaitExit(n); code != exitRefused {
		c.t.Errorf("%s ended with code %d, want %d", n.ID, code, exitRefused)
	}
	if text := readFile(c.t, n.LogFile); !strings.Contains(text, "stopped, because this node was removed") {
		c.t.Errorf("%s does not say that it was removed: %s", n.ID, text)
	}
}

// TestMembersChangeUnderLoad checks that clients of the remaining nodes see no error.
func TestMembersChangeUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	c.startAll()
	leader := c.leader()
	var stay, followers []*testNode
	for _, n := range c.nodes {
		if n != leader {
			followers = append(followers, n)
		}
	}
	dead := followers[3]
	stay = followers[:3]
	l := startLoad(t, stay...)
	l.goesOn(c, 200)

	sixth := c.joining("n6", followers[0], followers[1])
	c.start(sixth)
	c.awaitMembers(sixth, "n1 n2 n3 n4 n5 n6")
	c.awaitReady(sixth)
	l.goesOn(c, 200)

	c.mustMember(stay, "remove", leader.ID)
	c.refusedAgain(leader)
	c.forget(leader)
	l.goesOn(c, 200)

	dead.Kill()
	l.goesOn(c, 200)
	seventh := c.joining("n7", stay...)
	out := c.mustMember(stay, "replace", dead.ID, "n7", seventh.Announced(), "--no-wait")
	if out != "begun\n" {
		t.Errorf("replace --no-wait printed %q", out)
	}
	c.start(seventh)
	out = c.mustMember(stay, "replace", dead.ID, "n7", seventh.Announced())
	if !strings.HasSuffix(out, "n7 is voter\n") {
		t.Errorf("replace printed %q", out)
	}
	l.goesOn(c, 200)
	l.end()
	c.start(dead)
	c.refusedAgain(dead)
	c.forget(dead)
	c.awaitEqualState()
}

// TestOneNodeBecomesThree adds two nodes to a running one without a restart. All three can later be
// restarted with the same flags.
func TestOneNodeBecomesThree(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	first := c.nodes[0]
	l := startLoad(t, first)
	for _, id := range []string{"n2", "n3"} {
		n := c.joining(id, first)
		c.start(n)
		c.await(id+" is a voter", func() bool {
			out := c.mustMember([]*testNode{first}, "list")
			return strings.Contains(out, id+"    voter")
		})
	}
	c.awaitMembers(c.nodes[2], "n1 n2 n3")
	l.goesOn(c, 200)
	l.end()
	for _, n := range c.nodes[1:] {
		n.signal(syscall.SIGTERM)
		c.awaitExit(n)
		c.start(n)
	}
	c.awaitReady(c.nodes...)
	first.Kill() // the others are a majority
	c.awaitReady(c.nodes[1:]...)
	if err := c.nodes[1].client().Set(background(t), "k", "v", 0).Err(); err != nil {
		t.Error(err)
	}
}

// TestLearner checks that a learner has the data but no vote until it is promoted.
func TestLearner(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	first := c.nodes[0]
	at := []*testNode{first}
	n2 := c.joining("n2", first)
	if out := c.mustMember(at, "add", "n2", n2.Announced(), "--learner"); out != "n2 is learner\n" {
		t.Errorf("add printed %q", out)
	}
	c.start(n2) // finds itself among the members
	c.awaitReady(n2)
	c.awaitMembers(n2, "n1 n2:learner")
	c.mustMember(at, "promote", "n2")
	c.awaitMembers(n2, "n1 n2")
	c.await("n2 leads", func() bool {
		c.mustMember(at, "transfer", "n2")
		s, ok := n2.status()
		return ok && s.Role == "leader"
	})
	c.mustMember([]*testNode{n2}, "demote", "n1")
	c.awaitMembers(first, "n1:learner n2")
	code, out := c.member(at, "remove", "n2")
	if code != exitError || !strings.Contains(out, "nothing was changed: ERR no voter would be left") {
		t.Errorf("the last voter is removed: code %d, %q", code, out)
	}
	var list struct {
		Leader  string
		Members []struct{ ID, Role string }
		Removed []string
	}
	if err := json.Unmarshal([]byte(c.mustMember(at, "list", "--json")), &list); err != nil || list.Leader != "n2" || len(list.Members) != 2 || list.Removed == nil {
		t.Errorf("list --json: %+v, %v", list, err)
	}
}

// TestJoinIsRefused checks the errors, and that the data directory stays empty.
func TestJoinIsRefused(t *testing.T) {
	c := newCluster(t, 1, "--cluster-secret", "s", "--requirepass", "p")
	c.startAll()
	first := c.nodes[0]
	t.Setenv(envPassword, "p")
	dials := func(n *testNode) { n.Join = first.Addr }
	for _, tt := range []struct {
		name, id string
		edit     func(n *testNode)
		code     int
		want     string
	}{
		{"the id of another", "n1", dials, exitRefused, "n1 is already a member with data"},
		{"wrong secret", "n2", func(n *testNode) { n.Args = []string{"--cluster-secret", "x"} }, exitError, "the cluster secrets differ"},
		{"wrong password", "n2", func(n *testNode) { n.Args = []string{"--requirepass", "x"} }, exitError, "the password is wrong"},
		{"other databases", "n2", func(n *testNode) { n.Args = []string{"--databases", "3"} }, exitError, "the cluster has --databases 16, but this node has 3"},
		{"the address of another", "n2", func(n *testNode) { n.Args = []string{"--announce", first.Announced()} }, exitError, "n1 is already a member at " + first.Announced()},
		{"an id that has left", "n9", func(n *testNode) {
			c.mustMember([]*testNode{first}, "add", "n9", n.Announced(), "--learner")
			c.mustMember([]*testNode{first}, "remove", "n9")
		}, exitRefused, "n9 was removed from the cluster"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := c.joining(tt.id, first)
			tt.edit(n)
			c.start(n)
			code := c.awaitExit(n)
			if text := readFile(t, n.LogFile); code != tt.code || !strings.Contains(text, tt.want) {
				t.Errorf("code %d, want %d; it says %s", code, tt.code, text)
			}
			if _, err := os.Stat(n.DataDir + "/IDENTITY"); err == nil {
				t.Error("it has created a data directory")
			}
			c.forget(n)
		})
	}
	// After all these refusals, and after an attempt that ended before it created a directory, the
	// node can join.
	n := c.joining("n2", first)
	c.mustMember([]*testNode{first}, "add", "n2", n.Announced(), "--no-wait")
	c.start(n)
	c.awaitMembers(first, "n1 n2")
}

// TestNodeIsRemovedThroughItself: the node may end before or after its reply. The other members
// know the outcome.
func TestNodeIsRemovedThroughItself(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	leader := c.leader()
	for _, n := range c.nodes {
		if n == leader {
			continue
		}
		if out := c.mustMember([]*testNode{n}, "remove", n.ID); !strings.HasSuffix(out, "done: "+n.ID+" is removed\n") {
			t.Errorf("remove printed %q", out)
		}
		if code := c.awaitExit(n); code != exitRefused {
			t.Errorf("%s ended with code %d, want %d", n.ID, code, exitRefused)
		}
	}
	c.awaitMembers(leader, leader.ID)
}

// TestRemovalThatWouldStopTheCluster: if one of three nodes is down, the other two cannot be
// removed, but the dead one can.
func TestRemovalThatWouldStopTheCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	leader := c.leader()
	var others []*testNode
	for _, n := range c.nodes {
		if n != leader {
			others = append(others, n)
		}
	}
	dead, alive := others[0], others[1]
	dead.Kill()
	at := []*testNode{dead, alive} // the first one does not answer
	c.await("the leader misses the dead node", func() bool {
		return len(must(t, dialRedis(t, leader.Addr), "ROLE").Array[2].Array) == 1
	})
	if code, out := c.member(at, "remove", alive.ID); code != exitError || !strings.Contains(out, "nothing was changed: ERR too few of the voters that would be left are up") {
		t.Errorf("remove: code %d, %s", code, out)
	}
	if out := c.mustMember(at, "remove", dead.ID); out != "done: "+dead.ID+" is removed\n" {
		t.Errorf("remove printed %q", out)
	}
	out := c.mustMember(at, "list")
	if !strings.Contains(out, "These names were removed and cannot be used again: "+dead.ID+".\n") || strings.Contains(out, dead.ID+"    ") {
		t.Errorf("list printed %s", out)
	}
	if err := alive.client().Set(background(t), "k", "v", 0).Err(); err != nil {
		t.Error(err)
	}
}
