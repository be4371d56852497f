package chaos

import (
	"context"
	"strings"
	"testing"
	"time"

	"redoubt/lab/cluster"
	"redoubt/lab/cluster/testprogram"
	"redoubt/resp"
)

// layOut returns a cluster of three nodes that are not started yet.
func layOut(t *testing.T, namespaces bool) *cluster.Cluster {
	t.Helper()
	c, err := cluster.New(cluster.Config{
		Program: program, Command: []string{"chaos", "node"}, Nodes: 3, Dir: t.TempDir(), Links: !namespaces, Namespaces: namespaces,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// A leader that is being killed must not acknowledge writes after the recorded time. Otherwise they
// would count as a failover.
func TestLostLeaderAcknowledgesNothing(t *testing.T) {
	testprogram.NeedNamespaces(t) // there it takes longer to change links
	c := layOut(t, true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	now := func() int64 { return int64(time.Since(began)) }
	works, last := make(chan struct{}), make(chan int64)
	go func() {
		defer close(last)
		conn, err := resp.Dial(leader.Addr, 5*time.Second)
		if err != nil {
			close(works)
			return
		}
		defer conn.Close()
		asked := int64(0)
		for first := true; ; first = false {
			call := now()
			if v, err := conn.Do("SET", "k", "v"); err != nil || v.Err() != nil {
				break
			}
			asked = call
			if first {
				close(works)
			}
		}
		last <- asked
	}()
	<-works
	x := newInjector(c, now)
	x.active, x.exits = 1, map[*cluster.Node][]int{}
	x.kill(&effect{cluster.LinkState{Stalled: true}, func(from, to *cluster.Node) bool {
		return from == leader || to == leader
	}}, []*cluster.Node{leader})
	if asked := <-last; len(x.lost) != 1 || asked == 0 || asked >= x.lost[0].at {
		t.Errorf("lost %+v, and a write of %d was acknowledged", x.lost, asked)
	}
	if leader.Running() || len(x.failures) > 0 {
		t.Errorf("the leader is running: %v; %v", leader.Running(), x.failures)
	}
}

// If there is no node that could change the members, the error says so.
func TestNoNodeToAskForAnExchange(t *testing.T) {
	c := layOut(t, false)
	x := newInjector(c, func() int64 { return 0 })
	x.exchange.leaving = c.Nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := x.changeMembers(ctx, "REMOVE"); err == nil || !strings.HasSuffix(err.Error(), "no node is running") {
		t.Errorf("%v", err)
	}
}
