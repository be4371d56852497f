package demo

import (
	"context"
	"fmt"
	"strings"
	"time"

	"redoubt/admin/monitor"
	"redoubt/internal/humanize"
	"redoubt/lab/cluster"
	"redoubt/server/status"
)

const (
	// Limits for the writes while a follower is down.
	bulkWrites = bulkClients * 250
	bulkTime   = 3 * time.Second

	reportLength = 150 * time.Millisecond // between two messages about a lag
)

// example is a command of the first step.
type example struct {
	node    *cluster.Node
	command string
	want    string // "" = any reply
}

func (s *Stage) examples() []example {
	nodes := s.Cluster.Nodes
	last := nodes[len(nodes)-1]
	return []example{
		{nodes[0], "SET greeting hello", "OK"},
		{last, "GET greeting", `"hello"`},
		{nodes[1], "INCR visits", ""},
		{last, "INCR visits", ""},
	}
}

func (a *actor) useAnyNode() {
	a.mend()
	examples := a.examples()
	for _, e := range examples {
		began := time.Now()
		reply := a.do(e.node, strings.Fields(e.command)...)
		a.info("%s> %-20s %s   %s", e.node.ID, e.command, reply, short(time.Since(began)))
		a.expect(e.want == "" || reply == e.want, "%s replies %s", e.node.ID, reply)
	}
	a.conclude("%s read what %s was given, immediately. OK means that a write is on the disks of a majority.",
		examples[1].node.ID, examples[0].node.ID)
}

func (a *actor) killLeader() {
	leader, term := a.begin()
	before, began := a.Load.Counts(), time.Now()
	a.victim = leader
	a.kill(leader)
	next := a.awaitNewLeader(term)
	a.awaitWrites(next.at)
	now := a.Load.Counts()
	a.conclude("%s led %s after %s was killed. The longest time without a confirmed write was %s. %s",
		next.node, short(next.at.Sub(began)), leader.ID, short(now.LongestGap),
		describeUnknown(now.Unknown-before.Unknown))
}

// describeUnknown describes the writes of unknown outcome.
func describeUnknown(n int) string {
	switch n {
	case 0:
		return "All writes got a reply."
	case 1:
		return "One write was in flight, and its outcome is unknown."
	}
	return fmt.Sprintf("%d writes were in flight, and their outcome is unknown.", n)
}

func (a *actor) revive() {
	began := time.Now()
	a.bringBack()
	a.must(a.victim.AwaitReady(a.ctx))
	took := time.Since(began)
	a.awaitLevel(a.victim)
	p := a.status(a.victim)
	a.conclude("%s was ready %s after its start. It is a %s in term %d, and %s leads.",
		a.victim.ID, short(took), p.Role, p.Term, p.Leader)
}

func (a *actor) killFollower() {
	leader, _ := a.begin()
	a.victim = a.lastExcept(leader)
	a.kill(a.victim)
	before, began := a.Load.Counts(), time.Now()
	bulk, cancel := context.WithTimeout(a.ctx, bulkTime)
	defer cancel()
	a.Load.Bulk(bulk, leader, bulkWrites)
	a.must(a.ctx.Err())
	now := a.Load.Counts()
	a.conclude("%s writes were confirmed within %s, without %s. The longest time without one was %s.",
		humanize.Comma(now.Confirmed-before.Confirmed), short(time.Since(began)), a.victim.ID, short(now.LongestGap))
}

func (a *actor) catchUp() {
	began := time.Now()
	a.bringBack()
	behind := a.awaitLevel(a.victim)
	a.conclude("%s was %s entries behind and caught up within %s of its start, "+
		"from the leader's log, while the clients continued to write.",
		a.victim.ID, humanize.Comma(behind), short(time.Since(began)))
}

// awaitLevel waits until the node has applied all entries that were committed at its first reply.
// It returns how many entries it was behind.
func (a *actor) awaitLevel(n *cluster.Node) (behind uint64) {
	leader, _ := a.leader()
	goal, reported := uint64(0), time.Time{}
	a.awaitStatus(n, n.ID+" to catch up", func(p *status.Page) bool {
		l, err := monitor.Ask(leader.Addr, nil, askTimeout)
		if err != nil {
			return false
		}
		lag := l.Commit - min(p.Applied, l.Commit)
		if goal == 0 {
			goal, behind = l.Commit, lag
		}
		if time.Since(reported) >= reportLength {
			a.info("%s is %s entries behind", n.ID, humanize.Comma(lag))
			reported = time.Now()
		}
		return p.Applied >= goal
	})
	return behind
}

func (a *actor) split() {
	leader, term := a.begin()
	minority := append([]*cluster.Node{leader}, a.others(leader)[:(len(a.Cluster.Nodes)-1)/2-1]...)
	majority := a.others(minority...)
	before := a.Load.Counts()
	a.victim = leader
	a.separate(minority...)
	a.warn("%s cut off from %s", ids(minority), ids(majority))
	next := a.awaitNewLeader(term)
	a.awaitWrites(next.at)
	gap := a.Load.Counts().LongestGap
	a.await("clients to be refused", func() bool { return a.Load.Counts().Refused >= before.Refused+len(minority) })
	refusal := a.awaitReply(leader, "CLUSTERDOWN", "SET", "side", "minority")
	reply := a.awaitReply(majority[0], "OK", "SET", "side", "majority")
	a.warn("%s> SET side minority   %s", leader.ID, refusal)
	a.info("%s> SET side majority   %s", majority[0].ID, reply)
	a.conclude("%s leads the majority. The longest time without a confirmed write was %s. "+
		"%s, the old leader, replies CLUSTERDOWN: the write was not executed.",
		next.node, short(gap), leader.ID)
}

// awaitReply repeats a command on a node until its reply contains the word.
func (a *actor) awaitReply(n *cluster.Node, word string, args ...string) (reply string) {
	a.await(fmt.Sprintf("%s to reply %s", n.ID, word), func() bool {
		reply, _ = do(n, args...)
		return strings.Contains(reply, word)
	})
	return reply
}

func (a *actor) reunite() {
	began := time.Now()
	a.heal()
	a.must(a.Cluster.AwaitReady(a.ctx))
	took := time.Since(began)
	reply := a.do(a.victim, "GET", "side")
	a.info("%s> GET side            %s", a.victim.ID, reply)
	a.expect(reply == `"majority"`, "%s replies %s", a.victim.ID, reply)
	a.conclude("All nodes were ready %s after healing. %s now has the value that the majority wrote. "+
		"The write that it refused does not exist.",
		short(took), a.victim.ID)
}

func (a *actor) compact() {
	leader, _ := a.begin()
	a.victim = a.lastExcept(leader)
	a.kill(a.victim)
	end := a.status(leader).Last // the victim cannot have later entries
	for _, n := range a.others(a.victim) {
		what := fmt.Sprintf("%s to apply entry %d", n.ID, end+1)
		a.awaitStatus(n, what, func(p *status.Page) bool { return p.Applied > end })
		a.info("%s> BGSAVE   %s", n.ID, a.do(n, "BGSAVE"))
	}
	cut := a.awaitStatus(leader, "the log to be cut", func(p *status.Page) bool { return p.First > end+1 })
	a.conclude("The log of %s, which leads, begins at entry %s now. "+
		"That of %s, which is down, ends at %s or before. The entries between are only in the snapshot.",
		leader.ID, humanize.Comma(cut.First), a.victim.ID, humanize.Comma(end))
}

func (a *actor) install() {
	began := time.Now()
	a.bringBack()
	a.awaitLevel(a.victim)
	took, p := time.Since(began), a.status(a.victim)
	a.expect(p.Snapshot > 0, "%s has no snapshot", a.victim.ID)
	a.conclude("%s received a snapshot up to entry %s and the entries after it. It had all data %s after its start.",
		a.victim.ID, humanize.Comma(p.Snapshot), short(took))
}

func (a *actor) prove() {
	a.mend()
	a.Load.Stop(a.Cluster.Nodes...)
	defer a.Load.Start(a.Cluster.Nodes...)
	a.info("the clients pause; waiting until all nodes have applied the same entries")
	a.must(a.Cluster.AwaitEqualState(a.ctx))
	p := a.status(a.Cluster.Nodes[0])
	a.info("hash of the state at entry %s: %s on every node", humanize.Comma(p.StateHashAt), p.StateHash)
	tookEffect, err := a.Load.Verify(a.ctx, a.Cluster.Nodes)
	if err != nil {
		a.must(fmt.Errorf("the proof has failed: %w", err))
	}
	c := a.Load.Counts()
	a.conclude("Proved. %s confirmed writes, read through each of %d nodes: all are there. %s refused: none is there. "+
		"%s with unknown outcome: %s took effect. All states have the same hash, %s.",
		humanize.Comma(c.Confirmed), len(a.Cluster.Nodes), humanize.Comma(c.Refused),
		humanize.Comma(c.Unknown), humanize.Comma(tookEffect), p.StateHash)
}
