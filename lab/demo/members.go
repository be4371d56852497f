package demo

import (
	"time"

	"redoubt/internal/humanize"
	"redoubt/lab/cluster"
	"redoubt/server/status"
)

// exitRemoved is the exit code of a node that was removed from the cluster.
const exitRemoved = 3

func (a *actor) grow() {
	leader, _ := a.begin()
	before, began := a.Load.Counts(), time.Now()
	if len(a.Cluster.Nodes) == a.size { // otherwise a previous attempt has started one
		a.startNewcomer()
	}
	n := a.Cluster.Nodes[len(a.Cluster.Nodes)-1]
	entries := a.awaitVoter(leader, n)
	took := time.Since(began)
	a.must(n.AwaitReady(a.ctx))
	gap := a.expectNoFailures(before)
	a.Load.Start(n)
	a.conclude("%s had a vote %s after its start, and with it the data of %s entries. "+
		"No request failed. The longest time without a confirmed write was %s.",
		n.ID, short(took), humanize.Comma(entries), short(gap))
}

func (a *actor) startNewcomer() {
	a.mu.Lock()
	n, err := a.Cluster.Add()
	a.mu.Unlock()
	a.must(err)
	a.info("%s is started with an empty disk and --join", n.ID)
	a.must(n.Start())
}

// awaitVoter waits until the joining node is a voter and reports its progress. It returns the
// number of its entries at that time.
func (a *actor) awaitVoter(leader, n *cluster.Node) (entries uint64) {
	role := ""
	a.awaitStatus(leader, n.ID+" to be a voter", func(p *status.Page) bool {
		a.expect(n.Running(), "%s has ended with exit code %d", n.ID, n.ExitCode())
		for _, m := range p.Members {
			if string(m.ID) == n.ID && m.Role != role {
				role, entries = m.Role, m.Match
				a.info("%s: %s, with %s of %s entries", n.ID, role, humanize.Comma(entries), humanize.Comma(p.Last))
			}
		}
		return role == "voter"
	})
	return entries
}

// expectNoFailures ends the act if a request of a client has failed since before. Otherwise it returns
// the longest gap.
func (a *actor) expectNoFailures(before Counts) time.Duration {
	now := a.Load.Counts()
	failed := now.Refused + now.Unknown - before.Refused - before.Unknown
	a.expect(failed == 0, "%d requests failed", failed)
	return now.LongestGap
}

func (a *actor) removeLeader() {
	leader, term := a.begin()
	a.Load.Stop(leader)
	before, began, asked := a.Load.Counts(), time.Now(), a.lastExcept(leader)
	reply := a.awaitReply(asked, "OK", "REDOUBT", "MEMBER", "REMOVE", leader.ID)
	took := time.Since(began)
	a.warn("%s> REDOUBT MEMBER REMOVE %s   %s", asked.ID, leader.ID, reply)
	defer a.forget(leader)
	next := a.awaitNewLeader(term)
	a.must(leader.AwaitExit(a.ctx))
	a.expect(leader.ExitCode() == exitRemoved, "%s has ended with exit code %d", leader.ID, leader.ExitCode())
	a.info("%s has ended by itself: exit code %d", leader.ID, exitRemoved)
	a.awaitWrites(time.Now())
	gap := a.expectNoFailures(before)
	a.conclude("%s had left after %s, its process ended with exit code %d, and %s leads. "+
		"No request of the others failed. The longest time without a confirmed write was %s.",
		leader.ID, short(took), exitRemoved, next.node, short(gap))
}

// forget removes a node from the stage. The writes of its client remain in the ledger.
func (a *actor) forget(n *cluster.Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.must(a.Cluster.Forget(n))
}
