package sim

import (
	"fmt"
	"io"
	"runtime/debug"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/wal"
)

// Runner runs plans, one after the other. It reuses everything that does not depend on the
// plan.
type Runner struct {
	fronts []*frontEnd
	// Trace gets a description of the run; nil: none.
	Trace io.Writer
}

// Result is the result of a run.
type Result struct {
	Plan      *Plan      // nil: the run was a transfer
	Violation *Violation // nil: no rule was broken
	Hash      uint64     // of everything that happened
	Stats     Stats
	Marks     Marks
	// picture draws the history that could not be explained, as HTML; nil: there is none.
	picture func(path string) error
}

// Run runs a plan.
func (r *Runner) Run(p *Plan) (res Result) {
	for len(r.fronts) < p.size() {
		r.fronts = append(r.fronts, newFrontEnd())
	}
	w := newWorld(p, r.fronts, &trace{out: r.Trace})
	defer func() {
		if v := recover(); v != nil {
			w.fail("no panic", "%v\n%s", v, debug.Stack())
		}
		w.cleanUp()
		res = Result{
			Plan:      p,
			Violation: w.failure,
			Hash:      w.trace.hash,
			Stats:     w.Stats,
			Marks:     w.Marks,
			picture:   w.picture,
		}
		res.Stats.SimulatedUs = w.nowUs
	}()
	w.play()
	return res
}

const dataDir = "/data"

func newWorld(p *Plan, fronts []*frontEnd, t *trace) *World {
	p = p.clone() // heal changes it
	w := &World{plan: p, fronts: fronts, trace: t}
	var bootstrap raft.Configuration
	for i := range p.Nodes {
		m := raft.Member{ID: raft.NodeID(fmt.Sprint("n", i+1)), Role: raft.Voter}
		m.Addr, m.PeerAddr = addrs(i)
		bootstrap.Members = append(bootstrap.Members, m)
	}
	for i := range p.size() {
		n := &node{
			w:     w,
			id:    raft.NodeID(fmt.Sprint("n", i+1)),
			index: i,
			level: fsm.HighestLevel,
			rng:   p.stream(streamNode, i, 0),
			disk:  newDisk(p.stream(streamDisk, i, 0)),
		}
		n.dir = wal.Dir{Path: dataDir, FS: n.disk}
		n.identity = wal.Identity{
			ClusterID: "00112233445566778899aabbccddeeff", NodeID: n.id, Incarnation: uint64(i + 1),
			Databases: databases, Bootstrap: bootstrap,
		}
		n.joins = i >= p.Nodes
		if n.joins {
			n.identity.Bootstrap = raft.Configuration{}
		}
		fronts[i].node, fronts[i].current = n, nil
		w.nodes = append(w.nodes, n)
	}
	w.net.init(w)
	w.oracle = newOracle(w, bootstrap)
	var generator *generator
	if !p.Registers && !p.Queues {
		generator = newGenerator(p.stream(streamClient, 0, 1))
		generator.isCold = p.Cold
	}
	for _, cp := range p.Clients {
		c := &client{w: w, index: cp.Index, rng: p.stream(streamClient, cp.Index+1, 0)}
		switch {
		case cp.Documents:
			c.work = &documentUser{left: cp.Operations}
		case p.Registers:
			c.work = &registers{user: cp.Index, keys: 1 + int(p.Seed%5), left: cp.Operations, pipeline: cp.Pipeline}
		case p.Queues:
			c.work = &queueUser{user: cp.Index, left: cp.Operations}
		default:
			c.work = &everything{w: w, generator: generator, author: author{user: cp.Index}, left: cp.Operations}
		}
		if p.Overlap && !p.Queues {
			c.work = joined{c.work}
		}
		if p.Evicts {
			c.work = &withCache{workload: c.work, user: cp.Index}
		}
		if p.Parts {
			c.work = &inParts{workload: c.work, user: cp.Index}
		}
		w.users = append(w.users, c)
	}
	return w
}

// play runs the whole plan: start, faults, recovery, final checks.
func (w *World) play() {
	w.startAll()
	for _, c := range w.users {
		c.start()
	}
	for _, f := range w.plan.Faults {
		w.after(f.AtMs*1000, func() { w.begin(f) })
	}
	if w.plan.Starved {
		w.watchStarved()
	}
	w.runUntil(w.plan.DurationMs * 1000)
	if w.failure != nil {
		return
	}
	w.heal()
	w.recover()
	if w.failure == nil {
		w.checkPipelines()
		w.checkHistory()
	}
}

// heal ends all faults and starts all nodes that still have their disks.
func (w *World) heal() {
	w.tracef("HEAL")
	w.healed = true
	for i := range w.net.links {
		for j := range w.net.links[i] {
			l := &w.net.links[i][j]
			l.cuts, l.lossPermille, l.slowUs = 0, 0, 0
		}
	}
	k := &w.plan.Knobs
	k.LossPermille, k.DuplicatePermille, k.ReplayPermille, k.LoopUs, k.PieceUs = 0, 0, 0, 0, 0
	k.NetUs = min(k.NetUs, k.electionUs()/100)
	// Otherwise a large snapshot takes too long.
	k.ChunkBytes, k.PieceBytes = max(k.ChunkBytes, 64<<10), max(k.PieceBytes, 64<<10)
	k.DiskUs = min(k.DiskUs, k.electionUs()/100)
	for _, n := range w.nodes {
		n.faults = nodeFaults{clockMs: n.faults.clockMs}
		n.disk.failOp, n.disk.cutIn, n.disk.capacity = nil, 0, 0
		n.releaseEvents()
		n.start()
	}
}

// settleElections is the time limit for the recovery after all faults, in longest election
// timeouts.
const settleElections = 40

// recover waits until the cluster is healthy: it has a leader, all nodes are equal, all clients
// have their replies, and each member accepts a write.
func (w *World) recover() {
	k := &w.plan.Knobs
	slack := 2*k.ClientTimeoutMs*1000 + 2*k.TimeoutMs*1000 + 6_000_000
	writesFrom := w.nowUs + 1_500_000 // by then every node has checked its free disk space
	var last lastWrites
	leaderBy := w.nowUs + 10*k.electionUs() + 4_000_000
	limit := w.nowUs + settleElections*k.electionUs() + slack
	led := false
	for w.failure == nil && w.nowUs < limit {
		w.runUntil(w.nowUs + 100_000)
		w.giveUpWaitingNodes()
		w.enlargeJoiningNodes()
		led = led || w.leaderKnown()
		if !led && w.nowUs > leaderBy && w.Stats.Elections > 0 {
			w.fail("liveness", "no leader %d election timeouts after healing: %s", 10, w.describeNodes())
			return
		}
		if led && w.nowUs >= writesFrom && w.settled() && last.done(w) {
			w.oracle.calm()
			w.oracle.queues.atEnd(w)
			w.marksAtEnd()
			return
		}
	}
	for _, n := range w.nodes {
		if n.up() && n.alteration.index > 0 {
			w.fail("equal states", "%s still runs with an altered state: %s", n.id, w.describeNodes())
			return
		}
	}
	w.fail("liveness", "not settled after healing: %s", w.describeNodes())
}

// leaderKnown reports whether a majority knows the same leader.
func (w *World) leaderKnown() bool {
	count := map[raft.NodeID]int{}
	for _, n := range w.nodes {
		if n.up() {
			if leader, _ := n.machine.Core.Leader(); leader != "" {
				count[leader]++
				if count[leader] > voters(&w.oracle.config)/2 {
					return true
				}
			}
		}
	}
	return false
}

// settled reports whether all nodes that have their disks know the leader and have applied the
// whole log, and no client waits.
func (w *World) settled() bool {
	if slices.ContainsFunc(w.users, func(c *client) bool { return len(c.waiting) > 0 }) ||
		!w.changeComplete() || w.copied != nil {
		return false
	}
	var leader raft.NodeID
	last := uint64(0)
	for _, n := range w.nodes {
		if n.away() || !w.belongs(n) {
			continue
		}
		if !n.up() || n.delayed() || n.alteration.index > 0 || n.machine.Disputed() || n.applier.Store().NeedsVictims() {
			return false
		}
		id, _ := n.machine.Core.Leader()
		v := &w.oracle.known[n.index]
		if id == "" || leader != "" && id != leader {
			return false
		}
		if leader == "" {
			leader, last = id, v.now.last()
		}
		if v.now.last() != last || n.applier.Index() != last || n.applier.HasOpenRounds() {
			return false
		}
		if len(n.applier.Store().WaitingNodes(nil)) > 0 {
			return false
		}
	}
	return true
}

// describeNodes describes the state of all nodes.
func (w *World) describeNodes() string {
	s := ""
	for _, n := range w.nodes {
		switch {
		case n.lost, n.removed:
			s += fmt.Sprintf("\n%s lost %v removed %v", n.id, n.lost, n.removed)
		case !n.up():
			s += fmt.Sprintf("\n%s down", n.id)
		default:
			st := n.machine.Core.Status()
			s += fmt.Sprintf(
				"\n%s %s term %d leader %q last %d persisted %d commit %d applied %d snapshot %v writing %v",
				n.id, st.Role, st.Term, st.Leader, st.LastIndex, st.Persisted,
				st.Commit, st.Applied, n.snapshot != nil, n.writing)
		}
	}
	for _, c := range w.users {
		if len(c.waiting) > 0 {
			s += fmt.Sprintf("\nclient %d waits for %d replies", c.index, len(c.waiting))
		}
	}
	return s
}

// cleanUp ends all sessions of a run.
func (w *World) cleanUp() {
	for _, n := range w.nodes {
		if n.up() {
			for _, s := range n.sessions {
				s.user = &client{w: w}
				s.disconnect()
			}
		}
	}
}
