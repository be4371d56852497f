package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/server/status"
)

const actTimeout = time.Minute

var (
	errGaveUp     = fmt.Errorf("gave up after %s", actTimeout)
	errUnexpected = errors.New("the cluster did not do what the text says")
)

// actor executes one act on the stage. It is for an act what testing.T is for a test: the first step that
// fails ends the act, so its methods return no errors.
type actor struct {
	*Stage
	ctx    context.Context
	result string
	err    error
}

// perform executes an act and returns its measured result. It stops when ctx ends.
func (s *Stage) perform(ctx context.Context, act func(*actor)) (result string, err error) {
	s.acting.Lock()
	defer s.acting.Unlock()
	ctx, cancel := context.WithTimeoutCause(ctx, actTimeout, errGaveUp)
	defer cancel()
	a := &actor{Stage: s, ctx: ctx}
	defer func() {
		if cause := recover(); cause != nil && cause != a {
			panic(cause)
		}
		result, err = a.result, a.err
	}()
	a.must(ctx.Err()) // the stage may be closed
	act(a)
	return
}

// must ends the act if there is an error.
func (a *actor) must(err error) {
	if err != nil {
		a.err = errors.Join(a.err, err)
		panic(a)
	}
}

// expect ends the act if the cluster does not do what the story says. The text says what it did.
func (a *actor) expect(asTold bool, format string, args ...any) {
	if !asTold {
		a.must(fmt.Errorf("%w: %s", errUnexpected, fmt.Sprintf(format, args...)))
	}
}

// conclude sets the result of the act.
func (a *actor) conclude(format string, args ...any) { a.result = fmt.Sprintf(format, args...) }

func (a *actor) await(what string, isDone func() bool) {
	a.must(await.Done(a.ctx, what, func() (bool, error) { return isDone(), nil }))
}

// awaitStatus returns the first status of the node that fulfils the condition.
func (a *actor) awaitStatus(n *cluster.Node, what string, isDone func(*status.Page) bool) (page *status.Page) {
	a.await(what, func() bool {
		page, _ = monitor.Ask(n.Addr, nil, askTimeout) // the node may be starting or busy
		return page != nil && isDone(page)
	})
	return page
}

// awaitNewLeader waits until a node becomes the leader in a term after above.
func (a *actor) awaitNewLeader(above uint64) (next leadership) {
	a.await("a new leader", func() (found bool) {
		next, found = a.leadershipAfter(above)
		return found
	})
	return next
}

// awaitWrites waits for a write that was confirmed after the given time.
func (a *actor) awaitWrites(after time.Time) {
	a.await("a confirmed write", func() bool { return a.Load.Counts().LastAck.After(after) })
}

func (a *actor) status(n *cluster.Node) *status.Page {
	page, err := monitor.Ask(n.Addr, nil, clientTimeout)
	a.must(err)
	return page
}

// do executes a command on a node and returns the reply as text. An error reply is also text.
func (a *actor) do(n *cluster.Node, args ...string) string {
	reply, err := do(n, args...)
	a.must(err)
	return reply
}

func do(n *cluster.Node, args ...string) (string, error) {
	conn, err := n.Dial(clientTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Do(args...)
	if err != nil {
		return "", fmt.Errorf("%s on %s: %w", args[0], n.ID, err)
	}
	return v.String(), nil
}

// leader waits for a leader and returns it with its term.
func (a *actor) leader() (*cluster.Node, uint64) {
	status, err := a.Cluster.AwaitLeaderStatus(a.ctx)
	a.must(err)
	return a.Cluster.Node(status.Node), status.Term
}

// others returns all nodes except those in without.
func (a *actor) others(without ...*cluster.Node) []*cluster.Node {
	isLeftOut := func(n *cluster.Node) bool { return slices.Contains(without, n) }
	return slices.DeleteFunc(slices.Clone(a.Cluster.Nodes), isLeftOut)
}

// lastExcept returns the last node that is not the leader.
func (a *actor) lastExcept(leader *cluster.Node) *cluster.Node {
	rest := a.others(leader)
	return rest[len(rest)-1]
}

// begin prepares a step that measures the longest gap, and returns the leader and its term.
func (a *actor) begin() (*cluster.Node, uint64) {
	a.mend()
	leader, term := a.leader()
	a.Load.ResetGap()
	return leader, term
}

// mend repairs everything that keys and earlier acts have changed, so that each step begins with a
// healthy cluster.
func (a *actor) mend() {
	a.bringBack()
	a.must(a.Cluster.AwaitReady(a.ctx))
	a.Load.Start(a.Cluster.Nodes...)
}

// bringBack starts and continues all nodes and heals the network. It does not wait until the nodes
// are ready.
func (a *actor) bringBack() {
	a.heal()
	for _, n := range a.Cluster.Nodes {
		if !n.Running() {
			a.startAgain(n)
		} else if n.Paused() {
			a.freezeOrThaw(n)
		}
	}
}

func (a *actor) kill(n *cluster.Node) {
	pid := n.Pid()
	n.Kill()
	a.warn("%s was killed: SIGKILL to process %d", n.ID, pid)
}

func (a *actor) startAgain(n *cluster.Node) {
	a.info("%s is started again", n.ID)
	a.must(n.Start())
}

// separate isolates nodes from all others, in both directions. Connections stay open, but no data
// arrives.
func (a *actor) separate(side ...*cluster.Node) {
	a.must(a.Cluster.Separate(side, a.others(side...), cluster.LinkState{Stalled: true}))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cutOff = side
}

// heal heals all links.
func (a *actor) heal() {
	if a.cutOff == nil {
		return
	}
	a.must(a.Cluster.Heal())
	a.info("the network is healed")
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cutOff = nil
}
