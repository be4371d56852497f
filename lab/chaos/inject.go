package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
)

// injector causes faults and ends them. Several can be active at the same time.
type injector struct {
	cluster   *cluster.Cluster
	now       func() int64
	linkDelay time.Duration // of all links, also without a fault

	mu       sync.Mutex              // held during each change
	effects  []*effect               // effects on links
	active   int                     // number of active faults
	exits    map[*cluster.Node][]int // allowed exit codes in this round
	asked    map[*cluster.Node]int   // ID of the process that got SIGTERM
	counts   map[Kind]int
	failures []error
	lost     []loss
	exchange exchange
}

// loss is the moment at which a leader was killed while there was no other fault.
type loss struct {
	at     int64
	silent bool // its connections did not break, as after the failure of a machine
}

const (
	exitKilled = -1
	exitOK     = 0
	exitFull   = 75
	// stopTimeout is longer than the nodes' --shutdown-timeout.
	stopTimeout = 30 * time.Second
)

func newInjector(c *cluster.Cluster, now func() int64) *injector {
	return &injector{cluster: c, now: now, counts: map[Kind]int{}, asked: map[*cluster.Node]int{}}
}

// run causes all faults of the round and returns after the last one has ended.
func (x *injector) run(ctx context.Context, r Round) {
	x.mu.Lock()
	x.exits, x.lost = map[*cluster.Node][]int{}, nil
	x.setLinks() // a node that joins has new links
	x.mu.Unlock()
	var wg sync.WaitGroup
	for _, f := range r.Faults {
		wg.Go(func() {
			_ = await.Time(ctx, f.At)
			if ctx.Err() != nil {
				return
			}
			x.mu.Lock()
			x.active++
			x.counts[f.Kind]++
			x.mu.Unlock()
			err := x.fault(ctx, f)
			x.mu.Lock()
			defer x.mu.Unlock()
			x.active--
			if err != nil {
				x.failures = append(x.failures, fmt.Errorf("%s: %w", f.Kind, err))
			}
		})
	}
	wg.Wait()
}

// fault causes a fault and ends it after its time.
func (x *injector) fault(ctx context.Context, f Fault) error {
	one := x.cluster.Nodes[f.Nodes[0]]
	switch f.Kind {
	case None:
		return nil
	case KillLeader:
		return x.killFor(ctx, f, f.Length, x.leader(f))
	case KillOne:
		return x.killFor(ctx, f, f.Length, one)
	case KillSeveral:
		return x.killFor(ctx, f, f.Length, x.pick(f, f.Count)...)
	case KillAll:
		return x.killFor(ctx, f, f.Length/4, x.cluster.Nodes...)
	case KillAgain:
		return x.killAgain(ctx, f, one)
	case PauseLeader:
		return x.pauseFor(ctx, f.Length, x.leader(f))
	case PauseOne:
		return x.pauseFor(ctx, f.Length, one)
	case StopLeader:
		return x.restart(ctx, x.leader(f), f.Length)
	case RestartAll:
		var errs []error
		for _, n := range x.pick(f, len(f.Nodes)) {
			errs = append(errs, x.restart(ctx, n, f.Length/8))
		}
		return errors.Join(errs...)
	case LowDisk:
		return DiskLow.during(x.pick(f, f.Count), func() { _ = await.Time(ctx, f.Length) })
	case SlowDisk:
		return DiskSlow.during(x.pick(f, f.Count), func() { _ = await.Time(ctx, f.Length) })
	case FullDisk:
		return x.fillDisks(ctx, f.Length, x.pick(f, f.Count))
	case ReplaceLeader, ReplaceDead:
		return x.exchangeNode(ctx, f)
	}
	x.bendLinks(ctx, f)
	return nil
}

// pick returns the first count nodes in the order of the fault.
func (x *injector) pick(f Fault, count int) (nodes []*cluster.Node) {
	for _, i := range f.Nodes[:min(count, len(f.Nodes))] {
		nodes = append(nodes, x.cluster.Nodes[i])
	}
	return nodes
}

// leader returns the current leader. If there is none, it returns the first node of the fault.
func (x *injector) leader(f Fault) *cluster.Node {
	return cmp.Or(x.cluster.Leader(), x.cluster.Nodes[f.Nodes[0]])
}

// killFor cuts the power of nodes for some time. If a process dies, its connections break; if a
// machine dies, they do not. f.Cut selects which of the two happens.
func (x *injector) killFor(ctx context.Context, f Fault, length time.Duration, nodes ...*cluster.Node) error {
	silence := &effect{cluster.LinkState{Stalled: !f.Cut}, func(from, to *cluster.Node) bool {
		return slices.Contains(nodes, from) || slices.Contains(nodes, to)
	}}
	var err error
	if f.BusyDisks { // so that a majority is probably syncing when the power is cut
		err = DiskSlow.during(x.pick(f, len(f.Nodes)/2+1), func() {
			_ = await.Time(ctx, slowBefore)
			x.kill(silence, nodes)
		})
	} else {
		x.kill(silence, nodes)
	}
	_ = await.Time(ctx, length)
	x.remove(silence)
	return errors.Join(err, x.start(nodes...))
}

// slowBefore is how long the disks are slow before the power cut.
const slowBefore = 4 * slowSync

// kill cuts the power of all nodes at the same moment. It first pauses them, then changes their
// links, and then kills the processes, so that no node sees connections break when it should not.
func (x *injector) kill(silence *effect, nodes []*cluster.Node) {
	leader := x.cluster.Leader()
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, n := range nodes {
		x.exits[n] = append(x.exits[n], exitKilled)
		if n.Running() {
			if err := n.Pause(); err != nil {
				x.failures = append(x.failures, err)
			}
		}
	}
	majority := len(x.cluster.Nodes)/2 + 1
	if slices.Contains(nodes, leader) && x.active == 1 && len(x.cluster.Nodes)-len(nodes) >= majority {
		x.lost = append(x.lost, loss{x.now(), silence.state.Stalled})
	}
	x.effects = append(x.effects, silence)
	x.setLinks()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.Kill)
	}
	wg.Wait()
	for _, n := range nodes {
		if err := n.CutPower(); err != nil {
			x.failures = append(x.failures, err)
		}
	}
}

// start checks how each node has ended and starts it, unless it is running or leaving the cluster.
func (x *injector) start(nodes ...*cluster.Node) (err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, n := range nodes {
		if n.Running() || x.isLeaving(n) {
			continue
		}
		failure := x.verifyExit(n)
		if failure == nil {
			failure = n.Start()
		}
		err = errors.Join(err, failure)
	}
	return err
}

// verifyExit returns an error if the node has ended without a fault that explains it.
func (x *injector) verifyExit(n *cluster.Node) error {
	if n.Cgroup != "" && n.Cgroup.HasKilled() {
		return &cluster.ExitError{Node: n.ID, Code: exitKilled, Last: "the kernel has killed it for lack of memory"}
	}
	if code := n.ExitCode(); n.Started() && !n.Running() && !slices.Contains(x.exits[n], code) {
		return &cluster.ExitError{Node: n.ID, Code: code, Last: "see " + n.LogFile}
	}
	return nil
}

func (x *injector) killAgain(ctx context.Context, f Fault, n *cluster.Node) error {
	for range 3 {
		if err := x.killFor(ctx, f, f.Length/12, n); err != nil {
			return err
		}
		_ = await.Time(ctx, f.Length/4)
	}
	return nil
}

func (x *injector) pauseFor(ctx context.Context, length time.Duration, n *cluster.Node) error {
	if err := n.Pause(); err != nil {
		return err
	}
	_ = await.Time(ctx, length)
	return n.Continue()
}

// restart stops a node with SIGTERM and starts it again.
func (x *injector) restart(ctx context.Context, n *cluster.Node, away time.Duration) error {
	if asked, err := x.terminate(n); err != nil || !asked {
		return err
	}
	waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := n.AwaitExit(waiting); err != nil {
		return err
	}
	_ = await.Time(ctx, away)
	return x.start(n)
}

// terminate sends SIGTERM to a node. It returns false if another fault has already done so and will start
// the node again. A second signal would end the node immediately.
func (x *injector) terminate(n *cluster.Node) (bool, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !n.Running() || x.asked[n] == n.Pid() {
		return false, nil
	}
	x.asked[n] = n.Pid()
	x.exits[n] = append(x.exits[n], exitOK)
	return true, errors.Join(n.Terminate(), n.Continue())
}

// fillDisks lets writes fail for some time. The nodes may exit because of that.
func (x *injector) fillDisks(ctx context.Context, length time.Duration, nodes []*cluster.Node) error {
	x.mu.Lock()
	for _, n := range nodes {
		x.exits[n] = append(x.exits[n], exitFull)
	}
	x.mu.Unlock()
	if err := DiskFull.during(nodes, func() { _ = await.Time(ctx, length) }); err != nil {
		return err
	}
	return x.start(nodes...)
}
