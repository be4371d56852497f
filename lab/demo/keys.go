package demo

import (
	"errors"
	"fmt"

	"redoubt/lab/cluster"
)

// actOfKey returns what a key does with the selected node, or nil. These acts must not wait for the
// cluster, because the user may have killed the majority.
func actOfKey(key string, n *cluster.Node) (name string, act func(*actor, *cluster.Node)) {
	switch key {
	case "k":
		return "kill or start " + n.ID, (*actor).killOrStart
	case "r":
		return "restart " + n.ID, (*actor).restart
	case "z":
		return "freeze or thaw " + n.ID, (*actor).freezeOrThaw
	case "p":
		return "cut off or heal", (*actor).cutOffOrHeal
	case "t":
		return "make " + n.ID + " the leader", (*actor).transfer
	}
	return "", nil
}

func (a *actor) killOrStart(n *cluster.Node) {
	if n.Running() {
		a.kill(n)
		return
	}
	a.info("%s is started", n.ID)
	a.must(n.Start())
}

func (a *actor) freezeOrThaw(n *cluster.Node) {
	switch {
	case !n.Running():
		a.must(fmt.Errorf("%s is not running", n.ID))
	case n.Paused():
		a.info("%s continues: SIGCONT", n.ID)
		a.must(n.Continue())
	default:
		a.warn("%s is frozen: SIGSTOP; its connections stay open", n.ID)
		a.must(n.Pause())
	}
}

// restart stops the node with SIGTERM, so that a leader can transfer its leadership first.
func (a *actor) restart(n *cluster.Node) {
	if n.Running() && !n.Paused() {
		a.info("%s is stopped: SIGTERM", n.ID)
		a.must(n.Terminate())
		a.must(n.AwaitExit(a.ctx))
	}
	n.Kill() // a frozen process does not react to SIGTERM
	a.startAgain(n)
}

// cutOffOrHeal heals the network, or isolates the node if no node is isolated.
func (a *actor) cutOffOrHeal(n *cluster.Node) {
	if a.cutOff != nil {
		a.heal()
		return
	}
	a.separate(n)
	a.warn("%s is cut off from all others", n.ID)
}

func (a *actor) transfer(n *cluster.Node) {
	switch leader := a.Cluster.Leader(); leader {
	case nil:
		a.must(errors.New("there is no leader that could transfer its leadership"))
	case n:
		a.must(fmt.Errorf("%s is already the leader", n.ID))
	default:
		a.info("%s> REDOUBT TRANSFER %s   %s", leader.ID, n.ID, a.do(leader, "REDOUBT", "TRANSFER", n.ID))
	}
}
