package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/machine"
)

// change requests a change of the members at a node.
func (g *group) change(at int, ch raft.MemberChange) error {
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	return g.nodes[at].ChangeMembers(ctx, ch)
}

func (g *group) mustChange(at int, ch raft.MemberChange) {
	g.t.Helper()
	if err := g.change(at, ch); err != nil {
		g.t.Fatalf("n%d: %+v: %v", at+1, ch, err)
	}
}

// adds returns the change that adds node i.
func (g *group) adds(i int) raft.MemberChange {
	m := g.config.Members[i]
	return raft.MemberChange{Kind: raft.AddVoter, ID: m.ID, Addr: m.Addr, PeerAddr: m.PeerAddr, Incarnation: uint64(i + 1)}
}

// awaitMembers waits until a node knows this configuration.
func (g *group) awaitMembers(at int, want string) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	err := g.nodes[at].await(ctx, func(s *Status) bool { return describeMembers(s.Config) == want })
	if err != nil {
		g.t.Fatalf("n%d knows %s, want %s", at+1, describeMembers(g.nodes[at].Status().Config), want)
	}
}

// describeMembers formats a configuration as "n1 n2:learner -n3".
func describeMembers(c raft.Configuration) string {
	var parts []string
	for _, m := range c.Members {
		text := string(m.ID)
		if m.Role != raft.Voter {
			text += ":" + m.Role.String()
		}
		if m.Outgoing {
			text += "/outgoing"
		}
		parts = append(parts, text)
	}
	for _, id := range c.Removed {
		parts = append(parts, "-"+string(id))
	}
	return strings.Join(parts, " ")
}

// stoppedWith waits until a node has stopped by itself with this error.
func (g *group) stoppedWith(i int, want error, text string) {
	g.t.Helper()
	n := g.nodes[i]
	<-n.Done()
	if err := n.Err(); !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		g.t.Fatalf("n%d stopped with %v, want %q", i+1, err, text)
	}
	_ = n.Close() // its error is the refusal
	g.nodes[i] = nil
}

// A node with an empty directory becomes a voter. Any member accepts the request. The new node gets
// all data, and its vote counts.
func TestNodeJoins(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, 3, 2, func(c *Config) { c.SnapshotBytes = 20_000 })
	for i := range 300 { // more than the log keeps
		g.do(0, fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 100)), "INCR n")
	}
	for i := 3; i < 5; i++ {
		g.open(i)
		g.mustChange(i%3, g.adds(i))
		g.mustChange(i%3, g.adds(i)) // repeating a change is harmless
	}
	for i := range g.nodes {
		g.awaitMembers(i, "n1 n2 n3 n4 n5")
		g.want(i, "$3\r\n300\r\n", "GET n")
	}
	if s := g.nodes[4].Status(); s.SnapshotIndex == 0 {
		t.Error("n5 caught up without a snapshot")
	}
	// Its vote counts: the new nodes and one old node are a majority.
	leader := g.leader()
	g.close(leader)
	g.close((leader + 1) % 5)
	at := (leader + 2) % 5
	g.want(at, ":301\r\n", "INCR n")
}

// The leader is removed. Another node takes over, and clients of the other nodes notice nothing.
// The removed node stops and does not start again.
func TestLeaderLeaves(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.want(0, "+OK\r\n", "SET a 1")
	leader := g.leader()
	next := (leader + 1) % 3
	g.mustChange(next, raft.MemberChange{Kind: raft.Remove, ID: g.config.Members[leader].ID})
	g.want(next, "$1\r\n1\r\n", "GET a")
	g.stoppedWith(leader, machine.ErrRefused, "removed")
	g.open(leader)
	g.stoppedWith(leader, machine.ErrRefused, "removed")
	if err := g.change(next, g.adds(leader)); err != raft.ErrRemoved {
		t.Errorf("it may come back: %v", err)
	}
	g.want(next, "+OK\r\n", "SET a 2")
}

// A dead node is replaced. The new node has a vote, and the dead one has none.
func TestDeadNodeIsReplaced(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, 3, 1, nil)
	g.want(0, "+OK\r\n", "SET a 1")
	dead := (g.leader() + 1) % 3
	at := (dead + 1) % 3
	g.close(dead)
	g.open(3)
	ch := g.adds(3)
	ch.Kind, ch.Old = raft.Replace, g.config.Members[dead].ID
	g.mustChange(at, ch)
	want := strings.ReplaceAll("n1 n2 n3 n4", string(ch.Old)+" ", "") + " -" + string(ch.Old)
	g.awaitMembers(3, want)
	g.want(3, "$1\r\n1\r\n", "GET a")
	g.open(dead)
	g.stoppedWith(dead, machine.ErrRefused, "removed")
}

// A member is down while another one is added. Later it learns of the new member from that member
// itself, which may be the leader by then.
func TestNodeLearnsOfANewMember(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, 3, 1, patient)
	g.want(0, "+OK\r\n", "SET a 1")
	down := (g.leader() + 1) % 3
	at := (down + 1) % 3
	g.close(down)
	g.open(3)
	g.mustChange(at, g.adds(3))
	g.awaitMembers(3, "n1 n2 n3 n4")
	ctx, cancel := context.WithTimeout(context.Background(), await.Patience)
	defer cancel()
	if err := g.nodes[at].TransferTo(ctx, "n4"); err != nil {
		t.Fatal(err)
	}
	// The only other running member does not know the new one either.
	for i := range 3 {
		if i != at && i != down {
			g.close(i)
		}
	}
	g.open(down)
	g.awaitMembers(down, "n1 n2 n3 n4")
	g.want(down, "+OK\r\n", "SET a 2")
}

func TestRefusedChanges(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g := newGroup(t, 3, func(c *Config) { c.CommandTimeout = 5 * time.Second })
	g.want(0, "+OK\r\n", "SET a 1")
	leader := g.leader()
	for _, at := range []int{leader, (leader + 1) % 3} {
		if err := g.change(at, raft.MemberChange{Kind: raft.Remove, ID: "n9"}); err != raft.ErrNoMember {
			t.Errorf("an unknown id is removed: %v", err)
		}
		if err := g.change(at, raft.MemberChange{Kind: raft.AddVoter, ID: "n1", Addr: "elsewhere:1"}); err != raft.ErrMember {
			t.Errorf("an id is taken: %v", err)
		}
	}
	g.close((leader + 1) % 3)
	g.close((leader + 2) % 3)
	if err := g.change(leader, raft.MemberChange{Kind: raft.Remove, ID: g.config.Members[(leader+1)%3].ID}); err != machine.ErrNoLeader && err != machine.ErrUnclear && err != raft.ErrNoQuorum {
		t.Errorf("without a majority: %v", err)
	}
}

func TestNodesThatHaveReplacedLostDataCanMove(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, 0, 2, nil)
	listed, old := g.config, slices.Clone(g.config.Members)
	listed.Members = slices.Clone(old)
	for i := range old {
		g.config.Members[i].ID += ".2"
		old[i].ID, old[i].PeerAddr = g.config.Members[i].ID, []string{"127.0.0.1:2", "127.0.0.1:3"}[i]
		listed.Members[i].Addr = []string{"127.0.0.1:4", "127.0.0.1:5"}[i]
	}
	g.options = func(c *Config) { c.Identity.Bootstrap.Members, c.Listed = old, listed }
	g.open(0)
	g.open(1)
	for i, m := range listed.Members {
		await.Until(t, "the log has the new address", func() bool { return g.nodes[0].Members().Members[i].PeerAddr == m.PeerAddr })
	}
}

func TestPeriodEndsHoweverTicksAreCounted(t *testing.T) {
	t.Parallel()
	const period = 75
	for step := 1; step <= 6; step++ {
		for start := range uint64(step) {
			ends := 0
			for now := start; now < 10*period; {
				now += uint64(step)
				if periodEnded(now, step, period) {
					ends++
				}
			}
			if ends != 10 {
				t.Errorf("%d ticks at once from %d on: %d of 10 periods have ended", step, start, ends)
			}
		}
	}
}
